package actors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

func TestHealthExplainsWhyFailureOfOnlyBrokerInterruptsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("events", 2)
		time.Sleep(time.Second) // virtual time, until the controller has chosen the voters
		described := c.DescribeCluster(t.Context())
		if described.ClusterID != "cluster" || len(described.Brokers) != 1 || described.Brokers[0].Standing != wire.BrokerOnline || described.Quorum.Leader != 1 {
			t.Errorf("description = %+v, want cluster \"cluster\" with one broker, which is online and leads", described)
		}
		h := c.ClusterHealth(t.Context())
		if !h.Healthy || h.Offline != 0 || h.UnderReplicated != 0 || h.MayLose != 0 {
			t.Errorf("health = %+v, want a healthy cluster with MayLose = 0, since it does not survive the failure of its only broker", h)
		}
		if len(h.Reasons) == 0 || !strings.HasPrefix(h.Reasons[0], "the failure of one broker can interrupt the cluster: ") {
			t.Errorf("reasons = %q, want the first to begin with \"the failure of one broker can interrupt the cluster: \"", h.Reasons)
		}
	})
}

func TestEveryBrokerDescribesTheWholeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitReady()
		cl.awaitAtMost(time.Minute, "there are three voters, and the controller knows the ends of their logs", func() bool {
			voters := cl.members[1].DescribeCluster(t.Context()).Quorum.Voters
			return len(voters) == 3 && !slices.ContainsFunc(voters, func(v wire.QuorumMember) bool { return v.Match == 0 })
		})
		for id, c := range cl.members {
			described := c.DescribeCluster(t.Context())
			var voters []wire.BrokerID
			for _, v := range described.Quorum.Voters {
				voters = append(voters, v.Broker)
				if v.Match == 0 { // only the controller knows where the logs end, so the other brokers must forward the request
					t.Errorf("log end of voter %d according to broker %d = 0, want more", v.Broker, id)
				}
			}
			slices.Sort(voters)
			if !slices.Equal(voters, []wire.BrokerID{1, 2, 3}) || len(described.Brokers) != 3 || described.Quorum.Leader != c.View().Controller() {
				t.Errorf("description by broker %d = %+v, want brokers and voters 1 to 3, and leader %d", id, described, c.View().Controller())
			}
			for _, b := range described.Brokers {
				if b.Standing != wire.BrokerOnline || b.ClusterAddress == "" || b.Epoch == 0 || b.Incarnation == 0 {
					t.Errorf("description of broker %d by broker %d = %+v, want it online, with address, epoch and incarnation", b.ID, id, b)
				}
			}
			if h := c.ClusterHealth(t.Context()); !h.Healthy || h.MayLose != 1 {
				t.Errorf("health according to broker %d = %+v, want a healthy cluster with MayLose 1", id, h)
			}
		}
		cl.kill(3)
		cl.await("health reports that a broker is dead", func() bool {
			h := cl.members[2].ClusterHealth(t.Context())
			return !h.Healthy && h.MayLose == 0 && len(h.Reasons) > 0
		})
		described := cl.members[2].DescribeCluster(t.Context())
		if b := described.Brokers[2]; b.Standing != wire.BrokerFenced {
			t.Errorf("description of the dead broker = %+v, want it fenced", b)
		}
	})
}

func TestHealthDependsOnVotersAndPartitions(t *testing.T) {
	live := wire.QuorumMember{Broker: 1}
	dead := wire.QuorumMember{Broker: 2, Silent: time.Minute}
	three := []wire.BrokerID{1, 2, 3}
	for name, c := range map[string]struct {
		voters     []wire.QuorumMember
		partitions []wire.Partition
		needed     int // min.insync.replicas
		want       wire.ClusterHealth
	}{
		"there are three voters and three replicas": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: three}},
			2,
			wire.ClusterHealth{Healthy: true, MayLose: 1},
		},
		"there are five voters, and min.insync.replicas is 1": {
			[]wire.QuorumMember{live, live, live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: three}},
			1,
			wire.ClusterHealth{Healthy: true, MayLose: 2},
		},
		"a voter is dead": {
			[]wire.QuorumMember{live, dead, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: three}},
			2,
			wire.ClusterHealth{},
		},
		"a replica is not in sync": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: []wire.BrokerID{1, 2}}},
			2,
			wire.ClusterHealth{UnderReplicated: 1},
		},
		"a reassignment adds a replica": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: []wire.BrokerID{1, 2, 3, 4}, ISR: three, Adding: []wire.BrokerID{4}}},
			2,
			wire.ClusterHealth{Healthy: true, MayLose: 1},
		},
		"a partition has no leader": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: wire.NoBroker, Replicas: three}},
			2,
			wire.ClusterHealth{Offline: 1, UnderReplicated: 1},
		},
		"a dead replica is still in the ISR, because there is no controller": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: three, Offline: []wire.BrokerID{2}}},
			2,
			wire.ClusterHealth{Offline: 1, UnderReplicated: 1},
		},
		"a partition has one replica": {
			[]wire.QuorumMember{live, live, live},
			[]wire.Partition{{Leader: 1, Replicas: three, ISR: three}, {Leader: 1, Replicas: three[:1], ISR: three[:1]}},
			2,
			wire.ClusterHealth{Healthy: true},
		},
	} {
		h := health{ClusterHealth: wire.ClusterHealth{Healthy: true}, image: metadata.NewImage().Local(1, nil)}
		h.checkQuorum(&wire.Quorum{Leader: 1, Voters: c.voters})
		for i := range c.partitions {
			h.checkPartition("t", int32(i), &c.partitions[i], c.needed)
		}
		got := h.ClusterHealth
		reasons := len(h.reasons())
		got.Reasons, got.MayLose = nil, max(got.MayLose, 0)
		if got.Healthy != c.want.Healthy || got.Offline != c.want.Offline || got.UnderReplicated != c.want.UnderReplicated || got.MayLose != c.want.MayLose {
			t.Errorf("%s: health = %+v, want %+v", name, got, c.want)
		}
		if (reasons > 0) != (!got.Healthy || got.MayLose == 0) {
			t.Errorf("%s: number of reasons = %d with health %+v; want reasons if Healthy is false or MayLose is 0, and otherwise none",
				name, reasons, got)
		}
	}
	h := health{}
	for n := range 3 * maxReasons {
		h.add(becauseBehind, "behind %d", n)
	}
	h.add(becauseOffline, "offline")
	h.add(becauseOfBrokers, "broker")
	reasons := h.reasons()
	if len(reasons) != maxReasons+1 || reasons[0] != "broker" || reasons[1] != "offline" || reasons[maxReasons] != "... and 22 more" {
		t.Errorf("reasons = %q, want brokers first, then offline partitions, and at the end the number of omitted reasons", reasons)
	}
	if h := healthOf(metadata.NewImage().Local(1, nil), &wire.ClusterDescription{Quorum: wire.Quorum{Leader: wire.NoBroker}}); h.Healthy {
		t.Error("a cluster without a controller is healthy, want it unhealthy")
	}
}

func TestKilledActorIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("a.b", 2)
		var r replies
		slot := 0
		for _, how := range []string{"panic", "stop"} {
			for _, name := range []string{"replica/a.b/0", "controller"} {
				before, _ := c.victim(name)
				if err := c.Kill(name, how); err != nil {
					t.Errorf("Kill(%q, %q) = %v, want no error", name, how, err)
				}
				time.Sleep(3 * time.Second) // virtual time, until the next actor has started
				synctest.Wait()
				if after, err := c.victim(name); err != nil || after == before {
					t.Errorf("actor after Kill(%q, %q) = %v, %v, want a new one", name, how, after, err)
				}
				slot++
				c.produce(&r, slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
				if reply := r.one(t, slot); reply.Err != nil {
					t.Errorf("reply to a produce after Kill(%q, %q) = %+v, want no error", name, how, reply)
				}
				if created := c.CreateTopics(t.Context(), []wire.NewTopic{{Name: how + "." + strings.ReplaceAll(name, "/", "."), Partitions: 1, ReplicationFactor: 1}}, false); created[0].Err != nil {
					t.Errorf("CreateTopics after Kill(%q, %q) = %v, want no error", name, how, created[0].Err)
				}
			}
		}
		for name, want := range map[string]error{
			"": wire.InvalidRequest, "broker": wire.InvalidRequest, "replica/a.b": wire.InvalidRequest, "replica/a.b/x": wire.InvalidRequest,
			"replica/a.b/-1": wire.InvalidRequest, "replica/a.b/9": wire.ResourceNotFound, "replica/c/0": wire.UnknownTopicOrPartition,
			"replica//0": wire.UnknownTopicOrPartition, "replica": wire.InvalidRequest,
		} {
			if err := c.Kill(name, "stop"); !errors.Is(err, want) {
				t.Errorf("Kill(%q, \"stop\") = %v, want %v", name, err, want)
			}
		}
		if err := c.Kill("controller", "softly"); !errors.Is(err, wire.InvalidRequest) {
			t.Errorf("Kill(\"controller\", \"softly\") = %v, want INVALID_REQUEST", err)
		}
	})
}

var openPort = wire.Concerns{wire.NewConcern(wire.ConcernOpenAccess, "a port is open")}

func TestClusterWithWarningsIsHealthy(t *testing.T) {
	quorum := wire.Quorum{Leader: 1, Voters: []wire.QuorumMember{{Broker: 1}}}
	h := healthOf(metadata.NewImage().Local(1, nil), &wire.ClusterDescription{
		Quorum: quorum, Brokers: []wire.ClusterBroker{{Broker: wire.Broker{ID: 2}, Standing: wire.BrokerOnline, Concerns: openPort}},
	})
	if last := len(h.Reasons) - 1; !h.Healthy || last < 0 || h.Reasons[last] != "broker 2: a port is open" {
		t.Errorf("health with a warning = %+v, want a healthy cluster and the warning as the last reason", h)
	}
}

// A fenced broker makes the cluster unhealthy only if it has replicas.
func TestFencedBrokerWithoutReplicasIsOnlyAWarning(t *testing.T) {
	image := metadata.NewImage()
	apply := func(command metadata.Command) {
		d := command.Decide(image, metadata.Env{Now: time.Unix(1000, 0), Self: 1, NewTopicID: func() wire.TopicID { return wire.TopicID{1} }})
		next, _, err := image.Apply(image.Index()+1, d.Records)
		if err != nil || len(d.Records) == 0 {
			t.Fatalf("reply to %T = %v with %d records, error %v; want records without an error", command, d.Reply, len(d.Records), err)
		}
		image = next
	}
	register := func(id wire.BrokerID, fenced bool) {
		apply(metadata.RegisterBroker{
			ID: id, Incarnation: 1, Host: "host", Port: int32(id), ClusterAddress: fmt.Sprintf("host:%d", id),
			Directories: []metadata.DirectoryID{metadata.DirectoryID(fmt.Sprint(id))}, MetadataVersion: metadata.LatestMetadataVersion, Fenced: fenced,
		})
	}
	apply(metadata.FoundCluster{ClusterID: "cluster"})
	register(1, false)
	apply(metadata.CreateTopics{Topics: []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}})
	register(2, true)
	quorum := wire.Quorum{Leader: 1, Voters: []wire.QuorumMember{{Broker: 1}}}
	h := healthOf(image.Local(1, nil), &wire.ClusterDescription{
		Quorum: quorum, Brokers: []wire.ClusterBroker{{Broker: wire.Broker{ID: 1}, Standing: wire.BrokerOnline, Concerns: openPort}},
	})
	if n := len(h.Reasons); !h.Healthy || n < 2 || !strings.HasPrefix(h.Reasons[n-2], "broker 2 is fenced") {
		t.Errorf("health with a fenced broker without replicas = %+v, want a healthy cluster with a warning", h)
	}
}

func TestEveryBrokerKnowsWarningsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startTuned(t, 3, func(cfg *Config) {
			if cfg.ID == 3 {
				cfg.Warnings = func() wire.Concerns { return openPort }
			}
		})
		defer cl.end()
		for id := range cl.members {
			cl.awaitAtMost(time.Minute, "the cluster is healthy, and its health has the warning", func() bool {
				h := cl.members[id].ClusterHealth(t.Context())
				return h.Healthy && slices.Contains(h.Reasons, "broker 3: a port is open")
			})
		}
	})
}

func TestWarningsAreListedWhenReasonsHaveNoRoom(t *testing.T) {
	fullDisk := wire.Concerns{wire.NewConcern(wire.ConcernDiskFull, "a disk is full")}
	broker := wire.ClusterBroker{Concerns: slices.Concat(slices.Repeat(fullDisk, maxReasons+1), slices.Repeat(openPort, maxReasons+2))}
	h := healthOf(metadata.NewImage().Local(1, nil), &wire.ClusterDescription{
		Quorum:  wire.Quorum{Leader: 1, Voters: []wire.QuorumMember{{Broker: 1}, {Broker: 2}, {Broker: 3}}},
		Brokers: []wire.ClusterBroker{broker},
	})
	want := append(slices.Repeat([]string{"broker 0: a port is open"}, maxReasons), "... and 2 more")
	if !slices.Equal(h.Warnings, want) {
		t.Errorf("warnings = %q, want %q", h.Warnings, want)
	}
	want = append(slices.Repeat([]string{"broker 0: a disk is full"}, maxReasons), "... and 13 more")
	if !slices.Equal(h.Reasons, want) {
		t.Errorf("reasons = %q, want %q", h.Reasons, want)
	}
}
