package node_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

const firstPassword = "the first password"

// withFirstUser returns the configuration of a broker that can found a cluster with the user "admin".
func withFirstUser(t *testing.T, join ...string) config.Config {
	t.Helper()
	cfg := joining(join...)
	cfg.Static["authorizer.class.name"] = config.StandardAuthorizer
	cfg.FirstUser = config.FirstUser{Name: "admin", PasswordFile: filepath.Join(t.TempDir(), "password")}
	if err := os.WriteFile(cfg.FirstUser.PasswordFile, []byte(firstPassword+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// From the beginning, the only listener of the new cluster needs TLS and a login.
func TestNewClusterNeedsNoOpenListener(t *testing.T) {
	cfg := withFirstUser(t)
	listener, tls := node.NewTLSListener(t)
	listener.Protocol, listener.SASL = "SASL_SSL", &config.SASL{Mechanisms: []string{"SCRAM-SHA-512"}}
	cfg.Listeners = []config.Listener{listener}
	disk, log := crashfs.New(), new(sharedLog)
	opts := node.Options{FS: disk, Logger: slog.New(slog.NewTextHandler(log, nil))}
	n, err := node.Start(t.Context(), cfg, opts)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka), kgo.DialTLSConfig(tls))
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	if _, err := kadm.NewClient(stranger).ListTopics(t.Context()); err == nil {
		t.Error("a client without a login gets the topics, want an error")
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka), kgo.DialTLSConfig(tls), kgo.SASL(scram.Auth{User: "admin", Pass: firstPassword}.AsSha512Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kadm.NewClient(admin).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Errorf("creation of a topic by the first user = %v, want no error", err)
	}
	admin.Close()
	stopBroker(t, n)
	if err := os.Remove(cfg.FirstUser.PasswordFile); err != nil {
		t.Fatal(err)
	}

	if n, err = node.Start(t.Context(), cfg, opts); err != nil {
		t.Fatalf("restart without the password file = %v, want no error", err)
	}
	defer stopBroker(t, n)
	native, err := client.NewWith(client.Config{Addrs: []string{n.Ready().Kafka}, TLS: tls, Login: client.Password("admin", firstPassword)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = native.Close() }()
	if err := native.CreateUser(t.Context(), "alice", client.NewSecret("secret")); err != nil {
		t.Errorf("creation of another user by the first user after the restart = %v, want no error", err)
	}
	if got := strings.Count(log.String(), "first user is ignored, because the cluster exists already"); got != 1 {
		t.Errorf("log lines about the first user after a restart = %d, want 1:\n%s", got, log.String())
	}
	if strings.Contains(log.String(), firstPassword) {
		t.Error("the log has the password of the first user, want it hidden")
	}
}

func TestBrokerWarnsThatNoClientCanLogIn(t *testing.T) {
	cfg := joining()
	cfg.Listeners[0].Protocol, cfg.Listeners[0].SASL = "SASL_PLAINTEXT", &config.SASL{Mechanisms: []string{"SCRAM-SHA-512"}}
	cfg.Static["super.users"] = "User:admin"
	log := new(sharedLog)
	n, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New(), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	stopBroker(t, n)
	if !strings.Contains(log.String(), "no client can log in, because the cluster has no users") {
		t.Errorf("the cluster has no users, but its only listener needs a login: log of the broker = %s\nwant a warning", log.String())
	}
}

// Each broker has a password of its own for the first user, so that the test sees which broker has created the user.
func TestOnlyOneOfSeveralBrokersCreatesFirstUser(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	opts, configs := make([]node.Options, 3), make([]config.Config, 3)
	var list []string
	log := new(sharedLog)
	for i := range opts {
		opts[i] = node.Options{FS: crashfs.New(), Logger: slog.New(slog.NewTextHandler(log, nil))}
		opts[i].Cluster, opts[i].ClusterPackets = bindCluster(t)
		list = append(list, opts[i].Cluster.Addr().String())
	}
	passwords := []string{"one", "two", "three"}
	for i := range configs {
		configs[i] = withFirstUser(t, list...)
		configs[i].Listeners[0].Protocol, configs[i].Listeners[0].SASL = "SASL_PLAINTEXT", &config.SASL{Mechanisms: []string{"SCRAM-SHA-256"}}
		if err := os.WriteFile(configs[i].FirstUser.PasswordFile, []byte(passwords[i]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	nodes := startAll(t, configs, opts)
	expectOneCluster(t, nodes...)
	founder := slices.Index(list, slices.Min(list))
	for _, n := range nodes {
		for i, password := range passwords {
			c, err := client.NewWith(client.Config{Addrs: []string{n.Ready().Kafka}, Login: client.Password("admin", password)})
			if err == nil {
				_, err = c.DescribeCluster(t.Context())
				_ = c.Close()
			}
			if (err == nil) != (i == founder) {
				t.Errorf("login at broker %d with password %q: error = %v, want success only with the founder's password %q",
					n.Ready().BrokerID, password, err, passwords[founder])
			}
		}
	}
	if got := strings.Count(log.String(), "first user is ignored"); got != 2 {
		t.Errorf("brokers that ignore the first user = %d, want the 2 that have not founded the cluster:\n%s", got, log.String())
	}
}

func TestBrokerFoundsNoClusterWithoutPasswordOfFirstUser(t *testing.T) {
	cfg, disk := withFirstUser(t), crashfs.New()
	for content, want := range map[string]string{"": "the password is empty", "one\ntwo\n": "several lines"} {
		if err := os.WriteFile(cfg.FirstUser.PasswordFile, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := node.Start(t.Context(), cfg, options(t, disk)); err == nil {
			stopBroker(t, n)
			t.Errorf("start with %q in the password file returned no error, want one with %q", content, want)
		} else if !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), cfg.FirstUser.PasswordFile) {
			t.Errorf("start with %q in the password file returned %v, want an error with the name of the file and %q", content, err, want)
		}
	}
	if err := os.WriteFile(cfg.FirstUser.PasswordFile, []byte(firstPassword), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), cfg, options(t, disk))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	if got := n.Broker().Users(); !slices.Equal(got, []string{"admin"}) {
		t.Errorf("users after the file was corrected = %q, want admin", got)
	}
}
