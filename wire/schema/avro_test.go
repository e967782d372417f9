package schema

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/troupe-mq/troupe/wire/slow"
)

func mustParse(t testing.TB, name, text string, references ...File) *Schema {
	t.Helper()
	s, err := Parse("", append([]File{{name, text}}, references...)...)
	if err != nil {
		t.Fatalf("parse %.300s: %v", text, err)
	}
	return s
}

func mustEncode(t testing.TB, s *Schema, json string) []byte {
	t.Helper()
	payload, err := s.Encode(nil, []byte(json))
	if err != nil || payload == nil {
		t.Fatalf("encode %s = %v, %v", json, payload, err)
	}
	return payload
}

func wantJSON(t *testing.T, s *Schema, payload []byte, want string) {
	t.Helper()
	if got, err := s.Decode([]byte("> "), payload); err != nil || string(got) != "> "+want {
		t.Errorf("decode %x = %s, %v; want > %s", payload, got, err, want)
	}
}

func wantError(t *testing.T, subject string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error for %.200q = %v, want one with %q", subject, err, want)
	}
}

func logical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

func recordOf(kind string) string {
	return `{"type":"record","name":"R","fields":[{"name":"f","type":` + kind + `}]}`
}

const (
	avscDecimal = `{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}`
	avscPoint   = `{"type":"record","name":"geo.Point","fields":[{"name":"x","type":"int"}]}`
	avscEnum    = `{"type":"enum","name":"E","symbols":["A","B"]}`
)

var avroCases = []struct {
	kind   string
	native any
	json   string
}{
	{`"null"`, nil, `null`},
	{`"boolean"`, true, `true`},
	{`"long"`, int64(math.MinInt64), `-9223372036854775808`},
	{`"float"`, float32(0.1), `0.1`},
	{`"double"`, 1e300, `1e+300`},
	{`"double"`, math.Copysign(0, -1), `-0`},
	{`"double"`, specialFloats["NaN"], `"NaN"`},
	{`"float"`, float32(math.Inf(-1)), `"-Infinity"`},
	{`"string"`, "é\"\\\n\x1b\u009b\u202e😀", `"é\"\\\n\u001b\u009b\u202e😀"`},
	{`"bytes"`, []byte{0, 255}, `"AP8="`},
	{avscEnum, "B", `"B"`},
	{`{"type":"array","items":"null"}`, []any{nil, nil}, `[null,null]`},
	{`{"type":"map","values":"int"}`, map[string]any{"a": 1}, `{"a":1}`},
	{`["null","string"]`, "x", `"x"`},
	{`["null","R"]`, map[string]any{"f": nil}, `{"f":null}`},
	{`["null","int","long"]`, int64(7), `{"long":7}`},
	{`["int","long","null"]`, nil, `null`},
	{`["string",` + avscPoint + `]`, map[string]any{"x": 1}, `{"Point":{"x":1}}`},
	{avscDecimal, big.NewRat(-128, 100), `-1.28`},
	{avscDecimal, big.NewRat(128, 100), `1.28`},
	{avscDecimal, big.NewRat(0, 1), `0.00`},
	{avscDecimal, big.NewRat(math.MaxInt64, 100), `92233720368547758.07`},
	{`{"type":"fixed","name":"D","size":4,"logicalType":"decimal","precision":6,"scale":3}`, big.NewRat(-1, 1000), `-0.001`},
	{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, [16]byte{15: 1}, `"00000000-0000-0000-0000-000000000001"`},
	{logical("int", "date"), -1, `"1969-12-31"`},
	{logical("int", "time-millis"), 90 * time.Minute, `"01:30:00.000"`},
	{logical("long", "timestamp-micros"), -1, `"1969-12-31T23:59:59.999999Z"`},
	{logical("long", "timestamp-millis"), int64(math.MaxInt64), `9223372036854775807`},
	{logical("long", "timestamp-nanos"), int64(math.MinInt64), `"1677-09-21T00:12:43.145224192Z"`},
	{logical("long", "local-timestamp-millis"), 1500, `"1970-01-01T00:00:01.500"`},
	{logical("long", "unheard-of"), 5, `5`},
}

func TestAvroAgreesWithLibraryInBothDirections(t *testing.T) {
	for _, c := range avroCases {
		want, err := avro.MustParse(recordOf(c.kind)).Encode(map[string]any{"f": c.native})
		if err != nil {
			t.Fatal(c.kind, err)
		}
		s, json := mustParse(t, "a.avsc", recordOf(c.kind)), `{"f":`+c.json+`}`
		wantJSON(t, s, want, json)
		if got := mustEncode(t, s, json); !bytes.Equal(got, want) {
			t.Errorf("encode %s = %x, want %x", json, got, want)
		}
	}
}

func TestAvroEncodesOtherSpellingsAndDefaults(t *testing.T) {
	for _, c := range [][3]string{
		{`["null","string"]`, `{"f":{"string":"x"}}`, `"x"`},
		{`["int","string"]`, ` { "f" : "x" } `, `{"string":"x"}`},
		{`["int",` + avscPoint + `]`, `{"f":{"geo.Point":{"x":1e3}}}`, `{"Point":{"x":1000}}`},
		{`{"type":"map","values":"int"}`, `{"f":{"z":1,"a":2}}`, `{"z":1,"a":2}`},
		{`["float","double","long"]`, `{"f":9007199254740993}`, `{"long":9007199254740993}`},
		{`["float","double","long"]`, `{"f":1234567.89}`, `{"double":1234567.89}`},
		{`["bytes","string"]`, `{"f":"paid"}`, `{"string":"paid"}`},
		{`["float","long"],"default":1`, `{}`, `{"float":1}`},
		{avscDecimal, `{"f":"1.5"}`, `1.50`},
		{logical("long", "timestamp-millis"), `{"f":"2026-01-31T10:00:00+01:00"}`, `"2026-01-31T09:00:00.000Z"`},
		{`"bytes","default":"\u00ff"`, `{}`, `"/w=="`},
		{`["null","int"],"default":null`, `{}`, `null`},
		{`"string","default":null /* not valid, but common */`, `{"f":"x"}`, `"x"`},
	} {
		s := mustParse(t, "a.avsc", recordOf(c[0]))
		wantJSON(t, s, mustEncode(t, s, c[1]), `{"f":`+c[2]+`}`)
	}
}

func TestAvroIgnoresInvalidAttributesThatPayloadsDoNotNeed(t *testing.T) {
	const decimal, fixed = `{"type":"bytes","logicalType":"decimal"`, `{"type":"fixed","name":"F","size":2`
	for kind, want := range map[string]string{
		decimal + `}`:                                       `"Bw=="`,
		decimal + `,"precision":2,"scale":5}`:               `"Bw=="`,
		decimal + `,"precision":5,"scale":"2"}`:             `"Bw=="`,
		decimal + `,"precision":2147483647}`:                `"Bw=="`,
		fixed + `,"logicalType":"decimal","precision":5}`:   `"Agc="`,
		fixed + `,"logicalType":"decimal","precision":4}`:   `519`,
		fixed + `,"namespace":null,"doc":null,"scale":"x"}`: `"Agc="`,
		`"bytes","order":"ASCENDING"`:                       `"Bw=="`,
	} {
		wantJSON(t, mustParse(t, "a.avsc", recordOf(kind)), []byte{2, 7}, `{"f":`+want+`}`)
	}
}

func TestAvroReadsSizedBlocksAndBareBytes(t *testing.T) {
	wantJSON(t, mustParse(t, "a.avsc", `{"type":"array","items":"int"}`), []byte{3, 4, 2, 4, 2, 6, 0}, `[1,2,3]`)
	wantJSON(t, mustParse(t, "a.avsc", `"bytes"`), []byte{0, 255}, `"AP8="`)
}

func TestAvroRefusesJSONThatItWouldChange(t *testing.T) {
	slow.Test(t)
	for _, c := range [][3]string{
		{avscPoint, `{"f":{"x":1,"y":2}}`, "field f.y: geo.Point has no such field"},
		{`"int"`, `{"f":1,"f":2}`, "given twice"},
		{`"int"`, `{}`, "field f: missing"},
		{`"int"`, `{"f":1} 2`, "not JSON"},
		{`"int"`, `{"f":2147483648}`, "expected int"},
		{`["null","long"]`, `{"f":1.5}`, "expected long, but found 1.5"},
		{`"float"`, `{"f":1e39}`, "expected float"},
		{`"string"`, "{\"f\":\"\xff\"}", "not UTF-8"},
		{avscEnum, `{"f":"C"}`, "one of A, B"},
		{avscDecimal, `{"f":0.001}`, "2 after it"},
		{avscDecimal, `{"f":1e999999999}`, "a decimal"},
		{logical("long", "timestamp-millis"), `{"f":"2026-01-31T10:00:00.0001Z"}`, "a time such as"},
		{logical("long", "timestamp-nanos"), `{"f":"3000-01-01T00:00:00Z"}`, "a time such as"},
		{`["R","null"],"default":{}`, `{}`, "too deeply"},
		{`["R",{"type":"map","values":["R",{"type":"map","values":"R"}]}]`, strings.Repeat(`{"f":`, 60) + "1" + strings.Repeat("}", 60), "too many steps"},
	} {
		_, err := mustParse(t, "a.avsc", recordOf(c[0])).Encode(nil, []byte(c[1]))
		wantError(t, c[1], err, c[2])
	}
}

func TestAvroRefusesHostilePayloads(t *testing.T) {
	long := func(n int64) string { return string(binary.AppendVarint(nil, n)) }
	doubling := `{"type":"record","name":"D0","fields":[]}`
	for i := range 40 {
		doubling = fmt.Sprintf(`{"type":"record","name":"D%d","fields":[{"name":"a","type":%s},{"name":"b","type":"D%d"}]}`, i+1, doubling, i)
	}
	for _, c := range [][3]string{
		{`"int"`, "\x02\x00", "ends after 1 of 2 bytes"},
		{`"int"`, long(1 << 31), "does not fit"},
		{`"boolean"`, "\x02", "not a boolean"},
		{`"string"`, long(1 << 60), "field f: the data ends too early"},
		{`"string"`, long(-1), "negative"},
		{`"string"`, "\x02\xff", "not UTF-8"},
		{avscEnum, long(2), "no index 2"},
		{`{"type":"array","items":"null"}`, long(1 << 60), "too much data"},
		{`{"type":"array","items":"null"}`, long(math.MinInt64) + "\x00", "too much data"},
		{doubling, "", "too much data"},
		{`["null","R"]`, strings.Repeat("\x02", 1<<20), "too deeply"},
		{avscDecimal, long(1<<20) + strings.Repeat("\x7f", 1<<20), "found 1048576 bytes"},
	} {
		_, err := mustParse(t, "a.avsc", recordOf(c[0])).Decode(nil, []byte(c[1]))
		wantError(t, c[0], err, c[2])
	}
}
