// Package schema converts keys and values in Avro, Protobuf and JSON Schema to JSON and back. The schemas come from a
// registry with Confluent's API, or from texts that the caller has read.
//
//	decoder.go     chooses the schema for a key or a value; start here
//	id.go          how a record names its schema
//	registry*.go   requests to the registry, and the cache of their results
//	subjects.go    requests that list, register, check and delete versions; layout.go prints a version
//	avro*.go, protobuf*.go, jsonschema.go   the three types
//	fields.go      Protobuf without a schema
//	source.go      what package definition shares with the decoders
//
// Libraries parse the schemas and encode Protobuf. The decoders write JSON straight from the payload, so a limit on the
// output bounds their time and memory. The libraries miss the goal of 100,000 records per CPU second: for the records of
// BenchmarkDecode, twmb/avro 1.11 reaches 52,000 and dynamicpb with protojson 19,000, against 231,000 and 163,000 here.
// twmb/avro also allocates 62 MiB for 3 kB of nested arrays, and its JSON has the decimal 19.95 as "\u0007\u00cb", reads
// the decimal "1.5" as 32230.93, and refuses times in ISO 8601.
//
// Neither schemas nor payloads are trusted. No function opens a file, or any address but that of the registry.
package schema

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
)

// MaxBytes limits the text of a schema together with all its references.
const MaxBytes = 2 << 20

const (
	maxReferences = 100  // of one schema, including indirect ones
	maxDepth      = 100  // nesting of a value
	maxNameBytes  = 1024 // of a qualified name; parsers repeat the qualifier in each name
)

const (
	typeAvro     = "avro"
	typeProtobuf = "protobuf"
	typeJSON     = "json"
)

// Schema converts between payloads and JSON. It is safe for concurrent use.
type Schema struct {
	kind  string
	codec codec
	named bool // whether the user has chosen the Protobuf message, so that message indexes do not apply
	notes []string
}

type codec interface {
	decode(o output, payload []byte) (output, error)
	encode(dst, json []byte) ([]byte, error)
}

// File is the text of a schema, with its path or with the name by which other schemas refer to it.
type File struct{ Name, Text string }

// Parse returns the schema in the first file, whose name must end in .avsc, .proto or .json. The other files are its
// references. For Protobuf, message is the name of a message, or empty for the first message.
func Parse(message string, files ...File) (*Schema, error) {
	if len(files) == 0 {
		return nil, errors.New("no schema file")
	}
	name := files[0].Name
	kinds := map[string]string{".avsc": typeAvro, ".proto": typeProtobuf, ".json": typeJSON}
	kind := kinds[strings.ToLower(path.Ext(name))]
	if kind == "" {
		return nil, fmt.Errorf("%s: the name must end in .avsc (Avro), .proto (Protobuf) or .json (JSON Schema)", name)
	}
	s, err := compile(kind, files)
	if err == nil {
		s, err = s.WithMessage(message)
	}
	if err == nil && kind == typeJSON {
		_, err = s.codec.(*jsonSchema).compiled()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

// compiling lets one compilation run at a time, because the largest schemas need hundreds of megabytes meanwhile.
var compiling sync.Mutex

func compile(kind string, files []File) (_ *Schema, err error) {
	defer guard(&err)
	if err := checkSize(files); err != nil {
		return nil, err
	}
	compiling.Lock()
	defer compiling.Unlock()
	var c codec
	var notes []string
	switch kind {
	case typeAvro:
		c, notes, err = compileAvro(files)
	case typeProtobuf:
		c, err = compileProtobuf(files)
	default:
		c = newJSONSchema(files)
	}
	if err != nil {
		return nil, err
	}
	return &Schema{kind: kind, codec: c, notes: slices.Clip(notes)}, nil
}

func checkSize(files []File) error {
	if len(files) > 1+maxReferences {
		return fmt.Errorf("the schema has more than %d references", maxReferences)
	}
	if sizeOf(files) > MaxBytes {
		return fmt.Errorf("the schema and its references have more than %d bytes", MaxBytes)
	}
	return nil
}

func sizeOf(files []File) (size int) {
	for _, file := range files {
		size += len(file.Name) + len(file.Text)
	}
	return size
}

// findFile returns the file with the given name, or else the file whose path shares the most trailing elements with it.
// For example, the import "common/money.proto" finds "/home/ada/money.proto".
func findFile(files []File, name string) (found File, ok bool) {
	separator := func(r rune) bool { return r == '/' || r == '\\' }
	want, best := strings.FieldsFunc(name, separator), 0
	for _, file := range files {
		if file.Name == name {
			return file, true
		}
		have, shared := strings.FieldsFunc(file.Name, separator), 0
		for shared < min(len(have), len(want)) && have[len(have)-1-shared] == want[len(want)-1-shared] {
			shared++
		}
		if shared > best || shared == best && len(file.Name) < len(found.Name) {
			found, best = file, shared
		}
	}
	return found, best > 0
}

// Type returns "avro", "protobuf" or "json".
func (s *Schema) Type() string { return s.kind }

// Notes returns sentences about parts of the schema that are ignored, although its author hardly meant that.
func (s *Schema) Notes() []string { return s.notes }

// Decode appends the payload as compact JSON to dst. The payload has neither a prefix nor message indexes. After an
// error, the result is nil.
func (s *Schema) Decode(dst, payload []byte) ([]byte, error) {
	result := s.decode(dst, payload, 0)
	return result.JSON, result.Err
}

// decode stops after about maxBytes of JSON, unless maxBytes is 0.
func (s *Schema) decode(dst, payload []byte, maxBytes int) (result Decoded) {
	defer guard(&result.Err)
	o := newOutput(dst, payload)
	if maxBytes > 0 {
		o.cutAt = len(dst) + maxBytes
	}
	o, result.Err = s.codec.decode(o, payload)
	result.Type, result.Notes, result.Work = s.kind, s.notes, len(o.out)-len(dst)+o.effort
	if o.note != "" {
		result.Notes = append(result.Notes, o.note)
	}
	if o.cut {
		result.Beginning = o.out[:o.cutAt]
	} else if result.Err == nil {
		result.JSON = o.out
	}
	return result
}

// Encode appends the payload for a JSON value to dst. The result is nil only after an error, so that an empty payload
// does not become a tombstone.
func (s *Schema) Encode(dst, json []byte) (_ []byte, err error) {
	defer guard(&err)
	if dst == nil {
		dst = []byte{}
	}
	if dst, err = s.codec.encode(dst, json); err != nil {
		return nil, err
	}
	return dst, nil
}
