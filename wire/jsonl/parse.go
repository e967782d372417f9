package jsonl

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tidwall/gjson"

	"github.com/troupe-mq/troupe/wire/record"
)

// ErrNotRecord is the error for input that does not have the fields of a line.
var ErrNotRecord = errors.New(`not a record in the form {"key": ..., "value": ...}`)

// Parse parses a line. Only the field "value" is required. Unknown fields are an error, because their content would
// be lost. Parse ignores the topic and the offset. The result does not refer to the memory of text.
func Parse(text []byte) (Line, error) {
	if !utf8.Valid(text) {
		return Line{}, errors.New("the text is not UTF-8; save the file as UTF-8")
	}
	if !json.Valid(text) {
		return Line{}, fmt.Errorf("invalid JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
	}
	var topic, partition, offset, timestamp, headers gjson.Result
	var key, value partFields
	err := readFields(gjson.ParseBytes(text), []field{
		{"topic", &topic},
		{"partition", &partition},
		{"offset", &offset},
		{"timestamp_ms", &timestamp},
		{"key", &key.content},
		{"value", &value.content},
		{"headers", &headers},
		{"key_schema", &key.schema},
		{"value_schema", &value.schema},
		{"key_error", &key.cause},
		{"value_error", &value.cause},
	})
	if err != nil {
		return Line{}, fmt.Errorf("%w: %w", ErrNotRecord, err)
	}
	if !value.content.Exists() {
		return Line{}, fmt.Errorf(`%w: "value" is missing (a tombstone has "value": null)`, ErrNotRecord)
	}
	number, err := parseInteger(partition, 32, -1)
	if err != nil {
		return Line{}, fmt.Errorf("partition: %w", err)
	}
	line := Line{Partition: int32(number)}
	if line.Timestamp, err = parseInteger(timestamp, 64, TimestampMissing); err != nil {
		return Line{}, fmt.Errorf("timestamp_ms: %w", err)
	}
	if line.Key, err = key.parse(); err != nil {
		return Line{}, fmt.Errorf("key: %w", err)
	}
	if line.Value, err = value.parse(); err != nil {
		return Line{}, fmt.Errorf("value: %w", err)
	}
	if line.Headers, err = parseHeaders(headers); err != nil {
		return Line{}, fmt.Errorf("headers: %w", err)
	}
	return line, nil
}

// PartitionOf returns the partition of a line, or -1 if it has no valid one. It does not check the rest of the line.
func PartitionOf(text []byte) int32 {
	number, err := parseInteger(gjson.GetBytes(text, "partition"), 32, -1)
	if err != nil {
		return -1
	}
	return int32(number)
}

// field is a field that an object may have, with the place for its value.
type field struct {
	name  string
	value *gjson.Result
}

// readFields stores the values of an object's fields. It rejects unknown and repeated fields.
func readFields(object gjson.Result, fields []field) (err error) {
	if !object.IsObject() {
		return errors.New("an object is required")
	}
	object.ForEach(func(name, value gjson.Result) bool {
		switch i := slices.IndexFunc(fields, func(f field) bool { return f.name == name.Str }); {
		case i < 0:
			err = fmt.Errorf("unknown field %.40q", name.Str)
		case fields[i].value.Exists():
			err = fmt.Errorf("the field %q appears twice", name.Str)
		default:
			*fields[i].value = value
		}
		return err == nil
	})
	return err
}

// parseInteger also accepts 7.0 and "7", which tools for tables write.
func parseInteger(value gjson.Result, bits int, missing int64) (int64, error) {
	if value.Type == gjson.Null {
		return missing, nil
	}
	text := strings.Trim(value.Raw, `"`)
	n, err := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 10, bits)
	if err != nil {
		return 0, fmt.Errorf("%.40q is not an integer of %d bits", text, bits)
	}
	return n, nil
}

// partFields are the fields of a line for the key or for the value.
type partFields struct{ content, schema, cause gjson.Result }

func (f *partFields) parse() (part Part, err error) {
	if f.schema.Type == gjson.Null {
		if part.Bytes, err = parseBytes(f.content); !errors.Is(err, errNotBytes) {
			part.Error = f.cause.Str
			return part, err
		}
	} else {
		var schema Schema
		if json.Unmarshal([]byte(f.schema.Raw), &schema) != nil || schema.Type == "" {
			return part, errors.New(`its schema is not in the form {"type": "avro", "id": 1}`)
		}
		part.Schema = schema
	}
	if !f.content.Exists() {
		return part, errors.New("the line has only its schema")
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, []byte(f.content.Raw))
	part.JSON = compact.Bytes()
	return part, err
}

var errNotBytes = errors.New(`write a string, {"base64": "..."} or null`)

// parseBytes reverses AppendBytes.
func parseBytes(value gjson.Result) ([]byte, error) {
	var encoded gjson.Result
	switch {
	case value.Type == gjson.Null:
		return nil, nil
	case value.Type == gjson.String:
		// The parser turns half of a surrogate pair into U+FFFD.
		n := strings.Count(value.Str, "\ufffd")
		if n > 0 && n > strings.Count(value.Raw, "\ufffd")+strings.Count(strings.ToLower(value.Raw), `\ufffd`) {
			return nil, errors.New(`the string has half of a surrogate pair; write bytes as {"base64": "..."}`)
		}
		return []byte(value.Str), nil
	case readFields(value, []field{{"base64", &encoded}}) != nil || !encoded.Exists():
		return nil, errNotBytes
	case encoded.Type != gjson.String:
		return nil, errors.New("base64 is not a string")
	}
	return base64.StdEncoding.DecodeString(encoded.Str)
}

func parseHeaders(list gjson.Result) (headers []record.RecordHeader, err error) {
	if list.Type == gjson.Null {
		return nil, nil
	}
	if !list.IsArray() {
		return nil, errHeaderForm
	}
	list.ForEach(func(_, object gjson.Result) bool {
		var header record.RecordHeader
		header, err = parseHeader(object)
		headers = append(headers, header)
		return err == nil
	})
	return headers, err
}

var errHeaderForm = errors.New(`write [{"key": "name", "value": "text"}]`)

func parseHeader(object gjson.Result) (record.RecordHeader, error) {
	var key, value gjson.Result
	if readFields(object, []field{{"key", &key}, {"value", &value}}) != nil || key.Type == gjson.Null {
		return record.RecordHeader{}, errHeaderForm
	}
	name, err := parseBytes(key)
	if err != nil {
		return record.RecordHeader{}, err
	}
	content, err := parseBytes(value)
	return record.RecordHeader{Key: string(name), Value: content}, err
}
