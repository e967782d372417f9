// Package definition answers what a registry needs to know about a schema: whether it is valid, how it is printed,
// whether it is the same as another schema, and whether it is compatible with another schema.
//
//	definition.go   the API and the limits; start here
//	check.go        the findings of a compatibility check, and the bound on its work
//	tree.go         JSON that keeps the order of its members
//	avro*.go        Avro, with the print and the verdicts of Apache Avro for Java
//	protobuf*.go    Protobuf, as text and as descriptor
//	json*.go        JSON Schema
//
// Schemas are not trusted. No function opens a file or an address, takes a global lock, or panics.
package definition

import (
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/wire/schema"
)

// The formats, with the names that they have in the registry's API.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

// The limits of a schema.
const (
	MaxBytes      = 512 << 10       // of the text of a new schema
	MaxTotalBytes = schema.MaxBytes // of a text together with all its references
	MaxReferences = 100             // of a new schema, including indirect ones
	MaxDepth      = 200             // nesting of JSON objects and arrays
)

// ErrTooLarge is wrapped by each refusal for size or depth.
var ErrTooLarge = errors.New("the schema is too large")

// File is a referenced schema, with the name by which other schemas refer to it.
type File struct{ Name, Text string }

// Definition is a parsed schema. It is immutable, and safe for concurrent use.
type Definition struct {
	format string
	form   form
}

// form is a schema in one of the formats.
type form interface {
	text() string
	normalized() string
	recordName(indexes []int32) string
	// check adds the reasons why this schema cannot read the data of the writer, which has the same format.
	check(writer form, found *findings)
}

// Parse parses a new schema. The references are all direct and indirect ones, each once, and each after its own
// references. A Protobuf text may be a FileDescriptorProto in base64.
func Parse(format, text string, references []File) (*Definition, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrTooLarge, len(text), MaxBytes)
	}
	if len(references) > MaxReferences {
		return nil, fmt.Errorf("%w: it has %d references, and the limit is %d", ErrTooLarge, len(references), MaxReferences)
	}
	d, err := parse(format, text, references, true)
	if err != nil {
		return nil, err
	}
	if err := CheckPrint(d.Text(), references); err != nil {
		return nil, err
	}
	return d, nil
}

// CheckPrint returns an error if the Text of a new schema is too large. A registry stores this print, and clients send it back. It can be
// longer than the parsed text.
func CheckPrint(text string, references []File) error {
	if size := len(text); size > MaxBytes || size+sizeOf(references) > MaxTotalBytes {
		return fmt.Errorf("%w: it has %d bytes when printed, and the limit is %d, or %d with its references",
			ErrTooLarge, size, MaxBytes, MaxTotalBytes)
	}
	return nil
}

// ParseStored is like Parse, but also accepts what older registries hold, such as invalid defaults and names. Only
// MaxTotalBytes limits the size.
func ParseStored(format, text string, references []File) (*Definition, error) {
	return parse(format, text, references, false)
}

func parse(format, text string, references []File, strict bool) (_ *Definition, err error) {
	if size := len(text) + sizeOf(references); size > MaxTotalBytes {
		return nil, fmt.Errorf("%w: it has %d bytes with its references, and the limit is %d", ErrTooLarge, size, MaxTotalBytes)
	}
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errPanic, cause)
		}
	}()
	d := &Definition{format: format}
	switch format {
	case Avro:
		d.form, err = parseAvro(text, references, strict)
	case Protobuf:
		d.form, err = parseProtobuf(text, references, strict)
	case JSON:
		d.form, err = parseJSON(text, references, strict)
	default:
		err = fmt.Errorf("unknown schema type %q: use %s, %s or %s", format, Avro, Protobuf, JSON)
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

var errPanic = errors.New("internal error")

func sizeOf(files []File) (size int) {
	for _, file := range files {
		size += len(file.Name) + len(file.Text)
	}
	return size
}

// Text returns the schema as a registry stores it: parsed and printed again, and for Protobuf always as a .proto file.
func (d *Definition) Text() string { return d.form.text() }

// Normalized is like Text, but also sorts what has no order and qualifies names. Schemas with the same meaning have
// the same result, which can exceed MaxBytes. Message indexes are part of the meaning. So a text differs from protoc's
// descriptor of it if a nested message follows a map.
func (d *Definition) Normalized() string { return d.form.normalized() }

// Loose is like Normalized, but equal for more spellings, and only for comparing. An Avro schema has its references written out. A JSON Schema
// has one spelling for each number, since Karapace stores 0.00001 as 1e-05.
func (d *Definition) Loose() string {
	if f, ok := d.form.(interface{ loose() string }); ok {
		return f.loose()
	}
	return d.Normalized()
}

// Serialized returns a Protobuf schema as a FileDescriptorProto in base64, and the Text of any other schema.
func (d *Definition) Serialized() string {
	if file, ok := d.form.(*protoFile); ok {
		return file.serialized()
	}
	return d.Text()
}

// RecordName returns the name that RecordNameStrategy uses, or "" if the schema has none: the full name of an Avro type,
// the title of a JSON Schema, or the full name of the Protobuf message at the indexes. No indexes mean the first message.
func (d *Definition) RecordName(indexes []int32) string { return d.form.recordName(indexes) }
