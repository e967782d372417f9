package jsonl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/record"
)

func FuzzLineKeepsEveryByte(f *testing.F) {
	for _, seed := range []string{"", "größe <&> 😀\u2028\u2029\ufffd", "\x00\x1f\x7f\b\f\n\r\t\"\\", "\xff\xed\xa0\x80", `{"base64":"AA=="}`, `\ud800`} {
		f.Add(seed, int64(len(seed)-1))
	}
	f.Fuzz(func(t *testing.T, text string, timestamp int64) {
		b := []byte(text)
		want := Line{Partition: 3, Timestamp: timestamp, Value: Part{Bytes: b}, Headers: []record.RecordHeader{{Key: text}, {Key: text, Value: b}}}
		if got, err := Parse(want.Append(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Parse(%s) = %+v, %v, want %+v", want.Append(nil), got, err, want)
		}
		var standard strings.Builder
		encoder := json.NewEncoder(&standard)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(text); err != nil || string(appendString(nil, b))+"\n" != standard.String() {
			t.Errorf("string = %s, want %s as from encoding/json (%v)", appendString(nil, b), &standard, err)
		}
		_, _ = Parse(b) // must not panic
	})
}

func TestDecodedPartIsNeverTakenForBytes(t *testing.T) {
	for _, decoded := range []string{`null`, `"text"`, `{"base64":"AA=="}`, `{"n":9223372036854775807}`} {
		want := Line{
			Key:   Part{Bytes: []byte{0xff}, Error: `no "schema"`},
			Value: Part{JSON: []byte(decoded), Schema: Schema{Type: "PROTOBUF", ID: 7, GUID: "g", Message: []int{1, 0}, InHeader: true}},
		}
		if got, err := Parse(want.Append(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Parse(%s) = %+v, %v, want %+v", want.Append(nil), got, err, want)
		}
	}
}

func TestParseRejectsLinesThatWouldLoseData(t *testing.T) {
	for line, want := range map[string]string{
		`{}`:                                  `"value" is missing`,
		`null`:                                "an object is required",
		`{"value":null,"unit":"kg"}`:          `unknown field "unit"`,
		`{"value":"a","value":null}`:          "twice",
		`{"value":"a"`:                        "invalid JSON",
		"{\"value\":\"\xe4\"}":                "not UTF-8",
		`{"value":"\udc80"}`:                  "surrogate",
		`{"value":{"base64":"!"}}`:            "value: illegal base64",
		`{"value":{"base64":null}}`:           "not a string",
		`{"value":1,"value_schema":7}`:        "its schema",
		`{"value":"","partition":4294967296}`: "32 bits",
		`{"value":"","timestamp_ms":1.5}`:     "timestamp_ms",
		`{"value":"","headers":{"a":"b"}}`:    "headers: write",
		`{"value":"","headers":[{}]}`:         "headers: write",
	} {
		if _, err := Parse([]byte(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%s) = %v, want an error with %q", line, err, want)
		}
	}
}

func TestSplitterNumbersDocumentsByFirstLine(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff{}\r\n\r\n\ufeff{}":     "1:{} 3:{} end",
		"[\n{\n\"a\":[]},\n{}\n]\n":    "2:{\n\"a\":[]} 4:{} end",
		`{"}\"":"\\"}{}`:               `1:{"}\"":"\\"} 1:{} end`,
		"{\"a\n7\n":                    "1:{\"a\n 2:7\n end",
		"[{},\n":                       "1:{} 2:the input ends before",
		"{" + strings.Repeat("\n", 99): "1:the JSON does not end within 20 bytes",
	} {
		s, got := NewSplitter(strings.NewReader(text), 20), ""
		s.Unwrap = true
		document, line, err := s.Next()
		for ; err == nil; document, line, err = s.Next() {
			got += fmt.Sprintf("%d:%s ", line, document)
		}
		if errors.Is(err, io.EOF) {
			got += "end"
		}
		if got += fmt.Sprintf("%d:%v", line, err); !strings.HasPrefix(got, want) {
			t.Errorf("documents of %q = %q, want %q", text, got, want)
		}
	}
}
