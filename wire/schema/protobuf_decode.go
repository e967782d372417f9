package schema

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoDecoder converts one payload to the standard JSON of Protobuf. It uses the field names of the schema, and writes
// zero values, so that filters can match them.
type protoDecoder struct {
	output
	stack wireStack
	steps int // left for work that the output does not show: absent fields, oneofs and merged bytes
}

// stackPool has room for the values of a typical record. Larger stacks are not kept.
var stackPool = sync.Pool{New: func() any { return new([128]wireValue) }}

// Members of JSON for what the schema does not describe. Both have bytes in base64, so encoding restores them.
const (
	unknownFields = "@unknown" // the fields that the message lacks in the schema
	// UnknownMessage is the member with the content of a google.protobuf.Any whose type the schema lacks.
	UnknownMessage = unknownFields + "_message"
)

// stepsPerValue is the cost of splitting off and sorting one value.
const stepsPerValue = 8

func (m *protoMessage) decode(o output, payload []byte) (output, error) {
	room := stackPool.Get().(*[128]wireValue)
	defer stackPool.Put(room)
	steps := o.limit - len(o.out)
	d := protoDecoder{output: o, stack: room[:0], steps: steps}
	err := d.message(m, payload, 0)
	d.effort = steps - d.steps
	return d.output, err
}

// push splits a message and checks its values against the schema. An unknown field is an error only if the JSON of the
// message has no place for it.
func (d *protoDecoder) push(m *protoMessage, data []byte) ([]wireValue, error) {
	if d.steps -= len(m.fields); d.steps < 0 {
		return nil, errTooHard
	}
	before := len(d.stack)
	values, err := d.stack.push(data)
	d.steps -= stepsPerValue * (len(d.stack) - before)
	fields := m.fields
	for i := range values {
		v := &values[i]
		if v.wireType == protowire.StartGroupType { // finding the end of a group means reading all of it
			d.steps -= len(v.data)
		}
		for len(fields) > 0 && fields[0].number < v.number {
			fields = fields[1:]
		}
		if len(fields) == 0 || fields[0].number != v.number {
			if m.form != formObject || m.descriptor.IsMapEntry() {
				return nil, fmt.Errorf("message %s has no field with the number %d", m.descriptor.FullName(), v.number)
			}
			continue
		}
		f := &fields[0]
		if packed := f.isList && f.message == nil && v.wireType == protowire.BytesType; v.wireType != f.wireType && !packed {
			return nil, &fieldError{f.name, fmt.Errorf("expected %v, but found wire type %d", f.kind, v.wireType)}
		}
	}
	return values, err
}

func (d *protoDecoder) message(m *protoMessage, data []byte, depth int) error {
	if err := d.check(depth); err != nil {
		return err
	}
	values, err := d.push(m, data)
	if err != nil {
		return err
	}
	defer d.stack.pop(values)
	if m.form != formObject {
		return d.wellKnown(m, data, values, depth)
	}
	d.put("{")
	return d.members(m, values, depth)
}

// members writes the fields of a message, and ends the object.
func (d *protoDecoder) members(m *protoMessage, values []wireValue, depth int) error {
	var own, unknown []wireValue
	rest := values
	for i := range m.fields {
		f := &m.fields[i]
		for len(rest) > 0 && rest[0].number < f.number {
			unknown, rest = append(unknown, rest[0]), rest[1:]
		}
		if own, rest = cutField(rest, f.number); len(own) > 0 && f.oneof != nil {
			if d.steps -= len(values); d.steps < 0 {
				return errTooHard
			}
			own = afterRivals(f, own, values)
		}
		if len(own) == 0 && f.required {
			return &fieldError{f.name, errors.New("required, but missing")}
		} else if len(own) == 0 && f.hasPresence {
			continue
		}
		d.separate()
		d.put(f.quoted)
		d.put(":")
		if err := d.field(f, own, depth); err != nil {
			return &fieldError{f.name, err}
		}
	}
	if unknown = append(unknown, rest...); len(unknown) > 0 {
		d.unknown(m, unknown)
	}
	d.put("}")
	return nil
}

// unknown writes the member for the fields that a message lacks in the schema.
func (d *protoDecoder) unknown(m *protoMessage, values []wireValue) {
	if d.note == "" {
		d.note = fmt.Sprintf("message %s has no field with the number %d in the schema; %q has the bytes of such fields",
			m.descriptor.FullName(), values[0].number, unknownFields)
	}
	var data []byte
	for _, v := range values {
		data = v.append(data)
	}
	d.separate()
	d.put(`"` + unknownFields + `":`)
	d.putBase64(data)
}

// afterRivals drops the values of a field that a later field of the same oneof has replaced.
func afterRivals(f *protoField, own, all []wireValue) []wireValue {
	for _, v := range all {
		for len(own) > 0 && v.position > own[0].position && v.number != f.number && f.oneof.Fields().ByNumber(v.number) != nil {
			own = own[1:]
		}
	}
	return own
}

func (d *protoDecoder) field(f *protoField, values []wireValue, depth int) error {
	switch {
	case f.isMap:
		return d.entries(f.message, values, depth)
	case f.isList:
		return d.list(f, values, depth)
	case f.message != nil && len(values) > 1: // Protobuf merges the occurrences of a message
		var merged []byte
		for _, v := range values {
			merged = append(merged, v.data...)
		}
		d.steps -= len(merged)
		return d.message(f.message, merged, depth+1)
	}
	return d.value(f, lastOf(values), depth)
}

func (d *protoDecoder) list(f *protoField, values []wireValue, depth int) (err error) {
	d.put("[")
	for i, v := range values {
		if v.wireType == f.wireType {
			d.separate()
			if err := d.value(f, v, depth); err != nil {
				return &fieldError{strconv.Itoa(i), err}
			}
			continue
		}
		for packed := v.data; len(packed) > 0; {
			item := wireValue{wireType: f.wireType}
			if packed, err = item.consume(packed); err != nil {
				return err
			}
			d.separate()
			if err := d.value(f, item, depth); err != nil {
				return err
			}
		}
	}
	d.put("]")
	return nil
}

// entries writes a map. Of several entries with the same key, the last one counts.
func (d *protoDecoder) entries(entry *protoMessage, values []wireValue, depth int) error {
	d.put("{")
	last := map[string]int{}
	for _, writing := range []bool{false, true} {
		for i, v := range values {
			pair, err := d.push(entry, v.data)
			if err != nil {
				return err
			}
			key, value := cutField(pair, 1)
			before := len(d.out)
			name, err := d.key(&entry.fields[0], lastOf(key))
			switch {
			case err != nil:
				return err
			case !writing:
				last[string(name)], d.out = i, d.out[:before]
			case last[string(name)] != i:
				d.out = d.out[:before]
			default:
				d.put(":")
				if err := d.field(&entry.fields[1], value, depth); err != nil {
					return err
				}
			}
			d.stack.pop(pair)
		}
	}
	d.put("}")
	return nil
}

// key writes the next key of a map as a string, and returns that string.
func (d *protoDecoder) key(f *protoField, v wireValue) ([]byte, error) {
	d.separate()
	start := len(d.out)
	if err := d.value(f, v, 0); err != nil {
		return nil, err
	}
	if d.out[start] != '"' {
		d.out = append(slices.Insert(d.out, start, '"'), '"')
	}
	return d.out[start:], nil
}

func (d *protoDecoder) value(f *protoField, v wireValue, depth int) error {
	switch f.kind {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.message(f.message, v.data, depth+1)
	case protoreflect.StringKind:
		return d.putString(v.data)
	case protoreflect.BytesKind:
		d.putBase64(v.data)
	case protoreflect.BoolKind:
		d.out = strconv.AppendBool(d.out, v.bits != 0)
	case protoreflect.EnumKind:
		d.enum(f.enum, protoreflect.EnumNumber(v.bits))
	case protoreflect.FloatKind:
		d.putFloat(float64(math.Float32frombits(uint32(v.bits))), 32)
	case protoreflect.DoubleKind:
		d.putFloat(math.Float64frombits(v.bits), 64)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		d.out = strconv.AppendInt(d.out, int64(int32(v.bits)), 10)
	case protoreflect.Sint32Kind:
		d.out = strconv.AppendInt(d.out, protowire.DecodeZigZag(v.bits&math.MaxUint32), 10)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		d.out = strconv.AppendUint(d.out, v.bits&math.MaxUint32, 10)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		d.out = append(strconv.AppendInt(append(d.out, '"'), int64(v.bits), 10), '"')
	case protoreflect.Sint64Kind:
		d.out = append(strconv.AppendInt(append(d.out, '"'), protowire.DecodeZigZag(v.bits), 10), '"')
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		d.out = append(strconv.AppendUint(append(d.out, '"'), v.bits, 10), '"')
	}
	return d.check(depth)
}

func (d *protoDecoder) enum(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) {
	switch symbol := enum.Values().ByNumber(number); {
	case enum.FullName() == "google.protobuf.NullValue":
		d.put("null")
	case symbol == nil:
		d.out = strconv.AppendInt(d.out, int64(number), 10)
	default:
		d.out = append(append(append(d.out, '"'), symbol.Name()...), '"')
	}
}
