package node

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// savedHistory is the content of historyFile. Times are in ms since 1970, and 0 if unknown.
type savedHistory struct {
	ClusterID     string       `json:"cluster_id"`     // a file with another cluster id is outdated and is ignored
	RecoveryEpoch uint64       `json:"recovery_epoch"` // a file with another recovery epoch is outdated and is ignored
	RecoveredAt   int64        `json:"recovered_at_ms"`
	Refused       savedRefusal `json:"refused"`
}

// savedRefusal is a wire.RefusedRecovery in historyFile.
type savedRefusal struct {
	RecoveryEpoch uint64 `json:"recovery_epoch"`
	RecoveredAt   int64  `json:"recovered_at_ms"`
	Address       string `json:"cluster_address"`
}

// describe adds the history to a Hello.
func (h *savedHistory) describe(hello *wire.Hello) {
	hello.RecoveredAt = timeOfMillis(h.RecoveredAt)
	hello.Refused = wire.RefusedRecovery{Epoch: h.Refused.RecoveryEpoch, At: timeOfMillis(h.Refused.RecoveredAt), Address: h.Refused.Address}
}

func timeOfMillis(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

func millisOfTime(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// loadHistory reads the history in the first directory of a broker. An unreadable file counts as empty, because the
// broker learns its content again from other brokers.
func loadHistory(opts Options, dir *storage.Dir) savedHistory {
	identity := dir.Identity()
	var saved savedHistory
	err := readJSON(opts.FS, filepath.Join(dir.Path(), historyFile), &saved)
	if err != nil {
		opts.Logger.Warn("cannot read which recoveries this broker has joined or refused", "err", err)
	}
	if err != nil || saved.ClusterID != identity.ClusterID || saved.RecoveryEpoch != identity.RecoveryEpoch {
		return savedHistory{ClusterID: identity.ClusterID, RecoveryEpoch: identity.RecoveryEpoch}
	}
	return saved
}

// history is what a running broker knows about recoveries, and about the quorum before its own start.
type history struct {
	writing   sync.Mutex
	saved     atomic.Pointer[savedHistory] // nil until the broker has read the file
	inherited atomic.Pointer[time.Time]    // result of bootstrap.InheritQuorum; nil until the broker has asked the others
}

// readHistory loads the history for the present identity of the first directory.
func (n *Node) readHistory() {
	saved := loadHistory(n.opts, n.dirs[0])
	n.history.saved.Store(&saved)
}

// changeHistory changes the history, and writes it if it differs. After a failed write, the change lasts until the
// broker stops.
func (n *Node) changeHistory(change func(*savedHistory)) {
	n.history.writing.Lock()
	defer n.history.writing.Unlock()
	before := n.history.saved.Load()
	next := *before
	change(&next)
	if next == *before {
		return
	}
	if err := writeJSON(n.dirs[0].FS(), filepath.Join(n.dirs[0].Path(), historyFile), next); err != nil {
		n.log.Warn("cannot save which recoveries this broker has joined or refused", "err", err)
	}
	n.history.saved.Store(&next)
}

// describeHistory adds to a Hello what the rules in cluster/bootstrap need to know about the past of this broker.
func (n *Node) describeHistory(hello *wire.Hello) {
	if saved := n.history.saved.Load(); saved != nil {
		saved.describe(hello)
	}
	if broker := n.actors.Load(); broker != nil {
		hello.QuorumFrom, hello.QuorumUntil = broker.QuorumPeriod()
	}
	if from := n.history.inherited.Load(); from != nil && !from.IsZero() {
		hello.QuorumFrom = *from
	}
	hello.Clock = n.opts.Now()
	// A time is sent without its monotonic reading. So it is computed from its age, which a step of the clock does not change.
	for _, t := range []*time.Time{&hello.QuorumFrom, &hello.QuorumUntil} {
		if !t.IsZero() {
			*t = hello.Clock.Add(t.Sub(hello.Clock))
		}
	}
}
