package definition

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/troupe-mq/troupe/wire/schema"
)

const proto3 = `syntax = "proto3"; `

// descriptorOf converts a descriptor from the text format to base64.
func descriptorOf(t *testing.T, text string) string {
	t.Helper()
	var file descriptorpb.FileDescriptorProto
	if err := prototext.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	data, err := proto.Marshal(&file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

// printedProtos returns files with all parts of the language, each as it is printed.
func printedProtos(t testing.TB) (texts []string) {
	for _, name := range []string{"proto2", "proto3", "edition"} {
		text, err := os.ReadFile("testdata/" + name + ".proto")
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(text))
	}
	return append(texts, "syntax = \"proto3\";\n")
}

func TestProtobufPrintKeepsAllButCommentsAndWhiteSpace(t *testing.T) {
	for _, want := range printedProtos(t) {
		d := mustParse(t, Protobuf, strings.ReplaceAll(want, "\n", " /* comment */ "))
		if d.Text() != want {
			t.Errorf("print = %s, want %s", d.Text(), want)
		}
		wantStablePrints(t, d)
		wantReason(t, d, d, "")
	}
}

func TestNormalizedProtobufDependsOnlyOnMeaning(t *testing.T) {
	for _, c := range []struct {
		a, b  string
		equal bool
	}{
		{`message A { A a_b = 1; int32 c = 2; }`, `message A { int32 c = 0x2; .p.A a_b = 1 [json_name = "aB"]; }`, true},
		{`message A { reserved 3, 1, 2; }`, `message A { reserved 1 to 3; }`, true},
		{`option (confluent.file_meta).tags = "t"; option (confluent.file_meta).doc = 'd';`, `option (.confluent.file_meta) = {doc: "d" tags: ["t"]};`, true},
		{`option (b) = 1; option (a) = 1;`, `option (a) = 1; option (b) = 1;`, true},
		{`option (a) = 1;`, `option (a) = 2;`, false},
		{`message A {} message B {}`, `message B {} message A {}`, false},
		{`message A { int32 a = 1; }`, `message A { optional int32 a = 1; }`, false},
	} {
		const head = proto3 + `package p; import "confluent/meta.proto";`
		if a, b := mustParse(t, Protobuf, head+c.a).Normalized(), mustParse(t, Protobuf, head+c.b).Normalized(); (a == b) != c.equal {
			t.Errorf("normalized prints:\n%s\n%s\nwant equal = %v", a, b, c.equal)
		}
	}
}

func TestMessageIndexesSurviveThePrint(t *testing.T) {
	text := mustParse(t, Protobuf, proto3+`package p; message A { map<bool, bool> m = 1; message B {} }`)
	descriptor := mustParse(t, Protobuf, descriptorOf(t, `syntax: "proto3" package: "p" message_type { name: "A"
		field { name: "m" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".p.A.MEntry" }
		nested_type { name: "MEntry" options { map_entry: true }
			field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_BOOL }
			field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_BOOL } }
		nested_type { name: "B" } }`))
	if got := mustParse(t, Protobuf, descriptor.Normalized()).RecordName([]int32{0, 1}); got != "p.A.B" || text.Normalized() == descriptor.Normalized() {
		t.Errorf("normalized descriptor = %s, want it to keep its indexes, which are not those of the text", descriptor.Normalized())
	}
	for _, c := range []struct {
		d       *Definition
		indexes []int32
		want    string
	}{{text, nil, "p.A"}, {text, []int32{0, 0}, "p.A.B"}, {descriptor, []int32{0, 1}, "p.A.B"}, {text, []int32{1}, ""}, {text, []int32{-1}, ""}} {
		if got := mustParse(t, Protobuf, c.d.Text()).RecordName(c.indexes); got != c.want {
			t.Errorf("message %v of %s = %q, want %q", c.indexes, c.d.Text(), got, c.want)
		}
	}
}

func TestBuiltInFilesCanBeRegisteredAndReferenced(t *testing.T) {
	for _, path := range []string{"google/protobuf/descriptor.proto", "google/protobuf/api.proto", "confluent/meta.proto", "confluent/types/decimal.proto"} {
		text, ok := schema.BuiltInProto(path)
		if !ok {
			text = descriptorOf(t, prototext.Format(protodesc.ToFileDescriptorProto(schema.StandardProto(path))))
		}
		d := mustParse(t, Protobuf, text)
		wantStablePrints(t, d)
		mustParse(t, Protobuf, `import "`+path+`"; import "google/protobuf/any.proto";`, File{path, d.Text()})
	}
}

func TestInvalidProtobufIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"\n":                                                        "empty",
		`message A {`:                                               "1:12: syntax error",
		`import "testdata/proto2.proto";`:                           "no reference has this name",
		`message A { extensions 1 [a = 1] }`:                        "syntax error",
		`import "loop";`:                                            "imports itself",
		proto3 + `message A { B b = 1; }`:                           `A.b: unknown type "B"`,
		proto3 + `message A { A a=1; A b=1; }`:                      "conflicting fields",
		proto3 + `enum E { ONE = 1; }`:                              "zero number",
		proto3 + `message A { required A a=1; }`:                    "cannot be required",
		`message A {} message A {}`:                                 "already declared",
		`message A { message B {} oneof o { group G = 1 {} } }`:     "message indexes",
		descriptorOf(t, `message_type { name: "A {} message B" }`):  "invalid",
		descriptorOf(t, `syntax: "editions" edition: EDITION_2024`): "2024",
	} {
		if _, err := Parse(Protobuf, text, []File{{"loop", `import "loop";`}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%s): error = %v, want %q", text, err, want)
		}
	}
}

func TestProtobufCompatibility(t *testing.T) {
	for _, c := range []struct{ reader, writer, want string }{
		{`int32 renamed = 1; string added = 3;`, `int32 a = 1; string removed = 2;`, ""},
		{`bool a = 1; sint64 b = 2; bytes c = 3; sfixed32 d = 4; fixed64 e = 5;`, `uint64 a = 1; sint32 b = 2; string c = 3; fixed32 d = 4; sfixed64 e = 5;`, ""},
		{`sint32 a = 1;`, `int32 a = 1;`, "M.a: the reader's sint32 cannot read the writer's int32 in field 1"},
		{`double a = 1;`, `float a = 1;`, "M.a: the reader's double"},
		{`enum E { A = 0; } E a = 1; E b = 2;`, `enum F { B = 0; C = 1; } F a = 1; int32 b = 2;`, ""},
		{`bytes a = 1;`, `M a = 1;`, "M.a: the reader's bytes cannot read the writer's message M"},
		{`message N {} N a = 1;`, `M a = 1;`, "M.a: the reader's message M.N"},
		{`message N {}`, ``, ""},
		{``, `message N {}`, "M.N: the reader lacks this message"},
		{`message N { bool a = 1; }`, `message N { bytes a = 1; }`, "M.N.a: "},
		{`repeated string a = 1; M b = 2; optional int32 c = 3;`, `string a = 1; repeated M b = 2; int32 c = 3;`, ""},
		{`repeated int32 a = 1; repeated double b = 2;`, `int32 a = 1; oneof o { double b = 2; }`, ""},
		{`int32 a = 1;`, `repeated int32 a = 1;`, "M.a: the reader's int32 cannot read the writer's repeated int32"},
		{`repeated int32 a = 1;`, `optional int32 a = 1;`, "M.a: field 1 is a number, so its label cannot change"},
		{`optional int32 a = 1;`, `required int32 a = 1;`, "M.a: field 1 is a number, so its label cannot change"},
		{`optional string a = 1; repeated M b = 2; oneof o { int32 c = 3; }`, `required string a = 1; required M b = 2; required int32 c = 3;`, ""},
		{`map<int64, M> renamed = 1;`, `map<int32, M> a = 1; map<int32, M> b = 2;`, ""},
		{`map<int32, bool> a = 1;`, `map<int32, M> a = 1;`, "M.AEntry.value: "},
		{`required M a = 1;`, ``, "M.a: the reader requires field 1"},
		{`required M a = 1;`, `optional M a = 1;`, "M.a: the reader requires field 1"},
		{``, `required M a = 1;`, "M.a: the writer requires field 1"},
		{`oneof o { M a = 1; M b = 2; }`, `oneof o { M a = 1; }`, ""},
		{`oneof o { M a = 1; M b = 2; }`, `optional M a = 1;`, ""},
		{`oneof renamed { M a = 1; M b = 2; }`, `oneof o { M a = 1; M b = 2; }`, ""},
		{`oneof o { M a = 1; }`, `oneof o { M a = 1; M b = 2; }`, "M.b: the writer has field 2 in the oneof o"},
		{`oneof o { M a = 1; M b = 2; }`, `M a = 1; oneof o { M b = 2; }`, "M.b: the reader has field 2 in the oneof o, but the writer can set it together with a"},
		{`oneof o { M a = 1; } M b = 2;`, `oneof o { M a = 1; M b = 2; }`, ""},
		{`oneof o { M a = 1; } oneof p { M b = 2; }`, `oneof p { M a = 1; } oneof o { M b = 2; }`, ""},
		{`oneof o { M a = 1; M b = 2; }`, `M a = 1; M b = 2;`, "M.b: the reader has field 2 in the oneof o"},
	} {
		head := textIf(!strings.Contains(c.reader+c.writer, "required"), proto3) + "message M {"
		wantReason(t, mustParse(t, Protobuf, head+c.reader+"}"), mustParse(t, Protobuf, head+c.writer+"}"), c.want)
	}
	wantReason(t, mustParse(t, Protobuf, "package a;"), mustParse(t, Protobuf, "package b;"), `package: the reader has "a"`)
}

func TestProtobufCheckFollowsReferences(t *testing.T) {
	order := func(pkg, name, id string) *Definition {
		user := mustParse(t, Protobuf, proto3+"package "+pkg+"; message "+name+" {"+id+" id = 1; }")
		return mustParse(t, Protobuf, proto3+`import "user.proto"; message Order { `+pkg+"."+name+" by = 1; }", File{"user.proto", user.Serialized()})
	}
	writer := order("a", "User", "int32")
	wantReason(t, order("a", "User", "int64"), writer, "")
	wantReason(t, order("a", "User", "string"), writer, "a.User.id: the reader's string")
	wantReason(t, order("b.c", "User", "int32"), writer, "")
	wantReason(t, order("b.c", "User", "string"), writer, "b.c.User.id: the reader's string")
	wantReason(t, order("a", "Person", "int32"), writer, "Order.by: the reader's message a.Person")
}

func FuzzProtobufText(f *testing.F) {
	for _, text := range printedProtos(f) {
		f.Add(text, text)
	}
	f.Fuzz(func(t *testing.T, reader, writer string) { fuzzPair(t, Protobuf, reader, writer) })
}

func FuzzProtobufDescriptor(f *testing.F) {
	for _, text := range printedProtos(f) {
		data, _ := base64.StdEncoding.DecodeString(mustParse(f, Protobuf, text).Serialized())
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) { fuzzPair(t, Protobuf, base64.StdEncoding.EncodeToString(data)) })
}
