package console

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAllowedHostsApplyToPagesButNotToMetricsAndProbes(t *testing.T) {
	listed := []string{"Console.example.com", "broker_1:9644"}
	for _, c := range []struct {
		allowed    []string
		public     bool
		host, path string
		want       int
	}{
		{nil, true, "other.example.com", "/console.css", 200},
		{nil, false, "other.example.com", "/metrics", 421},
		{listed, true, "other.example.com", "/console.css", 421},
		{listed, true, "other.example.com", "/debug/pprof/", 421},
		{listed, true, "console.example.com.other.example.com", "/", 421},
		{listed, true, "console.EXAMPLE.com.:443", "/console.css", 200},
		{listed, false, "console.example.com", "/console.css", 200},
		{listed, true, "broker_1", "/console.css", 200},
		{listed, true, "localhost:9644", "/console.css", 200},
		{listed, true, "[fd00::1]:9644", "/console.css", 200},
		{listed, true, "other.example.com", "/metrics/kafka", 200},
		{listed, true, "other.example.com", "/healthz", 200},
		{listed, true, "other.example.com", "/readyz", 200},
		{listed, true, "other.example.com", "/insyncz", 200},
	} {
		s := newSecured(t, c.public, func(config *Config) { config.AllowedHosts = c.allowed })
		r := request(t, http.MethodGet, s.url+c.path)
		r.Host = c.host
		if status, _, _ := get(t, r); status != c.want {
			t.Errorf("%+v: status = %d", c, status)
		}
	}
}

func TestOnlyAdminPortSaysWhyBrokerIsNotInSync(t *testing.T) {
	behind := func(config *Config) {
		config.InSync = func(context.Context) error { return errors.New("orders/3 is behind") }
	}
	s := newSecured(t, true, behind)
	if status, _, body := get(t, request(t, http.MethodGet, s.url+"/insyncz")); status != 503 || !strings.Contains(body, "orders/3") {
		t.Errorf("/insyncz on the admin port = %d %q, want 503 with the reason", status, body)
	}
	config := DefaultConfig()
	behind(&config)
	config.Authorizer, config.Monitoring = true, true
	probes := NewProbeServer(s.broker, slog.New(slog.DiscardHandler), config).Handler
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/insyncz": 503, "/metrics": 404, "/": 404} {
		answer := httptest.NewRecorder()
		probes.ServeHTTP(answer, request(t, http.MethodGet, path))
		if answer.Code != want || strings.Contains(answer.Body.String(), "orders") {
			t.Errorf("%s on the probe port = %d %q, want %d without a reason", path, answer.Code, answer.Body, want)
		}
	}
}
