package definition

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// treeKind is the type of a JSON value.
type treeKind uint8

const (
	treeNull treeKind = iota
	treeBool
	treeNumber
	treeString
	treeArray
	treeObject
)

// tree is a JSON value that keeps the order of keys and the spelling of numbers. The methods is, get, str and list
// accept a nil tree, which stands for an absent value.
type tree struct {
	kind    treeKind
	text    string           // content of a string; spelling of a number, a boolean or null
	items   []*tree          // of an array
	keys    []string         // of an object, in order
	members map[string]*tree // of an object
}

func newString(text string) *tree   { return &tree{kind: treeString, text: text} }
func newArray(items ...*tree) *tree { return &tree{kind: treeArray, items: items} }
func newObject() *tree              { return &tree{kind: treeObject, members: map[string]*tree{}} }

// parseTree parses one JSON value with at most MaxDepth levels. A repeated key has its last value, as in Java.
func parseTree(text string) (*tree, error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	t, err := readTree(decoder, MaxDepth)
	if end := decoder.InputOffset(); err == nil && strings.Trim(text[end:], " \t\r\n") != "" {
		return nil, fmt.Errorf("invalid JSON at byte %d: text after the end of the value", end)
	}
	return t, err
}

func readTree(decoder *json.Decoder, levels int) (*tree, error) {
	token, err := readToken(decoder)
	if err != nil {
		return nil, err
	}
	switch token := token.(type) {
	case nil:
		return &tree{kind: treeNull, text: "null"}, nil
	case bool:
		return &tree{kind: treeBool, text: fmt.Sprint(token)}, nil
	case json.Number:
		return &tree{kind: treeNumber, text: token.String()}, nil
	case string:
		return newString(token), nil
	}
	if levels == 0 {
		return nil, fmt.Errorf("%w: it is nested more than %d levels deep", ErrTooLarge, MaxDepth)
	}
	var items []*tree
	for decoder.More() {
		item, err := readTree(decoder, levels-1)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := readToken(decoder); err != nil {
		return nil, err
	}
	if token == json.Delim('[') {
		return newArray(items...), nil
	}
	object := newObject()
	for i := 0; i < len(items); i += 2 { // the decoder has checked that keys and values alternate
		object.set(items[i].text, items[i+1])
	}
	return object, nil
}

func readToken(decoder *json.Decoder) (json.Token, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, fmt.Errorf("invalid JSON at byte %d: %w", decoder.InputOffset(), err)
	}
	return token, nil
}

func (t *tree) is(kind treeKind) bool { return t != nil && t.kind == kind }

// get returns a member of an object, or nil.
func (t *tree) get(key string) *tree {
	if t == nil {
		return nil
	}
	return t.members[key]
}

// str returns the content of a string, and "" for other values.
func (t *tree) str() string {
	if !t.is(treeString) {
		return ""
	}
	return t.text
}

// list returns the items of an array, and nil for other values.
func (t *tree) list() []*tree {
	if t == nil {
		return nil
	}
	return t.items
}

// set replaces a member of an object, or adds it at the end.
func (t *tree) set(key string, value *tree) {
	if t.members[key] == nil {
		t.keys = append(t.keys, key)
	}
	t.members[key] = value
}

// sorted returns a copy in which the keys of all objects are in ascending order.
func (t *tree) sorted() *tree {
	switch t.kind {
	case treeArray:
		array := newArray()
		for _, item := range t.items {
			array.items = append(array.items, item.sorted())
		}
		return array
	case treeObject:
		object := newObject()
		for _, key := range slices.Sorted(slices.Values(t.keys)) {
			object.set(key, t.members[key].sorted())
		}
		return object
	default:
		return t
	}
}

// String prints the value without white space.
func (t *tree) String() string { return string(t.appendTo(nil)) }

func (t *tree) appendTo(dst []byte) []byte {
	switch t.kind {
	case treeString:
		return appendQuoted(dst, t.text)
	case treeArray:
		dst = append(dst, '[')
		for i, item := range t.items {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = item.appendTo(dst)
		}
		return append(dst, ']')
	case treeObject:
		dst = append(dst, '{')
		for i, key := range t.keys {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = t.members[key].appendTo(append(appendQuoted(dst, key), ':'))
		}
		return append(dst, '}')
	default:
		return append(dst, t.text...)
	}
}

// appendQuoted escapes a string as Java's Jackson does, since the GUID of a schema depends on the printed bytes.
func appendQuoted(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for _, c := range []byte(text) {
		switch i := strings.IndexByte("\"\\\b\f\n\r\t", c); {
		case i >= 0:
			dst = append(dst, '\\', `"\bfnrt`[i])
		case c < ' ':
			dst = fmt.Appendf(dst, `\u%04X`, c)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
