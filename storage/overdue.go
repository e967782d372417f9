package storage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

// OverdueAfter is the time after which an unfinished disk operation is overdue. A disk that hangs returns no error, and
// may hang for one file only. So a directory lists all its operations while they run (watched_fs.go).
//
// A healthy disk can need longer for a large operation: a sync of the whole volume, or of more than largeSyncBytes. Such a sync gets further
// time for its size, as long as other syncs succeed meanwhile.
const OverdueAfter = 10 * time.Second

const (
	largeSyncBytes = 1 << 20
	// slowestSyncBytes is the share of one file in each second of a slow disk that syncs syncConcurrency files.
	slowestSyncBytes   = 256 << 10
	longestFurtherTime = 2 * time.Minute
)

// furtherTime returns the further time for a sync of some bytes.
func furtherTime(bytes int64) time.Duration {
	seconds := max(bytes-largeSyncBytes, 0) / slowestSyncBytes
	return min(time.Duration(seconds)*time.Second, longestFurtherTime)
}

// Operation is a call to the file system.
type Operation struct {
	Verb string // such as "sync" or "rename"
	Name string // path of the file or directory
}

// Complaint says for operators that the operation is overdue.
func (op Operation) Complaint() string {
	return fmt.Sprintf("a call to %s %.300s has not returned for more than %v", op.Verb, op.Name, OverdueAfter)
}

// Overdue returns the oldest operation in the directory that has been running for OverdueAfter. It never waits for the disk.
func (d *Dir) Overdue() (Operation, bool) {
	op, age := d.Oldest()
	return op, age >= OverdueAfter
}

// Oldest returns the oldest running operation in the directory, and its age.
//
// Operations do not read the clock. Their time counts from the first call that sees them, so the broker calls Oldest
// with each heartbeat. An offline directory has no such operation, because the broker does not use it any more.
func (d *Dir) Oldest() (Operation, time.Duration) {
	if d.Err() != nil {
		return Operation{}, 0
	}
	return d.running.oldest(d.cfg.Now())
}

// FS returns the file system for other files in the directory, such as the metadata log. Overdue covers its operations.
func (d *Dir) FS() disk.FS { return d.fsys }

// operations has the running operations of a directory. They are spread over several lists, so that goroutines rarely wait
// for each other.
type operations struct {
	lists       [16]operationList
	synced      atomic.Int64 // number of syncs that have succeeded
	volumeSyncs atomic.Int64 // number of syncs of the whole volume that have begun
}

type operationList struct {
	mu    sync.Mutex
	slots []operationSlot
	_     [32]byte // gives each list its own cache line
}

// operationSlot holds a running operation. A free slot is the zero value.
type operationSlot struct {
	Operation

	further time.Duration // see OverdueAfter
	seen    time.Time     // when oldest first saw the operation, or zero; progress moves it on by up to the further time
	synced  int64         // operations.synced when oldest last saw the operation
}

// runningOperation is the place of an operation in the lists.
type runningOperation struct {
	list *operationList
	slot int
}

// begin lists an operation. The caller must call end on the result.
func (all *operations) begin(verb, name string) runningOperation {
	return all.add(operationSlot{Operation: Operation{verb, name}})
}

// sync lists a sync while it runs.
func (all *operations) sync(name string, further time.Duration, do func() error) error {
	defer all.add(operationSlot{Operation: Operation{"sync", name}, further: further}).end()
	err := do()
	if err == nil {
		all.synced.Add(1)
	}
	return err
}

func (all *operations) add(slot operationSlot) runningOperation {
	l := &all.lists[rand.IntN(len(all.lists))]
	l.mu.Lock()
	defer l.mu.Unlock()
	free := slices.IndexFunc(l.slots, func(s operationSlot) bool { return s.Verb == "" })
	if free < 0 {
		free, l.slots = len(l.slots), append(l.slots, operationSlot{})
	}
	l.slots[free] = slot
	return runningOperation{l, free}
}

func (r runningOperation) end() {
	r.list.mu.Lock()
	defer r.list.mu.Unlock()
	r.list.slots[r.slot] = operationSlot{}
}

// oldest returns the running operation that it has known for the longest time, and that time.
func (all *operations) oldest(now time.Time) (op Operation, age time.Duration) {
	synced := all.synced.Load()
	for i := range all.lists {
		l := &all.lists[i]
		l.mu.Lock()
		for j := range l.slots {
			if s := &l.slots[j]; s.Verb != "" && s.look(synced, now) > age {
				op, age = s.Operation, now.Sub(s.seen)
			}
		}
		l.mu.Unlock()
	}
	return op, age
}

// look returns the age of an operation. If other syncs have succeeded since the last look, the time until now comes out of the further time.
func (s *operationSlot) look(synced int64, now time.Time) time.Duration {
	if s.seen.IsZero() {
		s.seen = now
	} else if s.synced != synced {
		granted := min(now.Sub(s.seen), s.further)
		s.seen = s.seen.Add(granted)
		s.further -= granted
	}
	s.synced = synced
	return now.Sub(s.seen)
}
