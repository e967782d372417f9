package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// batch is a record batch. Two batches are equal if they have the same contents, offsets and leader epoch.
type batch struct {
	base     wire.Offset      // offset of the first record
	count    int32            // number of records
	epoch    wire.LeaderEpoch // leader epoch in which the batch was appended
	producer wire.ProducerID
	sequence wire.Sequence
}

// next returns the offset after the batch.
func (b batch) next() wire.Offset { return b.base + wire.Offset(b.count) }

// content is what a log holds at one moment. Its batches are never overwritten, so a copy of the struct stays valid.
type content struct {
	start, end wire.Offset
	batches    []batch
	// verified is the offset below which a check has found the batches equal to the committed ones. The next check starts there.
	verified wire.Offset
}

// lastEpoch returns the epoch of the last batch, or NoEpoch.
func (c *content) lastEpoch() wire.LeaderEpoch {
	if len(c.batches) == 0 {
		return wire.NoEpoch
	}
	return c.batches[len(c.batches)-1].epoch
}

// EpochEnd implements replica.Epochs.
func (c *content) EpochEnd(epoch wire.LeaderEpoch) wire.EpochEnd {
	i, _ := slices.BinarySearchFunc(c.batches, epoch, func(b batch, epoch wire.LeaderEpoch) int {
		if b.epoch <= epoch {
			return -1
		}
		return 1
	})
	switch {
	case i == 0:
		return wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}
	case i == len(c.batches):
		return wire.EpochEnd{LeaderEpoch: c.batches[i-1].epoch, EndOffset: c.end}
	}
	return wire.EpochEnd{LeaderEpoch: c.batches[i-1].epoch, EndOffset: c.batches[i].base}
}

// index returns the index of the batch that contains an offset, or of the first batch after that offset.
func (c *content) index(offset wire.Offset) int { return indexOf(c.batches, offset) }

func indexOf(batches []batch, offset wire.Offset) int {
	i, _ := slices.BinarySearchFunc(batches, offset, func(b batch, offset wire.Offset) int {
		if b.next() <= offset {
			return -1
		}
		return 1
	})
	return i
}

func (c *content) append(b batch) {
	c.batches = append(c.batches, b)
	c.end = b.next()
}

// truncate removes the batch that contains an offset, and all later batches.
func (c *content) truncate(to wire.Offset) {
	i := c.index(to)
	if i < len(c.batches) {
		to = min(to, max(c.start, c.batches[i].base))
	}
	c.batches = slices.Clip(c.batches[:i])
	c.end = max(c.start, min(c.end, to))
	c.verified = min(c.verified, c.end)
}

// reset removes all batches, and lets the empty log start at the given offset.
func (c *content) reset(to wire.Offset) {
	*c = content{start: to, end: to, verified: to}
}

func (c *content) advanceStart(to wire.Offset) {
	c.start = max(c.start, to)
	c.batches = c.batches[c.index(c.start):]
}

// disk has the log of one partition on one machine.
type disk struct {
	cache      content     // content that the process reads; the newest records may be only in the page cache
	durable    content     // content that survives a loss of power
	checkpoint wire.Offset // high watermark that a restarted process finds

	damaged   bool // the record at damagedAt cannot be read
	damagedAt wire.Offset
	refilling bool // the log was truncated at the damaged record, and the replica has not been in the ISR since then
	startLost bool // the disk has lost the oldest records; see replica.FollowerLog
}

// losePower keeps the synced batches, and a random number of the unsynced ones.
func (d *disk) losePower(w *World) {
	kept := d.durable
	kept.batches = slices.Clip(kept.batches) // new appends must not overwrite batches that messages still refer to
	if d.cache.start == kept.start && d.cache.end > kept.end && d.cache.index(kept.end) == len(kept.batches) {
		unsynced := d.cache.batches[len(kept.batches):]
		more := unsynced[:w.Random.IntN(len(unsynced)+1)]
		kept.batches = slices.Concat(kept.batches, more)
		if len(more) > 0 {
			kept.end = more[len(more)-1].next()
		}
	}
	d.cache = kept
}

// log is an open log. It notifies the replica actor when a sync or truncation is complete. A new sync begins only after
// the present sync or truncation, but a truncation can begin during a sync.
type log struct {
	*disk
	flushed    wire.Offset
	generation int // raised by each truncation
	syncing    bool
	syncAgain  bool // a sync was requested during the present sync or truncation
	truncating bool
}

// openLog recovers a log. Recovery fsyncs the whole log.
func openLog(d *disk) *log {
	d.durable = d.cache
	return &log{disk: d, flushed: d.cache.end}
}

// requestSync makes the present content of the log durable. The actor may learn late that a sync has ended, even after it has
// learned of later syncs. If the log was truncated in the meantime, its generation has changed, and the actor ignores the
// sync.
func (r *replicaActor) requestSync() {
	l, w := r.log, r.w
	if l.syncing || l.truncating {
		l.syncAgain = true
		return
	}
	l.syncing = true
	synced, generation := l.cache, l.generation
	w.At(w.syncTime(), nil, func() {
		if r.process.Dead {
			return
		}
		if l.generation == generation {
			l.durable = synced
		}
		w.At(w.callbackTime(), &r.process.Process, func() { r.onSynced(generation, synced.end) })
		w.At(0, &r.process.Process, func() {
			l.syncing = false
			if l.syncAgain {
				l.syncAgain = false
				r.requestSync()
			}
		})
	})
}

// requestTruncation truncates or resets the log, and then calls done.
func (r *replicaActor) requestTruncation(t *replica.Truncation, done func()) {
	l, w := r.log, r.w
	l.truncating = true
	l.generation++
	w.At(w.syncTime(), &r.process.Process, func() {
		if t.Reset {
			l.cache.reset(t.To)
			l.startLost = false
		} else {
			l.cache.truncate(t.To)
		}
		l.durable = l.cache
		l.flushed = min(l.flushed, l.cache.end)
		if t.Reset {
			l.flushed = l.cache.end
		}
		l.truncating = false
		w.stats.Truncations++
		done()
		if l.syncAgain && !l.syncing {
			l.syncAgain = false
			r.requestSync()
		}
	})
}

// syncTime returns how long a sync takes.
func (w *World) syncTime() time.Duration {
	d := w.Between(200*time.Microsecond, 8*time.Millisecond)
	if w.profile.SlowDisks && !w.Calm && w.Random.IntN(20) == 0 {
		d = w.Between(8*time.Millisecond, 3*time.Second)
	}
	return d
}

// callbackTime returns the time from the end of a sync until the actor learns of it.
func (w *World) callbackTime() time.Duration {
	if w.profile.LateCallbacks && w.Chance(25) {
		return w.Between(0, 300*time.Millisecond)
	}
	return w.Between(0, time.Millisecond)
}
