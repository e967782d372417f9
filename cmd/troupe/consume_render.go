package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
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
	// keepsUndecodable lets undecodable values pass the filters. A group would otherwise commit matching records without
	// writing them while the registry is down.
	keepsUndecodable bool
	stderr           io.Writer

	compared   int64          // number of values that the filters have seen
	unseen     []jsonl.Filter // filters whose field no value has had
	unreadable int64          // number of records that could not be decoded or compared
	reports    map[string]int // number of reported records by cause

	key, value []byte // memory for decoded parts
	headers    []record.RecordHeader
}

// renderer returns the renderer for the flags.
func (f *consumeFlags) renderer(cmd *cobra.Command, stderr io.Writer) (_ *renderer, err error) {
	r := &renderer{
		showsKey: f.json || strings.Contains(f.format, "%k"), keepsUndecodable: f.group != "", stderr: stderr, reports: make(map[string]int),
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
		filter, err := jsonl.ParseFilter(condition)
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
	r.schemas, err = f.schemas.open(cmd)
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
		value = r.decode(ctx, &r.value, schema.Value, rec.Value)
	}
	if value.Error != "" && ctx.Err() == nil {
		r.report(rec, "cannot decode the value: "+value.Error)
	}
	if len(r.filters) > 0 && !r.matches(rec, &value) {
		return dst, false
	}
	if decodes && r.showsKey {
		key = r.decode(ctx, &r.key, schema.Key, rec.Key)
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

func (r *renderer) decode(ctx context.Context, memory *[]byte, part schema.Part, data []byte) jsonl.Part {
	decoded := r.schemas.Decode(ctx, (*memory)[:0], part, data, r.headers)
	if decoded.JSON != nil {
		*memory = decoded.JSON
	} else if part == schema.Value && r.schemas.Registry != nil && decoded.Err == nil && !utf8.Valid(data) {
		return jsonl.Part{Bytes: data, Error: "it has no schema id in a prefix or a header"}
	}
	return jsonl.NewPart(data, decoded)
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
func (r *renderer) matches(rec *client.Record, value *jsonl.Part) bool {
	switch {
	case value.Error != "":
		return r.keepsUndecodable
	case value.Bytes == nil:
		return false // a tombstone has no fields
	case value.JSON == nil && !json.Valid(value.Bytes):
		cause := "the value is not JSON"
		if _, _, named := schema.Identify(schema.Value, value.Bytes, r.headers); named {
			cause += "; it names a schema, so give --schema-registry or --value-schema"
			value.Error = cause
		}
		r.report(rec, cause)
		return value.Error != "" && r.keepsUndecodable
	}
	document := partText(value)
	r.compared++
	r.unseen = slices.DeleteFunc(r.unseen, func(f jsonl.Filter) bool { return f.HasField(document) })
	return !slices.ContainsFunc(r.filters, func(f jsonl.Filter) bool { return !f.MatchValid(document) })
}

// report counts an unreadable record, and names it on stderr within the limits.
func (r *renderer) report(rec *client.Record, cause string) {
	r.unreadable++
	reported, known := r.reports[cause]
	if reported == maxReportsOfCause || !known && len(r.reports) == maxReportedCauses {
		return
	}
	r.reports[cause]++
	r.note("%v at offset %d: %s", partitionRef{rec.Topic, rec.Partition}, rec.Offset, cause)
}

// summarize writes to stderr what the output alone does not show.
func (r *renderer) summarize() {
	unnamed := r.unreadable
	for _, reported := range r.reports {
		unnamed -= int64(reported)
	}
	if unnamed > 0 {
		r.note("%s could not be read as JSON; --json without --where shows them all", plural(unnamed, "more record"))
	}
	if r.compared == 0 {
		return
	}
	for _, filter := range r.unseen {
		r.note("--where: no value has the field %s (%s compared)", filter.Field(), plural(r.compared, "record"))
	}
}

func (r *renderer) note(format string, args ...any) {
	reportLine(r.stderr, "troupe: "+printable(fmt.Sprintf(format, args...)))
}
