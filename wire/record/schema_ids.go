package record

import (
	"encoding/binary"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Confluent's serializers name the schema of a key or value in one of these headers, or else in a prefix of the data.
const (
	keySchemaHeader   = "__key_schema_id"
	valueSchemaHeader = "__value_schema_id"
)

// An encoded id is a magic byte, and then a number or a GUID. Only a header can have a GUID.
const (
	magicNumber, numberIDBytes = 0, 1 + 4
	magicGUID, guidIDBytes     = 1, 1 + 16
)

// Subjects says which schemas the subjects of a registry have. Its methods never wait for a disk or the network.
type Subjects interface {
	HasID(subject string, id int32) bool
	HasGUID(subject string, guid [16]byte) bool
}

// idWalk checks that the records of a batch name schemas of their topic's subjects. It is separate from walk, so that other topics do not
// pay for it.
type idWalk struct {
	topic        string
	keys, values bool     // the parts to check
	subjects     Subjects // nil if no schema is known

	faults []RecordError // at most maxFaults
	missed bool          // a record has an id that the subjects lack
}

// idPart is the state of an idWalk for the keys or for the values.
type idPart struct {
	name, header string
	subject      string // "" until the first lookup
	accepted     []byte // the last encoded id that was found; most batches have only one
}

// records checks b, which walk.records has accepted.
func (w *idWalk) records(b []byte) error {
	keys, values := idPart{name: "key", header: keySchemaHeader}, idPart{name: "value", header: valueSchemaHeader}
	for n, at := int32(0), 0; at < len(b) && len(w.faults) < maxFaults; n++ {
		size, start := validVarint(b, at)
		at = start + size
		keyBytes, keyAt := validVarint(b, skipVarint(b, skipVarint(b, start+1))) // after attributes, timestamp and offset
		valueBytes, valueAt := validVarint(b, keyAt+max(keyBytes, 0))
		headers := b[valueAt+max(valueBytes, 0) : at]
		if w.keys && keyBytes >= 0 && !keys.repeats(b[keyAt:][:keyBytes], headers) {
			w.check(n, &keys, b[keyAt:][:keyBytes], headers)
		}
		if w.values && valueBytes >= 0 && !values.repeats(b[valueAt:][:valueBytes], headers) {
			w.check(n, &values, b[valueAt:][:valueBytes], headers)
		}
	}
	if len(w.faults) > 0 {
		return &InvalidRecordsError{Code: wire.InvalidRecord, Records: w.faults}
	}
	return nil
}

// repeats reports whether a record has no headers, and the accepted id as its prefix. It only saves time.
func (p *idPart) repeats(data, headers []byte) bool {
	return len(headers) == 1 && len(p.accepted) == numberIDBytes && len(data) >= numberIDBytes &&
		string(data[:numberIDBytes]) == string(p.accepted[:numberIDBytes])
}

// check checks the key or the value of record n. A header has priority over a prefix, as in Confluent's deserializers.
func (w *idWalk) check(n int32, p *idPart, data, headers []byte) {
	header := lastHeader(headers, p.header)
	if header != nil {
		data = header
	}
	switch {
	case len(data) >= numberIDBytes && data[0] == magicNumber:
		w.lookUp(n, p, data[:numberIDBytes])
	case len(header) >= guidIDBytes && header[0] == magicGUID:
		w.lookUp(n, p, header[:guidIDBytes])
	case header != nil:
		w.fault(n, "the header %s has no valid schema id", p.header)
	default:
		w.fault(n, "the %[1]s has no schema id, which confluent.%[1]s.schema.validation requires: serialize it with a schema of subject %[2]s-%[1]s",
			p.name, w.topic)
	}
}

func (w *idWalk) lookUp(n int32, p *idPart, id []byte) {
	if string(id) == string(p.accepted) {
		return
	}
	if p.subject == "" {
		p.subject = w.topic + "-" + p.name
	}
	if w.has(p.subject, id) {
		p.accepted = id
		return
	}
	w.missed = true
	w.fault(n, "the %s has the schema id %s, which is not registered under subject %s", p.name, formatID(id), p.subject)
}

func (w *idWalk) has(subject string, id []byte) bool {
	switch {
	case w.subjects == nil:
		return false
	case id[0] == magicGUID:
		return w.subjects.HasGUID(subject, [16]byte(id[1:]))
	}
	return w.subjects.HasID(subject, int32(binary.BigEndian.Uint32(id[1:])))
}

func formatID(id []byte) string {
	if id[0] == magicGUID {
		return fmt.Sprintf("%x-%x-%x-%x-%x", id[1:5], id[5:7], id[7:9], id[9:11], id[11:])
	}
	return fmt.Sprint(binary.BigEndian.Uint32(id[1:]))
}

// fault notes that record n is invalid. It names each record once, since Java's client looks the errors up by their index.
func (w *idWalk) fault(n int32, format string, args ...any) {
	if len(w.faults) == 0 || w.faults[len(w.faults)-1].Index != n {
		w.faults = append(w.faults, RecordError{Index: n, Message: fmt.Sprintf(format, args...)})
	}
}

// lastHeader returns the value of the last header with a key, or nil. b has the valid headers of a record, with their count.
func lastHeader(b []byte, key string) (found []byte) {
	for at := skipVarint(b, 0); at < len(b); {
		var name, value []byte
		name, at = nullable(b, at)
		if value, at = nullable(b, at); string(name) == key {
			found = value
		}
	}
	return found
}

// validVarint decodes a varint that varint32 has accepted. Unlike varint32, it is small enough to be inlined.
func validVarint(b []byte, at int) (value, next int) {
	u := uint32(b[at] & 0x7f)
	for shift := 7; b[at] >= 0x80; shift += 7 {
		at++
		u |= uint32(b[at]&0x7f) << (shift & 31)
	}
	return int(int32(u>>1) ^ -int32(u&1)), at + 1
}

// skipVarint returns the position after a valid varint.
func skipVarint(b []byte, at int) int {
	for b[at] >= 0x80 {
		at++
	}
	return at + 1
}
