package schema

import (
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Package definition reads schemas with the functions of this file, so a registry and the decoders have the same
// limits, the same built-in files and the same message indexes.

// ParseProto parses a .proto file, or its descriptor in base64. It neither resolves names nor interprets options.
// Nested messages are in the order of their message indexes.
func ParseProto(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	if file, err := decodeDescriptor(name, text); file != nil {
		return file, err
	}
	parsed, err := parseProtoSyntax(name, text)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	return file, walk.DescriptorProtos(file, func(_ protoreflect.FullName, element proto.Message) error {
		if message, ok := element.(*descriptorpb.DescriptorProto); ok {
			renameMapEntries(message)
			moveMapEntriesLast(message)
		}
		return nil
	})
}

// StandardProto returns a file of google/protobuf, or nil. Such a file takes precedence over a reference.
func StandardProto(name string) protoreflect.FileDescriptor {
	found, _ := standardImports.FindFileByPath(name)
	return found.Desc
}

// BuiltInProto returns the text of any other file that a schema may import without a reference.
func BuiltInProto(name string) (text string, ok bool) {
	text, ok = builtInProtos[name]
	return `syntax = "proto3"; ` + text, ok
}

// WithoutComments replaces each comment in JSON with a space.
func WithoutComments(text string) string {
	return stringOrComment.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '/' {
			return " "
		}
		return match
	})
}
