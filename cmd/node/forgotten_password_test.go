package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// The test follows the section "A forgotten password" of cmd/manual/SECURING.md, with the settings that the page shows.
func TestPageReplacesForgottenPasswordOfAdministrator(t *testing.T) {
	files := node.NewBrokerCertificates(t)("broker")
	usual := strings.Join([]string{
		"log.dirs=/a", "listeners=SASL_SSL://127.0.0.1:0", "cluster.listener=127.0.0.1:0", "admin.listener=127.0.0.1:0",
		"ssl.keystore.location=" + files.Cert + "," + files.Key, "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"authorizer.class.name=" + config.StandardAuthorizer,
		"first.user=admin", "first.user.password.file=" + withFirstUser(t).FirstUser.PasswordFile,
	}, "\n") + "\n"
	disk := crashfs.New()
	// run starts the broker with a configuration file, calls do, and stops the broker.
	run := func(properties string, do func(ready node.Ready)) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(config.Sources{File: file})
		if err != nil {
			t.Fatal(err)
		}
		n, err := node.Start(t.Context(), cfg, options(t, disk))
		if err != nil {
			t.Fatal(err)
		}
		defer stopBroker(t, n)
		do(n.Ready())
	}
	setPassword := func(cfg client.Config, password string) error {
		c, err := client.NewWith(cfg)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		return c.SetPassword(t.Context(), "admin", client.NewSecret(password))
	}

	run(usual, func(node.Ready) {}) // founds the cluster
	run(usual+settingsForForgottenPassword(t), func(ready node.Ready) {
		if err := setPassword(client.Config{Addrs: []string{ready.Kafka}}, "the new password"); err != nil {
			t.Fatalf("change of the password without a login = %v, want no error", err)
		}
	})
	run(usual, func(ready node.Ready) {
		authority, err := os.ReadFile(files.CA)
		if err != nil {
			t.Fatal(err)
		}
		cfg := client.Config{Addrs: []string{ready.Kafka}, TLS: &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}}
		cfg.TLS.RootCAs.AppendCertsFromPEM(authority)
		cfg.Login = client.Password("admin", firstPassword)
		if err := setPassword(cfg, "any"); !errors.Is(err, wire.SASLAuthenticationFailed) {
			t.Errorf("request with the forgotten password = %v, want %v", err, wire.SASLAuthenticationFailed)
		}
		cfg.Login = client.Password("admin", "the new password")
		if err := setPassword(cfg, "any"); err != nil {
			t.Errorf("request with the new password = %v, want no error", err)
		}
	})
}

// settingsForForgottenPassword returns the settings in the page, with free ports of this machine as addresses.
func settingsForForgottenPassword(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(repository + "/cmd/manual/SECURING.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)\n## A forgotten password\n.*?```\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal(`cmd/manual/SECURING.md has no section "A forgotten password" with settings, want one`)
	}
	return regexp.MustCompile(`[0-9.]+:[0-9]+`).ReplaceAllString(string(block[1]), "127.0.0.1:0")
}
