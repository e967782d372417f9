package schema

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoForm is how a message looks in JSON. Only the well-known types have other forms than formObject.
type protoForm int

const (
	formObject    protoForm = iota
	formOnlyField           // the wrappers, Struct and ListValue
	formValue
	formTimestamp
	formAny
	formByLibrary // Duration and FieldMask, which are rare and contain no other messages
)

func formOf(message protoreflect.MessageDescriptor) protoForm {
	if message.FullName().Parent() != "google.protobuf" {
		return formObject
	}
	switch message.Name() {
	case "BoolValue", "BytesValue", "StringValue", "FloatValue", "DoubleValue",
		"Int32Value", "Int64Value", "UInt32Value", "UInt64Value", "Struct", "ListValue":
		if message.Fields().Len() == 1 {
			return formOnlyField
		}
	case "Value":
		return formValue
	case "Timestamp":
		return formTimestamp
	case "Any":
		return formAny
	case "Duration", "FieldMask":
		return formByLibrary
	}
	return formObject
}

func (d *protoDecoder) wellKnown(m *protoMessage, data []byte, values []wireValue, depth int) error {
	first, second := cutField(values, 1)
	switch m.form {
	case formOnlyField:
		return d.field(&m.fields[0], values, depth)
	case formValue:
		return d.jsonValue(m, values, depth)
	case formTimestamp:
		return d.timestamp(int64(lastOf(first).bits), int32(lastOf(second).bits))
	case formAny:
		return d.anyMessage(m.set, lastOf(first).data, lastOf(second).data, depth)
	default:
		message := dynamicpb.NewMessage(m.descriptor)
		if err := (proto.UnmarshalOptions{RecursionLimit: 1}).Unmarshal(data, message); err != nil {
			return err
		}
		text, err := protojson.Marshal(message)
		d.out = append(d.out, text...)
		return err
	}
}

// jsonValue writes the last field of a google.protobuf.Value.
func (d *protoDecoder) jsonValue(m *protoMessage, values []wireValue, depth int) error {
	if len(values) == 0 {
		return errors.New("a google.protobuf.Value is empty")
	}
	last := slices.MaxFunc(values, func(a, b wireValue) int { return a.position - b.position })
	f := &m.fields[slices.IndexFunc(m.fields, func(f protoField) bool { return f.number == last.number })]
	if number := math.Float64frombits(last.bits); f.kind == protoreflect.DoubleKind && (math.IsNaN(number) || math.IsInf(number, 0)) {
		return fmt.Errorf("a google.protobuf.Value is %v", number)
	}
	own, _ := cutField(values[slices.IndexFunc(values, func(v wireValue) bool { return v.number == f.number }):], f.number)
	if f.oneof != nil {
		own = afterRivals(f, own, values)
	}
	return d.field(f, own, depth)
}

func (d *protoDecoder) timestamp(seconds int64, nanos int32) error {
	layout := localLayout + ".000000000Z"
	switch {
	case seconds < firstSecond || seconds > lastSecond || nanos < 0 || nanos >= 1e9:
		return fmt.Errorf("a timestamp of %d s and %d ns is out of range", seconds, nanos)
	case nanos == 0:
		layout = time.RFC3339
	case nanos%1e6 == 0:
		layout = localLayout + ".000Z"
	case nanos%1e3 == 0:
		layout = localLayout + ".000000Z"
	}
	d.out = append(time.Unix(seconds, int64(nanos)).UTC().AppendFormat(append(d.out, '"'), layout), '"')
	return nil
}

// anyMessage writes a google.protobuf.Any. Its URL is only a name, which is looked up in the schema and its imports.
func (d *protoDecoder) anyMessage(set *protoSet, url, data []byte, depth int) error {
	if len(url) == 0 && len(data) == 0 {
		d.put("{}")
		return nil
	}
	d.put(`{"@type":`)
	if err := d.putString(url); err != nil {
		return err
	}
	m := set.messages[protoreflect.FullName(url[bytes.LastIndexByte(url, '/')+1:])]
	if m == nil {
		if d.note == "" {
			d.note = fmt.Sprintf("the type %.200q is neither in the schema nor in its imports; %q has its bytes", url, UnknownMessage)
		}
		d.put(`,"` + UnknownMessage + `":`)
		d.putBase64(data)
		d.put("}")
		return nil
	}
	if m.form != formObject {
		d.put(`,"value":`)
		err := d.message(m, data, depth+1)
		d.put("}")
		return err
	}
	values, err := d.push(m, data)
	if err != nil {
		return err
	}
	defer d.stack.pop(values)
	return d.members(m, values, depth+1)
}
