package definition

import (
	"cmp"
	"slices"
)

// maxAvroCheckDepth bounds the stack. Types that use each other by name can nest much deeper than their text.
const maxAvroCheckDepth = 5000

// avroPromotions has, for a type of the reader, the other types that it can read.
var avroPromotions = map[string][]string{
	"long":   {"int"},
	"float":  {"int", "long"},
	"double": {"int", "long", "float"},
	"bytes":  {"string"},
	"string": {"bytes"},
}

// avroConflict is a reason why one type cannot read another, or the way to such reasons. The checker reports conflicts
// only at the end, since another branch of a union can still match.
type avroConflict struct {
	field  string // next element of the path, if any
	format string
	args   []any
	inner  []*avroConflict
}

func conflictf(format string, args ...any) *avroConflict {
	return &avroConflict{format: format, args: args}
}

// with adds a conflict at a field. Either conflict may be nil.
func (c *avroConflict) with(field string, inner *avroConflict) *avroConflict {
	if inner == nil {
		return c
	}
	if c == nil {
		c = &avroConflict{}
	}
	if len(c.inner) < maxFindings {
		c.inner = append(c.inner, &avroConflict{field: field, inner: []*avroConflict{inner}})
	}
	return c
}

// report adds each reason once, with the first path that leads to it.
func (c *avroConflict) report(path string, found *findings) {
	if c.field != "" {
		path = shorten(path + "." + c.field)
	}
	if c.format != "" {
		found.add(path, c.format, c.args...)
	}
	for _, inner := range c.inner {
		if len(found.messages) < maxFindings {
			inner.report(path, found)
		}
	}
	*c = avroConflict{}
}

// avroChecker applies Avro's rules of schema resolution, with the verdicts of SchemaCompatibility in Java. Logical
// types do not matter.
type avroChecker struct {
	work  *findings
	known map[[2]*avroType]*avroConflict // by reader and writer; nil while a pair is being compared, which ends recursion
	depth int
}

func (s avroSchema) check(writer form, found *findings) {
	c := avroChecker{work: found, known: map[[2]*avroType]*avroConflict{}}
	if conflict := c.compare(s.root, writer.(avroSchema).root); conflict != nil {
		conflict.report(cmp.Or(s.root.name.short, "schema"), found)
	}
}

// compare returns nil if the reader can read the writer.
func (c *avroChecker) compare(reader, writer *avroType) (conflict *avroConflict) {
	if c.depth++; c.depth > maxAvroCheckDepth {
		c.work.exhaust()
	}
	defer func() { c.depth-- }()
	switch {
	case !c.work.step():
		return nil
	case writer.kind == "union":
		for _, branch := range writer.branches {
			conflict = conflict.with("", c.compare(reader, branch))
		}
		return conflict
	case reader.kind == "union":
		return c.findBranch(reader, writer)
	case !c.matches(reader, writer):
		return conflictf("the reader's %s cannot read the writer's %s", reader, writer)
	case reader.element != nil:
		return conflict.with("*", c.compare(reader.element, writer.element))
	case reader.size != writer.size:
		return conflictf("the reader's %s has %d bytes, but the writer's has %d", reader, reader.size, writer.size)
	case reader.kind == "record":
		return c.once(c.compareRecords, reader, writer)
	case reader.kind == "enum":
		return c.once(c.compareEnums, reader, writer)
	default:
		return nil
	}
}

func (c *avroChecker) once(compare func(reader, writer *avroType) *avroConflict, reader, writer *avroType) *avroConflict {
	pair := [2]*avroType{reader, writer}
	if _, ok := c.known[pair]; !ok {
		c.known[pair] = nil
		c.known[pair] = compare(reader, writer)
	}
	return c.known[pair]
}

// matches compares only kinds and names. A namespace matters in an alias, but not in the name itself.
func (c *avroChecker) matches(reader, writer *avroType) bool {
	if reader.kind != writer.kind {
		return slices.Contains(avroPromotions[reader.kind], writer.kind)
	}
	return reader.name.short == writer.name.short ||
		slices.ContainsFunc(reader.aliases, func(alias avroName) bool { return !c.work.step() || alias == writer.name })
}

// findBranch looks for a branch of the reader's union that can read the writer.
func (c *avroChecker) findBranch(reader, writer *avroType) (closest *avroConflict) {
	for _, branch := range reader.branches {
		if !c.work.step() {
			return nil
		}
		if c.matches(branch, writer) {
			if closest = c.compare(branch, writer); closest == nil {
				return nil
			}
		}
	}
	return cmp.Or(closest, conflictf("the reader's union has no branch for the writer's %s", writer))
}

func (c *avroChecker) compareEnums(reader, writer *avroType) (conflict *avroConflict) {
	if symbol := reader.source.get("default"); symbol.is(treeString) && reader.symbols[symbol.text] {
		return nil
	}
	for _, symbol := range writer.source.get("symbols").items {
		if c.work.step() && !reader.symbols[symbol.text] {
			conflict = conflict.with("", conflictf("the reader's %s lacks the writer's symbol %s, and has no default", reader, symbol))
		}
	}
	return conflict
}

func (c *avroChecker) compareRecords(reader, writer *avroType) (conflict *avroConflict) {
	for _, field := range reader.fields {
		if !c.work.step() {
			break
		}
		conflict = conflict.with(field.name, c.compareField(field, writer))
	}
	return conflict
}

func (c *avroChecker) compareField(field *avroField, writer *avroType) *avroConflict {
	written := writer.byName[field.name]
	for _, alias := range field.aliases {
		if other := writer.byName[alias]; c.work.stepOver(alias) && other != nil {
			if written != nil {
				return conflictf("the reader's field matches the writer's field %s, and by an alias also %s", written.name, alias)
			}
			written = other
		}
	}
	switch {
	case written != nil:
		return c.compare(field.typ, written.typ)
	case field.defaultValue == nil:
		return conflictf("the reader's field has no default, and the writer lacks the field")
	default:
		return nil
	}
}
