package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire/record"
)

// Decoder decodes keys and values. All fields are optional. A local schema takes precedence over the registry.
type Decoder struct {
	Registry   *Registry
	Key, Value *Schema

	KeyPrefix, ValuePrefix Prefix // only for the local schemas
	MaxJSONBytes           int    // size of JSON after which Decode may stop with an error; 0 for no such limit
}

// Prefix says whether data begins with a schema id. Avro without an id can look as if it had one.
type Prefix int

// The choices for data without an id in a header.
const (
	PrefixAuto Prefix = iota // the reading that fits; see Decoded.Ambiguous
	PrefixPresent
	PrefixAbsent
)

// Decoded is the result for a key or a value. It is zero for null, and for data with neither an id nor a local schema.
type Decoded struct {
	JSON []byte // dst with the JSON appended; nil unless the data was decoded
	ID   *ID    // nil if the record names no schema
	Type string // type of the schema, if it was found
	Err  error  // why the data was not decoded; nil if the Decoder has no source of schemas for the part

	Notes     []string // sentences that the reader of JSON must see
	Ambiguous bool     // whether the data fits the schema with and without a prefix; ID shows which reading JSON is
	Beginning []byte   // dst with MaxJSONBytes of JSON appended, if that limit is the cause of Err
	Work      int      // cost of the call; the unit is about the time for writing one byte of JSON
}

const (
	// maxLikelyID decides between two readings. Registries count from 1, while most ids that arise by chance are larger.
	maxLikelyID = 1<<24 - 1
	// compileWork is the Work for each byte of a schema that was not cached. It is below the real cost, so that even
	// the largest schema leaves a caller some of its budget.
	compileWork = 16
)

// Decode appends a key or a value as JSON to dst.
func (d Decoder) Decode(ctx context.Context, dst []byte, part Part, data []byte, headers []record.RecordHeader) Decoded {
	id, payload, identified := Identify(part, data, headers)
	switch local, prefix := d.local(part); {
	case data == nil, local == nil && !identified:
		return Decoded{}
	case local == nil && d.Registry == nil:
		return Decoded{ID: new(id)}
	case local == nil:
		s, compiledBytes, err := d.Registry.lookup(ctx, part, id)
		if err != nil {
			return Decoded{ID: new(id), Err: err, Work: compileWork * compiledBytes}
		}
		result := d.decodeIdentified(dst, s, id, payload)
		result.Work += compileWork * compiledBytes
		return result
	case !identified && prefix == PrefixPresent:
		return Decoded{Type: local.kind, Err: errors.New("it does not begin with a schema id")}
	case !identified, prefix == PrefixAbsent && !id.InHeader:
		return local.decode(dst, data, d.MaxJSONBytes)
	case id.InHeader, prefix == PrefixPresent, local.kind != typeAvro: // only Avro can begin with a zero
		return d.decodeIdentified(dst, local, id, payload)
	default:
		return chooseReading(d.decodeIdentified(dst, local, id, payload), local.decode(slices.Clip(dst), data, d.MaxJSONBytes))
	}
}

// chooseReading returns the reading that fits, or else the more likely one.
func chooseReading(prefixed, bare Decoded) Decoded {
	chosen := prefixed
	if bare.Err == nil && (prefixed.Err != nil || prefixed.ID.Number > maxLikelyID) {
		chosen = bare
	}
	chosen.Ambiguous, chosen.Work = prefixed.Err == nil && bare.Err == nil, prefixed.Work+bare.Work
	return chosen
}

func (d Decoder) decodeIdentified(dst []byte, s *Schema, id ID, payload []byte) Decoded {
	if s.kind == typeProtobuf && !id.InHeader {
		var ok bool
		if id.Message, payload, ok = MessageIndexes(payload); !ok {
			return Decoded{ID: &id, Type: s.kind, Err: errors.New("the message indexes after the schema id are not valid")}
		}
	}
	message, err := s.WithIndexes(id.Message)
	if err != nil {
		return Decoded{ID: &id, Type: s.kind, Err: err}
	}
	result := message.decode(dst, payload, d.MaxJSONBytes)
	result.ID = &id
	if s.named && len(id.Message) > 0 && !slices.Equal(id.Message, s.Indexes()) {
		name, _ := s.Message()
		result.Notes = append(result.Notes, fmt.Sprintf("it names the message %v, but is read as %s, which is %v in the file", id.Message, name, s.Indexes()))
	}
	if !s.named && message.IndexesInDoubt() {
		name, _ := message.Message()
		result.Notes = append(result.Notes, fmt.Sprintf("it is read as %s, but means a later message if its producer did not count maps: "+
			"use the registry instead of the file, or name the message", name))
	}
	return result
}

// Schema returns the schema that Decode uses for a part with the given id, to encode the part again. The zero ID stands
// for a part that names no schema.
func (d Decoder) Schema(ctx context.Context, part Part, id ID) (s *Schema, err error) {
	switch local, _ := d.local(part); {
	case id.Number < 0 || id.Number == 0 && id.GUID != "" && !id.InHeader:
		err = errors.New("the schema id must be a positive number, or a GUID in a header")
	case local != nil:
		s, err = local.WithIndexes(id.Message)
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

func (d Decoder) local(part Part) (*Schema, Prefix) {
	if part == Key {
		return d.Key, d.KeyPrefix
	}
	return d.Value, d.ValuePrefix
}
