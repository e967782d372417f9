package main

import (
	"encoding/json"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/troupe-mq/troupe/wire"
)

// jsonFlag adds --json.
func jsonFlag(cmd *cobra.Command, asJSON *bool) {
	cmd.Flags().BoolVar(asJSON, "json", false, "write JSON instead of a table")
}

// writeJSON writes a value as indented JSON.
func writeJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// printable escapes line breaks, control characters and invalid UTF-8. So a text from a client or a file stays on one line, and
// cannot control the terminal.
func printable(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, isUnprintable) {
		return s
	}
	var out strings.Builder
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && size == 1 || isUnprintable(r) {
			quoted := strconv.QuoteToASCII(s[i : i+size])
			out.WriteString(quoted[1 : len(quoted)-1])
		} else {
			out.WriteString(s[i : i+size])
		}
		i += size
	}
	return out.String()
}

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// grouped returns a number with separators: 1234567 becomes 1,234,567.
func grouped(n int64) string { return wire.GroupDigits(n, ",") }

// megabytes returns a size in megabytes.
func megabytes(n int64) string { return strconv.FormatFloat(float64(n)/1e6, 'f', 1, 64) + " MB" }

// plural returns a number with its noun: 1 record, 2 records.
func plural(n int64, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return strconv.FormatInt(n, 10) + " " + thing + "s"
}
