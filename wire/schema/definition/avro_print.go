package definition

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The attributes that Avro defines. All others are properties, such as logicalType.
var (
	avroTypeAttributes  = []string{"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"}
	avroEnumAttributes  = append([]string{"default"}, avroTypeAttributes...)
	avroFieldAttributes = []string{"type", "name", "doc", "aliases", "default", "order"}

	avroKinds = append([]string{"record", "enum", "fixed", "array", "map", "union"}, avroPrimitives...)
)

// avroPrinter prints the same bytes as Schema.toString in Java, because the GUID of a schema is a hash of them.
type avroPrinter struct {
	normalize bool // sort properties, aliases and the keys in defaults
	outline   bool // omit docs, and define no inner type
	resolve   bool // also define the types of references
	defined   map[*avroType]bool
}

func (s avroSchema) text() string {
	return avroPrinter{defined: map[*avroType]bool{}}.use(s.root, "").String()
}

func (s avroSchema) normalized() string {
	return avroPrinter{normalize: true, defined: map[*avroType]bool{}}.use(s.root, "").String()
}

// Resolved is like Text, but an Avro schema defines each type of its references at the first use, and so needs no references.
// Java's generated classes have this text. Other formats cannot include their references.
func (d *Definition) Resolved() string {
	if s, ok := d.form.(avroSchema); ok {
		return avroPrinter{resolve: true, defined: map[*avroType]bool{}}.use(s.root, "").String()
	}
	return d.Text()
}

// loose is the normal form of Resolved.
func (s avroSchema) loose() string {
	return avroPrinter{normalize: true, resolve: true, defined: map[*avroType]bool{}}.use(s.root, "").String()
}

// outline returns what two definitions of one name must have in common.
func outline(t *avroType) string {
	return avroPrinter{normalize: true, outline: true}.define(t, "").String()
}

// use prints a type. A named type is defined at its first use, unless a reference defines it.
func (p avroPrinter) use(t *avroType, namespace string) *tree {
	switch {
	case t.kind == "union":
		union := newArray()
		for _, branch := range t.branches {
			union.items = append(union.items, p.use(branch, namespace))
		}
		return union
	case t.name.short == "":
		out := newObject()
		out.set("type", newString(t.kind))
		if t.element != nil {
			out.set(t.elementKey(), p.use(t.element, namespace))
		}
		if p.addProperties(out, t.source, avroTypeAttributes); len(out.keys) == 1 {
			return out.get("type")
		}
		return out
	case t.imported && !p.resolve || p.outline || p.defined[t]:
		return newString(t.name.within(namespace))
	default:
		p.defined[t] = true
		return p.define(t, namespace)
	}
}

// within returns the name as it is written inside a namespace.
func (n avroName) within(namespace string) string {
	if n.namespace == namespace && !slices.Contains(avroKinds, n.short) {
		return n.short
	}
	return n.String()
}

func (p avroPrinter) define(t *avroType, namespace string) *tree {
	out, attributes := newObject(), avroTypeAttributes
	out.set("type", t.source.get("type"))
	out.set("name", newString(t.name.short))
	if t.name.namespace != namespace {
		out.set("namespace", newString(t.name.namespace))
	}
	p.addDoc(out, t.source)
	switch t.kind {
	case "fixed":
		out.set("size", t.source.get("size"))
	case "enum":
		attributes = avroEnumAttributes
		out.set("symbols", t.source.get("symbols"))
		if symbol := t.source.get("default"); symbol.is(treeString) {
			out.set("default", symbol)
		}
	default:
		fields := newArray()
		for _, field := range t.fields {
			fields.items = append(fields.items, p.field(field, t.name.namespace))
		}
		out.set("fields", fields)
	}
	p.addProperties(out, t.source, attributes)
	var aliases []string
	for _, alias := range t.aliases {
		alias.namespace = cmp.Or(alias.namespace, t.name.namespace) // Java prints ".a" as "a"
		aliases = append(aliases, alias.within(t.name.namespace))
	}
	p.addAliases(out, withoutRepeats(aliases))
	return out
}

func (p avroPrinter) field(field *avroField, namespace string) *tree {
	out := newObject()
	out.set("name", newString(field.name))
	out.set("type", p.use(field.typ, namespace))
	p.addDoc(out, field.source)
	if field.defaultValue != nil {
		out.set("default", p.value(field.defaultValue))
	}
	if field.order != "ascending" {
		out.set("order", newString(field.order))
	}
	p.addAliases(out, field.aliases)
	p.addProperties(out, field.source, avroFieldAttributes)
	return out
}

func (p avroPrinter) addDoc(out, source *tree) {
	if doc := source.get("doc"); doc.is(treeString) && !p.outline {
		out.set("doc", doc)
	}
}

func (p avroPrinter) addAliases(out *tree, aliases []string) {
	array := newArray()
	for _, alias := range p.ordered(aliases) {
		array.items = append(array.items, newString(alias))
	}
	if len(aliases) > 0 {
		out.set("aliases", array)
	}
}

func (p avroPrinter) addProperties(out, source *tree, attributes []string) {
	for _, key := range p.ordered(source.keys) {
		if !slices.Contains(attributes, key) {
			out.set(key, p.value(source.get(key)))
		}
	}
}

func (p avroPrinter) ordered(texts []string) []string {
	if p.normalize {
		return slices.Sorted(slices.Values(texts))
	}
	return texts
}

func (p avroPrinter) value(value *tree) *tree {
	if p.normalize {
		return value.sorted()
	}
	return value
}

// respellNumbers gives all numbers in a tree the spelling that they get in Java.
func respellNumbers(t *tree) {
	for _, item := range t.items {
		respellNumbers(item)
	}
	for _, member := range t.members {
		respellNumbers(member)
	}
	switch {
	case !t.is(treeNumber):
	case t.text == "-0":
		t.text = "0"
	case strings.ContainsAny(t.text, ".eE"):
		number, _ := strconv.ParseFloat(t.text, 64) // infinite if out of range
		*t = *javaDouble(number)
	}
}

// javaDouble spells a number like Double.toString in Java: 100.0, 1.0E7, "NaN".
func javaDouble(number float64) *tree {
	var digits, suffix string
	switch size := math.Abs(number); {
	case math.IsNaN(number):
		return newString("NaN")
	case math.IsInf(number, 1):
		return newString("Infinity")
	case math.IsInf(number, -1):
		return newString("-Infinity")
	case size == 0 || 1e-3 <= size && size < 1e7:
		digits = strconv.FormatFloat(number, 'f', -1, 64)
	default:
		digits, suffix, _ = strings.Cut(strconv.FormatFloat(number, 'e', -1, 64), "e")
		exponent, _ := strconv.Atoi(suffix)
		suffix = fmt.Sprint("E", exponent)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return &tree{kind: treeNumber, text: digits + suffix}
}
