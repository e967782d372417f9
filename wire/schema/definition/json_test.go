package definition

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func mustJSON(t testing.TB, text string, references ...File) *Definition {
	t.Helper()
	return mustParse(t, JSON, text, references...)
}

// jsonChanges returns the lines of each change.
func jsonChanges(t testing.TB) (changes [][]string) {
	text, err := os.ReadFile("testdata/json_changes.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(strings.TrimSpace(string(text)), "\n\n")[1:] {
		changes = append(changes, strings.Split(block, "\n"))
	}
	return changes
}

func TestJSONChangesHaveTheirLevels(t *testing.T) {
	for _, lines := range jsonChanges(t) {
		level, name, _ := strings.Cut(lines[0], " ")
		t.Run(name, func(t *testing.T) {
			older, newer := mustJSON(t, lines[1]), mustJSON(t, lines[2])
			backward, forward := Check(newer, older), Check(older, newer)
			if (len(backward) == 0) != (level == "FULL" || level == "BACKWARD") || (len(forward) == 0) != (level == "FULL" || level == "FORWARD") {
				t.Fatalf("backward = %q, forward = %q, want the level %s", backward, forward, level)
			}
			got := backward
			if level == "BACKWARD" {
				got = forward
			}
			if want := lines[3:]; len(want) > 0 && !slices.Equal(got, want) {
				t.Errorf("messages = %q, want %q", got, want)
			}
		})
	}
}

func TestJSONPrintKeepsOrderAndNormalFormSortsKeys(t *testing.T) {
	d := mustJSON(t, ` { "title": "\u00e9<\/\u001f\n", "enum": [ 2.50, {"b": null, "a": 1, "a": true} ] } `)
	got := []string{d.Text(), d.Normalized(), d.RecordName(nil)}
	want := []string{
		`{"title":"é</\u001F\n","enum":[2.50,{"b":null,"a":true}]}`,
		`{"enum":[2.50,{"a":true,"b":null}],"title":"é</\u001F\n"}`,
		"é</\x1f\n",
	}
	if !slices.Equal(got, want) {
		t.Errorf("text, normal form and name = %q, want %q", got, want)
	}
}

func TestMalformedJSONIsRefused(t *testing.T) {
	for _, text := range []string{``, `{`, `}`, `{"a"}`, `{"a":}`, `{"a":1,}`, `{1:1}`, `{[]:1}`, `[1,]`, `[1}`, `{}{}`} {
		if got, err := parseTree(text); err == nil {
			t.Errorf("parse of %q = %s, want an error", text, got)
		}
	}
}

func TestInvalidJSONSchemaIsRefusedUnlessStored(t *testing.T) {
	file := filepath.Join(t.TempDir(), "valid.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`"string"`:                            `#: "string" is not a schema`,
		`{"properties":{"a":{"type":"int"}}}`: `#/properties/a/type: "int" is not a type`,
		`{"type":[]}`:                         "is not a type",
		`{"required":true}`:                   "is not an array of names",
		`{"required":[1]}`:                    "#/required/0",
		`{"minLength":-1}`:                    "0 or more",
		`{"maximum":1e999999}`:                "range of a double",
		`{"multipleOf":0}`:                    "above 0",
		`{"oneOf":{}}`:                        "array of schemas",
		`{"pattern":"(a"}`:                    "regular expression",
		`{"patternProperties":{"[a":{}}}`:     "regular expressions",
		`{"$ref":"#/$defs/a"}`:                "is not in the schema or its references",
		`{"$ref":"file://` + filepath.ToSlash(file) + `"}`: "is not in the schema or its references",
	} {
		if _, err := Parse(JSON, text, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error for %s = %v, want %q", text, err, want)
		}
		if d, err := ParseStored(JSON, text, nil); err != nil || d.Text() != text || len(Check(d, d)) > 0 {
			t.Errorf("stored schema %s is changed or incompatible with itself, error %v", text, err)
		}
	}
}

func TestJSONCheckFollowsReferences(t *testing.T) {
	for _, c := range []struct{ text, name, reference string }{
		{`{"$ref":"a b.json"}`, "a b.json", `{"type":%q}`},
		{`{"$ref":"./a.json#/x~1y/0/%25"}`, "a.json", `{"x/y":[{"%%":{"type":%q}}]}`},
		{`{"$id":"app://x/y/root","$ref":"a.json"}`, "a.json", `{"$ref":"#/x","x":{"type":%q}}`},
		{`{"$id":"app://x/y/root","$ref":"../a"}`, "app://x/a", `{"type":%q}`},
		{`{"$id":"urn:root","$ref":"a.json"}`, "a.json", `{"type":%q}`},
		{`{"$id":"a.json","$ref":"sub/a.json"}`, "sub/a.json", `{"type":%q}`},
		{`{"$schema":"urn:unknown","$ref":"urn:a#x"}`, "other", `{"$id":"urn:a","y":{"$id":"#x","type":%q}}`},
	} {
		narrow := mustJSON(t, c.text, File{c.name, fmt.Sprintf(c.reference, "integer")})
		wide := mustJSON(t, c.text, File{c.name, fmt.Sprintf(c.reference, "number")})
		if widened, narrowed := Check(wide, narrow), Check(narrow, wide); len(widened) != 0 || len(narrowed) != 1 {
			t.Errorf("%s: widened = %q, narrowed = %q, want only the second refused", c.text, widened, narrowed)
		}
	}
}

// jsonSeries joins copies of a text, in which THIS and NEXT stand for the number of the copy and of the next one.
func jsonSeries(count int, text string) string {
	parts := make([]string, count)
	for i := range parts {
		parts[i] = strings.ReplaceAll(strings.ReplaceAll(text, "THIS", fmt.Sprint(i)), "NEXT", fmt.Sprint(i+1))
	}
	return strings.Join(parts, ",")
}

func TestOversizedJSONSchemaIsRefused(t *testing.T) {
	for _, text := range []string{
		strings.Repeat(`{"not":`, MaxDepth+1),
		`{"allOf":[` + jsonSeries(maxJSONParts, `{}`) + `]}`,
		`{"allOf":[{"$ref":"#"},{"$ref":"#"}],"unevaluatedItems":false}`,
	} {
		if _, err := Parse(JSON, text, nil); !errors.Is(err, ErrTooLarge) {
			t.Errorf("error for %.40s = %v, want ErrTooLarge", text, err)
		}
		if _, err := ParseStored(JSON, text, nil); err != nil && json.Valid([]byte(text)) {
			t.Errorf("error for stored %.40s = %v, want none", text, err)
		}
	}
}

func TestLargeTaggedUnionMayChangeItsOrder(t *testing.T) {
	var events []string
	for i := range 100 {
		fields := jsonSeries(20, fmt.Sprintf(`"field%d_THIS":{"type":"string"}`, i))
		events = append(events, fmt.Sprintf(`{"properties":{"kind":{"const":%d},%s}}`, i, fields))
	}
	writer := mustJSON(t, `{"oneOf":[`+strings.Join(events, ",")+`]}`)
	slices.Reverse(events)
	if got := Check(mustJSON(t, `{"oneOf":[`+strings.Join(events, ",")+`]}`), writer); len(got) > 0 {
		t.Errorf("messages = %q, want none", got)
	}
}

func TestJSONCheckBoundsItsWork(t *testing.T) {
	chain := func(length int, link string) string {
		link = strings.ReplaceAll(link, "@", `{"$ref":"#/NEXT"}`)
		return fmt.Sprintf(`{"$ref":"#/0",%s,"%d":{"type":"integer"}}`, jsonSeries(length, `"THIS":`+link), length)
	}
	for _, c := range []struct {
		name, writer string
		tooComplex   bool
	}{
		{"doubling properties", chain(60, `{"properties":{"a":@,"b":@}}`), false},
		{"doubling allOf", chain(60, `{"allOf":[@,@]}`), false},
		{"doubling oneOf of arrays", chain(60, `{"type":"array","oneOf":[{"items":@},{"items":@}]}`), false},
		{"product of unions", `{"type":["object","integer"],"allOf":[` + jsonSeries(20, `{"oneOf":[{"required":["aTHIS"]},{"required":["bTHIS"]}]}`) + `]}`, false},
		{"long union", `{"oneOf":[` + jsonSeries(1000, `{"properties":{"k":{"const":THIS},"v":{"type":"integer"}}}`) + `]}`, false},
		{"long enum", `{"type":"integer","enum":[` + jsonSeries(10000, `THIS`) + `]}`, false},
		{"wide object", `{"properties":{` + jsonSeries(5000, `"pTHIS":{"type":["integer","null"]}`) + `}}`, false},
		{"doubling oneOf", chain(60, `{"oneOf":[@,@]}`), true},
		{"long chain", chain(5000, `@`), true},
		{"large patterns", `{"properties":{"a":{"type":"integer"}},"patternProperties":{` + jsonSeries(1000, `"\\pL{1000}THIS":{}`) + `}}`, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := Check(mustJSON(t, strings.ReplaceAll(c.writer, "integer", "number")), mustJSON(t, c.writer))
			if c.tooComplex != (len(got) > 0) || c.tooComplex && !strings.Contains(got[0], "too complex") {
				t.Errorf("messages = %q, want too complex: %t", got, c.tooComplex)
			}
		})
	}
}

func FuzzJSON(f *testing.F) {
	for _, lines := range jsonChanges(f) {
		f.Add(lines[1], lines[2])
	}
	f.Add(`{"$ref":"#"}`, `{"anyOf":[{"not":{"$ref":"#"}},{"$ref":"#"}]}`)
	f.Fuzz(func(t *testing.T, first, second string) { // Parse and Check would hide panics
		reader, err := parseJSON(first, []File{{"a", second}}, false)
		if err != nil {
			return
		}
		again, err := parseJSON(reader.text(), []File{{"a", second}}, false)
		if err != nil || again.text() != reader.text() || again.normalized() != reader.normalized() {
			t.Fatalf("the print %s is not stable, error %v", reader.text(), err)
		}
		if got := Check(&Definition{format: JSON, form: reader}, &Definition{format: JSON, form: again}); len(got) > 0 {
			t.Errorf("check against its own print = %q, want no message", got)
		}
		if writer, err := parseJSON(second, nil, false); err == nil {
			reader.check(writer, &findings{})
		}
	})
}
