package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// VerifyMetadata checks the files of the metadata log at path, and whether the log reaches as far as its broker
// remembers. It writes nothing, and may run while a broker uses the log.
func VerifyMetadata(fsys disk.FS, path string) ([]disk.Damage, error) {
	// The position is read first, because the log of a running broker grows.
	var confirmed wire.MetadataPosition
	identity, err := storage.ReadIdentity(fsys, filepath.Dir(path))
	if err == nil && filepath.Base(path) == metadataLogDir { // otherwise the log is a copy, or was set aside
		confirmed = loadPositions(fsys, filepath.Dir(path), identity).of(identity.BrokerID)
	}
	found, err := wal.Verify(fsys, path)
	if err != nil || confirmed.LastIndex == 0 || slices.ContainsFunc(found, func(d disk.Damage) bool { return !d.Tail }) {
		return found, err
	}
	own := wire.MetadataPosition{RaftID: identity.RaftID}
	if state, err := wal.Salvage(fsys, path); err == nil { // a blank log has no snapshot, which is an error here
		var hardState raftpb.HardState
		if err := proto.Unmarshal(state.HardState, &hardState); err != nil {
			return found, fmt.Errorf("read the hard state of the metadata log: %w", err)
		}
		own.Term, own.LastTerm, own.LastIndex = hardState.GetTerm(), state.Snapshot.Term, state.Snapshot.Index
		if n := len(state.Entries); n > 0 {
			own.LastTerm, own.LastIndex = state.Entries[n-1].Term, state.Entries[n-1].Index
		}
	}
	if metadata.WentBack(own, confirmed) {
		return append(found, disk.Damage{File: path, Offset: wire.NoOffset, What: describeLoss(own, confirmed, ownWitness)}), nil
	}
	return nil, nil // at most an unfinished write, which the next start removes
}

// MissingMetadata reports a log directory that has no metadata log, although its broker remembers one there.
func MissingMetadata(fsys disk.FS, dir string) []disk.Damage {
	identity, err := storage.ReadIdentity(fsys, dir)
	if err != nil || identity.RaftID == 0 || loadPositions(fsys, dir, identity).of(identity.BrokerID).RaftID != identity.RaftID {
		return nil
	}
	path := filepath.Join(dir, metadataLogDir)
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []disk.Damage{{File: path, Offset: wire.NoOffset, What: "the metadata log is missing, according to " + ownWitness}}
}

// checkComplete returns a *wal.DamageError if the log does not reach as far as its broker remembers.
func (l *offlineLog) checkComplete(fsys disk.FS, dir string) error {
	own := wire.MetadataPosition{RaftID: l.identity.RaftID, Term: l.latest, LastTerm: l.term, LastIndex: l.index}
	if confirmed := loadPositions(fsys, dir, l.identity).of(l.identity.BrokerID); metadata.WentBack(own, confirmed) {
		return &wal.DamageError{File: filepath.Join(dir, metadataLogDir), Reason: describeLoss(own, confirmed, ownWitness)}
	}
	return nil
}
