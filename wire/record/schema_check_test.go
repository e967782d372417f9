package record

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// subjectList has entries "subject id". For a GUID, the id is "guid" and the first byte.
type subjectList []string

func (l subjectList) HasID(subject string, id int32) bool {
	return slices.Contains(l, fmt.Sprint(subject, " ", id))
}

func (l subjectList) HasGUID(subject string, guid [16]byte) bool {
	return slices.Contains(l, fmt.Sprint(subject, " guid", guid[0]))
}

type fakeRegistry struct {
	known, current Subjects
	err            error
	onRead         func()
}

func (r *fakeRegistry) Known() Subjects { return r.known }

func (r *fakeRegistry) Current() (Subjects, error) {
	if r.onRead != nil {
		r.onRead()
	}
	return r.current, r.err
}

func validatedTopic(keys, values bool) *wire.Topic {
	limits := *defaultLimits
	limits.KeySchema, limits.ValueSchema = keys, values
	return &wire.Topic{Name: "t", Limits: &limits}
}

func withID(id byte) []byte   { return []byte{0, 0, 0, 0, id, 'x'} }
func withGUID(id byte) []byte { return append([]byte{1, id}, make([]byte, 15)...) }

func batchWith(codec Codec, records ...Record) []byte {
	var b Builder
	for i, r := range records {
		b.Append(now-int64(i)<<20, r.Key, r.Value, r.Headers)
	}
	plain := b.Finish(wire.NoProducer, -1, -1)
	h, _ := ParseHeader(plain)
	h.Attributes |= int16(codec)
	return encode(nil, &h, 0, plain[HeaderBytes:])
}

func TestProducedRecordNeedsIDOfItsSubject(t *testing.T) {
	subjects := subjectList{"t-key 1", "t-value 2", "t-value 3", "t-value guid7", "other-value 4"}
	s := &SchemaCheck{Registry: &fakeRegistry{known: subjects, current: subjects}}
	text, good := []byte("plain text"), Record{Key: withID(1), Value: withID(2)}
	headers := func(values ...[]byte) (list []RecordHeader) {
		for _, v := range values {
			list = append(list, RecordHeader{valueSchemaHeader, v}, RecordHeader{"trace", text})
		}
		return list
	}
	for name, c := range map[string]struct {
		record Record
		cause  string // "" if the record is valid
	}{
		"nulls":               {Record{}, ""},
		"another version":     {Record{Value: withID(3)}, ""},
		"empty payload":       {Record{Value: withID(2)[:5]}, ""},
		"long":                {Record{Key: bytes.Repeat(withID(1), 50), Value: bytes.Repeat(withID(2), 5000)}, ""},
		"GUID in header":      {Record{Value: text, Headers: headers(append(withGUID(7), 0))}, ""},
		"number in header":    {Record{Key: text, Headers: []RecordHeader{{keySchemaHeader, withID(1)}}}, ""},
		"null header":         {Record{Value: withID(2), Headers: headers(nil)}, ""},
		"last header counts":  {Record{Value: text, Headers: headers(withGUID(7), withGUID(8))}, "id 08000000-0000-0000-0000-000000000000"},
		"header over prefix":  {Record{Value: withID(2), Headers: headers(withID(4))}, "id 4"},
		"short header":        {Record{Value: withID(2), Headers: headers(withGUID(7)[:16])}, "header __value_schema_id"},
		"header of the value": {Record{Key: text, Headers: headers(withID(1))}, "key has no schema id"},
		"both wrong":          {Record{Key: text, Value: text}, "key has no schema id"},
		"empty":               {Record{Value: []byte{}}, "value has no schema id"},
		"short prefix":        {Record{Value: withID(2)[:4]}, "value has no schema id"},
		"id of the keys":      {Record{Value: withID(1)}, "id 1, which is not registered under subject t-value"},
		"id of the values":    {Record{Key: withID(2)}, "id 2, which is not registered under subject t-key"},
	} {
		for _, codec := range []Codec{None, Gzip, Snappy, LZ4, Zstd} {
			_, err := new(Checker).CheckProduced(s, batchWith(codec, good, c.record, good), validatedTopic(true, true), 0, now)
			var invalid *InvalidRecordsError
			named := errors.As(err, &invalid) && len(invalid.Records) == 1 && invalid.Records[0].Index == 1
			switch {
			case c.cause == "" && err != nil:
				t.Errorf("%s, %v: error = %v, want none", name, codec, err)
			case c.cause != "" && (!named || !errors.Is(err, wire.InvalidRecord) || !strings.Contains(err.Error(), c.cause)):
				t.Errorf("%s, %v: error = %v, want INVALID_RECORD for record 1 alone, with %q", name, codec, err, c.cause)
			}
		}
	}
}

func TestOnlyChosenPartsOfProducersNeedIDs(t *testing.T) {
	s, text := &SchemaCheck{Registry: new(fakeRegistry)}, []byte("plain text")
	_, key := new(Checker).CheckProduced(s, batchWith(None, Record{Key: text}), validatedTopic(false, true), 0, now)
	_, value := new(Checker).CheckProduced(s, batchWith(None, Record{Value: text}), validatedTopic(true, false), 0, now)
	_, own := Check(batchWith(None, Record{Value: text}), validatedTopic(true, true).Limits, now)
	if key != nil || value != nil || own != nil {
		t.Errorf("errors for an unchecked key, an unchecked value and a broker's batch = %v, %v, %v; want none", key, value, own)
	}
}

func TestRequestReadsRegistryOnceAndOnlyForUnknownID(t *testing.T) {
	checker, reads := Checker{Work: wire.NewBudget(1 << 30)}, 0
	s := &SchemaCheck{Registry: &fakeRegistry{known: subjectList{"t-value 1"}, current: subjectList{"t-value 1", "t-value 2"}, onRead: func() {
		if reads++; checker.Work.Used() > 0 {
			t.Errorf("claimed memory during the read = %d, want 0", checker.Work.Used())
		}
	}}}
	for _, step := range []struct {
		value []byte
		want  wire.ErrorCode
		reads int
	}{{withID(1), wire.None, 0}, {[]byte("text"), wire.InvalidRecord, 0}, {withID(2), wire.None, 1}, {withID(3), wire.InvalidRecord, 1}} {
		_, err := checker.CheckProduced(s, batchWith(Zstd, Record{Value: step.value}), validatedTopic(false, true), 0, now)
		if wire.Code(err) != step.want || reads != step.reads {
			t.Errorf("value %q: error = %v after %d reads, want %v after %d", step.value, err, reads, step.want, step.reads)
		}
	}
}

func TestBatchDoesNotOvertakePostponedBatchOfItsProducer(t *testing.T) {
	registry := &fakeRegistry{err: errors.New("no leader")}
	s := &SchemaCheck{Registry: registry}
	send := func(what string, producer wire.ProducerID, sequence wire.Sequence, partition int32, at int64, want wire.ErrorCode) {
		t.Helper()
		var b Builder
		b.Append(now, nil, withID(1), nil)
		_, err := new(Checker).CheckProduced(s, b.Finish(producer, 0, sequence), validatedTopic(false, true), partition, at)
		if wire.Code(err) != want {
			t.Errorf("%s: error = %v, want %v", what, err, want)
		}
	}
	send("first batch without a registry", 7, 0, 0, now, wire.NotEnoughReplicas)
	send("batch that is never repeated", 9, 0, 0, now, wire.NotEnoughReplicas)
	registry.known = subjectList{"t-value 1"}
	send("second batch", 7, 1, 0, now, wire.NotEnoughReplicas)
	send("another partition", 7, 1, 1, now, wire.None)
	send("another producer", 8, 1, 0, now, wire.None)
	send("first batch again", 7, 0, 0, now, wire.None)
	send("second batch again", 7, 1, 0, now, wire.None)
	send("long after a postponed batch", 9, 1, 0, now+postponeMillis, wire.None)
}

func FuzzSchemaIDs(f *testing.F) {
	f.Add(batchWith(None, Record{Key: withID(1), Value: withID(2), Headers: []RecordHeader{{valueSchemaHeader, withGUID(1)}}})[HeaderBytes:])
	f.Fuzz(func(t *testing.T, records []byte) {
		s := &SchemaCheck{Registry: &fakeRegistry{known: subjectList{"t-key 1"}}}
		_, err := new(Checker).CheckProduced(s, holding(1, records), validatedTopic(true, true), 0, now)
		if err != nil {
			return
		}
		err = Iterate(holding(1, records), 0, func(r Record) error {
			if r.Value != nil {
				return errors.New("it has a value, for which no schema is registered")
			}
			return nil
		})
		if err != nil {
			t.Errorf("accepted record %x: %v", records, err)
		}
	})
}
