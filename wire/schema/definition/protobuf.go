package definition

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-mq/troupe/wire/schema"
)

// protoFile is a schema in Protobuf. A text and a descriptor both become a linked descriptor, which is then printed.
type protoFile struct {
	descriptor protoreflect.FileDescriptor
	symbols    protoSymbols
	printed    string
}

func parseProtobuf(text string, references []File, strict bool) (form, error) {
	if strict && strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	file, err := linkProto(text, references)
	if err != nil || !strict || file.printed == text {
		return file, err
	}
	// A registry stores the print, but a descriptor can say things that no text can.
	if len(file.printed) > MaxBytes {
		return file, nil // Parse refuses it
	}
	stored, err := linkProto(file.printed, references)
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be printed as a .proto file: %w", err)
	}
	if !sameIndexes(file.descriptor.Messages(), stored.descriptor.Messages()) {
		return nil, errors.New("a group in a oneof or an extension would change the message indexes: use a message instead")
	}
	return stored, nil
}

func sameIndexes(a, b protoreflect.MessageDescriptors) bool {
	return slices.EqualFunc(listed(a), listed(b), func(a, b protoreflect.MessageDescriptor) bool {
		return a.IsMapEntry() && b.IsMapEntry() || a.Name() == b.Name() && sameIndexes(a.Messages(), b.Messages())
	})
}

func (f *protoFile) text() string { return f.printed }

func (f *protoFile) normalized() string {
	text, _ := printProto(f, protoStyle{normalize: true}) // the first print had the same options
	return text
}

// WithoutMapEntries is like Text, but prints each map of a Protobuf schema as map<K, V>. The result differs from Text
// only if a nested message follows the entry of a map, and that message then has a lower index.
func (d *Definition) WithoutMapEntries() string {
	file, ok := d.form.(*protoFile)
	if !ok || !strings.Contains(file.printed, "map_entry") {
		return d.Text()
	}
	text, _ := printProto(file, protoStyle{dropEntries: true}) // the first print had the same options, and more
	return text
}

// SpelledAsByJava reports whether a Protobuf schema has a form that Confluent's serializer for Java sends: a text, or with
// schema.format=serialized a descriptor named "default". The descriptors of other serializers have the name of their file.
func SpelledAsByJava(text string) bool {
	descriptor := schema.ProtoDescriptor(text)
	return descriptor == nil || descriptor.GetName() == "default"
}

func (f *protoFile) serialized() string {
	options := proto.MarshalOptions{Deterministic: true, AllowPartial: true}
	data, _ := options.Marshal(protodesc.ToFileDescriptorProto(f.descriptor)) // fails only for strings that parsing refuses
	return base64.StdEncoding.EncodeToString(data)
}

func (f *protoFile) recordName(indexes []int32) (name string) {
	if len(indexes) == 0 {
		indexes = []int32{0}
	}
	messages := f.descriptor.Messages()
	for _, index := range indexes {
		if index < 0 || int(index) >= messages.Len() {
			return ""
		}
		message := messages.Get(int(index))
		name, messages = string(message.FullName()), message.Messages()
	}
	return name
}

// protoList is any list of package protoreflect.
type protoList[T any] interface {
	Len() int
	Get(int) T
}

func listed[T any](list protoList[T]) []T {
	items := make([]T, list.Len())
	for i := range items {
		items[i] = list.Get(i)
	}
	return items
}

// declaredOneof returns the oneof of a field, or nil. It ignores the oneof that stands for "optional" in proto3.
func declaredOneof(field protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := field.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}
