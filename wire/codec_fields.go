package wire

import (
	"slices"
	"time"
)

// codec writes messages or reads them. One method of a message lists its fields, for writing and for reading:
//
//	func (m *Heartbeat) fields(c *codec) {
//		unsigned(c, &m.ID)
//		c.bool(&m.DiskHealthy, &m.ShuttingDown)
//		if c.more() { // older versions do not send this field
//			c.strings(&m.Troubles)
//		}
//	}
//
// The functions below take pointers to fields. A codec that writes does not change the fields: another goroutine may
// read them.
type codec struct {
	e       *Encoder // nil while reading
	d       *Decoder // nil while writing
	written int      // number of fields written so far in the current struct
}

func (c *codec) reads() bool { return c.e == nil }

// message writes or reads a struct, as an array of its fields.
func (c *codec) message(m Message) {
	if c.reads() {
		_, outer := c.d.open()
		m.fields(c)
		c.d.close(outer)
		return
	}
	outer, start := c.written, c.e.open()
	c.written = 0
	m.fields(c)
	c.e.close(start, c.written)
	c.written = outer + 1
}

// handwritten is a message with its own code to encode and decode it, which is faster than a codec. Only
// messages that produce, fetch or replicate records have such code.
type handwritten interface {
	encode(e *Encoder)
	decode(d *Decoder)
}

// byHand writes or reads the n fields of m with the message's own code.
func (c *codec) byHand(n int, m handwritten) {
	if c.reads() {
		m.decode(c.d)
		return
	}
	m.encode(c.e)
	c.written += n
}

// each writes all values with encode, or reads all of them with decode.
func each[T any](c *codec, values []*T, encode func(*Encoder, T), decode func(*Decoder) T) {
	for _, v := range values {
		if c.reads() {
			*v = decode(c.d)
		} else {
			encode(c.e, *v)
			c.written++
		}
	}
}

func (c *codec) bool(v ...*bool)            { each(c, v, (*Encoder).bool, (*Decoder).bool) }
func (c *codec) float(v ...*float64)        { each(c, v, (*Encoder).float, (*Decoder).float) }
func (c *codec) topicID(v ...*TopicID)      { each(c, v, (*Encoder).topicID, (*Decoder).topicID) }
func (c *codec) failure(v ...*error)        { each(c, v, (*Encoder).failure, (*Decoder).failure) }
func (c *codec) optional(v ...**string)     { each(c, v, (*Encoder).optional, (*Decoder).optional) }
func (c *codec) millis(v ...*time.Duration) { each(c, v, (*Encoder).millis, (*Decoder).millis) }
func (c *codec) moment(v ...*time.Time)     { each(c, v, (*Encoder).moment, (*Decoder).moment) }

// number is for integers. A number that is out of range for its field is malformed.
func number[T ~int8 | ~int16 | ~int32 | ~int64 | ~uint8](c *codec, v ...*T) {
	each(c, v, func(e *Encoder, n T) { e.int(int64(n)) }, integer[T])
}

// unsigned is for integers that may use all 64 bits.
func unsigned[T ~uint64](c *codec, v ...*T) {
	each(c, v, func(e *Encoder, n T) { e.unsigned(uint64(n)) }, func(d *Decoder) T { return T(d.unsigned()) })
}

// length is for integers that are not negative and fit an int32.
func length[T ~int | ~int32](c *codec, v ...*T) {
	each(c, v, func(e *Encoder, n T) { e.int(int64(n)) }, func(d *Decoder) T { return T(d.length()) })
}

func text[T ~string](c *codec, v ...*T) {
	each(c, v, func(e *Encoder, s T) { e.string(string(s)) }, func(d *Decoder) T { return T(d.string()) })
}

// aliased is for bytes that are not copied. They are a part of the frame, so the receiver must keep the frame as long as
// the message.
func (c *codec) aliased(v ...*[]byte) { each(c, v, (*Encoder).bytes, (*Decoder).bytes) }

// bytes is for bytes that the decoder copies out of the frame. An empty value is read as nil.
func (c *codec) bytes(v ...*[]byte) {
	each(c, v, (*Encoder).bytes, func(d *Decoder) []byte { return append([]byte(nil), d.bytes()...) })
}

// leader is for the LeaderHint in a reply with an error.
func (c *codec) leader(err error, v *LeaderHint) {
	each(c, []*LeaderHint{v}, func(e *Encoder, h LeaderHint) { e.leader(err, h) }, (*Decoder).leader)
}

// more reports whether the message has more fields. A message from an older version lacks the fields that newer versions
// have appended. For a writer, more is always true, since this version writes all fields.
func (c *codec) more() bool { return !c.reads() || c.d.more() }

// present reports whether the next field has a value. While a message is read, present looks at the message, and
// ignores the parameter. While a message is written, present returns the parameter, and writes nil if the field has no
// value.
func (c *codec) present(has bool) bool {
	if c.reads() {
		return !c.d.isNil()
	}
	if !has {
		c.e.nothing()
		c.written++
	}
	return has
}

// flagged is for a flag that says whether the next field has a value, such as ConsumerHeartbeat.Subscribed before Topics.
// The flag itself is not encoded: if it is false, the message has nil instead of the next field. flagged returns the flag.
func (c *codec) flagged(flag *bool) bool {
	is := c.present(*flag)
	if c.reads() {
		*flag = is
	}
	return is
}

// trustedElements is the largest number of elements for which a reader allocates memory before it has read any of them. The
// encoded length of a list may be wrong, so a longer list grows while its elements are read.
const trustedElements = 1024

// elements writes or reads a list with a function for one element. An empty list is read as an empty slice, not as nil.
func elements[T any](c *codec, list *[]T, element func(*codec, *T)) {
	if !c.reads() {
		outer := c.written
		c.e.array(len(*list))
		for i := range *list {
			element(c, &(*list)[i])
		}
		c.written = outer + 1
		return
	}
	n, outer := c.d.open()
	read := make([]T, 0, min(n, trustedElements))
	for i := 0; i < n && c.d.err == nil; i++ {
		if i == cap(read) {
			read = slices.Grow(read, min(n-i, trustGrowth*i))
		}
		read = read[:i+1]
		element(c, &read[i])
	}
	c.d.close(outer)
	*list = read
}

// list is for lists of structs. An empty list is read as an empty slice, not as nil.
func list[T any, P listed[T]](c *codec, lists ...*[]T) {
	for _, l := range lists {
		elements(c, l, func(c *codec, v *T) { c.message(P(v)) })
	}
}

// listed is the type of a pointer to a list's element, which must be a Message.
type listed[T any] interface {
	*T
	Message
}

// listOrNil is for lists of structs. An empty list is read as nil.
func listOrNil[T any, P listed[T]](c *codec, lists ...*[]T) {
	list[T, P](c, lists...)
	emptyIsNil(c, lists)
}

// numbers is for lists of numbers. An empty list is read as nil.
func numbers[T ~int8 | ~int32 | ~int64](c *codec, lists ...*[]T) {
	for _, l := range lists {
		elements(c, l, func(c *codec, v *T) { number(c, v) })
	}
	emptyIsNil(c, lists)
}

// strings is for lists of strings. An empty list is read as nil.
func (c *codec) strings(lists ...*[]string) {
	for _, l := range lists {
		elements(c, l, func(c *codec, v *string) { text(c, v) })
	}
	emptyIsNil(c, lists)
}

// failures is for lists of results, each of which is nil or an error.
func (c *codec) failures(l *[]error) {
	elements(c, l, func(c *codec, err *error) { c.failure(err) })
}

func emptyIsNil[T any](c *codec, lists []*[]T) {
	for _, l := range lists {
		if c.reads() && len(*l) == 0 {
			*l = nil
		}
	}
}

// nullable is for lists in which nil and empty have different meanings.
func nullable[T any](c *codec, l *[]T, write func(*codec, ...*[]T)) {
	if c.present(*l != nil) {
		write(c, l)
		if *l == nil {
			*l = []T{}
		}
	} else if c.reads() {
		*l = nil
	}
}

// addedStruct is for a pointer to a struct that may be nil, and that older versions do not send.
func addedStruct[T any, P listed[T]](c *codec, v **T) {
	if c.more() && c.present(*v != nil) {
		if c.reads() {
			*v = new(T)
		}
		c.message(P(*v))
	}
}
