package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// The functions in this file read and change the metadata log of a broker while the broker has no controller actor. Most
// of them are for stopped brokers: they recover a cluster that has lost most of its voters ('troupe cluster recover').

// MetadataSurvey describes the metadata log of one broker. It helps an operator to choose the log from which a cluster
// is recovered. The most complete log is the one with the highest Term and, among these, the highest Index.
type MetadataSurvey struct {
	ClusterID     string
	Broker        wire.BrokerID
	RaftID        uint64
	RecoveryEpoch uint32
	Term, Index   uint64          // term and index of the last entry
	Committed     uint64          // last commit index on disk
	Voters        []wire.BrokerID // NoBroker for a voter whose broker was removed or has a new raft id
	Learners      []wire.BrokerID // brokers that receive the log and can replace a voter
	Brokers       []wire.Broker
	Members       []wire.Member // registered addresses of the cluster ports
	Topics        int
	Partitions    int
	Blank         bool             // only the empty snapshot from before the cluster's first change can be read
	Uploaded      map[string]int64 // bytes in tiered storage, for each tiered topic
}

// SurveyMetadata reads the metadata log in a log directory. The caller must have locked the directory.
func SurveyMetadata(fsys disk.FS, dir *storage.Dir) (MetadataSurvey, error) {
	log, err := openOffline(fsys, dir)
	if err != nil {
		return MetadataSurvey{}, err
	}
	return log.survey(), errors.Join(log.checkComplete(fsys, dir.Path()), log.wal.Close())
}

// RegisteredDirectories returns the ids of a broker's log directories that are online according to its metadata log. The
// parameter dir is the log directory with the metadata log.
func RegisteredDirectories(fsys disk.FS, dir *storage.Dir) (ids []metadata.DirectoryID, err error) {
	log, err := openOffline(fsys, dir)
	if err != nil {
		return nil, err
	}
	registration, known := log.image.Registration(log.identity.BrokerID)
	if !known {
		err = wire.Errorf(wire.BrokerIDNotRegistered, "broker %d is not registered in the metadata log", log.identity.BrokerID)
	}
	for _, d := range registration.Directories {
		if !d.Offline {
			ids = append(ids, d.ID)
		}
	}
	return ids, errors.Join(err, log.wal.Close())
}

// RecoveryTarget is what a recovery makes of a cluster. With the zero value, the cluster keeps its id, and gets the next
// recovery epoch.
type RecoveryTarget struct {
	MinEpoch  uint32 // lowest recovery epoch of the result
	ClusterID string // if not "", the result is a separate cluster with this id, and has no addresses of brokers
}

// RecoverMetadata makes one broker the only voter of its cluster, after most voters were lost permanently. dirs are the
// log directories of that broker; the first one has the metadata log. All entries in this log then count as committed.
//
// The recovery epoch of a cluster is the number of its recoveries. RecoverMetadata increments the epoch, and saves it in
// the metadata and in each directory. Brokers with different recovery epochs refuse links to each other. If a lost voter
// returns and learns of the higher epoch, it sets its metadata log aside and joins the recovered cluster.
//
// If the process dies during the recovery, RecoverMetadata can be called again.
func RecoverMetadata(fsys disk.FS, dirs []*storage.Dir, target RecoveryTarget) (MetadataSurvey, error) {
	log, err := openOffline(fsys, dirs[0])
	if err != nil {
		return MetadataSurvey{}, err
	}
	return log.recover(dirs, target)
}

// saveRecoveryEpoch writes the recovery epoch of the metadata image to the identity files of the directories.
func saveRecoveryEpoch(dirs []*storage.Dir, image *metadata.Image) error {
	for _, d := range dirs {
		identity := d.Identity()
		if identity.ClusterID == "" {
			continue
		}
		identity.RecoveryEpoch = uint64(image.RecoveryEpoch())
		if err := d.SaveIdentity(identity); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	return nil
}

// offlineLog is the metadata log of a stopped broker, with the image that results from all its entries. The entries
// after the commit index are included.
type offlineLog struct {
	wal         *wal.WAL
	identity    storage.Identity
	image       *metadata.Image
	confState   *raftpb.ConfState // voters and learners
	term, index uint64            // term and index of the last entry
	latest      uint64            // highest raft term that the broker has seen
	committed   uint64            // last commit index on disk
	blank       bool              // the image has only what foundAgain has added
}

// openOffline opens the metadata log in a log directory and replays its entries.
func openOffline(fsys disk.FS, dir *storage.Dir) (*offlineLog, error) {
	w, state, err := wal.Open(fsys, filepath.Join(dir.Path(), metadataLogDir), wal.DefaultConfig())
	if err != nil {
		return nil, err
	}
	log := &offlineLog{wal: w, identity: dir.Identity()}
	if err := log.replay(&state); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return log, nil
}

// ErrEmptyLog is the error for a metadata log without a snapshot.
var ErrEmptyLog = errors.New("the metadata log is empty: its files were removed, or this broker was never a voter or learner")

// replay computes the image from the snapshot and all entries, as a controller would if all entries were committed.
func (l *offlineLog) replay(state *wal.State) error {
	if state.Snapshot.Index == 0 {
		return ErrEmptyLog
	}
	logger := slog.New(slog.DiscardHandler)
	c := newController(controllerConfig{raftID: l.identity.RaftID, logger: logger}).(*controller)
	if err := c.restore(state); err != nil {
		return err
	}
	l.term, l.index = state.Snapshot.Term, state.Snapshot.Index
	for _, e := range state.Entries {
		entry := &raftpb.Entry{}
		if err := proto.Unmarshal(e.Data, entry); err != nil {
			return fmt.Errorf("read entry %d of the metadata log: %w", e.Index, err)
		}
		if err := c.applyEntry(entry); err != nil {
			return fmt.Errorf("apply entry %d of the metadata log: %w", e.Index, err)
		}
		l.term, l.index = e.Term, e.Index
	}
	l.image, l.confState, l.committed = c.image, c.confState, c.restored
	l.latest = max(l.term, c.node.BasicStatus().GetTerm())
	return nil
}

func (l *offlineLog) survey() MetadataSurvey {
	s := MetadataSurvey{
		ClusterID: l.image.ClusterID(), Broker: l.identity.BrokerID, RaftID: l.identity.RaftID,
		RecoveryEpoch: l.image.RecoveryEpoch(), Term: l.term, Index: l.index, Committed: l.committed,
		Brokers: l.image.Brokers(), Topics: l.image.TopicCount(), Partitions: l.image.PartitionCount(),
	}
	s.Voters, s.Learners = l.brokersOf(l.confState.GetVoters()), l.brokersOf(l.confState.GetLearners())
	for _, b := range s.Brokers {
		if r, _ := l.image.Registration(b.ID); r.ClusterAddress != "" {
			s.Members = append(s.Members, wire.Member{Broker: b.ID, Address: r.ClusterAddress})
		}
	}
	s.Uploaded = uploadedBytes(l.image)
	return s
}

func uploadedBytes(image *metadata.Image) map[string]int64 {
	bytes := make(map[string]int64)
	for _, name := range image.TopicNames() {
		topic, _ := image.Topic(name)
		for number := range topic.Partitions {
			if head, tiered := image.Tier(wire.TopicPartition{Topic: topic.ID, Partition: number}); tiered {
				bytes[name] += head.Bytes
			}
		}
	}
	return bytes
}

func (l *offlineLog) brokersOf(raftIDs []uint64) []wire.BrokerID {
	return slices.Sorted(slices.Values(brokersOf(l.image, raftIDs)))
}

// recover makes this broker the only voter, closes the log, and saves the new recovery epoch in the log directories.
func (l *offlineLog) recover(dirs []*storage.Dir, target RecoveryTarget) (MetadataSurvey, error) {
	if err := errors.Join(l.replaceVoters(target), l.wal.Close()); err != nil {
		return MetadataSurvey{}, fmt.Errorf("recover the metadata log: %w", err)
	}
	return l.survey(), saveRecoveryEpoch(dirs, l.image)
}

// replaceVoters replaces the log with a snapshot in a new term, in which this broker is the only voter.
func (l *offlineLog) replaceVoters(target RecoveryTarget) error {
	for epoch := max(target.MinEpoch, l.image.RecoveryEpoch()+1); l.image.RecoveryEpoch() < epoch; l.index++ {
		decision := metadata.Recover{RaftID: l.identity.RaftID}.Decide(l.image, metadata.Env{})
		if refusal, refused := decision.Reply.(error); refused && refusal != nil {
			return refusal
		}
		image, _, err := l.image.Apply(l.index+1, decision.Records)
		if err != nil {
			return err
		}
		l.image = image
	}
	if target.ClusterID != "" {
		l.image = l.image.AsNewCluster(target.ClusterID)
	}
	l.term, l.committed = l.latest+1, l.index
	l.confState = &raftpb.ConfState{Voters: []uint64{l.identity.RaftID}}
	hardState, snapshot, err := oneVoter(l.image, l.confState, l.index, l.term)
	if err != nil {
		return err
	}
	return l.wal.InstallSnapshot(hardState, wal.Snapshot{Index: l.index, Term: l.term, Data: snapshot})
}

// oneVoter returns the hard state and the snapshot with which a metadata log with one voter begins.
func oneVoter(image *metadata.Image, confState *raftpb.ConfState, index, term uint64) (hardState, snapshot []byte, err error) {
	hardState, err = proto.Marshal(&raftpb.HardState{Term: proto.Uint64(term), Commit: proto.Uint64(index)})
	if err != nil {
		return nil, nil, err
	}
	snapshot, err = proto.Marshal(&raftpb.Snapshot{
		Data:     image.EncodeSnapshot(),
		Metadata: &raftpb.SnapshotMetadata{Index: proto.Uint64(index), Term: proto.Uint64(term), ConfState: confState},
	})
	return hardState, snapshot, err
}

// SetAsideMetadataLog renames the metadata log, and gives the broker a new raft id. It is for a log that is damaged, or
// older than a recovery of the cluster. The broker then has to join the cluster with a blank log. SetAsideMetadataLog
// returns the new path of the old log.
//
// The raft id must change before the log is renamed: with a blank log and its old raft id, the broker could vote twice
// in the same term.
func SetAsideMetadataLog(fsys disk.FS, dirs []*storage.Dir, now time.Time) (kept string, raftID uint64, err error) {
	former, raftID := dirs[0].Identity().RaftID, rand.Uint64()|1
	for _, d := range dirs {
		identity := d.Identity()
		if d.Err() != nil || identity.RaftID != former {
			continue
		}
		identity.RaftID = raftID
		if err := d.SaveIdentity(identity); err != nil {
			return "", 0, err
		}
	}
	dir := filepath.Join(dirs[0].Path(), metadataLogDir)
	kept = dir + "-" + strconv.FormatInt(now.UnixMilli(), 10) + "-" + setAsideMark
	if err := fsys.Rename(dir, kept); err != nil {
		return "", 0, err
	}
	return kept, raftID, fsys.SyncDir(dirs[0].Path())
}

// setAsideMark is the last part of the name of a metadata log that was set aside.
const setAsideMark = "set-aside"
