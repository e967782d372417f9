package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// property is one key and value of a properties file.
type property struct {
	key, value string
	line       int // number of its first line, from 1
}

// parseProperties parses Java's properties format, as in server.properties. Comments begin with # or !, and lines
// continue after a backslash. Between key and value is =, : or white space. A key may appear more than once.
//
// Kafka: reads the file as Latin-1; Troupe reads UTF-8 and UTF-16.
func parseProperties(text string) ([]property, error) {
	var properties []property
	for _, logical := range logicalLines(text) {
		key, value := splitProperty(logical.text)
		parsed := property{line: logical.number}
		var err error
		if parsed.key, err = unescapeProperty(key); err != nil {
			return nil, fmt.Errorf("line %d: %w", logical.number, err)
		}
		if parsed.value, err = unescapeProperty(value); err != nil {
			return nil, fmt.Errorf("line %d: %w", logical.number, err)
		}
		properties = append(properties, parsed)
	}
	return properties, nil
}

// logicalLine is a line joined with its continuation lines.
type logicalLine struct {
	text   string
	number int
}

// logicalLines drops comments and blank lines and joins continuations.
func logicalLines(text string) []logicalLine {
	var lines []logicalLine
	var open strings.Builder // beginning of the logical line that the next line continues
	continued, first := false, 0
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimLeft(line, " \t\f")
		if !continued {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			first = i + 1
		}
		if continued = endsInBackslash(line); continued {
			open.WriteString(line[:len(line)-1])
			continue
		}
		open.WriteString(line)
		lines = append(lines, logicalLine{text: open.String(), number: first})
		open.Reset()
	}
	if continued { // a backslash at the end of the file has no meaning
		lines = append(lines, logicalLine{text: open.String(), number: first})
	}
	return lines
}

// endsInBackslash reports whether line ends in a backslash that is not itself escaped.
func endsInBackslash(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// splitProperty splits a logical line at the first separator that is not escaped.
func splitProperty(line string) (key, value string) {
	end := 0
	for end < len(line) && !strings.ContainsRune("=: \t\f", rune(line[end])) {
		if line[end] == '\\' && end+1 < len(line) {
			end++
		}
		end++
	}
	key, value = line[:end], strings.TrimLeft(line[end:], " \t\f")
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], " \t\f")
	}
	return key, value
}

// unescapeProperty replaces the escapes \t, \n, \r and \f, and each \u with four hexadecimal digits, by the characters that they stand
// for. It drops a backslash before any other character.
func unescapeProperty(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			out.WriteByte(s[i])
			continue
		}
		i++
		switch s[i] {
		case 't':
			out.WriteByte('\t')
		case 'n':
			out.WriteByte('\n')
		case 'r':
			out.WriteByte('\r')
		case 'f':
			out.WriteByte('\f')
		case 'u':
			r, length, err := unescapeUnicode(s[i-1:])
			if err != nil {
				return "", err
			}
			out.WriteRune(r)
			i += length - 2
		default:
			out.WriteByte(s[i])
		}
	}
	return out.String(), nil
}

// unescapeUnicode decodes the \u escape at the start of s. If this escape and the next one form a single rune, it
// decodes both. It returns the number of bytes that it has read.
func unescapeUnicode(s string) (rune, int, error) {
	high, err := unicodeEscape(s)
	if err != nil {
		return 0, 0, err
	}
	if utf16.IsSurrogate(high) && strings.HasPrefix(s[6:], `\u`) {
		if low, err := unicodeEscape(s[6:]); err == nil {
			if r := utf16.DecodeRune(high, low); r != utf8.RuneError {
				return r, 12, nil
			}
		}
	}
	return high, 6, nil
}

func unicodeEscape(s string) (rune, error) {
	if len(s) >= 6 {
		if n, err := strconv.ParseUint(s[2:6], 16, 16); err == nil {
			return rune(n), nil
		}
	}
	// The error leaves out the text, which can be part of a password.
	return 0, errors.New(`after \u must come four hexadecimal digits: write them, or \\u for a backslash and u`)
}
