package controller

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// positionsFile is in the first log directory. It is outside of the metadata log, so it stays if the log is replaced.
	positionsFile = "metadata-positions"
	// maxPositions limits the number of remembered logs. Only voters and learners have a log, so the limit drops only
	// former members.
	maxPositions      = 32
	maxPositionsBytes = 64 << 10
)

// positions remembers how far the metadata logs of this broker and of other brokers have reached. A log that is found at
// an earlier position has lost entries or votes (metadata.WentBack).
//
// Each position was durable in its log before it was noted here. So the file needs no sync: if it is old, damaged or
// missing, a loss may go unnoticed, but an intact log never counts as short. Any goroutine may call the methods.
type positions struct {
	fs   disk.FS
	name string // path of the file

	mu      sync.Mutex
	saved   savedPositions
	changed bool                   // the file lacks changes
	short   map[wire.BrokerID]bool // linked brokers that have reported a short log; not saved
}

// savedPositions is the content of positionsFile.
type savedPositions struct {
	Owner positionsOwner                          `json:"owner"`
	Logs  map[wire.BrokerID]wire.MetadataPosition `json:"logs"`
}

// positionsOwner says for which directory and history of the metadata the positions are valid.
type positionsOwner struct {
	ClusterID     string `json:"cluster_id"`
	DirectoryID   string `json:"directory_id"`
	RecoveryEpoch uint64 `json:"recovery_epoch"`
}

// loadPositions reads the positions of a log directory. It ignores a file that is damaged or has another owner.
func loadPositions(fsys disk.FS, dir string, identity storage.Identity) *positions {
	owner := positionsOwner{identity.ClusterID, identity.DirectoryID, identity.RecoveryEpoch}
	p := &positions{fs: fsys, name: filepath.Join(dir, positionsFile), short: make(map[wire.BrokerID]bool)}
	if !p.read() || p.saved.Owner != owner || p.saved.Logs == nil {
		p.saved = savedPositions{Owner: owner, Logs: make(map[wire.BrokerID]wire.MetadataPosition)}
	}
	return p
}

// read reads the first line of the file, and returns whether the line is intact.
func (p *positions) read() bool {
	f, err := p.fs.OpenFile(p.name, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, maxPositionsBytes))
	if errors.Join(err, f.Close()) != nil {
		return false
	}
	line, _, _ := bytes.Cut(content, []byte("\n"))
	checksum, text, _ := bytes.Cut(line, []byte(" "))
	return string(checksum) == checksumOf(text) && json.Unmarshal(text, &p.saved) == nil
}

func checksumOf(text []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
}

// save overwrites the first line of the file, if the positions have changed. Only one goroutine at a time may call it.
func (p *positions) save() error {
	p.mu.Lock()
	changed, saved := p.changed, savedPositions{p.saved.Owner, maps.Clone(p.saved.Logs)}
	p.changed = false
	p.mu.Unlock()
	if !changed {
		return nil
	}
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	f, err := p.fs.OpenFile(p.name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendf(nil, "%s %s\n", checksumOf(text), text), 0)
	return errors.Join(err, f.Close())
}

// unsaved reports whether the file lacks changes.
func (p *positions) unsaved() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// of returns the furthest position of a broker's log, or the zero value.
func (p *positions) of(id wire.BrokerID) wire.MetadataPosition {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.saved.Logs[id]
}

// all returns a copy of the positions of all logs.
func (p *positions) all() map[wire.BrokerID]wire.MetadataPosition {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.saved.Logs)
}

// note remembers the position of a broker's log, unless the log has reached further before. A blank log with a new raft
// id replaces the broker's former log, whose position note forgets.
func (p *positions) note(id wire.BrokerID, now wire.MetadataPosition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, known := p.saved.Logs[id]
	switch {
	case now.RaftID == 0, metadata.WentBack(now, before), samePosition(now, before):
	case now.LastIndex > 0:
		p.saved.Logs[id], p.changed = now, true
	case known && now.RaftID != before.RaftID:
		delete(p.saved.Logs, id)
		p.changed = true
	}
	if len(p.saved.Logs) > maxPositions {
		delete(p.saved.Logs, slices.MinFunc(slices.Collect(maps.Keys(p.saved.Logs)), func(a, b wire.BrokerID) int {
			return metadata.CompareLogs(p.saved.Logs[a], p.saved.Logs[b])
		}))
	}
}

// forget drops the position of a broker's log.
func (p *positions) forget(id wire.BrokerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.saved.Logs, id)
	p.changed = true
}

// setShort records whether another broker has a short log.
func (p *positions) setShort(id wire.BrokerID, short bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if short {
		p.short[id] = true
	} else {
		delete(p.short, id)
	}
}

func (p *positions) isShort(id wire.BrokerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.short[id]
}

func samePosition(a, b wire.MetadataPosition) bool {
	return a.RaftID == b.RaftID && a.Term == b.Term && metadata.CompareLogs(a, b) == 0 && a.Committed == b.Committed
}
