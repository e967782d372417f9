// Package fields reads and writes the fields of Kafka's records in the internal topics, such as __consumer_offsets. The packages
// group, share and txn have the records themselves.
//
// Kafka has two encodings. In the older one, the length of a string has 16 bits, and other lengths have 32 bits. In the newer
// one, which Kafka calls flexible (KIP-482), lengths are varints, and each struct ends with its tagged fields.
package fields

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Reader decodes untrusted bytes. After the first error, it returns zero values only. Returned slices alias the input.
type Reader struct {
	Rest     []byte // bytes that were not read yet
	Flexible bool   // the input has the newer encoding
	Err      error  // first error
	// Malformed is the error that all errors of this Reader wrap. It names the kind of record, as in "malformed group
	// record".
	Malformed error
}

// Fail stores an error, unless there is an earlier one.
func (r *Reader) Fail(format string, args ...any) {
	if r.Err == nil {
		r.Err = fmt.Errorf("%w: %s", r.Malformed, fmt.Sprintf(format, args...))
	}
	r.Rest = nil
}

// Take reads n bytes.
func (r *Reader) Take(n int) []byte {
	if n < 0 || n > len(r.Rest) {
		r.Fail("%d bytes expected, %d left", n, len(r.Rest))
		return nil
	}
	taken := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return taken
}

// Int8 reads a number of 8 bits.
func (r *Reader) Int8() int8 {
	if b := r.Take(1); b != nil {
		return int8(b[0])
	}
	return 0
}

// Int16 reads a number of 16 bits.
func (r *Reader) Int16() int16 {
	if b := r.Take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

// Int32 reads a number of 32 bits.
func (r *Reader) Int32() int32 {
	if b := r.Take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Int64 reads a number of 64 bits.
func (r *Reader) Int64() int64 {
	if b := r.Take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() int {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 || v > math.MaxInt32 {
		r.Fail("invalid varint")
		return 0
	}
	r.Rest = r.Rest[n:]
	return int(v)
}

// length reads the length of a string if isString is true, and otherwise the length of bytes or of an array. It returns -1 for
// null.
func (r *Reader) length(isString bool) (n int) {
	switch {
	case r.Flexible:
		n = r.Uvarint() - 1
	case isString:
		n = int(r.Int16())
	default:
		n = int(r.Int32())
	}
	if n < -1 {
		r.Fail("invalid length %d", n)
	}
	return n
}

// Text reads a string. It returns nil for null.
func (r *Reader) Text() []byte {
	n := r.length(true)
	if n < 0 || r.Err != nil {
		return nil
	}
	return r.Take(n)
}

// Name reads a string that must not be null.
func (r *Reader) Name() []byte {
	n := r.length(true)
	if n < 0 {
		r.Fail("null instead of a name")
		return nil
	}
	return r.Take(n)
}

// Bytes reads bytes. It returns nil for null.
func (r *Reader) Bytes() []byte {
	n := r.length(false)
	if n < 0 || r.Err != nil {
		return nil
	}
	return r.Take(n)
}

// Array reads the length of an array, and returns 0 for null. elementBytes is the minimum size of an element. A length that
// exceeds the remaining input is an error, so callers can allocate safely.
func (r *Reader) Array(elementBytes int) int {
	n := r.length(false)
	if n < 0 || r.Err != nil {
		return 0
	}
	if n > len(r.Rest)/elementBytes {
		r.Fail("array of %d elements in %d bytes", n, len(r.Rest))
		return 0
	}
	return n
}

// Tagged reads the tagged fields at the end of a struct. For every field it calls each, unless each is nil.
func (r *Reader) Tagged(each func(tag int, value []byte)) {
	if !r.Flexible || r.Err != nil {
		return
	}
	for range r.Uvarint() {
		tag, size := r.Uvarint(), r.Uvarint()
		value := r.Take(size)
		if r.Err != nil {
			return
		}
		if each != nil {
			each(tag, value)
		}
	}
}

// Writer encodes values in the older encoding, or in the newer one if Flexible is true.
type Writer struct {
	Written  []byte
	Flexible bool
}

// Int8 writes a number of 8 bits.
func (w *Writer) Int8(v int8) { w.Written = append(w.Written, byte(v)) }

// Int16 writes a number of 16 bits.
func (w *Writer) Int16(v int16) { w.Written = binary.BigEndian.AppendUint16(w.Written, uint16(v)) }

// Int32 writes a number of 32 bits.
func (w *Writer) Int32(v int32) { w.Written = binary.BigEndian.AppendUint32(w.Written, uint32(v)) }

// Int64 writes a number of 64 bits.
func (w *Writer) Int64(v int64) { w.Written = binary.BigEndian.AppendUint64(w.Written, uint64(v)) }

// Uvarint writes an unsigned varint.
func (w *Writer) Uvarint(v int) { w.Written = binary.AppendUvarint(w.Written, uint64(v)) }

// Raw writes bytes without their length.
func (w *Writer) Raw(b []byte) { w.Written = append(w.Written, b...) }

func (w *Writer) length(n int, isString bool) {
	switch {
	case w.Flexible:
		w.Uvarint(n + 1)
	case isString:
		w.Int16(int16(n))
	default:
		w.Int32(int32(n))
	}
}

// Text writes a string.
func (w *Writer) Text(s string) {
	w.length(len(s), true)
	w.Written = append(w.Written, s...)
}

// BytesAsString writes a string from its bytes.
func (w *Writer) BytesAsString(b []byte) {
	w.length(len(b), true)
	w.Raw(b)
}

// Nullable writes a string, and null for an empty one.
func (w *Writer) Nullable(s string) {
	if s == "" {
		w.length(-1, true)
		return
	}
	w.Text(s)
}

// Bytes writes bytes with their length.
func (w *Writer) Bytes(b []byte) {
	w.length(len(b), false)
	w.Raw(b)
}

// Array writes the length of an array, and null for -1.
func (w *Writer) Array(n int) { w.length(n, false) }

// NoTags ends a struct without tagged fields.
func (w *Writer) NoTags() {
	if w.Flexible {
		w.Uvarint(0)
	}
}

// Tags ends a struct of the newer encoding with tagged fields, whose numbers begin at 0. It omits fields that are nil.
func (w *Writer) Tags(values ...[]byte) {
	count := 0
	for _, value := range values {
		if value != nil {
			count++
		}
	}
	w.Uvarint(count)
	for tag, value := range values {
		if value != nil {
			w.Uvarint(tag)
			w.Uvarint(len(value))
			w.Raw(value)
		}
	}
}
