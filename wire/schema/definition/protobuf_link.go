package definition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/troupe-mq/troupe/wire/schema"
)

const (
	protoRootName = "default" // path of the schema itself; a registry names only references

	maxProtoNameBytes = 32 << 20 // of all qualified names that linking builds
	maxPublicImports  = 1000     // that one file reaches, counting each way; protodesc follows them all
)

// protoSymbols has what the qualified names in a file and its imports stand for.
type protoSymbols map[protoreflect.FullName]protoSymbol

type protoSymbol uint8

const (
	symbolType protoSymbol = iota + 1 // a message or an enum
	symbolExtension
	symbolOther
)

// protoLinker resolves imports, names and options, and lets protodesc validate the result. The linker of protocompile
// refuses two things that registries hold: options that nothing declares, and maps that are spelled out as messages.
type protoLinker struct {
	references []File
	files      protoregistry.Files
	symbols    protoSymbols
	started    map[string]bool // by path
	public     map[string]int  // number of public imports that a file reaches, by path
	nameBytes  int
}

func linkProto(text string, references []File) (*protoFile, error) {
	l := protoLinker{references: references, symbols: protoSymbols{}, started: map[string]bool{}, public: map[string]int{}}
	source, linked, err := l.load(protoRootName, text)
	if err != nil {
		return nil, err
	}
	changed, err := l.interpretCustomOptions(source) // the file itself can declare them, so it had to be linked first
	if changed && err == nil {
		linked, err = protodesc.NewFile(source, &l.files)
	}
	if err != nil {
		return nil, err
	}
	file := &protoFile{descriptor: linked, symbols: l.symbols}
	file.printed, err = printProto(file, protoStyle{})
	return file, err
}

// load parses and links a file after its imports.
func (l *protoLinker) load(path, text string) (*descriptorpb.FileDescriptorProto, protoreflect.FileDescriptor, error) {
	source, err := schema.ParseProto(path, text)
	if errors.Is(err, schema.ErrLongNames) {
		err = fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	if err != nil {
		return nil, nil, err
	}
	source.SourceCodeInfo = nil
	if err := l.declare(source); err != nil {
		return nil, nil, err
	}
	if err := l.walk(source, l.resolve); err != nil {
		return nil, nil, err
	}
	linked, err := protodesc.NewFile(source, &l.files)
	if err != nil {
		return nil, nil, err
	}
	return source, linked, l.files.RegisterFile(linked)
}

func (l *protoLinker) loadImport(path string) error {
	if _, err := l.files.FindFileByPath(path); err == nil {
		return nil
	}
	if l.started[path] {
		return errors.New("the file imports itself")
	}
	l.started[path] = true
	if standard := schema.StandardProto(path); standard != nil {
		return cmp.Or(l.declare(protodesc.ToFileDescriptorProto(standard)), l.files.RegisterFile(standard))
	}
	text, ok := schema.BuiltInProto(path)
	if i := slices.IndexFunc(l.references, func(file File) bool { return file.Name == path }); i >= 0 {
		text = l.references[i].Text
	} else if !ok {
		return errors.New("no reference has this name")
	}
	_, _, err := l.load(path, text)
	return err
}

// declare loads the imports of a file, and adds its symbols.
func (l *protoLinker) declare(file *descriptorpb.FileDescriptorProto) error {
	for _, path := range file.Dependency {
		if err := l.loadImport(path); err != nil {
			return fmt.Errorf("import %.200q: %w", path, err)
		}
	}
	for _, i := range file.PublicDependency {
		if i >= 0 && int(i) < len(file.Dependency) { // protodesc refuses others
			l.public[file.GetName()] += 1 + l.public[file.Dependency[i]]
		}
	}
	if l.public[file.GetName()] > maxPublicImports {
		return fmt.Errorf("%w: it has more than %d direct and indirect public imports", ErrTooLarge, maxPublicImports)
	}
	for name := protoreflect.FullName(file.GetPackage()); name != ""; name = name.Parent() {
		l.symbols[name] = symbolOther
	}
	return l.walk(file, func(name protoreflect.FullName, element proto.Message) error {
		symbol := symbolOther
		switch element := element.(type) {
		case *descriptorpb.DescriptorProto, *descriptorpb.EnumDescriptorProto:
			symbol = symbolType
		case *descriptorpb.FieldDescriptorProto:
			if element.Extendee != nil {
				symbol = symbolExtension
			}
		}
		l.symbols[name] = cmp.Or(l.symbols[name], symbol)
		return nil
	})
}

// walk visits the file and all its elements that can have options. It stops when the names exceed their limit.
func (l *protoLinker) walk(file *descriptorpb.FileDescriptorProto, visit func(protoreflect.FullName, proto.Message) error) error {
	var each func(name protoreflect.FullName, element proto.Message) error
	each = func(name protoreflect.FullName, element proto.Message) error {
		err := visit(name, element)
		if l.nameBytes += len(name); l.nameBytes > maxProtoNameBytes {
			return fmt.Errorf("%w: its qualified names need more than %d bytes", ErrTooLarge, maxProtoNameBytes)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(name, "file"), err)
		}
		message, _ := element.(*descriptorpb.DescriptorProto)
		for _, numbers := range message.GetExtensionRange() {
			if err := each(name, numbers); err != nil {
				return err
			}
		}
		return nil
	}
	if err := each(protoreflect.FullName(file.GetPackage()), file); err != nil {
		return err
	}
	return walk.DescriptorProtos(file, each)
}

// resolve qualifies the types that an element uses, and interprets its standard options.
func (l *protoLinker) resolve(name protoreflect.FullName, element proto.Message) error {
	var types []**string
	switch element := element.(type) {
	case *descriptorpb.FieldDescriptorProto:
		types = []**string{&element.TypeName, &element.Extendee}
		interpretPseudoOptions(element)
	case *descriptorpb.MethodDescriptorProto:
		types = []**string{&element.InputType, &element.OutputType}
	}
	for _, written := range types {
		if *written == nil {
			continue
		}
		full := l.find(**written, name.Parent(), symbolType)
		if full == "" {
			return fmt.Errorf("unknown type %.200q: define it, or import its file", **written)
		}
		*written = new("." + string(full))
	}
	l.interpretOptions(name, optionsOf(element), new(protoregistry.Types))
	return nil
}

// find looks for a name from the innermost scope outwards. It returns the qualified name, or "".
func (l *protoLinker) find(name string, scope protoreflect.FullName, want protoSymbol) protoreflect.FullName {
	if absolute, ok := strings.CutPrefix(name, "."); ok {
		name, scope = absolute, ""
	}
	for ; l.nameBytes <= maxProtoNameBytes; scope = scope.Parent() {
		full := scope.Append(protoreflect.Name(name))
		l.nameBytes += len(full)
		if l.symbols[full] == want {
			return full
		}
		if scope == "" {
			break
		}
	}
	return ""
}
