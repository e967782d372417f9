package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// content is a key, a value or the value of a header, as the pages show it.
type content struct {
	Kind  string // "null", "JSON", "text", "binary", or the type of the schema that has decoded it
	Short string // one line
	Full  string // JSON with indentation, text, or a hex dump
	Bytes int    // size of the whole key or value
	Cut   bool   // whether Full is only the beginning

	Schema  string // id of the schema that the record names, or ""
	Problem string // why it is not decoded, or ""
	Note    string // what the reader of the decoded JSON must know, or ""
	Fields  string // JSON with the field numbers, if it is not decoded and has the form of Protobuf
}

const (
	shortRunes    = 200
	shortBytes    = 32
	maxDumpBytes  = 4 << 10 // number of bytes that a hex dump shows; the dump has about five characters for each byte
	maxShownBytes = 256 << 10
)

// newContent prepares a key, a value or the value of a header for a page. b has at least the beginning of the content. The
// parameter size is the length of the whole content, or -1 for null.
func newContent(b []byte, size int) content {
	if size < 0 {
		return content{Kind: "null", Short: "null", Full: "null"}
	}
	c := content{Kind: "text", Bytes: size}
	b = b[:min(len(b), maxShownBytes)]
	c.Cut = len(b) < size
	if c.Cut { // the last character may be incomplete
		for n := range min(len(b), utf8.UTFMax) {
			if r, _ := utf8.DecodeLastRune(b[:len(b)-n]); r != utf8.RuneError {
				b = b[:len(b)-n]
				break
			}
		}
	}
	if !isText(b) {
		shown := b[:min(len(b), maxDumpBytes)]
		c.Kind, c.Full, c.Cut = "binary", hex.Dump(shown), len(shown) < size
		c.Short = "0x" + hex.EncodeToString(b[:min(len(b), shortBytes)])
		if size > shortBytes {
			c.Short += "…"
		}
		return c
	}
	c.Full, c.Short = string(b), oneLine(b)
	if !c.Cut && len(b) > 0 && (b[0] == '{' || b[0] == '[') && indentedBytes(b) <= 4*len(b)+1<<10 {
		var indented bytes.Buffer
		if json.Indent(&indented, b, "", "  ") == nil {
			c.Kind, c.Full = "JSON", indented.String()
		}
	}
	return c
}

// isText reports whether people can read the bytes as text.
func isText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' })
}

// escapeControls escapes the control characters that compact JSON may have in its strings, so that the JSON counts as text.
func escapeControls(text []byte) []byte {
	if isText(text) {
		return text
	}
	var escaped []byte
	for _, r := range string(text) {
		if unicode.IsControl(r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

// oneLine returns the beginning of a text, with single spaces instead of line breaks.
func oneLine(b []byte) string {
	begin := b[:min(len(b), shortRunes*utf8.UTFMax)]
	runes := []rune(strings.Join(strings.Fields(strings.ToValidUTF8(string(begin), "")), " "))
	if len(runes) > shortRunes || len(begin) < len(b) {
		return string(runes[:min(len(runes), shortRunes)]) + "…"
	}
	return string(runes)
}

// indentedBytes returns the size that a JSON text would have with indentation. For deeply nested arrays, this size can be much
// larger than the text.
func indentedBytes(b []byte) int {
	size, depth, quoted := len(b), 0, false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			size += 1 + 2*depth
		case c == '}' || c == ']':
			depth--
			size += 1 + 2*max(depth, 0)
		case c == ',':
			size += 1 + 2*max(depth, 0)
		}
	}
	return size
}
