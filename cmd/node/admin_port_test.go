package node

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/rights"
)

func TestAdminPortServesHTTPS(t *testing.T) {
	authority := newAuthority(t)
	cfg, err := config.Load(config.Sources{Flags: []config.Setting{
		{Key: "admin", Value: "https://127.0.0.1:0/", Origin: "--admin"}, {Key: "listener.name.admin.ssl.keystore.location", Value: authority.brokerFile("127.0.0.1")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.Ignored) > 0 || cfg.Admin != "127.0.0.1:0" {
		t.Errorf("settings without effect = %q, admin address = %s, want none and 127.0.0.1:0", cfg.Ignored, cfg.Admin)
	}
	n := &Node{cfg: cfg, log: slog.New(slog.DiscardHandler), registry: prometheus.NewRegistry(), opts: Options{}.complete()}
	n.files.admin = 8
	n.life, n.end = context.WithCancel(t.Context())
	if n.admin, err = net.Listen("tcp", cfg.Admin); err != nil {
		t.Fatal(err)
	}
	if err := n.startConsole(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer n.tasks.Wait()
	defer func() { n.endAudit() }()
	defer n.end()
	defer func() { _ = n.console.Shutdown(context.WithoutCancel(t.Context())) }()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: authority.client("")}}
	defer client.CloseIdleConnections()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+n.admin.Addr().String()+"/healthz", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); string(body) != "ok\n" {
		t.Errorf("/healthz by HTTPS = %q, %v, want ok", body, err)
	}
}

func TestAdminPortWithHTTPSNeedsCertificate(t *testing.T) {
	_, err := config.Load(config.Sources{Flags: []config.Setting{{Key: "admin", Value: "https://127.0.0.1:0", Origin: "--admin"}}})
	if err == nil || !strings.Contains(err.Error(), "--admin: ") || !strings.Contains(err.Error(), "ssl.keystore.location") {
		t.Errorf("error without a certificate = %v, want one with the flag and the missing setting", err)
	}
}

// closedView is a cluster in which no client has any permission.
type closedView struct{ wire.View }

func (closedView) Access() wire.Access { return &access.Policy{Rules: new(access.Rules)} }

// When the broker stops, it closes the admin port last. Until then, the audit log must record the requests to this port.
func TestAuditLogHasRequestsToAdminPortDuringStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		n := &Node{cfg: config.Default(), log: slog.New(slog.NewTextHandler(&out, nil))}
		n.cfg.Static[config.KeyAuthorizer] = config.StandardAuthorizer
		n.life, n.end = context.WithCancel(t.Context())
		client := rights.Client{
			View: closedView{}, Caller: &wire.Caller{Principal: wire.Anonymous, Listener: console.Listener}, Action: rights.SeeConsole, Log: n.auditLog(),
		}
		n.end() // as Stop does when it has disconnected the clients
		synctest.Wait()
		if err := client.CheckCluster(); err == nil {
			t.Error("CheckCluster without a permission returned nil, want an error")
		}
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), "access refused") {
			t.Errorf("log after Stop = %q, want the refused request", out.String())
		}
	})
}
