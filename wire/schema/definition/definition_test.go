package definition

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func mustParse(t testing.TB, format, text string, references ...File) *Definition {
	t.Helper()
	d, err := Parse(format, text, references)
	if err != nil {
		t.Fatalf("Parse(%.2000s): %v", text, err)
	}
	return d
}

// numbered joins n copies of a text, with # replaced by 1 to n, and @ by the number before.
func numbered(n int, text, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)), "@", fmt.Sprint(i))
	}
	return strings.Join(parts, separator)
}

// wantReason checks the beginning of the first reason, or that there is none.
func wantReason(t *testing.T, reader, writer *Definition, want string) {
	t.Helper()
	if got := strings.Join(Check(reader, writer), "\n"); !strings.HasPrefix(got, want) || want == "" && got != "" {
		t.Errorf("reader %.500s\nwriter %.500s\nreasons = %q, want %q", reader.Text(), writer.Text(), got, want)
	}
}

// wantStablePrints checks that each print of a schema is that schema again.
func wantStablePrints(t *testing.T, d *Definition) {
	t.Helper()
	for _, text := range []string{d.Text(), d.Serialized()} {
		if again := mustParse(t, d.format, text); again.Text() != d.Text() || again.Normalized() != d.Normalized() {
			t.Errorf("second print = %s, want %s", again.Text(), d.Text())
		}
	}
	again, err := ParseStored(d.format, d.Normalized(), nil)
	if !errors.Is(err, ErrTooLarge) && (err != nil || again.Normalized() != d.Normalized()) {
		t.Errorf("the normalized print %s changes when it is parsed; error: %v", d.Normalized(), err)
	}
}

func fuzzPair(t *testing.T, format string, texts ...string) {
	var parsed []*Definition
	for _, text := range texts {
		if d, err := Parse(format, text, nil); err == nil {
			wantStablePrints(t, d)
		}
		if d, err := ParseStored(format, text, nil); errors.Is(err, errPanic) {
			t.Fatal(err)
		} else if err == nil && d.Normalized() != "" && d.Serialized() != "" {
			parsed = append(parsed, d)
		}
	}
	for _, writer := range parsed {
		if reasons := Check(parsed[0], writer); len(reasons) > 0 && strings.HasPrefix(reasons[0], "schema: "+errPanic.Error()) {
			t.Fatal(reasons)
		}
	}
}

func TestFormatsAreNotMixed(t *testing.T) {
	wantReason(t, mustParse(t, Avro, `"int"`), mustParse(t, Protobuf, `message A {}`), "schemaType: the reader has AVRO")
	if _, err := Parse("XML", `"int"`, nil); err == nil {
		t.Error("Parse accepted an unknown format")
	}
}

func TestOversizedSchemasAreRefused(t *testing.T) {
	long, padded := strings.Repeat("a", 900), `"int"`+strings.Repeat(" ", MaxBytes)
	var diamonds []File
	for i := range 60 {
		diamonds = append(diamonds, File{fmt.Sprint(i), numbered(i, `import public "@";`, "")})
	}
	twins := avroRecord("A", `{"name":"f","type":["A",`+avroRecord("B", `{"name":"f","type":["A","B"]}`)+`],"default":`+
		strings.Repeat(`{"f":`, 60)+"1"+strings.Repeat("}", 61))
	for name, c := range map[string]struct {
		format, text string
		references   []File
	}{
		"text":             {Avro, padded, nil},
		"references":       {Avro, `"int"`, slices.Repeat([]File{{"a", `"int"`}}, MaxReferences+1)},
		"total":            {Avro, `"int"`, slices.Repeat([]File{{"a", padded}}, 4)},
		"print":            {Avro, `{"type":"int","p":[` + strings.Repeat("1e6,", MaxBytes/10) + `1]}`, nil},
		"nested unions":    {Avro, strings.Repeat("[", MaxBytes), nil},
		"namespace":        {Avro, avroRecord(long+long+".A", ""), nil},
		"defaults":         {Avro, twins, nil},
		"nested messages":  {Protobuf, strings.Repeat("message A {", 1000), nil},
		"nested option":    {Protobuf, "option (a) = " + strings.Repeat("{a:", 1000), nil},
		"public imports":   {Protobuf, `import "59";`, diamonds},
		"scopes to search": {Protobuf, `import "b"; package ` + numbered(100, "abcd", ".") + "; message A {" + numbered(2000, "B f# = #;", "") + "}", []File{{"b", "message B {}"}}},
		"names in options": {Protobuf, `import "google/protobuf/descriptor.proto"; enum E {` + long + `=0;} message M { repeated E e = 1; }
			extend google.protobuf.FileOptions { optional M m = 5000; } option (m) = {e: [` + numbered(3000, "0", ",") + "]};", nil},
		"names in a descriptor": {Protobuf, descriptorOf(t, `service { name: "`+strings.Repeat(long, 200)+`"`+numbered(5000, `method { name: "m#" }`, " ")+"}"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse(c.format, c.text, c.references); !errors.Is(err, ErrTooLarge) {
				t.Errorf("error = %.300v, want ErrTooLarge", err)
			}
		})
	}
	if _, err := ParseStored(Avro, padded, nil); err != nil {
		t.Errorf("ParseStored of a text above MaxBytes: %v", err)
	}
}

// BenchmarkLargest shows what the most expensive schemas within MaxBytes cost, compared with a small one.
func BenchmarkLargest(b *testing.B) {
	for _, c := range []struct{ name, format, text string }{
		{"avro/small", Avro, avroRecord("A", numbered(50, `{"name":"f#","type":"int"}`, ","))},
		{"avro/fields", Avro, avroRecord("A", numbered(17_000, `{"name":"f#","type":"int"}`, ","))},
		{"protobuf/small", Protobuf, proto3 + "message A {" + numbered(50, "int32 f#=#;", "") + "}"},
		{"protobuf/fields", Protobuf, proto3 + "message A {" + numbered(17_000, "optional A f#=#;", "") + "}"},
		{"protobuf/maps", Protobuf, proto3 + "message A {" + numbered(16_000, "map<bool,A>f#=#;", "") + "}"},
		{"protobuf/options", Protobuf, numbered(35_000, "option a=1;", "")},
		{"protobuf/enum", Protobuf, proto3 + "enum E {" + numbered(28_000, "V@=@;", "") + "}"},
		{"protobuf/ranges", Protobuf, "message A {" + numbered(13_000, "reserved #1; extensions #2;", "") + "}"},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				d := mustParse(b, c.format, c.text)
				Check(d, d)
			}
		})
	}
}
