package catalog

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// Record is a record of _schemas. A nil value removes the key for good. storage/FORMAT.md lists the records.
type Record struct{ Key, Value []byte }

// content returns the value, or nil for a deletion. Karapace deletes with an empty value, and its restores with the text null. It also reads
// an object without fields as a deletion.
func (r Record) content() []byte {
	switch string(bytes.TrimSpace(r.Value)) {
	case "", "null", "{}":
		return nil
	}
	return r.Value
}

// The types of keys.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyNoop          = "NOOP" // other registries skip this type, so Troupe keeps its notes about ids under it
)

// key has its fields in Confluent's order, because compaction compares the bytes.
type key struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Version int32   `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

func subjectKey(keyType, subject string) key {
	if subject == "" {
		return key{Type: keyType}
	}
	return key{Type: keyType, Subject: &subject}
}

type schemaValue struct {
	Subject    string                 `json:"subject"`
	Version    int32                  `json:"version"`
	ID         int32                  `json:"id"`
	GUID       string                 `json:"guid,omitempty"`
	MD5        []byte                 `json:"md5,omitempty"`
	Format     string                 `json:"schemaType,omitempty"`
	References []wire.SchemaReference `json:"references,omitempty"`
	Metadata   json.RawMessage        `json:"metadata,omitempty"`
	RuleSet    json.RawMessage        `json:"ruleSet,omitempty"`
	Text       string                 `json:"schema"`
	Deleted    bool                   `json:"deleted"`
}

type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"` // last soft-deleted version
}

type modeValue struct {
	Mode Mode `json:"mode"`
}

func (v *Version) record() Record {
	value := schemaValue{
		Subject: v.Subject, Version: v.Number, ID: v.ID, References: v.References, Metadata: v.Metadata, RuleSet: v.RuleSet,
		Text: v.Text, Deleted: v.Deleted,
	}
	if v.Format != definition.Avro {
		value.Format = v.Format
	}
	if v.GUID != guidOf(v.SchemaText) {
		value.MD5 = v.GUID[:]
	}
	return put(v.entry().key(), value)
}

func (v *schemaValue) schema() *Schema {
	text := wire.SchemaText{Format: cmp.Or(v.Format, definition.Avro), Text: v.Text, References: v.References}
	s := &Schema{SchemaText: text, ID: v.ID, Metadata: notNull(v.Metadata), RuleSet: notNull(v.RuleSet), content: digestOf(text), words: wordsOf(text)}
	stored, ok := ParseGUID(v.GUID)
	switch {
	case ok:
		s.GUID = stored
	case len(v.MD5) == len(s.GUID):
		s.GUID = GUID(v.MD5)
	default:
		s.GUID = guidOf(text)
	}
	return s
}

// ParseGUID reads a UUID.
func ParseGUID(text string) (GUID, bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(GUID{}) {
		return GUID{}, false
	}
	return GUID(b), true
}

func notNull(value json.RawMessage) json.RawMessage {
	if string(value) == "null" {
		return nil
	}
	return value
}

func put(k key, value any) Record { return Record{Key: marshal(k), Value: marshal(value)} }

// marshal leaves <, > and & as they are, like Confluent's registry.
func marshal(value any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic("catalog: cannot encode a record: " + err.Error())
	}
	return bytes.TrimSpace(b.Bytes())
}
