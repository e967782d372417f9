package definition

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-mq/troupe/wire/schema"
)

// protoKeywords cannot begin the name of a type, unless a dot comes first.
var protoKeywords = strings.Fields(`bool bytes double enum extend extensions fixed32 fixed64 float group int32 int64 map
	message oneof option optional repeated required reserved sfixed32 sfixed64 sint32 sint64 stream string uint32 uint64`)

// protoStyle says how a print differs from the usual one.
type protoStyle struct {
	normalize   bool // qualify all types, and sort what has no order
	dropEntries bool // print each map as map<K, V>, even if that changes message indexes
}

// protoPrinter prints a descriptor as a .proto file. Messages keep their order, because records name them by index.
type protoPrinter struct {
	protoStyle

	file *protoFile

	out         []byte
	depth       int
	gap         bool // whether the next line begins a section
	optionBytes int  // of the names in options
	lookupBytes int  // of the names that relative has tried
}

func printProto(f *protoFile, style protoStyle) (string, error) {
	p := &protoPrinter{protoStyle: style, file: f}
	file := f.descriptor
	p.header(file)
	p.optionLines(file)
	p.declarations(file, nil)
	p.section()
	for _, service := range ordered(p, listed(file.Services()), protoreflect.ServiceDescriptor.Name) {
		p.service(service)
	}
	if p.optionBytes > MaxTotalBytes {
		return "", fmt.Errorf("%w: its options have more than %d bytes when printed", ErrTooLarge, MaxTotalBytes)
	}
	return string(p.out), nil
}

// ordered sorts the items if the printer normalizes.
func ordered[T any, K cmp.Ordered](p *protoPrinter, items []T, key func(T) K) []T {
	if p.normalize {
		slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	}
	return items
}

// section puts an empty line before the next line, unless that is the first or the last line of a block.
func (p *protoPrinter) section() { p.gap = !p.inEmptyBlock() }

func (p *protoPrinter) inEmptyBlock() bool { return p.out[len(p.out)-2] == '{' }

func (p *protoPrinter) line(format string, args ...any) {
	if p.gap {
		p.out, p.gap = append(p.out, '\n'), false
	}
	p.out = append(p.out, strings.Repeat("  ", p.depth)...)
	p.out = append(fmt.Appendf(p.out, format, args...), '\n')
}

func (p *protoPrinter) open(format string, args ...any) {
	p.line(format+" {", args...)
	p.depth++
}

func (p *protoPrinter) close() {
	p.depth, p.gap = p.depth-1, false
	if p.inEmptyBlock() {
		p.out = append(p.out[:len(p.out)-1], "}\n"...)
	} else {
		p.line("}")
	}
}

func (p *protoPrinter) header(file protoreflect.FileDescriptor) {
	if file.Syntax() == protoreflect.Editions {
		p.line("edition = %q;", strings.TrimPrefix(protodesc.ToFileDescriptorProto(file).GetEdition().String(), "EDITION_"))
	} else {
		p.line("syntax = %q;", file.Syntax())
	}
	if file.Package() != "" {
		p.line("package %s;", file.Package())
	}
	p.section()
	for _, imported := range ordered(p, listed(file.Imports()), protoreflect.FileImport.Path) {
		p.line("import %s%s;", textIf(imported.IsPublic, "public "), quoteProto(imported.Path()))
	}
}

// optionLines prints the options of a file or a block as a section of their own.
func (p *protoPrinter) optionLines(element protoreflect.Descriptor) {
	p.section()
	for _, option := range p.options(element, element.Options()) {
		p.line("option %s;", option)
	}
	p.section()
}

// protoScope is a file or a message.
type protoScope interface {
	protoreflect.Descriptor
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// declarations prints the messages, enums and extensions of a scope that has the given fields.
func (p *protoPrinter) declarations(scope protoScope, fields []protoreflect.FieldDescriptor) {
	extensions := ordered(p, listed(scope.Extensions()), protoreflect.FieldDescriptor.Name)
	groups := map[protoreflect.MessageDescriptor]protoreflect.FieldDescriptor{}
	for _, field := range slices.Concat(fields, extensions) {
		if isGroup(field) {
			groups[field.Message()] = field
		}
	}
	p.section()
	spelledOut := p.spelledOutBelow(scope)
	for i, message := range listed(scope.Messages()) {
		switch group := groups[message]; {
		case group == nil && (!message.IsMapEntry() || i < spelledOut):
			p.open("message %s", message.Name())
			p.messageBody(message)
			p.close()
		case group != nil && !group.IsExtension() && declaredOneof(group) == nil:
			p.field(group, false)
		}
	}
	for _, enum := range ordered(p, listed(scope.Enums()), protoreflect.EnumDescriptor.Name) {
		p.enum(enum)
	}
	p.section()
	for i, extension := range extensions {
		extended := extension.ContainingMessage()
		if i == 0 || extensions[i-1].ContainingMessage() != extended {
			p.open("extend %s", p.typeName(extended, scope))
		}
		p.field(extension, false)
		if i == len(extensions)-1 || extensions[i+1].ContainingMessage() != extended {
			p.close()
		}
	}
}

// spelledOutBelow returns the index below which the entries of maps are printed as messages. Message indexes count only the
// messages in a text, so map<K, V> would change the index of each message that follows its entry in a descriptor.
func (p *protoPrinter) spelledOutBelow(scope protoScope) int {
	if p.dropEntries {
		return 0
	}
	for i, message := range slices.Backward(listed(scope.Messages())) {
		if !message.IsMapEntry() {
			return i
		}
	}
	return 0
}

func (p *protoPrinter) messageBody(message protoreflect.MessageDescriptor) {
	var reserved [][2]int32
	for _, numbers := range listed(message.ReservedRanges()) {
		reserved = append(reserved, inclusive(numbers))
	}
	p.reserved(reserved, int32(protowire.MaxValidNumber), message.ReservedNames())
	p.optionLines(message)
	fields := ordered(p, listed(message.Fields()), protoreflect.FieldDescriptor.Number)
	spelledOut := p.spelledOutBelow(message)
	for _, field := range fields {
		if declaredOneof(field) == nil && !isGroup(field) {
			p.field(field, field.IsMap() && field.Message().Index() >= spelledOut)
		}
	}
	p.section()
	for _, oneof := range ordered(p, listed(message.Oneofs()), protoreflect.OneofDescriptor.Name) {
		if !oneof.IsSynthetic() {
			p.oneof(oneof)
		}
	}
	p.section()
	var ranges []string
	for i, numbers := range listed(message.ExtensionRanges()) {
		options := p.options(message, message.ExtensionRangeOptions(i))
		ranges = append(ranges, protoRange(inclusive(numbers), int32(protowire.MaxValidNumber))+bracketed(options))
	}
	for _, numbers := range ordered(p, ranges, func(text string) string { return text }) {
		p.line("extensions %s;", numbers)
	}
	p.declarations(message, fields)
}

func (p *protoPrinter) oneof(oneof protoreflect.OneofDescriptor) {
	p.open("oneof %s", oneof.Name())
	p.optionLines(oneof)
	for _, field := range ordered(p, listed(oneof.Fields()), protoreflect.FieldDescriptor.Number) {
		p.field(field, false)
	}
	p.close()
}

func (p *protoPrinter) field(field protoreflect.FieldDescriptor, asMap bool) {
	options := p.options(field, field.Options())
	if field.HasDefault() {
		options = append(options, "default = "+p.value(field, field.Default()))
	}
	if !field.IsExtension() && field.JSONName() != schema.JSONName(string(field.Name())) {
		options = append(options, "json_name = "+quoteProto(field.JSONName()))
	}
	scope, rest := field.Parent(), fmt.Sprintf("= %d%s", field.Number(), bracketed(options))
	switch {
	case asMap:
		p.line("map<%s, %s> %s %s;", field.MapKey().Kind(), p.fieldType(field.MapValue(), scope), field.Name(), rest)
	case isGroup(field):
		p.open("%sgroup %s %s", protoLabel(field), field.Message().Name(), rest)
		p.messageBody(field.Message())
		p.close()
	default:
		p.line("%s%s %s %s;", protoLabel(field), p.fieldType(field, scope), field.Name(), rest)
	}
}

// isGroup reports whether a field declares its own message. Editions have an option instead.
func isGroup(field protoreflect.FieldDescriptor) bool {
	return field.Kind() == protoreflect.GroupKind && field.Syntax() == protoreflect.Proto2
}

func protoLabel(field protoreflect.FieldDescriptor) string {
	written := field.Cardinality() == protoreflect.Repeated || field.HasOptionalKeyword() ||
		field.Cardinality() == protoreflect.Required && field.Syntax() == protoreflect.Proto2
	return textIf(written, field.Cardinality().String()+" ")
}

func (p *protoPrinter) fieldType(field protoreflect.FieldDescriptor, scope protoreflect.Descriptor) string {
	switch {
	case field.Message() != nil:
		return p.typeName(field.Message(), scope)
	case field.Enum() != nil:
		return p.typeName(field.Enum(), scope)
	default:
		return field.Kind().String()
	}
}

// typeName names a type as people usually do: without the package of the file, and without the enclosing messages.
func (p *protoPrinter) typeName(t, scope protoreflect.Descriptor) string {
	if p.normalize {
		return "." + string(t.FullName())
	}
	for outer := scope; outer != nil; outer = outer.Parent() {
		if rest, ok := strings.CutPrefix(string(t.FullName()), string(outer.FullName())); ok && strings.HasPrefix(rest, ".") {
			return p.relative(t.FullName(), scope.FullName(), outer.FullName())
		}
	}
	return p.relative(t.FullName(), scope.FullName(), "")
}

// relative returns a name without the prefix outer, which encloses the scope. If the result could mean something else
// in the scope, relative returns the whole name after a dot.
func (p *protoPrinter) relative(name, scope, outer protoreflect.FullName) string {
	short := strings.TrimPrefix(string(name[len(outer):]), ".")
	first, _, _ := strings.Cut(short, ".")
	hidden := slices.Contains(protoKeywords, first)
	for ; len(scope) > len(outer) && !hidden; scope = scope.Parent() {
		p.lookupBytes += len(scope) + len(first)
		hidden = p.lookupBytes > maxProtoNameBytes || p.file.symbols[scope.Append(protoreflect.Name(first))] != 0
	}
	if hidden {
		return "." + string(name)
	}
	return short
}

func (p *protoPrinter) enum(enum protoreflect.EnumDescriptor) {
	p.open("enum %s", enum.Name())
	var reserved [][2]int32
	for _, numbers := range listed(enum.ReservedRanges()) {
		reserved = append(reserved, [2]int32{int32(numbers[0]), int32(numbers[1])})
	}
	p.reserved(reserved, math.MaxInt32, enum.ReservedNames())
	p.optionLines(enum)
	values := listed(enum.Values())
	ordered(p, values[1:], protoreflect.EnumValueDescriptor.Number) // the first value is the default
	for _, value := range values {
		p.line("%s = %d%s;", value.Name(), value.Number(), bracketed(p.options(value, value.Options())))
	}
	p.close()
}

// reserved prints inclusive ranges of numbers, and names.
func (p *protoPrinter) reserved(ranges [][2]int32, highest int32, names protoreflect.Names) {
	for i, numbers := range ordered(p, ranges, func(numbers [2]int32) int32 { return numbers[0] }) {
		if p.normalize && i+1 < len(ranges) && ranges[i+1][0] == numbers[1]+1 {
			ranges[i+1][0] = numbers[0]
		} else {
			p.line("reserved %s;", protoRange(numbers, highest))
		}
	}
	for _, name := range ordered(p, listed(names), func(name protoreflect.Name) protoreflect.Name { return name }) {
		if p.file.descriptor.Syntax() == protoreflect.Editions {
			p.line("reserved %s;", name)
		} else {
			p.line("reserved %s;", quoteProto(string(name)))
		}
	}
}

func inclusive(numbers [2]protoreflect.FieldNumber) [2]int32 {
	return [2]int32{int32(numbers[0]), int32(numbers[1]) - 1}
}

func protoRange(numbers [2]int32, highest int32) string {
	switch first, last := numbers[0], numbers[1]; last {
	case first:
		return fmt.Sprint(first)
	case highest:
		return fmt.Sprintf("%d to max", first)
	default:
		return fmt.Sprintf("%d to %d", first, last)
	}
}

func (p *protoPrinter) service(service protoreflect.ServiceDescriptor) {
	p.open("service %s", service.Name())
	p.optionLines(service)
	for _, method := range ordered(p, listed(service.Methods()), protoreflect.MethodDescriptor.Name) {
		head := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", method.Name(),
			textIf(method.IsStreamingClient(), "stream "), p.typeName(method.Input(), service),
			textIf(method.IsStreamingServer(), "stream "), p.typeName(method.Output(), service))
		if len(populatedFields(method.Options().ProtoReflect())) == 0 {
			p.line("%s;", head)
			continue
		}
		p.open("%s", head)
		p.optionLines(method)
		p.close()
	}
	p.close()
}

func bracketed(options []string) string {
	return textIf(len(options) > 0, " ["+strings.Join(options, ", ")+"]")
}

func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
