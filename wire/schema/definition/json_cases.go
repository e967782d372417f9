package definition

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// jsonCase is a part of the writer's values: those of some types that fit all nodes. The unions and enums of the nodes
// are already decided. To ignore a keyword of the writer is always safe, since the case only grows.
type jsonCase struct {
	nodes   []*jsonNode
	types   jsonTypes // one type, after split
	value   *tree     // the only value, if known
	literal string    // jsonLiteral of the value
	weight  int       // steps for a pass over the nodes
}

var jsonEveryValue = &jsonCase{types: jsonAny}

// split returns the cases for the values of w that also fit the nodes. Equal arguments give identical cases.
func (c *jsonCheck) split(w *jsonCase, nodes ...*jsonNode) []*jsonCase {
	key, parts := fmt.Appendf(nil, "%p", w), []jsonCase{*w}
	for i, n := range nodes {
		if c.spend(1+i/64) && n != nil && !slices.Contains(nodes[:i], n) {
			key = fmt.Appendf(key, "%p", n)
		}
	}
	cases, ok := c.cases[string(key)]
	if ok {
		return cases
	}
	for _, n := range nodes {
		parts = c.narrow(parts, n)
	}
	for _, part := range parts {
		if part.types == jsonAny && part.has(func(n *jsonNode) bool { return len(n.properties) > 0 }) {
			part.types = jsonObject
		}
		for t := jsonNull; t <= jsonObject; t <<= 1 {
			if part.types&t != 0 && c.spend(1) {
				single := part
				single.types = t
				cases = append(cases, &single)
			}
		}
	}
	c.cases[string(key)] = cases
	return cases
}

func (w *jsonCase) has(test func(*jsonNode) bool) bool { return slices.ContainsFunc(w.nodes, test) }

// narrow restricts the cases to the values that fit a node.
func (c *jsonCheck) narrow(cases []jsonCase, n *jsonNode) []jsonCase {
	defer c.leave()
	if !c.enter(1) || n == nil || cases == nil {
		return cases
	}
	var done, open []jsonCase
	for _, w := range cases {
		if !c.spend(2+len(w.nodes)/8+len(w.literal)/64) || w.types&n.types == 0 {
			continue
		}
		if slices.Contains(w.nodes, n) {
			done = append(done, w)
			continue
		}
		w.nodes, w.types, w.weight = append(slices.Clip(w.nodes), n), w.types&n.types, w.weight+1+n.weight
		if n.values == nil || n.values[w.literal] != nil {
			open = append(open, w)
		} else if w.value == nil {
			open = append(open, c.enumerate(w, n.values)...)
		}
	}
	for _, part := range n.all {
		open = c.narrow(open, part)
	}
	for _, union := range n.unions {
		if len(open) > 1 && len(open)*len(union) > maxJSONProduct {
			continue
		}
		var alternatives []jsonCase
		for _, alternative := range union {
			alternatives = append(alternatives, c.narrow(open, alternative)...)
		}
		open = alternatives
	}
	c.spend(len(open))
	return append(open, done...)
}

func (c *jsonCheck) enumerate(w jsonCase, values map[string]*tree) (cases []jsonCase) {
	for _, literal := range sortedKeys(values) {
		value, weight := values[literal], 1+len(literal)/64
		if !c.spend(2 * weight) {
			break
		}
		if t, _ := measureJSON(value); w.types&t != 0 {
			cases = append(cases, jsonCase{w.nodes, t, value, literal, w.weight + weight})
		}
	}
	return cases
}

// measureJSON returns the type of a value, and the figure to which limits apply.
func measureJSON(t *tree) (jsonTypes, float64) {
	switch t.kind {
	case treeNumber:
		value, _ := strconv.ParseFloat(t.text, 64) // infinite if out of range
		if value == math.Floor(value) {
			return jsonInteger, value
		}
		return jsonFraction, value
	case treeString:
		return jsonString, float64(utf8.RuneCountInString(t.text))
	case treeArray:
		return jsonArray, float64(len(t.items))
	case treeObject:
		return jsonObject, float64(len(t.keys))
	case treeBool:
		return jsonBoolean, 0
	default:
		return jsonNull, 0
	}
}
