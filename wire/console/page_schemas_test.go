package console

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

// fakeSchemas has the answer for each target. All of them need the permission for the subject "secret".
type fakeSchemas map[string]string

func (fakeSchemas) Enabled() bool { return true }

func (f fakeSchemas) Call(_ context.Context, client rights.Client, q *wire.RegistryRequest) *wire.RegistryResponse {
	switch {
	case !client.As(rights.ReadSchemas).SeesSubject("secret"):
		return &wire.RegistryResponse{Status: http.StatusForbidden, Body: []byte(`{"error_code":40301,"message":"you lack an ACL"}`)}
	case f[q.Target] == "":
		return &wire.RegistryResponse{Status: http.StatusNotFound, Body: []byte(`{"error_code":40402,"message":"Version not found."}`)}
	}
	return &wire.RegistryResponse{Status: http.StatusOK, Body: []byte(f[q.Target])}
}

func withSchemas(config *Config) {
	version := func(subject string, number int, kind, references string) string {
		text := fmt.Sprintf(`{"type":"record","name":"R","doc":%q,"fields":[{"name":"salary","type":%q}]}`, evilName, kind)
		return fmt.Sprintf(`{"subject":%q,"version":%d,"id":%[2]d,"schema":%q,"references":[%s]}`, subject, number, text, references)
	}
	latest := version("a/b", 3, "long", `{"name":"Money","subject":"money","version":4}`)
	config.Schemas = fakeSchemas{
		"/subjects":                               `["a/b","..","just deleted"]`,
		"/subjects/%2E%2E/versions/latest":        version("..", 1, "int", ""),
		"/subjects/a%2Fb/versions?deleted=true":   "[1,2,3]",
		"/subjects/a%2Fb/versions/1?deleted=true": version("a/b", 1, "int", ""),
		"/subjects/a%2Fb/versions/2":              version("a/b", 2, "long", ""),
		"/subjects/a%2Fb/versions/3":              latest,
		"/subjects/a%2Fb/versions/latest":         latest,
		"/config/a%2Fb?defaultToGlobal=true":      `{"compatibilityLevel":"FULL"}`,
		"/schemas/ids/1":                          version("a/b", 1, "int", ""),
		"/schemas/ids/2":                          version("a/b", 2, "salary", ""), // does not compile
		"/schemas/ids/3":                          version("a/b", 3, "int", `{"name":"Lost","subject":"salary","version":1}`),
	}
}

func TestSchemaPagesListSubjectsAndCompareVersions(t *testing.T) {
	s := newSecured(t, false, withSchemas)
	const subject = "/schemas/show?subject=a%2fb"
	for path, texts := range map[string][]string{
		"/schemas":             {subject, ">..</a>", `aria-current="page">Schemas`},
		"/schemas?filter=x":    {"No subject has"},
		subject:                {"from version 2 to 3", "<ins>+ // Money is version 4 of money</ins>", "subject=money&version=4", "FULL"},
		subject + "&version=2": {"from version 1 (soft-deleted) to 2", `"int"}</del><ins>+     {"name":"salary","type":"long"}</ins>`},
		subject + "&from=3":    {"the same text"},
		subject + "&from=9":    {"Version not found.</p>"},
		subject + "&version=x": {"must be a positive number"},
	} {
		body := s.page(t, "admin", path)
		wantTexts(t, path, html.UnescapeString(body), texts...)
		if m, err := parseMarkup(body); err != nil || len(m.problems()) > 0 {
			t.Errorf("%s: markup = %+v, %v; want no problems", path, m, err)
		}
	}
	if got := s.status(t, "viewer", subject); got != http.StatusForbidden {
		t.Errorf("status without a permission for the subject = %d, want 403", got)
	}
	wantTexts(t, "without a registry", newSecured(t, false, nil).page(t, "admin", "/schemas"), "schema.registry.listen")
}

func TestPortWithoutLoginShowsNoSchemasToNetwork(t *testing.T) {
	config, listener := DefaultConfig(), listen(t)
	withSchemas(&config)
	serveOn(t, publicListener{listener}, newFakeBroker(), config)
	if status, _, _ := get(t, request(t, http.MethodGet, "http://"+listener.Addr().String()+"/schemas")); status != http.StatusForbidden {
		t.Errorf("status = %d, want 403", status)
	}
}

func TestCachedSchemaDecodesOnlyForVisitorWhoMayReadIt(t *testing.T) {
	s, records := newSecured(t, false, withSchemas), newShop(t)
	s.now = time.Now() // a download takes its deadline from this clock
	records.set(0, 10, string(schematest.Prefix(1, 14)))
	records.set(0, 11, string(schematest.Prefix(2, 14)))
	records.set(0, 12, string(schematest.Prefix(3, 14)))
	s.broker.stored, s.view.topics = records.stored, records.view.(*fakeView).topics
	policy := s.view.access.(*access.Policy)
	policy.Rules = policy.Rules.With(wire.ACL{
		Resource: wire.ResourceTopic, Name: "orders", Pattern: wire.PatternLiteral, Principal: "User:viewer", Host: "*",
		Operation: wire.OperationRead, Permission: wire.PermissionAllow,
	})
	for _, page := range []string{"/0/10", "/0/11", "/0/12", ".jsonl?decoded=1"} {
		path := "/topics/orders/records" + page
		wantTexts(t, path, s.page(t, "admin", path), "salary")
		if body := s.page(t, "viewer", path); strings.Contains(body, "salary") || !strings.Contains(body, "lack an ACL") {
			t.Errorf("%s without a permission for the schema = %s\nwant the cause and no field", path, body)
		}
	}
}
