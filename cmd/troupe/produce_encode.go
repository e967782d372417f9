package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

// recordEncoder encodes keys and values from JSON.
type recordEncoder struct{ key, value partEncoder }

// partEncoder encodes the keys or the values.
type partEncoder struct {
	partFlags

	part     schema.Part
	schemas  schema.Decoder
	inHeader bool
	always   bool // the flags ask to encode this part of every record

	chosen   *schema.Schema // schema that the flags name; nil before the first use
	chosenID schema.ID

	remarks tally
}

// encoder returns the encoder for the flags.
func (f *produceFlags) encoder(cmd *cobra.Command) (*recordEncoder, error) {
	schemas, err := f.schemas.open(cmd)
	if err != nil {
		return nil, err
	}
	e := &recordEncoder{
		key:   partEncoder{partFlags: f.schemas.key, part: schema.Key},
		value: partEncoder{partFlags: f.schemas.value, part: schema.Value},
	}
	for _, p := range []*partEncoder{&e.key, &e.value} {
		local := len(p.files) > 0
		p.schemas, p.inHeader = schemas, f.schemas.inHeader
		p.always = local || p.subject != "" || p.id != 0 || p.message != ""
		switch {
		case cmd.Flags().Changed(p.name+"-schema-id") && p.id <= 0:
			return nil, usagef("--%s-schema-id %d: the ids of schemas begin with 1", p.name, p.id)
		case p.subject != "" && (local || p.id != 0):
			return nil, usagef("--%[1]s-subject excludes --%[1]s-schema and --%[1]s-schema-id", p.name)
		case p.always && !local && schemas.Registry == nil:
			return nil, usagef("the schema of the %ss is missing: give --schema-registry URL or builtin", p.name)
		case local && p.id == 0 && (p.inHeader || schemas.Registry != nil):
			return nil, usagef("a file has no id, and produce registers no schemas: give --%[1]s-schema-id, or leave --%[1]s-schema out", p.name)
		}
	}
	if f.schemas.inHeader && schemas == (schema.Decoder{}) {
		return nil, usagef("--schema-id-in-header needs a schema: give --schema-registry URL or builtin")
	}
	e.value.always = e.value.always || schemas.Registry != nil && !f.json
	return e, nil
}

// encodeText replaces the key and the value with their encoded forms, if the flags ask for that.
func (e *recordEncoder) encodeText(ctx context.Context, r *client.Record) (err error) {
	if e.key.always && r.Key != nil {
		r.Key, err = e.key.encode(ctx, r, r.Key, jsonl.Schema{})
	}
	if err == nil && e.value.always && r.Value != nil {
		r.Value, err = e.value.encode(ctx, r, r.Value, jsonl.Schema{})
	}
	return err
}

// encodeLine gives the record the key and the value of an exported line.
func (e *recordEncoder) encodeLine(ctx context.Context, r *client.Record, line *jsonl.Line) (err error) {
	if r.Key, err = e.key.bytesOf(ctx, r, &line.Key, line.Headers); err == nil {
		r.Value, err = e.value.bytesOf(ctx, r, &line.Value, line.Headers)
	}
	return err
}

// bytesOf returns the bytes for a part of an exported line.
func (e *partEncoder) bytesOf(ctx context.Context, r *client.Record, p *jsonl.Part, headers []record.RecordHeader) ([]byte, error) {
	hasSchemas := e.always || e.schemas.Registry != nil && (e.part == schema.Value || p.Schema.Type != "")
	switch {
	case p.JSON != nil && hasSchemas:
		return e.encode(ctx, r, p.JSON, p.Schema)
	case p.Schema.Type != "":
		return nil, fmt.Errorf("the %[1]s was decoded with a schema: give --schema-registry or --%[1]s-schema to encode it again, "+
			"or export without these flags", e.name)
	case p.JSON != nil:
		return p.JSON, nil
	case !hasSchemas || p.Bytes == nil:
		return p.Bytes, nil
	}
	switch _, _, encoded := schema.Identify(e.part, p.Bytes, headers); {
	case !encoded && e.always && p.Error == "" && utf8.Valid(p.Bytes): // a string is JSON, too
		return e.encode(ctx, r, jsonl.AppendBytes(nil, p.Bytes), p.Schema)
	case !encoded:
		e.remark(ctx, "a string or bytes are not encoded, but written as they are, without a schema id; "+
			"to have a document encoded, write it without quotes around it")
	case e.subject != "" || e.id != 0:
		e.remark(ctx, "bytes that have a schema id are not encoded again, and keep that id; to change it, export with the schema flags")
	}
	return p.Bytes, nil
}

// remark writes a note to stderr, unless an earlier record has caused the same note.
func (e *partEncoder) remark(ctx context.Context, text string) {
	if e.remarks.add(text) == 1 {
		note(ctx, "%s: %s", e.name, text)
	}
}

// encode encodes a document, and sets the record's header for the schema.
func (e *partEncoder) encode(ctx context.Context, r *client.Record, document []byte, exported jsonl.Schema) ([]byte, error) {
	found, id, err := e.find(ctx, r.Topic, exported)
	if err != nil {
		return nil, fmt.Errorf("find the schema of the %s: %w", e.name, err)
	}
	for _, text := range found.Notes() {
		e.remark(ctx, text)
	}
	if (id.Number != 0 || id.GUID != "") && found.IndexesInDoubt() {
		e.remark(ctx, "the index of the message counts the maps before it, but the registered schema may not count them; "+
			"to be sure, use the registry instead of the file")
	}
	id.InHeader = e.inHeader || exported.InHeader
	data := id.AppendPrefix(make([]byte, 0, len(document)))
	if id.InHeader {
		header, err := id.Header(e.part)
		if err != nil {
			return nil, err
		}
		r.Headers = withHeader(r.Headers, client.Header(header))
	}
	if data, err = found.Encode(data, document); err != nil {
		return nil, fmt.Errorf("encode the %s: %w", e.name, err)
	}
	return slices.Clone(data), nil // the producer's limit of memory counts only the length
}

// find returns the schema of a subject or an id in the flags, or else the schema of the exported line. Without both, it
// returns the schema of the file, or the latest one of the topic's subject.
func (e *partEncoder) find(ctx context.Context, topic string, exported jsonl.Schema) (_ *schema.Schema, _ schema.ID, err error) {
	id := schema.ID{Number: exported.ID, GUID: exported.GUID, Message: exported.Message, InHeader: exported.InHeader}
	switch {
	case (id.Number != 0 || id.GUID != "") && e.subject == "" && e.id == 0:
		found, err := e.schemas.Schema(ctx, e.part, id)
		if err == nil && !strings.EqualFold(found.Type(), exported.Type) {
			err = fmt.Errorf("it is %s here, but was %.20q in the export; choose a schema with --%s-subject", found.Type(), exported.Type, e.name)
		}
		return found, id, err
	case e.chosen != nil:
	case e.id != 0 || len(e.files) > 0:
		e.chosen, e.chosenID, err = e.byID(ctx)
	default:
		e.chosen, e.chosenID, err = e.schemas.Registry.BySubject(ctx, cmp.Or(e.subject, topic+"-"+e.name), e.message)
	}
	if err != nil || e.chosen.Type() != "protobuf" || !strings.EqualFold(exported.Type, "protobuf") {
		return e.chosen, e.chosenID, err
	}
	return e.messageAt(ctx, exported.Message)
}

// messageAt returns the message of the chosen schema for an exported line, unless a flag names the message. A line has
// only the position of its message, and another schema may have another message there. So stderr names the result.
func (e *partEncoder) messageAt(ctx context.Context, indexes []int) (*schema.Schema, schema.ID, error) {
	id := e.chosenID
	found, err := e.chosen.WithIndexes(indexes)
	if err != nil {
		return nil, id, fmt.Errorf("%w; choose a message with --%s-message", err, e.name)
	}
	id.Message = found.Indexes()
	name, oneOfSeveral := found.Message()
	switch byPosition := oneOfSeveral && e.message == ""; {
	case len(indexes) == 0 && byPosition:
		e.remark(ctx, fmt.Sprintf("lines that name no message are encoded as %s; --%s-message chooses another", name, e.name))
	case len(indexes) > 0 && (byPosition || !slices.Equal(indexes, id.Message)):
		e.remark(ctx, fmt.Sprintf("lines with the message %v are encoded as %s, which is %v in this schema", indexes, name, id.Message))
	}
	return found, id, nil
}

// byID returns the schema in the file, or else the schema with the id in the flags.
func (e *partEncoder) byID(ctx context.Context) (found *schema.Schema, id schema.ID, err error) {
	id.Number = e.id
	if len(e.files) > 0 {
		found, err = e.schemas.Schema(ctx, e.part, schema.ID{})
	} else if found, err = e.schemas.Registry.ByID(ctx, id); err == nil {
		found, err = found.WithMessage(e.message)
	}
	if err == nil {
		id.Message = found.Indexes()
	}
	return found, id, err
}

// withHeader returns a copy of headers in which the last header with that key has the new value.
func withHeader(headers []client.Header, header client.Header) []client.Header {
	headers = slices.Clone(headers)
	for i := range slices.Backward(headers) {
		if headers[i].Key == header.Key {
			headers[i] = header
			return headers
		}
	}
	return append(headers, header)
}
