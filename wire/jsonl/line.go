// Package jsonl writes and reads records as lines of JSON, and filters JSON by a field. "troupe consume --json" and the
// console write such lines, and "troupe produce --json" reads them:
//
//	{"topic":"t","partition":0,"offset":7,"timestamp_ms":5,"key":null,"value":{"base64":"/wA="},"headers":[{"key":"a","value":"1"}]}
//
// Bytes are a string if they are UTF-8, and otherwise an object with the field base64. So a line keeps every byte. A
// value that a schema has decoded is any JSON, and has value_schema beside it. A value that could not be decoded is
// bytes, and has value_error beside it. The same holds for the key.
package jsonl

import (
	"encoding/base64"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema"
)

// Line is a record with its position.
type Line struct {
	Topic      string
	Partition  int32 // -1 if a parsed line has none
	Offset     int64
	Timestamp  int64 // milliseconds since 1970, record.NoTimestamp, or TimestampMissing
	Key, Value Part
	Headers    []record.RecordHeader
}

// TimestampMissing is the timestamp of a parsed line without timestamp_ms.
const TimestampMissing = math.MinInt64

// Part is the key or the value of a record.
type Part struct {
	Bytes  []byte // nil for null
	JSON   []byte // decoded form, without line breaks; if it is not nil, the line has it instead of Bytes
	Schema Schema // schema of JSON; without a Type if there is none
	Error  string // reason why Bytes could not be decoded
}

// NewPart returns the part for the bytes of a key or a value, and the result of decoding them.
func NewPart(data []byte, decoded schema.Decoded) Part {
	if decoded.Err != nil {
		return Part{Bytes: data, Error: decoded.Err.Error()}
	}
	part := Part{Bytes: data, JSON: decoded.JSON, Schema: Schema{Type: decoded.Type}}
	if id := decoded.ID; id != nil {
		part.Schema = Schema{Type: decoded.Type, ID: id.Number, GUID: id.GUID, Message: id.Message, InHeader: id.InHeader}
	}
	return part
}

// Schema says which schema has decoded a part, and how the record names that schema.
type Schema struct {
	Type     string `json:"type"`
	ID       int32  `json:"id"`
	GUID     string `json:"guid"`
	Message  []int  `json:"message"` // position of a Protobuf message in its file
	InHeader bool   `json:"in_header"`
}

// Append appends the line and a line feed to dst.
func (l *Line) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, `{"topic":`...), []byte(l.Topic))
	dst = strconv.AppendInt(append(dst, `,"partition":`...), int64(l.Partition), 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), l.Offset, 10)
	dst = strconv.AppendInt(append(dst, `,"timestamp_ms":`...), l.Timestamp, 10)
	dst = l.Key.append(dst, `,"key`)
	dst = l.Value.append(dst, `,"value`)
	dst = append(dst, `,"headers":[`...)
	for i, header := range l.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendBytes(append(dst, `{"key":`...), []byte(header.Key))
		dst = AppendBytes(append(dst, `,"value":`...), header.Value)
		dst = append(dst, '}')
	}
	return append(dst, "]}\n"...)
}

// append appends the fields of a part. Each of them begins with prefix.
func (p *Part) append(dst []byte, prefix string) []byte {
	dst = append(append(dst, prefix...), `":`...)
	if p.JSON != nil {
		dst = append(append(dst, p.JSON...), prefix...)
		return p.Schema.append(append(dst, `_schema":`...))
	}
	dst = AppendBytes(dst, p.Bytes)
	if p.Error != "" {
		dst = appendString(append(append(dst, prefix...), `_error":`...), []byte(p.Error))
	}
	return dst
}

func (s *Schema) append(dst []byte) []byte {
	dst = appendString(append(dst, `{"type":`...), []byte(s.Type))
	if s.ID != 0 {
		dst = strconv.AppendInt(append(dst, `,"id":`...), int64(s.ID), 10)
	}
	if s.GUID != "" {
		dst = appendString(append(dst, `,"guid":`...), []byte(s.GUID))
	}
	if len(s.Message) > 0 {
		dst = append(dst, `,"message":[`...)
		for _, index := range s.Message {
			dst = append(strconv.AppendInt(dst, int64(index), 10), ',')
		}
		dst[len(dst)-1] = ']'
	}
	if s.InHeader {
		dst = append(dst, `,"in_header":true`...)
	}
	return append(dst, '}')
}

// AppendBytes appends the JSON for bytes: null for nil, a string for UTF-8, and otherwise {"base64":"..."}.
func AppendBytes(dst, b []byte) []byte {
	switch {
	case b == nil:
		return append(dst, "null"...)
	case utf8.Valid(b):
		return appendString(dst, b)
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `{"base64":"`...), b), `"}`...)
}

// shortEscapes has the letter after the backslash for the characters that have one.
var shortEscapes = [utf8.RuneSelf]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendString appends the same string as encoding/json does without HTML escapes, but does not allocate.
func appendString(dst, text []byte) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for len(text) > 0 {
		plain := 0
		for plain < len(text) && text[plain] >= ' ' && text[plain] < utf8.RuneSelf && shortEscapes[text[plain]] == 0 {
			plain++
		}
		if dst, text = append(dst, text[:plain]...), text[plain:]; len(text) == 0 {
			break
		}
		r, size := utf8.DecodeRune(text)
		switch {
		case r < utf8.RuneSelf && shortEscapes[r] != 0:
			dst = append(dst, '\\', shortEscapes[r])
		case size == 1, r == '\u2028', r == '\u2029':
			dst = append(dst, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
		default:
			dst = append(dst, text[:size]...)
		}
		text = text[size:]
	}
	return append(dst, '"')
}
