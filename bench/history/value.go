package history

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// MinValueBytes is the size of the smallest value: mark, writer, number and checksum.
const MinValueBytes = 4 + 4 + 8 + 4

var (
	valueMark  = [4]byte{'t', 'r', 'h', '1'}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Value returns the value of a record, with the writer's id, the record's number, further bytes up to the given size, and a
// checksum of all these bytes.
func Value(writer uint32, number int64, size int) []byte {
	b := make([]byte, 0, max(size, MinValueBytes))
	b = append(b, valueMark[:]...)
	b = binary.BigEndian.AppendUint32(b, writer)
	b = binary.BigEndian.AppendUint64(b, uint64(number))
	for i := byte(0); len(b) < size-4; i++ {
		b = append(b, byte(number)+i)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// ParseValue returns the writer and the number of a value. It returns false if Value has not made these bytes.
func ParseValue(b []byte) (writer uint32, number int64, ok bool) {
	if len(b) < MinValueBytes || [4]byte(b[:4]) != valueMark {
		return 0, 0, false
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return 0, 0, false
	}
	return binary.BigEndian.Uint32(b[4:]), int64(binary.BigEndian.Uint64(b[8:])), true
}

// EntryValue returns the value of a debit or a credit. A program writes both for each order that it consumes: see
// check_transfers.go. The parameter "order" is the value of that order.
func EntryValue(order []byte, credits bool) []byte {
	if credits {
		return append([]byte{'+'}, order...)
	}
	return append([]byte{'-'}, order...)
}

// ParseEntry returns the arguments of EntryValue. The order is nil if the value is neither a debit nor a credit.
func ParseEntry(value []byte) (order []byte, credits bool) {
	if len(value) == 0 || value[0] != '+' && value[0] != '-' {
		return nil, false
	}
	return value[1:], value[0] == '+'
}

// identify returns the writer, number and side (debit or credit) of the record that was sent with a value. It returns false
// if the value is not from Value or EntryValue.
func identify(value []byte) (record, bool) {
	one := record{}
	if len(value) > 0 && value[0] == '-' {
		one.side, value = debit, value[1:]
	} else if len(value) > 0 && value[0] == '+' {
		one.side, value = credit, value[1:]
	}
	writer, number, ok := ParseValue(value)
	if !ok || writer >= foreign.writer || number < 0 || number > math.MaxUint32 {
		return record{}, false
	}
	one.writer, one.number = writer, uint32(number)
	return one, true
}
