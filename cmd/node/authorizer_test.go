package node_test

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// authorizing starts a broker with an authorizer and one super user. The returned function stops the broker, and
// returns the broker's log.
func authorizing(t *testing.T, disk *crashfs.FS, superUser string) (n *node.Node, stop func() string) {
	t.Helper()
	cfg := localConfig("/a")
	cfg.Static["authorizer.class.name"] = config.StandardAuthorizer
	cfg.Static["super.users"] = superUser
	cfg.Admin = "127.0.0.1:0"
	log := new(sharedLog)
	n, err := node.Start(t.Context(), cfg, node.Options{FS: disk, Logger: slog.New(slog.NewJSONHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	return n, func() string {
		stopBroker(t, n)
		return log.String()
	}
}

// The Kafka client and the native client do not authenticate, so both are User:ANONYMOUS. This user is a super user
// until it has created the ACLs. After a restart, it may only create and read the topic with the name "open".
func TestBothProtocolsObeyTheSameACLs(t *testing.T) {
	disk := crashfs.New()
	n, stop := authorizing(t, disk, "User:ANONYMOUS")
	admin, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	rules := kadm.NewACLs().Topics("open").Allow("User:ANONYMOUS").AllowHosts().Operations(kmsg.ACLOperationCreate, kmsg.ACLOperationRead).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := kadm.NewClient(admin).CreateACLs(t.Context(), rules); err != nil {
		t.Fatal(err)
	}
	admin.Close()
	stop()

	n, stop = authorizing(t, disk, "User:admin")
	foreign, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer foreign.Close()
	own, err := client.New(n.Ready().Kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = own.Close() }()
	for topic, allowed := range map[string]bool{"open": true, "closed": false} {
		_, err := kadm.NewClient(foreign).CreateTopic(t.Context(), 1, 1, nil, topic)
		if errors.Is(err, kerr.TopicAuthorizationFailed) == allowed {
			t.Errorf("creation of the topic %q by a Kafka client: error = %v; want TOPIC_AUTHORIZATION_FAILED: %t", topic, err, !allowed)
		}
		_, err = own.DescribeTopics(t.Context(), topic)
		if errors.Is(err, wire.TopicAuthorizationFailed) == allowed {
			t.Errorf("description of the topic %q for a native client: error = %v; want TOPIC_AUTHORIZATION_FAILED: %t", topic, err, !allowed)
		}
	}
	log := stop()
	for _, want := range []string{
		`"msg":"access refused","principal":"User:ANONYMOUS","operation":"Create","host":"127.0.0.1","listener":"PLAINTEXT","resource":"topic closed","api":"CreateTopics","rule":"default"`,
		`"msg":"access allowed","principal":"User:ANONYMOUS","operation":"Create","host":"127.0.0.1","listener":"PLAINTEXT","resource":"topic open","api":"CreateTopics","rule":"allow User:ANONYMOUS Create on topic open"`,
	} {
		if !strings.Contains(log, want) {
			t.Errorf("log of the broker lacks the line with %s:\n%s", want, log)
		}
	}
}

func TestBrokerWithoutAuthorizerLogsChangesByClients(t *testing.T) {
	log := new(sharedLog)
	n, err := node.Start(t.Context(), localConfig("/a"), node.Options{FS: crashfs.New(), Logger: slog.New(slog.NewJSONHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer foreign.Close()
	if _, err := kadm.NewClient(foreign).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	own, err := client.New(n.Ready().Kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = own.Close() }()
	if err := own.DeleteTopic(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}
	stopBroker(t, n)
	for _, want := range []string{
		`"principal":"User:ANONYMOUS","operation":"Create","host":"127.0.0.1","listener":"PLAINTEXT","resource":"topic orders","api":"CreateTopics","rule":"no authorizer"`,
		`"principal":"User:ANONYMOUS","operation":"Delete","host":"127.0.0.1","listener":"PLAINTEXT","resource":"topic orders","api":"DeleteTopics","rule":"no authorizer"`,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("log of the broker lacks the line with %s:\n%s", want, log)
		}
	}
}

func TestBrokerWarnsIfNoClientMayDoAnything(t *testing.T) {
	_, stop := authorizing(t, crashfs.New(), "")
	if log := stop(); !strings.Contains(log, "no client may do anything") {
		t.Errorf("log of a broker without super users and ACLs lacks a warning:\n%s", log)
	}
}

func TestAdminPortAppliesPasswordsAndPermissionsOfKafkaUsers(t *testing.T) {
	n, stop := authorizing(t, crashfs.New(), "User:ANONYMOUS;User:admin")
	c, err := client.New(n.Ready().Kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	for _, user := range []string{"admin", "guest"} {
		if err := c.CreateUser(t.Context(), user, wire.NewSecret("secret of "+user)); err != nil {
			t.Fatal(err)
		}
	}
	for _, try := range []struct {
		user, password string
		want           int
	}{{"admin", "secret of admin", 200}, {"guest", "secret of guest", 403}, {"admin", "secret of guest", 401}} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Ready().Admin+"/", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth(try.user, try.password)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != try.want {
			t.Errorf("user %s with the password %q: status of the console = %d, want %d", try.user, try.password, response.StatusCode, try.want)
		}
	}
	if log, want := stop(), `"principal":"User:guest","operation":"Describe","host":"127.0.0.1","listener":"ADMIN","resource":"cluster","api":"SeeConsole"`; !strings.Contains(log, want) {
		t.Errorf("the audit log lacks the line with %s:\n%s", want, log)
	}
}

// Every client that connects to a broker without an authorizer may change the whole cluster. Such a broker must
// still start, and only warn, because operators configure one broker after the other.
func TestBrokerWarnsIfOnlyOtherBrokersHaveAuthorizer(t *testing.T) {
	t.Parallel()
	first := startBroker(t, crashfs.New())
	log := new(sharedLog)
	cfg := joining(first.Ready().Cluster)
	cfg.Static["authorizer.class.name"] = config.StandardAuthorizer
	cfg.Static["super.users"] = "User:admin"
	second, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New(), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, second) })
	cfg = joining(first.Ready().Cluster)
	cfg.Admin = "127.0.0.1:0"
	third, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New(), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, third) })
	const warning = "other brokers have an authorizer, but this one has none"
	for _, n := range []*node.Node{first, second, third} {
		eventually(t, "the health has a warning for both brokers without an authorizer", func() bool {
			h := n.Broker().ClusterHealth(t.Context())
			all := strings.Join(h.Reasons, "\n")
			return h.Healthy && strings.Count(all, warning) == 2 && !strings.Contains(all, "broker 2: "+warning)
		})
	}
	if got := strings.Count(log.String(), warning); got != 1 {
		t.Errorf("warnings in the log of brokers 2 and 3 = %d, want 1 from broker 3:\n%s", got, log.String())
	}
	response, err := http.Get("http://" + third.Ready().Admin + "/") //nolint:noctx // a test
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if page, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(page), warning) {
		t.Errorf("the console has no warning (error %v), want one", err)
	}
}
