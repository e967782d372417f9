package jsonl

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// Filter compares a field of a JSON document with a constant. The zero Filter matches everything.
type Filter struct {
	field    string // as the user wrote it
	path     string // in the syntax of gjson
	operator string
	constant string
	quoted   bool // the constant matches only strings
	numeric  bool
	number   float64 // the constant, rounded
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
// A value in quotes is always text.
func ParseFilter(text string) (Filter, error) {
	parts := filterForm.FindStringSubmatch(text)
	if parts == nil || strings.TrimSpace(parts[1]) == "" {
		return Filter{}, errFilterForm
	}
	f := Filter{field: parts[1], operator: parts[2], constant: parts[3]}
	steps := pathStep.FindAllString(strings.TrimPrefix(f.field, "$."), -1)
	for i, step := range steps {
		steps[i] = gjson.Escape(escaped.ReplaceAllString(step, "$1"))
	}
	f.path = cmp.Or(strings.Join(steps, "."), "@this")
	switch c := f.constant; {
	case c == "" && strings.ContainsAny(f.operator, "<>"):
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
	}
	return f, nil
}

// Field returns the field as the user wrote it.
func (f Filter) Field() string { return f.field }

// HasField reports whether a document has the field. If no document has it, its name is probably misspelt.
func (f Filter) HasField(document []byte) bool { return gjson.GetBytes(document, f.path).Exists() }

// Match reports whether a document is JSON and meets the condition. A missing field counts as null. A number is
// compared with numbers, and with strings that hold a number. Other strings are compared byte by byte.
func (f Filter) Match(document []byte) bool {
	return f.operator == "" || f.MatchValid(document) && json.Valid(document)
}

// MatchValid is a faster Match for a document that is known to be valid JSON.
func (f Filter) MatchValid(document []byte) bool {
	if f.operator == "" {
		return true
	}
	order, ok := f.compare(gjson.GetBytes(document, f.path))
	var met bool
	switch f.operator {
	case "!=":
		met = !ok || order != 0
	case "<":
		met = ok && order < 0
	case "<=":
		met = ok && order <= 0
	case ">":
		met = ok && order > 0
	case ">=":
		met = ok && order >= 0
	default:
		met = ok && order == 0
	}
	return met
}

// compare compares a value with the constant. It returns false if they are neither equal nor ordered.
func (f Filter) compare(value gjson.Result) (order int, ok bool) {
	switch {
	case f.numeric:
		return f.compareNumber(cmp.Or(value.Str, value.Raw))
	case value.Type == gjson.String:
		return strings.Compare(value.Str, f.constant), true
	}
	return 0, !f.quoted && cmp.Or(value.Raw, "null") == f.constant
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
