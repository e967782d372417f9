package controller

import (
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
)

// raftStorage is the metadata log in memory, as the raft node reads it. Unlike raft's MemoryStorage, it returns no
// snapshot from before the last change of the voters. A new voter would ignore such a snapshot, because the snapshot
// does not list that voter.
type raftStorage struct {
	*raft.MemoryStorage
	votersChanged uint64 // index of the last applied change of the voters
	wanted        bool   // the raft node has asked for a newer snapshot
}

// Snapshot implements raft.Storage.
func (s *raftStorage) Snapshot() (*raftpb.Snapshot, error) {
	snapshot, err := s.MemoryStorage.Snapshot()
	if err == nil && snapshot.GetMetadata().GetIndex() < s.votersChanged {
		s.wanted = true
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return snapshot, err
}

// compact removes entries up to index. But it keeps the newest of these entries, with at most keepBytes in total, for followers that
// are slightly behind.
func (s *raftStorage) compact(index uint64, keepBytes int) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return nil
	}
	entries, err := s.Entries(first, index+1, maxEntriesInMemory)
	if err != nil {
		return err
	}
	for i := len(entries) - 1; i >= 0; i-- {
		if keepBytes -= len(entries[i].GetData()) + entryOverheadBytes; keepBytes < 0 {
			return s.Compact(entries[i].GetIndex())
		}
	}
	return nil
}

// maxEntriesInMemory is a limit in bytes that the log never reaches. With this limit, MemoryStorage.Entries returns all
// entries. That is cheap, since MemoryStorage does not copy the entries.
const maxEntriesInMemory = 1 << 62

// between returns the entries from index seen+1 to index upTo, both included. It returns at most maxBytes, but at least
// one entry. If the log in memory no longer has the entry at seen+1, the second result is false.
func (s *raftStorage) between(seen, upTo uint64, maxBytes uint64) (entries []*raftpb.Entry, kept bool) {
	entries, err := s.Entries(seen+1, upTo+1, maxBytes)
	if errors.Is(err, raft.ErrCompacted) {
		return nil, false
	}
	if err != nil {
		panic(fmt.Sprintf("actors: the log in memory lacks entries %d to %d: %v", seen+1, upTo, err))
	}
	return entries, true
}

// raftLogger passes the log messages of the raft library to the broker's logger, all with the message "raft". Raft's
// info messages become debug messages, because operators do not need them.
type raftLogger struct{ logger *slog.Logger }

const raftMessage = "raft"

func (l raftLogger) Debug(...any)          {}
func (l raftLogger) Debugf(string, ...any) {}
func (l raftLogger) Info(v ...any)         { l.logger.Debug(raftMessage, "text", fmt.Sprint(v...)) }
func (l raftLogger) Infof(f string, v ...any) {
	l.logger.Debug(raftMessage, "text", fmt.Sprintf(f, v...))
}
func (l raftLogger) Warning(v ...any) { l.logger.Warn(raftMessage, "text", fmt.Sprint(v...)) }
func (l raftLogger) Warningf(f string, v ...any) {
	l.logger.Warn(raftMessage, "text", fmt.Sprintf(f, v...))
}
func (l raftLogger) Error(v ...any) { l.logger.Error(raftMessage, "text", fmt.Sprint(v...)) }
func (l raftLogger) Errorf(f string, v ...any) {
	l.logger.Error(raftMessage, "text", fmt.Sprintf(f, v...))
}
func (l raftLogger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (l raftLogger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (l raftLogger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
