package schema

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

const maxErrorBytes = 600

var (
	errShort    = errors.New("the data ends too early")
	errNotUTF8  = errors.New("the text is not UTF-8")
	errTooDeep  = errors.New("the value is nested too deeply")
	errTooLarge = errors.New("the value expands to too much data")
	errTooHard  = errors.New("the schema needs too many steps for this value")
)

func errNoReference(name string) error {
	return fmt.Errorf("%q is neither a reference of the schema nor one of the given files", name)
}

// guard is deferred around code that handles foreign input. It turns a panic of a library into an error, and makes
// each error one short printable line, because errors quote schemas, payloads and answers of the registry.
func guard(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("aborted: %v", cause)
	}
	if *err == nil {
		return
	}
	text := (*err).Error()
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes/2] + "…" + text[len(text)-maxErrorBytes/2:]
	}
	words := strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	*err = errors.New(strings.Join(words, " "))
}

// fieldError is an error in a field of a value. Its cause is another fieldError if the field is nested.
type fieldError struct {
	name  string
	cause error
}

func (e *fieldError) Error() string {
	path := []string{e.name}
	for errors.As(e.cause, &e) {
		path = append(path, e.name)
	}
	return fmt.Sprintf("field %s: %v", strings.Join(path, "."), e.cause)
}
