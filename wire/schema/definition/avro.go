package definition

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire/schema"
)

const maxAvroNameBytes = 1024 // of a name with its namespace

var (
	avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}
	avroIdentifier = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)
)

// avroSchema is a schema in Avro.
type avroSchema struct {
	root    *avroType
	records []*avroType // those that the text itself defines
	flaws   []Flaw      // without those of the defaults, which take longer to find
}

func (s avroSchema) recordName([]int32) string { return s.root.name.String() }

// avroType is a type. All uses of a named type share one avroType.
type avroType struct {
	kind     string // a primitive, or record, enum, fixed, array, map or union
	source   *tree
	imported bool // whether a reference defines the type

	name     avroName // of a record, an enum or a fixed
	aliases  []avroName
	fields   []*avroField
	byName   map[string]*avroField
	symbols  map[string]bool
	size     int64     // of a fixed, in bytes
	element  *avroType // of an array or a map
	branches []*avroType
}

// String describes the type in a message.
func (t *avroType) String() string { return strings.TrimSpace(t.kind + " " + t.name.String()) }

// elementKey returns the attribute that has the element of an array or a map.
func (t *avroType) elementKey() string {
	if t.kind == "map" {
		return "values"
	}
	return "items"
}

type avroField struct {
	source       *tree
	name, order  string
	aliases      []string
	typ          *avroType
	defaultValue *tree // nil without a default
}

type avroName struct{ namespace, short string }

// newAvroName puts a name into the namespace, unless the name has its own.
func newAvroName(name, namespace string) avroName {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return avroName{name[:dot], name[dot+1:]}
	}
	return avroName{namespace, name}
}

func (n avroName) String() string {
	if n.namespace == "" {
		return n.short
	}
	return n.namespace + "." + n.short
}

// avroParser parses the references, and then the schema itself.
type avroParser struct {
	strict, importing bool
	named             map[avroName]*avroType
	open              map[avroName]bool    // the named types that enclose the current position
	outlines          map[*avroType]string // of first definitions, whose text can be much longer than that of each copy
	records           []*avroType          // whose defaults can be validated only at the end
	flaws             []Flaw
}

func parseAvro(text string, references []File, strict bool) (form, error) {
	p := avroParser{importing: true, named: map[avroName]*avroType{}, open: map[avroName]bool{}, outlines: map[*avroType]string{}}
	for _, reference := range references {
		if _, err := p.parseText(reference.Text); err != nil {
			return nil, fmt.Errorf("reference %s: %w", reference.Name, err)
		}
	}
	p.strict, p.importing = strict, false
	root, err := p.parseText(text)
	if err != nil {
		return nil, err
	}
	if strict {
		switch flaws, err := invalidAvroDefaults(p.records); {
		case err != nil:
			return nil, err
		case len(flaws) > 0:
			return nil, errors.New(flaws[0].Reason)
		}
	}
	return avroSchema{root, p.records, p.flaws}, nil
}

func (p *avroParser) parseText(text string) (*avroType, error) {
	source, err := parseTree(text)
	if err != nil && !errors.Is(err, ErrTooLarge) {
		source, err = parseTree(schema.WithoutComments(text)) // Java allows comments
	}
	if err != nil {
		return nil, err
	}
	respellNumbers(source)
	return p.parseType(source, "")
}

func (p *avroParser) parseType(source *tree, namespace string) (_ *avroType, err error) {
	t := &avroType{kind: cmp.Or(source.str(), source.get("type").str()), source: source, imported: p.importing}
	switch {
	case source.is(treeArray):
		return t, p.parseUnion(t, namespace)
	case t.kind == "":
		return nil, errors.New(`expected a type: a name, a union, or an object with a name in "type"`)
	case slices.Contains(avroPrimitives, t.kind):
		return t, nil
	case source.is(treeObject):
		switch t.kind {
		case "record", "error", "enum", "fixed":
			return p.parseNamed(t, namespace)
		case "array", "map":
			if t.element, err = p.parseType(source.get(t.elementKey()), namespace); err != nil {
				return nil, fmt.Errorf("%s: %w", t.elementKey(), err)
			}
			return t, nil
		}
	}
	return p.find(t.kind, namespace)
}

// find returns a named type. Like Java, it also finds a type without a namespace, once its definition is complete.
func (p *avroParser) find(name, namespace string) (*avroType, error) {
	const unknown = "unknown type %.200q: define it before its first use, or add a reference"
	full := newAvroName(name, namespace)
	bare := avroName{short: name}
	known := cmp.Or(p.named[full], p.named[bare])
	switch {
	case known == nil || name[0] == '.':
		return nil, fmt.Errorf(unknown, full)
	case p.named[full] == nil && p.open[bare]:
		return known, p.flaw(false, unknown, full)
	}
	return known, nil
}

func (p *avroParser) parseUnion(t *avroType, namespace string) error {
	type identity struct {
		kind string
		name avroName
	}
	t.kind = "union"
	seen := map[identity]bool{}
	for _, source := range t.source.items {
		branch, err := p.parseType(source, namespace)
		switch {
		case err != nil:
			return err
		case branch.kind == "union":
			return errors.New("a union cannot contain a union")
		case seen[identity{branch.kind, branch.name}]:
			return fmt.Errorf("the union has %s twice", branch)
		}
		seen[identity{branch.kind, branch.name}] = true
		t.branches = append(t.branches, branch)
	}
	return nil
}

// parseNamed parses a record, an enum or a fixed. A type may be defined again in the same way, since a schema and its
// references often each have their own copy.
func (p *avroParser) parseNamed(t *avroType, namespace string) (_ *avroType, err error) {
	if err := p.parseNames(t, namespace); err != nil {
		return nil, err
	}
	if p.open[t.name] {
		return nil, fmt.Errorf("%s is defined again inside itself", t.name)
	}
	first := cmp.Or(p.named[t.name], t)
	p.named[t.name], p.open[t.name] = first, true
	defer delete(p.open, t.name)
	switch t.kind {
	case "enum":
		err = p.parseEnum(t)
	case "fixed":
		var ok bool
		if t.size, ok = avroInteger(t.source.get("size"), 32); !ok || t.size < 0 {
			err = errors.New(`"size" must be a number of bytes`)
		}
	default:
		err = p.parseRecord(t)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t, err)
	}
	if first != t && !p.isCopy(t, first) {
		return nil, fmt.Errorf("%s has two different definitions", t.name)
	}
	return first, nil
}

func (p *avroParser) isCopy(t, first *avroType) bool {
	if p.outlines[first] == "" {
		p.outlines[first] = outline(first)
	}
	return outline(t) == p.outlines[first]
}

func (p *avroParser) parseNames(t *avroType, namespace string) error {
	if own := t.source.get("namespace"); own.is(treeString) {
		namespace = own.text
	}
	t.name = newAvroName(t.source.get("name").str(), namespace)
	full := t.name.String()
	switch {
	case t.name.short == "":
		return fmt.Errorf(`the %s has no "name"`, t.kind)
	case len(full) > maxAvroNameBytes:
		return fmt.Errorf("%w: a name has more than %d bytes", ErrTooLarge, maxAvroNameBytes)
	case slices.Contains(avroPrimitives, full):
		return fmt.Errorf("%s has the name of a primitive type", t)
	}
	inherited := t.source.get("namespace") == nil && t.name.namespace == namespace
	if !inherited && t.name.namespace != "" {
		if err := p.validateNames(true, strings.Split(t.name.namespace, ".")...); err != nil {
			return err
		}
	}
	names := []string{t.name.short}
	aliases, err := p.parseAliases(t.source)
	for _, alias := range aliases {
		name := newAvroName(alias, t.name.namespace)
		t.aliases, names = append(t.aliases, name), append(names, name.short)
	}
	return cmp.Or(err, p.validateNames(false, names...))
}

// parseAliases returns the aliases of a type or a field. Avro for Python does not check them, so Karapace has stored any value.
func (p *avroParser) parseAliases(source *tree) ([]string, error) {
	aliases, err := avroStrings(source, "aliases")
	if err != nil {
		return nil, p.flaw(false, "%v", err)
	}
	return aliases, nil
}

func (p *avroParser) validateNames(ofNamespace bool, names ...string) error {
	for _, name := range names {
		if len(name) > maxAvroNameBytes {
			return fmt.Errorf("%w: a name has more than %d bytes", ErrTooLarge, maxAvroNameBytes)
		}
		if p.importing || avroIdentifier.MatchString(name) {
			continue
		}
		if err := p.flaw(ofNamespace, "invalid name %q: use letters, digits and _, and do not begin with a digit", name); err != nil {
			return err
		}
	}
	return nil
}

func (p *avroParser) parseEnum(t *avroType) error {
	symbols, err := avroStrings(t.source, "symbols")
	if err != nil || t.source.get("symbols") == nil {
		return errors.New(`"symbols" must be an array of strings`)
	}
	t.symbols = map[string]bool{}
	for _, symbol := range symbols {
		if t.symbols[symbol] {
			return fmt.Errorf("the symbol %.200q appears twice", symbol)
		}
		t.symbols[symbol] = true
	}
	if symbol := t.source.get("default"); symbol.is(treeString) && !t.symbols[symbol.text] {
		err = p.flaw(false, "the default %.200s is not one of the symbols", symbol)
	}
	return cmp.Or(err, p.validateNames(false, symbols...))
}

func (p *avroParser) parseRecord(t *avroType) error {
	t.kind, t.byName = "record", map[string]*avroField{}
	if !t.source.get("fields").is(treeArray) {
		return errors.New(`"fields" must be an array`)
	}
	for _, source := range t.source.get("fields").items {
		field := &avroField{source: source, name: source.get("name").str()}
		if field.name == "" {
			return errors.New(`a field has no "name"`)
		}
		if err := p.parseField(field, t.name.namespace); err != nil {
			return fmt.Errorf("field %.200s: %w", field.name, err)
		}
		if t.byName[field.name] != nil {
			return fmt.Errorf("the field %s appears twice", field.name)
		}
		t.fields, t.byName[field.name] = append(t.fields, field), field
	}
	if !p.importing {
		p.records = append(p.records, t)
	}
	return nil
}

func (p *avroParser) parseField(field *avroField, namespace string) (err error) {
	if field.typ, err = p.parseType(field.source.get("type"), namespace); err != nil {
		return err
	}
	value := field.source.get("default")
	field.defaultValue = cmp.Or(quotedNumber(value, field.typ), value)
	field.order = cmp.Or(strings.ToLower(field.source.get("order").str()), "ascending")
	if !slices.Contains([]string{"ascending", "descending", "ignore"}, field.order) {
		if err := p.flaw(false, `"order" must be ascending, descending or ignore`); err != nil {
			return err
		}
	}
	aliases, err := p.parseAliases(field.source)
	field.aliases = withoutRepeats(aliases)
	return cmp.Or(err, p.validateNames(false, field.name))
}

// avroStrings returns an optional attribute that is an array of strings.
func avroStrings(source *tree, key string) (texts []string, err error) {
	array := source.get(key)
	for _, item := range array.list() {
		if item.is(treeString) {
			texts = append(texts, item.text)
		}
	}
	if array != nil && (!array.is(treeArray) || len(texts) < len(array.items)) {
		return nil, fmt.Errorf("%q must be an array of strings", key)
	}
	return texts, nil
}

func avroInteger(value *tree, bits int) (n int64, ok bool) {
	if !value.is(treeNumber) || len(value.text) > len("-9223372036854775808") {
		return 0, false
	}
	n, err := strconv.ParseInt(value.text, 10, bits)
	return n, err == nil
}

func withoutRepeats(texts []string) (unique []string) {
	seen := map[string]bool{}
	for _, text := range texts {
		if !seen[text] {
			unique, seen[text] = append(unique, text), true
		}
	}
	return unique
}
