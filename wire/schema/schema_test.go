package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema/schematest"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestSchemaReadsNoFileAndNoOtherAddress(t *testing.T) {
	dir, other := t.TempDir(), schematest.New(t)
	t.Chdir(dir)
	for name, text := range map[string]string{"b.proto": "message B {}", "b.json": "{}"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []File{
		{"a.proto", `import "b.proto"; message A {}`},
		{"a.proto", fmt.Sprintf(`import %q; message A {}`, filepath.Join(dir, "b.proto"))},
		{"a.json", `{"$ref":"b.json"}`},
		{"a.json", `{"$ref":"file://` + filepath.ToSlash(dir) + `/b.json"}`},
		{"a.json", `{"$ref":"` + other.URL() + `/config"}`},
		{"a.json", `{"$schema":"` + other.URL() + `/config"}`},
	} {
		_, err := Parse("", file)
		wantError(t, file.Text, err, "neither a reference")
	}
	if other.Requests() != 0 {
		t.Errorf("requests to the address in a schema = %d, want 0", other.Requests())
	}
}

func TestParseFindsReferencesAmongGivenFiles(t *testing.T) {
	point, outer := File{"p.avsc", avscPoint}, File{"r.avsc", recordOf(`"geo.Point","default":{"x":1}`)}
	for _, s := range []*Schema{mustParse(t, "a.avsc", `["R"]`, point, outer), mustParse(t, "a.avsc", `"R"`, outer, point, point)} {
		wantJSON(t, s, mustEncode(t, s, `{}`), `{"f":{"x":1}}`)
	}
	s := mustParse(t, "/src/a.PROTO", `import "v2/b.proto"; message A { optional B b = 1; }`,
		File{"/src/v1/b.proto", "message Old {}"}, File{`C:\src\v2\b.proto`, "message B {}"})
	wantJSON(t, s, []byte{10, 0}, `{"b":{}}`)
	_, err := mustParse(t, "a.json", `{"$ref":"urn:b"}`, File{"b.json", `{"$id":"urn:b","type":"string"}`}).Encode(nil, []byte("1"))
	wantError(t, "a reference by $id", err, "want string")
}

func TestParseRefusesHostileSchemas(t *testing.T) {
	for _, c := range [][3]string{
		{"a.txt", "", "must end in .avsc"},
		{"a.json", avscPoint, "this is an Avro schema"},
		{"a.avsc", strings.Repeat(" ", MaxBytes), "more than 2097152 bytes"},
		{"a.avsc", strings.Repeat("[", 500) + strings.Repeat("]", 500), "too deeply"},
		{"a.avsc", `{"namespace":"` + strings.Repeat("a", 2000) + `"}`, "a name has more"},
		{"a.json", `{"minimum":1e999999}`, "fewer digits"},
		{"a.proto", strings.Repeat("message A { /*}*/", 200), "too deeply"},
		{"a.proto", "package " + strings.Repeat("a. ", 1000) + "a;", "too long"},
		{"a.proto", `import "a.proto";`, "cycle"},
		{"a.proto", "message A {\n optional B b = 1; }", "a.proto:2:11"},
		{"a.proto", "message A {\n ? }", "a.proto:2:2"},
		{"a.proto", "message A { optional int32 a = 1; optional int32 b = 1; }", "conflicting fields"},
		{"a.proto", "message A { repeated BEntry b = 1; message BEntry { option map_entry = true; } }", "a.proto: "},
		{"a.proto", "", "no message"},
	} {
		_, err := Parse("", File{c[0], c[1]})
		wantError(t, c[1], err, c[2])
	}
}

func TestJSONSchemaValidatesOnlyWhenEncoding(t *testing.T) {
	s := mustParse(t, "a.json", `{"properties":{"n":{"type":"integer"}},"additionalProperties":false}`)
	wantJSON(t, s, mustEncode(t, s, `{"n": 12345678901234567890}`), `{"n":12345678901234567890}`)
	wantJSON(t, s, []byte("{\n\"n\": \"\\\"é\u009b\"}"), `{"n":"\"é\u009b"}`)
	for text, want := range map[string]string{`{"n":"x"}`: "/n", `{"m":1}`: "'m' not allowed", `{} {}`: "not JSON"} {
		_, err := s.Encode(nil, []byte(text))
		wantError(t, text, err, want)
	}
	for text, want := range map[string]string{``: "not JSON", `{}x`: "not JSON", "\"\xff\"": "not UTF-8"} {
		_, err := s.Decode(nil, []byte(text))
		wantError(t, text, err, want)
	}
}

func TestJSONSchemaPatternMayLookAhead(t *testing.T) {
	s := mustParse(t, "a.json", `{"pattern":"^(?!test)\\p{L}+$"}`)
	mustEncode(t, s, `"order"`)
	_, err := s.Encode(nil, []byte(`"tester"`))
	wantError(t, "excluded prefix", err, "does not match pattern")
}

func TestJSONSchemaWithExponentialPatternIsStopped(t *testing.T) {
	slow.Test(t)
	_, err := mustParse(t, "a.json", `{"pattern":"^(?=a)(a|aa)+$"}`).Encode(nil, []byte(`"`+strings.Repeat("a", 200)+`b"`))
	wantError(t, "pattern", err, "too many steps")
}

func TestJSONSchemaWithExponentialValidationIsStopped(t *testing.T) {
	slow.Test(t)
	for _, draft := range []string{"http://json-schema.org/draft-07/schema#", "https://json-schema.org/draft/2020-12/schema"} {
		text := `{"$schema":"` + draft + `","allOf":[{"$ref":"#/definitions/d0"}],"definitions":{`
		for i := range 50 {
			text += fmt.Sprintf(`"d%d":{"allOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]},`, i, i+1)
		}
		_, err := mustParse(t, "a.json", text+`"d50":true}}`).Encode(nil, []byte("1"))
		wantError(t, draft, err, "too many steps")
	}
}

func TestHeaderNamesSchemaByNumberOrGUID(t *testing.T) {
	for value, id := range map[string]ID{
		"\x00\x00\x00\x01\x02":             {Number: 258, InHeader: true},
		"\x00\x00\x00\x00\x01\x00":         {Number: 1, Message: []int{0}, InHeader: true},
		"\x010123456789abcdef\x04\x02\x00": {GUID: "30313233-3435-3637-3839-616263646566", Message: []int{1, 0}, InHeader: true},
	} {
		header, err := id.Header(Key)
		if err != nil || header.Key != "__key_schema_id" || string(header.Value) != value {
			t.Errorf("header for %#v = %q, %v; want %q", id, header, err, value)
		}
		data, headers := schematest.Prefix(9), []record.RecordHeader{{Key: header.Key, Value: schematest.Prefix(8)}, header}
		if got, payload, _ := Identify(Key, data, headers); !reflect.DeepEqual(got, id) || !bytes.Equal(payload, data) {
			t.Errorf("id and payload of the key = %#v, %x; want %#v, %x", got, payload, id, data)
		}
		if got, _, _ := Identify(Value, data, headers); got.Number != 9 {
			t.Errorf("id of the value = %v, want 9", got)
		}
		if got, _, ok := Identify(Key, nil, headers); ok {
			t.Errorf("id of a null key = %v, want none", got)
		}
	}
}

const protoNested = `syntax = "proto3"; package p; message A { int32 a = 1; } message B { message C { int32 c = 1; } }`

func TestLocalSchemaReadsDataWithAndWithoutPrefix(t *testing.T) {
	d := Decoder{Key: mustParse(t, "a.avsc", `{"type":"fixed","name":"F","size":6}`), Value: mustParse(t, "a.proto", protoNested)}
	for _, c := range []struct {
		part Part
		data []byte
		want string
	}{
		{Key, schematest.Prefix(1, 0, 0, 0, 0, 0, 0), `"AAAAAAAA"`},
		{Key, schematest.Prefix(1, 0), `"AAAAAAEA"`}, // only looks like a prefix
		{Value, []byte{}, `{"a":0}`},
		{Value, schematest.Prefix(1, 0, 8, 7), `{"a":7}`},
		{Value, schematest.Prefix(1, 4, 2, 0, 8, 7), `{"c":7}`},
	} {
		got := d.Decode(t.Context(), nil, c.part, c.data, nil)
		if string(got.JSON) != c.want {
			t.Fatalf("decode %x = %s, %v; want %s", c.data, got.JSON, got.Err, c.want)
		}
		var id ID
		if got.ID != nil {
			id = *got.ID
		}
		s, err := d.Schema(t.Context(), c.part, id)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := s.Encode(id.AppendPrefix(nil), got.JSON); !reflect.DeepEqual(again, c.data) {
			t.Errorf("encode %s = %x, %v; want %x", got.JSON, again, err, c.data)
		}
	}
	wantError(t, "wrong indexes", d.Decode(t.Context(), nil, Value, schematest.Prefix(1, 2, 18), nil).Err, "indexes [9]")
}

func TestAvroThatFitsWithAndWithoutPrefixIsAmbiguous(t *testing.T) {
	s := mustParse(t, "a.avsc", `{"type":"record","name":"U","fields":[{"name":"id","type":"int"},{"name":"name","type":"string"},
		{"name":"tags","type":{"type":"array","items":"string"}}]}`)
	const ada, admin = `{"id":0,"name":"Ada","tags":["admin"]}`, `{"id":1,"name":"admin","tags":[]}`
	data, raw := mustEncode(t, s, ada), mustParse(t, "a.avsc", `"bytes"`)
	for _, c := range []struct {
		schema    *Schema
		prefix    Prefix
		data      []byte
		want      string
		ambiguous bool
	}{
		{s, PrefixAuto, data, ada, true},
		{s, PrefixAbsent, data, ada, false},
		{s, PrefixPresent, data, admin, false},
		{s, PrefixAuto, schematest.Prefix(1<<30, data...), ada, false},
		{s, PrefixAbsent, schematest.Prefix(1, data...), "", false},
		{s, PrefixPresent, mustEncode(t, s, admin), "", false},
		{raw, PrefixAuto, schematest.Prefix(100_001, 7), `"Bw=="`, true},
	} {
		got := Decoder{Key: c.schema, KeyPrefix: c.prefix}.Decode(t.Context(), make([]byte, 0, 100), Key, c.data, nil)
		if string(got.JSON) != c.want || got.Ambiguous != c.ambiguous || (got.Err != nil) != (c.want == "") {
			t.Errorf("decode %x with prefix %d = %s, %v, ambiguous %v; want %s, %v", c.data, c.prefix, got.JSON, got.Err, got.Ambiguous, c.want, c.ambiguous)
		}
	}
}

func TestDecoderStopsAtMaxJSONBytes(t *testing.T) {
	for s, text := range map[*Schema]string{
		mustParse(t, "a.avsc", `{"type":"array","items":"null"}`): "[" + strings.Repeat("null,", 1000) + "null]",
		mustParse(t, "a.proto", protoAll):                         `{"many":[` + strings.Repeat("{},", 1000) + "{}]}",
		mustParse(t, "a.json", "{}"):                              `"` + strings.Repeat("\x7f", 1000) + `"`,
	} {
		data := mustEncode(t, s, text)
		whole := Decoder{Value: s}.Decode(t.Context(), nil, Value, data, nil)
		got := Decoder{Value: s, MaxJSONBytes: 300}.Decode(t.Context(), nil, Value, data, nil)
		if got.Err == nil || got.JSON != nil || !bytes.Equal(got.Beginning, whole.JSON[:300]) || got.Work > whole.Work/10 {
			t.Errorf("%s: beginning = %s, %v for %d of %d units of work; want 300 bytes and an error for a tenth", s.kind, got.Beginning, got.Err, got.Work, whole.Work)
		}
	}
}

func decodeUnguarded(c codec, payload []byte) ([]byte, error) {
	o, err := c.decode(newOutput(nil, payload), payload)
	return o.out, err
}

// FuzzDecodedValueEncodesAgain calls the codecs directly, so that guard hides no panic.
func FuzzDecodedValueEncodesAgain(f *testing.F) {
	var codecs []codec
	add := func(s *Schema, json string) {
		f.Add(uint8(len(codecs)), mustEncode(f, s, json))
		f.Add(uint8(len(codecs)), []byte(json))
		codecs = append(codecs, s.codec)
	}
	for _, c := range avroCases {
		add(mustParse(f, "a.avsc", recordOf(c.kind)), `{"f":`+c.json+`}`)
	}
	all := mustParse(f, "a.proto", protoAll)
	for _, c := range protoCases {
		add(all, c)
	}
	f.Fuzz(func(t *testing.T, which uint8, data []byte) {
		c := codecs[int(which)%len(codecs)]
		parseHeader(data)
		_, _ = c.encode(nil, data)
		if fields, ok := Fields(data); ok && !json.Valid(fields) {
			t.Errorf("fields = %s, want JSON", fields)
		}
		first, err := decodeUnguarded(c, data)
		if err != nil {
			return
		}
		payload, err := c.encode(nil, first)
		if err != nil {
			t.Fatalf("encode %s: %v", first, err)
		}
		// The limit of the output depends on the size of the payload, which can shrink.
		if second, err := decodeUnguarded(c, payload); len(first) < 100_000 && !sameJSON(first, second) {
			t.Errorf("value after encoding = %s, %v; want %s", second, err, first)
		}
	})
}

func FuzzAnySchemaDecodesToJSON(f *testing.F) {
	for _, c := range avroCases {
		f.Add(typeAvro, recordOf(c.kind), []byte{2, 0})
	}
	f.Add(typeProtobuf, protoNested, []byte{8, 1})
	f.Add(typeJSON, `{"items":{"$ref":"#"}}`, []byte("[[]]"))
	f.Fuzz(func(t *testing.T, kind, text string, payload []byte) {
		s, err := compile(kind, []File{{"a", text}})
		if err != nil {
			return
		}
		got, err := decodeUnguarded(s.codec, payload)
		if err == nil && checkJSON(got) != nil {
			t.Errorf("decoded = %q, want JSON", got)
		}
		_, _ = s.Encode(nil, got)
	})
}
