package tier

import (
	"cmp"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// report is what the jobs and downloads of a partition tell operators. Any goroutine may use it.
type report struct {
	mu         sync.Mutex
	waits      wire.TierStall // what the running job waits for
	waitsSince time.Time
	failed     wire.TierStall // what the last job has failed at
	failure    error
	cleaning   error // of the last retention or sweep
	download   error
	downloadAt time.Time
	caughtUp   time.Time // when no upload was due for the last time
	garbage    amount
}

const (
	// slowAfter is the time after which a step counts as a stall.
	slowAfter = 5 * time.Second
	// downloadShownFor is how long operators see a failed download.
	downloadShownFor = time.Minute
)

func (r *report) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *report) waitsFor(what wire.TierStall, now time.Time) {
	r.locked(func() { r.waits, r.waitsSince = what, now })
}

// noteFailure returns true for the first failure of a series, like noteCleaning and noteDownload.
func (r *report) noteFailure(err error) (first bool) {
	r.locked(func() { first, r.failed, r.failure = r.failure == nil, r.waits, err })
	return first
}

func (r *report) noteCleaning(err error) (first bool) {
	r.locked(func() { first, r.cleaning = err != nil && r.cleaning == nil, err })
	return first
}

func (r *report) noteDownload(err error, now time.Time) (first bool) {
	if err != nil {
		r.locked(func() { first, r.download, r.downloadAt = now.Sub(r.downloadAt) > downloadShownFor, err, now })
	}
	return first
}

func (r *report) noteSuccess(caughtUp bool, now time.Time) {
	r.locked(func() {
		if r.failed, r.failure = wire.TierRuns, nil; caughtUp {
			r.caughtUp = now
		}
	})
}

func (r *report) noteGarbage(garbage amount) { r.locked(func() { r.garbage = garbage }) }

func (t *Tiers) partition(tp wire.TopicPartition) *partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.led[tp]
}

// Status describes a tiered partition that this broker leads. It may read the disk, but never waits for the store.
func (t *Tiers) Status(tp wire.TopicPartition) (s wire.TierStatus, ok bool) {
	p, image, now := t.partition(tp), t.Sys.Image.Load(), t.Sys.Now()
	head, tiered := image.Tier(tp)
	if p == nil || !tiered {
		return s, false
	}
	s = wire.TierStatus{Start: head.Start, End: head.End, RemoteBytes: head.Bytes, Objects: head.Objects}
	var caughtUp time.Time
	p.locked(func() {
		caughtUp, s.GarbageObjects, s.GarbageBytes = p.caughtUp, p.garbage.objects, p.garbage.bytes
		if s.Stall, s.Problem = p.failed, textOf(p.failure); p.failure == nil && now.Sub(p.waitsSince) >= slowAfter {
			s.Stall = p.waits
		}
		if now.Sub(p.downloadAt) <= downloadShownFor {
			s.FetchProblem = textOf(p.download)
		}
	})
	view := t.Partitions.View(tp.Topic, tp.Partition)
	if view == nil {
		return s, true
	}
	// The jobs report the errors of the log.
	topic, _ := image.TopicConfig(tp.Topic)
	config, log := topic.Tier(), view.Log
	due, _ := t.due(log, &head, &config, view.HighWatermark)
	s.LocalStart, s.LocalBytes = log.StartOffset(), log.Size()
	s.PendingBytes, _, _ = log.SizeBetween(head.End, log.EndOffset())
	s.LagBytes, s.LagSegments, _ = log.SizeBetween(head.End, due)
	if config.CopyDisabled {
		s.Stall = cmp.Or(s.Stall, wire.TierCopyDisabled)
	}
	if s.LagBytes == 0 {
		return s, true
	}
	appended, _ := log.AppendedAt(max(head.End, s.LocalStart))
	s.Lag = max(min(now.Sub(caughtUp), now.Sub(appended)), 0)
	switch stable, _ := t.due(log, &head, &config, view.LastStable); {
	case s.Stall != wire.TierRuns || s.Lag < slowAfter:
	case stable <= head.End:
		s.Stall = wire.TierTransaction
	case len(t.copying.turn) > 0:
		s.Stall = wire.TierThrottled
	}
	return s, true
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Transfers counts requests to the store. Retries within a request do not count.
type Transfers struct{ Requests, Errors, Bytes int64 }

func (c *Transfers) add(bytes int64, err error) {
	if c.Requests++; err != nil {
		c.Errors++
	} else {
		c.Bytes += bytes
	}
}

// Counters has the requests for one topic since the start of the broker.
type Counters struct{ Copy, Fetch, Delete Transfers }

func (t *Tiers) count(tp wire.TopicPartition, add func(*Counters)) {
	image := t.Sys.Image.Load()
	t.mu.Lock()
	defer t.mu.Unlock()
	add(&t.total)
	if t.counters[tp.Topic] == nil {
		for id := range t.counters {
			if _, exists := image.TopicByID(id); !exists {
				delete(t.counters, id)
			}
		}
		t.counters[tp.Topic] = new(Counters)
	}
	add(t.counters[tp.Topic])
}

// Figures describes the tiered storage of a broker.
type Figures struct {
	Total           Counters            // also of deleted topics
	Topics          map[string]Counters // by name
	QueuedDownloads int
	CacheBytes      int64
}

// Figures returns the present figures.
func (t *Tiers) Figures() Figures {
	f, image := Figures{Topics: make(map[string]Counters)}, t.Sys.Image.Load()
	f.QueuedDownloads, f.CacheBytes = t.cache.Figures()
	t.mu.Lock()
	defer t.mu.Unlock()
	f.Total = t.total
	for id, c := range t.counters {
		if topic, exists := image.TopicByID(id); exists {
			f.Topics[topic.Name] = *c
		}
	}
	return f
}
