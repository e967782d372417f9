package console

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// serveChaos starts a console that serves /chaos/kill, but has no actors. It appends a text to *killed for each valid
// request: the name of the actor, and "panic" or "stop".
func serveChaos(t *testing.T, token string, killed *[]string) string {
	t.Helper()
	config := DefaultConfig()
	config.ChaosToken = token
	config.Kill = func(actor, how string) error {
		switch {
		case how != "panic" && how != "stop":
			return wire.Errorf(wire.InvalidRequest, "an actor can only panic or stop, not %q", how)
		case actor == "replica/gone/0":
			return wire.Errorf(wire.UnknownTopicOrPartition, "there is no such actor")
		}
		*killed = append(*killed, actor+" "+how)
		return nil
	}
	listener := listen(t)
	serveOn(t, listener, newFakeBroker(), config)
	return listener.Addr().String()
}

// kill posts a request and returns the status.
func kill(t *testing.T, address, authorization, body string) int {
	t.Helper()
	r := request(t, http.MethodPost, "http://"+address+"/chaos/kill")
	r.Body = io.NopCloser(strings.NewReader(body))
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	status, _, _ := get(t, r)
	return status
}

func TestChaosKillRequiresToken(t *testing.T) {
	var killed []string
	address := serveChaos(t, "secret", &killed)
	const whole = `{"actor": "controller", "how": "panic"}`
	for _, c := range []struct {
		authorization, body string
		want                int
	}{
		{"Bearer secret", whole, 200},
		{"Bearer secret", `{"how":"stop","actor":"replica/orders/3"}`, 200},
		{"", whole, 401},
		{"Bearer", whole, 401},
		{"Bearer ", whole, 401},
		{"Bearer secrets", whole, 401},
		{"Basic secret", whole, 401},
		{"secret", whole, 401},
		{"bearer secret", whole, 401},
		{"Bearer secret", ``, 400},
		{"Bearer secret", `controller`, 400},
		{"Bearer secret", `{"actor": "controller", "how": "softly"}`, 400},
		{"Bearer secret", `{"actor": "controller", "how": "stop", "when": "now"}`, 400},
		{"Bearer secret", whole + whole, 400},
		{"Bearer secret", `{"actor": "` + strings.Repeat("x", maxKillBytes) + `", "how": "stop"}`, 400},
		{"Bearer secret", `{"actor": "replica/gone/0", "how": "stop"}`, 409},
	} {
		if got := kill(t, address, c.authorization, c.body); got != c.want {
			t.Errorf("status for authorization %q and body %.60s = %d, want %d", c.authorization, c.body, got, c.want)
		}
	}
	if got := strings.Join(killed, ", "); got != "controller panic, replica/orders/3 stop" {
		t.Errorf("killed actors = %s, want controller panic, replica/orders/3 stop", got)
	}
	if status, _, _ := get(t, request(t, http.MethodGet, "http://"+address+"/chaos/kill")); status != http.StatusMethodNotAllowed {
		t.Errorf("status of GET = %d, want 405", status)
	}
}

func TestChaosKillIsOffWithoutToken(t *testing.T) {
	var killed []string
	address := serveChaos(t, "", &killed)
	for _, authorization := range []string{"", "Bearer ", "Bearer x"} {
		if got := kill(t, address, authorization, `{"actor": "controller", "how": "panic"}`); got != http.StatusNotFound || killed != nil {
			t.Errorf("status and killed actors for authorization %q = %d and %v, want 404 and none", authorization, got, killed)
		}
	}
}

func TestPagesCountPartitionsAndReplicas(t *testing.T) {
	broker := newFakeBroker()
	broker.view.(*fakeView).partition = wire.Partition{Leader: 2, Replicas: []wire.BrokerID{2, 1, 3}, ISR: []wire.BrokerID{2}, Adding: []wire.BrokerID{3}}
	cluster := &broker.report.Cluster
	cluster.Brokers = append(cluster.Brokers,
		wire.ClusterBroker{Broker: wire.Broker{ID: 2, Host: "b2", Port: 9, Rack: "r2"}, ClusterAddress: "b2:7946", Standing: wire.BrokerShuttingDown},
		wire.ClusterBroker{Broker: wire.Broker{ID: 3, Host: "b3", Port: 9}, Standing: wire.BrokerFenced},
		wire.ClusterBroker{Broker: wire.Broker{ID: 4, Host: "b4", Port: 9}, Standing: wire.BrokerUnreachable})
	address := serve(t, broker)
	for path, texts := range map[string][]string{
		"/": {
			`<dt>Partitions</dt><dd>7</dd>`,
			`<dt>Under-replicated partitions</dt><dd><span class="warn">7</span></dd>`,
			`<dt>Offline partitions</dt><dd>0</dd>`,
		},
		"/brokers": {
			`>1</a></td><td><span class="good">online</span> <small>voter</small></td><td class="n">0</td>`,
			`<td class="n">7</td><td>127.0.0.1:9092</td><td>127.0.0.1:7946</td><td></td></tr>`,
			`>2</a></td><td><a href="/brokers/2" title="Why?"><span class="warn">shutting down</span></a></td><td class="n">7</td>`,
			`<td>b2:7946</td><td>r2</td></tr>`,
			`<span class="bad">fenced</span>`,
			`<span class="bad">unreachable</span>`,
		},
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		wantTexts(t, path, body, texts...)
	}
}
