package definition

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

const (
	maxJSONParts   = 50_000 // subschemas of a schema; large and inherited ones count several times
	maxJSONAddress = 1024   // bytes of a resolved $id
)

// jsonForm is a JSON Schema. It is parsed without the library that wire/schema uses, since the time of that library
// grows with the square of the number of subschemas.
type jsonForm struct {
	document *tree
	root     *jsonNode
}

func (f *jsonForm) text() string              { return f.document.String() }
func (f *jsonForm) recordName([]int32) string { return f.document.get("title").str() }

// normalized sorts only keys, like Confluent.
func (f *jsonForm) normalized() string { return f.document.sorted().String() }

// loose spells each number with a fraction or an exponent as the nearest double, which is all that Karapace keeps of it.
func (f *jsonForm) loose() string { return withDoubles(f.document.sorted()).String() }

// withDoubles replaces the numbers within the arrays and objects of a tree. It changes no number itself, since copies of a tree share them.
func withDoubles(t *tree) *tree {
	for i, item := range t.items {
		t.items[i] = withDoubles(item)
	}
	for key, member := range t.members {
		t.members[key] = withDoubles(member)
	}
	if !t.is(treeNumber) || !strings.ContainsAny(t.text, ".eE") {
		return t
	}
	number, err := strconv.ParseFloat(t.text, 64)
	if err != nil { // out of range
		return t
	}
	return javaDouble(number)
}

// jsonParser finds the subschemas that the root of a schema leads to. It does not validate unused definitions.
type jsonParser struct {
	places    map[*tree]jsonPlace
	resources map[string]*tree // by $id, and by name of the reference
	nodes     map[*tree]*jsonNode
	queue     []*tree // the keys of nodes, in the order of their discovery
	parts     int
	err       error // first invalid keyword
}

// jsonPlace is the position of a value in its document.
type jsonPlace struct {
	parent *tree
	key    string
	scope  *jsonScope
}

// jsonScope is a document, or a subschema with its own $id.
type jsonScope struct {
	document, root *tree
	base           *url.URL
	draft          int // 4, 6, 7, 2019 or 2020; 0 if unknown, and then the keywords of all drafts apply
	anchors        map[string]*tree
}

var (
	jsonBase   = &url.URL{Scheme: "schema", Path: "/"}
	jsonDrafts = map[string]int{"draft-04": 4, "draft-06": 6, "draft-07": 7, "draft/2019-09": 2019, "draft/2020-12": 2020}
)

func parseJSON(text string, references []File, strict bool) (form, error) {
	p := &jsonParser{places: map[*tree]jsonPlace{}, resources: map[string]*tree{}, nodes: map[*tree]*jsonNode{}}
	document, err := p.addDocument(File{Text: text}, jsonBase)
	if err != nil {
		return nil, err
	}
	for _, file := range references {
		if _, err := p.addDocument(file, p.places[document].scope.base); err != nil {
			return nil, fmt.Errorf("reference %s: %w", file.Name, err)
		}
	}
	root := p.node(document)
	for i := 0; i < len(p.queue) && p.parts <= maxJSONParts; i++ {
		p.readKeywords(p.queue[i])
	}
	for _, t := range p.queue {
		p.rewriteUnevaluated(p.nodes[t])
	}
	if p.parts > maxJSONParts {
		p.err = fmt.Errorf("%w: it has more than %d subschemas", ErrTooLarge, maxJSONParts)
		root = &jsonNode{types: jsonAny, opaque: "many subschemas", digest: sha256.Sum256(fmt.Append(nil, document, references))}
	}
	if strict && p.err != nil {
		return nil, p.err
	}
	return &jsonForm{document, root}, nil
}

func (p *jsonParser) addDocument(file File, base *url.URL) (*tree, error) {
	t, err := parseTree(file.Text)
	if err != nil {
		return nil, err
	}
	if address, err := base.Parse(file.Name); err == nil && len(file.Name) <= maxJSONAddress {
		base = address
		p.addResource(base.String(), t)
	}
	p.addResource(file.Name, t)
	_, path, _ := strings.Cut(t.get("$schema").str(), "://json-schema.org/")
	draft, _, _ := strings.Cut(path, "/schema")
	p.index(t, jsonPlace{key: file.Name + "#", scope: &jsonScope{t, t, base, jsonDrafts[draft], map[string]*tree{}}})
	return t, nil
}

func (p *jsonParser) addResource(name string, t *tree) {
	name = strings.TrimSuffix(name, "#")
	p.resources[name] = cmp.Or(p.resources[name], t)
}

// index records the places, ids and anchors in a value. It visits unknown keywords too, since a $ref can point there.
func (p *jsonParser) index(t *tree, place jsonPlace) {
	id, outer := t.get("$id").str(), place.scope
	if outer.draft <= 4 {
		id = cmp.Or(id, t.get("id").str())
	}
	address, fragment, _ := strings.Cut(id, "#")
	if address != "" {
		if base, err := outer.base.Parse(address); err == nil && len(base.String()) <= maxJSONAddress {
			place.scope = &jsonScope{outer.document, t, base, outer.draft, map[string]*tree{}}
			p.addResource(base.String(), t)
		}
	}
	for _, anchor := range []string{fragment, t.get("$anchor").str(), t.get("$dynamicAnchor").str()} {
		if anchor != "" {
			place.scope.anchors[anchor] = t
		}
	}
	p.places[t] = place
	for i, item := range t.items {
		p.index(item, jsonPlace{t, strconv.Itoa(i), place.scope})
	}
	for _, key := range t.keys {
		p.index(t.get(key), jsonPlace{t, key, place.scope})
	}
}

// resolve returns the target of a $ref within the schema and its references, or nil.
func (p *jsonParser) resolve(ref string, scope *jsonScope) *tree {
	address, fragment, _ := strings.Cut(ref, "#")
	if address == "" { // some generators give each subschema an $id, yet point from the top of the document
		return cmp.Or(p.follow(scope.root, fragment), p.follow(scope.document, fragment))
	}
	root := p.resources[address]
	if absolute, err := scope.base.Parse(address); err == nil {
		root = cmp.Or(p.resources[absolute.String()], root)
	}
	return p.follow(root, fragment)
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// follow returns the value that an anchor or a JSON pointer names, or nil.
func (p *jsonParser) follow(t *tree, fragment string) *tree {
	if plain, err := url.PathUnescape(fragment); err == nil {
		fragment = plain
	}
	if t == nil || fragment == "" {
		return t
	}
	if fragment[0] != '/' {
		return p.places[t].scope.anchors[fragment]
	}
	for key := range strings.SplitSeq(fragment[1:], "/") {
		if i, err := strconv.Atoi(key); err == nil && 0 <= i && i < len(t.list()) {
			t = t.items[i]
		} else {
			t = t.get(pointerEscapes.Replace(key))
		}
	}
	return t
}

// node returns the node of a subschema. The keywords are read later, so chains of $ref need no recursion.
func (p *jsonParser) node(t *tree) *jsonNode {
	if p.nodes[t] == nil {
		if p.parts++; p.parts > maxJSONParts {
			return jsonAnything
		}
		p.nodes[t] = &jsonNode{types: jsonAny}
		p.queue = append(p.queue, t)
	}
	return p.nodes[t]
}

// expect returns ok. If ok is false, it notes that the value is invalid.
func (p *jsonParser) expect(ok bool, t *tree, want string) bool {
	if !ok && p.err == nil {
		p.err = fmt.Errorf("%s: %.200s is not %s", p.pointer(t), t, want)
	}
	return ok
}

func (p *jsonParser) pointer(t *tree) string {
	place := p.places[t]
	if place.parent == nil {
		return place.key
	}
	return fmt.Sprintf("%s/%.100s", p.pointer(place.parent), place.key)
}
