package schema

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/tidwall/gjson"
)

const (
	layoutWidth = 100 // bytes of an object or an array that stays on one line
	layoutDepth = 20  // deeper values stay on one line, so the layout cannot be much longer than the text
)

// Lines returns the text for people. Registries store JSON as a single line; here each field gets a line of its own.
func (v *Version) Lines() []string {
	text := v.Text
	if compact := new(bytes.Buffer); json.Compact(compact, []byte(text)) == nil {
		var out strings.Builder
		layOut(&out, gjson.Parse(compact.String()), 0, true)
		text = out.String()
	}
	return strings.Split(strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n")), "\n")
}

// layOut writes a value. With unfold, it gives each member a line even if all would fit on one.
func layOut(out *strings.Builder, value gjson.Result, depth int, unfold bool) {
	raw := value.Raw
	if value.Type != gjson.JSON || len(raw) == len("{}") || depth == layoutDepth || !unfold && len(raw) <= layoutWidth {
		out.WriteString(raw)
		return
	}
	before, newLine := raw[:1], "\n"+strings.Repeat("  ", depth)
	for key, member := range value.ForEach {
		out.WriteString(before + newLine + "  ")
		if value.IsObject() {
			out.WriteString(key.Raw + ": ")
		}
		layOut(out, member, depth+1, key.Str == "fields" || key.Str == "properties")
		before = ","
	}
	out.WriteString(newLine + raw[len(raw)-1:])
}
