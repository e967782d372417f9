package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// An option is written in a text, but encoded in a descriptor. The linker turns both into fields of an options message,
// so both have the same print. An option that nothing declares, or whose value does not fit, stays as it was written.

const (
	maxOptionDepth = 50
	writtenOptions = "uninterpreted_option" // the field of each options message for options as they were written
)

type protoTypes interface {
	protoregistry.MessageTypeResolver
	protoregistry.ExtensionTypeResolver
}

// optionsOf returns the options of a file or of an element in it. They are read-only if the element has none.
func optionsOf(element proto.Message) protoreflect.Message {
	m := element.ProtoReflect()
	return m.Get(m.Descriptor().Fields().ByName("options")).Message()
}

// interpretPseudoOptions handles the two options that a descriptor has as attributes of the field.
func interpretPseudoOptions(field *descriptorpb.FieldDescriptorProto) {
	if field.Options == nil {
		return
	}
	field.Options.UninterpretedOption = slices.DeleteFunc(field.Options.UninterpretedOption, func(option *descriptorpb.UninterpretedOption) bool {
		switch name := writtenName(option); {
		case name == "json_name":
			field.JsonName = new(string(option.StringValue))
		case name != "default":
			return false
		case option.StringValue == nil:
			field.DefaultValue = new(writtenValue(option))
		case field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_BYTES:
			field.DefaultValue = new(escapeProto(string(option.StringValue)))
		default:
			field.DefaultValue = new(string(option.StringValue))
		}
		return true
	})
	if proto.Size(field.Options) == 0 {
		field.Options = nil
	}
}

// interpretCustomOptions handles the options that are extensions, and reports whether the file may have changed.
func (l *protoLinker) interpretCustomOptions(file *descriptorpb.FileDescriptorProto) (changed bool, err error) {
	types := dynamicpb.NewTypes(&l.files)
	decoder := proto.UnmarshalOptions{Resolver: types, AllowPartial: true, DiscardUnknown: true, RecursionLimit: maxOptionDepth}
	err = l.walk(file, func(name protoreflect.FullName, element proto.Message) error {
		options := optionsOf(element)
		if !options.IsValid() {
			return nil
		}
		changed = true
		l.interpretOptions(name, options, types)
		encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(options.Interface())
		return cmp.Or(err, decoder.Unmarshal(encoded, options.Interface()))
	})
	return changed, err
}

// interpretOptions turns written options into fields, as far as the types declare them.
func (l *protoLinker) interpretOptions(scope protoreflect.FullName, options protoreflect.Message, types protoTypes) {
	if !options.IsValid() {
		return
	}
	parser := prototext.UnmarshalOptions{Resolver: types, AllowPartial: true, RecursionLimit: maxOptionDepth}
	field := options.Descriptor().Fields().ByName(writtenOptions)
	written := listed(options.Get(field).List())
	options.Clear(field)
	for _, value := range written {
		text, parsed := l.textFormat(value.Message().Interface().(*descriptorpb.UninterpretedOption), scope), options.New()
		if parser.Unmarshal([]byte(text), parsed.Interface()) == nil && !parsed.Has(field) {
			proto.Merge(options.Interface(), parsed.Interface())
		} else {
			options.Mutable(field).List().Append(value)
		}
	}
}

// textFormat rewrites an option in Protobuf's text format: (a).b = 1 becomes [pkg.a]{b:1}.
func (l *protoLinker) textFormat(option *descriptorpb.UninterpretedOption, scope protoreflect.FullName) string {
	var path []string
	for _, part := range option.Name {
		name := part.GetNamePart()
		if part.GetIsExtension() {
			name = "[" + string(l.find(name, scope, symbolExtension)) + "]"
		}
		path = append(path, name)
	}
	return strings.Join(path, "{") + ":" + writtenValue(option) + strings.Repeat("}", max(len(path)-1, 0))
}

func writtenName(option *descriptorpb.UninterpretedOption) string {
	var path []string
	for _, part := range option.Name {
		name := part.GetNamePart()
		if part.GetIsExtension() {
			name = "(" + name + ")"
		}
		path = append(path, name)
	}
	return strings.Join(path, ".")
}

func writtenValue(option *descriptorpb.UninterpretedOption) string {
	switch {
	case option.IdentifierValue != nil:
		return *option.IdentifierValue
	case option.PositiveIntValue != nil:
		return fmt.Sprint(*option.PositiveIntValue)
	case option.NegativeIntValue != nil:
		return fmt.Sprint(*option.NegativeIntValue)
	case option.DoubleValue != nil:
		return protoFloat(*option.DoubleValue, 64)
	case option.AggregateValue != nil:
		return "{" + *option.AggregateValue + "}"
	default:
		return quoteProto(string(option.StringValue))
	}
}

// options returns the options of an element, each as "name = value".
func (p *protoPrinter) options(element protoreflect.Descriptor, options proto.Message) (printed []string) {
	if options == nil {
		return nil
	}
	var written []*descriptorpb.UninterpretedOption
	m := options.ProtoReflect()
	for _, field := range populatedFields(m) {
		name := string(field.Name())
		if field.IsExtension() {
			name = "(" + p.relative(field.FullName(), element.FullName(), "") + ")"
		}
		if name == writtenOptions {
			for _, value := range listed(m.Get(field).List()) {
				written = append(written, value.Message().Interface().(*descriptorpb.UninterpretedOption))
			}
			continue
		}
		for _, value := range p.values(field, m.Get(field)) {
			printed = append(printed, p.counted(name)+" = "+value)
		}
	}
	for _, option := range ordered(p, written, writtenName) {
		printed = append(printed, writtenName(option)+" = "+writtenValue(option))
	}
	return printed
}

// counted returns a name in an option, or "" once such names exceed their limit. One byte of a descriptor can stand for
// a long name.
func (p *protoPrinter) counted(name string) string {
	if p.optionBytes += len(name); p.optionBytes > MaxTotalBytes {
		return ""
	}
	return name
}

func populatedFields(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for field := range m.Range {
		fields = append(fields, field)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	return fields
}

// values prints the elements of a list, the entries of a map, or a single value.
func (p *protoPrinter) values(field protoreflect.FieldDescriptor, value protoreflect.Value) (printed []string) {
	switch {
	case field.IsMap():
		for key, value := range value.Map().Range {
			printed = append(printed, "{key: "+p.value(field.MapKey(), key.Value())+", value: "+p.value(field.MapValue(), value)+"}")
		}
		slices.Sort(printed)
	case field.IsList():
		for _, element := range listed(value.List()) {
			printed = append(printed, p.value(field, element))
		}
	default:
		printed = append(printed, p.value(field, value))
	}
	return printed
}

// value prints a value in the text format. Package prototext varies its output on purpose.
func (p *protoPrinter) value(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch value := value.Interface().(type) {
	case string:
		return quoteProto(value)
	case []byte:
		return quoteProto(string(value))
	case float32:
		return protoFloat(float64(value), 32)
	case float64:
		return protoFloat(value, 64)
	case protoreflect.EnumNumber:
		if known := field.Enum().Values().ByNumber(value); known != nil {
			return p.counted(string(known.Name()))
		}
	case protoreflect.Message:
		var members []string
		for _, member := range populatedFields(value) {
			text := strings.Join(p.values(member, value.Get(member)), ", ")
			if member.Cardinality() == protoreflect.Repeated {
				text = "[" + text + "]"
			}
			members = append(members, p.counted(member.TextName())+": "+text)
		}
		return "{" + strings.Join(members, ", ") + "}"
	}
	return value.String()
}

func protoFloat(number float64, bits int) string {
	text := strings.TrimPrefix(strings.ToLower(strconv.FormatFloat(number, 'g', -1, bits)), "+")
	if !strings.ContainsAny(text, ".en") { // neither a fraction, an exponent, inf nor nan
		text += ".0"
	}
	return text
}

func quoteProto(text string) string { return `"` + escapeProto(text) + `"` }

func escapeProto(text string) string {
	var out []byte
	binary := !utf8.ValidString(text)
	for _, c := range []byte(text) {
		switch i := strings.IndexByte("\"\\\n\r\t", c); {
		case i >= 0:
			out = append(out, '\\', `"\nrt`[i])
		case c < ' ' || binary && c >= utf8.RuneSelf:
			out = fmt.Appendf(out, `\%03o`, c)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
