package schema

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

type avroKind int

const (
	avroNull avroKind = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroString
	avroBytes
	avroFixed
	avroEnum
	avroArray
	avroMap
	avroRecord
	avroUnion
)

var avroKinds = map[string]avroKind{
	"null": avroNull, "boolean": avroBoolean, "int": avroInt, "long": avroLong, "float": avroFloat, "double": avroDouble,
	"string": avroString, "bytes": avroBytes, "fixed": avroFixed, "enum": avroEnum, "array": avroArray, "map": avroMap,
	"record": avroRecord, "error": avroRecord, "union": avroUnion,
}

// avroType is a node of an Avro schema with all names resolved. A recursive schema has cycles.
type avroType struct {
	kind    avroKind
	name    string         // full name, or the name of the kind
	members []avroMember   // fields of a record, symbols of an enum, or branches of a union
	index   map[string]int // of members, by name
	item    *avroType      // of an array or a map
	size    int            // bytes of a fixed
	tagged  bool           // whether a union has several branches besides null, so that JSON must name the branch

	// Logical types.
	time    *avroTime
	decimal *avroDecimal
	uuid    bool
}

type avroMember struct {
	name, quoted string
	of           *avroType // nil for a symbol
	hasDefault   bool
	fallback     any // default of a field, from parseJSON
}

func (t *avroType) add(m avroMember) {
	if t.index == nil {
		t.index = map[string]int{}
	}
	m.quoted = quote(m.name)
	t.index[m.name] = len(t.members)
	t.members = append(t.members, m)
}

func compileAvro(files []File) (t *avroType, notes []string, err error) {
	files = slices.Clone(files)
	for i, file := range files {
		var note string
		if files[i].Text, note, err = prepareAvro(file.Text); err != nil && i > 0 {
			return nil, nil, fmt.Errorf("%s: %w", file.Name, err)
		} else if err != nil {
			return nil, nil, err
		}
		if note != "" {
			notes = append(notes, note)
		}
	}
	t, err = parseAvro(files)
	return t, notes, err
}

// parseAvro parses the results of prepareAvro.
func parseAvro(files []File) (*avroType, error) {
	// The library needs each type before its use, but references come in any order.
	var known avro.SchemaCache
	lax := avro.WithLaxNames(func(string) error { return nil }) // registries hold names such as "my-db.orders"
	waiting := files[1:]
	slices.Reverse(waiting)
	for len(waiting) > 0 {
		var failure error
		before := len(waiting)
		waiting = slices.DeleteFunc(waiting, func(file File) bool {
			_, err := known.Parse(file.Text, lax)
			if err != nil {
				failure = cmp.Or(failure, fmt.Errorf("%s: %w", file.Name, err))
			}
			return err == nil
		})
		if len(waiting) == before {
			return nil, failure
		}
	}
	parsed, err := known.Parse(files[0].Text, lax)
	if err != nil {
		return nil, err
	}
	return avroNames{}.link(parsed.Root(), "")
}

// defaultProperty holds the default of a field as JSON text.
const defaultProperty = "troupe.default"

// prepareAvro bounds a schema, and hides its defaults from the library. Registries hold schemas with invalid defaults,
// which the library refuses although decoding does not need them. The note is about the first decimal that is not valid.
func prepareAvro(text string) (_, note string, _ error) {
	document, err := parseDocument(text)
	if err != nil {
		return "", "", err
	}
	for todo := []any{document}; len(todo) > 0; todo = todo[1:] {
		switch node := todo[0].(type) {
		case []any:
			todo = append(todo, node...)
		case map[string]any:
			name, _ := node["name"].(string)
			if namespace, _ := node["namespace"].(string); len(namespace)+len(name) > maxNameBytes {
				return "", "", fmt.Errorf("a name has more than %d bytes", maxNameBytes)
			}
			if value, ok := node["default"]; ok {
				encoded, _ := json.Marshal(value) // the value came from JSON
				node[defaultProperty] = string(encoded)
				delete(node, "default")
			}
			if note == "" && node["logicalType"] == "decimal" && !validDecimal(node) {
				note = ignoredDecimal(node)
			}
			dropIgnoredAttributes(node)
			todo = append(todo, node["type"], node["fields"], node["items"], node["values"])
		}
	}
	prepared, err := json.Marshal(document)
	return string(prepared), note, err
}

// dropIgnoredAttributes removes what has no effect on payloads, but could make the library refuse a schema. By Avro's
// specification, that includes a logical type that is not valid.
func dropIgnoredAttributes(node map[string]any) {
	ignored := []string{"doc", "order", "aliases"}
	if node["namespace"] == nil {
		ignored = append(ignored, "namespace")
	}
	if node["logicalType"] != "decimal" {
		ignored = append(ignored, "precision", "scale")
	} else if !validDecimal(node) {
		ignored = append(ignored, "precision", "scale", "logicalType")
	}
	for _, name := range ignored {
		delete(node, name)
	}
}

// avroNames has the named types of a schema by their full names.
type avroNames map[string]*avroType

// link converts a node of the library. The namespace is that of the enclosing record.
func (names avroNames) link(node *avro.SchemaNode, namespace string) (t *avroType, err error) {
	kind, builtIn := avroKinds[node.Type]
	named := kind == avroRecord || kind == avroEnum || kind == avroFixed
	bare := kind >= avroFixed && node.Name == "" && node.Items == nil && node.Values == nil && node.Branches == nil
	if !builtIn || bare { // a type may have a name such as "error"
		return names.find(node.Type, namespace)
	}
	t = &avroType{kind: kind, name: node.Type, size: node.Size}
	if named {
		t.name = qualify(node.Name, node.Namespace)
		namespace = t.name[:max(strings.LastIndexByte(t.name, '.'), 0)]
		names[t.name] = t
	}
	switch kind {
	case avroEnum:
		for _, symbol := range node.Symbols {
			t.add(avroMember{name: symbol})
		}
	case avroArray:
		t.item, err = names.link(node.Items, namespace)
	case avroMap:
		t.item, err = names.link(node.Values, namespace)
	case avroRecord:
		err = names.linkFields(t, node.Fields, namespace)
	case avroUnion:
		err = names.linkBranches(t, node.Branches, namespace)
	default:
		t.setLogicalType(node)
	}
	return t, err
}

func (names avroNames) find(name, namespace string) (*avroType, error) {
	if t := cmp.Or(names[qualify(name, namespace)], names[name]); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("type %q is used before its definition", name)
}

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (names avroNames) linkFields(t *avroType, fields []avro.SchemaField, namespace string) (err error) {
	for i := range fields {
		field := avroMember{name: fields[i].Name}
		if field.of, err = names.link(&fields[i].Type, namespace); err != nil {
			return err
		}
		if text, ok := fields[i].Props[defaultProperty].(string); ok {
			field.hasDefault = true
			if field.fallback, err = parseJSON([]byte(text)); err != nil {
				return err
			}
		}
		t.add(field)
	}
	return nil
}

// linkBranches names each branch without its namespace if that is unique, because filters separate fields by dots.
func (names avroNames) linkBranches(t *avroType, nodes []avro.SchemaNode, namespace string) (err error) {
	short := func(branch *avroType) string { return branch.name[strings.LastIndexByte(branch.name, '.')+1:] }
	branches, uses, notNull := make([]*avroType, len(nodes)), map[string]int{}, 0
	for i := range nodes {
		if branches[i], err = names.link(&nodes[i], namespace); err != nil {
			return err
		}
		uses[short(branches[i])]++
	}
	for i, branch := range branches {
		name := short(branch)
		if uses[name] > 1 {
			name = branch.name
		}
		t.add(avroMember{name: name, of: branch})
		t.index[branch.name] = i
		if branch.kind != avroNull {
			notNull++
		}
	}
	t.tagged = notNull > 1
	return nil
}
