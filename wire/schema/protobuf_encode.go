package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func (m *protoMessage) encode(dst, text []byte) ([]byte, error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	out, err := m.set.marshal(dst, m.descriptor, text, 0)
	if err == nil && mayHaveUnknown(text) { // the unknown bytes may be broken, or contradict a field of this schema
		_, err = m.schema.Decode(nil, out[len(dst):])
	}
	if err != nil {
		// The library counts lines within the value, which users would take for lines of their input.
		_, cause, _ := strings.Cut(err.Error(), "): ")
		return nil, fmt.Errorf("message %s: %s", m.descriptor.FullName(), cmp.Or(cause, err.Error()))
	}
	return out, nil
}

func mayHaveUnknown(text []byte) bool { return bytes.Contains(text, []byte(`"`+unknownFields)) }

func (s *protoSet) marshal(dst []byte, descriptor protoreflect.MessageDescriptor, text []byte, depth int) ([]byte, error) {
	message := dynamicpb.NewMessage(descriptor)
	if err := s.fill(message, text, depth); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, message)
}

// rawObject is a JSON object whose members are not parsed.
type rawObject map[string]json.RawMessage

// take removes a member, and parses it if it exists.
func (o rawObject) take(name string, into any) error {
	text, ok := o[name]
	if delete(o, name); ok && json.Unmarshal(text, into) != nil {
		return fmt.Errorf("the value of %q is not valid", name)
	}
	return nil
}

func (o rawObject) text() []byte {
	text, _ := json.Marshal(o) // the members came from JSON
	return text
}

// fill sets a message from JSON. The library refuses unknownFields and UnknownMessage, so fill follows the fields that
// lead to these members, and leaves all other fields to the library.
func (s *protoSet) fill(message protoreflect.Message, text []byte, depth int) error {
	library := protojson.UnmarshalOptions{Resolver: s.types, RecursionLimit: 3 * maxDepth, AllowPartial: true} // marshal checks required fields
	var members rawObject
	switch form := formOf(message.Descriptor()); {
	case depth > maxDepth:
		return errTooDeep
	case form != formObject && form != formAny, !mayHaveUnknown(text), json.Unmarshal(text, &members) != nil:
		return library.Unmarshal(text, message.Interface())
	case form == formAny:
		return s.fillAny(message, members, depth)
	}
	var unknown []byte
	if err := members.take(unknownFields, &unknown); err != nil {
		return err
	}
	nested := map[protoreflect.FieldDescriptor][]byte{}
	for name, value := range members {
		if field := s.objectField(message.Descriptor(), name); field != nil && mayHaveUnknown(value) {
			nested[field], members[name] = value, placeholder(field, value)
		}
	}
	err := library.Unmarshal(members.text(), message.Interface())
	for field, value := range nested {
		if err == nil {
			err = s.fillField(message.Mutable(field), field, value, depth+1)
		}
	}
	message.SetUnknown(unknown)
	return err
}

// objectField returns the field for a name in JSON, or nil unless its values are ordinary messages or of the type Any.
func (s *protoSet) objectField(message protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	field := cmp.Or(message.Fields().ByJSONName(name), message.Fields().ByTextName(name))
	if field == nil {
		extension, err := s.types.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]")))
		if err != nil {
			return nil
		}
		field = extension.TypeDescriptor()
	}
	item := field.Message()
	if field.IsMap() {
		item = field.MapValue().Message()
	}
	if item == nil || formOf(item) != formObject && formOf(item) != formAny {
		return nil
	}
	return field
}

// placeholder returns the value of a field without the content of its messages. So the library still checks oneofs, and
// converts the keys of a map.
func placeholder(field protoreflect.FieldDescriptor, text []byte) []byte {
	entries := rawObject{}
	switch {
	case field.IsList():
		return []byte("[]")
	case field.IsMap() && json.Unmarshal(text, &entries) != nil:
		return text
	}
	for key := range entries {
		entries[key] = []byte("{}")
	}
	return entries.text()
}

// fillField gives a placeholder its content.
func (s *protoSet) fillField(value protoreflect.Value, field protoreflect.FieldDescriptor, text []byte, depth int) (err error) {
	switch {
	case field.IsList():
		var items []json.RawMessage
		for err = json.Unmarshal(text, &items); err == nil && len(items) > 0; items = items[1:] {
			err = s.fill(value.List().AppendMutable().Message(), items[0], depth)
		}
	case field.IsMap():
		var entries rawObject
		err = json.Unmarshal(text, &entries)
		for key, entry := range value.Map().Range {
			err = cmp.Or(err, s.fill(entry.Message(), entries[key.String()], depth))
		}
	default:
		err = s.fill(value.Message(), text, depth)
	}
	return err
}

func (s *protoSet) fillAny(message protoreflect.Message, members rawObject, depth int) error {
	var url string
	if err := members.take("@type", &url); err != nil {
		return err
	}
	var data []byte
	inner, err := s.types.FindMessageByURL(url)
	switch {
	case len(members) == 1 && members[UnknownMessage] != nil:
		err = members.take(UnknownMessage, &data)
	case err != nil:
		err = fmt.Errorf("the type %.200q is neither in the schema nor in its imports", url)
	case len(members) == 1 && formOf(inner.Descriptor()) != formObject:
		data, err = s.marshal(nil, inner.Descriptor(), members["value"], depth+1)
	default:
		data, err = s.marshal(nil, inner.Descriptor(), members.text(), depth+1)
	}
	fields := message.Descriptor().Fields()
	message.Set(fields.ByNumber(1), protoreflect.ValueOfString(url))
	message.Set(fields.ByNumber(2), protoreflect.ValueOfBytes(data))
	return err
}
