package definition

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// jsonTypes is a set of types.
type jsonTypes uint8

const (
	jsonNull jsonTypes = 1 << iota
	jsonBoolean
	jsonInteger
	jsonFraction
	jsonString
	jsonArray
	jsonObject
	jsonAny    jsonTypes = 1<<iota - 1
	jsonNumber           = jsonInteger | jsonFraction
)

// jsonTypeNames has a name for each bit of jsonTypes.
var jsonTypeNames = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

// jsonNode is a subschema, in one form for all drafts. An absent keyword is nil or zero.
type jsonNode struct {
	types      jsonTypes
	values     map[string]*tree // of enum and const, by jsonLiteral
	limits     []jsonLimit
	multipleOf float64
	pattern    string
	hasDefault bool
	opaque     string // a keyword that cannot be compared, so that the subschema must not change

	properties, patterns, dependents map[string]*jsonNode
	required                         map[string]bool
	otherProperties, names           *jsonNode

	prefix                   []*jsonNode
	otherItems, contains     *jsonNode
	minContains, maxContains float64
	unique                   bool

	all                                     []*jsonNode   // allOf and $ref
	unions                                  [][]*jsonNode // anyOf and oneOf
	oneOf                                   []*jsonNode
	not, when, then, otherwise              *jsonNode
	unevaluatedProperties, unevaluatedItems *jsonNode

	digest   [sha256.Size]byte // of the keywords, without annotations and children
	children []*jsonNode       // all subschemas; nodes with equal digests have them in the same order
	weight   int               // steps for a pass over the keywords
}

var jsonAnything = &jsonNode{types: jsonAny}

// jsonLimit bounds a number, or the size of another value.
type jsonLimit struct {
	keyword   string
	types     jsonTypes
	sign      float64 // 1 for an upper limit, -1 for a lower limit
	exclusive bool
	value     float64
}

var jsonLimits = []jsonLimit{
	{keyword: "minimum", types: jsonNumber, sign: -1},
	{keyword: "maximum", types: jsonNumber, sign: 1},
	{keyword: "exclusiveMinimum", types: jsonNumber, sign: -1, exclusive: true},
	{keyword: "exclusiveMaximum", types: jsonNumber, sign: 1, exclusive: true},
	{keyword: "minLength", types: jsonString, sign: -1},
	{keyword: "maxLength", types: jsonString, sign: 1},
	{keyword: "minItems", types: jsonArray, sign: -1},
	{keyword: "maxItems", types: jsonArray, sign: 1},
	{keyword: "minProperties", types: jsonObject, sign: -1},
	{keyword: "maxProperties", types: jsonObject, sign: 1},
}

// jsonFirstDraft has the keywords that draft 4 lacks.
var jsonFirstDraft = map[string]int{
	"const": 6, "contains": 6, "propertyNames": 6, "if": 7, "then": 7, "else": 7,
	"dependentRequired": 2019, "dependentSchemas": 2019, "minContains": 2019, "maxContains": 2019,
	"unevaluatedItems": 2019, "unevaluatedProperties": 2019, "$recursiveRef": 2019,
	"prefixItems": 2020, "$dynamicRef": 2020,
}

// jsonKeywords validates one subschema and fills its node. An invalid keyword counts as absent.
type jsonKeywords struct {
	*jsonParser
	*jsonNode
	source *tree
	scope  *jsonScope
	facts  []byte // input of the digest
}

func (p *jsonParser) readKeywords(t *tree) {
	k := jsonKeywords{jsonParser: p, jsonNode: p.nodes[t], source: t, scope: p.places[t].scope}
	k.expect(t.is(treeObject) || t.is(treeBool), t, "a schema: an object or a boolean")
	k.hasDefault = t.get("default") != nil
	k.readRefs()
	if refHidesRest := t.get("$ref") != nil && 4 <= k.scope.draft && k.scope.draft <= 7; !refHidesRest {
		k.readTypes()
		k.readValues()
		k.readLimits()
		k.readCombinations()
		k.readArray()
		if k.types&jsonObject != 0 { // Confluent accepts draft 3's "required":true on other types
			k.readObject()
		}
	}
	k.note(k.types, k.limits, k.multipleOf, k.pattern, k.unique, k.minContains, k.maxContains, k.opaque)
	k.weight = len(k.facts) / 64
	k.note(k.values == nil, sortedKeys(k.values))
	k.parts += len(k.facts) / 256 // a $ref can point into a large constant, which is then printed again
	k.digest = sha256.Sum256(k.facts)
}

func (k *jsonKeywords) note(facts ...any) {
	for _, fact := range facts {
		k.facts = fmt.Appendf(k.facts, "%#v,", fact)
	}
}

func (k *jsonKeywords) get(keyword string) *tree {
	if k.scope.draft != 0 && k.scope.draft < jsonFirstDraft[keyword] {
		return nil
	}
	return k.source.get(keyword)
}

func (k *jsonKeywords) typed(keyword string, kind treeKind, want string) *tree {
	if t := k.get(keyword); t != nil && k.expect(t.is(kind), t, want) {
		return t
	}
	return nil
}

func (k *jsonKeywords) number(keyword string, isCount bool) (float64, bool) {
	t := k.typed(keyword, treeNumber, "a number")
	if t == nil {
		return 0, false
	}
	value, err := strconv.ParseFloat(t.text, 64)
	return value, k.expect(err == nil, t, "a number within the range of a double") &&
		k.expect(!isCount || value >= 0 && value == math.Floor(value), t, "an integer of 0 or more")
}

func (k *jsonKeywords) child(label string, t *tree) *jsonNode {
	if t == nil {
		return nil
	}
	n := k.node(t)
	k.note(label)
	k.children = append(k.children, n)
	return n
}

func (k *jsonKeywords) schema(keyword string) *jsonNode { return k.child(keyword, k.get(keyword)) }

func (k *jsonKeywords) schemaList(keyword string) (nodes []*jsonNode) {
	for _, item := range k.typed(keyword, treeArray, "an array of schemas").list() {
		nodes = append(nodes, k.child(keyword, item))
	}
	return nodes
}

func (k *jsonKeywords) schemaMap(keyword string) map[string]*jsonNode {
	nodes := map[string]*jsonNode{}
	if t := k.typed(keyword, treeObject, "an object"); t != nil {
		for _, name := range sortedKeys(t.members) {
			label, member := keyword+"/"+name, t.get(name)
			if member.is(treeArray) && (keyword == "dependencies" || keyword == "dependentRequired") {
				before := len(k.facts)
				required := k.nameSet(label, member)
				facts := k.facts[before:]
				nodes[name] = &jsonNode{types: jsonAny, required: required, digest: sha256.Sum256(facts), weight: len(facts) / 64}
			} else {
				nodes[name] = k.child(label, member)
			}
		}
	}
	return nodes
}

func (k *jsonKeywords) nameSet(label string, t *tree) map[string]bool {
	names := map[string]bool{}
	for _, item := range t.list() {
		if k.expect(item.is(treeString), item, "the name of a property") {
			names[item.text] = true
		}
	}
	k.note(label, sortedKeys(names))
	return names
}

func (k *jsonKeywords) readRefs() {
	for _, keyword := range []string{"$ref", "$recursiveRef", "$dynamicRef"} {
		ref := k.typed(keyword, treeString, "a string")
		if ref == nil {
			continue
		}
		if target := k.resolve(ref.text, k.scope); target != nil {
			k.all = append(k.all, k.child(keyword, target))
			continue
		}
		isMetaSchema := strings.Contains(ref.text, "://json-schema.org/draft") // built into validators
		k.expect(isMetaSchema, ref, "in the schema or its references")
		k.opaque = keyword + " " + ref.text
	}
}

func (k *jsonKeywords) readTypes() {
	if k.source.is(treeBool) && k.source.text == "false" {
		k.types = 0
	}
	t := k.get("type")
	if t == nil {
		return
	}
	names := t.items
	if len(names) == 0 {
		names = []*tree{t}
	}
	var types jsonTypes
	for _, name := range names {
		i := slices.Index(jsonTypeNames, name.str())
		if !k.expect(i >= 0, name, "a type of JSON Schema") {
			return
		}
		types |= 1 << i
	}
	if types&jsonFraction != 0 {
		types |= jsonInteger
	}
	k.types = types
}

func (k *jsonKeywords) readValues() {
	if enum := k.typed("enum", treeArray, "an array"); enum != nil {
		k.values = map[string]*tree{}
		for _, value := range enum.items {
			k.values[jsonLiteral(value)] = value
		}
	}
	if value := k.get("const"); value != nil {
		literal := jsonLiteral(value)
		if k.values != nil && k.values[literal] == nil {
			k.types = 0
		}
		k.values = map[string]*tree{literal: value}
	}
	if t := k.typed("pattern", treeString, "a string"); t != nil && k.expect(isPattern(t.text), t, "a regular expression") {
		k.pattern = t.text
	}
	if value, ok := k.number("multipleOf", false); ok && k.expect(value > 0, k.get("multipleOf"), "above 0") {
		k.multipleOf = value
	}
}

func (k *jsonKeywords) readLimits() {
	for _, limit := range jsonLimits {
		keyword := limit.keyword
		if flag := k.get(keyword); limit.exclusive && flag.is(treeBool) { // draft 4
			if flag.text == "false" {
				continue
			}
			keyword = strings.ToLower(strings.TrimPrefix(keyword, "exclusive"))
		}
		if value, ok := k.number(keyword, limit.types != jsonNumber); ok {
			limit.value = value
			k.limits = append(k.limits, limit)
		}
	}
}

func (k *jsonKeywords) readCombinations() {
	k.all = append(k.all, k.schemaList("allOf")...)
	k.oneOf = k.schemaList("oneOf")
	for _, union := range [][]*jsonNode{k.schemaList("anyOf"), k.oneOf} {
		if union != nil {
			k.unions = append(k.unions, union)
		}
	}
	k.not, k.when, k.then, k.otherwise = k.schema("not"), k.schema("if"), k.schema("then"), k.schema("else")
	if not := k.get("not"); not.is(treeObject) && len(not.keys) == 0 || not.is(treeBool) && not.text == "true" {
		k.types = 0
	}
}

func (k *jsonKeywords) readArray() {
	if k.get("items").is(treeArray) {
		k.note("tuple")
		k.prefix, k.otherItems = k.schemaList("items"), k.schema("additionalItems")
	} else {
		k.prefix, k.otherItems = k.schemaList("prefixItems"), k.schema("items")
	}
	if t := k.typed("uniqueItems", treeBool, "a boolean"); t != nil {
		k.unique = t.text == "true"
	}
	k.unevaluatedItems = k.schema("unevaluatedItems")
	k.contains, k.minContains, k.maxContains = k.schema("contains"), 1, math.Inf(1)
	if value, ok := k.number("minContains", true); ok {
		k.minContains = value
	}
	if value, ok := k.number("maxContains", true); ok {
		k.maxContains = value
	}
}

func (k *jsonKeywords) readObject() {
	k.properties, k.patterns = k.schemaMap("properties"), k.schemaMap("patternProperties")
	for pattern := range k.patterns {
		k.expect(isPattern(pattern), k.get("patternProperties"), "an object whose keys are regular expressions")
	}
	k.otherProperties, k.unevaluatedProperties = k.schema("additionalProperties"), k.schema("unevaluatedProperties")
	k.names = k.schema("propertyNames")
	k.required = k.nameSet("required", k.typed("required", treeArray, "an array of names"))
	k.dependents = k.schemaMap("dependencies")
	for _, keyword := range []string{"dependentRequired", "dependentSchemas"} {
		for name, n := range k.schemaMap(keyword) {
			if first := k.dependents[name]; first != nil {
				both := []*jsonNode{first, n}
				n = &jsonNode{types: jsonAny, all: both, children: both}
			}
			k.dependents[name] = n
		}
	}
}

// rewriteUnevaluated turns unevaluatedProperties and unevaluatedItems into otherProperties and otherItems, by declaring
// the inherited properties and items in the node itself. That is impossible if they depend on the value.
func (p *jsonParser) rewriteUnevaluated(n *jsonNode) {
	properties, items := n.unevaluatedProperties, n.unevaluatedItems
	if properties == nil && items == nil {
		return
	}
	family := []*jsonNode{n}
	for i := 0; i < len(family); i++ {
		m := family[i]
		if p.parts += len(m.all) + m.weight; p.parts > maxJSONParts {
			return
		}
		if m.unions != nil || m.when != nil || m.contains != nil || len(m.dependents) > 0 || m.opaque != "" {
			n.opaque = "unevaluatedProperties or unevaluatedItems"
			return
		}
		if m.otherProperties != nil || m != n && m.unevaluatedProperties != nil {
			properties = nil
		}
		if m.otherItems != nil || m != n && m.unevaluatedItems != nil {
			items = nil
		}
		family = append(family, m.all...)
	}
	for _, m := range family[1:] {
		n.weight += m.weight
		if properties != nil {
			declareAll(n.properties, m.properties)
			declareAll(n.patterns, m.patterns)
		}
		for items != nil && len(n.prefix) < len(m.prefix) {
			n.prefix = append(n.prefix, jsonAnything)
		}
	}
	n.otherProperties, n.otherItems = cmp.Or(n.otherProperties, properties), cmp.Or(n.otherItems, items)
}

func declareAll(own, inherited map[string]*jsonNode) {
	for name := range inherited {
		own[name] = cmp.Or(own[name], jsonAnything)
	}
}

// isPattern checks only that brackets and escapes are complete. Each client has its own dialect of regular
// expressions, and Go's dialect lacks lookahead.
func isPattern(pattern string) bool {
	groups, inClass, escaped := 0, false, false
	for _, c := range pattern {
		switch {
		case escaped || c == '\\':
			escaped = !escaped
		case inClass || c == '[':
			inClass = c != ']'
		case c == '(':
			groups++
		case c == ')':
			if groups--; groups < 0 {
				return false
			}
		}
	}
	return groups == 0 && !inClass && !escaped
}

// jsonLiteral prints a value so that the order of keys does not matter, and 1.0 equals 1.
func jsonLiteral(t *tree) string {
	if t.is(treeNumber) && strings.ContainsAny(t.text, ".eE") {
		if kind, value := measureJSON(t); kind == jsonFraction {
			return fmt.Sprint(value)
		} else if math.Abs(value) < 1<<53 {
			return fmt.Sprint(int64(value))
		}
	}
	return t.sorted().String()
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
