package definition

import (
	"encoding/json"
	"flag"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

var jsonPairs = flag.Int("json-pairs", 1000, "number of random pairs of JSON Schemas")

// jsonDice makes schemas and values from a small alphabet, so that they often meet. The schemas avoid the points in
// which the check is lenient.
type jsonDice struct{ *rand.Rand }

func (d jsonDice) word(words string) string {
	all := strings.Fields(words)
	return all[d.IntN(len(all))]
}

func (d jsonDice) name() string { return d.word("a b ab") }

func (d jsonDice) value(depth int) any {
	if depth == 0 || d.IntN(3) == 0 {
		scalars := []any{nil, true, false, -1, 0, 0.5, 1, 1.5, 2, 3, "", "a", "b", "ab"}
		return scalars[d.IntN(len(scalars))]
	}
	array, object := []any{}, map[string]any{}
	for range d.IntN(4) {
		item := d.value(depth - 1)
		array, object[d.word("a b ab c")] = append(array, item), item
	}
	return []any{array, object}[d.IntN(2)]
}

func (d jsonDice) schema(depth int) any {
	if depth < 0 || d.IntN(6) == 0 {
		return d.IntN(2) == 0
	}
	s := map[string]any{}
	for range 1 + d.IntN(2+2*depth) {
		d.addKeyword(s, depth-1)
	}
	return s
}

func (d jsonDice) addKeyword(s map[string]any, depth int) {
	switch d.IntN(13) {
	case 0:
		s["type"] = []any{d.word("null boolean integer number"), d.word("string array object")}
	case 1:
		s["enum"] = []any{d.value(0), d.value(1)}
	case 2:
		s[jsonLimits[d.IntN(len(jsonLimits))].keyword] = d.IntN(3)
	case 3:
		s[d.word("multipleOf minContains maxContains const")] = 1 + d.IntN(2)
	case 4:
		s["pattern"], s["uniqueItems"] = d.name(), d.IntN(2) == 0
	case 5:
		s["type"], s["properties"] = "object", map[string]any{d.name(): d.schema(depth), d.name(): d.schema(depth)}
	case 6:
		s["patternProperties"] = map[string]any{d.word("^a ^b b ^ab? ^a|b"): d.schema(depth)}
	case 7:
		s["required"], s["dependentRequired"] = []any{d.name()}, map[string]any{d.name(): []any{d.name()}}
	case 8:
		s[d.word("allOf anyOf prefixItems")] = []any{d.schema(depth), d.schema(depth)}
	case 9:
		s["if"], s[d.word("then else")] = d.schema(depth), d.schema(depth)
	case 10:
		s[d.word("items additionalProperties")] = []any{map[string]any{"$ref": "#"}, d.schema(depth), false}[d.IntN(3)]
	case 11:
		s[d.word("not contains propertyNames unevaluatedItems unevaluatedProperties")] = d.schema(depth)
	default:
		s["dependentSchemas"] = map[string]any{d.name(): d.schema(depth)}
	}
}

// change returns a copy of a schema with a change in one subschema.
func (d jsonDice) change(schema any) any {
	s, ok := schema.(map[string]any)
	if !ok {
		return d.schema(1)
	}
	s = maps.Clone(s)
	key := sortedKeys(s)[d.IntN(len(s))]
	switch key {
	case "items", "additionalProperties", "not", "if", "then", "else", "contains", "propertyNames", "unevaluatedItems", "unevaluatedProperties":
		s[key] = d.change(s[key])
	case "allOf", "anyOf", "prefixItems":
		s[key] = []any{d.change(s[key].([]any)[0]), s[key].([]any)[1]}
	case "properties", "patternProperties", "dependentSchemas":
		members, name := maps.Clone(s[key].(map[string]any)), d.name()
		members[name], s[key] = d.change(members[name]), members
	default:
		if key != "type" {
			delete(s, key)
		}
		d.addKeyword(s, 0)
	}
	return s
}

func TestCompatibleJSONReaderAcceptsValuesOfWriter(t *testing.T) {
	validator := func(schema any) *jsonschema.Schema {
		compiler := jsonschema.NewCompiler()
		if err := compiler.AddResource("schema:///a", schema); err != nil {
			t.Fatal(err)
		}
		return compiler.MustCompile("schema:///a")
	}
	text := func(value any) string {
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	judged := 0
	for seed := range *jsonPairs {
		d := jsonDice{rand.New(rand.NewPCG(uint64(seed), 0))}
		reader := d.schema(d.IntN(3))
		writer := d.change(reader)
		if seed%2 == 0 {
			reader, writer = writer, reader
		}
		if len(Check(mustJSON(t, text(reader)), mustJSON(t, text(writer)))) > 0 {
			continue
		}
		reads, writes := validator(reader), validator(writer)
		for range 100 {
			if value := d.value(2); writes.Validate(value) == nil {
				judged++
				if err := reads.Validate(value); err != nil {
					t.Fatalf("seed %d: compatible reader refuses %s: %v\nreader %s\nwriter %s", seed, text(value), err, text(reader), text(writer))
				}
			}
		}
	}
	if judged < *jsonPairs {
		t.Errorf("judged values = %d, want at least %d", judged, *jsonPairs)
	}
}
