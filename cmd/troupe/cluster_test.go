package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startThree starts a cluster of three brokers, and waits until the cluster can survive the failure of any one broker.
func startThree(t *testing.T) (brokers []*runningBroker, bootstrap string) {
	t.Helper()
	brokers = append(brokers, startBroker(t, t.TempDir(), "--rack", "r1"))
	for i := range 2 { // the third joins through the second
		brokers = append(brokers, startBroker(t, t.TempDir(), "--join", brokers[i].ready["cluster"], "--rack", fmt.Sprintf("r%d", i+2)))
	}
	bootstrap = "--bootstrap=" + brokers[0].ready["kafka"] + "," + brokers[1].ready["kafka"]
	must(t, "", "cluster", "health", "--wait", bootstrap)
	return brokers, bootstrap
}

func fromJSON[T any](t *testing.T, text string) (value T) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("decode JSON: %v, want nil; text: %s", err, text)
	}
	return value
}

// fields returns the field names of a JSON object, sorted.
func fields(t *testing.T, text string) []string {
	t.Helper()
	return slices.Sorted(maps.Keys(fromJSON[map[string]json.RawMessage](t, text)))
}

func TestClusterDescribeShowsBrokersAndHowToJoin(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	text := must(t, "", "cluster", "describe", "--json", bootstrap)
	if got := fields(t, text); !slices.Equal(got, []string{"brokers", "cluster_id", "controller_id", "voters"}) {
		t.Errorf("fields of cluster describe --json = %q, want the four fields of released versions", got)
	}
	var raw struct {
		Brokers []json.RawMessage `json:"brokers"`
	}
	if err := json.Unmarshal([]byte(text), &raw); err != nil || len(raw.Brokers) != 3 {
		t.Fatalf("cluster describe --json = %s (error %v), want JSON with 3 brokers", text, err)
	}
	if got := fields(t, string(raw.Brokers[0])); !slices.Equal(got, []string{"cluster_address", "epoch", "host", "id", "port", "rack", "state"}) {
		t.Errorf("fields of a broker = %q, want the seven fields of released versions", got)
	}
	cluster := fromJSON[clusterJSON](t, text)
	if !slices.Equal(cluster.Voters, []int32{1, 2, 3}) || cluster.ControllerID < 1 || cluster.ClusterID != brokers[0].ready["cluster_id"] {
		t.Errorf("cluster = %+v, want the three voters and the id in %v", cluster, brokers[0].ready)
	}
	table := must(t, "", "cluster", "describe", bootstrap)
	for i, b := range cluster.Brokers {
		if b.ID != int32(i+1) || b.State != "online" || b.Rack != fmt.Sprintf("r%d", i+1) || b.Epoch == 0 || b.ClusterAddress != brokers[i].ready["cluster"] {
			t.Errorf("broker %d = %+v, want it online in rack r%d, with the cluster address in %v", i+1, b, i+1, brokers[i].ready)
		}
		if !strings.Contains(table, "--join "+b.ClusterAddress) {
			t.Errorf("cluster describe =\n%s\nwant the --join flag for broker %d", table, b.ID)
		}
	}
}

func TestClusterHealthSetsExitCode(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	must(t, "", "topic", "create", "orders", "--partitions=3", "--replication-factor=3", bootstrap)
	text := must(t, "", "cluster", "health", "--wait", "--json", bootstrap)
	want := []string{"healthy", "may_lose", "may_lose_rack", "offline_partitions", "reasons", "under_replicated", "warnings"}
	if got := fields(t, text); !slices.Equal(got, want) {
		t.Errorf("fields of cluster health --json = %q, want the five fields of released versions, may_lose_rack and warnings", got)
	}
	if h := fromJSON[healthJSON](t, text); !h.Healthy || h.MayLose != 1 || h.Reasons == nil || len(h.Reasons) > 0 {
		t.Errorf("health of three brokers = %+v, want healthy, and may_lose 1", h)
	}
	_ = brokers[2].cmd.Process.Kill()
	_ = brokers[2].cmd.Wait()
	deadline := time.Now().Add(20 * time.Second)
	for {
		got := inProcess(t, "", "cluster", "health", "--json", bootstrap)
		if h := fromJSON[healthJSON](t, got.out); got.code == exitFailed && h.UnderReplicated == 3 && h.MayLose == 0 && !h.Healthy && got.err == "" {
			if !slices.Contains(h.Reasons, "orders/0 has 2 of 3 replicas in sync") {
				t.Errorf("reasons = %q, want one for orders/0", h.Reasons)
			}
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("health after a kill: exit code = %d, %+v, %s, want 3 under-replicated partitions", got.code, h, got.err)
		}
	}
	got := inProcess(t, "", "cluster", "health", bootstrap)
	if got.code != exitFailed || !strings.HasPrefix(got.out, "not healthy: 0 partitions offline, 3 under-replicated\n") || !strings.Contains(got.out, "orders/0 has 2 of 3 replicas in sync") {
		t.Errorf("health after a kill: exit code = %d, output = %s%s, want a failure with the reasons", got.code, got.out, got.err)
	}
	got = inProcess(t, "", "cluster", "health", "--wait", "--timeout=300ms", bootstrap)
	if got.code != exitFailed || !strings.Contains(got.err, "after 300ms the cluster is not healthy yet, or the failure of one broker can still interrupt it") {
		t.Errorf("health --wait after its timeout: exit code = %d, stderr = %q, want a failure", got.code, got.err)
	}
}

func TestCommandsShowDeadBrokersWhileClusterHasNoController(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	must(t, "", "topic", "create", "orders", "--partitions=3", "--replication-factor=3", bootstrap)
	for _, b := range brokers[1:] {
		_ = b.cmd.Process.Kill()
	}
	for _, b := range brokers[1:] {
		_ = b.cmd.Wait()
	}
	deadline := time.Now().Add(20 * time.Second)
	for {
		cluster := fromJSON[clusterJSON](t, must(t, "", "cluster", "describe", "--json", bootstrap))
		// The first broker notices the loss of the controller, and of each link, at slightly different moments.
		if b := cluster.Brokers; cluster.ControllerID == int32(wire.NoBroker) && b[0].State == "online" && b[1].State != "online" && b[2].State != "online" {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("cluster = %+v, want no controller, and only the first broker online, after the death of two voters", cluster)
		}
	}
	if got := inProcess(t, "", "cluster", "health", bootstrap); got.code != exitFailed || !strings.HasPrefix(got.out, "not healthy: 3 partitions offline, 3 under-replicated\n") {
		t.Errorf("health: exit code = %d, output = %s%s, want a failure with 3 offline partitions", got.code, got.out, got.err)
	}
	if got := must(t, "", "topic", "list", bootstrap); !strings.Contains(got, "3 offline") {
		t.Errorf("topic list =\n%s\nwant 3 offline partitions", got)
	}
	if got := must(t, "", "topic", "describe", "orders", bootstrap); !strings.Contains(got, "3 offline") || !strings.Contains(got, "OFFLINE") {
		t.Errorf("topic describe =\n%s\nwant 3 offline partitions, and the offline replicas", got)
	}
}

func TestSingleBrokerIsHealthyButItsFailureInterruptsCluster(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	if h := fromJSON[healthJSON](t, must(t, "", "cluster", "health", "--json", bootstrap)); !h.Healthy || h.MayLose != 0 {
		t.Errorf("health of a single broker = %+v, want healthy, and may_lose 0", h)
	}
	got := inProcess(t, "", "cluster", "health", "--wait", "--timeout=300ms", bootstrap)
	if got.code != exitFailed || !strings.Contains(got.out, "the failure of one broker can interrupt the cluster: the metadata log has 1 voter,") {
		t.Errorf("health --wait of a single broker: exit code = %d, output = %s%s, want a failure with the reason", got.code, got.out, got.err)
	}
	checkStderr(t, got, exitFailed, "waiting up to 300ms for a healthy, fault-tolerant cluster", "1 voter,", "run three brokers")
	if strings.Count(got.out, "can interrupt") != 1 || strings.Count(got.err, "run three brokers") != 1 {
		t.Errorf("health --wait of a single broker = %s%s, want the risk and the advice once", got.out, got.err)
	}
}

func TestClientReachesEveryPartitionThroughOneBroker(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	must(t, "", "topic", "create", "orders", "--partitions=6", "--replication-factor=2", bootstrap)
	only := brokers[2].ready["kafka"]
	c, err := client.NewWith(client.Config{Addrs: []string{only}, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != only {
			return nil, errors.New("a firewall")
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	producer, err := c.NewProducer(client.WithPartitioner(client.RoundRobin()))
	if err != nil {
		t.Fatal(err)
	}
	var records []client.Record
	for i := range 60 {
		records = append(records, client.Record{Topic: "orders", Value: fmt.Append(nil, i)})
	}
	if _, err := producer.ProduceSync(ctx, records...); err != nil {
		t.Fatal(err)
	}
	consumer, err := c.NewConsumer(client.Topics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	read := map[string]int{}
	partitions := map[int32]bool{}
	for len(read) < len(records) {
		got, err := consumer.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range got {
			read[string(r.Value)]++
			partitions[r.Partition] = true
		}
	}
	if len(partitions) != 6 {
		t.Errorf("partitions with records = %v, want all 6", partitions)
	}
	for p := range int32(6) {
		if _, err := c.DeleteRecords(ctx, "orders", p, client.Offset(1)); err != nil {
			t.Errorf("DeleteRecords of partition %d = %v, want nil", p, err)
		}
		if first, _, err := c.ListOffset(ctx, "orders", p, client.Earliest); err != nil || first != 1 {
			t.Errorf("first offset of partition %d = %d, %v, want 1", p, first, err)
		}
	}
	if err := errors.Join(consumer.Close(), producer.Close()); err != nil {
		t.Error(err)
	}
}

func TestCommandsReassignPartitionsAndRemoveBroker(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers, bootstrap := startThree(t)
	must(t, "", "topic", "create", "clicks", "--partitions=4", "--replication-factor=2", bootstrap)
	must(t, strings.Repeat("a record\n", 100), "produce", "clicks", bootstrap)

	plan := must(t, "", "topic", "reassign", "clicks", "--brokers=2,3", "--dry-run", bootstrap)
	if strings.Contains(plan, "moved") || !strings.HasPrefix(plan, "PARTITION ") || strings.Count(plan, "clicks/") < 2 {
		t.Errorf("plan =\n%s\nwant a table of the moves", plan)
	}
	must(t, "", "topic", "reassign", "clicks", "--brokers=2,3", "--yes", "--at-once=2", "--timeout=1m", bootstrap)
	leads := map[int32]int{}
	for _, p := range describe(t, "clicks", bootstrap).Partitions {
		if slices.Contains(p.Replicas, 1) || len(p.Replicas) != 2 || len(p.ISR) != 2 || len(p.Adding)+len(p.Removing) != 0 {
			t.Errorf("partition after the move = %+v, want replicas on brokers 2 and 3", p)
		}
		leads[p.Replicas[0]]++
	}
	if leads[2] != 2 || leads[3] != 2 {
		t.Errorf("preferred leaders by broker = %v, want the same number on brokers 2 and 3", leads)
	}
	if got := must(t, "", "topic", "reassign", "clicks", "--brokers=2,3", bootstrap); got != "no partition needs to move\n" {
		t.Errorf("second reassign = %s, want no move", got)
	}
	must(t, "", "topic", "reassign", "clicks", "--assign=0=1,2", "--assign=1=1,3", "--yes", "--timeout=1m", bootstrap)
	must(t, "", "topic", "elect-leaders", bootstrap)
	for _, p := range describe(t, "clicks", bootstrap).Partitions {
		if p.Leader != p.Replicas[0] {
			t.Errorf("partition after elect-leaders = %+v, want its preferred replica as leader", p)
		}
	}
	if got := must(t, "", "topic", "elect-leaders", "clicks", bootstrap); got != "no election is needed\n" {
		t.Errorf("second elect-leaders = %s, want no election", got)
	}

	if got := inProcess(t, "", "cluster", "remove-broker", "1", bootstrap); got.code != exitUsage || !strings.Contains(got.err, "--yes") {
		t.Errorf("remove-broker without --yes: exit code = %d, stderr = %s, want a usage error", got.code, got.err)
	}
	must(t, "", "cluster", "remove-broker", "1", "--yes", "--timeout=1m", bootstrap)
	after := "--bootstrap=" + brokers[2].ready["kafka"]
	for _, b := range fromJSON[clusterJSON](t, must(t, "", "cluster", "describe", "--json", after)).Brokers {
		if b.ID == 1 {
			t.Errorf("brokers after remove-broker contain %+v, want it removed", b)
		}
	}
	_ = brokers[0].cmd.Process.Signal(syscall.SIGKILL)
	_ = brokers[0].cmd.Wait()
	topic := describe(t, "clicks", after)
	if topic.State != "healthy" || topic.Records != 100 {
		t.Errorf("topic after remove-broker: state = %q with %d records, want healthy with 100", topic.State, topic.Records)
	}
	got := inProcess(t, "", "cluster", "remove-broker", "1", "--yes", after)
	if got.code != exitFailed || !strings.Contains(got.err, "troupe cluster describe") {
		t.Errorf("second remove-broker: exit code = %d, stderr = %s, want a failure with a hint", got.code, got.err)
	}
}

// The throttled move does not end within the timeout of the command. It continues afterwards, until --cancel.
func TestThrottledReassignmentCanBeCanceled(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	_, bootstrap := startThree(t)
	must(t, "", "topic", "create", "clicks", "--partitions=1", "--replication-factor=1", bootstrap)
	// The rate limit does not delay the first message to the new replica. So the records must not fit into one message.
	must(t, strings.Repeat(strings.Repeat("x", 999)+"\n", 4000), "produce", "clicks", bootstrap)
	before := describe(t, "clicks", bootstrap).Partitions[0].Replicas
	to := before[0]%3 + 1
	got := inProcess(t, "", "topic", "reassign", "clicks", fmt.Sprintf("--brokers=%d", to), "--throttle=1000", "--timeout=2s", "--yes", bootstrap)
	if got.code != exitFailed || !strings.Contains(got.err, "0 of 1 partition moved, 1 moving") || !strings.Contains(got.err, "--cancel") {
		t.Fatalf("throttled reassign: exit code = %d, output = %s%s, want a time-out with the progress", got.code, got.out, got.err)
	}
	if limit := throttledRateOf(t, bootstrap); limit != "1000" {
		t.Errorf("rate limit of reassignments after the time-out = %q, want 1000", limit)
	}
	if p := describe(t, "clicks", bootstrap).Partitions[0]; !slices.Equal(p.Adding, []int32{to}) || len(p.ISR) != 1 {
		t.Errorf("partition after the time-out = %+v, want an unfinished reassignment", p)
	}
	if got := must(t, "", "topic", "reassign", "clicks", "--cancel", bootstrap); !strings.HasPrefix(got, "canceled the reassignment of 1 partition:") {
		t.Errorf("reassign --cancel = %s, want 1 partition", got)
	}
	if limit := throttledRateOf(t, bootstrap); limit != "" {
		t.Errorf("rate limit of reassignments after --cancel = %s, want none", limit)
	}
	if got := must(t, "", "topic", "reassign", "clicks", "--cancel", bootstrap); !strings.HasPrefix(got, "nothing to cancel") {
		t.Errorf("second reassign --cancel = %s, want nothing to cancel", got)
	}
	if p := describe(t, "clicks", bootstrap).Partitions[0]; !slices.Equal(p.Replicas, before) || len(p.Adding) != 0 {
		t.Errorf("partition after --cancel = %+v, want its old replicas", p)
	}
	// With a high limit the move ends, and the command removes the limit.
	must(t, "", "topic", "reassign", "clicks", fmt.Sprintf("--brokers=%d", to), "--throttle=1000000000", "--timeout=1m", "--yes", bootstrap)
	if p := describe(t, "clicks", bootstrap).Partitions[0]; !slices.Equal(p.Replicas, []int32{to}) {
		t.Errorf("partition after the move = %+v, want a replica on broker %d", p, to)
	}
}

// throttledRateOf returns the rate limit of reassignments, in bytes per second, that is set for all brokers, or "".
func throttledRateOf(t *testing.T, bootstrap string) string {
	t.Helper()
	c, err := connect(t.Context(), strings.TrimPrefix(bootstrap, "--bootstrap="))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }() // an error does not affect the answer
	configs, err := c.DescribeConfigs(t.Context(), client.BrokerConfigs(""))
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range configs {
		if entry.Name == throttledRate && entry.Source == wire.SourceDynamicDefaultBroker && entry.Value != nil {
			return *entry.Value
		}
	}
	return ""
}

func TestErrorsOfClusterCommandsNameNextStep(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "there", bootstrap)
	checkCommands(t, bootstrap, []commandCase{
		{"cluster", exitUsage, "needs one more word: balance, config, describe"},
		{"cluster describe extra", exitUsage, "one argument too many"},
		{"cluster remove-broker", exitUsage, "ID is missing"},
		{"cluster remove-broker one", exitUsage, "troupe cluster describe"},
		{"cluster remove-broker 9 --yes", exitFailed, "troupe cluster describe"},
		{"cluster remove-broker 1 --yes", exitFailed, "last one"},
		{"cluster remove-broker 9 --dry-run", exitFailed, "troupe cluster describe"},
		{"cluster remove-broker 1 --dry-run", exitFailed, "last one"},
		{"cluster remove-broker 1 --dry-run --cancel", exitUsage, "--cancel"},
		{"cluster remove-broker 1 --throttle 1MB --cancel", exitUsage, "--cancel"},
		{"cluster balance extra", exitUsage, "release"},
		{"cluster balance release", exitUsage, "--all"},
		{"cluster balance release there --all", exitUsage, "--all"},
		{"cluster balance release gone", exitFailed, "troupe topic list"},
		{"cluster balance release there", exitDone, ""},
		{"cluster health --timeout soon", exitUsage, "--timeout soon"},
		{"topic reassign", exitUsage, "NAME is missing"},
		{"topic reassign there", exitUsage, "--brokers 1,2,3"},
		{"topic reassign there --brokers 1 --cancel", exitUsage, "--brokers 1,2,3"},
		{"topic reassign there --brokers 1,1", exitUsage, "each once"},
		{"topic reassign there --brokers 9", exitFailed, "there is no broker 9"},
		{"topic reassign there --brokers 1 --replication-factor 2", exitUsage, "needs at least as many --brokers"},
		{"topic reassign there --assign 0", exitUsage, "--assign 0=1,2,3"},
		{"topic reassign there --assign 0=1 --assign 0=2", exitUsage, "partition 0 twice"},
		{"topic reassign there --assign 0=9 --yes", exitFailed, "INVALID_REPLICA_ASSIGNMENT"},
		{"topic reassign there --assign 7=1 --yes", exitFailed, "troupe topic describe there"},
		{"topic reassign there other --assign 0=1", exitUsage, "for one topic"},
		{"topic reassign there --brokers 1 --at-once 0", exitUsage, "--at-once 0"},
		{"topic reassign gone --brokers 1", exitFailed, "troupe topic list"},
		{"topic reassign there --cancel", exitDone, ""},
		{"topic elect-leaders there gone", exitFailed, "troupe topic list"},
		{"topic elect-leaders --partition 1", exitUsage, "name of one topic"},
		{"topic elect-leaders there --unclean", exitUsage, "--yes"},
		{"topic elect-leaders there --unclean --yes", exitDone, ""},
	})
}

// topicOn returns a topic whose partitions have these replicas.
func topicOn(replicas ...[]int32) client.Topic {
	topic := client.Topic{Name: "t"}
	for i, r := range replicas {
		topic.Partitions = append(topic.Partitions, client.PartitionInfo{Partition: int32(i), Replicas: r})
	}
	return topic
}

func TestPlannerMovesAsFewReplicasAsPossible(t *testing.T) {
	for name, c := range map[string]struct {
		topic   client.Topic
		brokers []wire.BrokerID
		factor  int // wanted number of replicas of each partition; 0: as now
		moved   int // number of new replicas
	}{
		"no change needed":           {topicOn([]int32{1, 2}, []int32{2, 1}), []wire.BrokerID{1, 2}, 0, 0},
		"one broker fewer":           {topicOn([]int32{1, 2}, []int32{2, 3}, []int32{3, 1}), []wire.BrokerID{1, 2}, 0, 2},
		"one broker more":            {topicOn([]int32{1, 2}, []int32{2, 1}, []int32{1, 2}), []wire.BrokerID{1, 2, 3}, 0, 2},
		"more replicas":              {topicOn([]int32{1}, []int32{2}, []int32{3}), []wire.BrokerID{1, 2, 3}, 3, 6},
		"fewer replicas":             {topicOn([]int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}), []wire.BrokerID{1, 2, 3}, 1, 0},
		"more replicas than brokers": {topicOn([]int32{1, 2, 3}), []wire.BrokerID{2, 3}, 0, 0},
	} {
		moves := spreadTopics([]client.Topic{c.topic}, plannerHosts(c.brokers, nil), c.factor, nil)
		target := make(map[int32][]wire.BrokerID)
		for _, p := range c.topic.Partitions {
			target[p.Partition] = brokerIDs(p.Replicas)
		}
		moved := 0
		for _, m := range moves {
			for _, id := range m.Replicas {
				if !slices.Contains(target[m.Partition], id) {
					moved++
				}
			}
			target[m.Partition] = m.Replicas
		}
		load, leads := map[wire.BrokerID]int{}, map[wire.BrokerID]int{}
		for partition, replicas := range target {
			for _, id := range replicas {
				load[id]++
				if !slices.Contains(c.brokers, id) {
					t.Errorf("%s: replicas of partition %d = %v, want only %v", name, partition, replicas, c.brokers)
				}
			}
			leads[replicas[0]]++
			if unique := slices.Compact(slices.Sorted(slices.Values(replicas))); len(unique) != len(replicas) {
				t.Errorf("%s: replicas of partition %d = %v, want each broker once", name, partition, replicas)
			}
		}
		for what, counts := range map[string]map[wire.BrokerID]int{"replicas": load, "preferred leaders": leads} {
			for _, id := range c.brokers {
				if most := slices.Max(slices.Collect(maps.Values(counts))); most-counts[id] > 1 {
					t.Errorf("%s: %s on broker %d = %d, want the maximum %d, or one fewer", name, what, id, counts[id], most)
				}
			}
		}
		if moved != c.moved {
			t.Errorf("%s: new replicas = %d, want %d; moves: %v", name, moved, c.moved, moves)
		}
	}
}

func TestPlannerSpreadsReplicasOverRacks(t *testing.T) {
	racks := map[wire.BrokerID]string{1: "a", 2: "a", 3: "b", 4: "b"}
	moves := spreadTopics([]client.Topic{topicOn([]int32{1}, []int32{2}, []int32{3}, []int32{4})}, plannerHosts([]wire.BrokerID{1, 2, 3, 4}, racks), 2, nil)
	for _, m := range moves {
		if racks[m.Replicas[0]] == racks[m.Replicas[1]] {
			t.Errorf("replicas of partition %d = %v, want different racks", m.Partition, m.Replicas)
		}
	}
	if len(moves) != 4 {
		t.Errorf("partitions with a second replica = %d, want 4", len(moves))
	}
}

func TestPlannerEvensBytes(t *testing.T) {
	sizes := map[client.PartitionName]int64{{Topic: "t", Partition: 0}: 10 << 30, {Topic: "t", Partition: 1}: 10 << 30}
	topic := topicOn([]int32{1}, []int32{1}, []int32{2}, []int32{2})
	brokers := []wire.BrokerID{1, 1, 2, 2}
	for _, m := range spreadTopics([]client.Topic{topic}, plannerHosts([]wire.BrokerID{2, 1}, nil), 0, sizes) {
		brokers[m.Partition] = m.Replicas[0]
	}
	if brokers[0] == brokers[1] {
		t.Errorf("brokers of the partitions = %v, want the two large partitions 0 and 1 on different brokers", brokers)
	}
}
