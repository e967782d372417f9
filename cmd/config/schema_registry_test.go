package config

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/schema"
)

func TestConsoleReachesSchemaRegistryWithTLSAndLogin(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ann" || password != "open:sesame" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"schema":"\"long\""}`)
	}))
	defer server.Close()
	authority := writeConfig(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	url, trust := "TROUPE_SCHEMA_REGISTRY_URL="+server.URL, "TROUPE_SCHEMA_REGISTRY_SSL_TRUSTSTORE_LOCATION="+authority
	const login = "TROUPE_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO=ann:open:sesame"
	for name, c := range map[string]struct {
		environ []string
		works   bool
	}{
		"login in a setting": {[]string{url, trust, login}, true},
		"login in the URL":   {[]string{strings.Replace(url, "//", "//ann:open%3Asesame@", 1), trust}, true},
		"no login":           {[]string{url, trust}, false},
		"unknown authority":  {[]string{url, login}, false},
	} {
		cfg := load(t, Sources{Environ: c.environ})
		registry, err := cfg.OpenRegistry(time.Now, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if _, err = registry.ByID(t.Context(), schema.ID{Number: 1}); (err == nil) != c.works {
			t.Errorf("%s: error = %v, want success = %t", name, err, c.works)
		}
		if shown := fmt.Sprintf("%+v %+v %v", cfg, *cfg.registry, err); strings.Contains(shown, "sesame") {
			t.Errorf("%s: the password is in %s", name, shown)
		}
	}
}

func TestInvalidRegistrySettingsAreRefusedWithoutSecrets(t *testing.T) {
	const url = "schema.registry.url=http://registry.invalid\n"
	for settings, want := range map[string]string{
		"schema.registry.url=ftp://ann:sesame@registry.invalid":            "http",
		url + "schema.registry.basic.auth.user.info=sesame":                "user:password",
		url + "schema.registry.ssl.keystore.password=sesame":               "ssl.keystore.location is not",
		url + "schema.registry.basic.auth.credentials.source=SASL_INHERIT": "USER_INFO or URL",
	} {
		_, err := Load(Sources{File: writeConfig(t, "server.properties", settings)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("settings %q: error = %v, want one with %q and no secret", settings, err, want)
		}
	}
}
