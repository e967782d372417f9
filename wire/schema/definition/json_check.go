package definition

import (
	"fmt"
	"math"
	"slices"
)

const (
	maxJSONNesting = 2000 // comparisons in progress
	maxJSONProduct = 64   // cases from combining several unions of the writer
)

// check tries to prove that the reader accepts every value that the writer accepts, and refuses if it finds no proof.
// It splits the writer into cases without alternatives, and compares each keyword of the reader with each case.
//
// The proof is lenient in these points. The first four are Confluent's:
//   - The reader may require a property that has a default.
//   - The alternatives of a oneOf may overlap, unless the writer has an anyOf in its place.
//   - format is an annotation.
//   - A writer with properties but without a type writes only objects.
//   - A pattern that Go cannot run matches no declared property.
//   - $dynamicRef and $recursiveRef count as $ref, and limits have the precision of a double.
func (f *jsonForm) check(writer form, found *findings) {
	c := &jsonCheck{found: found, cases: map[string][]*jsonCase{}, lastMatch: map[*jsonNode]int{}, patterns: map[string]jsonPattern{}}
	problems := c.compare(f.root, writer.(*jsonForm).root)
	for _, p := range problems {
		found.add("$"+p.path, "%s", p.reason)
	}
}

type jsonCheck struct {
	found     *findings
	nesting   int
	verdicts  jsonProofs[*jsonCase]
	equals    jsonProofs[*jsonNode]
	cases     map[string][]*jsonCase // results of split
	lastMatch map[*jsonNode]int      // index of an alternative, by the first node of its union
	patterns  map[string]jsonPattern
}

// spend reports whether the budget covers the steps. Once it does not, all results are arbitrary, and Check drops them.
func (c *jsonCheck) spend(steps int) bool {
	c.found.steps += steps
	return !c.found.exhausted()
}

// enter begins a recursive call, and reports whether the call may go on. The caller defers leave.
func (c *jsonCheck) enter(steps int) bool {
	if c.nesting++; c.nesting > maxJSONNesting {
		c.found.exhaust()
	}
	return c.spend(steps)
}

func (c *jsonCheck) leave() { c.nesting-- }

type jsonProblem struct {
	path, reason string // the path is relative to the compared value
	otherType    bool
}

type jsonProblems []jsonProblem

func jsonRefusal(format string, args ...any) jsonProblems {
	return jsonProblems{{reason: fmt.Sprintf(format, args...)}}
}

// add appends the problems of the value at a path.
func (ps *jsonProblems) add(path string, more jsonProblems) {
	for _, p := range more[:min(len(more), maxFindings-len(*ps))] {
		if p.path = path + p.path; len(p.path) > 300 {
			p.path = fmt.Sprintf("%.280s...", p.path)
		}
		if !slices.Contains(*ps, p) {
			*ps = append(*ps, p)
		}
	}
}

// distance estimates how unlikely an alternative with these problems is the counterpart of the writer.
func (ps jsonProblems) distance() int {
	if ps[0].otherType && ps[0].path == "" {
		return math.MaxInt
	}
	return len(ps)
}

// jsonProofs remembers comparisons. A comparison in progress is assumed to succeed, which ends the recursion of
// recursive schemas. If it then fails, the successes that may rest on the assumption are dropped.
type jsonProofs[W comparable] struct {
	results   map[jsonPair[W]]*jsonProof
	successes []jsonPair[W]
}

type jsonPair[W comparable] struct {
	reader *jsonNode
	writer W
}

type jsonProof struct {
	problems jsonProblems
	used     bool
}

func (m *jsonProofs[W]) prove(r *jsonNode, w W, compare func() jsonProblems) jsonProblems {
	pair := jsonPair[W]{r, w}
	if proof := m.results[pair]; proof != nil {
		proof.used = true
		return proof.problems
	}
	if m.results == nil {
		m.results = map[jsonPair[W]]*jsonProof{}
	}
	proof, before := &jsonProof{}, len(m.successes)
	m.results[pair] = proof
	if proof.problems = compare(); proof.problems == nil {
		m.successes = append(m.successes, pair)
	} else if proof.used {
		for _, doubtful := range m.successes[before:] {
			delete(m.results, doubtful)
		}
		m.successes = m.successes[:before]
	}
	return proof.problems
}

// equal reports whether two subschemas differ at most in annotations.
func (c *jsonCheck) equal(a, b *jsonNode) bool {
	defer c.leave()
	return c.enter(1) && a != nil && b != nil && a.digest == b.digest && c.equals.prove(a, b, func() jsonProblems {
		if slices.EqualFunc(a.children, b.children, c.equal) {
			return nil
		}
		return jsonProblems{{}}
	}) == nil
}

// compare returns why the reader refuses a value that fits all the writers. A nil node accepts everything.
func (c *jsonCheck) compare(r *jsonNode, writers ...*jsonNode) jsonProblems {
	return c.compareWithin(r, jsonEveryValue, writers...)
}

// compareWithin is like compare, for the values of one case.
func (c *jsonCheck) compareWithin(r *jsonNode, w *jsonCase, writers ...*jsonNode) (problems jsonProblems) {
	if r == nil || slices.ContainsFunc(writers, func(n *jsonNode) bool { return c.equal(r, n) }) || !c.spend(1) {
		return nil
	}
	for _, part := range c.split(w, writers...) {
		problems.add("", c.compareCase(r, part))
	}
	return problems
}

func (c *jsonCheck) compareCase(r *jsonNode, w *jsonCase) jsonProblems {
	defer c.leave()
	if !c.enter(1) {
		return nil
	}
	problems := c.verdicts.prove(r, w, func() (problems jsonProblems) {
		if !c.spend(2+r.weight+w.weight) || w.has(func(n *jsonNode) bool { return c.equal(r, n) }) {
			return nil
		}
		if problems = compareJSONValues(r, w); problems != nil {
			return problems
		}
		problems.add("", c.compareKeywords(r, w))
		for _, part := range r.all {
			problems.add("", c.compareCase(part, w))
		}
		for _, union := range r.unions {
			problems.add("", c.compareUnion(union, w))
		}
		problems.add("", c.compareExclusion(r, w))
		problems.add("", c.compareConditions(r, w))
		return problems
	})
	c.spend(4 * len(problems)) // the callers copy them
	return problems
}

// compareUnion returns nil if one alternative accepts the whole case, or else the problems of the nearest alternative.
// It begins at the last match, so that two long unions in the same order take linear time.
func (c *jsonCheck) compareUnion(union []*jsonNode, w *jsonCase) (nearest jsonProblems) {
	start := c.lastMatch[union[0]]
	for _, tryAll := range []bool{false, true} {
		for i := range union {
			if i = (start + i) % len(union); !tryAll && c.apart(union[i], w) {
				continue
			}
			problems := c.compareCase(union[i], w)
			if problems == nil {
				c.lastMatch[union[0]] = i
				return nil
			}
			if nearest == nil || problems.distance() < nearest.distance() {
				nearest = problems
			}
		}
		if nearest != nil {
			break
		}
	}
	return nearest
}

// apart reports whether an alternative differs from a case in type or value, or in a property that serves as a tag.
func (c *jsonCheck) apart(r *jsonNode, w *jsonCase) bool {
	if len(r.all) == 1 && len(r.children) == 1 { // a $ref
		r = r.all[0]
	}
	if !c.spend(1 + r.weight + w.weight) {
		return false
	}
	for name, tag := range r.properties {
		if len(tag.values) == 1 && w.types == jsonObject && c.split(jsonEveryValue, append(c.property(name, w.nodes...), tag)...) == nil {
			return true
		}
	}
	return r.types&w.types == 0 || r.values != nil && w.value != nil && r.values[w.literal] == nil
}

// compareExclusion refuses an anyOf that became a oneOf, if a value may fit two alternatives.
func (c *jsonCheck) compareExclusion(r *jsonNode, w *jsonCase) jsonProblems {
	if r.oneOf == nil || w.has(func(n *jsonNode) bool { return n.oneOf != nil }) || !w.has(func(n *jsonNode) bool { return n.unions != nil }) {
		return nil
	}
	if fitting := slices.DeleteFunc(slices.Clone(r.oneOf), func(n *jsonNode) bool { return c.apart(n, w) }); len(fitting) > 1 {
		return jsonRefusal("the reader has oneOf, but the writer has anyOf and allows values that fit several alternatives")
	}
	return nil
}

func (c *jsonCheck) compareConditions(r *jsonNode, w *jsonCase) (problems jsonProblems) {
	if r.opaque != "" {
		problems = jsonRefusal("the reader differs from the writer, and its %.100s cannot be compared", r.opaque)
	}
	excludes := func(n *jsonNode) bool { return n.not != nil && c.compare(n.not, r.not) == nil }
	if r.not != nil && !w.has(excludes) && c.split(w, r.not) != nil {
		problems.add("", jsonRefusal(`the reader's "not" excludes values that the writer allows`))
	}
	if r.when == nil {
		return problems
	}
	then, otherwise := []*jsonNode{r.when}, []*jsonNode{}
	for _, n := range w.nodes {
		if c.equal(r.when, n.when) {
			then, otherwise = append(then, n.then), append(otherwise, n.otherwise)
		}
	}
	problems.add("", c.compareWithin(r.then, w, then...))
	if c.compareCase(r.when, w) != nil {
		problems.add("", c.compareWithin(r.otherwise, w, otherwise...))
	}
	return problems
}
