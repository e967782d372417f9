package catalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// Examiner parses and compares schemas for one request. It remembers its results, so a second decision about the request is quick.
// The zero value works without a limit. An Examiner is not safe for concurrent use.
type Examiner struct {
	// Turn calls work once the broker has CPU time for it, or returns an error. It may be nil.
	Turn func(work func()) error

	offers []*offer
	flaws  map[*Version]map[definition.Flaw]bool // last result of flawsOfLatest
}

// offer is the schema of a request, parsed with certain references.
type offer struct {
	text   wire.SchemaText
	files  []definition.File
	strict bool

	err                 error
	parsed              *definition.Definition
	printed, normalized wire.SchemaText
	withoutEntries      wire.SchemaText // like printed, but no entry of a Protobuf map counts as a message
	meaning             digest
	flaws               []definition.Flaw // none if the parse is strict
	looseMeaning        digest            // an Avro offer keeps its references in it
	verdicts            map[trial][]string
}

type trial struct {
	against *Version
	level   Level
}

func (e *Examiner) run(work func()) error {
	if e.Turn != nil {
		return e.Turn(work)
	}
	work()
	return nil
}

// Inspect parses a stored schema, and calls use within the same turn.
func (e *Examiner) Inspect(c *Catalog, s *Schema, use func(*definition.Definition)) error {
	_, files, err := c.resolve(s.References, true)
	if err != nil {
		return err
	}
	var invalid error
	err = e.run(func() {
		var parsed *definition.Definition
		if parsed, invalid = definition.ParseStored(s.Format, s.Text, files); invalid == nil {
			use(parsed)
		}
	})
	if invalid != nil {
		return Errorf(InvalidSchema, "the stored schema with the id %d cannot be parsed: %v", s.ID, invalid)
	}
	return err
}

// examine parses the schema of a request. A new schema is parsed strictly, and cannot refer to soft-deleted versions.
func (e *Examiner) examine(c *Catalog, text wire.SchemaText, strict bool) (*offer, error) {
	references, files, err := c.resolve(text.References, !strict)
	if err != nil {
		return nil, err
	}
	text.References = references
	for _, o := range e.offers {
		if o.strict == strict && digestOf(o.text) == digestOf(text) && slices.Equal(o.files, files) {
			return o, o.err
		}
	}
	o := &offer{text: text, files: files, strict: strict, verdicts: map[trial][]string{}}
	if err := e.run(o.parse); err != nil {
		return nil, err
	}
	e.offers = append(e.offers, o)
	return o, o.err
}

// examineAny also accepts what only an older registry has accepted, so that clients find their imported schemas.
func (e *Examiner) examineAny(c *Catalog, text wire.SchemaText) (*offer, error) {
	o, err := e.examine(c, text, true)
	if CodeOf(err) == InvalidSchema {
		return e.examine(c, text, false)
	}
	return o, err
}

func (o *offer) parse() {
	parse := definition.ParseStored
	if o.strict {
		parse = definition.Parse
	}
	parsed, err := parse(o.text.Format, o.text.Text, o.files)
	switch {
	case errors.Is(err, definition.ErrTooLarge):
		o.err = Errorf(TooLarge, "%v", err)
	case err != nil:
		o.err = Errorf(InvalidSchema, "invalid schema: %.2000v", err)
	default:
		o.parsed, o.printed, o.normalized = parsed, o.text, o.text
		o.printed.Text, o.normalized.Text = parsed.Text(), parsed.Normalized()
		o.withoutEntries = o.text
		o.withoutEntries.Text = parsed.WithoutMapEntries()
		o.meaning = digestOf(o.normalized)
		o.looseMeaning = o.meaning
		if o.text.Format == definition.JSON {
			o.looseMeaning = digestOf(wire.SchemaText{Format: o.text.Format, Text: parsed.Loose(), References: o.text.References})
		}
		if !o.strict {
			o.flaws = parsed.Flaws()
		}
	}
}

// summary is what comparisons need to know about a stored schema. It is zero for a schema that cannot be parsed.
type summary struct {
	meaning      digest // of the normal form
	looseMeaning digest // of the form that Definition.Loose returns
	foreign      bool   // whether the text may be the spelling of another registry
}

// summarize returns the summary of a stored schema. Only the first call for a schema parses it.
func (e *Examiner) summarize(c *Catalog, s *Schema) (summary, error) {
	if known := s.summary.Load(); known != nil {
		return *known, nil
	}
	var result summary
	err := e.Inspect(c, s, func(d *definition.Definition) { result = summaryOf(s.SchemaText, d) })
	if code := CodeOf(err); err != nil && code != InvalidSchema && code != TooLarge {
		return result, err
	}
	s.summary.Store(new(result))
	return result, nil
}

func summaryOf(stored wire.SchemaText, d *definition.Definition) (result summary) {
	normalized := stored
	normalized.Text = d.Normalized()
	result.meaning = digestOf(normalized)
	switch {
	case stored.Format == definition.JSON:
		result.looseMeaning = digestOf(wire.SchemaText{Format: stored.Format, Text: d.Loose(), References: stored.References})
	case stored.Format == definition.Avro && len(stored.References) > 0:
		result.looseMeaning = digestOf(wire.SchemaText{Format: stored.Format, Text: d.Loose()})
	default:
		result.looseMeaning = result.meaning
	}
	sortedJSON := stored.Format == definition.JSON && stored.Text == normalized.Text // the print keeps Karapace's order of keys
	result.foreign = sortedJSON || stored.Text != d.Text()
	return result
}

// judge returns why an offer is incompatible with a version.
func (e *Examiner) judge(c *Catalog, o *offer, v *Version, level Level) ([]string, error) {
	reasons, known := o.verdicts[trial{v, level}]
	if known || !level.backward() && !level.forward() {
		return reasons, nil
	}
	check := func(reader, writer *definition.Definition, roles string) {
		for _, reason := range definition.Check(reader, writer) {
			reasons = append(reasons, fmt.Sprintf("%s (%s)", reason, roles))
		}
	}
	err := e.Inspect(c, v.Schema, func(old *definition.Definition) {
		if level.backward() {
			check(o.parsed, old, fmt.Sprintf("reader: the new schema, writer: version %d", v.Number))
		}
		if level.forward() {
			check(old, o.parsed, fmt.Sprintf("reader: version %d, writer: the new schema", v.Number))
		}
	})
	if err == nil {
		o.verdicts[trial{v, level}] = reasons
	}
	return reasons, err
}
