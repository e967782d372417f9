package definition

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/bits"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// compareJSONValues compares type, enum and const.
func compareJSONValues(r *jsonNode, w *jsonCase) jsonProblems {
	listed := r.values == nil || r.values[w.literal] != nil ||
		w.types == jsonNull && r.values["null"] != nil ||
		w.types == jsonBoolean && r.values["true"] != nil && r.values["false"] != nil
	name := jsonTypeNames[bits.TrailingZeros8(uint8(w.types))]
	switch {
	case r.types == 0:
		return jsonRefusal("the writer allows a value here, but the reader allows none")
	case r.types&w.types == 0:
		return jsonProblems{{reason: "the writer allows the type " + name + ", but the reader does not", otherType: true}}
	case listed:
		return nil
	case w.value == nil:
		return jsonRefusal("the reader has an enum or const, but the writer allows other values of the type %s", name)
	default:
		return jsonRefusal("the writer allows the value %.100s, but the reader does not", w.literal)
	}
}

// compareKeywords compares the keywords that apply to the type of the case.
func (c *jsonCheck) compareKeywords(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	require := func(kept bool, keyword string, value any) {
		if !kept {
			problems.add("", jsonRefusal("the reader has %s %.100s, which the writer does not ensure", keyword, fmt.Sprint(value)))
		}
	}
	for _, limit := range r.limits {
		require(limit.types&w.types == 0 || w.keeps(limit), limit.keyword, limit.value)
	}
	switch w.types {
	case jsonInteger, jsonFraction:
		require(r.multipleOf == 0 || c.spend(10*w.weight) && w.isMultiple(r.multipleOf), "multipleOf", r.multipleOf)
	case jsonString:
		same := r.pattern == "" || w.has(func(n *jsonNode) bool { return n.pattern == r.pattern })
		require(same || w.value != nil && c.matches(r.pattern, w.value.text), "pattern", r.pattern)
	case jsonArray:
		require(!r.unique || w.hasAtMost(1) || w.has(func(n *jsonNode) bool { return n.unique }), "uniqueItems", true)
		require(r.contains == nil || w.has(func(n *jsonNode) bool { return c.keepsContains(r, n) }), "the keyword", "contains")
		problems.add("", c.compareItems(r, w))
	case jsonObject:
		problems.add("", c.compareProperties(r, w))
		problems.add(".*", c.compareUndeclared(r, w))
		problems.add("", c.compareRequired(r, w))
		require(r.names == nil || c.keepsNames(r.names, w), "the keyword", "propertyNames")
	default:
	}
	return problems
}

// keeps reports whether all values of the case are within a limit.
func (w *jsonCase) keeps(limit jsonLimit) bool {
	implies := func(own jsonLimit) bool {
		return own.types&w.types != 0 && own.sign == limit.sign && own.reach(w.types) <= limit.reach(w.types)
	}
	sizeImplies := func(sign float64, size int) bool {
		return implies(jsonLimit{types: jsonAny &^ jsonNumber, sign: sign, value: float64(size)})
	}
	if w.value != nil {
		if _, figure := measureJSON(w.value); limit.sign*figure <= limit.reach(w.types) {
			return true
		}
	}
	return sizeImplies(-1, 0) || w.has(func(n *jsonNode) bool {
		return slices.ContainsFunc(n.limits, implies) ||
			w.types == jsonArray && n.otherItems.isFalse() && sizeImplies(1, len(n.prefix)) ||
			w.types == jsonObject && (sizeImplies(-1, len(n.required)) || n.isClosed() && sizeImplies(1, len(n.properties)))
	})
}

// reach returns the last figure within the limit, negated for a lower limit.
func (l jsonLimit) reach(t jsonTypes) float64 {
	reach := l.sign * l.value
	if l.exclusive {
		reach = math.Nextafter(reach, math.Inf(-1))
	}
	if t == jsonInteger {
		return math.Floor(reach)
	}
	return reach
}

func (w *jsonCase) hasAtMost(size int) bool { return w.keeps(jsonLimit{sign: 1, value: float64(size)}) }
func (n *jsonNode) isFalse() bool           { return n != nil && n.types == 0 }
func (n *jsonNode) isClosed() bool          { return n.otherProperties.isFalse() && len(n.patterns) == 0 }

// isMultiple divides decimal numbers, so that 0.3 is a multiple of 0.1.
func (w *jsonCase) isMultiple(factor float64) bool {
	divisor, _ := new(big.Rat).SetString(fmt.Sprint(factor))
	divides := func(number float64) bool {
		n, ok := new(big.Rat).SetString(fmt.Sprint(number))
		return ok && n.Quo(n, divisor).IsInt()
	}
	if w.value != nil {
		if _, number := measureJSON(w.value); divides(number) {
			return true
		}
	}
	return w.types == jsonInteger && divides(1) || w.has(func(n *jsonNode) bool { return n.multipleOf != 0 && divides(n.multipleOf) })
}

// collect returns one subschema of each node that has it.
func (c *jsonCheck) collect(w *jsonCase, pick func(*jsonNode) *jsonNode) (nodes []*jsonNode) {
	if c.spend(len(w.nodes)) {
		for _, n := range w.nodes {
			if picked := pick(n); picked != nil {
				nodes = append(nodes, picked)
			}
		}
	}
	return nodes
}

func (c *jsonCheck) compareItems(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	rest := len(r.prefix) // from this index on, all items have the same schemas
	for _, n := range w.nodes {
		rest = max(rest, len(n.prefix))
	}
	for i := 0; i <= rest && c.spend(1) && !w.hasAtMost(i); i++ {
		item := func(n *jsonNode) *jsonNode {
			if i < len(n.prefix) {
				return n.prefix[i]
			}
			return n.otherItems
		}
		path := "[]"
		if i < rest {
			path = fmt.Sprintf("[%d]", i)
		}
		problems.add(path, c.compare(item(r), c.collect(w, item)...))
	}
	return problems
}

func (c *jsonCheck) keepsContains(r, w *jsonNode) bool {
	if w.contains == nil || w.minContains < r.minContains || w.maxContains > r.maxContains {
		return false
	}
	return c.equal(r.contains, w.contains) || math.IsInf(r.maxContains, 1) && c.compare(r.contains, w.contains) == nil
}

// property returns the subschemas that the nodes apply to a property.
func (c *jsonCheck) property(name string, nodes ...*jsonNode) (schemas []*jsonNode) {
	for _, n := range nodes {
		if !c.spend((1 + len(n.patterns)) * (1 + len(name)/64)) {
			break
		}
		before := len(schemas)
		if declared := n.properties[name]; declared != nil {
			schemas = append(schemas, declared)
		}
		for _, pattern := range sortedKeys(n.patterns) {
			if c.matches(pattern, name) {
				schemas = append(schemas, n.patterns[pattern])
			}
		}
		if len(schemas) == before && n.otherProperties != nil {
			schemas = append(schemas, n.otherProperties)
		}
	}
	return schemas
}

// compareProperties compares the properties that the reader or the writer declares by name.
func (c *jsonCheck) compareProperties(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	declared := map[string]*jsonNode{}
	maps.Copy(declared, r.properties)
	for _, n := range w.nodes {
		maps.Copy(declared, n.properties)
	}
	for _, name := range sortedKeys(declared) {
		for _, schema := range c.property(name, r) {
			writers := c.property(name, w.nodes...)
			found := c.compare(schema, writers...)
			switch {
			case found == nil:
				continue
			case schema.isFalse():
				found = jsonRefusal("the writer has this property, but the reader does not allow it")
			case declared[name] == schema && !slices.ContainsFunc(writers, func(n *jsonNode) bool { return c.compare(n) != nil }):
				found = jsonRefusal(`only the reader declares this property, and the writer allows any value for it, ` +
					`since the writer's object is open: it lacks "additionalProperties":false`)
			}
			problems.add(fmt.Sprintf(".%.100s", name), found)
		}
	}
	return problems
}

// compareUndeclared compares the other properties. One node of the writer must restrict them enough.
func (c *jsonCheck) compareUndeclared(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	if r.otherProperties == nil && len(r.patterns) == 0 {
		return nil
	}
	problems = c.comparePatterns(r, jsonAnything)
	for _, n := range w.nodes {
		if problems != nil && (n.otherProperties != nil || len(n.patterns) > 0) {
			problems = c.comparePatterns(r, n)
		}
	}
	if problems != nil && r.isClosed() {
		return jsonRefusal("the writer allows additional properties, but the reader does not")
	}
	return problems
}

func (c *jsonCheck) comparePatterns(r, w *jsonNode) (problems jsonProblems) {
	if !c.spend(r.weight + w.weight) {
		return nil
	}
	written := sortedKeys(w.patterns)
	for _, pattern := range sortedKeys(r.patterns) {
		schema, same := r.patterns[pattern], w.patterns[pattern]
		problems.add("", c.compare(schema, cmp.Or(same, w.otherProperties)))
		for i := 0; same == nil && i < len(written) && c.spend(len(pattern)+len(written[i])); i++ {
			if mayOverlap(pattern, written[i]) {
				problems.add("", c.compare(schema, w.patterns[written[i]]))
			}
		}
	}
	for _, pattern := range written {
		if r.patterns[pattern] == nil {
			problems.add("", c.compare(r.otherProperties, w.patterns[pattern]))
		}
	}
	problems.add("", c.compare(r.otherProperties, w.otherProperties))
	return problems
}

func (c *jsonCheck) compareRequired(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	for _, name := range sortedKeys(r.required) {
		hasDefault := r.properties[name] != nil && r.properties[name].hasDefault
		if c.spend(1+len(w.nodes)) && !hasDefault && !w.has(func(n *jsonNode) bool { return n.required[name] }) {
			problems.add(fmt.Sprintf(".%.100s", name), jsonRefusal("the reader requires this property and has no default, but the writer may omit it"))
		}
	}
	for _, name := range sortedKeys(r.dependents) {
		if !slices.ContainsFunc(c.property(name, w.nodes...), (*jsonNode).isFalse) {
			writers := c.collect(w, func(n *jsonNode) *jsonNode { return n.dependents[name] })
			problems.add("", c.compareWithin(r.dependents[name], w, writers...))
		}
	}
	return problems
}

var jsonEveryString = &jsonCase{types: jsonString}

func (c *jsonCheck) keepsNames(names *jsonNode, w *jsonCase) bool {
	refused := func(name string) bool {
		value := newString(name)
		return c.compareCase(names, &jsonCase{types: jsonString, value: value, literal: jsonLiteral(value), weight: len(name) / 64}) != nil
	}
	return c.compareWithin(names, jsonEveryString, c.collect(w, func(n *jsonNode) *jsonNode { return n.names })...) == nil ||
		w.has(func(n *jsonNode) bool { return n.isClosed() && !slices.ContainsFunc(sortedKeys(n.properties), refused) })
}

var anchoredPrefix = regexp.MustCompile(`^\^([\w-]+)(?:[^*?{|][^|]*)?$`)

// mayOverlap returns false if two patterns demand different beginnings.
func mayOverlap(a, b string) bool {
	x, y := anchoredPrefix.FindStringSubmatch(a), anchoredPrefix.FindStringSubmatch(b)
	return x == nil || y == nil || strings.HasPrefix(x[1], y[1]) || strings.HasPrefix(y[1], x[1])
}

type jsonPattern struct {
	compiled *regexp.Regexp // nil if Go cannot run the pattern
	size     int            // estimated number of instructions
}

// foldsCase finds the flag i, which JSON Schema lacks. With that flag, Go takes milliseconds to parse one range.
var foldsCase = regexp.MustCompile(`\(\?[msU]*i`)

func (c *jsonCheck) matches(pattern, text string) bool {
	p, ok := c.patterns[pattern]
	if !ok && c.spend(50*len(pattern)) {
		if !foldsCase.MatchString(pattern) {
			if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil && c.spend(patternSize(parsed)) {
				p.size = patternSize(parsed)
				p.compiled, _ = regexp.Compile(pattern)
			}
		}
		c.patterns[pattern] = p
	}
	return c.spend(1+len(pattern)/64+p.size*(1+len(text))/64) && p.compiled != nil && p.compiled.MatchString(text)
}

func patternSize(re *syntax.Regexp) int {
	size := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		size += patternSize(sub)
	}
	return size * max(1, re.Min, re.Max)
}
