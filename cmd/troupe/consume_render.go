package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

// Limits of the lines on stderr about unreadable records. With a limit for each cause, a frequent cause hides no rare one.
const (
	maxReportsOfCause = 10
	maxReportedCauses = 20
)

// renderer decodes, filters and formats the records of troupe consume.
type renderer struct {
	format   recordWriter // nil for --json
	showsKey bool
	schemas  schema.Decoder
	filters  []jsonl.Filter
	// keepsDoubtful lets values pass the filters that cannot be decoded, or that match only as text. A group would otherwise
	// commit matching records without writing them, for example while the registry is down.
	keepsDoubtful bool
	stderr        io.Writer

	compared   int64          // number of values that the filters have seen
	unseen     []jsonl.Filter // filters whose field no value has had
	unreadable tally          // records that could not be decoded or compared
	uncompared tally          // records whose values the filters could not see
	unnamed    int64          // number of unreadable records that stderr does not name
	remarks    tally          // keys and values that were read, but perhaps not as the user expects

	key, value []byte // memory for decoded parts
	headers    []record.RecordHeader
}

// renderer returns the renderer for the flags.
func (f *consumeFlags) renderer(cmd *cobra.Command, std streams) (_ *renderer, err error) {
	r := &renderer{
		showsKey: f.json || strings.Contains(f.format, "%k"), keepsDoubtful: f.group != "", stderr: std.err,
	}
	switch {
	case f.json && f.format != "":
		return nil, usagef("--json and --format exclude each other; give one of them")
	case f.format != "":
		if r.format, err = parseFormat(f.format); err != nil {
			return nil, usagef("--format: %w", err)
		}
	case !f.json:
		r.format = writeValue
	}
	for _, condition := range f.where {
		filter, err := jsonl.ParseFilter(condition, std.now())
		if err != nil {
			return nil, usagef("--where %s: %w; a shell needs quotes around < and >", condition, err)
		}
		r.filters = append(r.filters, filter)
	}
	r.unseen = slices.Clone(r.filters)
	for _, p := range []partFlags{f.schemas.key, f.schemas.value} {
		if p.message != "" && len(p.files) == 0 {
			return nil, usagef("--%[1]s-message needs --%[1]s-schema; with a registry, each record names its message", p.name)
		}
	}
	if r.schemas, err = f.schemas.open(cmd); err != nil {
		return nil, err
	}
	if r.schemas.KeyPrefix, err = f.schemas.key.parsePrefix(); err == nil {
		r.schemas.ValuePrefix, err = f.schemas.value.parsePrefix()
	}
	return r, err
}

// render appends the output for a record to dst. It returns false if the filters leave the record out.
func (r *renderer) render(ctx context.Context, dst []byte, rec *client.Record) ([]byte, bool) {
	decodes := r.schemas != schema.Decoder{}
	if r.format != nil && !decodes && len(r.filters) == 0 {
		return r.format(dst, rec), true
	}
	r.headers = r.headers[:0]
	for _, header := range rec.Headers {
		r.headers = append(r.headers, record.RecordHeader(header))
	}
	key, value := jsonl.Part{Bytes: rec.Key}, jsonl.Part{Bytes: rec.Value}
	if decodes {
		value = r.decode(ctx, rec, &r.value, schema.Value, rec.Value)
	}
	if value.Error != "" && ctx.Err() == nil {
		r.report(rec, "cannot decode the value: "+value.Error)
	}
	if len(r.filters) > 0 && !r.matches(ctx, rec, &value) {
		return dst, false
	}
	if decodes && r.showsKey {
		key = r.decode(ctx, rec, &r.key, schema.Key, rec.Key)
	}
	if key.Error != "" && value.Error == "" && ctx.Err() == nil {
		r.report(rec, "cannot decode the key: "+key.Error)
	}
	if r.format != nil {
		shown := *rec
		shown.Key, shown.Value = partText(&key), partText(&value)
		return r.format(dst, &shown), true
	}
	line := jsonl.Line{
		Topic: rec.Topic, Partition: rec.Partition, Offset: int64(rec.Offset), Timestamp: millis(rec.Timestamp),
		Key: key, Value: value, Headers: r.headers,
	}
	return line.Append(dst), true
}

func (r *renderer) decode(ctx context.Context, rec *client.Record, memory *[]byte, part schema.Part, data []byte) jsonl.Part {
	decoded := r.schemas.Decode(ctx, (*memory)[:0], part, data, r.headers)
	switch {
	case decoded.JSON != nil:
		*memory = decoded.JSON
		for _, text := range decoded.Notes {
			r.remark(rec, part, text)
		}
		if decoded.Ambiguous {
			r.remark(rec, part, ambiguity(part, decoded.ID != nil))
		}
	case part == schema.Key || r.schemas.Registry == nil || decoded.Err != nil || data == nil:
	case utf8.Valid(data):
		r.remark(rec, part, "it has no schema id, so it is plain text that no schema has decoded")
	default:
		return jsonl.Part{Bytes: data, Error: "it has no schema id in a prefix or a header"}
	}
	return jsonl.NewPart(data, decoded)
}

// ambiguity returns the remark about data that has two readings.
func ambiguity(part schema.Part, readWithID bool) string {
	reading := "without"
	if readWithID {
		reading = "with"
	}
	return fmt.Sprintf("it fits the schema both with and without a schema id in its first 5 bytes, and is read %s one; "+
		"choose with --%v-prefix yes or no", reading, part)
}

// remark counts a remark about a key or a value, and names the first record with this remark on stderr.
func (r *renderer) remark(rec *client.Record, part schema.Part, text string) {
	if text = part.String() + ": " + text; r.remarks.add(text) == 1 {
		r.note("%v at offset %d: %s", partitionRef{rec.Topic, rec.Partition}, rec.Offset, text)
	}
}

// partText returns what a format writes for a part. Undecodable bytes are escaped, so they take one line like the others.
func partText(p *jsonl.Part) []byte {
	switch {
	case p.JSON != nil:
		return p.JSON
	case p.Error != "":
		return jsonl.AppendBytes(nil, p.Bytes)
	}
	return p.Bytes
}

// matches reports whether a value meets all filters.
func (r *renderer) matches(ctx context.Context, rec *client.Record, value *jsonl.Part) bool {
	switch {
	case value.Error != "":
		if ctx.Err() == nil {
			r.uncompared.add(value.Error)
		}
		return r.keepsDoubtful
	case value.Bytes == nil:
		return false // a tombstone has no fields
	case value.JSON == nil && !json.Valid(value.Bytes):
		cause := "the value is not JSON"
		if _, _, named := schema.Identify(schema.Value, value.Bytes, r.headers); named {
			cause += "; it names a schema, so give --schema-registry or --value-schema"
			value.Error = cause
		}
		r.report(rec, cause)
		r.uncompared.add(cause)
		return value.Error != "" && r.keepsDoubtful
	}
	document := partText(value)
	r.compared++
	r.unseen = slices.DeleteFunc(r.unseen, func(f jsonl.Filter) bool { return f.HasField(document) })
	var cause error
	passes := true
	for _, filter := range r.filters {
		match, err := filter.Match(document)
		if err == nil && !match {
			return false // whatever the other filters say
		}
		cause = cmp.Or(cause, err)
		if err != nil && r.keepsDoubtful {
			match = errors.Is(err, jsonl.ErrUndecoded) || filter.MatchesAsText(document)
		}
		passes = passes && match
	}
	if cause != nil {
		r.report(rec, cause.Error())
		r.uncompared.add(cause.Error())
	}
	return passes
}

// report counts an unreadable record, and names it on stderr within the limits.
func (r *renderer) report(rec *client.Record, cause string) {
	if n := r.unreadable.add(cause); n == 0 || n > maxReportsOfCause {
		r.unnamed++
		return
	}
	r.note("%v at offset %d: %s", partitionRef{rec.Topic, rec.Partition}, rec.Offset, cause)
}

// summarize writes to stderr what the output alone does not show.
func (r *renderer) summarize() {
	others := r.remarks.all
	for _, text := range slices.Sorted(maps.Keys(r.remarks.byCause)) {
		n := r.remarks.byCause[text]
		if others -= n; n > 1 {
			r.note("%s in all: %s", plural(n, "record"), text)
		}
	}
	if others > 0 {
		r.note("%s not shown here", plural(others, "more note"))
	}
	if r.unnamed > 0 {
		r.note("%s not named here; --json without --where shows them all", plural(r.unnamed, "more record"))
	}
	if r.compared > 0 {
		for _, filter := range r.unseen {
			r.note("--where: no value has the field %s (%s compared)", filter.Field(), plural(r.compared, "record"))
		}
	}
	if r.uncompared.all > 0 {
		r.note("--where: %s", r.uncompared.describe("not compared"))
	} else if r.unnamed > 0 {
		r.note("%s", r.unreadable.describe("not decoded"))
	}
}

func (r *renderer) note(format string, args ...any) {
	reportLine(r.stderr, "troupe: "+printable(fmt.Sprintf(format, args...)))
}

// tally counts records, in all and for each of the first maxReportedCauses causes.
type tally struct {
	all     int64
	byCause map[string]int64
}

// add counts a record. It returns the number of records with this cause, or 0 if there is no room for the cause.
func (t *tally) add(cause string) int64 {
	if t.byCause == nil {
		t.byCause = make(map[string]int64)
	}
	t.all++
	if t.byCause[cause] > 0 || len(t.byCause) < maxReportedCauses {
		t.byCause[cause]++
	}
	return t.byCause[cause]
}

// describe returns the number of records with their outcome and the most frequent cause. The tally must not be empty.
func (t *tally) describe(outcome string) string {
	cause := slices.MaxFunc(slices.Sorted(maps.Keys(t.byCause)), func(a, b string) int { return cmp.Compare(t.byCause[a], t.byCause[b]) })
	if n := t.byCause[cause]; n < t.all {
		outcome += "; the cause for " + grouped(n) + " of them"
	}
	return plural(t.all, "record") + " " + outcome + ": " + cause
}
