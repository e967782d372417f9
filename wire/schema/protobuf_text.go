package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// parseProtoText parses a .proto file, and accepts two things that registries hold although protoc refuses them: options
// that nothing declares, and maps that are spelled out as a message with the option map_entry.
func parseProtoText(name, text string) (protocompile.SearchResult, error) {
	parsed, err := parseProtoSyntax(name, text) // protoSet.addFile validates the result
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	file, result := parsed.FileDescriptorProto(), protocompile.SearchResult{ParseResult: parsed}
	dropUnusedOptions(file)
	err = walk.DescriptorProtos(file, func(_ protoreflect.FullName, element proto.Message) error {
		if message, ok := element.(*descriptorpb.DescriptorProto); ok {
			renameMapEntries(message)
			if name == registeredName {
				moveMapEntriesLast(message) // before the walk marks the entries that are spelled out
			}
			if slices.ContainsFunc(message.GetOptions().GetUninterpretedOption(), declaresMapEntry) {
				message.Options.MapEntry = new(true)
				result = protocompile.SearchResult{Proto: file} // the compiler accepts this only without the syntax tree
			}
		}
		dropUnusedOptions(element)
		return nil
	})
	return result, err
}

// parseProtoSyntax checks only the limits and the grammar.
func parseProtoSyntax(name, text string) (_ parser.Result, err error) {
	if err := checkProtoText(text); err != nil {
		return nil, err
	}
	handler := reporter.NewHandler(nil)
	defer func() {
		if cause := recover(); cause != nil { // the parser panics at some missing semicolons
			err = cmp.Or(handler.Error(), fmt.Errorf("%s: syntax error: %v", name, cause))
		}
	}()
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	return parser.ResultFromAST(tree, false, handler)
}

func declaresMapEntry(option *descriptorpb.UninterpretedOption) bool {
	return standardName(option) == "map_entry" && option.GetIdentifierValue() == "true"
}

// standardName returns the name of an option, or "" for a custom option.
func standardName(option *descriptorpb.UninterpretedOption) string {
	if len(option.Name) == 0 || option.Name[0].GetIsExtension() { // a descriptor can lack the name
		return ""
	}
	return option.Name[0].GetNamePart()
}

// moveMapEntriesLast gives nested messages the indexes that they have in Confluent's registry. That counts only the
// messages in the text, while protoc also counts the entry that it makes for each map.
func moveMapEntriesLast(message *descriptorpb.DescriptorProto) {
	var written, entries []*descriptorpb.DescriptorProto
	for _, nested := range message.NestedType {
		if nested.GetOptions().GetMapEntry() {
			entries = append(entries, nested)
		} else {
			written = append(written, nested)
		}
	}
	message.NestedType = slices.Concat(written, entries)
}

// renameMapEntries gives the entries of maps the names that protoc demands. For a dynamic message, Confluent's serializer
// for Java writes them in another case, such as labelsEntry for LabelsEntry.
func renameMapEntries(message *descriptorpb.DescriptorProto) {
	entries := map[string]*descriptorpb.DescriptorProto{}
	for _, nested := range message.NestedType {
		if nested.GetOptions().GetMapEntry() || slices.ContainsFunc(nested.GetOptions().GetUninterpretedOption(), declaresMapEntry) {
			entries[nested.GetName()] = nested
		}
	}
	for _, field := range message.Field {
		written := string(protoreflect.FullName(field.GetTypeName()).Name())
		entry := entries[written]
		if entry == nil {
			continue
		}
		if name := JSONName("_"+field.GetName()) + "Entry"; strings.EqualFold(name, written) {
			entry.Name = &name
			field.TypeName = new(strings.TrimSuffix(field.GetTypeName(), written) + name)
		}
	}
}

// usedOptions affect payloads, their JSON, or whether a schema is valid.
var usedOptions = []string{"allow_alias", "default", "features", "json_name", "message_set_wire_format", "packed"}

// dropUnusedOptions takes the descriptor of a file or of any declaration in it.
func dropUnusedOptions(element proto.Message) {
	get := func(m protoreflect.Message, field protoreflect.Name) protoreflect.Value {
		return m.Get(m.Descriptor().Fields().ByName(field))
	}
	options, kept := get(get(element.ProtoReflect(), "options").Message(), "uninterpreted_option").List(), 0
	for i := range options.Len() {
		if option := options.Get(i); slices.Contains(usedOptions, standardName(option.Message().Interface().(*descriptorpb.UninterpretedOption))) {
			options.Set(kept, option)
			kept++
		}
	}
	if kept < options.Len() { // an empty list is read-only
		options.Truncate(kept)
	}
}

// checkProtoText bounds the nesting and the qualified names before the compiler recurses into them.
func checkProtoText(text string) error {
	var outer []int       // for each open bracket, the value of start outside of it
	var start, length int // of the name so far: at the start of the phrase, and now
	for _, c := range []byte(stringOrComment.ReplaceAllString(text, " ")) {
		switch c {
		case ' ', '\t', '\r', '\n':
		case '{', '[', '<':
			outer = append(outer, start)
			length += levelBytes
			start = length
		case '}', ']', '>':
			if last := len(outer) - 1; last >= 0 {
				start, outer = outer[last], outer[:last]
			}
			length = start
		case ';', ',', ':', '=':
			length = start
		default:
			length++
		}
		if length > maxNameBytes {
			return ErrLongNames
		}
	}
	return nil
}
