package actors

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

const dirMoveRateKey = "replica.alter.log.dirs.io.max.bytes.per.second"

var firstBroker = wire.ConfigResource{Type: wire.ConfigBroker, Name: "1"}

// placesOfOrders returns the directories of the current and the future replica of "orders", as DescribeLogDirs shows them.
func (c *testBroker) placesOfOrders() (current, future string) {
	for _, d := range c.LogDirs() {
		if slices.ContainsFunc(d.Partitions, func(p wire.LogDirPartition) bool { return p.Topic == "orders" }) {
			current += d.Path
		}
		if len(d.Future) > 0 {
			future += d.Path
		}
	}
	return current, future
}

func (c *testBroker) expectPlaces(current, future string) {
	c.t.Helper()
	if gotCurrent, gotFuture := c.placesOfOrders(); gotCurrent != current || gotFuture != future {
		c.t.Errorf("directories of the current and the future replica = %q, %q, want %q, %q", gotCurrent, gotFuture, current, future)
	}
}

func (c *testBroker) expectLogs(want ...string) {
	c.t.Helper()
	letRun()
	if got := readTree(c.t, c.disk, "/").logs(); !slices.Equal(got, want) {
		c.t.Errorf("logs on the disk = %v, want %v", got, want)
	}
}

func (c *testBroker) idOfDir(i int) metadata.DirectoryID {
	return metadata.DirectoryID(c.dirs[i].Identity().DirectoryID)
}

// appendBytes appends a record to "orders". Like a client, it retries after a retriable error.
func (c *testBroker) appendBytes(n int) (retries wire.Offset) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, make([]byte, n), nil)
		done := make(produceDone, 1)
		c.Produce(&wire.Produce{
			Topic: c.orders().Topic, Acks: wire.AcksAll, Batches: b.Finish(wire.NoProducer, -1, -1), Done: done, Deadline: time.Now().Add(time.Second),
		})
		reply := <-done
		if reply.Err == nil {
			return retries
		}
		if retries++; !wire.Code(reply.Err).Retriable() || time.Since(began) > time.Second {
			c.t.Fatalf("produce after %v = %v, want success within a second", time.Since(began), reply.Err)
		}
	}
}

// startWithMegabyte starts a broker with a log of 1 MB in /a.
func startWithMegabyte(t *testing.T) *testBroker {
	c := startOn(t, beforeMove(t).disk(t), 2, "/a", "/b")
	for range 10 {
		c.appendBytes(100_000)
	}
	return c
}

func TestThrottleOfMoveBetweenDirectoriesLimitsCopyButNotNewRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		c.alter(firstBroker, dirMoveRateKey+"=100000")
		c.moveTo("/b")
		time.Sleep(8 * time.Second) // virtual time
		c.expectPlaces("/a", "/b")
		if future := c.LogDirs()[2].Future[0]; future.Bytes < 500_000 || future.Bytes > 800_000 || future.OffsetLag < 1 {
			t.Errorf("future replica after 8 s at 100 kB/s = %+v, want at most 800 kB, and a lag", future)
		}
		time.Sleep(3 * time.Second)
		c.expectPlaces("/b", "")

		c.moveTo("/a")
		var retries wire.Offset
		for range 110 { // the log grows by 500 kB/s
			retries += c.appendBytes(50_000)
			time.Sleep(100 * time.Millisecond)
		}
		c.expectPlaces("/a", "")
		// The producer is not idempotent, so the batch that waits for its answer when the replica stops may be there twice.
		if _, end := c.offsets(c.orders().Topic); end < 4+10+110 || end > 4+10+110+min(retries, 1) {
			t.Errorf("high watermark after %d retries = %d, want %d", retries, end, 4+10+110)
		}
		c.expectLogs("/a/orders-0")
	})
}

func TestMoveBetweenDirectoriesEndsEarly(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*testBroker)
		logs  []string
	}{
		"a client cancels it":   {func(c *testBroker) { c.moveTo("/a") }, []string{"/a/orders-0"}},
		"a client redirects it": {func(c *testBroker) { c.moveTo("/data"); c.alter(firstBroker, dirMoveRateKey+"=9999999") }, []string{"/data/orders-0"}},
		"the rate rises":        {func(c *testBroker) { c.alter(firstBroker, dirMoveRateKey+"=9999999") }, []string{"/b/orders-0"}},
		"its target is cordoned": {
			func(c *testBroker) { c.alter(firstBroker, "cordoned.log.dirs=/b") }, []string{"/a/orders-0"},
		},
		"its topic is deleted": {func(c *testBroker) { c.DeleteTopics(c.t.Context(), []wire.TopicRef{{Name: "orders"}}) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startWithMegabyte(t)
				defer b.end()
				b.alter(firstBroker, dirMoveRateKey+"=1")
				b.moveTo("/b")
				b.expectLogs("/a/orders-0", "/b/orders-0.disk-future?")
				c.event(b)
				b.expectLogs(c.logs...)
				if moves := b.dirMoves.Moves(); len(moves) > 0 {
					t.Errorf("moves = %+v, want none", moves)
				}
			})
		})
	}
}

func TestTopicThatIsDeletedDuringLastStepsOfMoveLeavesNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		gate := c.disk.Hold("/b/orders-0.disk-future/partition.metadata.tmp")
		c.moveTo("/b")
		<-gate.Arrived()
		c.expectPlaces("/a", "/b")
		c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
		gate.Release()
		c.expectLogs()
		c.topic("orders", 1)
		if base, err := c.appendFour(); base != 0 || err != nil || c.lossWarning.Load() != nil {
			t.Errorf("append to a new topic of the same name = %d, %v; want offset 0, and no warning", base, err)
		}
	})
}

func TestPlannerMovesAtItsRateAndLeavesMovesOfClientsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		order := func(dir int, rate int64, want wire.ErrorCode) {
			t.Helper()
			if err := c.dirMoves.Move(c.orders(), c.idOfDir(dir), rate); wire.Code(err) != want {
				t.Fatalf("order of the planner for %s = %v, want %v", c.dirs[dir].Path(), err, want)
			}
			letRun()
		}
		for range 4 { // repeated orders do not begin the copy again
			order(2, 100_000, wire.None)
			c.expectPlaces("/a", "/b")
		}
		order(2, 200_000, wire.None)
		c.expectPlaces("/b", "")

		c.alter(firstBroker, dirMoveRateKey+"=1")
		c.moveTo("/a")
		order(2, 1, wire.ReassignmentInProgress)
		c.expectPlaces("/b", "/a")
	})
}

func TestBrokerRefusesImpossibleMovesAndCordons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		expect := func(what string, err error, want wire.ErrorCode) {
			t.Helper()
			if wire.Code(err) != want {
				t.Errorf("%s = %v, want %v", what, err, want)
			}
		}
		cordon := func(value string) error {
			change := wire.ConfigChange{Name: "cordoned.log.dirs", Value: &value}
			return c.AlterConfigs(t.Context(), []wire.AlterConfigs{{Resource: firstBroker, Changes: []wire.ConfigChange{change}}}, false)[0]
		}
		tp := c.orders()
		for _, path := range []string{"/c", "b", ""} {
			expect("move to "+path, c.MoveToLogDir(tp, path), wire.LogDirNotFound)
		}
		expect("move of an unknown partition", c.MoveToLogDir(wire.TopicPartition{Topic: tp.Topic, Partition: -1}, "/b"), wire.UnknownTopicOrPartition)
		expect("cordon of an unknown directory", cordon("/b,/c"), wire.InvalidConfig)
		for value, want := range map[string][3]bool{"/b/, /a": {false, true, true}, "*": {true, true, true}} {
			expect("cordon of "+value, cordon(value), wire.None)
			if dirs := c.LogDirs(); [3]bool{dirs[0].Cordoned, dirs[1].Cordoned, dirs[2].Cordoned} != want {
				t.Errorf("directories after the cordon of %s = %+v, want cordoned: %v", value, dirs, want)
			}
			expect("move to a cordoned directory", c.MoveToLogDir(tp, "/b"), wire.InvalidReplicaAssignment)
			expect("move to the present directory", c.MoveToLogDir(tp, "/a/"), wire.None)
		}
		expect("end of the cordon", cordon(""), wire.None)
		c.disk.SetFree(900_000)
		expect("move to a disk without room", c.MoveToLogDir(tp, "/b"), wire.KafkaStorageError)
		c.disk.SetFree(-1)

		if _, err := c.client.Ask(t.Context(), setMetadataVersion(6)); err != nil {
			t.Fatal(err)
		}
		expect("move before the upgrade is finished", c.MoveToLogDir(tp, "/b"), wire.UnsupportedVersion)
		expect("order before the upgrade is finished", c.dirMoves.Move(tp, c.idOfDir(2), 1), wire.UnsupportedVersion)
		expect("cordon before the upgrade is finished", cordon("/b"), wire.UnsupportedVersion)
		c.expectLogs("/a/orders-0")
	})
}

func TestBrokerCorrectsDelayedReportOfEarlierMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithMegabyte(t)
		defer c.end()
		tp := c.orders()
		if err := c.client.AskForError(t.Context(), metadata.MoveReplica{Topic: tp.Topic, Broker: 1, Incarnation: 2, Directory: c.idOfDir(2)}); err != nil {
			t.Fatal(err)
		}
		c.expectLogs("/a/orders-0")
		if id, _ := c.sys.Image.Load().Directory(tp.Topic, 0, 1); id != c.idOfDir(1) {
			t.Errorf("directory in the metadata = %s, want that of /a", id)
		}
	})
}

// startWithTwoDirs starts brokers with the directories /data and /more.
func startWithTwoDirs(t *testing.T, n int) *cluster {
	cl := (&cluster{t: t, secondDir: "/more"}).found(n)
	cl.awaitVoters(1, 2, 3)
	return cl
}

func (c *testBroker) otherDir() string {
	if current, _ := c.placesOfOrders(); current == "/data" {
		return "/more"
	}
	return "/data"
}

func TestReplicasMoveBetweenDirectoriesWithoutLeavingISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startWithTwoDirs(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3, "min.insync.replicas", "3")
		leader := cl.leader(topic, 0)
		before, _ := leader.View().Partition(topic, 0)
		for _, c := range cl.members {
			to := c.otherDir()
			leader.appendBytes(10)
			c.moveTo(to)
			for range 20 {
				leader.appendBytes(10)
				time.Sleep(time.Millisecond) // virtual time
			}
			c.expectLogs(to + "/orders-0")
		}
		// Each move raises the partition epoch once, and the new leader epoch raises it, too. So the ISR has never changed.
		after, _ := leader.View().Partition(topic, 0)
		if after.Leader != before.Leader || after.LeaderEpoch != before.LeaderEpoch+1 || after.PartitionEpoch != before.PartitionEpoch+4 {
			t.Errorf("partition after three moves = %+v, before = %+v; want the same leader in the next epoch, and no other change", after, before)
		}
		end := cl.logOn(before.Leader, topic).EndOffset()
		if cl.reaches(topic, 3, 0, end); end < 63 {
			t.Errorf("log end offset = %d, want at least 63", end)
		}
	})
}

func TestNewReplicaGoesToDirectoryThatClientHasNamedEarlier(t *testing.T) {
	for _, to := range []string{"/data", "/more"} {
		synctest.Test(t, func(t *testing.T) {
			cl := startWithTwoDirs(t, 3)
			defer cl.end()
			topic := cl.smallTopic(1)
			cl.put(topic, "key", []byte("value"))
			from := cl.leader(topic, 0).cfg.ID
			c := cl.members[from%3+1]
			if err := c.MoveToLogDir(c.orders(), to); !errors.Is(err, wire.ReplicaNotAvailable) {
				t.Fatalf("move of a replica that the broker lacks = %v, want REPLICA_NOT_AVAILABLE", err)
			}
			cl.move(from, c.cfg.ID)
			cl.inSync(topic, 1, 2)
			c.expectLogs(to + "/orders-0")
			if got := keysIn(t, cl.logOn(c.cfg.ID, topic)); got != "key" {
				t.Errorf("records of the new replica = %q, want %q", got, "key")
			}
		})
	}
}

// The controller names another directory for a replica whose disk is lost.
func TestReplicaOfFailedDirectoryIsRebuiltInAnotherOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startWithTwoDirs(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3)
		c := cl.members[cl.leader(topic, 0).cfg.ID%3+1]
		c.moveTo("/more")
		c.expectLogs("/more/orders-0")
		c.disk.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Under("/more"), Times: -1})
		cl.put(topic, "key", []byte("value"))
		cl.inSync(topic, 1, 2)
		rebuild := metadata.MoveReplica{Topic: topic, Broker: c.cfg.ID, Incarnation: c.cfg.Incarnation, Directory: c.idOfDir(0)}
		if err := c.client.AskForError(t.Context(), rebuild); err != nil {
			t.Fatal(err)
		}
		cl.inSync(topic, 1, 3)
		c.expectPlaces("/data", "")
		if got := keysIn(t, cl.logOn(c.cfg.ID, topic)); got != "key" {
			t.Errorf("records of the rebuilt replica = %q, want %q", got, "key")
		}
	})
}
