// Package schematest runs a schema registry for tests.
package schematest

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// Registry is the registry in memory of franz-go, on a local port.
type Registry struct {
	*srfake.Registry
	t        testing.TB
	requests atomic.Int64
}

// New starts a registry that stops at the end of the test.
func New(t testing.TB, options ...srfake.Option) *Registry {
	r := &Registry{Registry: srfake.New(options...), t: t}
	t.Cleanup(r.Close)
	r.Intercept(func(http.ResponseWriter, *http.Request) bool {
		r.requests.Add(1)
		return false
	})
	r.Intercept(r.register)
	return r
}

// register answers a registration with the whole version. The fake leaves out the GUID, which serializers put in headers.
func (r *Registry) register(w http.ResponseWriter, request *http.Request) bool {
	subject, ok := strings.CutSuffix(strings.TrimPrefix(request.URL.Path, "/subjects/"), "/versions")
	if !ok || request.Method != http.MethodPost {
		return false
	}
	var schema sr.Schema
	var version int
	err := json.NewDecoder(request.Body).Decode(&schema)
	if err == nil {
		_, version, err = r.RegisterSchema(subject, schema)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return true
	}
	registered, _ := r.GetSchema(subject, version)
	_ = json.NewEncoder(w).Encode(registered) // the client notices a broken connection
	return true
}

// Add registers the next version of a subject, and returns its id. The kind is "avro", "protobuf" or "json".
func (r *Registry) Add(subject, kind, text string, references ...sr.SchemaReference) int32 {
	r.t.Helper()
	schema := sr.Schema{Schema: text, References: references}
	if err := schema.Type.UnmarshalText([]byte(strings.ToUpper(kind))); err != nil {
		r.t.Fatal(err)
	}
	id, _, err := r.RegisterSchema(subject, schema)
	if err != nil {
		r.t.Fatalf("register a schema for %s: %v", subject, err)
	}
	return int32(id)
}

// Requests returns the number of requests so far.
func (r *Registry) Requests() int { return int(r.requests.Load()) }

// Prefix returns the payload after Confluent's prefix. A payload in Protobuf must begin with its message indexes.
func Prefix(id int32, payload ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), payload...)
}
