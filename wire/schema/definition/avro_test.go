package definition

import (
	"fmt"
	"strings"
	"testing"
)

func avroRecord(name, fields string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`
}

var avroPrints = []struct{ text, want string }{
	{` {"type": "string", "doc": "dropped"} // comment`, `"string"`},
	{`{"scale":2,"type":"bytes","logicalType":"decimal"}`, `{"type":"bytes","scale":2,"logicalType":"decimal"}`},
	{`{"p":[1.50,1e2,1e7,0.0001,-0],"values":["null"],"type":"map"}`, `{"type":"map","values":["null"],"p":[1.5,100.0,1.0E7,1.0E-4,0]}`},
	{
		`{"aliases":["a.F","b.G","F"],"p":1,"default":"X","symbols":["X"],"doc":"é\n","name":"a.E","type":"enum"}`,
		`{"type":"enum","name":"E","namespace":"a","doc":"é\n","symbols":["X"],"default":"X","p":1,"aliases":["F","b.G"]}`,
	},
	{
		avroRecord("a.R", `{"name":"r","type":{"type":"a.R"}},{"name":"f","type":{"size":1,"type":"fixed","name":"F","namespace":""}}`),
		`{"type":"record","name":"R","namespace":"a","fields":[{"name":"r","type":"R"},{"name":"f","type":{"type":"fixed","name":"F","namespace":"","size":1}}]}`,
	},
	{
		avroRecord("R", `{"p":1,"aliases":["g"],"order":"IGNORE","default":"1","doc":"","type":"float","name":"f"}`),
		avroRecord("R", `{"name":"f","type":"float","doc":"","default":1.0,"order":"ignore","aliases":["g"],"p":1}`),
	},
}

func TestAvroIsPrintedAsInJava(t *testing.T) {
	for _, c := range avroPrints {
		d := mustParse(t, Avro, c.text)
		if d.Text() != c.want {
			t.Errorf("print of %s = %s, want %s", c.text, d.Text(), c.want)
		}
		wantStablePrints(t, d)
	}
}

func TestNormalizedAvroSortsPropertiesAndAliases(t *testing.T) {
	got := mustParse(t, Avro, `{"type":"enum","name":"E","doc":"d","symbols":["Y","X"],"q":{"b":1,"a":2},"p":1,"aliases":["G","F"]}`).Normalized()
	if want := `{"type":"enum","name":"E","doc":"d","symbols":["Y","X"],"p":1,"q":{"a":2,"b":1},"aliases":["F","G"]}`; got != want {
		t.Errorf("normalized = %s, want %s", got, want)
	}
}

func TestInvalidAvroIsRefused(t *testing.T) {
	for _, c := range []struct {
		text, want string
		stored     bool // whether ParseStored accepts the text
	}{
		{``, "invalid JSON", false},
		{`{"type":"array"}`, "items: expected a type", false},
		{`["int",["long"]]`, "cannot contain a union", false},
		{`["int",{"type":"int","logicalType":"date"}]`, "has int twice", false},
		{`{"type":"fixed","name":"F","size":-1}`, `"size"`, false},
		{`{"type":"enum","name":"E","symbols":["A","A"]}`, "appears twice", false},
		{`{"type":"enum","name":"E","symbols":[1]}`, `"symbols"`, false},
		{`{"type":"record","name":"R"}`, `"fields"`, false},
		{avroRecord("", ""), `no "name"`, false},
		{avroRecord("int", ""), "primitive", false},
		{avroRecord("R", `{"name":"f","type":"S"}`), `record R: field f: unknown type "S"`, false},
		{avroRecord("R", numbered(2, `{"name":"f","type":"int"}`, ",")), "field f appears twice", false},
		{avroRecord("R", `{"name":"f","type":`+avroRecord("R", "")+`}`), "inside itself", false},
		{avroRecord("R", numbered(2, `{"name":"f#","type":{"type":"fixed","name":"F","size":#}}`, ",")), "two different", false},
		{avroRecord("R", `{"name":"e","type":"double","default":"NaN"},{"name":"f","type":["double"],"default":"NaN"}`), "field f: the default", true},
		{avroRecord("R", `{"name":"f","type":`+avroRecord("a.S", `{"name":"g","type":"R"}`)+`}`), `unknown type "a.R"`, true},
		{avroRecord("my-db.R", ""), `invalid name "my-db"`, true},
		{avroRecord("R", `{"name":"1st","type":"int"}`), "invalid name", true},
		{avroRecord("R", `{"name":"f","type":"string","default":null}`), "field f: the default null does not fit", true},
		{avroRecord("R", `{"name":"f","type":{"type":"array","items":"int"},"default":[2147483648]}`), "does not fit", true},
		{avroRecord("R", `{"name":"n","type":"int"},{"name":"f","type":["null","R"],"default":{}}`), "does not fit", true},
		{`{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "not one of the symbols", true},
	} {
		if _, err := Parse(Avro, c.text, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Parse(%s): error = %v, want %q", c.text, err, c.want)
		}
		if _, err := ParseStored(Avro, c.text, nil); (err == nil) != c.stored {
			t.Errorf("ParseStored(%s): error = %v, want acceptance = %v", c.text, err, c.stored)
		}
	}
}

func TestResolvedAvroDefinesEachReferencedTypeAtItsFirstUse(t *testing.T) {
	const unit = `{"type":"enum","name":"Unit","namespace":"si","symbols":["M"],"q":1,"p":2}`
	got := mustParse(t, Avro, avroRecord("shop.Box", `{"name":"w","type":"shop.Size"},{"name":"h","type":["Size","si.Unit"]}`),
		File{"si.Unit", unit}, File{"unused", avroRecord("Unused", "")}, File{"shop.Size", avroRecord("shop.Size", `{"name":"u","type":"si.Unit"}`)})
	want := `{"type":"record","name":"Box","namespace":"shop","fields":[{"name":"w","type":` +
		avroRecord("Size", `{"name":"u","type":`+unit+`}`) + `},{"name":"h","type":["Size","si.Unit"]}]}`
	if got.Resolved() != want {
		t.Errorf("resolved = %s, want %s", got.Resolved(), want)
	}
	if want := mustParse(t, Avro, want).Normalized(); got.Loose() != want {
		t.Errorf("loose form = %s, want %s", got.Loose(), want)
	}
}

func TestAvroReferencesArePrintedByNameAndCompared(t *testing.T) {
	user := func(id string) File { return File{"a.User", avroRecord("a.User", `{"name":"id","type":"`+id+`"}`)} }
	text := avroRecord("Order", `{"name":"by","type":"a.User"}`)
	inline := mustParse(t, Avro, strings.Replace(text, `"a.User"`, user("int").Text, 1), user("int"))
	if inline.Text() != text {
		t.Errorf("print = %s, want %s", inline.Text(), text)
	}
	wantReason(t, inline, mustParse(t, Avro, text, user("long")), "Order.by.id: the reader's int cannot read the writer's long")
	for text, want := range map[string]string{text: "Order", `"a.User"`: "a.User", `["a.User"]`: ""} {
		if got := mustParse(t, Avro, text, user("int")).RecordName(nil); got != want {
			t.Errorf("record name of %s = %q, want %q", text, got, want)
		}
	}
}

var avroPairs = []struct{ reader, writer, want string }{
	{`"double"`, `["int","long","float"]`, ""},
	{`"int"`, `"long"`, "schema: the reader's int cannot read the writer's long"},
	{`["null","bytes"]`, `"string"`, ""},
	{`["null","int"]`, `["int","string"]`, "schema: the reader's union has no branch for the writer's string"},
	{`{"type":"bytes","logicalType":"decimal","precision":4}`, `{"type":"bytes","logicalType":"decimal","precision":9}`, ""},
	{`{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, "schema.*: the reader's int"},
	{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":2}`, "F: the reader's fixed F has 1 bytes"},
	{`{"type":"fixed","name":"a.F","size":1,"aliases":["G"]}`, `{"type":"fixed","name":"a.G","size":1}`, ""},
	{`{"type":"fixed","name":"a.F","size":1,"aliases":["G"]}`, `{"type":"fixed","name":"b.G","size":1}`, "F: the reader's fixed a.F cannot"},
	{`{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["B"]}`, `E: the reader's enum E lacks the writer's symbol "B"`},
	{`{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, `{"type":"enum","name":"E","symbols":["B"]}`, ""},
	{avroRecord("a.R", `{"name":"f","type":["int","null"],"default":null}`), avroRecord("b.R", `{"name":"g","type":"int"}`), ""},
	{`["null",` + avroRecord("R", `{"name":"f","type":"int"}`) + `]`, avroRecord("R", ""), "schema.f: the reader's field has no default"},
	{`[` + avroRecord("a.R", `{"name":"f","type":"int"}`) + `,` + avroRecord("b.R", "") + `]`, avroRecord("a.R", ""), ""},
	{avroRecord("R", `{"name":"f","aliases":["g"],"type":["null","R"]}`), avroRecord("R", `{"name":"g","type":["R","null"]}`), ""},
	{avroRecord("R", `{"name":"f1","aliases":["f2"],"type":"int"}`), avroRecord("R", numbered(2, `{"name":"f#","type":"int"}`, ",")), "R.f1: the reader's field matches"},
}

func TestAvroCompatibility(t *testing.T) {
	for _, c := range avroPairs {
		wantReason(t, mustParse(t, Avro, c.reader), mustParse(t, Avro, c.writer), c.want)
	}
}

func TestAvroCheckBoundsItsWork(t *testing.T) {
	chain := func(length int, leaf string) *Definition { // has 2^length paths
		types := avroRecord("R0", `{"name":"f","type":"`+leaf+`"}`) + "," +
			numbered(length, avroRecord("R#", `{"name":"a","type":"R@"},{"name":"b","type":"R@"}`), ",")
		return mustParse(t, Avro, fmt.Sprintf(`"R%d"`, length), File{"types", "[" + types + "]"})
	}
	wantReason(t, chain(100, "long"), chain(100, "int"), "")
	if reasons := Check(chain(100, "int"), chain(100, "long")); len(reasons) != 1 || !strings.HasPrefix(reasons[0], "R100.a.a") {
		t.Errorf("reasons = %q, want one for the first path", reasons)
	}
	wide := mustParse(t, Avro, "["+numbered(2000, avroRecord("R#", ""), ",")+"]")
	for _, d := range []*Definition{wide, chain(maxAvroCheckDepth, "int")} {
		wantReason(t, d, d, "schema: the reader and the writer are too complex")
	}
	if got := len(Check(mustParse(t, Avro, `"int"`), wide)); got != maxFindings {
		t.Errorf("number of reasons = %d, want %d", got, maxFindings)
	}
}

func FuzzAvro(f *testing.F) {
	for _, c := range avroPairs {
		f.Add(c.reader, c.writer)
	}
	for _, c := range avroPrints {
		f.Add(c.text, c.want)
	}
	f.Fuzz(func(t *testing.T, reader, writer string) { fuzzPair(t, Avro, reader, writer) })
}

func TestCopiesOfAvroTypeDoNotMultiplyCostOfFirstDefinition(t *testing.T) {
	field := func(name string, aliases int) string {
		return `{"name":"` + name + `","type":{"type":"fixed","name":"F","size":1,"aliases":[` + numbered(aliases, `"n.G"`, ",") + `]}}`
	}
	allocations := func(copies int) float64 {
		text := avroRecord("R", field("first", 5000)+","+numbered(copies, field("f#", 1), ","))
		return testing.AllocsPerRun(1, func() { mustParse(t, Avro, text) })
	}
	if one, many := allocations(1), allocations(50); many > 2*one {
		t.Errorf("allocations with 50 short copies = %v, want at most twice the %v with one", many, one)
	}
}
