package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/slow"
)

// scriptedPlanner is a broker in memory that answers requests for the balance with one state after the other, and then
// repeats the last state. Without states it is a broker of an older version.
type scriptedPlanner struct {
	*nativetest.Broker

	mu       sync.Mutex
	states   []wire.Balance
	removals []wire.RemoveBroker
}

func servePlanner(t *testing.T, states ...wire.Balance) (p *scriptedPlanner, bootstrap string) {
	t.Helper()
	p = &scriptedPlanner{Broker: nativetest.New(), states: states}
	return p, "--bootstrap=" + serveInMemory(t, p)
}

func (p *scriptedPlanner) Balance(context.Context, wire.BalanceRequest) (wire.Balance, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.states) == 0 {
		return wire.Balance{}, wire.Errorf(wire.InvalidRequest, "requests of kind 62 are not supported: update the broker")
	}
	state := p.states[0]
	if len(p.states) > 1 {
		p.states = p.states[1:]
	}
	return state, nil
}

// RemoveBroker begins a removal. The second request finishes the removal.
func (p *scriptedPlanner) RemoveBroker(_ context.Context, q wire.RemoveBroker) (wire.RemovedBroker, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removals = append(p.removals, q)
	return wire.RemovedBroker{Left: 4, Automatic: len(p.states) > 0, Done: len(p.removals) > 1}, nil
}

func (p *scriptedPlanner) wantRemovals(t *testing.T, want ...wire.RemoveBroker) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.removals, want) {
		t.Errorf("requests to remove a broker = %+v, want %+v", p.removals, want)
	}
}

// unevenCluster returns a cluster that drains broker 2, and that has a move of each kind.
func unevenCluster() wire.Balance {
	one, two := []wire.BrokerID{1}, []wire.BrokerID{2}
	return wire.Balance{
		Mode: "repair", ModeSet: true, Pinned: []string{"clicks"}, PinnedLeftOut: 1, NextLeftOut: 3,
		Brokers: []wire.BrokerShare{
			{
				Broker: 1, Rack: "a", Standing: wire.BrokerOnline, Capacity: 100 << 30, Free: 13 << 30,
				Has: wire.BrokerLoad{Bytes: 2 << 30, Replicas: 8, Leaders: 5}, Share: wire.BrokerLoad{Bytes: 3 << 30, Replicas: 12, Leaders: 6},
			},
			{Broker: 2, Standing: wire.BrokerFenced, Draining: true, Has: wire.BrokerLoad{Bytes: 1 << 30, Replicas: 4, Leaders: 1}},
		},
		Running: []wire.BalanceMove{
			{Topic: "clicks", Goal: wire.GoalClient, To: one, Bytes: -1, Left: -1},
			{Topic: "orders", Partition: 3, Goal: wire.GoalDrain, Why: "broker 2 is being removed", From: two, To: one, Bytes: 1 << 29, Left: 90 << 20, Rate: 1 << 20},
		},
		Next: []wire.BalanceMove{{Topic: "orders", Goal: wire.GoalRoom, Why: "a disk is full", From: one, To: one, ToDir: "/disk2", Bytes: 5 << 19, Left: 5 << 19}},
		Blockers: []wire.BalanceBlocker{
			{Kind: "no-room", Alarming: true, Why: "no disk has room for orders/7"},
			{Kind: "settle", Why: "the brokers are not steady", Wait: 90 * time.Second},
			{Kind: "mode", Why: "the mode forbids moves"},
		},
	}
}

func TestClusterBalanceShowsSharesMovesAndBlockers(t *testing.T) {
	_, bootstrap := servePlanner(t, unevenCluster())
	const want = `not even: 2 moves running, 90.0 MiB left to copy
  balance.mode is repair; "troupe cluster config set balance.mode=full" allows all moves
  blocked: no disk has room for orders/7
  the brokers are not steady (1m30s left)
  pinned until "troupe cluster balance release": clicks, and 1 more

BROKER  STATE             RACK  DISKS USED  BYTES    BYTES SHARE  REPLICAS  REPLICAS SHARE  LEADERS  LEADERS SHARE
     1  online            a     87 %        2.0 GiB  3.0 GiB             8              12        5              6
     2  fenced, draining  none  -           1.0 GiB  0 B                 4               0        1              0

MOVING    FROM  TO  BYTES      BYTES LEFT  TIME LEFT  GOAL    WHY
clicks/0     -   1  -          -           -          client  -
orders/3     2   1  512.0 MiB  90.0 MiB    1m30s      drain   broker 2 is being removed

NEXT      FROM  TO        BYTES    GOAL  WHY
orders/0     1  1 /disk2  2.5 MiB  room  a disk is full
and 3 more
`
	if got := must(t, "", "cluster", "balance", bootstrap); got != want {
		t.Errorf("cluster balance =\n%s\nwant\n%s", got, want)
	}
}

func TestClusterBalanceWritesJSONWithoutNull(t *testing.T) {
	_, bootstrap := servePlanner(t, unevenCluster(), wire.Balance{Mode: "full", Even: true})
	text := must(t, "", "cluster", "balance", "--json", bootstrap)
	got := fromJSON[balanceJSON](t, text)
	move, _ := json.Marshal(got.Running[1])
	const want = `{"topic":"orders","partition":3,"goal":"drain","reason":"broker 2 is being removed","from":[2],"to":[1],"to_directory":"",` +
		`"bytes":536870912,"bytes_left":94371840,"bytes_per_second":1048576,"time_left_ms":90000}`
	if string(move) != want || got.Running[0].TimeLeftMS != -1 {
		t.Errorf("running moves = %+v, want an unknown time, and %s", got.Running, want)
	}
	if got.Brokers[0].Share != (loadJSON{3 << 30, 12, 6}) || !got.Brokers[1].Draining || got.Blockers[1].WaitMS != 90_000 || !got.Blockers[0].Alarming {
		t.Errorf("cluster balance --json = %s, want the shares and blockers of the cluster", text)
	}
	if text += must(t, "", "cluster", "balance", "--json", bootstrap); strings.Contains(text, "null") {
		t.Errorf("cluster balance --json = %s, want empty lists instead of null", text)
	}
}

func TestClusterBalanceWaitsOnlyWhileClusterCanBecomeEven(t *testing.T) {
	forbidden := unevenCluster()
	forbidden.Running = nil
	for name, c := range map[string]struct {
		states       []wire.Balance
		timeout      string
		code         int
		out, message string
	}{
		"even at last":  {[]wire.Balance{unevenCluster(), {Mode: "full", Even: true}}, "5m", exitDone, "even: no replica", "no disk has room"},
		"time-out":      {[]wire.Balance{unevenCluster()}, "1ms", exitFailed, "not even: 2 moves", "after 1ms the cluster is not even yet"},
		"mode":          {[]wire.Balance{forbidden}, "5m", exitFailed, "not even: no move", "will not become even: balance.mode is repair"},
		"older version": {nil, "5m", exitFailed, "", "older version of Troupe, which does not balance; upgrade all brokers"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, bootstrap := servePlanner(t, c.states...)
			got := inProcess(t, "", "cluster", "balance", "--wait", "--timeout="+c.timeout, bootstrap)
			if got.code != c.code || !strings.HasPrefix(got.out, c.out) || !strings.Contains(got.err, c.message) {
				t.Errorf("balance --wait: exit code = %d, output = %q, messages = %q; want %d, %q, %q", got.code, got.out, got.err, c.code, c.out, c.message)
			}
		})
	}
}

func TestRemoveBrokerOnlyWatchesIfControllerDrains(t *testing.T) {
	kept, removed, oldMetadata := unevenCluster(), unevenCluster(), unevenCluster()
	kept.Brokers[1].Draining, removed.Brokers, oldMetadata.NeedsUpgrade = false, removed.Brokers[:1], true
	empty := unevenCluster()
	empty.Brokers[1].Has = wire.BrokerLoad{}
	plain, throttled := wire.RemoveBroker{Broker: 2}, wire.RemoveBroker{Broker: 2, Rate: 1 << 20}
	for name, c := range map[string]struct {
		states   []wire.Balance
		flag     string
		code     int
		text     string
		requests []wire.RemoveBroker
	}{
		"drained":      {[]wire.Balance{unevenCluster(), removed}, "--yes", exitDone, "waiting for the cluster: no disk has room", []wire.RemoveBroker{plain}},
		"throttled":    {[]wire.Balance{kept, removed}, "--throttle=1MB", exitDone, "broker 2 is removed", []wire.RemoveBroker{throttled}},
		"empty":        {[]wire.Balance{empty}, "--yes", exitDone, "broker 2 is removed", []wire.RemoveBroker{plain, plain}},
		"late answer":  {[]wire.Balance{kept, removed}, "--yes", exitDone, "broker 2 is removed", []wire.RemoveBroker{plain}},
		"canceled":     {[]wire.Balance{kept}, "--yes", exitFailed, "its removal was canceled", []wire.RemoveBroker{plain}},
		"old":          {nil, "--yes", exitDone, "only while this command runs", []wire.RemoveBroker{plain, plain}},
		"old, limit":   {nil, "--throttle=1MB", exitFailed, throttledRate, nil},
		"old metadata": {[]wire.Balance{oldMetadata}, "--throttle=1MB", exitFailed, "finish-upgrade", nil},
		"old, dry run": {nil, "--dry-run", exitFailed, "older version of Troupe", nil},
		"dry run":      {[]wire.Balance{kept}, "--dry-run", exitDone, "would move 4 replicas with 1.0 GiB\n  blocked: no disk has room", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, bootstrap := servePlanner(t, c.states...)
			got := inProcess(t, "", "cluster", "remove-broker", "2", "--yes", c.flag, bootstrap)
			if got.code != c.code || !strings.Contains(got.out+got.err, c.text) {
				t.Errorf("remove-broker %s: exit code = %d, output = %q, messages = %q; want %d and %q", c.flag, got.code, got.out, got.err, c.code, c.text)
			}
			p.wantRemovals(t, c.requests...)
		})
	}
}

func TestCancelOfReassignmentRemovesThrottleDespiteMovesOfPlanner(t *testing.T) {
	for goal, want := range map[wire.BalanceGoal]string{wire.GoalShares: "", wire.GoalClient: "1000"} {
		p, bootstrap := servePlanner(t, wire.Balance{Running: []wire.BalanceMove{{Topic: "other", Goal: goal}}})
		p.CreateTopic("other", 1)
		_, _ = p.AlterReassignments(t.Context(), wire.AlterReassignments{Partitions: []wire.Reassignment{{Topic: "other", Replicas: []wire.BrokerID{2}}}})
		c, err := connect(t.Context(), strings.TrimPrefix(bootstrap, "--bootstrap="))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if err := limitReassignments(t.Context(), c, client.Set(throttledRate, "1000")); err != nil {
			t.Fatal(err)
		}
		must(t, "", "topic", "reassign", "clicks", "--cancel", bootstrap)
		configs, err := c.DescribeConfigs(t.Context(), client.BrokerConfigs(""))
		if got := valueOf(configs, throttledRate); err != nil || got != want {
			t.Errorf("limit after --cancel beside a move with the goal %s = %q, %v; want %q", goal, got, err, want)
		}
	}
}

// The first half is the end of the example in cmd/manual/CLUSTER.md.
func TestFourthBrokerTakesItsShareAndIsDrainedAgain(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	first := startBroker(t, t.TempDir())
	bootstrap, join := "--bootstrap="+first.ready["kafka"], "--join="+first.ready["cluster"]
	startBroker(t, t.TempDir(), join)
	startBroker(t, t.TempDir(), join)
	must(t, "", "cluster", "health", "--wait", bootstrap)
	must(t, "", "topic", "create", "orders", "--partitions=12", "--replication-factor=3", bootstrap)
	must(t, strings.Repeat("a record\n", 1000), "produce", "orders", bootstrap)
	fourth := startBroker(t, t.TempDir(), join)
	must(t, "", "cluster", "config", "set", "balance.settle.ms=5s", bootstrap)
	got := fromJSON[balanceJSON](t, must(t, "", "cluster", "balance", "--wait", "--timeout=5m", "--json", bootstrap))
	if len(got.Brokers) != 4 || got.Brokers[3].Has.Replicas < 8 || got.Brokers[3].Has.Leaders < 2 { // a difference of one starts no move
		t.Fatalf("brokers after balance --wait = %+v, want a fourth one with about 9 replicas and 3 leaders", got.Brokers)
	}
	replicas := got.Brokers[3].Has.Replicas
	if code, page := fourth.get(t, "/brokers/balance"); code != 200 || !strings.Contains(page, fmt.Sprintf("%d <small>of 9</small>", replicas)) {
		t.Errorf("console: status = %d, page =\n%s\nwant the share of replicas", code, page)
	}

	if text := must(t, "", "cluster", "remove-broker", "4", "--dry-run", bootstrap); strings.Count(text, "orders/") != replicas {
		t.Errorf("remove-broker --dry-run =\n%s\nwant %d moves", text, replicas)
	}
	if dry := fromJSON[balanceJSON](t, must(t, "", "cluster", "remove-broker", "4", "--dry-run", "--json", bootstrap)); len(dry.Next) != replicas {
		t.Errorf("moves of remove-broker --dry-run --json = %+v, want %d", dry.Next, replicas)
	}
	if got := inProcess(t, "", "cluster", "config", "set", "cordoned.log.dirs=/mistyped", "--broker=4", bootstrap); !strings.Contains(got.err, "INVALID_CONFIG") {
		t.Errorf("cordon with a wrong path: exit code = %d, messages = %q; want INVALID_CONFIG", got.code, got.err)
	}
	if state := fromJSON[clusterJSON](t, must(t, "", "cluster", "describe", "--json", bootstrap)).Brokers[3].State; state != "online" {
		t.Errorf("state of the broker after the dry run = %s, want online", state)
	}
	must(t, "", "cluster", "remove-broker", "4", "--yes", "--throttle=20MB", "--timeout=5m", bootstrap)
	_ = fourth.cmd.Process.Kill()
	_ = fourth.cmd.Wait()
	if topic := describe(t, "orders", bootstrap); topic.Records != 1000 {
		t.Errorf("records after the removal = %d, want 1000", topic.Records)
	}
}

func TestClientCordonsBrokerThatIsDown(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	_ = brokers[2].cmd.Process.Kill()
	_ = brokers[2].cmd.Wait()
	c, err := client.New(brokers[0].ready["kafka"])
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for fromJSON[clusterJSON](t, must(t, "", "cluster", "describe", "--json", bootstrap)).Brokers[2].State != "fenced" {
		time.Sleep(50 * time.Millisecond)
	}
	if err := c.AlterConfigs(t.Context(), client.BrokerConfigs("3"), client.Set("cordoned.log.dirs", "*")); err != nil {
		t.Errorf("cordon of a broker that is down = %v, want no error", err)
	}
}

func TestReassignedTopicIsPinnedUntilRelease(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	_, bootstrap := startThree(t)
	must(t, "", "topic", "create", "clicks", "--partitions=3", "--replication-factor=1", bootstrap)
	if got := inProcess(t, "", "topic", "reassign", "clicks", "--brokers=1", "--yes", bootstrap); !strings.Contains(got.err, "balance release clicks") {
		t.Errorf("reassign: exit code = %d, messages = %q; want a note that the topic is pinned", got.code, got.err)
	}
	for _, want := range []string{"released clicks\n", "nothing to release"} {
		if got := must(t, "", "cluster", "balance", "release", "clicks", bootstrap); !strings.HasPrefix(got, want) {
			t.Errorf("balance release = %q, want %q", got, want)
		}
	}
}
