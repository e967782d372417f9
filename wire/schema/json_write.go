package schema

import (
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// output is the result of a conversion while it grows.
type output struct {
	out   []byte
	limit int // for len(out)

	cutAt  int    // len(out) above which the caller needs no more; 0 for no such limit
	cut    bool   // whether the conversion has stopped at cutAt
	effort int    // work that out does not show, in the unit of Decoded.Work
	note   string // first thing that the conversion has left undecoded
}

// newOutput limits the result in proportion to the input. A few bytes can stand for any number of empty items.
func newOutput(dst, input []byte) output {
	const floorBytes, factor, ceilingBytes = 256 << 10, 256, 64 << 20
	return output{out: dst, limit: len(dst) + floorBytes + factor*min(len(input), ceilingBytes/factor)}
}

// maxSteps limits the work of matching JSON with a schema, whose alternatives can multiply at each level.
func maxSteps(json []byte) int { return min(100_000+100*len(json), 500_000+2*len(json)) }

func (o *output) check(depth int) error {
	if depth > maxDepth {
		return errTooDeep
	}
	if len(o.out) > o.limit {
		return errTooLarge
	}
	return o.checkCut()
}

func (o *output) checkCut() error {
	if o.cut = o.cutAt > 0 && len(o.out) > o.cutAt; o.cut {
		return errTooLarge
	}
	return nil
}

func (o *output) put(text string) { o.out = append(o.out, text...) }

// separate writes a comma, unless an object or an array has just begun.
func (o *output) separate() {
	if last := o.out[len(o.out)-1]; last != '{' && last != '[' {
		o.out = append(o.out, ',')
	}
}

func (o *output) putBase64(data []byte) {
	o.out = append(base64.StdEncoding.AppendEncode(append(o.out, '"'), data), '"')
}

func (o *output) putFloat(f float64, bits int) {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		o.put(`"NaN"`)
	case math.IsInf(f, 1):
		o.put(`"Infinity"`)
	case math.IsInf(f, -1):
		o.put(`"-Infinity"`)
	case size != 0 && (size < 1e-6 || size >= 1e21):
		o.out = strconv.AppendFloat(o.out, f, 'e', -1, bits)
	default:
		o.out = strconv.AppendFloat(o.out, f, 'f', -1, bits)
	}
}

var shortEscapes = map[rune]string{'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`}

func (o *output) putString(text []byte) error {
	o.put(`"`)
	err := o.putEscaped(text, true)
	o.put(`"`)
	return err
}

// putEscaped writes text with JSON's escapes for the characters that would control a terminal. With quotes, it also
// escapes quotes and backslashes.
func (o *output) putEscaped(text []byte, quotes bool) error {
	start := 0
	for i := 0; i < len(text); {
		if c := text[i]; c >= ' ' && c <= '~' && (c != '"' && c != '\\' || !quotes) {
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			return errNotUTF8
		}
		if size == 1 || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			o.out, start = append(o.out, text[start:i]...), i+size
			if short, ok := shortEscapes[r]; ok {
				o.put(short)
			} else {
				o.out = fmt.Appendf(o.out, `\u%04x`, r)
			}
			if err := o.checkCut(); err != nil {
				return err
			}
		}
		i += size
	}
	o.out = append(o.out, text[start:]...)
	return nil
}

// quote returns a name of a schema as a JSON string.
func quote(name string) string {
	var o output
	_ = o.putString([]byte(name)) // the parsers return names in UTF-8
	return string(o.out)
}
