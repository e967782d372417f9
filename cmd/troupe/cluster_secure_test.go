package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/slow"
)

// openCluster is a cluster of processes with open listeners. Each broker has its own configuration file and IP address.
type openCluster struct {
	t       *testing.T
	dir     string
	hosts   []string
	port    string // for clients
	brokers []*testbed.Process

	clusterPort string
}

func startOpenCluster(t *testing.T, brokers int) *openCluster {
	t.Helper()
	c := newTestCluster(t, brokers)
	var join []string
	for _, host := range c.hosts {
		join = append(join, host+":"+c.clusterPort)
	}
	for i, host := range c.hosts {
		settings := fmt.Sprintf("log.dirs=%s\nlisteners=PLAINTEXT://%s:%s\ncluster.listener=%s\nadmin.listener=off\ncluster.join=%s\n",
			filepath.Join(c.dir, fmt.Sprint("data-", i+1)), host, c.port, join[i], strings.Join(join, ","))
		if err := os.WriteFile(c.file(i), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.startAll()
	return c
}

// newTestCluster chooses the addresses of a cluster, and starts no broker yet.
func newTestCluster(t *testing.T, brokers int) *openCluster {
	t.Helper()
	free, err := testbed.FreeAddresses(2)
	if err != nil {
		t.Fatal(err)
	}
	c := &openCluster{t: t, dir: t.TempDir(), brokers: make([]*testbed.Process, brokers)}
	_, c.port, _ = net.SplitHostPort(free[0])
	_, c.clusterPort, _ = net.SplitHostPort(free[1])
	// The encrypted listener that "cluster secure" adds uses the port after that of the open listener. On a random network
	// of the loopback interface, this port is free, too.
	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
	for i := range c.brokers {
		c.hosts = append(c.hosts, network+fmt.Sprint(i+1))
	}
	l, err := net.Listen("tcp", c.hosts[0]+":"+c.clusterPort)
	if err != nil {
		t.Skip("this system has only one loopback address: ", err)
	}
	l.Close()
	t.Cleanup(func() {
		for i, b := range c.brokers {
			if b == nil {
				continue
			}
			b.Kill()
			if t.Failed() {
				t.Logf("last log lines of broker %d:\n%s", i+1, b.Log())
			}
		}
	})
	return c
}

func (c *openCluster) startAll() {
	c.t.Helper()
	var starting sync.WaitGroup
	for i := range c.brokers {
		starting.Go(func() { c.start(i) })
	}
	starting.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (c *openCluster) file(i int) string {
	return filepath.Join(c.dir, fmt.Sprintf("server-%d.properties", i+1))
}

func (c *openCluster) start(i int) {
	self, err := os.Executable()
	if err == nil {
		command := testbed.Command{Binary: self, Args: []string{"broker", "--config", c.file(i)}, Environment: []string{asTroupe + "=1", "GORACE=atexit_sleep_ms=0"}}
		c.brokers[i], err = command.Start(context.WithoutCancel(c.t.Context()))
	}
	if err != nil {
		c.t.Errorf("start broker %d: %v", i+1, err)
	}
}

// restarts returns a command for "cluster secure --apply". Through two named pipes, the command asks the test to
// append the settings to the configuration file of a broker, and to restart this broker.
func (c *openCluster) restarts() string {
	c.t.Helper()
	requests, answers := filepath.Join(c.dir, "requests"), filepath.Join(c.dir, "answers")
	if out, err := exec.CommandContext(c.t.Context(), "mkfifo", requests, answers).CombinedOutput(); err != nil {
		c.t.Fatalf("mkfifo: %v\n%s", err, out)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			request, err := os.ReadFile(requests) // waits for the command
			if err != nil || len(request) == 0 {
				return
			}
			answer := "restarted"
			if err := c.restart(strings.Fields(string(request))); err != nil {
				answer = err.Error()
			}
			if err := os.WriteFile(answers, []byte(answer+"\n"), 0); err != nil {
				c.t.Error(err)
				return
			}
		}
	})
	c.t.Cleanup(func() {
		end, err := os.OpenFile(requests, os.O_WRONLY, 0)
		if err != nil {
			c.t.Error(err)
			return
		}
		end.Close()
		serving.Wait()
	})
	return fmt.Sprintf(`echo "$BROKER_ID $BROKER_HOST $BROKER_DIR $BROKER_SETTINGS" > %s && read answer < %s && echo "$answer" && [ "$answer" = restarted ]`, requests, answers)
}

func (c *openCluster) restart(request []string) error {
	if len(request) != 4 {
		return fmt.Errorf("words of the request = %q, want 4", request)
	}
	id, host, dir, settings := request[0], request[1], request[2], request[3]
	i := slices.IndexFunc(c.brokers, func(b *testbed.Process) bool { return b.Ready("broker_id") == id })
	if i < 0 || c.hosts[i] != host || filepath.Dir(settings) != dir {
		return fmt.Errorf("request = %q, want the id and the host of a broker, its directory, and a file in this directory", request)
	}
	added, err := os.ReadFile(settings)
	if err != nil {
		return err
	}
	present, err := os.ReadFile(c.file(i))
	if err == nil {
		err = os.WriteFile(c.file(i), append(present, added...), 0o600)
	}
	if err == nil {
		err = c.brokers[i].Stop()
	}
	c.start(i)
	return err
}

// writer sends records until it is stopped. Every record must be acknowledged.
type writer struct {
	name   string
	client *kgo.Client
	stop   chan struct{}
	done   sync.WaitGroup
	acked  int
	gap    time.Duration // longest wait for an acknowledgement
}

func startWriter(t *testing.T, name string, options ...kgo.Opt) *writer {
	t.Helper()
	// With its defaults, franz-go waits up to five seconds before it looks for the new leader of a partition.
	client, err := kgo.NewClient(append(options, kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	w := &writer{name: name, client: client, stop: make(chan struct{})}
	w.done.Go(func() {
		for ; ; w.acked++ {
			select {
			case <-w.stop:
				return
			default:
			}
			begun := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			err := client.ProduceSync(ctx, kgo.StringRecord(fmt.Sprintf("%s-%d", name, w.acked))).FirstErr()
			cancel()
			w.gap = max(w.gap, time.Since(begun))
			if err != nil {
				t.Errorf("client %s: record %d was not acknowledged: %v", name, w.acked, err)
				return
			}
		}
	})
	return w
}

func (w *writer) end() {
	close(w.stop)
	w.done.Wait()
	w.client.Close()
}

// login returns the options with which franz-go logs in as the given user. It reads the addresses and the certificate authorities from
// a configuration file for Kafka's command line tools.
func login(t *testing.T, file string, user scram.Auth) []kgo.Opt {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	value := func(pattern string) string {
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if found == nil {
			t.Fatalf("%s has no match for %s, want one:\n%s", file, pattern, text)
		}
		return string(found[1])
	}
	authorities, err := os.ReadFile(value(`(?m)^ssl.truststore.location=(.*)$`))
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authorities)
	return []kgo.Opt{
		kgo.SeedBrokers(strings.Split(value(`(?m)^bootstrap.servers=(.*)$`), ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}), kgo.SASL(user.AsSha512Mechanism()),
	}
}

// reader is a member of a consumer group that reads until it is stopped.
type reader struct {
	client *kgo.Client
	stop   context.CancelFunc
	done   sync.WaitGroup
	found  map[string]int // how often it has read each record
}

func startReader(t *testing.T, options ...kgo.Opt) *reader {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r := &reader{client: client, stop: cancel, found: make(map[string]int)}
	begun := make(chan struct{})
	r.done.Go(func() {
		begin := sync.OnceFunc(func() { close(begun) })
		for {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return
			}
			fetches.EachError(func(topic string, partition int32, err error) {
				if !kerr.IsRetriable(err) {
					t.Errorf("consumer of group billing: %s/%d: %v", topic, partition, err)
				}
			})
			fetches.EachRecord(func(record *kgo.Record) { r.found[string(record.Value)]++ })
			if len(r.found) > 0 {
				begin()
			}
		}
	})
	select {
	case <-begun:
	case <-time.After(30 * time.Second):
		t.Fatal("the consumer has not read a record within 30 s")
	}
	return r
}

// end commits the offsets of the records that were read, and leaves the group.
func (r *reader) end(t *testing.T) {
	t.Helper()
	r.stop()
	r.done.Wait()
	if err := r.client.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Errorf("commit of group billing: %v", err)
	}
	r.client.Close()
}

// expectAll reads until every record of the writers was found, either by r or by the earlier reader. Then it closes the client
// of r.
func (r *reader) expectAll(t *testing.T, earlier *reader, writers ...*writer) {
	t.Helper()
	r.stop()
	r.done.Wait()
	defer r.client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for _, w := range writers {
		for i := range w.acked {
			record := fmt.Sprintf("%s-%d", w.name, i)
			for r.found[record]+earlier.found[record] == 0 {
				if ctx.Err() != nil {
					t.Fatalf("record %d of %d of client %s was not read", i, w.acked, w.name)
				}
				r.client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { r.found[string(record.Value)]++ })
			}
		}
	}
}

// A producer and a consumer group work without a login while the brokers get the new listener. Then both log in as alice,
// and work while the open listener closes and the brokers begin to check permissions. Alice has only the permissions that
// "cluster secure" has suggested.
func TestClusterSecureClosesOpenClusterWithoutLostRecord(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c := startOpenCluster(t, 3)
	bootstrap := c.hosts[0] + ":" + c.port
	must(t, "", "topic", "create", "orders", "--partitions", "6", "--replication-factor", "3", "--config", "min.insync.replicas=2", "-b", bootstrap)
	must(t, "", "cluster", "health", "--wait", "-b", bootstrap)

	dir := filepath.Join(c.dir, "security")
	files := []string{"cluster", "secure", "--dir", dir, "--install-dir", dir, "-b", bootstrap}
	must(t, "", append(files, "--dry-run")...)
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Fatalf("the directory after --dry-run: %v, want none", err)
	}
	old := startWriter(t, "old", kgo.SeedBrokers(bootstrap), kgo.ClientID("shop"))
	oldReader := startReader(t, kgo.SeedBrokers(bootstrap), kgo.ClientID("till"))
	apply := append(files, "--yes", "--apply", c.restarts())
	if got := inProcess(t, "", append(apply, "--close")...); got.code != exitFailed || !strings.Contains(got.err, "begin without --close") {
		t.Errorf("--close before the first step: exit code = %d, messages = %s; want 1, and the hint to begin without --close", got.code, got.err)
	}
	out := must(t, "", apply...)
	if strings.Count(out, "restarted with both.properties") != len(c.brokers) {
		t.Errorf("output of the first step = %s\nwant a restart of each broker", out)
	}

	must(t, "secret", "user", "add", "alice", "-b", bootstrap)
	grants := regexp.MustCompile(`(?m)^  troupe (acl grant) USER (.*)$`).FindAllStringSubmatch(out, -1)
	for _, grant := range grants {
		must(t, "", append(strings.Fields(grant[1]+" alice "+grant[2]), "-b", bootstrap)...)
	}
	options := login(t, filepath.Join(dir, clientFile), scram.Auth{User: "alice", Pass: "secret"})
	moved := startWriter(t, "moved", append(options, kgo.ClientID("shop"))...)
	old.end()
	oldReader.end(t)
	movedReader := startReader(t, append(options, kgo.ClientID("till"))...)
	again := must(t, "", files...)
	for begun := time.Now(); strings.Contains(again, "Step 3 stops") && time.Since(begun) < 10*time.Second; {
		again = must(t, "", files...) // the brokers may not have noticed yet that the old clients have closed their connections
	}
	if strings.Count(again, "2 and 3") != len(c.brokers) || strings.Contains(again, "Step 3 stops") {
		t.Errorf("output after step 1 and the move of the clients = %s\nwant steps 2 and 3 as the next ones of each broker, and no client that would stop", again)
	}
	if out := must(t, "", append(apply, "--close")...); strings.Count(out, "restarted with closed.properties") != len(c.brokers) {
		t.Errorf("output of the last step = %s\nwant a restart of each broker", out)
	}
	moved.end()
	if again := must(t, "", append(apply, "--close")...); strings.Count(again, "none: done") != len(c.brokers) || strings.Contains(again, "restarted") {
		t.Errorf("output after the last step = %s\nwant no next step and no restart of any broker", again)
	}

	for _, w := range []*writer{old, moved} {
		if w.acked == 0 {
			t.Errorf("records of client %s = 0, want some", w.name)
		}
	}
	movedReader.expectAll(t, oldReader, old, moved)
	for _, host := range c.hosts {
		if open, err := net.Dial("tcp", host+":"+c.port); err == nil {
			open.Close()
			t.Errorf("%s still has its open listener after the last step", host)
		}
	}
	t.Logf("%d records before and %d after the clients moved; longest waits %s and %s", old.acked, moved.acked, old.gap, moved.gap)
}

func TestClusterSecureStopsAtFailureAndContinues(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c := startOpenCluster(t, 1)
	dir := filepath.Join(c.dir, "security")
	secure := []string{"cluster", "secure", "--dir", dir, "--install-dir", dir, "-b", c.hosts[0] + ":" + c.port}
	expect := func(code int, text string, args ...string) {
		t.Helper()
		if got := inProcess(t, "", append(secure, args...)...); got.code != code || !strings.Contains(got.out+got.err, text) {
			t.Errorf("cluster secure %s: exit code = %d, output = %s\nmessages = %s\nwant %d, %q", strings.Join(args, " "), got.code, got.out, got.err, code, text)
		}
	}
	restart := c.restarts()
	expect(exitUsage, "--close needs --apply", "--close")
	expect(exitUsage, "there is no terminal to ask for confirmation: give --yes", "--apply", restart)
	expect(exitFailed, "run the command without --add-broker first", "--add-broker", "127.0.0.2")
	expect(exitFailed, "broker 1: the command failed: exit status 3; once this is fixed, run the command again", "--yes", "--apply", "exit 3")
	expect(exitFailed, "without its new settings: the command must append $BROKER_SETTINGS", "--yes",
		"--apply", `: > "$BROKER_DIR/empty" && BROKER_SETTINGS=$BROKER_DIR/empty && `+restart)
	expect(exitDone, "broker 1: restarted with both.properties", "--yes", "--apply", restart)
	expect(exitDone, "All brokers have their new settings", "--yes", "--apply", "exit 3")
	expect(exitDone, "broker 1: restarted with closed.properties", "--yes", "--apply", restart, "--close")

	secure = append(secure, "--command-config", filepath.Join(dir, clientFile), "-b", c.brokers[0].Kafka())
	host := strings.TrimSuffix(c.hosts[0], "1") + "2"
	expect(exitUsage, "write only the name or the IP address", "--add-broker", host+":9092")
	expect(exitDone, "would be created", "--add-broker", host, "--dry-run")
	expect(exitDone, "created, with a certificate for "+host, "--add-broker", host)
	expect(exitFailed, "exists already", "--add-broker", host)
	c.join(host, filepath.Join(dir, "broker-"+host))
	expect(exitDone, "     2  "+host)
}

// join starts another broker, with the files that "cluster secure --add-broker" has written.
func (c *openCluster) join(host, dir string) {
	c.t.Helper()
	first, err := os.ReadFile(c.file(0))
	if err != nil {
		c.t.Fatal(err)
	}
	join := regexp.MustCompile(`(?m)^cluster.join=.*:(.*)$`).FindSubmatch(first)
	settings := fmt.Appendf(nil, "log.dirs=%s\ncluster.listener=%s:%s\nadmin.listener=off\n%s\n", filepath.Join(c.dir, "data-2"), host, join[1], join[0])
	for _, file := range []string{bothFile, closedFile} {
		added, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			c.t.Fatal(err)
		}
		settings = append(settings, added...)
	}
	if err := os.WriteFile(c.file(1), settings, 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.hosts, c.brokers = append(c.hosts, host), append(c.brokers, nil)
	c.start(1)
}

// forgetful is a broker that changes its users, but answers each change with REQUEST_TIMED_OUT.
type forgetful struct{ *nativetest.Broker }

func (b forgetful) AlterCredentials(ctx context.Context, users []wire.AlterCredentials) []error {
	errs := b.Broker.AlterCredentials(ctx, users)
	for i := range errs {
		if errs[i] == nil {
			errs[i] = wire.RequestTimedOut
		}
	}
	return errs
}

// createUser writes the password of the first user to clientFile. If this file is lost, nobody can log in as this user.
func TestPasswordOfFirstUserStaysUnlessUserIsRefused(t *testing.T) {
	c, err := client.New(serveInMemory(t, forgetful{nativetest.New()}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := &securing{dir: t.TempDir(), user: "admin"}
	if _, err := s.createUser(t.Context(), c); wire.Code(err) != wire.RequestTimedOut || !exists(filepath.Join(s.dir, clientFile)) {
		t.Errorf("createUser without an answer = %v, and %s exists = %t; want REQUEST_TIMED_OUT and true", err, clientFile, exists(filepath.Join(s.dir, clientFile)))
	}
	if created, err := s.createUser(t.Context(), c); created != "exists" || err != nil {
		t.Errorf("second createUser = %q, %v; want that the user exists", created, err)
	}
	refused := &securing{dir: t.TempDir(), user: strings.Repeat("x", 10_000)}
	if _, err := refused.createUser(t.Context(), c); err == nil || exists(filepath.Join(refused.dir, clientFile)) {
		t.Errorf("createUser with a long name = %v, and %s exists = %t; want an error and false", err, clientFile, exists(filepath.Join(refused.dir, clientFile)))
	}
}
