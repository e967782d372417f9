package definition

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoEncodings maps a kind to the first kind with the same encoding. A field may change between such kinds.
var protoEncodings = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int64Kind:    protoreflect.Int32Kind,
	protoreflect.Uint32Kind:   protoreflect.Int32Kind,
	protoreflect.Uint64Kind:   protoreflect.Int32Kind,
	protoreflect.BoolKind:     protoreflect.Int32Kind,
	protoreflect.EnumKind:     protoreflect.Int32Kind,
	protoreflect.Sint64Kind:   protoreflect.Sint32Kind,
	protoreflect.BytesKind:    protoreflect.StringKind,
	protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind,
	protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
}

func encodingOf(field protoreflect.FieldDescriptor) protoreflect.Kind {
	return cmp.Or(protoEncodings[field.Kind()], field.Kind())
}

// protoChecker compares the messages of two files, and the imported messages that their fields use. Messages match by
// name, and fields by number. Enums, options and services do not matter.
//
// A change passes only if the reader can read all records of the writer. Some such changes fail nevertheless, as in
// Confluent's registry: a removed message, a removed field that was required or in a oneof, and another label of a number.
type protoChecker struct {
	found *findings
	queue []messagePair
	seen  map[messagePair]bool
}

type messagePair struct {
	reader, writer protoreflect.MessageDescriptor
}

func (f *protoFile) check(other form, found *findings) {
	reader, writer := f.descriptor, other.(*protoFile).descriptor
	if reader.Package() != writer.Package() {
		found.add("package", "the reader has %q, but the writer has %q", reader.Package(), writer.Package())
		return
	}
	c := protoChecker{found: found, seen: map[messagePair]bool{}}
	c.matchMessages(reader.Messages(), writer.Messages())
	for i := 0; i < len(c.queue) && found.step(); i++ {
		c.compareFields(c.queue[i].reader.Fields(), c.queue[i].writer.Fields())
		for _, oneof := range listed(c.queue[i].reader.Oneofs()) {
			c.compareOneof(oneof, c.queue[i].reader, c.queue[i].writer)
		}
	}
}

func (c *protoChecker) add(at protoreflect.Descriptor, format string, args ...any) {
	c.found.add(string(at.FullName()), format, args...)
}

func (c *protoChecker) enqueue(reader, writer protoreflect.MessageDescriptor) {
	if pair := (messagePair{reader, writer}); !c.seen[pair] {
		c.queue, c.seen[pair] = append(c.queue, pair), true
	}
}

func (c *protoChecker) matchMessages(readers, writers protoreflect.MessageDescriptors) {
	for _, writer := range listed(writers) {
		switch reader := readers.ByName(writer.Name()); {
		case writer.IsMapEntry(): // belongs to its field, which may be renamed or removed
		case reader == nil:
			c.add(writer, "the reader lacks this message of the writer")
		default:
			c.enqueue(reader, writer)
			c.matchMessages(reader.Messages(), writer.Messages())
		}
	}
}

func (c *protoChecker) compareFields(readers, writers protoreflect.FieldDescriptors) {
	required := func(field protoreflect.FieldDescriptor) bool {
		return field != nil && field.Cardinality() == protoreflect.Required
	}
	for _, reader := range listed(readers) {
		writer := writers.ByNumber(reader.Number())
		if c.found.step() && required(reader) && !required(writer) {
			c.add(reader, "the reader requires field %d, but the writer does not", reader.Number())
		}
		if writer != nil {
			c.compareTypes(reader, writer)
		}
	}
	for _, writer := range listed(writers) {
		if c.found.step() && required(writer) && readers.ByNumber(writer.Number()) == nil {
			c.add(writer, "the writer requires field %d, but the reader lacks it", writer.Number())
		}
	}
}

func (c *protoChecker) compareTypes(reader, writer protoreflect.FieldDescriptor) {
	switch {
	case !typesFit(reader, writer):
		c.add(reader, "the reader's %s cannot read the writer's %s in field %d", describeField(reader), describeField(writer), reader.Number())
	case reader.Message() != nil:
		c.enqueue(reader.Message(), writer.Message())
	case encodingOf(reader) != protoreflect.StringKind:
		c.compareLabels(reader, writer)
	}
}

// typesFit reports whether a reader can decode a writer's field. The fields of two messages are compared later.
func typesFit(reader, writer protoreflect.FieldDescriptor) bool {
	switch {
	case encodingOf(reader) != encodingOf(writer):
		return false
	case reader.Message() != nil:
		return reader.IsMap() && writer.IsMap() || nameInPackage(reader.Message()) == nameInPackage(writer.Message())
	default:
		// A list of numbers can be packed, and only a list reads that.
		return encodingOf(reader) == protoreflect.StringKind || reader.IsList() || !writer.IsList()
	}
}

// nameInPackage returns the name of a message without its package. An imported message may move to another package.
func nameInPackage(message protoreflect.MessageDescriptor) string {
	name := strings.TrimPrefix(string(message.FullName()), string(message.ParentFile().Package()))
	return strings.TrimPrefix(name, ".")
}

// compareLabels checks two fields with numbers. Confluent's registry lets them gain or lose a label, but not change it.
func (c *protoChecker) compareLabels(reader, writer protoreflect.FieldDescriptor) {
	read := protoLabel(reader)
	written := protoLabel(writer)
	if read != "" && written != "" && read != written {
		c.add(reader, "field %d is a number, so its label cannot change from the writer's %s to the reader's %s",
			reader.Number(), writer.Cardinality(), reader.Cardinality())
	}
}

func describeField(field protoreflect.FieldDescriptor) string {
	if field.IsMap() {
		return "map"
	}
	text := textIf(field.IsList(), "repeated ") + field.Kind().String()
	if field.Message() != nil {
		text += " " + string(field.Message().FullName())
	}
	return text
}

// compareOneof checks a oneof of the reader. It keeps only one of its fields, so the writer must never set two of them.
func (c *protoChecker) compareOneof(oneof protoreflect.OneofDescriptor, reader, writer protoreflect.MessageDescriptor) {
	if oneof.IsSynthetic() {
		return
	}
	if same := writer.Oneofs().ByName(oneof.Name()); same != nil {
		for _, written := range listed(same.Fields()) {
			if reader.Fields().ByNumber(written.Number()) == nil {
				c.add(written, "the writer has field %d in the oneof %s, but the reader lacks it", written.Number(), oneof.Name())
			}
		}
	}
	var origin protoreflect.Descriptor // the writer's oneof, or single field, that has become this oneof
	for _, field := range listed(oneof.Fields()) {
		written := writer.Fields().ByNumber(field.Number())
		if written == nil {
			continue
		}
		from := cmp.Or[protoreflect.Descriptor](declaredOneof(written), written)
		if origin = cmp.Or(origin, from); from != origin {
			c.add(field, "the reader has field %d in the oneof %s, but the writer can set it together with %s", field.Number(), oneof.Name(), origin.Name())
		}
	}
}
