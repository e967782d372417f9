package wire

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// This file encodes messages in msgpack and decodes them. It does not use reflection, which would take ten times as long for
// a produce request. With reflection, the encoding would also depend on the names in Go structs.
//
// A struct is encoded as an array of its fields in a fixed order. A newer version may append fields, and older versions skip
// them. Before an appended field, the method Message.fields calls codec.more to learn whether the message has the field. If
// not, the field keeps its default. A field is never removed, and its meaning never changes.

// Message is a struct that can be the body of a frame.
type Message interface {
	fields(c *codec) // writes or reads all fields in order
}

// AppendMessage encodes m in msgpack and appends it to b.
func AppendMessage(b []byte, m Message) []byte {
	e := newEncoder(b)
	e.codec.message(m)
	return e.finish()
}

// Parse decodes m from the start of b, and ignores the bytes after it. It copies strings and bytes, so that m does not keep b
// in memory. The exception is the field Body of Forward and Forwarded, which is a part of b.
func Parse(b []byte, m Message) error {
	d := newDecoder(b)
	d.codec.message(m)
	return d.finish()
}

// ErrMalformed is the error that Parse, ParseFrame and ParsePeer wrap if the bytes do not have the expected format.
var ErrMalformed = errors.New("malformed message")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}

// Encoder appends msgpack to a slice.
type Encoder struct {
	pack  *msgpack.Encoder
	out   sliceWriter
	codec codec // writes with this encoder
}

// sliceWriter receives the bytes of the encoder. Its methods never fail, so Encoder ignores the errors of the msgpack
// package.
type sliceWriter struct{ b []byte }

func (w *sliceWriter) Write(p []byte) (int, error) { w.b = append(w.b, p...); return len(p), nil }
func (w *sliceWriter) WriteByte(c byte) error      { w.b = append(w.b, c); return nil }

var encoders = sync.Pool{New: func() any {
	e := new(Encoder)
	e.pack = msgpack.NewEncoder(&e.out)
	e.codec.e = e
	return e
}}

func newEncoder(b []byte) *Encoder {
	e := encoders.Get().(*Encoder)
	e.out.b = b
	return e
}

func (e *Encoder) finish() []byte {
	b := e.out.b
	e.out.b = nil
	encoders.Put(e)
	return b
}

// open starts a struct, and returns its position. Once all fields are written, close writes their number there.
func (e *Encoder) open() (start int) {
	e.out.b = append(e.out.b, 0)
	return len(e.out.b) - 1
}

func (e *Encoder) close(start, fields int) {
	if fields < 16 {
		e.out.b[start] = msgpcode.FixedArrayLow | byte(fields)
		return
	}
	e.out.b[start] = msgpcode.Array16
	e.out.b = slices.Insert(e.out.b, start+1, byte(fields>>8), byte(fields))
}

func (e *Encoder) array(n int)     { _ = e.pack.EncodeArrayLen(n) }
func (e *Encoder) nothing()        { _ = e.pack.EncodeNil() }
func (e *Encoder) bool(v bool)     { _ = e.pack.EncodeBool(v) }
func (e *Encoder) string(s string) { _ = e.pack.EncodeString(s) }
func (e *Encoder) int(n int64)     { _ = e.pack.EncodeInt(n) }
func (e *Encoder) float(v float64) { _ = e.pack.EncodeFloat64(v) }

func (e *Encoder) topicID(id TopicID) {
	_ = e.pack.EncodeBytesLen(len(id))
	e.out.b = append(e.out.b, id[:]...)
}

func (e *Encoder) optional(s *string) {
	if s == nil {
		e.nothing()
		return
	}
	e.string(*s)
}

// millis encodes a duration in milliseconds. Negative durations have no meaning, and are encoded as 0.
func (e *Encoder) millis(d time.Duration) { e.int(max(d.Milliseconds(), 0)) }

// moment encodes a time in milliseconds since 1970, and the zero time as -1.
func (e *Encoder) moment(t time.Time) {
	if t.IsZero() {
		e.int(-1)
		return
	}
	e.int(t.UnixMilli())
}

// failure encodes err as nil or as [code, sentence].
func (e *Encoder) failure(err error) {
	if err == nil {
		e.nothing()
		return
	}
	e.array(2)
	e.int(int64(Code(err)))
	e.string(Sentence(err))
}

// Decoder reads msgpack from a slice. After the first error, all reads return zero values. The code for a message therefore
// checks for an error once, and not after each field.
type Decoder struct {
	pack *msgpack.Decoder
	in   sliceReader
	left int   // number of unread values in the current array
	err  error // the first error

	codec codec // reads with this decoder
}

// sliceReader reads from a slice. It implements UnreadByte, so the msgpack package reads from it without another buffer.
type sliceReader struct {
	b  []byte
	at int
}

func (r *sliceReader) Read(p []byte) (int, error) {
	if r.at == len(r.b) {
		return 0, errShort
	}
	n := copy(p, r.b[r.at:])
	r.at += n
	return n, nil
}

func (r *sliceReader) ReadByte() (byte, error) {
	if r.at == len(r.b) {
		return 0, errShort
	}
	r.at++
	return r.b[r.at-1], nil
}

func (r *sliceReader) UnreadByte() error { r.at--; return nil }

var errShort = fmt.Errorf("%w: unexpected end", ErrMalformed)

var decoders = sync.Pool{New: func() any {
	d := new(Decoder)
	d.pack = msgpack.NewDecoder(&d.in)
	d.codec.d = d
	return d
}}

func newDecoder(b []byte) *Decoder {
	d := decoders.Get().(*Decoder)
	d.in = sliceReader{b: b}
	d.left, d.err = 1, nil
	return d
}

func (d *Decoder) finish() error {
	err := d.err
	d.in, d.err = sliceReader{}, nil
	decoders.Put(d)
	return err
}

func (d *Decoder) fail(err error) {
	if d.err == nil {
		if !errors.Is(err, ErrMalformed) {
			err = malformed("%v", err)
		}
		d.err = err
	}
}

// more reports whether the current array has another field. Messages of older versions lack the fields that were appended
// later.
func (d *Decoder) more() bool { return d.err == nil && d.left > 0 }

// next starts to read the next value of the current array. It returns false if there is none, or after an error.
func (d *Decoder) next() bool {
	if d.err != nil {
		return false
	}
	if d.left == 0 {
		d.err = malformed("missing field")
		return false
	}
	d.left--
	return true
}

// open starts to read an array, and returns its number of values. The second result is the number of unread values in
// the enclosing array. The caller passes this result to close.
func (d *Decoder) open() (n, outer int) {
	if !d.next() {
		return 0, d.left
	}
	outer = d.left
	n, err := d.pack.DecodeArrayLen()
	switch {
	case err != nil:
		d.fail(err)
		return 0, outer
	case n < 0:
		d.fail(malformed("nil instead of an array"))
		return 0, outer
	case n > len(d.in.b)-d.in.at:
		d.fail(malformed("an array of %d values with only %d bytes left", n, len(d.in.b)-d.in.at))
		return 0, outer
	}
	d.left = n
	return n, outer
}

// close ends an array. It skips the fields that a newer version has appended.
func (d *Decoder) close(outer int) {
	for d.more() {
		d.left--
		d.skip()
	}
	d.left = outer
}

// skip skips one value of any type. It does not recurse, so an array with a million nested arrays cannot overflow the
// stack.
func (d *Decoder) skip() {
	for left := int64(1); left > 0 && d.err == nil; left-- {
		left += d.skipOne()
	}
}

// skipOne skips one value, or only the header of an array or a map. It returns the number of values that follow the header.
func (d *Decoder) skipOne() int64 {
	code, err := d.pack.PeekCode()
	if err != nil {
		d.fail(err)
		return 0
	}
	var n int
	switch {
	case code == msgpcode.Array16, code == msgpcode.Array32, msgpcode.IsFixedArray(code):
		n, err = d.pack.DecodeArrayLen()
	case code == msgpcode.Map16, code == msgpcode.Map32, msgpcode.IsFixedMap(code):
		n, err = d.pack.DecodeMapLen()
		n *= 2
	case msgpcode.IsString(code), msgpcode.IsBin(code):
		n, err = d.pack.DecodeBytesLen()
		d.advance(n)
		n = 0
	case msgpcode.IsExt(code):
		_, n, err = d.pack.DecodeExtHeader()
		d.advance(n)
		n = 0
	default:
		err = d.pack.Skip() // a number, a bool or nil
	}
	if err != nil {
		d.fail(err)
		return 0
	}
	return int64(n)
}

// advance skips n bytes and returns them. The result is a part of the decoder's input, not a copy.
func (d *Decoder) advance(n int) []byte {
	if d.err != nil || n <= 0 {
		return nil
	}
	if n > len(d.in.b)-d.in.at {
		d.fail(errShort)
		return nil
	}
	d.in.at += n
	return d.in.b[d.in.at-n : d.in.at : d.in.at]
}

// isNil reports whether the next value is nil. If so, it also skips the nil.
func (d *Decoder) isNil() bool {
	if d.err != nil || d.left == 0 || d.in.at == len(d.in.b) || d.in.b[d.in.at] != msgpcode.Nil {
		return false
	}
	d.left--
	d.in.at++
	return true
}

func (d *Decoder) bool() bool {
	if !d.next() {
		return false
	}
	v, err := d.pack.DecodeBool()
	if err != nil {
		d.fail(err)
	}
	return v
}

func (d *Decoder) int64() int64 {
	if !d.next() {
		return 0
	}
	if d.in.at < len(d.in.b) && d.in.b[d.in.at] == msgpcode.Nil { // the msgpack package would return 0
		d.fail(malformed("nil instead of a number"))
		return 0
	}
	n, err := d.pack.DecodeInt64()
	if err != nil {
		d.fail(err)
		return 0
	}
	return n
}

// float reads a number with or without a fraction.
func (d *Decoder) float() float64 {
	if !d.next() {
		return 0
	}
	v, err := d.pack.DecodeFloat64()
	if err != nil {
		d.fail(err)
		return 0
	}
	return v
}

// integer reads a number and checks that it fits in a T.
func integer[T ~int8 | ~int16 | ~int32 | ~int64 | ~int | ~uint8 | ~uint32](d *Decoder) T {
	n := d.int64()
	if int64(T(n)) != n {
		d.fail(malformed("the number %d is out of range for its field", n))
		return 0
	}
	return T(n)
}

// length reads a number from 0 to the largest int32.
func (d *Decoder) length() int {
	n := d.int64()
	if n < 0 || n > math.MaxInt32 {
		d.fail(malformed("invalid length or count %d", n))
		return 0
	}
	return int(n)
}

// bytes reads a string or binary value. The result is a part of the decoder's input, not a copy.
func (d *Decoder) bytes() []byte {
	if !d.next() {
		return nil
	}
	n, err := d.pack.DecodeBytesLen()
	switch {
	case err != nil:
		d.fail(err)
		return nil
	case n < 0:
		d.fail(malformed("nil instead of a string"))
		return nil
	}
	return d.advance(n)
}

func (d *Decoder) string() string { return string(d.bytes()) }

func (d *Decoder) optional() *string {
	if d.isNil() {
		return nil
	}
	s := d.string()
	return &s
}

func (d *Decoder) topicID() (id TopicID) {
	if b := d.bytes(); len(b) == len(id) {
		copy(id[:], b)
	} else {
		d.fail(malformed("a topic id of %d bytes, want %d", len(b), len(id)))
	}
	return id
}

func (d *Decoder) millis() time.Duration {
	n := d.int64()
	if n < 0 || n > math.MaxInt64/int64(time.Millisecond) {
		d.fail(malformed("invalid duration of %d ms", n))
		return 0
	}
	return time.Duration(n) * time.Millisecond
}

func (d *Decoder) moment() time.Time {
	if n := d.int64(); n >= 0 {
		return time.UnixMilli(n)
	}
	return time.Time{}
}

// failure decodes an error that Encoder.failure has encoded.
func (d *Decoder) failure() error {
	if d.isNil() {
		return nil
	}
	_, outer := d.open()
	code, sentence := integer[ErrorCode](d), d.string()
	d.close(outer)
	if d.err == nil && code == None {
		d.fail(malformed("an error with code 0"))
	}
	if sentence == "" {
		return code
	}
	return &CodedError{Code: code, Message: sentence}
}
