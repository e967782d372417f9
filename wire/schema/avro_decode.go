package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
)

// avroDecoder converts one payload to JSON. Each value writes at least a byte, so the limit of the output ends all loops.
type avroDecoder struct {
	output
	rest []byte
}

func (t *avroType) decode(o output, payload []byte) (_ output, err error) {
	d := avroDecoder{o, payload}
	if t.kind == avroBytes { // for this schema, Confluent's serializers write no length
		err = d.blob(t, int64(len(payload)))
	} else {
		err = d.value(t, 0)
	}
	if err == nil && len(d.rest) > 0 {
		err = fmt.Errorf("the value ends after %d of %d bytes", len(payload)-len(d.rest), len(payload))
	}
	return d.output, err
}

func (d *avroDecoder) long() (int64, error) {
	value, n := binary.Varint(d.rest)
	if n == 0 {
		return 0, errShort
	} else if n < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	d.rest = d.rest[n:]
	return value, nil
}

func (d *avroDecoder) value(t *avroType, depth int) error {
	if err := d.check(depth); err != nil {
		return err
	}
	switch t.kind {
	case avroNull:
		d.put("null")
		return nil
	case avroBoolean:
		return d.blob(t, 1)
	case avroFloat:
		return d.blob(t, 4)
	case avroDouble:
		return d.blob(t, 8)
	case avroFixed:
		return d.blob(t, int64(t.size))
	case avroRecord:
		return d.record(t, depth)
	case avroArray:
		return d.items(t, "[", "]", depth)
	case avroMap:
		return d.items(t, "{", "}", depth)
	default: // the other kinds begin with a number
	}
	switch n, err := d.long(); {
	case err != nil:
		return err
	case t.kind == avroString || t.kind == avroBytes:
		return d.blob(t, n)
	case t.kind == avroInt || t.kind == avroLong:
		return d.integer(t, n)
	default:
		return d.choice(t, n, depth)
	}
}

// blob converts a value of a known size.
func (d *avroDecoder) blob(t *avroType, size int64) error {
	if size < 0 {
		return fmt.Errorf("the length %d is negative", size)
	} else if size > int64(len(d.rest)) {
		return errShort
	}
	data := d.rest[:size]
	d.rest = d.rest[size:]
	switch {
	case t.kind == avroString:
		return d.putString(data)
	case t.kind == avroBoolean && data[0] > 1:
		return fmt.Errorf("the byte %d is not a boolean", data[0])
	case t.kind == avroBoolean:
		d.out = strconv.AppendBool(d.out, data[0] == 1)
	case t.kind == avroFloat:
		d.putFloat(float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
	case t.kind == avroDouble:
		d.putFloat(math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
	case t.decimal != nil:
		return t.decimal.format(&d.output, data)
	case t.uuid:
		d.put(`"` + formatUUID(data) + `"`)
	default:
		d.putBase64(data)
	}
	return nil
}

func (d *avroDecoder) integer(t *avroType, n int64) error {
	if t.kind == avroInt && n != int64(int32(n)) {
		return fmt.Errorf("%d does not fit into an int", n)
	}
	if t.time != nil {
		if at, ok := t.time.at(n); ok {
			d.out = append(at.AppendFormat(append(d.out, '"'), t.time.written), '"')
			return nil
		}
	}
	d.out = strconv.AppendInt(d.out, n, 10)
	return nil
}

// choice converts a symbol of an enum or a branch of a union.
func (d *avroDecoder) choice(t *avroType, index int64, depth int) error {
	if index < 0 || index >= int64(len(t.members)) {
		return fmt.Errorf("%s has no index %d", t.name, index)
	}
	switch chosen := &t.members[index]; {
	case t.kind == avroEnum:
		d.put(chosen.quoted)
		return nil
	case !t.tagged || chosen.of.kind == avroNull:
		return d.value(chosen.of, depth)
	default:
		d.put("{")
		err := d.member(chosen, depth)
		d.put("}")
		return err
	}
}

func (d *avroDecoder) record(t *avroType, depth int) error {
	d.put("{")
	for i := range t.members {
		d.separate()
		if err := d.member(&t.members[i], depth+1); err != nil {
			return err
		}
	}
	d.put("}")
	return nil
}

func (d *avroDecoder) member(m *avroMember, depth int) error {
	d.put(m.quoted)
	d.put(":")
	if err := d.value(m.of, depth); err != nil {
		return &fieldError{m.name, err}
	}
	return nil
}

var avroMapKey = &avroType{kind: avroString}

// items converts the blocks of an array or a map.
func (d *avroDecoder) items(t *avroType, begin, end string, depth int) error {
	d.put(begin)
	for index := 0; ; {
		count, err := d.long()
		if count < 0 { // the size of the block follows
			count = -count
			_, err = d.long()
		}
		if err != nil || count == 0 {
			d.put(end)
			return err
		}
		for range uint64(count) {
			d.separate()
			if t.kind == avroMap {
				if err := d.value(avroMapKey, depth); err != nil {
					return err
				}
				d.put(":")
			}
			if err := d.value(t.item, depth+1); err != nil {
				return &fieldError{strconv.Itoa(index), err}
			}
			index++
		}
	}
}
