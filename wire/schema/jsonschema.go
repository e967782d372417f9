package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonSchema validates values when it encodes them. Decoding needs no schema, and shows invalid values, too.
type jsonSchema struct {
	files    []File
	compiled func() (*jsonschema.Schema, error)

	mu    sync.Mutex // held during a validation
	steps int        // left for the validation
}

func newJSONSchema(files []File) *jsonSchema {
	s := &jsonSchema{files: files}
	s.compiled = sync.OnceValues(s.compile)
	return s
}

func (s *jsonSchema) compile() (_ *jsonschema.Schema, err error) {
	defer guard(&err)
	const location = "schema:///(schema)"
	document, err := parseDocument(s.files[0].Text)
	if err != nil {
		return nil, err
	}
	if root, _ := document.(map[string]any); root["type"] == "record" {
		return nil, errors.New("this is an Avro schema, so the name of its file must end in .avsc")
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft7) // as in Confluent's serializers
	compiler.UseLoader(&jsonLoader{files: s.files})
	compiler.UseRegexpEngine(compilePattern)
	compiler.AssertVocabs()
	compiler.RegisterVocabulary(&jsonschema.Vocabulary{
		URL:     "schema:///steps",
		Compile: func(*jsonschema.CompilerContext, map[string]any) (jsonschema.SchemaExt, error) { return s, nil },
	})
	if err := compiler.AddResource(location, document); err != nil {
		return nil, err
	}
	return compiler.Compile(location)
}

// Validate counts the steps of a validation: the library calls it for each subschema. The library cannot be stopped
// other than by a panic, which Encode recovers.
func (s *jsonSchema) Validate(*jsonschema.ValidatorContext, any) {
	if s.steps--; s.steps < 0 {
		panic(errTooHard)
	}
}

// compilePattern prefers Go's engine, which needs linear time, but has neither lookaround nor backreferences.
func compilePattern(pattern string) (jsonschema.Regexp, error) {
	if linear, err := regexp.Compile(pattern); err == nil {
		return linear, nil
	}
	compiled, err := regexp2.Compile(pattern, regexp2.ECMAScript|regexp2.Unicode)
	if err != nil {
		return nil, err
	}
	compiled.MatchTimeout = time.Second
	return backtracking{compiled}, nil
}

// backtracking is a pattern that can take exponential time.
type backtracking struct{ *regexp2.Regexp }

// MatchString implements jsonschema.Regexp. After the timeout, it stops the validation as Validate does.
func (b backtracking) MatchString(text string) bool {
	matches, err := b.Regexp.MatchString(text)
	if err != nil {
		panic(errTooHard)
	}
	return matches
}

// jsonLoader resolves each $ref among the given files. It replaces the loader of the library, which reads from disk.
type jsonLoader struct {
	files []File
	loads int // a relative $ref can lead to one file under ever new addresses
}

func (l *jsonLoader) Load(address string) (any, error) {
	if l.loads++; l.loads > maxReferences {
		return nil, fmt.Errorf("the schema has more than %d references", maxReferences)
	}
	if plain, err := url.PathUnescape(address); err == nil {
		address = plain
	}
	if file, ok := findFile(l.files, address); ok {
		return parseDocument(file.Text)
	}
	for _, file := range l.files {
		document, err := parseDocument(file.Text)
		if root, _ := document.(map[string]any); err != nil || root["$id"] == address {
			return document, err
		}
	}
	return nil, errNoReference(strings.TrimPrefix(address, "schema:///"))
}

func (*jsonSchema) decode(o output, payload []byte) (output, error) {
	out, err := appendCompact(o.out, payload)
	switch {
	case err != nil:
	case slices.ContainsFunc(payload, func(c byte) bool { return c > '~' }):
		err = o.putEscaped(bytes.Clone(out[len(o.out):]), false)
	default:
		o.out = out
	}
	return o, err
}

func (s *jsonSchema) encode(dst, text []byte) ([]byte, error) {
	compiled, err := s.compiled()
	if err != nil {
		return nil, err
	}
	value, err := parseUnordered(text)
	if err != nil {
		return nil, err
	}
	if err := checkTree(value, maxDepth); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = maxSteps(text)
	err = compiled.Validate(value)
	if invalid, ok := errors.AsType[*jsonschema.ValidationError](err); ok && len(invalid.Causes) > 0 {
		err = invalid.Causes[0]
	}
	if err != nil {
		return nil, fmt.Errorf("the value does not match the JSON Schema: %w", err)
	}
	return appendCompact(dst, text)
}

func appendCompact(dst, text []byte) ([]byte, error) {
	buffer := bytes.NewBuffer(dst)
	if err := json.Compact(buffer, text); err != nil {
		return nil, fmt.Errorf("not JSON: %w", err)
	}
	return buffer.Bytes(), nil
}
