package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// patience is the time limit for a result. It is long, because the machine may be busy.
const patience = 30 * time.Second

// produce writes a record with acks=all to the topic "orders".
func produce(t *testing.T, c *embedded.Cluster, value string) {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(50*time.Millisecond), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(),
		kgo.RequestTimeoutOverhead(2*time.Second)) // the default, 10 s, is too long if the client asks a paused broker several times
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := k.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
		t.Fatalf("produce %q: %v", value, err)
	}
}

// expect reads the topic "orders", and compares its values.
func expect(t *testing.T, c *embedded.Cluster, want ...string) {
	t.Helper()
	k, err := client.New(c.Addrs()...)
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	r, err := k.NewConsumer(client.Topics("orders"), client.From(client.Beginning()))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var values []string
	for len(values) < len(want) {
		records, err := r.Poll(ctx)
		if err != nil {
			t.Fatalf("Poll returned the error %v after the values %q, want the values %q", err, values, want)
		}
		for _, record := range records {
			values = append(values, string(record.Value))
		}
	}
	if !slices.Equal(values, want) {
		t.Fatalf("values = %q, want %q", values, want)
	}
}

func TestClientReadsRecordFromSingleBroker(t *testing.T) {
	t.Parallel()
	c := embedded.Start(t, 1)
	produce(t, c, "a")
	expect(t, c, "a")
}

// encrypted returns settings with which the brokers encrypt the connections between them.
func encrypted(t *testing.T) map[string]string {
	t.Helper()
	authority, err := certs.NewAuthority("embedded", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	settings, dir := make(map[string]string), t.TempDir()
	for key, content := range map[string][]byte{"cluster.tls.cert": issued.Certificate, "cluster.tls.key": issued.Key, "cluster.tls.ca": authority.Certificate()} {
		settings[key] = filepath.Join(dir, key)
		if err := os.WriteFile(settings[key], content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return settings
}

// Each fault stops the leader of a partition. Clients must be able to write during the fault and after it, and lose no record.
func TestOtherBrokersTakeOverFromFailedLeader(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, fault := range map[string]struct {
		begin, end func(*embedded.Broker)
		settings   map[string]string
	}{
		"Kill":           {(*embedded.Broker).Kill, (*embedded.Broker).Start, nil},
		"Stop":           {(*embedded.Broker).Stop, (*embedded.Broker).Start, nil},
		"Pause":          {(*embedded.Broker).Pause, (*embedded.Broker).Resume, nil},
		"Pause with TLS": {(*embedded.Broker).Pause, (*embedded.Broker).Resume, encrypted(t)},
		"CutOff":         {(*embedded.Broker).CutOff, (*embedded.Broker).Reconnect, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := embedded.StartWith(t, embedded.Config{Brokers: 3, Settings: fault.settings})
			c.CreateTopic("orders", 1)
			produce(t, c, "before")
			failed := c.Leader("orders", 0)
			fault.begin(failed)
			if next := c.Leader("orders", 0); next == failed {
				t.Fatalf("leader after the fault = %v, want another broker", next)
			}
			produce(t, c, "during")
			fault.end(failed)
			produce(t, c, "after")
			expect(t, c, "before", "during", "after")
		})
	}
}

func TestRecordsSurviveKillOfAllBrokers(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"", t.TempDir()} {
		c := embedded.StartWith(t, embedded.Config{Brokers: 3, Dir: dir})
		produce(t, c, "before")
		for _, b := range c.Brokers() {
			b.Kill()
		}
		for _, b := range c.Brokers() {
			b.Start()
		}
		produce(t, c, "after")
		expect(t, c, "before", "after")
	}
}

func TestAcknowledgedRecordsSurvivePowerCutOfAllBrokers(t *testing.T) {
	t.Parallel()
	c := embedded.Start(t, 3)
	produce(t, c, "before")
	c.CutPower(rand.New(rand.NewPCG(1, 0)), c.Brokers()...)
	for _, b := range c.Brokers() {
		b.Start()
	}
	produce(t, c, "after")
	expect(t, c, "before", "after")
}

func TestMovedBrokerRejoinsAtNewAddress(t *testing.T) {
	t.Parallel()
	c := embedded.Start(t, 3)
	produce(t, c, "before")
	moved := c.Broker(2)
	old := moved.Addr()
	moved.Kill()
	moved.Move()
	moved.Start()
	if moved.Addr() == old {
		t.Fatalf("address after Move = %s, want another one", old)
	}
	c.Broker(3).Kill() // the cluster now needs the moved broker
	produce(t, c, "after")
	expect(t, c, "before", "after")
}

func TestSettingsOfOneBrokerOverrideThoseOfAll(t *testing.T) {
	t.Parallel()
	c := embedded.StartWith(t, embedded.Config{
		Brokers: 2, Settings: map[string]string{"broker.rack": "a"},
		BrokerSettings: map[int]map[string]string{2: {"broker.rack": "b"}},
	})
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Broker(2).Addr())) // broker 2 has joined last, so it knows both brokers
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	metadata := new(kmsg.MetadataResponse)
	for len(metadata.Brokers) < 2 { // broker 2 is listed only once it is unfenced
		if metadata, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, k.SeedBrokers()[0]); err != nil {
			t.Fatal(err)
		}
	}
	var racks []string
	for _, b := range metadata.Brokers {
		racks = append(racks, fmt.Sprint(b.NodeID, ":", *b.Rack))
	}
	slices.Sort(racks)
	if want := []string{"1:a", "2:b"}; !slices.Equal(racks, want) {
		t.Errorf("racks = %q, want %q", racks, want)
	}
}

func TestAdminAddrIsEmptyUnlessAdminServerRuns(t *testing.T) {
	t.Parallel()
	if got := embedded.Start(t, 1).Broker(1).AdminAddr(); got != "" {
		t.Errorf("address without the setting = %q, want none", got)
	}
	b := embedded.StartWith(t, embedded.Config{Settings: map[string]string{"admin.listener": "127.0.0.1:0"}}).Broker(1)
	answer, err := http.Get("http://" + b.AdminAddr() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Errorf("status of /healthz = %d, want 200", answer.StatusCode)
	}
	b.Kill()
	if got := b.AdminAddr(); got != "" {
		t.Errorf("address after Kill = %q, want none", got)
	}
}

func TestKillEndsStartingBroker(t *testing.T) {
	t.Parallel()
	c := embedded.Start(t, 3)
	for _, b := range c.Brokers() {
		b.Kill()
	}
	c.Broker(1).Start() // returns, although the broker waits for others
	c.Broker(1).Kill()
	for _, b := range c.Brokers() {
		b.Start()
	}
	produce(t, c, "a")
}

func TestNextClusterKeepsRecordsInSameDirectory(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	cfg := embedded.Config{Brokers: 3, Dir: t.TempDir()}
	for _, want := range [][]string{{"0"}, {"0", "1"}} {
		c, err := embedded.New(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		produce(t, c, want[len(want)-1])
		expect(t, c, want...)
		if err := c.Close(); err != nil {
			t.Fatalf("Close = %v, want no error", err)
		}
	}
	cfg.Brokers = 2
	if _, err := embedded.New(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "has the data of 3 brokers") {
		t.Errorf("error for fewer brokers than before = %v, want the number of brokers", err)
	}
}

func TestKilledClusterKeepsRecordsAfterRestartOfMachine(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		cfg := embedded.Config{Brokers: brokers, Dir: t.TempDir()}
		c := embedded.StartWith(t, cfg)
		for _, b := range c.Brokers() {
			b.RestartInEarlierBoot()
		}
		produce(t, c, "before")
		c.Kill()
		c = embedded.StartWith(t, cfg)
		produce(t, c, "after")
		expect(t, c, "before", "after")
	}
}

func TestManyClustersRunInOneProcess(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for i := range 10 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			c := embedded.Start(t, 1+i%3)
			produce(t, c, fmt.Sprint(i))
			expect(t, c, fmt.Sprint(i))
		})
	}
}

// fakeT records the messages that a testing.T would print.
type fakeT struct {
	shown    strings.Builder
	failed   bool
	cleanups []func()
	helpers  map[string]bool // functions that have called Helper
}

// callers returns the function that has called a method of fakeT, and the callers of this function.
func callers() *runtime.Frames {
	var pcs [50]uintptr
	return runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])]) // 3 skips runtime.Callers, callers and the method of fakeT
}

func (f *fakeT) Helper() {
	caller, _ := callers().Next()
	f.helpers[caller.Function] = true
}

func (f *fakeT) Failed() bool                      { return f.failed }
func (f *fakeT) Logf(format string, args ...any)   { fmt.Fprintf(&f.shown, format+"\n", args...) }
func (f *fakeT) Errorf(format string, args ...any) { f.failed = true; f.Logf(format, args...) }
func (f *fakeT) Cleanup(end func())                { f.cleanups = append(f.cleanups, end) }

// Fatalf begins the message with the file of the failed call. As in testing.T, calls by helpers do not count.
func (f *fakeT) Fatalf(format string, args ...any) {
	frames := callers()
	failed, more := frames.Next()
	for more && f.helpers[failed.Function] {
		failed, more = frames.Next()
	}
	f.Errorf("%s: %s", filepath.Base(failed.File), fmt.Sprintf(format, args...))
	runtime.Goexit()
}

// run calls a test function and its cleanups, and returns the messages of the test.
func run(test func(t embedded.TB)) string {
	f := &fakeT{helpers: make(map[string]bool)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			for _, end := range slices.Backward(f.cleanups) {
				end()
			}
		}()
		test(f)
	}()
	<-done
	return f.shown.String()
}

func TestMisuseEndsTestWithReason(t *testing.T) {
	t.Parallel()
	start := func(t embedded.TB) *embedded.Cluster { return embedded.Start(t, 1) }
	with := func(cfg embedded.Config) func(embedded.TB) {
		return func(t embedded.TB) { embedded.StartWith(t, cfg) }
	}
	dir, rng := t.TempDir(), rand.New(rand.NewPCG(1, 0))
	for want, test := range map[string]func(t embedded.TB){
		"a cluster cannot have 0 brokers: choose 1 to 9":                               func(t embedded.TB) { embedded.Start(t, 0) },
		"a cluster cannot have 10 brokers: choose 1 to 9":                              func(t embedded.TB) { embedded.Start(t, 10) },
		"the cluster has no broker 2: the highest id is 1":                             func(t embedded.TB) { start(t).Broker(2) },
		"cannot call Start for broker 1: it is running: call Kill or Stop first":       func(t embedded.TB) { start(t).Broker(1).Start() },
		"cannot call Kill for broker 1: it is down already":                            func(t embedded.TB) { b := start(t).Broker(1); b.Kill(); b.Kill() },
		"cannot call Stop for broker 1: it is down already":                            func(t embedded.TB) { b := start(t).Broker(1); b.Kill(); b.Stop() },
		"cannot call Stop for broker 1: it is paused: call Resume first, or call Kill": func(t embedded.TB) { b := start(t).Broker(1); b.Pause(); b.Stop() },
		"cannot call Pause for broker 1: it is paused already":                         func(t embedded.TB) { b := start(t).Broker(1); b.Pause(); b.Pause() },
		"cannot call Pause for broker 1: it is down: call Start first":                 func(t embedded.TB) { b := start(t).Broker(1); b.Kill(); b.Pause() },
		"cannot call Resume for broker 1: it is not paused":                            func(t embedded.TB) { start(t).Broker(1).Resume() },
		"cannot call CutOff for broker 1: the cluster has no other broker":             func(t embedded.TB) { start(t).Broker(1).CutOff() },
		"cannot call Reconnect for broker 1: it is not cut off":                        func(t embedded.TB) { start(t).Broker(1).Reconnect() },
		"topic orders does not exist":                                                  func(t embedded.TB) { start(t).Leader("orders", 0) },
		"topic orders has no partition 3":                                              func(t embedded.TB) { c := start(t); c.CreateTopic("orders", 3); c.Leader("orders", 3) },
		`create topic orders: "compact" is not a setting: write KEY=VALUE`:             func(t embedded.TB) { start(t).CreateTopic("orders", 1, "compact") },
		"create topic orders: INVALID_PARTITIONS":                                      func(t embedded.TB) { start(t).CreateTopic("orders", 0) },
		"setting log.retention.hour: ":                                                 with(embedded.Config{Settings: map[string]string{"log.retention.hour": "1"}}),
		"setting listeners cannot be changed: each broker listens at a free port":      with(embedded.Config{Settings: map[string]string{"listeners": "127.0.0.1:1"}}),
		"setting log.dirs cannot be changed: set Config.Dir instead":                   with(embedded.Config{Settings: map[string]string{"data": "/a"}}), // data is an alias of log.dirs
		"the cluster is closed":                                                        func(t embedded.TB) { c := start(t); c.Close(); c.Broker(1).Start() },

		"cannot call Move for broker 1: it is running": func(t embedded.TB) { start(t).Broker(1).Move() },
		"cannot call CutPower without brokers":         func(t embedded.TB) { start(t).CutPower(rng) },
		"did you mean ssl.client.auth?":                with(embedded.Config{Settings: map[string]string{"ssl.client.auht": "required"}}),
		"there are settings for broker 2, but":         with(embedded.Config{BrokerSettings: map[int]map[string]string{2: {}}}),
		"cannot call CutPower for broker 1: its data is in a directory": func(t embedded.TB) {
			c := embedded.StartWith(t, embedded.Config{Dir: dir})
			c.CutPower(rng, c.Broker(1))
		},
	} {
		shown := run(test)
		if !strings.Contains(shown, want) {
			t.Errorf("output = %q, want %q", shown, want)
		}
		if file := "cluster_test.go: "; !strings.HasPrefix(shown, file) {
			t.Errorf("output = %q, want the file of the wrong call first: %q", shown, file)
		}
	}
}

func TestLogAppearsOnlyIfTestFails(t *testing.T) {
	t.Parallel()
	if shown := run(func(t embedded.TB) { embedded.Start(t, 3).Broker(1).Kill() }); shown != "" {
		t.Errorf("output of a successful test = %q, want none", shown)
	}
	shown := run(func(t embedded.TB) {
		embedded.Start(t, 1)
		t.Errorf("wrong result")
	})
	if !strings.Contains(shown, "founding a cluster") {
		t.Errorf("output of a failed test = %q, want the log of the broker", shown)
	}
}

// This test does not run in parallel with others, because their brokers would change the number of goroutines.
func TestClosedClusterLeavesNoGoroutine(t *testing.T) {
	before := runtime.NumGoroutine()
	run(func(t embedded.TB) {
		c := embedded.Start(t, 3)
		c.Broker(2).Kill()
		c.Broker(3).Pause()
	})
	for begun := time.Now(); runtime.NumGoroutine() > before; time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > patience {
			stacks := make([]byte, 1<<20)
			t.Fatalf("goroutines after the end of the cluster = %d, want %d\n%s", runtime.NumGoroutine(), before, stacks[:runtime.Stack(stacks, true)])
		}
	}
}

func TestNewReturnsErrorForWrongDirectoryOrEndedContext(t *testing.T) {
	t.Parallel()
	if _, err := embedded.New(t.Context(), embedded.Config{Dir: "/dev/null/x"}); err == nil || !strings.Contains(err.Error(), "/dev/null/x") {
		t.Errorf("error for a directory that cannot exist = %v, want its name", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := embedded.New(ctx, embedded.Config{}); !errors.Is(err, context.Canceled) {
		t.Errorf("error after the end of the context = %v, want %v", err, context.Canceled)
	}
}

func TestClusterIsUnhealthyWhileBrokerIsDownAndConsoleKeepsItsAddress(t *testing.T) {
	t.Parallel()
	c := embedded.StartWith(t, embedded.Config{Settings: map[string]string{"admin.listener": "127.0.0.1:0"}})
	b := c.Broker(1)
	before := b.AdminAddr()
	if !c.Healthy() {
		t.Error("Healthy after the start = false, want true")
	}
	if b.Kill(); c.Healthy() {
		t.Error("Healthy after Kill = true, want false")
	}
	if b.Start(); b.AdminAddr() != before {
		t.Errorf("address after a restart = %s, want %s", b.AdminAddr(), before)
	}
}
