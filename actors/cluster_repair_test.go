package actors

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// The tests in this file damage or lose metadata logs. Then they check that the cluster repairs itself, or that an
// operator can recover it.

// damage overwrites a few bytes near the beginning of each metadata log segment of a stopped broker.
func (cl *cluster) damage(id wire.BrokerID) {
	cl.t.Helper()
	dir := "/data/__cluster_metadata"
	entries, err := cl.disks[id].ReadDir(dir)
	if err != nil {
		cl.t.Fatal(err)
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".wal" {
			continue
		}
		f, err := cl.disks[id].OpenFile(filepath.Join(dir, e.Name()), os.O_RDWR, 0)
		if err != nil {
			cl.t.Fatal(err)
		}
		_, err = f.WriteAt([]byte("spoiled"), 40)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			cl.t.Fatal(err)
		}
	}
}

func TestDamagedMetadataLogIsReplacedWhileTheClusterHasAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		for i := range 5 {
			cl.any().topic(fmt.Sprint("before-", i), 1)
		}
		cl.kill(3)
		cl.damage(3)
		cl.start(3)
		cl.awaitReady()
		cl.awaitTopic("before-4")
		identity := cl.members[3].dirs[0].Identity()
		if identity.RaftID == 103 || identity.RaftID == 0 {
			t.Errorf("raft id of broker 3 after the repair = %d, want a new one", identity.RaftID)
		}
		cl.awaitAtMost(time.Minute, "broker 3 votes with its new raft id", func() bool {
			q := cl.members[1].Quorum()
			return len(q.Voters) == 3 && slices.ContainsFunc(q.Voters, func(v wire.QuorumMember) bool {
				return v.Broker == 3 && v.RaftID == identity.RaftID
			})
		})
		kept, err := cl.disks[3].ReadDir("/data")
		if err != nil || !slices.ContainsFunc(kept, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "set-aside") }) {
			t.Errorf("directories of broker 3 = %v, %v, want one that ends in set-aside, with the damaged log", kept, err)
		}
		cl.kill(3)
		cl.start(3)
		cl.kill(1) // brokers 2 and 3 can elect a controller only if broker 3 is a voter
		cl.members[2].topic("afterwards", 1)
		cl.awaitTopic("afterwards")
	})
}

func TestDamagedMetadataLogIsKeptIfNoOtherBrokerIsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2) // broker 1 is the only voter
		defer cl.end()
		cl.awaitReady()
		cl.kill(1)
		cl.damage(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := cl.beginWithin(ctx, 1); err == nil {
			t.Fatal("broker 1 started with a damaged metadata log, want an error")
		}
		entries, err := cl.disks[1].ReadDir("/data")
		if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "set-aside") }) {
			t.Errorf("directories of broker 1 = %v, %v, want none that ends in set-aside", entries, err)
		}
	})
}

// offline opens the log directory of a stopped broker, calls f, and closes the directory.
func (cl *cluster) offline(id wire.BrokerID, f func(dir *storage.Dir) error) {
	cl.t.Helper()
	dc := storage.DefaultDirConfig()
	dc.Now, dc.BootID, dc.ReserveBytes = time.Now, "boot", 0
	dir, err := storage.OpenDir(cl.disks[id], "/data", dc, clusterLog)
	if err != nil {
		cl.t.Fatal(err)
	}
	if err := errors.Join(f(dir), dir.Close()); err != nil {
		cl.t.Fatal(err)
	}
}

func TestOperatorRecoversClusterWithTheMetadataOfOneVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		cl.topic("kept", 2)
		cl.awaitTopic("kept")
		for id := range wire.BrokerID(3) {
			cl.kill(id + 1)
		}
		var before, after controller.MetadataSurvey
		cl.offline(2, func(dir *storage.Dir) (err error) {
			before, err = controller.SurveyMetadata(cl.disks[2], dir)
			return err
		})
		if !slices.Equal(before.Voters, []wire.BrokerID{1, 2, 3}) || before.ClusterID != "cluster" || before.Topics != 1 || before.Partitions != 2 {
			t.Errorf("metadata before the recovery = %+v, want voters 1 to 3 and one topic with 2 partitions", before)
		}
		cl.offline(2, func(dir *storage.Dir) (err error) {
			after, err = controller.RecoverMetadata(cl.disks[2], []*storage.Dir{dir}, controller.RecoveryTarget{})
			return errors.Join(err, check(dir.Identity().RecoveryEpoch == 1, "recovery epoch in meta.json is not 1"))
		})
		if !slices.Equal(after.Voters, []wire.BrokerID{2}) || after.RecoveryEpoch != 1 || after.Term <= before.Term || after.Index <= before.Index {
			t.Errorf("metadata after the recovery = %+v, want voter 2 alone, recovery epoch 1, and a higher term and index than before: %+v", after, before)
		}
		cl.start(2) // brokers 1 and 3 are still stopped
		cl.awaitReady()
		cl.members[2].topic("new", 1)
		cl.awaitTopic("kept")
		// Broker 3 must not vote with its metadata log from before the recovery. So it joins with a blank log.
		cl.offline(3, func(dir *storage.Dir) error {
			_, raftID, err := controller.SetAsideMetadataLog(cl.disks[3], []*storage.Dir{dir}, time.Now())
			return errors.Join(err, check(raftID != 103 && dir.Identity().RaftID == raftID, "broker 3 did not get a new raft id"))
		})
		cl.joins = map[wire.BrokerID]bool{3: true}
		cl.start(3)
		cl.awaitReady()
		cl.awaitTopic("kept")
		cl.awaitTopic("new")
	})
}

// check returns nil if ok is true, and otherwise an error with the given text.
func check(ok bool, failure string) error {
	if ok {
		return nil
	}
	return errors.New(failure)
}
