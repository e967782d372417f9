package schema

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// standardImports resolves only google/protobuf/*.proto, from descriptors inside the program.
var standardImports = protocompile.WithStandardImports(protocompile.CompositeResolver{})

// ErrLongNames is the refusal of a Protobuf schema whose qualified names exceed the limit.
var ErrLongNames = fmt.Errorf("the schema is nested too deeply, or its names are too long: "+
	"a qualified name may have %d bytes, and each level counts as %d", maxNameBytes, levelBytes)

// levelBytes is what a level of nesting adds to the length of a name, so that maxNameBytes also bounds the depth.
const levelBytes = 16

// compileProtobuf returns the first message of the first file.
func compileProtobuf(files []File) (*protoMessage, error) {
	var readBytes atomic.Int64 // several imports can find the same file
	resolve := func(name string) (protocompile.SearchResult, error) {
		if name == files[0].Name {
			return protoSource(name, files[0].Text)
		}
		if standard, err := standardImports.FindFileByPath(name); err == nil {
			return standard, nil
		}
		file, found := findFile(files[1:], name)
		if text, ok := BuiltInProto(name); ok && !strings.HasSuffix(file.Name, name) {
			return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
		}
		if !found {
			return protocompile.SearchResult{}, errNoReference(name)
		}
		if readBytes.Add(int64(len(file.Text))) > MaxBytes {
			return protocompile.SearchResult{}, fmt.Errorf("the imports have more than %d bytes", MaxBytes)
		}
		return protoSource(name, file.Text)
	}
	compiler := protocompile.Compiler{Resolver: protocompile.ResolverFunc(resolve), MaxParallelism: 1}
	compiled, err := compiler.Compile(context.Background(), files[0].Name)
	if err != nil {
		return nil, err
	}
	if compiled[0].Messages().Len() == 0 {
		return nil, errors.New("the schema defines no message")
	}
	set, err := newProtoSet(compiled[0])
	if err != nil {
		return nil, err
	}
	return set.messages[set.root.Messages().Get(0).FullName()], nil
}

// protoSource accepts the text of a .proto file, or its descriptor in base64, as some serializers register it.
func protoSource(name, text string) (protocompile.SearchResult, error) {
	descriptor, err := decodeDescriptor(name, text)
	if descriptor == nil {
		return parseProtoText(name, text)
	}
	descriptor.Service = nil
	return protocompile.SearchResult{Proto: descriptor}, err
}

// decodeDescriptor returns nil if the text is no descriptor in base64.
func decodeDescriptor(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	descriptor := ProtoDescriptor(text)
	if descriptor == nil {
		return nil, nil
	}
	descriptor.Name = &name
	return descriptor, prepareMessages(descriptor.MessageType, len(descriptor.GetPackage()))
}

// ProtoDescriptor decodes a descriptor in base64, without validating it. It returns nil for any other text.
func ProtoDescriptor(text string) *descriptorpb.FileDescriptorProto {
	var descriptor descriptorpb.FileDescriptorProto
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || (proto.UnmarshalOptions{RecursionLimit: maxDepth}).Unmarshal(data, &descriptor) != nil {
		return nil
	}
	return &descriptor
}

// JSONName returns the name that a field has in JSON by default: order_id becomes orderId.
func JSONName(field string) string {
	words := strings.Split(field, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// prepareMessages bounds the qualified names in a descriptor. It also adds the JSON names, which Python leaves out and
// the compiler needs, and corrects the names of the entries of maps.
func prepareMessages(messages []*descriptorpb.DescriptorProto, length int) error {
	if length > maxNameBytes {
		return ErrLongNames
	}
	for _, message := range messages {
		renameMapEntries(message)
		for _, field := range message.Field {
			if field.JsonName == nil {
				field.JsonName = new(JSONName(field.GetName()))
			}
		}
		if err := prepareMessages(message.NestedType, length+levelBytes+len(message.GetName())); err != nil {
			return err
		}
	}
	return nil
}
