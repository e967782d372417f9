package schema

import (
	"strings"
	"testing"
)

func TestLinesGiveEachFieldALine(t *testing.T) {
	for text, want := range map[string]string{
		` "int" `:            `"int"`,
		`{ }`:                `{}`,
		"message A {\r\n}\n": "message A {|}",
		`{"fields": [{"a": 1.0}, {"b": "\u00e9 \""}], "x": [1]}`: `{|  "fields": [|    {"a":1.0},|    {"b":"\u00e9 \""}|  ],|  "x": [1]|}`,
	} {
		if got := strings.Join((&Version{Text: text}).Lines(), "|"); got != want {
			t.Errorf("lines of %s = %s, want %s", text, got, want)
		}
	}
	deep := Version{Text: strings.Repeat("[", 5000) + strings.Repeat("]", 5000)}
	if got, want := len(deep.Lines()), 2*layoutDepth+1; got != want {
		t.Errorf("lines of a deep text = %d, want %d", got, want)
	}
}
