package schema

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

const protoAll = `syntax = "proto3"; package t;
import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/empty.proto";
message All {
	enum E { A = 0; B = 1; }
	All next = 1; string full_name = 2; repeated sint32 list = 3; map<int32, string> names = 4; map<string, All> others = 5;
	oneof choice { int32 left = 6; All right = 7; }
	google.protobuf.Any any = 8; google.protobuf.Value value = 9; google.protobuf.Timestamp at = 10;
	google.protobuf.Duration took = 11; google.protobuf.Int64Value wrapped = 12; optional bool flag = 13; E e = 14;
	bytes raw = 15; float f = 16; double d = 17; uint64 u64 = 18; sint64 s64 = 19; sfixed32 sf32 = 20; fixed32 f32 = 21;
	repeated All many = 22;
}`

var protoCases = []string{
	`{}`,
	`{"fullName":"é\n","list":[-1,2],"names":{"-1":"a","0":""},"others":{"k":{"left":0}},"flag":false,"e":"B","left":-3}`,
	`{"right":{"e":9},"next":{"raw":"AP8="},"names":{"0":"b"},"many":[{},{}],"at":"1969-12-31T23:59:59.120Z"}`,
	`{"f":0.1,"d":"NaN","u64":"18446744073709551615","s64":-5,"sf32":-1,"f32":4294967295,"next":{"e":1}}`,
	`{"value":{"a":[1,null,"x",true,{}]},"took":"-1.5s","wrapped":0,"any":{"@type":"x/t.All","left":1}}`,
	`{"value":null,"any":{"@type":"x/google.protobuf.Timestamp","value":"2026-01-01T00:00:00.000001Z"}}`,
}

// wantSameAsLibrary compares the decoder with protojson.
func wantSameAsLibrary(t *testing.T, s *Schema, payload []byte) {
	t.Helper()
	m := s.codec.(*protoMessage)
	message := dynamicpb.NewMessage(m.descriptor)
	if err := (proto.UnmarshalOptions{Resolver: m.set.types}).Unmarshal(payload, message); err != nil {
		t.Fatal(err)
	}
	want, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: m.set.types}.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.Decode(nil, payload)
	if err != nil || !sameJSON(got, want) {
		t.Errorf("decode %x = %s, %v; want %s", payload, got, err, want)
	}
}

func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

// Two payloads in a row have fields out of order, messages to merge, and oneofs and map entries to replace.
func TestProtobufAgreesWithLibrary(t *testing.T) {
	s := mustParse(t, "a.proto", protoAll)
	for _, first := range protoCases {
		for _, second := range protoCases {
			wantSameAsLibrary(t, s, append(mustEncode(t, s, first), mustEncode(t, s, second)...))
		}
	}
	s = mustParse(t, "a.proto", `message M { required int32 a = 1; repeated group G = 2 { repeated int32 b = 1; }
		optional int32 c = 3 [default = 5]; extensions 9; } extend M { optional string x = 9; }`)
	wantSameAsLibrary(t, s, mustEncode(t, s, `{"a":0,"G":[{"b":[1,2]},{}],"[x]":"y"}`))
}

func TestProtobufAcceptsDescriptorInBase64(t *testing.T) {
	file := protodesc.ToFileDescriptorProto(mustParse(t, "a.proto", protoAll).codec.(*protoMessage).set.root)
	for _, message := range append(file.MessageType, file.MessageType[0].NestedType...) {
		for _, field := range message.Field {
			field.JsonName = nil // as Python writes it
		}
	}
	descriptor, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	s := mustParse(t, "b.proto", base64.StdEncoding.EncodeToString(descriptor))
	wantSameAsLibrary(t, s, mustEncode(t, s, protoCases[1]))
}

// Confluent's serializer for Java has registered maps in both spellings, and counts the messages that the text shows.
func TestProtobufMapsAndIndexesAsJavaRegistersThem(t *testing.T) {
	fake := schematest.New(t)
	d := Decoder{Registry: connect(t, RegistryConfig{URL: fake.URL()})}
	for index, tags := range []string{
		`map<string, string> tags = 1;`,
		`repeated .p.M.TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; string value = 2; }`,
	} {
		id := fake.Add("m", typeProtobuf, `syntax = "proto3"; package p; message M { `+tags+`
			message Paid { optional string by = 1 [json_name = "who"]; } message Refunded { string to = 1; } }`)
		for want, payload := range map[string][]byte{
			`{"tags":{"k":"v"}}`: {0, 10, 6, 10, 1, 'k', 18, 1, 'v'},
			`{"by":"x"}`:         {4, 0, byte(2 * index), 10, 1, 'x'},
			`{"to":"x"}`:         {4, 0, byte(2*index + 2), 10, 1, 'x'},
			``:                   {4, 0, byte(4 - 4*index), 10, 1, 'x'}, // the entry of the map
		} {
			if got := d.Decode(t.Context(), nil, Value, schematest.Prefix(id, payload...), nil); string(got.JSON) != want {
				t.Errorf("decode %x with %s = %s, %v; want %s", payload, tags, got.JSON, got.Err, want)
			}
		}
		if _, got, err := d.Registry.BySubject(t.Context(), "m", "Paid"); !reflect.DeepEqual(got.Message, []int{0, index}) {
			t.Errorf("indexes with %s = %v, %v; want [0 %d]", tags, got.Message, err, index)
		}
	}
}

func TestProtobufReadsMapOfJavasDynamicMessage(t *testing.T) {
	s := mustParse(t, "a.proto", `syntax = "proto3"; package p; message M { repeated .p.M.tagsEntry tags = 1;
		message tagsEntry { option map_entry = true; string key = 1; string value = 2; } }`)
	wantJSON(t, s, []byte{10, 6, 10, 1, 'k', 18, 1, 'v'}, `{"tags":{"k":"v"}}`)
}

func TestRecordThatLocalFileMayMisnumberGetsNote(t *testing.T) {
	const text = `syntax = "proto3"; message M { message Before {} map<bool, bool> m = 1; message After { message Inner {} } }`
	fake := schematest.New(t)
	id := fake.Add("m", typeProtobuf, text)
	local := mustParse(t, "a.proto", text)
	named, err := local.WithMessage("After")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		d       Decoder
		indexes []byte
		noted   bool
	}{
		"top level":       {Decoder{Value: local}, []byte{0}, false},
		"before the map":  {Decoder{Value: local}, []byte{4, 0, 0}, false},
		"after the map":   {Decoder{Value: local}, []byte{4, 0, 4}, true},
		"inside of that":  {Decoder{Value: local}, []byte{6, 0, 4, 0}, true},
		"named":           {Decoder{Value: named}, []byte{4, 0, 4}, false},
		"from a registry": {Decoder{Registry: connect(t, RegistryConfig{URL: fake.URL()})}, []byte{4, 0, 2}, false},
	} {
		got := c.d.Decode(t.Context(), nil, Value, schematest.Prefix(id, c.indexes...), nil)
		if got.Err != nil || len(got.Notes) > 0 != c.noted {
			t.Errorf("%s: error = %v, notes = %q; want a note: %t", name, got.Err, got.Notes, c.noted)
		}
	}
}

func TestProtobufNeedsOnlyOptionsThatAffectPayloads(t *testing.T) {
	s := mustParse(t, "a.proto", `syntax = "proto3"; option php_generic_services = false; option (owner) = "x";
		message M { option (map_entry) = true; repeated E e = 1 [(rules).min = 1, packed = false, json_name = "list"]; }
		enum E { option allow_alias = true; A = 0; B = 1 [(label) = "b"]; C = 1; }`)
	if got := mustEncode(t, s, `{"list":["B","C"]}`); string(got) != "\x08\x01\x08\x01" {
		t.Errorf("payload = %x, want 08010801", got)
	}
}

func TestProtobufHasImportsThatRegistriesBuildIn(t *testing.T) {
	text := `syntax = "proto3";`
	for name := range builtInProtos {
		text += fmt.Sprintf("import %q;", name)
	}
	s := mustParse(t, "a.proto", text+`message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = { params: [{key: "scale", value: "2"}] }]; }`)
	wantJSON(t, s, []byte{10, 2, 24, 2}, `{"d":{"value":"","precision":0,"scale":2}}`)
}

func TestProtobufRefusesHostilePayloads(t *testing.T) {
	s := mustParse(t, "a.proto", protoAll)
	var nested, anys []byte
	for range 2 * maxDepth {
		nested = protowire.AppendBytes([]byte{10}, nested)
		anys = protowire.AppendBytes([]byte("\x0a\x13google.protobuf.Any\x12"), anys)
	}
	for _, c := range [][2]string{
		{string(nested), "too deeply"},
		{string(protowire.AppendBytes([]byte{0x42}, anys)), "too deeply"},
		{strings.Repeat("\x0b", 1<<20), "not valid Protobuf"},
		{"\x30\x01\x00", "not valid Protobuf"},
		{"\x12\xff\xff\xff\xff\x0f", "ends too early"},
		{"\x12\x01\xff", "field full_name: the text is not UTF-8"},
		{"\x10\x01", "expected string"},
		{"\x52\x02\x18\x01", "Timestamp has no field with the number 3"},
		{"\x22\x02\x18\x01", "NamesEntry has no field with the number 3"},
	} {
		_, err := s.Decode(nil, []byte(c[0]))
		wantError(t, c[0], err, c[1])
	}
	_, err := s.Encode(nil, []byte(`{"next":{"typo":1}}`))
	wantError(t, "an unknown field", err, `message t.All: unknown field "typo"`)
}

func TestProtobufMarksAndRestoresWhatSchemaLacks(t *testing.T) {
	s := mustParse(t, "a.proto", `import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
		message M { required int32 id = 1; oneof o { M next = 3; int32 n = 4; } optional google.protobuf.Any any = 5;
			optional C c = 6; optional google.protobuf.Struct free = 7; extensions 8; }
		message C { repeated M list = 1; map<int32, M> map = 2; } extend M { optional M x = 8; }`)
	const inner, foreign = `{"id":1,"@unknown":"EgF4"}`, `{"@type":"x/Note","@unknown_message":"CAE="}`
	wantJSON(t, s, []byte("\x08\x01\x12\x01x"), inner)
	wantJSON(t, s, []byte("\x08\x01\x2a\x0c\x0a\x06x/Note\x12\x02\x08\x01"), `{"id":1,"any":`+foreign+`}`)
	allWireTypes := base64.StdEncoding.EncodeToString([]byte("\x10\x01\x15four\x49eight..." + "\x53\x08\x01\x54"))
	for member, note := range map[string]string{
		`"n":2,"@unknown":"` + allWireTypes + `"`: "number 2",
		`"next":` + inner:                         "number 2",
		`"[x]":` + inner:                          "number 2",
		`"c":{"list":[{"id":2},` + inner + `],"map":{"-1":` + inner + `}}`: "number 2",
		`"any":{"@type":"x/M",` + inner[1:]:                                "number 2",
		`"any":` + foreign:                                                 "x/Note",
		`"any":{"@type":"x/google.protobuf.Any","value":` + foreign + `}`:  "x/Note",
		`"free":{"@unknown":"only a key"}`:                                 "[]",
	} {
		want := `{"id":1,` + member + `}`
		if got := s.decode(nil, mustEncode(t, s, want), 0); string(got.JSON) != want || !strings.Contains(fmt.Sprint(got.Notes), note) {
			t.Errorf("value after encoding = %s, %v, %q; want %s and the note %s", got.JSON, got.Err, got.Notes, want, note)
		}
	}
	for member, want := range map[string]string{
		`"@unknown":"!"`: "not valid", `"@unknown":"EgU="`: "ends too early", `"@unknown":"CgA="`: "expected int32",
		`"n":1,"next":` + inner: "oneof", `"next":{"@unknown":""}`: "required", `"next":{}`: "required", `"@unknown":"","typo":1`: "typo",
	} {
		_, err := s.Encode(nil, []byte(`{"id":1,`+member+`}`))
		wantError(t, member, err, want)
	}
}

func TestFieldsShowsProtobufByNumbers(t *testing.T) {
	payload := mustEncode(t, mustParse(t, "a.proto", protoAll), `{"full_name":"hi","left":-3,"raw":"AP8=","d":9.5,"f32":7,"many":[{"e":1},{"e":2}]}`)
	want := `{"2":"hi","6":-3,"15":"AP8=","17":9.5,"21":7,"22":[{"14":1},{"14":2}]}`
	if got, ok := Fields(payload); !ok || string(got) != want {
		t.Errorf("fields = %s, %v; want %s", got, ok, want)
	}
	for _, other := range []string{"", "\x00\x01", "\x0a\x05x", `{"a":1}`} {
		if got, ok := Fields([]byte(other)); ok {
			t.Errorf("fields of %q = %s, want none", other, got)
		}
	}
}
