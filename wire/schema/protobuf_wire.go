package schema

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// maxWireValues limits the values of a message together with those of the messages around it.
const maxWireValues = 1 << 19

// wireValue is one occurrence of a field in a payload. The zero wireValue is the zero value of every type.
type wireValue struct {
	number   protowire.Number
	wireType protowire.Type
	position int    // among the values of the message
	bits     uint64 // of a number
	data     []byte // of a string, a message, a group or a packed list
}

// wireStack holds the values of the messages that are being converted, from the outermost to the innermost.
type wireStack []wireValue

// push splits a message into its values, and returns them in the order of their numbers.
func (s *wireStack) push(data []byte) ([]wireValue, error) {
	start, sorted := len(*s), true
	for previous := protowire.Number(0); len(data) > 0; {
		number, wireType, n := protowire.ConsumeTag(data)
		if n < 0 || !number.IsValid() {
			return nil, wireError(n)
		} else if len(*s) >= maxWireValues {
			return nil, errTooLarge
		}
		*s = append(*s, wireValue{number: number, wireType: wireType, position: len(*s)})
		var err error
		if data, err = (*s)[len(*s)-1].consume(data[n:]); err != nil {
			return nil, err
		}
		sorted, previous = sorted && previous <= number, number
	}
	values := (*s)[start:]
	if !sorted {
		slices.SortFunc(values, func(a, b wireValue) int { return cmp.Or(int(a.number-b.number), a.position-b.position) })
	}
	return values, nil
}

// pop removes the result of the last push.
func (s *wireStack) pop(values []wireValue) { *s = (*s)[:len(*s)-len(values)] }

// consume reads a value of v's wire type, and returns the data after it.
func (v *wireValue) consume(data []byte) ([]byte, error) {
	var n int
	switch v.wireType {
	case protowire.VarintType:
		v.bits, n = protowire.ConsumeVarint(data)
	case protowire.Fixed64Type:
		v.bits, n = protowire.ConsumeFixed64(data)
	case protowire.Fixed32Type:
		bits, size := protowire.ConsumeFixed32(data)
		v.bits, n = uint64(bits), size
	case protowire.BytesType:
		v.data, n = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		v.data, n = protowire.ConsumeGroup(v.number, data)
	default:
	}
	if n <= 0 {
		return nil, wireError(n)
	}
	return data[n:], nil
}

// append appends the value with its tag.
func (v *wireValue) append(dst []byte) []byte {
	switch dst = protowire.AppendTag(dst, v.number, v.wireType); v.wireType {
	case protowire.VarintType:
		return protowire.AppendVarint(dst, v.bits)
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(dst, v.bits)
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(dst, uint32(v.bits))
	case protowire.StartGroupType:
		return protowire.AppendGroup(dst, v.number, v.data)
	default:
		return protowire.AppendBytes(dst, v.data)
	}
}

func wireError(code int) error {
	if errors.Is(protowire.ParseError(code), io.ErrUnexpectedEOF) {
		return errShort
	}
	return errors.New("the data is not valid Protobuf")
}

// cutField splits off the leading values that have the given number.
func cutField(values []wireValue, number protowire.Number) (own, rest []wireValue) {
	n := 0
	for n < len(values) && values[n].number == number {
		n++
	}
	return values[:n], values[n:]
}

// lastOf returns the value that counts for a field that is not repeated.
func lastOf(values []wireValue) wireValue {
	if len(values) == 0 {
		return wireValue{}
	}
	return values[len(values)-1]
}
