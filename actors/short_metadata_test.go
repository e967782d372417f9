package actors

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// The tests in this file take entries away from metadata logs, as an operator does who restores a disk or removes a file.
// Their topics have no records, so only the metadata matters.

// copyOfDisk stops a broker, copies its disk, and starts the broker again.
func (cl *cluster) copyOfDisk(id wire.BrokerID) *crashfs.FS {
	cl.t.Helper()
	cl.settleMetadata()
	cl.kill(id)
	older := cl.copyOfStoppedDisk(id)
	cl.start(id)
	cl.awaitReady()
	return older
}

func (cl *cluster) copyOfStoppedDisk(id wire.BrokerID) *crashfs.FS {
	cl.t.Helper()
	to := blankDisk(cl.t)
	if err := copyTree(cl.disks[id], to, "/data"); err != nil {
		cl.t.Fatal(err)
	}
	return to
}

func copyTree(from, to *crashfs.FS, name string) error {
	info, err := from.Stat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		entries, err := from.ReadDir(name)
		err = errors.Join(err, to.MkdirAll(name, 0o755))
		for _, e := range entries {
			err = errors.Join(err, copyTree(from, to, name+"/"+e.Name()))
		}
		return err
	}
	source, err1 := from.OpenFile(name, os.O_RDONLY, 0)
	target, err2 := to.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(target, 0), io.NewSectionReader(source, 0, info.Size()))
	return errors.Join(err, source.Close(), target.Close())
}

// addEntries adds n entries to the metadata log.
func (cl *cluster) addEntries(n int) {
	cl.t.Helper()
	for range n {
		if _, err := cl.members[1].client.Ask(cl.t.Context(), metadata.AllocateProducerIDs{Broker: 1}); err != nil {
			cl.t.Fatal(err)
		}
	}
	cl.settleMetadata()
}

// settleMetadata lets the brokers exchange and save the positions of their metadata logs.
func (cl *cluster) settleMetadata() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// addTopics creates three topics with the given prefix.
func (cl *cluster) addTopics(prefix string) {
	cl.t.Helper()
	for i := range 3 {
		cl.any().topic(fmt.Sprint(prefix, i), 1)
	}
	cl.awaitTopic(prefix + "2")
	cl.settleMetadata()
}

// killAll stops all brokers at the same time.
func (cl *cluster) killAll() {
	for id := range cl.members {
		cl.net.leave(id)
	}
	for id := range cl.members {
		cl.kill(id)
	}
}

// startLater begins to start a broker, and returns a function that waits for the end of the start.
func (cl *cluster) startLater(id wire.BrokerID) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		cl.start(id)
	}()
	return func() { <-done }
}

// cutNewestSegment removes the newest segment of a stopped broker's metadata log, or keeps the given part of its bytes.
func (cl *cluster) cutNewestSegment(id wire.BrokerID, keep float64) {
	cl.t.Helper()
	const dir = "/data/__cluster_metadata/"
	entries, err := cl.disks[id].ReadDir(dir)
	if err != nil {
		cl.t.Fatal(err)
	}
	var name string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			name = dir + e.Name()
		}
	}
	f, err := cl.disks[id].OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		cl.t.Fatal(err)
	}
	size, err := f.Size()
	if err = errors.Join(err, f.Truncate(int64(max(keep, 0)*float64(size))), f.Close()); err == nil && keep < 0 {
		err = cl.disks[id].Remove(name)
	}
	if err != nil {
		cl.t.Fatal(err)
	}
}

// expectMended checks that all brokers have the topics and no strays, and that a broker votes again.
func (cl *cluster) expectMended(id wire.BrokerID, topics ...string) {
	cl.t.Helper()
	if cl.t.Failed() {
		cl.t.FailNow()
	}
	cl.awaitReady()
	for _, name := range topics {
		cl.awaitTopic(name)
	}
	for broker, disk := range cl.disks {
		entries, err := disk.ReadDir("/data")
		if err != nil || slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") }) {
			cl.t.Errorf("directories of broker %d = %v, %v, want no stray", broker, entries, err)
		}
	}
	raftID := cl.members[id].dirs[0].Identity().RaftID
	cl.awaitAtMost(time.Minute, fmt.Sprintf("broker %d is a voter", id), func() bool {
		q := cl.any().DescribeCluster(cl.t.Context()).Quorum
		return !q.Changing && slices.ContainsFunc(q.Voters, func(v wire.QuorumMember) bool { return v.RaftID == raftID && v.Answers() })
	})
	cl.addTopics(fmt.Sprintf("afterwards-%d-", len(cl.any().View().TopicNames())))
	for broker, c := range cl.members {
		if err := c.Err(); err != nil {
			cl.t.Errorf("broker %d has failed: %v", broker, err)
		}
	}
}

// expectWarning checks that the health of the cluster and the diagnosis of a broker have a warning with the given text.
func (cl *cluster) expectWarning(asked, about wire.BrokerID, text string) {
	cl.t.Helper()
	has := func(s string) bool {
		return strings.Contains(s, fmt.Sprintf("roker %d: its metadata log %s", about, text))
	}
	if health := cl.members[asked].ClusterHealth(cl.t.Context()); !slices.ContainsFunc(health.Warnings, has) {
		cl.t.Errorf("warnings of the health = %q, want one about the metadata log of broker %d", health.Warnings, about)
	}
	d, err := cl.members[asked].ExplainBroker(cl.t.Context(), about)
	if err != nil || !slices.ContainsFunc(d.Findings, func(f wire.Finding) bool { return slices.ContainsFunc(f.Chain, has) }) {
		cl.t.Errorf("diagnosis of broker %d = %+v, %v, want a finding about its metadata log", about, d, err)
	}
}

func withThreeVoters(t *testing.T, name string, f func(t *testing.T, cl *cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			cl := startCluster(t, 3)
			defer cl.end()
			cl.awaitVoters(1, 2, 3)
			cl.awaitReady()
			f(t, cl)
		})
	})
}

func TestVoterOnOlderDiskCopiesTheMetadataLog(t *testing.T) {
	for id := range wire.BrokerID(3) {
		id++
		for _, restart := range []bool{false, true} {
			withThreeVoters(t, fmt.Sprintf("broker %d, all restart %t", id, restart), func(t *testing.T, cl *cluster) {
				older := cl.copyOfDisk(id)
				raftID := cl.members[id].dirs[0].Identity().RaftID
				cl.addTopics("later-")
				if restart {
					cl.killAll()
					cl.disks[id] = older
					cl.startAll(1, 2, 3)
				} else {
					cl.kill(id)
					cl.disks[id] = older
					cl.start(id)
				}
				cl.expectMended(id, "later-2")
				cl.expectWarning(id%3+1, id, "was older")
				if got := cl.members[id].dirs[0].Identity().RaftID; got != raftID {
					t.Errorf("raft id after the copy = %d, want %d as before", got, raftID)
				}
				if health := cl.any().ClusterHealth(t.Context()); !health.Healthy {
					t.Errorf("health = %+v, want a healthy cluster", health)
				}
			})
		}
	}
}

func TestVoterThatLostTheEndOfItsMetadataLogCopiesIt(t *testing.T) {
	for name, keep := range map[string]float64{"removed": -1, "emptied": 0, "halved": 0.5} {
		for _, id := range []wire.BrokerID{1, 2} {
			withThreeVoters(t, fmt.Sprintf("%s on broker %d", name, id), func(_ *testing.T, cl *cluster) {
				cl.addTopics("later-")
				cl.killAll()
				cl.cutNewestSegment(id, keep)
				wait := cl.startLater(id) // at first, only its own files can tell the broker of the loss
				time.Sleep(20 * time.Second)
				cl.startAll(id%3+1, (id+1)%3+1)
				wait()
				cl.expectMended(id, "later-2")
			})
		}
	}
}

func TestVoterWithoutMetadataLogCopiesIt(t *testing.T) {
	withThreeVoters(t, "", func(t *testing.T, cl *cluster) {
		cl.addTopics("later-")
		cl.kill(2)
		if err := cl.disks[2].RemoveAll("/data/__cluster_metadata"); err != nil {
			t.Fatal(err)
		}
		cl.start(2)
		cl.expectMended(2, "later-2")
	})
}

// Brokers 1 and 3 commit topics while broker 2 lags. Then broker 3 loses them. Brokers 2 and 3 are a majority, but must
// wait for broker 1.
func TestShortVoterFormsNoMajorityWithLaggingVoter(t *testing.T) {
	withThreeVoters(t, "", func(t *testing.T, cl *cluster) {
		older := cl.copyOfDisk(3)
		cl.topic("replicated", 1)
		cl.addTopics("later-")
		cl.net.cut(1, 2)
		cl.net.cut(3, 2)
		time.Sleep(10 * time.Second)
		cl.members[1].topic("latest", 1)
		cl.kill(1)
		cl.kill(3)
		cl.disks[3] = older
		cl.net.heal(1, 2)
		cl.net.heal(3, 2)
		wait := cl.startLater(3)
		time.Sleep(time.Minute)
		if id := cl.members[2].View().Controller(); id != wire.NoBroker {
			t.Errorf("controller without broker 1 = %d, want none", id)
		}
		cl.expectWarning(2, 3, "has lost entries or votes")
		d, err := cl.members[2].ExplainPartition(t.Context(), "replicated", 0)
		if want := "Broker 3: its metadata log has lost"; err != nil || !strings.Contains(fmt.Sprint(d), want) {
			t.Errorf("diagnosis of a partition with a replica on broker 3 = %+v, %v, want %q in it", d, err, want)
		}
		cl.start(1)
		wait()
		cl.expectMended(3, "later-2", "latest")
	})
}

// No broker can recognise a copy that is newer than all that the lagging voter has seen. Then the changes that only the
// third voter has are lost. That voter must still be able to return.
func TestVoterWithEntriesThatTheClusterHasLostStartsOver(t *testing.T) {
	withThreeVoters(t, "", func(_ *testing.T, cl *cluster) {
		cl.settleMetadata()
		cl.kill(2)
		time.Sleep(10 * time.Second)
		cl.killAll()
		older := cl.copyOfStoppedDisk(3)
		cl.startAll(1, 3)
		cl.addEntries(60)
		cl.killAll()
		cl.disks[3] = older
		for range 3 { // the term grows above that of broker 1
			cl.killAll()
			cl.startAll(2, 3)
		}
		cl.addTopics("later-")
		cl.start(1)
		cl.expectMended(1, "later-2")
		cl.expectWarning(2, 1, "was older")
	})
}

func TestFounderOnDiskFromItsTimeAsOnlyVoterRejoins(t *testing.T) {
	for _, brokers := range []int{1, 2} { // at the time of the copy
		for _, first := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d brokers, founder starts first %t", brokers, first), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cl := startCluster(t, brokers)
					defer cl.end()
					older := cl.copyOfDisk(1)
					for id := wire.BrokerID(brokers + 1); id <= 3; id++ {
						cl.disks[id] = blankDisk(t)
						cl.start(id)
					}
					cl.awaitVoters(1, 2, 3)
					cl.addTopics("later-")
					if first {
						cl.killAll()
						cl.disks[1] = older
						cl.start(1) // the founder cannot know better, and leads alone
						founder := cl.members[1]
						cl.startAll(2, 3)
						if err := founder.Err(); !errors.Is(err, controller.ErrOutdatedMetadata) {
							t.Errorf("failure of the founder = %v, want %v", err, controller.ErrOutdatedMetadata)
						}
						cl.kill(1)
						cl.start(1)
					} else {
						cl.kill(1)
						cl.disks[1] = older
						cl.startAgainIfOutdated(1, brokers == 1)
					}
					cl.expectMended(1, "later-2")
				})
			})
		}
	}
}

// A founder on an older disk may confirm a registration that the log of the cluster never gets. In this test, the network
// replaces the first registration by a repetition of the former one, which the controller confirms without writing an entry.
func TestBrokerRegistersAgainIfTheLogLacksItsConfirmedRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		former := cl.members[2].cfg.Incarnation
		cl.kill(2)
		var replaced atomic.Bool
		cl.net.lose(func(_ wire.BrokerID, message any) bool {
			if p, ok := message.(*wire.Propose); ok {
				command, _ := metadata.DecodeCommand(p.Command)
				if r, ok := command.(metadata.RegisterBroker); ok && !replaced.Swap(true) {
					r.Incarnation = former
					p.Command = metadata.EncodeCommand(r)
				}
			}
			return false
		})
		cl.start(2)
		if !replaced.Load() {
			t.Fatal("the network has seen no registration, want one")
		}
		cl.awaitReady()
	})
}

// startAgainIfOutdated starts a broker. If the parameter "may" is true, the broker may end once with ErrOutdatedMetadata.
func (cl *cluster) startAgainIfOutdated(id wire.BrokerID, may bool) {
	cl.t.Helper()
	c, err := cl.begin(id)
	if err == nil {
		cl.members[id] = c
		cl.settleMetadata()
		if err = c.Err(); err == nil {
			return
		}
		cl.kill(id)
	}
	if !may || !errors.Is(err, controller.ErrOutdatedMetadata) {
		cl.t.Fatalf("start of broker %d = %v, want no error", id, err)
	}
	cl.start(id)
}

func TestOnlyVoterOnOlderDiskCopiesTheLogOfTheLearner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		older := cl.copyOfDisk(1)
		cl.addTopics("later-")
		cl.kill(1)
		cl.disks[1] = older
		cl.start(1)
		cl.expectMended(1, "later-2")
	})
}

func TestVoterOnDiskWithFormerRaftIDGetsANewOne(t *testing.T) {
	withThreeVoters(t, "", func(t *testing.T, cl *cluster) {
		older := cl.copyOfDisk(3)
		cl.kill(3)
		cl.damage(3)
		cl.start(3)
		cl.expectMended(3)
		second := cl.members[3].dirs[0].Identity().RaftID
		cl.kill(3)
		cl.disks[3] = older
		cl.start(3)
		cl.expectMended(3, "afterwards-0-2")
		if got := cl.members[3].dirs[0].Identity().RaftID; got == 103 || got == second {
			t.Errorf("raft id = %d, want neither 103 nor %d", got, second)
		}
	})
}

func TestMostCompleteMetadataLeadsIfAllVotersAreRestored(t *testing.T) {
	withThreeVoters(t, "", func(_ *testing.T, cl *cluster) {
		older := make(map[wire.BrokerID]*crashfs.FS)
		for id := range wire.BrokerID(3) {
			cl.addTopics(fmt.Sprintf("before-%d-", id+1))
			older[id+1] = cl.copyOfDisk(id + 1)
		}
		cl.addTopics("lost-")
		cl.killAll()
		cl.disks = older
		cl.startAll(1, 2, 3)
		cl.expectMended(1, "before-1-2", "before-2-2", "before-3-2")
	})
}

func TestClusterStartsIfAllVotersLostTheEndsOfTheirLogs(t *testing.T) {
	withThreeVoters(t, "", func(_ *testing.T, cl *cluster) {
		cl.addTopics("kept-")
		cl.addEntries(5)
		cl.killAll()
		for id := range wire.BrokerID(3) {
			cl.cutNewestSegment(id+1, 0.99)
		}
		cl.startAll(1, 2, 3)
		cl.expectMended(1, "kept-2")
		cl.expectWarning(1, 2, "was older")
	})
}

// Brokers of older versions send no positions, and no copy of their log.
func TestShortVoterAmongOlderVersionsJoinsWithBlankLog(t *testing.T) {
	withThreeVoters(t, "", func(t *testing.T, cl *cluster) {
		older := cl.copyOfDisk(3)
		cl.addTopics("later-")
		cl.kill(3)
		cl.disks[3] = older
		cl.net.lose(func(_ wire.BrokerID, message any) bool {
			if m, ok := message.(*wire.RaftStep); ok {
				*m = wire.RaftStep{Data: m.Data}
			}
			return false
		})
		cl.start(3)
		cl.settleMetadata()
		cl.settleMetadata()
		cl.expectMended(3, "later-2")
		if got := cl.members[3].dirs[0].Identity().RaftID; got == 103 {
			t.Errorf("raft id = %d, want a new one", got)
		}
	})
}

func TestOnlyBrokerWithShortMetadataLogNamesTheRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		cl.addTopics("later-")
		cl.kill(1)
		cl.cutNewestSegment(1, 0.9)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c, err := cl.beginWithin(ctx, 1)
		if err == nil {
			cl.members[1] = c
		}
		if err == nil || !strings.Contains(err.Error(), "troupe cluster recover --data /data") {
			t.Errorf("start = %v, want an error with the command that recovers the cluster", err)
		}
	})
}
