package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

func connect(t testing.TB, config RegistryConfig) *Registry {
	t.Helper()
	r, err := NewRegistry(config)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func TestRegistryResolvesReferencesOfAllTypes(t *testing.T) {
	for _, c := range []struct{ kind, name, inner, outer string }{
		{typeAvro, "geo.Point", avscPoint, recordOf(`"geo.Point"`)},
		{typeProtobuf, "geo/p.proto", `syntax = "proto3"; message P { int32 x = 1; }`, `syntax = "proto3"; import "geo/p.proto"; message R { P f = 1; }`},
		{typeJSON, "p.json", `{"required":["x"]}`, `{"properties":{"f":{"$ref":"p.json"}}}`},
	} {
		fake := schematest.New(t)
		fake.Add(c.name, c.kind, c.inner)
		fake.Add("outer", c.kind, c.outer, sr.SchemaReference{Name: c.name, Subject: c.name, Version: 1})
		d := Decoder{Registry: connect(t, RegistryConfig{URL: fake.URL()})}
		s, id, err := d.Registry.BySubject(t.Context(), "outer", "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Encode(nil, []byte(`{"f":{"y":1}}`)); err == nil {
			t.Errorf("%s: a value that the reference forbids was encoded", c.kind)
		}
		const want = `{"f":{"x":1}}`
		payload := mustEncode(t, s, want)
		header, _ := id.Header(Value)
		for range 3 {
			byNumber := d.Decode(t.Context(), nil, Value, append(id.AppendPrefix(nil), payload...), nil)
			byGUID := d.Decode(t.Context(), nil, Value, payload, []record.RecordHeader{header})
			if string(byNumber.JSON) != want || string(byGUID.JSON) != want || byGUID.Type != c.kind {
				t.Errorf("%s: decoded = %+v and %+v, want %s", c.kind, byNumber, byGUID, want)
			}
		}
		if fake.Requests() != 6 {
			t.Errorf("%s: requests = %d, want 2 each for subject, number and GUID", c.kind, fake.Requests())
		}
	}
}

func TestBySubjectReturnsIndexesOfNamedMessage(t *testing.T) {
	fake := schematest.New(t)
	fake.Add("s", typeProtobuf, protoNested)
	r := connect(t, RegistryConfig{URL: fake.URL()})
	for _, name := range []string{"C", "B.C", ".p.B.C"} {
		if _, id, err := r.BySubject(t.Context(), "s", name); !slices.Equal(id.Message, []int{1, 0}) {
			t.Errorf("indexes of %s = %v, %v; want [1 0]", name, id.Message, err)
		}
	}
	_, _, err := r.BySubject(t.Context(), "s", "D")
	wantError(t, "an unknown message", err, "p.A, p.B, p.B.C")
}

func TestRegistryUsesTLSAndNeverShowsPassword(t *testing.T) {
	fake := schematest.New(t, srfake.WithAuth("Basic YWRhOnNlY3JldA=="))
	id := ID{Number: fake.Add("s", typeAvro, avscPoint)}
	server := httptest.NewTLSServer(fake.Handler())
	defer server.Close()
	trust, host := server.Client().Transport.(*http.Transport).TLSClientConfig, server.Listener.Addr().String()
	broken := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for config, want := range map[RegistryConfig]string{
		{URL: "https://ada:secret@" + host + "/", TLS: trust}:      "<nil>",
		{URL: host, User: "ada", Password: "secret", TLS: trust}:   "<nil>",
		{URL: broken + ", https://ada:secret@" + host, TLS: trust}: "<nil>",
		{URL: "https://ada:secret,2@" + host, TLS: trust}:          "valid user and password",
		{URL: "https://ada:secret@" + host}:                        "certificate of an unknown authority: name",
		{URL: "http://" + host}:                                    "begin its URL with https://",
		{URL: strings.TrimPrefix(broken, "http://"), TLS: trust}:   "begin its URL with http://",
	} {
		_, err := connect(t, config).ByID(t.Context(), id)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("error for %s = %v, want %q and no password", config.URL, err, want)
		}
	}
	for _, url := range []string{"", "file:///secret", "https://ada:1/secret@host", "https://ada:secret%@host", "ada:1#secret@host"} {
		if _, err := NewRegistry(RegistryConfig{URL: url}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("error for %q = %v, want one without the password", url, err)
		}
	}
}

func TestRegistryRefusesHostileAnswers(t *testing.T) {
	const referring = `{"schema":"{}","references":[{"name":"n%d","subject":"s","version":1}]}`
	var count atomic.Int64
	other := schematest.New(t)
	for want, handler := range map[string]http.HandlerFunc{
		"redirects":      func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other.URL(), http.StatusFound) },
		"cycle":          func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, referring, count.Add(1)%2) },
		"100 references": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, referring, count.Add(1)) },
		"with more than": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, maxAnswerBytes+1)) },
		"not valid":      func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") },
		"has no schema":  func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") },
	} {
		_, err := connect(t, RegistryConfig{URL: serve(t, handler), Timeout: time.Minute}).ByID(t.Context(), ID{Number: 1})
		wantError(t, want, err, want)
	}
	if other.Requests() != 0 {
		t.Errorf("requests to the target of a redirect = %d, want 0", other.Requests())
	}
}

func TestRegistryTellsOutageFromFailureOfOneSchema(t *testing.T) {
	hanging := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	got := connect(t, RegistryConfig{URL: hanging, Timeout: 10 * time.Millisecond}).load(ID{Number: 1})
	if wantError(t, "no answer", got.err, "does not answer within 10ms"); !got.down {
		t.Error("a timeout is no outage")
	}
	for status, want := range map[int]bool{401: true, 403: false, 404: false, 500: false, 503: true} {
		url := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		if got := connect(t, RegistryConfig{URL: url}).load(ID{Number: 1}); got.down != want {
			t.Errorf("outage for status %d = %v, want %v", status, got.down, want)
		}
	}
}

func TestRegistryThatHangsCostsOneWaitAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Bool
		c := newCache(func(ID) loaded {
			if up.Load() {
				return loaded{schema: &Schema{}}
			}
			time.Sleep(defaultTimeout)
			return loaded{err: errors.New("no answer"), down: true}
		})
		var waited time.Duration
		for i := range int32(1000) {
			up.Store(i >= 900)
			began := time.Now()
			_, _, err := c.lookup(t.Context(), Value, ID{Number: 1 + i})
			if i < 900 && err == nil || i > 910 && err != nil {
				t.Fatalf("error of lookup %d = %v; the registry is up from 900", i, err)
			}
			waited += time.Since(began)
			time.Sleep(time.Second)
		}
		if waited != defaultTimeout {
			t.Errorf("sum of all waits = %v, want %v", waited, defaultTimeout)
		}
	})
}

func TestCallersShareOneRequestAndFindSchemaThatIsRegisteredLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		c := newCache(func(ID) loaded {
			time.Sleep(time.Second)
			if requests.Add(1) == 1 {
				return loaded{err: errors.New("not found")}
			}
			return loaded{schema: &Schema{}}
		})
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				for range 15 {
					_, _, _ = c.lookup(t.Context(), Value, ID{Number: 1})
					time.Sleep(time.Second)
				}
			})
		}
		callers.Wait()
		if _, _, err := c.lookup(t.Context(), Value, ID{Number: 1}); err != nil || requests.Load() != 2 {
			t.Errorf("error and requests = %v, %d; want none, 2", err, requests.Load())
		}
	})
}

func TestDataThatBeginsWithZeroByChanceCausesFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, s := 0, mustParse(t, "a.avsc", `"int"`)
		d := Decoder{Registry: &Registry{cache: newCache(func(id ID) loaded {
			if requests++; id.Number == 7 {
				return loaded{schema: s}
			}
			return loaded{err: errors.New("not found")}
		})}}
		const minutes, perMinute = 50, 500
		for i := range uint64(minutes * perMinute) {
			if i%perMinute == 0 {
				time.Sleep(missWindow + 1)
			}
			d.Decode(t.Context(), nil, Key, binary.BigEndian.AppendUint64(nil, 1<<50+i<<24), nil)
		}
		if kept := len(d.Registry.failures); requests != minutes*maxMisses || kept > maxFailures {
			t.Errorf("requests and remembered ids = %d, %d; want %d, at most %d", requests, kept, minutes*maxMisses, maxFailures)
		}
		if got := d.Decode(t.Context(), nil, Key, schematest.Prefix(7, 2), nil); string(got.JSON) != "1" {
			t.Errorf("key with a real id = %s, %v; want 1", got.JSON, got.Err)
		}
	})
}

func TestSchemaThatDoesNotCompileIsFetchedOnce(t *testing.T) {
	fake := schematest.New(t)
	id := ID{Number: fake.Add("s", typeProtobuf, `syntax = "proto3"; message A { Unknown a = 1; }`)}
	r := connect(t, RegistryConfig{URL: fake.URL()})
	for range 2 {
		_, err := r.ByID(t.Context(), id)
		wantError(t, "a broken schema", err, "unknown type")
	}
	if fake.Requests() != 1 || len(r.failures) != 0 {
		t.Errorf("requests and planned retries = %d, %d; want 1, 0", fake.Requests(), len(r.failures))
	}
}

func TestCacheOfSchemasIsBounded(t *testing.T) {
	for size, want := range map[int]int{1: maxCachedSchemas, MaxBytes: maxCachedBytes / MaxBytes} {
		c := newCache(func(ID) loaded { return loaded{schema: &Schema{}, bytes: size} })
		for i := range int32(want + 10) {
			if _, _, err := c.lookup(t.Context(), Value, ID{Number: 1 + i}); err != nil {
				t.Fatal(err)
			}
		}
		if len(c.schemas) != want {
			t.Errorf("cached schemas of %d bytes = %d, want %d", size, len(c.schemas), want)
		}
	}
}

func TestReferenceIsInContextOfItsSubject(t *testing.T) {
	fake := schematest.New(t)
	fake.Add("point", typeAvro, avscPoint)
	fake.Add(":.staging:point", typeAvro, strings.Replace(avscPoint, `"x"`, `"y"`, 1))
	fake.Add(":.staging:r", typeAvro, recordOf(`"geo.Point"`), sr.SchemaReference{Name: "geo.Point", Subject: "point", Version: 1})
	s, _, err := connect(t, RegistryConfig{URL: fake.URL()}).BySubject(t.Context(), ":.staging:r", "")
	if err != nil {
		t.Fatal(err)
	}
	wantJSON(t, s, []byte{2}, `{"f":{"y":1}}`)
}

// handlerTransport calls a handler without a network.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

func TestRegistryWithTransportNeedsNoURL(t *testing.T) {
	fake := schematest.New(t)
	id := fake.Add("s", typeAvro, avscPoint)
	r := connect(t, RegistryConfig{Transport: handlerTransport{fake.Handler()}})
	if _, err := r.ByID(t.Context(), ID{Number: id}); err != nil {
		t.Fatal(err)
	}
	_, err := r.ByID(t.Context(), ID{Number: id + 1})
	wantError(t, "an unknown id", err, "not found in the built-in schema registry")
}

func TestCacheFollowsRegistryThatWasReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, field := http.StatusOK, "x"
		d := Decoder{Registry: connect(t, RegistryConfig{Transport: handlerTransport{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if w.WriteHeader(status); strings.HasPrefix(r.URL.Path, "/schemas") {
				fmt.Fprintf(w, `{"schema":%q,"references":[{"name":"geo.Point","subject":"p","version":1}]}`, recordOf(`"geo.Point"`))
			} else {
				fmt.Fprintf(w, `{"schema":%q}`, strings.Replace(avscPoint, `"x"`, `"`+field+`"`, 1))
			}
		})}})}
		for i, step := range []struct {
			status      int
			field, want string
			compiles    bool
		}{
			{http.StatusOK, "x", `{"f":{"x":1}}`, true},
			{http.StatusOK, "x", `{"f":{"x":1}}`, false},
			{http.StatusServiceUnavailable, "", `{"f":{"x":1}}`, false},
			{http.StatusOK, "y", `{"f":{"y":1}}`, true},
			{http.StatusNotFound, "", "", false},
		} {
			status, field = step.status, step.field
			got := d.Decode(t.Context(), nil, Value, schematest.Prefix(1, 2), nil)
			if compiles := got.Work > len(got.JSON); string(got.JSON) != step.want || compiles != step.compiles {
				t.Errorf("step %d: value = %s, %v, compiled %v; want %s, %v", i, got.JSON, got.Err, compiles, step.want, step.compiles)
			}
			time.Sleep(recheckInterval)
		}
	})
}

func TestRechecksThatHangCostOneShortWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rechecks atomic.Int64
		c := newCache(func(ID) loaded {
			return loaded{schema: &Schema{}, outdated: func() bool { rechecks.Add(1); <-t.Context().Done(); return false }}
		})
		began := time.Now()
		for range 2 {
			for i := range int32(100) {
				if _, _, err := c.lookup(t.Context(), Value, ID{Number: 1 + i}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(recheckInterval)
		}
		if waited := time.Since(began) - 2*recheckInterval; waited != recheckPatience || rechecks.Load() != maxRechecks {
			t.Errorf("waits and rechecks = %v, %d; want %v, %d", waited, rechecks.Load(), recheckPatience, maxRechecks)
		}
	})
}

func TestSchemaWithManyReferencesIsReadFromSlowRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var references []string
		for i := range 10 {
			references = append(references, fmt.Sprintf(`{"name":"r%d","subject":"r%[1]d","version":1}`, i))
		}
		r := connect(t, RegistryConfig{Transport: handlerTransport{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(defaultTimeout - time.Second)
			switch name, isReference := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/subjects/"), "/versions/1"); {
			case r.Context().Err() != nil:
				w.WriteHeader(http.StatusGatewayTimeout)
			case isReference:
				fmt.Fprintf(w, `{"schema":%q}`, `{"type":"fixed","size":1,"name":"`+name+`"}`)
			default:
				fmt.Fprintf(w, `{"id":1,"schema":%q,"references":[%s]}`, recordOf(`"r9"`), strings.Join(references, ","))
			}
		})}})
		if _, err := r.ByID(t.Context(), ID{Number: 1}); err != nil {
			t.Errorf("schema by id = %v, want no error", err)
		}
		if _, _, err := r.BySubject(t.Context(), "s", ""); err != nil {
			t.Errorf("schema by subject = %v, want no error", err)
		}
	})
}
