package controller

import (
	"fmt"
	"path/filepath"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
)

// SurveySalvage describes the readable part of a damaged metadata log, as SurveyMetadata describes an intact log. path is
// the path of the metadata log, and dir is the log directory of its broker. The caller must have locked this directory.
func SurveySalvage(fsys disk.FS, dir *storage.Dir, path string) (MetadataSurvey, error) {
	log, err := salvage(fsys, dir, path)
	if err != nil {
		return MetadataSurvey{}, err
	}
	survey := log.survey()
	survey.Blank = log.blank
	return survey, nil
}

// RecoverSalvage makes a broker the only voter of its cluster, like RecoverMetadata, but with the readable part of a
// damaged metadata log. The caller must have renamed the damaged log, and passes its new path. RecoverSalvage creates
// another log at the usual path, where there must be none yet. If the process dies during the recovery, the new log is
// incomplete, and must be deleted before the next attempt.
func RecoverSalvage(fsys disk.FS, dirs []*storage.Dir, path string, target RecoveryTarget) (MetadataSurvey, error) {
	log, err := salvage(fsys, dirs[0], path)
	if err != nil {
		return MetadataSurvey{}, err
	}
	inUse := filepath.Join(dirs[0].Path(), metadataLogDir)
	if log.wal, _, err = wal.Open(fsys, inUse, wal.DefaultConfig()); err != nil {
		return MetadataSurvey{}, err
	}
	return log.recover(dirs, target)
}

// salvage reads the readable part of a damaged log. If committed entries are lost, it lowers the commit index to the
// last readable entry.
func salvage(fsys disk.FS, dir *storage.Dir, path string) (*offlineLog, error) {
	state, err := wal.Salvage(fsys, path)
	if err != nil {
		return nil, err
	}
	last := state.Snapshot.Index + uint64(len(state.Entries))
	var hardState raftpb.HardState
	if err := proto.Unmarshal(state.HardState, &hardState); err != nil {
		return nil, fmt.Errorf("read the hard state of the metadata log: %w", err)
	}
	hardState.Commit = proto.Uint64(min(hardState.GetCommit(), last))
	if state.HardState, err = proto.Marshal(&hardState); err != nil {
		return nil, err
	}
	log := &offlineLog{identity: dir.Identity()}
	if err := log.replay(&state); err != nil || log.image.ClusterID() != "" {
		return log, err
	}
	return log, log.foundAgain()
}

// foundAgain gives an empty image the cluster id of the log directory. The founder's log begins with such an image, and
// has no other snapshot until it has grown.
func (l *offlineLog) foundAgain() (err error) {
	decision := metadata.FoundCluster{ClusterID: l.identity.ClusterID}.Decide(l.image, metadata.Env{})
	if refusal, refused := decision.Reply.(error); refused && refusal != nil {
		return refusal
	}
	l.index, l.blank = l.index+1, true
	l.image, _, err = l.image.Apply(l.index, decision.Records)
	return err
}
