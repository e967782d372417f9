package registry_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cmd/config"
)

// found starts brokers with the registry. In the settings, HOST stands for the address of each broker.
func found(w *virtual.World, brokers int, settings ...string) *virtual.Cluster {
	c := w.NewCluster(brokers, nil)
	for _, b := range c.Brokers {
		var flags []config.Setting
		for _, setting := range append([]string{"listeners=HOST:9092", "schema.registry.listen=HOST:8081"}, settings...) {
			key, value, _ := strings.Cut(strings.ReplaceAll(setting, "HOST", b.Host), "=")
			flags = append(flags, config.Setting{Key: key, Value: value})
		}
		cfg := must(config.Load(config.Sources{Flags: flags}))
		cfg.Data, cfg.Cluster, cfg.Admin, cfg.Join = b.Config.Data, b.Config.Cluster, b.Config.Admin, b.Config.Join
		b.Config = cfg
	}
	c.Found()
	return c
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// visitor is a client of the registry.
type visitor struct {
	t         *testing.T
	transport http.RoundTripper
	url       string
	prepare   func(*http.Request) // may be nil
}

func visit(w *virtual.World, b *virtual.Broker) visitor {
	return visitor{t: w.T, transport: &http.Transport{DialContext: w.Dial, DisableKeepAlives: true}, url: "http://" + b.Node().Ready().Registry}
}

func (v visitor) with(header, value string) visitor {
	v.prepare = func(r *http.Request) {
		r.Header.Set(header, value)
		r.Host = r.Header.Get("Host")
	}
	return v
}

func (v visitor) as(user, password string) visitor {
	v.prepare = func(r *http.Request) { r.SetBasicAuth(user, password) }
	return v
}

func (v visitor) franz() *sr.Client {
	return must(sr.NewClient(sr.URLs(v.url), sr.HTTPClient(&http.Client{Transport: v.transport})))
}

// send sends "METHOD TARGET BODY". It returns the body of a success, or "error CODE: MESSAGE".
func (v visitor) send(request string) string {
	v.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r := must(http.NewRequestWithContext(v.t.Context(), parts[0], v.url+parts[1], strings.NewReader(parts[2])))
	if v.prepare != nil {
		v.prepare(r)
	}
	response, err := v.transport.RoundTrip(r)
	if err != nil {
		return "no answer: " + err.Error()
	}
	defer response.Body.Close()
	body := must(io.ReadAll(response.Body))
	if response.StatusCode == http.StatusOK {
		return string(body)
	}
	var refusal sr.ResponseError
	if err := json.Unmarshal(body, &refusal); err != nil || !strings.HasPrefix(fmt.Sprint(refusal.ErrorCode), fmt.Sprint(response.StatusCode)) {
		v.t.Errorf("%.200s = %s, %s; want a JSON error with this status", request, response.Status, body)
	}
	return fmt.Sprintf("error %d: %s", refusal.ErrorCode, refusal.Message)
}

// play sends the requests in lines such as "GET /subjects => []", and checks that each answer begins as the line says.
func (v visitor) play(script string) {
	v.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if got := v.send(request); want == "" || !strings.HasPrefix(got, want) {
			v.t.Errorf("%.200s = %.400s, want %s", request, got, want)
		}
	}
}
