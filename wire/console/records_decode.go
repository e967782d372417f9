package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

var (
	errNoRegistry = errors.New("the broker has no setting schema.registry.url or schema.registry.listen")
	errNoBudget   = errors.New("the records before this one have used up the limit of a page: open the whole record")
	errLargeJSON  = errors.New("its JSON is too large for the console: read it with troupe consume")
	schemaTypes   = map[string]string{"avro": "Avro", "protobuf": "Protobuf", "json": "JSON Schema"}
)

// requestWork is the budget of one request for reading and decoding records, in the unit of schema.Decoded.Work. A small
// record can have a huge JSON, so neither the number nor the size of records bounds that work.
const requestWork = 64 << 20

// guessWork is the work of schema.Fields for each byte, which it may read once on each level.
const guessWork = 16

// decoder decodes the keys and values of one request. Its users check the budget between records, so a request exceeds
// the budget by one record at most.
type decoder struct {
	registry     *schema.Registry
	guard        *schemaGuard // nil if the visitor may use all schemas
	budget       int          // work that is left
	maxJSONBytes int          // of one key or value
}

func (c *Console) newDecoder(r *http.Request, maxJSONBytes int) *decoder {
	dec := &decoder{registry: c.config.Registry, budget: requestWork, maxJSONBytes: maxJSONBytes}
	if dec.registry == nil && c.hasSchemas() {
		dec.registry = c.allSchemas
		if !c.isOpen(c.source.View()) {
			dec.guard = &schemaGuard{c.schemasFor(r), map[schemaName]error{}}
		}
	}
	return dec
}

// decode decodes a whole key or value, and appends its JSON to dst. If the data names a schema, the result has JSON or an error.
func (dec *decoder) decode(ctx context.Context, dst []byte, part schema.Part, data []byte, headers []record.RecordHeader) schema.Decoded {
	d := schema.Decoder{Registry: dec.registry, MaxJSONBytes: dec.maxJSONBytes}.Decode(ctx, dst, part, data, headers)
	dec.budget -= d.Work
	// The guard comes second, so that the cache limits the requests for ids that do not exist.
	if dec.guard != nil && (d.Type != "" || schema.IsUnusable(d.Err)) {
		work, err := dec.guard.check(ctx, d.ID)
		if dec.budget -= work; err != nil {
			return schema.Decoded{ID: d.ID, Err: err}
		}
	}
	switch {
	case d.Beginning != nil:
		d.Err = errLargeJSON
	case d.ID != nil && d.JSON == nil && d.Err == nil:
		d.Err = errNoRegistry
	}
	return d
}

// storedBytes returns the size of the key, the value and the headers of a record.
func storedBytes(rec *record.Record) int {
	size := len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// show sets the key and the value of a row as the pages show them, with at most limit bytes each. If a record with a schema
// is shortened, show reads the whole record.
func (dec *decoder) show(ctx context.Context, topics Topics, topic wire.TopicID, row *recordRow, limit int) {
	row.KeyContent, row.ValueContent = newContent(row.Key, int(row.KeyBytes)), newContent(row.Value, int(row.ValueBytes))
	rec := recordOf(&row.BrowsedRecord)
	_, _, keyHasID := schema.Identify(schema.Key, rec.Key, rec.Headers)
	_, _, valueHasID := schema.Identify(schema.Value, rec.Value, rec.Headers)
	if keyHasID || valueHasID || row.MoreHeaders > 0 { // a header that was left out may have the id
		if dec.budget <= 0 {
			row.ValueContent.Problem = problem(errNoBudget)
			return
		}
		whole, err := wholeRecord(ctx, topics, topic, row.Partition, &row.BrowsedRecord)
		if err != nil {
			row.ValueContent.Problem = problem(err)
			return
		}
		rec = whole
		dec.budget -= storedBytes(&rec)
	}
	dec.showPart(ctx, &row.KeyContent, schema.Key, rec.Key, rec.Headers, limit)
	dec.showPart(ctx, &row.ValueContent, schema.Value, rec.Value, rec.Headers, limit)
}

// showPart replaces the bytes in shown by their JSON. If that fails, it adds the cause, and what can be read without a schema.
func (dec *decoder) showPart(ctx context.Context, shown *content, part schema.Part, data []byte, headers []record.RecordHeader, limit int) {
	if len(data) < shown.Bytes {
		return
	}
	d := dec.decode(ctx, nil, part, data, headers)
	if d.Beginning != nil {
		d.JSON, d.Err = d.Beginning, nil
		d.Notes = append(d.Notes, "only the beginning was decoded, so the rest may not fit the schema")
	}
	if d.JSON != nil {
		*shown = jsonContent(d.JSON, limit)
		shown.Kind, shown.Bytes = cmp.Or(schemaTypes[d.Type], d.Type), len(data)
		if len(d.Notes) > 0 {
			shown.Note = problem(errors.New(strings.Join(d.Notes, "; ")))
		}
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
	if guessWork*len(data) > dec.budget {
		return
	}
	dec.budget -= guessWork * len(data)
	if fields, ok := protobufFields(part, data, headers); ok {
		guess := jsonContent(fields, limit)
		if shown.Fields = guess.Full; d.ID != nil && d.Type == "" {
			shown.Short = guess.Short
		}
	}
}

// jsonContent prepares the first limit bytes of JSON for a page.
func jsonContent(text []byte, limit int) content {
	text = escapeControls(text[:min(len(text), limit+utf8.UTFMax)])
	return newContent(text[:min(len(text), limit)], len(text))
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
