package schema

import (
	"context"
	"errors"

	"github.com/troupe-mq/troupe/wire/record"
)

// Decoder decodes keys and values. All fields are optional. A local schema takes precedence over the registry, and
// reads data with and without an id.
type Decoder struct {
	Registry   *Registry
	Key, Value *Schema
}

// Decoded is the result for a key or a value. It is zero for null, and for data with neither an id nor a local schema.
type Decoded struct {
	JSON []byte // dst with the JSON appended; nil unless the data was decoded
	ID   *ID    // nil if the record names no schema
	Type string // type of the schema, if it was found
	Err  error  // why the data was not decoded; nil if the Decoder has no source of schemas for the part
}

// Decode appends a key or a value as JSON to dst.
func (d Decoder) Decode(ctx context.Context, dst []byte, part Part, data []byte, headers []record.RecordHeader) Decoded {
	var result Decoded
	id, payload, identified := Identify(part, data, headers)
	if identified {
		result = d.decodeIdentified(ctx, dst, part, id, payload)
	}
	local := d.local(part)
	if local == nil || data == nil || result.JSON != nil || id.InHeader {
		return result
	}
	// Avro without a prefix can begin with a zero by chance.
	json, err := local.Decode(dst, data)
	if err != nil && identified {
		return result
	}
	return Decoded{JSON: json, Type: local.kind, Err: err}
}

func (d Decoder) decodeIdentified(ctx context.Context, dst []byte, part Part, id ID, payload []byte) Decoded {
	result := Decoded{ID: &id}
	s := d.local(part)
	if s == nil && d.Registry != nil {
		s, result.Err = d.Registry.lookup(ctx, part, id)
	}
	if s == nil {
		return result
	}
	result.Type = s.kind
	if s.kind == typeProtobuf && !id.InHeader {
		var ok bool
		if id.Message, payload, ok = MessageIndexes(payload); !ok {
			result.Err = errors.New("the message indexes after the schema id are not valid")
			return result
		}
	}
	if s, result.Err = s.withIndexes(id.Message); result.Err == nil {
		result.JSON, result.Err = s.Decode(dst, payload)
	}
	return result
}

// Schema returns the schema that Decode uses for a part with the given id, to encode the part again. The zero ID stands
// for a part that names no schema.
func (d Decoder) Schema(ctx context.Context, part Part, id ID) (s *Schema, err error) {
	switch local := d.local(part); {
	case id.Number < 0 || id.Number == 0 && id.GUID != "" && !id.InHeader:
		err = errors.New("the schema id must be a positive number, or a GUID in a header")
	case local != nil:
		s, err = local.withIndexes(id.Message)
	case id.Number == 0 && id.GUID == "":
		err = errors.New("the record has no schema id, so it needs a schema file")
	case d.Registry == nil:
		err = errors.New("the record needs a schema registry or a schema file")
	default:
		s, err = d.Registry.ByID(ctx, id)
	}
	if err == nil && s.kind == typeProtobuf && id.Number > 0 && !id.InHeader && len(id.Message) == 0 {
		return nil, errors.New(`the id of a Protobuf schema needs message indexes, such as "message": [0]`)
	}
	return s, err
}

func (d Decoder) local(part Part) *Schema {
	if part == Key {
		return d.Key
	}
	return d.Value
}
