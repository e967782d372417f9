package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoSet has the messages of a file and of all its imports.
type protoSet struct {
	root     protoreflect.FileDescriptor
	files    protoregistry.Files
	types    *dynamicpb.Types
	messages map[protoreflect.FullName]*protoMessage
}

// protoMessage has what the decoder needs of a descriptor, whose methods are too slow to call for each record.
type protoMessage struct {
	set        *protoSet
	descriptor protoreflect.MessageDescriptor
	schema     Schema       // has this message as its codec
	fields     []protoField // by number, including extensions
	form       protoForm
}

type protoField struct {
	name, quoted string
	number       protowire.Number
	kind         protoreflect.Kind
	wireType     protowire.Type // unless packed
	message      *protoMessage
	enum         protoreflect.EnumDescriptor
	oneof        protoreflect.OneofDescriptor // nil unless the field excludes others

	isList, isMap, hasPresence, required bool
}

func newProtoSet(root protoreflect.FileDescriptor) (_ *protoSet, err error) {
	s := &protoSet{messages: map[protoreflect.FullName]*protoMessage{}}
	if s.root, err = s.addFile(root); err != nil {
		return nil, err
	}
	s.types = dynamicpb.NewTypes(&s.files)
	for _, m := range s.messages {
		slices.SortFunc(m.fields, func(a, b protoField) int { return cmp.Compare(a.number, b.number) })
	}
	return s, nil
}

// addFile adds a file after its imports. It builds the descriptor anew, because the compiler fully validates only
// what it has parsed itself.
func (s *protoSet) addFile(file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if known, err := s.files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for i := range file.Imports().Len() {
		if _, err := s.addFile(file.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	file, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), &s.files)
	if err != nil {
		return nil, err
	}
	s.addDeclarations(file.Messages(), file.Extensions())
	return file, s.files.RegisterFile(file)
}

func (s *protoSet) addDeclarations(messages protoreflect.MessageDescriptors, extensions protoreflect.ExtensionDescriptors) {
	for i := range messages.Len() {
		descriptor := messages.Get(i)
		s.message(descriptor)
		for j := range descriptor.Fields().Len() {
			s.addField(descriptor.Fields().Get(j))
		}
		s.addDeclarations(descriptor.Messages(), descriptor.Extensions())
	}
	for i := range extensions.Len() {
		s.addField(extensions.Get(i))
	}
}

// message returns the message for a descriptor, and adds it without fields if it is new.
func (s *protoSet) message(descriptor protoreflect.MessageDescriptor) *protoMessage {
	m := s.messages[descriptor.FullName()]
	if m == nil {
		m = &protoMessage{set: s, descriptor: descriptor, form: formOf(descriptor)}
		m.schema = Schema{kind: typeProtobuf, codec: m}
		s.messages[descriptor.FullName()] = m
	}
	return m
}

func (s *protoSet) addField(d protoreflect.FieldDescriptor) {
	f := protoField{
		name: d.TextName(), quoted: quote(d.TextName()), number: d.Number(), kind: d.Kind(), wireType: wireTypeOf(d.Kind()),
		enum: d.Enum(), isList: d.IsList(), isMap: d.IsMap(), hasPresence: d.HasPresence() || d.IsExtension(),
		required: d.Cardinality() == protoreflect.Required,
	}
	if d.Message() != nil {
		f.message = s.message(d.Message())
	}
	if oneof := d.ContainingOneof(); oneof != nil && oneof.Fields().Len() > 1 {
		f.oneof = oneof
	}
	owner := s.message(d.ContainingMessage())
	owner.fields = append(owner.fields, f)
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	default:
		return protowire.VarintType
	}
}

// WithMessage chooses a message of the schema's own file by its full name, or by an end of that name that is unique.
func (s *Schema) WithMessage(name string) (*Schema, error) {
	if name == "" {
		return s, nil
	}
	first, ok := s.codec.(*protoMessage)
	if !ok {
		return nil, fmt.Errorf("only Protobuf has messages, but the type of the schema is %s", s.kind)
	}
	name = strings.TrimPrefix(name, ".")
	var all []string
	var matches []*protoMessage
	for full, m := range first.set.messages {
		if m.descriptor.ParentFile() != first.set.root || m.descriptor.IsMapEntry() {
			continue
		}
		if string(full) == name {
			matches = []*protoMessage{m}
			break
		}
		if all = append(all, string(full)); strings.HasSuffix(string(full), "."+name) {
			matches = append(matches, m)
		}
	}
	if len(matches) != 1 {
		slices.Sort(all)
		return nil, fmt.Errorf("%d messages have the name %q; choose one of %.400s", len(matches), name, strings.Join(all, ", "))
	}
	return &Schema{kind: typeProtobuf, codec: matches[0], named: true}, nil
}

// WithIndexes chooses the message that a record names, unless WithMessage has chosen one.
func (s *Schema) WithIndexes(indexes []int) (*Schema, error) {
	first, ok := s.codec.(*protoMessage)
	if len(indexes) == 0 || s.named {
		return s, nil
	} else if !ok {
		return nil, fmt.Errorf("only Protobuf has message indexes, but the type of the schema is %s", s.kind)
	}
	var chosen protoreflect.MessageDescriptor
	messages := first.set.root.Messages()
	hint := ""
	for _, index := range indexes {
		if first.set.root.Path() != registeredName && hasMapEntry(messages, index) {
			hint = ", perhaps because the record's producer did not count maps: use the registry instead of the file, or name the message"
		}
		if index < 0 || index >= messages.Len() || messages.Get(index).IsMapEntry() {
			return nil, fmt.Errorf("the schema has no message with the indexes %v%s", indexes, hint)
		}
		chosen = messages.Get(index)
		messages = chosen.Messages()
	}
	return &first.set.messages[chosen.FullName()].schema, nil
}

// hasMapEntry reports whether the entry of a map is among the messages up to and including an index.
func hasMapEntry(messages protoreflect.MessageDescriptors, index int) bool {
	for i := 0; i <= index && i < messages.Len(); i++ {
		if messages.Get(i).IsMapEntry() {
			return true
		}
	}
	return false
}

// Message returns the full name of a Protobuf message, and whether there are other messages beside it in its file. For the
// other types, the name is empty.
func (s *Schema) Message() (name string, oneOfSeveral bool) {
	m, ok := s.codec.(*protoMessage)
	if !ok {
		return "", false
	}
	return string(m.descriptor.FullName()), m.set.root.Messages().Len() > 1 || m.descriptor.Parent() != m.set.root
}

// IndexesInDoubt reports whether a message of a local file, or one that encloses it, follows a map. The file is numbered
// as by protoc, which counts the entry of the map as a message. Only a registry's text tells whether a record counts it.
func (s *Schema) IndexesInDoubt() bool {
	m, ok := s.codec.(*protoMessage)
	if !ok || m.set.root.Path() == registeredName {
		return false
	}
	for d := m.descriptor; ; {
		outer, nested := d.Parent().(protoreflect.MessageDescriptor)
		if !nested {
			return false
		}
		if hasMapEntry(outer.Messages(), d.Index()) {
			return true
		}
		d = outer
	}
}

// Indexes returns the message indexes for Protobuf, and nil for the other types.
func (s *Schema) Indexes() (indexes []int) {
	if m, ok := s.codec.(*protoMessage); ok {
		for d := protoreflect.Descriptor(m.descriptor); d.Parent() != nil; d = d.Parent() {
			indexes = slices.Insert(indexes, 0, d.Index())
		}
	}
	return indexes
}
