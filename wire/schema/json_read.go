package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// object is a JSON object that keeps the order of its members, as Avro's maps do.
type object []member

type member struct {
	name  string
	value any
}

// checkJSON returns an error unless the text is one JSON value.
func checkJSON(text []byte) error {
	if !utf8.Valid(text) {
		return errNotUTF8
	}
	if !json.Valid(text) {
		return fmt.Errorf("not JSON: %w", json.Unmarshal(text, new(any)))
	}
	return nil
}

// parseJSON returns nil, a bool, a json.Number, a string, a []any or an object.
func parseJSON(text []byte) (any, error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	return (&jsonReader{text}).value(), nil
}

// jsonReader splits text that checkJSON has accepted, which also bounds its depth.
type jsonReader struct{ rest []byte }

// peek skips spaces and separators, and returns the first byte of the next token.
func (r *jsonReader) peek() byte {
	for r.rest[0] <= ' ' || r.rest[0] == ',' || r.rest[0] == ':' {
		r.rest = r.rest[1:]
	}
	return r.rest[0]
}

func (r *jsonReader) take(n int) (token []byte) {
	token, r.rest = r.rest[:n], r.rest[n:]
	return token
}

func (r *jsonReader) value() any {
	switch r.peek() {
	case '{':
		members := make(object, 0, 4)
		for r.take(1); r.peek() != '}'; {
			members = append(members, member{r.text(), r.value()})
		}
		r.take(1)
		return members
	case '[':
		var items []any
		for r.take(1); r.peek() != ']'; {
			items = append(items, r.value())
		}
		r.take(1)
		return items
	case '"':
		return r.text()
	}
	end := bytes.IndexAny(r.rest, ",]} \t\r\n")
	if end < 0 {
		end = len(r.rest)
	}
	switch token := r.take(end); token[0] {
	case 'n':
		return nil
	case 't', 'f':
		return token[0] == 't'
	default:
		return json.Number(token)
	}
}

func (r *jsonReader) text() string {
	end, escaped := 1, false
	for ; r.rest[end] != '"'; end++ {
		if r.rest[end] == '\\' {
			end, escaped = end+1, true
		}
	}
	token := r.take(end + 1)
	if !escaped {
		return string(token[1:end])
	}
	var text string
	_ = json.Unmarshal(token, &text) // the token is valid
	return text
}

// mismatch is the error for a value of parseJSON that does not fit its type.
func mismatch(value any, want string) error {
	switch v := value.(type) {
	case nil:
		value = "null"
	case object:
		value = "an object"
	case []any:
		value = "an array"
	case string:
		value = fmt.Sprintf("%.40q", v)
	}
	return fmt.Errorf("expected %s, but found %.60v", want, value)
}

// stringOrComment matches the strings and the comments of both JSON and Protobuf.
var stringOrComment = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|//.*|(?s:/\*.*?(?:\*/|$))`)

// parseDocument parses a schema in JSON. It allows comments, as Avro for Java does.
func parseDocument(text string) (document any, err error) {
	if document, err = parseUnordered([]byte(WithoutComments(text))); err != nil {
		return nil, err
	}
	return document, checkTree(document, 2*maxDepth)
}

// parseUnordered is like parseJSON, but returns objects as the maps that the libraries take.
func parseUnordered(text []byte) (value any, err error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return value, err
}

// checkTree bounds the depth and the numbers of a result of parseUnordered.
func checkTree(value any, levels int) error {
	if levels < 0 {
		return errTooDeep
	}
	switch v := value.(type) {
	case json.Number:
		if !boundedNumber(string(v)) {
			return mismatch(v, "a number with fewer digits")
		}
	case []any:
		for _, item := range v {
			if err := checkTree(item, levels-1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, item := range v {
			if err := checkTree(item, levels-1); err != nil {
				return err
			}
		}
	}
	return nil
}

var decimalNumber = regexp.MustCompile(`^-?\d+(\.\d+)?([eE][-+]?\d{1,3})?$`)

// boundedNumber reports whether the text is a number for which exact arithmetic is cheap, unlike 1e999999.
func boundedNumber(text string) bool {
	return len(text) <= 2*maxDecimalDigits && decimalNumber.MatchString(text)
}
