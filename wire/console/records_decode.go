package console

import (
	"cmp"
	"context"
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

var (
	errNoRegistry = errors.New("the broker has no setting schema.registry.url")
	schemaTypes   = map[string]string{"avro": "Avro", "protobuf": "Protobuf", "json": "JSON Schema"}
)

// decode decodes a whole key or value, and appends its JSON to dst. If the data names a schema, the result has JSON or an error.
func (c *Console) decode(ctx context.Context, dst []byte, part schema.Part, data []byte, headers []record.RecordHeader) schema.Decoded {
	d := schema.Decoder{Registry: c.config.Registry}.Decode(ctx, dst, part, data, headers)
	if d.ID != nil && d.JSON == nil && d.Err == nil {
		d.Err = errNoRegistry
	}
	return d
}

// show sets the key and the value of a row as the pages show them, with at most limit bytes each. If a record with a schema
// is shortened, show reads the whole record.
func (c *Console) show(ctx context.Context, topics Topics, topic wire.TopicID, row *recordRow, limit int) {
	row.KeyContent, row.ValueContent = newContent(row.Key, int(row.KeyBytes)), newContent(row.Value, int(row.ValueBytes))
	rec := recordOf(&row.BrowsedRecord)
	_, _, keyHasID := schema.Identify(schema.Key, rec.Key, rec.Headers)
	_, _, valueHasID := schema.Identify(schema.Value, rec.Value, rec.Headers)
	if keyHasID || valueHasID || row.MoreHeaders > 0 { // a header that was left out may have the id
		whole, err := wholeRecord(ctx, topics, topic, row.Partition, &row.BrowsedRecord)
		if err != nil {
			row.ValueContent.Problem = problem(err)
			return
		}
		rec = whole
	}
	c.showPart(ctx, &row.KeyContent, schema.Key, rec.Key, rec.Headers, limit)
	c.showPart(ctx, &row.ValueContent, schema.Value, rec.Value, rec.Headers, limit)
}

// showPart replaces the bytes in shown by their JSON. If that fails, it adds the cause, and what can be read without a schema.
func (c *Console) showPart(ctx context.Context, shown *content, part schema.Part, data []byte, headers []record.RecordHeader, limit int) {
	if len(data) < shown.Bytes {
		return
	}
	asContent := func(text []byte) content { return newContent(text[:min(len(text), limit)], len(text)) }
	d := c.decode(ctx, nil, part, data, headers)
	if d.JSON != nil {
		*shown = asContent(escapeControls(d.JSON))
		shown.Kind, shown.Bytes = cmp.Or(schemaTypes[d.Type], d.Type), len(data)
	}
	if d.ID != nil {
		shown.Schema = d.ID.String()
	}
	if d.Err != nil {
		shown.Problem = problem(d.Err)
	}
	if d.JSON != nil || d.Type != "" && d.Type != "protobuf" || d.ID == nil && shown.Kind != "binary" {
		return
	}
	if fields, ok := protobufFields(part, data, headers); ok {
		guess := asContent(escapeControls(fields))
		if shown.Fields = guess.Full; d.ID != nil && d.Type == "" {
			shown.Short = guess.Short
		}
	}
}

// protobufFields returns JSON with the field numbers of a key or a value, if it has the form of Protobuf.
func protobufFields(part schema.Part, data []byte, headers []record.RecordHeader) ([]byte, bool) {
	if id, payload, ok := schema.Identify(part, data, headers); ok && !id.InHeader {
		if _, data, ok = schema.MessageIndexes(payload); !ok {
			return nil, false
		}
	}
	if len(data) == 0 {
		return nil, false
	}
	return schema.Fields(data)
}
