package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/troupe-mq/troupe/wire"
)

// This file has the msgpack format of records, snapshots, commands and replies. It does not use reflection, which would be
// too slow: a log entry can have thousands of partitions, and every broker decodes it.
//
// A struct is an array of its fields. New fields are only appended: an older reader skips fields that it does not know,
// and a newer reader uses zero for missing ones. So brokers of both versions can read each other's log during an upgrade.

// ErrMalformed is wrapped by every error about bytes that are not valid metadata.
var ErrMalformed = errors.New("malformed metadata")

// ErrTooNew is wrapped by every error about a record, snapshot or command that only a newer version understands. A broker
// stops at such a record or snapshot, because its image would differ from that of the other brokers.
var ErrTooNew = errors.New("metadata of a newer version")

type writer struct{ b []byte }

// open begins a struct. It returns the index of the first byte, where close writes the number of fields.
func (w *writer) open() (start int) {
	w.b = append(w.b, 0)
	return len(w.b) - 1
}

func (w *writer) close(start, fields int) {
	if fields < 16 {
		w.b[start] = msgpcode.FixedArrayLow | byte(fields)
		return
	}
	w.b[start] = msgpcode.Array16
	w.b = slices.Insert(w.b, start+1, byte(fields>>8), byte(fields))
}

// array begins an array of n values.
func (w *writer) array(n int) {
	switch {
	case n < 16:
		w.b = append(w.b, msgpcode.FixedArrayLow|byte(n))
	case n <= math.MaxUint16:
		w.b = binary.BigEndian.AppendUint16(append(w.b, msgpcode.Array16), uint16(n))
	default:
		w.b = binary.BigEndian.AppendUint32(append(w.b, msgpcode.Array32), uint32(n))
	}
}

func (w *writer) uint(n uint64) {
	switch {
	case n <= 0x7f:
		w.b = append(w.b, byte(n))
	case n <= math.MaxUint8:
		w.b = append(w.b, msgpcode.Uint8, byte(n))
	case n <= math.MaxUint16:
		w.b = binary.BigEndian.AppendUint16(append(w.b, msgpcode.Uint16), uint16(n))
	case n <= math.MaxUint32:
		w.b = binary.BigEndian.AppendUint32(append(w.b, msgpcode.Uint32), uint32(n))
	default:
		w.b = binary.BigEndian.AppendUint64(append(w.b, msgpcode.Uint64), n)
	}
}

func (w *writer) int(n int64) {
	switch {
	case n >= 0:
		w.uint(uint64(n))
	case n >= -32:
		w.b = append(w.b, byte(n))
	default:
		w.b = binary.BigEndian.AppendUint64(append(w.b, msgpcode.Int64), uint64(n))
	}
}

func (w *writer) bool(v bool) {
	if v {
		w.b = append(w.b, msgpcode.True)
	} else {
		w.b = append(w.b, msgpcode.False)
	}
}

func (w *writer) float(v float64) {
	w.b = binary.BigEndian.AppendUint64(append(w.b, msgpcode.Double), math.Float64bits(v))
}

func (w *writer) string(s string) {
	switch n := len(s); {
	case n < 32:
		w.b = append(w.b, msgpcode.FixedStrLow|byte(n))
	case n <= math.MaxUint8:
		w.b = append(w.b, msgpcode.Str8, byte(n))
	case n <= math.MaxUint16:
		w.b = binary.BigEndian.AppendUint16(append(w.b, msgpcode.Str16), uint16(n))
	default:
		w.b = binary.BigEndian.AppendUint32(append(w.b, msgpcode.Str32), uint32(n))
	}
	w.b = append(w.b, s...)
}

func (w *writer) bytes(p []byte) {
	if n := len(p); n <= math.MaxUint8 {
		w.b = append(w.b, msgpcode.Bin8, byte(n))
	} else {
		w.b = binary.BigEndian.AppendUint32(append(w.b, msgpcode.Bin32), uint32(n))
	}
	w.b = append(w.b, p...)
}

// reader reads values from b. After the first error, every read returns zero.
type reader struct {
	b    []byte
	left int // number of values left in the current array
	err  error
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
	}
}

// end returns the error of the reader, if it has one. Otherwise it returns a new error if bytes are left. The argument names
// the last value that was read, such as "the last record", for the message of the new error.
func (r *reader) end(what string) error {
	if r.err == nil && len(r.b) > 0 {
		r.fail("%d unexpected bytes after %s", len(r.b), what)
	}
	return r.err
}

// take returns the next n bytes.
func (r *reader) take(n int) []byte {
	if r.err == nil && n > len(r.b) {
		r.fail("%d bytes are left, and %d are needed", len(r.b), n)
	}
	if r.err != nil {
		return nil
	}
	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

// number reads a big-endian number of n bytes.
func (r *reader) number(n int) uint64 {
	var v uint64
	for _, c := range r.take(n) {
		v = v<<8 | uint64(c)
	}
	return v
}

// next reads the first byte of the next value in the current array. It returns false if the array has no more values,
// because an older version wrote fewer fields. The caller then uses zero as the value.
func (r *reader) next() (code byte, ok bool) {
	if r.err != nil || r.left == 0 {
		return 0, false
	}
	r.left--
	p := r.take(1)
	if p == nil {
		return 0, false
	}
	return p[0], true
}

// open begins an array and returns the number of its values, and the state that close needs.
func (r *reader) open() (n, outer int) {
	code, ok := r.next()
	if !ok {
		outer, r.left = r.left, 0
		return 0, outer
	}
	outer = r.left
	switch {
	case msgpcode.IsFixedArray(code):
		n = int(code & msgpcode.FixedArrayMask)
	case code == msgpcode.Array16:
		n = int(r.number(2))
	case code == msgpcode.Array32:
		n = int(r.number(4))
	default:
		r.fail("0x%02x does not begin an array", code)
	}
	if n > len(r.b) { // every value takes at least a byte, so a false length is refused before memory is allocated for it
		r.fail("%d bytes cannot have %d values", len(r.b), n)
	}
	if r.err != nil {
		n = 0
	}
	r.left = n
	return n, outer
}

// close ends an array. It skips the values that a newer version has appended.
func (r *reader) close(outer int) {
	for pending := r.left; pending > 0 && r.err == nil; pending-- {
		pending += r.skip()
	}
	r.left = outer
}

// skip skips one value. If the value is an array, skip stops before the values inside it and returns their number.
func (r *reader) skip() (inside int) {
	p := r.take(1)
	if p == nil {
		return 0
	}
	switch code := p[0]; {
	case msgpcode.IsFixedNum(code), code == msgpcode.Nil, code == msgpcode.True, code == msgpcode.False:
	case msgpcode.IsFixedArray(code):
		inside = int(code & msgpcode.FixedArrayMask)
	case msgpcode.IsFixedString(code):
		r.take(int(code & msgpcode.FixedStrMask))
	case code == msgpcode.Array16:
		inside = int(r.number(2))
	case code == msgpcode.Array32:
		inside = int(r.number(4))
	case code == msgpcode.Uint8, code == msgpcode.Int8:
		r.take(1)
	case code == msgpcode.Uint16, code == msgpcode.Int16:
		r.take(2)
	case code == msgpcode.Uint32, code == msgpcode.Int32, code == msgpcode.Float:
		r.take(4)
	case code == msgpcode.Uint64, code == msgpcode.Int64, code == msgpcode.Double:
		r.take(8)
	case code == msgpcode.Str8, code == msgpcode.Bin8:
		r.take(int(r.number(1)))
	case code == msgpcode.Str16, code == msgpcode.Bin16:
		r.take(int(r.number(2)))
	case code == msgpcode.Str32, code == msgpcode.Bin32:
		r.take(int(r.number(4)))
	default:
		r.fail("0x%02x begins a value of an unknown type", code)
	}
	if inside > len(r.b) {
		r.fail("%d bytes cannot have %d values", len(r.b), inside)
	}
	return inside
}

func (r *reader) uint() uint64 {
	code, ok := r.next()
	switch {
	case !ok:
		return 0
	case code <= msgpcode.PosFixedNumHigh:
		return uint64(code)
	case code >= msgpcode.Uint8 && code <= msgpcode.Uint64:
		return r.number(1 << (code - msgpcode.Uint8))
	}
	r.fail("0x%02x does not begin an unsigned number", code)
	return 0
}

func (r *reader) int() int64 {
	if len(r.b) > 0 && r.left > 0 && r.err == nil {
		switch code := r.b[0]; {
		case code >= msgpcode.NegFixedNumLow:
			r.next()
			return int64(int8(code))
		case code == msgpcode.Int64:
			r.next()
			return int64(r.number(8))
		}
	}
	n := r.uint()
	if n > math.MaxInt64 {
		r.fail("%d is too large", n)
		return 0
	}
	return int64(n)
}

func (r *reader) bool() bool {
	code, ok := r.next()
	if ok && code != msgpcode.True && code != msgpcode.False {
		r.fail("0x%02x is neither true nor false", code)
	}
	return ok && code == msgpcode.True
}

func (r *reader) float() float64 {
	code, ok := r.next()
	if ok && code != msgpcode.Double {
		r.fail("0x%02x does not begin a floating-point number", code)
	}
	if !ok || r.err != nil {
		return 0
	}
	v := math.Float64frombits(r.number(8))
	if math.IsNaN(v) {
		r.fail("a floating-point number is NaN")
	}
	return v
}

func (r *reader) string() string {
	code, ok := r.next()
	switch {
	case !ok:
		return ""
	case msgpcode.IsFixedString(code):
		return string(r.take(int(code & msgpcode.FixedStrMask)))
	case code == msgpcode.Str8:
		return string(r.take(int(r.number(1))))
	case code == msgpcode.Str16:
		return string(r.take(int(r.number(2))))
	case code == msgpcode.Str32:
		return string(r.take(int(r.number(4))))
	}
	r.fail("0x%02x does not begin a string", code)
	return ""
}

// bytes reads a byte string. It returns a part of the buffer r.b, not a copy.
func (r *reader) bytes() []byte {
	code, ok := r.next()
	switch {
	case !ok:
		return nil
	case code == msgpcode.Bin8:
		return r.take(int(r.number(1)))
	case code == msgpcode.Bin32:
		return r.take(int(r.number(4)))
	}
	r.fail("0x%02x does not begin a byte string", code)
	return nil
}

type integer interface {
	~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

func writeNumber[T integer](w *writer, n T) {
	if n < 0 {
		w.int(int64(n))
	} else {
		w.uint(uint64(n))
	}
}

// readNumber reads a number and checks that it fits T.
func readNumber[T integer](r *reader) T {
	if ^T(0) > 0 {
		n := r.uint()
		if uint64(T(n)) != n {
			r.fail("%d does not fit its field", n)
		}
		return T(n)
	}
	n := r.int()
	if int64(T(n)) != n {
		r.fail("%d does not fit its field", n)
	}
	return T(n)
}

func (w *writer) topicID(id wire.TopicID) { w.bytes(id[:]) }

func (r *reader) topicID() (id wire.TopicID) {
	b := r.bytes()
	if len(b) != len(id) {
		r.fail("a topic id has %d bytes instead of %d", len(b), len(id))
	}
	copy(id[:], b)
	return id
}

// optional writes a string that may be nil, as a list with one string or none.
func (w *writer) optional(s *string) {
	if s == nil {
		w.array(0)
		return
	}
	w.array(1)
	w.string(*s)
}

func (r *reader) optional() (s *string) {
	n, outer := r.open()
	if n > 0 {
		s = new(r.string())
	}
	r.close(outer)
	return s
}

// failure writes an error as its code and its message. An error without a code is a bug, and is written with its full
// text.
func (w *writer) failure(err error) {
	sentence := wire.Sentence(err)
	if code := wire.None; err != nil && !errors.As(err, &code) {
		sentence = err.Error()
	}
	w.array(2)
	w.int(int64(wire.Code(err)))
	w.string(sentence)
}

func (r *reader) failure() error {
	_, outer := r.open()
	code, sentence := readNumber[wire.ErrorCode](r), r.string()
	r.close(outer)
	if code == wire.None || sentence == "" {
		return code.Err()
	}
	return &wire.CodedError{Code: code, Message: sentence}
}
