package schema

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire/record"
)

// Part is the key or the value of a record.
type Part int

// The parts of a record that can have a schema.
const (
	Key Part = iota
	Value
)

// String returns "key" or "value".
func (p Part) String() string {
	if p == Key {
		return "key"
	}
	return "value"
}

// HeaderKey returns the key of the header in which Confluent's serializers name the schema of the part.
func (p Part) HeaderKey() string {
	if p == Key {
		return "__key_schema_id"
	}
	return "__value_schema_id"
}

// An encoded id is one of these bytes, then the number or the GUID, and for Protobuf the message indexes.
const (
	magicNumber = 0
	magicGUID   = 1

	numberBytes = 4
	guidBytes   = 16
)

// ID is how a record names its schema.
type ID struct {
	Number   int32  `json:"id,omitempty"`
	GUID     string `json:"guid,omitempty"`
	Message  []int  `json:"message,omitempty"`   // Protobuf: index of the message in its file, then in each outer message
	InHeader bool   `json:"in_header,omitempty"` // whether the id is in a header instead of a prefix
}

// String returns the number, or else the GUID.
func (id ID) String() string {
	if id.Number == 0 && id.GUID != "" {
		return id.GUID
	}
	return strconv.Itoa(int(id.Number))
}

// Identify returns the id in the headers or else in the prefix of data, and the data without the prefix. A prefix does
// not show the type of its schema, so a payload in Protobuf then still begins with its [MessageIndexes].
func Identify(part Part, data []byte, headers []record.RecordHeader) (id ID, payload []byte, ok bool) {
	if data == nil {
		return ID{}, nil, false
	}
	for _, header := range slices.Backward(headers) {
		if header.Key == part.HeaderKey() {
			if id, ok := parseHeader(header.Value); ok {
				return id, data, true
			}
			break
		}
	}
	return cutNumber(data)
}

func cutNumber(data []byte) (id ID, rest []byte, ok bool) {
	if len(data) > numberBytes && data[0] == magicNumber {
		if number := int32(binary.BigEndian.Uint32(data[1:])); number > 0 {
			return ID{Number: number}, data[1+numberBytes:], true
		}
	}
	return ID{}, data, false
}

func parseHeader(value []byte) (ID, bool) {
	id, rest, ok := cutNumber(value)
	if len(value) > guidBytes && value[0] == magicGUID {
		id.GUID, rest, ok = formatUUID(value[1:1+guidBytes]), value[1+guidBytes:], true
	}
	if ok && len(rest) > 0 {
		id.Message, rest, ok = MessageIndexes(rest)
	}
	id.InHeader = true
	return id, ok && len(rest) == 0
}

// MessageIndexes splits what follows the id of a Protobuf schema into the indexes and the message.
func MessageIndexes(payload []byte) (indexes []int, rest []byte, ok bool) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 || count > maxDepth {
		return nil, payload, false
	}
	indexes, rest = make([]int, max(count, 1)), payload[n:] // a count of 0 is short for the first message
	for i := range count {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index > MaxBytes {
			return nil, payload, false
		}
		indexes[i], rest = int(index), rest[n:]
	}
	return indexes, rest, true
}

// AppendPrefix appends the bytes that precede the payload. There are none for the zero ID and for an ID in a header.
func (id ID) AppendPrefix(dst []byte) []byte {
	if id.InHeader || id.Number == 0 {
		return dst
	}
	return id.appendIndexes(binary.BigEndian.AppendUint32(append(dst, magicNumber), uint32(id.Number)))
}

// Header returns the header that names the schema by its GUID, or by its number if there is no GUID.
func (id ID) Header(part Part) (record.RecordHeader, error) {
	if id.GUID == "" && id.Number > 0 {
		id.InHeader = false
		return record.RecordHeader{Key: part.HeaderKey(), Value: id.AppendPrefix(nil)}, nil
	}
	guid, err := parseUUID(id.GUID)
	if err != nil {
		return record.RecordHeader{}, err
	}
	return record.RecordHeader{Key: part.HeaderKey(), Value: id.appendIndexes(append([]byte{magicGUID}, guid...))}, nil
}

func (id ID) appendIndexes(dst []byte) []byte {
	switch {
	case len(id.Message) == 0:
		return dst
	case len(id.Message) == 1 && id.Message[0] == 0:
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(id.Message)))
	for _, index := range id.Message {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}

func formatUUID(uuid []byte) string {
	text := hex.EncodeToString(uuid)
	return text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]
}

func parseUUID(text string) ([]byte, error) {
	uuid, err := hex.DecodeString(strings.Replace(text, "-", "", 4))
	if err != nil || len(uuid) != guidBytes {
		return nil, fmt.Errorf("%.40q is not a UUID of 32 hexadecimal digits", text)
	}
	return uuid, nil
}
