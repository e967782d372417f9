package kafka

import "encoding/binary"

// decoder reads Kafka's primitive types. If a read goes beyond the end of the data, decoder.bad becomes true,
// and all further reads return zero. So a caller can check decoder.bad just once, after the last read.
type decoder struct {
	rest     []byte
	bad      bool
	flexible bool // compact lengths and tagged fields (KIP-482)
}

func (d *decoder) fail() {
	d.rest, d.bad = nil, true
}

// take returns the next n bytes without copying them.
func (d *decoder) take(n int) []byte {
	if n < 0 || n > len(d.rest) {
		d.fail()
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) int16() int16 {
	if b := d.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (d *decoder) int32() int32 {
	if b := d.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (d *decoder) uvarint() uint32 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v > 1<<32-1 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return uint32(v)
}

// compact reads a compact length, which is sent as length + 1. If 0 was sent, it returns the constant null.
func (d *decoder) compact() int {
	v := d.uvarint()
	if v > 1<<31 {
		d.fail()
		return 0
	}
	return int(v) - 1
}

// null is the length of a null string or array.
const null = -1

// stringLength reads the length of a string. For a null string, it returns the constant null.
func (d *decoder) stringLength() int {
	if d.flexible {
		return d.compact()
	}
	return int(d.int16())
}

// bytesLength and arrayLength read the length of a byte string or of an array. For a null value, they return the constant null.
func (d *decoder) bytesLength() int {
	if d.flexible {
		return d.compact()
	}
	return int(d.int32())
}

func (d *decoder) arrayLength() int { return d.bytesLength() }

// string reads a string that must not be null. The result aliases the frame.
func (d *decoder) string() []byte { return d.take(d.stringLength()) }

// nullable returns a value of the given length, or false if the length is null.
func (d *decoder) nullable(length int) ([]byte, bool) {
	if length == null {
		return nil, false
	}
	return d.take(length), true
}

// count reads the length of an array, whose elements have at least elementBytes each. It fails if the rest of the frame is too
// short for so many elements.
func (d *decoder) count(elementBytes int) int {
	n := d.arrayLength()
	if n < 0 || n > len(d.rest)/elementBytes {
		d.fail()
		return 0
	}
	return n
}

// skipTags skips tagged fields.
func (d *decoder) skipTags() {
	if !d.flexible {
		return
	}
	for n := d.uvarint(); n > 0 && !d.bad; n-- {
		d.uvarint()
		d.take(int(d.uvarint()))
	}
}
