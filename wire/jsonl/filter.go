package jsonl

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/schema"
)

// Filter compares a field of a JSON document with a constant. The zero Filter matches everything.
type Filter struct {
	field    string   // as the user wrote it
	path     string   // in the syntax of gjson
	steps    []string // parts of path
	operator string
	constant string
	quoted   bool // the constant matches only strings
	numeric  bool
	number   float64        // the constant, rounded
	moment   moment         // the constant as a time; zero if it is none
	duration *time.Duration // the constant as a duration, or nil
}

var (
	filterForm = regexp.MustCompile(`(?s)^\s*((?:\\.|[^\\=!<>])+?)\s*(==|!=|<=|>=|=|<|>)\s*([^=<>~\s].*?)?\s*$`)
	pathStep   = regexp.MustCompile(`(?s)(?:\\.|[^\\.\[\]])+`)
	joined     = regexp.MustCompile(`(?i)(\s(and|or)\s|&&|\|\|).*[=<>]`)
	escaped    = regexp.MustCompile(`(?s)\\(.)`)

	errFilterForm = errors.New("write a field, one of = != < <= > >=, and a value, as in customer.id=7 or items.0.price<0")
)

// ParseFilter parses a condition such as customer.id=7, items.0.sku!=x or price<0. The field may also be written as
// .items[0].sku or $.items[0].sku, and a backslash escapes a character of a name. The field "." is the whole document.
// A value in quotes is always text. A time such as -1h counts from now.
func ParseFilter(text string, now time.Time) (Filter, error) {
	parts := filterForm.FindStringSubmatch(text)
	if parts == nil || strings.TrimSpace(parts[1]) == "" {
		return Filter{}, errFilterForm
	}
	f := Filter{field: parts[1], operator: parts[2], constant: parts[3]}
	steps := pathStep.FindAllString(strings.TrimPrefix(f.field, "$."), -1)
	for i, step := range steps {
		steps[i] = gjson.Escape(escaped.ReplaceAllString(step, "$1"))
	}
	f.steps, f.path = steps, cmp.Or(strings.Join(steps, "."), "@this")
	switch c := f.constant; {
	case c == "" && f.orders():
		return Filter{}, errFilterForm
	case strings.HasPrefix(c, `"`):
		if f.quoted = true; json.Unmarshal([]byte(c), &f.constant) != nil {
			return Filter{}, errors.New(`a value that begins with a quote must be one JSON string, as in name="Ann Lee"`)
		}
	case len(c) > 1 && c[0] == '\'' && c[len(c)-1] == '\'':
		f.quoted, f.constant = true, c[1:len(c)-1]
	case joined.MatchString(c):
		return Filter{}, errors.New("a filter has only one condition; if this is one value, put it in quotes")
	default:
		f.number, f.numeric = parseNumber(c)
		f.moment, f.duration = parseTimeConstant(c, now)
	}
	return f, nil
}

// Field returns the field as the user wrote it.
func (f Filter) Field() string { return f.field }

// HasField reports whether a document has the field. If no document has it, its name is probably misspelt.
func (f Filter) HasField(document []byte) bool { return gjson.GetBytes(document, f.path).Exists() }

// Match reports whether a document, which must be valid JSON, meets the condition. A missing field counts as null. Numbers,
// times and durations are compared by their meaning, and other strings byte by byte. If the answer would be a guess, Match
// returns an error. The error does not quote the document, so callers can count by cause.
func (f Filter) Match(document []byte) (bool, error) {
	if f.operator == "" {
		return true, nil
	}
	value := unwrap(gjson.GetBytes(document, f.path), f.constant)
	order, err := f.compare(value)
	switch {
	case !value.Exists() && f.isUndecoded(document):
		err = ErrUndecoded
	case err != nil && f.constant == "" && !f.orders(): // only an empty string equals an empty string
		return f.operator == "!=", nil
	case err != nil && f.operator == "!=" && !f.mayEqual(value):
		return true, nil
	case err != nil && f.orders() && f.hasFormOf(value.Str):
		order = strings.Compare(value.Str, f.constant)
		err = nil
	}
	switch {
	case errors.Is(err, errOtherType) && (!f.orders() || value.Type == gjson.Null):
		return f.operator == "!=", nil
	case err != nil:
		return false, fmt.Errorf("the field %s cannot be compared with %s: %w", f.field, cmp.Or(f.constant, `""`), err)
	}
	return f.accepts(order), nil
}

// MatchesAsText is for a document for which Match has no answer. It reports whether the field meets the condition byte by byte,
// which is often right: for example, if a time without a zone is in UTC.
func (f Filter) MatchesAsText(document []byte) bool {
	value := gjson.GetBytes(document, f.path)
	isNoTime := f.moment.kind != noMoment && !strings.ContainsAny(value.Str, "0123456789") // such as "never"
	if f.orders() && (f.numeric || value.Type != gjson.String || isNoTime) {
		return false
	}
	return f.accepts(strings.Compare(value.String(), f.constant))
}

// accepts reports whether the operator holds for a value with this order to the constant.
func (f Filter) accepts(order int) bool {
	switch {
	case f.operator == "!=":
		return order != 0
	case order < 0:
		return f.operator[0] == '<'
	case order > 0:
		return f.operator[0] == '>'
	}
	return strings.HasSuffix(f.operator, "=")
}

func (f Filter) orders() bool { return strings.ContainsAny(f.operator, "<>") }

// mayEqual reports whether a value that cannot be compared with the constant could still mean the same.
func (f Filter) mayEqual(value gjson.Result) bool {
	if value.Type != gjson.JSON {
		return f.mayEqualTime(cmp.Or(value.Str, value.Raw))
	}
	// An object with one field may be an Avro union with a named type, such as {"Color":"RED"}.
	fields := value.Map()
	if len(fields) != 1 {
		return false
	}
	only := slices.Collect(maps.Values(fields))[0]
	order, err := f.compare(only)
	return err == nil && order == 0
}

// hasFormOf reports whether a text begins like the constant, except for its digits. Then the order of their bytes is that of
// their meanings, even if one of them is no valid time or duration: 2026-02-11_08 is after 2026-01-31, and before 2026-13.
func (f Filter) hasFormOf(text string) bool {
	bothTimes := f.moment.kind != noMoment && parseMoment(text).kind != noMoment
	if f.numeric || bothTimes || len(text) < len(f.constant) {
		return false
	}
	isDigit := func(c byte) bool { return c >= '0' && c <= '9' }
	return slices.EqualFunc([]byte(f.constant), []byte(text[:len(f.constant)]), func(a, b byte) bool {
		return a == b || isDigit(a) && isDigit(b)
	})
}

// ErrUndecoded means that the field of a filter is in a part of the document that is only bytes.
var ErrUndecoded = errors.New("it would be in a message whose type the schema lacks")

// The other causes for which a value has no order with the constant. Only errOtherType means that they are certainly not equal.
var (
	errOtherType = errors.New("it has another type; to compare text, put the value in quotes")
	errComposite = errors.New("it is an object or an array; name one of its fields or elements")
	errNoUnit    = errors.New("it is a number, whose unit is not known; write a number, or text in quotes")
)

func (f Filter) compare(value gjson.Result) (order int, err error) {
	text := cmp.Or(value.Raw, "null")
	if value.Type == gjson.String {
		text = value.Str
	}
	switch {
	case value.Type == gjson.String && f.quoted:
		return strings.Compare(text, f.constant), nil
	case text == f.constant && !f.quoted:
		return 0, nil
	case value.Type == gjson.JSON && f.constant != "null" && !strings.HasPrefix(f.constant, text[:1]):
		return 0, errComposite
	case value.Type == gjson.Null:
		return 0, errOtherType
	case f.numeric:
		if order, ok := f.compareNumber(text); ok {
			return order, nil
		}
	case f.isTime():
		if _, ok := parseNumber(text); ok {
			return 0, errNoUnit
		}
	}
	if value.Type != gjson.String {
		return 0, errOtherType
	}
	return f.compareString(text)
}

func (f Filter) isTime() bool { return f.moment.kind != noMoment || f.duration != nil }

// compareString compares a string with a constant that has no quotes.
func (f Filter) compareString(text string) (order int, err error) {
	isText := !f.numeric && !f.isTime()
	if isText && !f.orders() {
		return strings.Compare(text, f.constant), nil
	}
	if at := parseMoment(text); at.kind != noMoment {
		return at.compare(f.moment)
	}
	if duration, err := time.ParseDuration(text); err == nil && text != "0" {
		if f.duration == nil {
			return 0, errNeedsDuration
		}
		return cmp.Compare(duration, *f.duration), nil
	}
	if order, ok := f.moment.compareDay(text); ok {
		return order, nil
	}
	if f.duration != nil && f.orders() { // only here is a text such as 3D or PT5S certainly meant as a duration
		if duration, err := amount.Duration(text); err == nil {
			return cmp.Compare(duration, *f.duration), nil
		}
	}
	if !isText {
		return 0, errOtherType
	}
	return strings.Compare(text, f.constant), nil
}

// isUndecoded reports whether the path to the field leads through a Protobuf message that is only bytes.
func (f Filter) isUndecoded(document []byte) bool {
	if !bytes.Contains(document, []byte(schema.UnknownMessage)) {
		return false
	}
	outer := gjson.ParseBytes(document)
	for _, step := range f.steps {
		if outer.Get(gjson.Escape(schema.UnknownMessage)).Exists() {
			return true
		}
		outer = outer.Get(step)
	}
	return false
}

var avroPrimitives = []string{"boolean", "int", "long", "float", "double", "string", "bytes"}

// unwrap returns the value in an Avro union such as {"int":5}, or the number in a confluent.type.Decimal. It returns all
// other values unchanged, and also these if the constant is an object.
func unwrap(value gjson.Result, constant string) gjson.Result {
	if !value.IsObject() || strings.HasPrefix(constant, "{") {
		return value
	}
	var names []string
	for name := range value.ForEach {
		if names = append(names, name.Str); len(names) > len(decimalFields) {
			break
		}
	}
	switch {
	case len(names) == 1 && slices.Contains(avroPrimitives, names[0]):
		return value.Get(names[0])
	case slices.Equal(names, decimalFields):
		return decimalNumber(value)
	}
	return value
}

var decimalFields = []string{"value", "precision", "scale"}

// decimalNumber converts an object with the decimalFields, whose value is an integer in two's complement.
func decimalNumber(object gjson.Result) gjson.Result {
	text := object.Get("value").Str
	data, err := base64.StdEncoding.DecodeString(text)
	// In JSON of other origin, the value may be digits, which can also be valid base64.
	if _, digits := parseNumber(text); digits || err != nil || len(data) == 0 || len(data) > maxNumberBytes {
		return object
	}
	unscaled := new(big.Int).SetBytes(data)
	if data[0] >= 0x80 {
		unscaled.Sub(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	return gjson.Parse(fmt.Sprintf("%ve%d", unscaled, -object.Get("scale").Int()))
}

func (f Filter) compareNumber(text string) (order int, ok bool) {
	number, ok := parseNumber(text)
	if !ok || number != f.number || text == f.constant {
		return cmp.Compare(number, f.number), ok
	}
	// Different numbers may have the same float64.
	const bits = 4 * maxNumberBytes
	a, okA := new(big.Float).SetPrec(bits).SetString(text)
	b, okB := new(big.Float).SetPrec(bits).SetString(f.constant)
	if !okA || !okB {
		return 0, false
	}
	return a.Cmp(b), true
}

// maxNumberBytes bounds the cost of an exact comparison. Every float64 fits, even without an exponent.
const maxNumberBytes = 400

// parseNumber parses a decimal number. Digits with a leading zero, such as a postal code, are text.
func parseNumber(text string) (float64, bool) {
	leadingZero := len(text) > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9'
	if leadingZero || text == "" || len(text) > maxNumberBytes || strings.Trim(text, "0123456789+-.eE") != "" {
		return 0, false
	}
	number, err := strconv.ParseFloat(text, 64)
	return number, err == nil
}
