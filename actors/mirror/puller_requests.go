package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// task is what a partition needs next. The partitions with the same task share a request.
type task struct {
	kind   taskKind
	broker wire.BrokerID // of the source, for taskFetch and taskBound
}

type taskKind int8

const (
	taskNone taskKind = iota
	taskRead
	taskSearch
	taskLocate
	taskFetch
	taskBound
	taskInterrupt
)

// lane runs the requests of one task, one at a time. So a broker of the source that hangs delays only its own partitions.
type lane struct {
	busy      bool
	notBefore time.Time
	waiting   []*pull // only during plan
	heldBack  bool    // only during plan: a partition waits for its followers
}

// request runs on a goroutine of its own, and returns the function for answered.apply.
type request func(context.Context, Source) func(i int, one *pull) mirror.Effects

const (
	// requestTimeout leaves time for a large answer on a slow network.
	requestTimeout = 2 * time.Minute
	// fetchWait is how long the source waits for a batch. It is short while a partition is held back, which joins the next fetch.
	fetchWait      = 500 * time.Millisecond
	shortFetchWait = 10 * time.Millisecond
	// Small fetches begin at least this far apart, so that a trickle of records costs little CPU time.
	fetchSpacing             = 5 * time.Millisecond
	fetchSpacingPerPartition = 10 * time.Microsecond
)

func (one *pull) task() task {
	switch {
	case one.asking || one.state.Stop.Why != "":
		return task{}
	case one.interruption != nil:
		return task{kind: taskInterrupt}
	case one.unread && one.uncommitted > 0:
		return task{}
	case one.unread:
		return task{kind: taskRead}
	case one.storesUnverified && !one.cursor.Unverified().Empty() && one.cursor.Unverified() != one.state.Unverified:
		return task{kind: taskInterrupt}
	}
	switch leader := one.cursor.Place().Leader.Broker; one.cursor.Step() {
	case mirror.Locating:
		return task{kind: taskLocate}
	case mirror.Reading, mirror.Tracing:
		if one.uncommitted > 0 {
			return task{}
		}
		return task{kind: taskSearch}
	case mirror.Comparing, mirror.Searching, mirror.Dating, mirror.Copying:
		return task{taskFetch, leader}
	case mirror.Bounding:
		return task{taskBound, leader}
	default:
		return task{}
	}
}

// plan begins the requests that can begin now.
func (p *puller) plan() {
	if p.scan(); !p.runs() {
		return
	}
	now := p.Sys.Now()
	for _, one := range p.pulls {
		t := one.task()
		if t.kind == taskNone {
			continue
		}
		l := p.lanes[t]
		if l == nil {
			l = new(lane)
			p.lanes[t] = l
		}
		fetches := t.kind == taskFetch
		switch {
		case l.busy:
		case now.Before(one.retryAt):
			p.alarm.Set(one.retryAt)
		case now.Before(l.notBefore):
			p.alarm.Set(l.notBefore)
		case fetches && now.Before(p.throttled):
			p.alarm.Set(p.throttled)
		case fetches && (one.uncommitted >= partitionWindow || p.uncommitted >= brokerWindow):
			l.heldBack = true
		default:
			l.waiting = append(l.waiting, one)
		}
	}
	for t, l := range p.lanes {
		if len(l.waiting) > 0 {
			p.begin(t, l, now)
		}
		l.waiting, l.heldBack = nil, false
	}
}

func (p *puller) begin(t task, l *lane, now time.Time) {
	pulls := l.waiting
	l.busy, l.notBefore = true, now.Add(firstRetry)
	var run request
	switch t.kind {
	case taskRead:
		run = readLogs(pulls, now)
	case taskSearch:
		run = searchLogs(pulls)
	case taskLocate:
		run = locate(p.mirror, pulls)
	case taskFetch:
		run = p.fetch(t.broker, l, now)
	case taskBound:
		run = p.bound(pulls)
	default:
		pulls = pulls[:min(len(pulls), maxInterruptions)]
		run = p.tellController(pulls)
	}
	for _, one := range pulls {
		one.asking = true
	}
	p.Sys.Go(func() {
		ctx, cancel := context.WithTimeout(p.life, requestTimeout)
		defer cancel()
		if source, err := p.source(p.id); err != nil {
			p.post(&answered{l, pulls, failing(err)})
		} else {
			p.post(&answered{l, pulls, run(ctx, source)})
		}
	})
}

// failing returns the function that gives each partition of a request a problem, or none for nil.
func failing(err error) func(int, *pull) mirror.Effects {
	return func(int, *pull) mirror.Effects { return mirror.Effects{Problem: err} }
}

var errNotLeading = errors.New("the replica in this cluster does not lead yet")

// readLogs reads where the local logs end.
func readLogs(pulls []*pull, now time.Time) request {
	return func(context.Context, Source) func(int, *pull) mirror.Effects {
		logs, errs := make([]mirror.Log, len(pulls)), make([]error, len(pulls))
		for i, one := range pulls {
			if view := one.view(); view != nil {
				logs[i], errs[i] = view.MirrorLog(now)
			} else {
				errs[i] = errNotLeading
			}
		}
		return func(i int, one *pull) mirror.Effects {
			switch one.unread = errs[i] != nil; {
			case one.unread:
			case one.cursor == nil:
				place := mirror.Place{Topic: one.part.Topic, ID: one.sourceID, Partition: one.part.TP.Partition}
				one.cursor, one.problem, one.failures = mirror.NewCursor(place, one.state, logs[i]), nil, 0
			default:
				one.cursor.Rewind(logs[i])
			}
			return mirror.Effects{Problem: errs[i]}
		}
	}
}

// searchLogs reads what the cursors need of the local logs to compare them with the source.
func searchLogs(pulls []*pull) request {
	steps, offsets := make([]mirror.Step, len(pulls)), make([]wire.Offset, len(pulls))
	for i, one := range pulls {
		steps[i], offsets[i] = one.cursor.Step(), one.cursor.LocalOffset()
	}
	return func(context.Context, Source) func(int, *pull) mirror.Effects {
		answers := make([]func() mirror.Effects, len(pulls))
		for i, one := range pulls {
			switch view := one.view(); {
			case view == nil:
				answers[i] = func() mirror.Effects { return mirror.Effects{Problem: errNotLeading} }
			case steps[i] == mirror.Reading:
				batches, err := view.MirrorBatches(offsets[i])
				answers[i] = func() mirror.Effects { return one.cursor.Read(batches, err) }
			default:
				lastStable := view.LastStableAt(offsets[i])
				answers[i] = func() mirror.Effects { return one.cursor.Traced(lastStable) }
			}
		}
		return func(i int, _ *pull) mirror.Effects { return answers[i]() }
	}
}

func locate(m *mirror.Mirror, pulls []*pull) request {
	return func(ctx context.Context, source Source) func(int, *pull) mirror.Effects {
		wanted := make(map[string]bool)
		for _, one := range pulls {
			wanted[one.part.Topic] = true
		}
		s, err := survey(ctx, source, m, func(topic string) bool { return wanted[topic] }, false)
		if err != nil {
			return failing(err)
		}
		return func(_ int, one *pull) mirror.Effects { return one.cursor.Locate(s) }
	}
}

func (p *puller) fetch(broker wire.BrokerID, l *lane, sent time.Time) request {
	fetches, wait, rate := make([]mirror.Fetch, len(l.waiting)), fetchWait, p.mirror.BytesPerSecond
	for i, one := range l.waiting {
		if fetches[i] = one.cursor.Fetch(); rate > 0 { // an answer should have the bytes of about one second
			fetches[i].MaxBytes = int32(min(int64(fetches[i].MaxBytes), max(rate/int64(len(fetches)), 64<<10)))
		}
	}
	if l.notBefore = sent.Add(fetchSpacing + time.Duration(len(fetches))*fetchSpacingPerPartition); l.heldBack {
		wait = shortFetchWait
	}
	return func(ctx context.Context, source Source) func(int, *pull) mirror.Effects {
		answers := source.Fetch(ctx, broker, fetches, wait)
		now := p.Sys.Now()
		return func(i int, one *pull) mirror.Effects {
			a := &answers[i]
			p.throttle(len(a.Batches), now)
			if len(a.Batches) >= mirror.PartitionBytes/2 {
				l.notBefore = time.Time{}
			}
			if one.unread { // an append has failed meanwhile
				return mirror.Effects{}
			}
			copied := one.cursor.Step() == mirror.Copying
			effects := one.cursor.Fetched(a, sent, now, one.deleteRetention)
			if copied && one.cursor.Step() == mirror.Copying && len(effects.Batches) == 0 {
				one.problem, one.failures = nil, 0
			}
			return effects
		}
	}
}

// throttle delays the next fetches by the time that some bytes may take.
func (p *puller) throttle(bytes int, now time.Time) {
	if rate := p.mirror.BytesPerSecond; rate > 0 && bytes > 0 {
		if earliest := now.Add(-fetchWait); p.throttled.Before(earliest) {
			p.throttled = earliest
		}
		p.throttled = p.throttled.Add(time.Duration(bytes) * time.Second / time.Duration(rate))
	}
}

func (p *puller) bound(pulls []*pull) request {
	places := make([]mirror.Place, len(pulls))
	for i, one := range pulls {
		places[i] = one.cursor.Place()
	}
	return func(ctx context.Context, source Source) func(int, *pull) mirror.Effects {
		bounds, now := source.Bounds(ctx, places), p.Sys.Now()
		return func(i int, one *pull) mirror.Effects {
			if one.unread {
				return mirror.Effects{}
			}
			return one.cursor.Bounded(bounds[i], now)
		}
	}
}

// maxInterruptions limits the size of a command.
const maxInterruptions = 1000

// tellController sends stops, restarts and unverified offsets. The task lasts until the image has them, or another leader epoch.
func (p *puller) tellController(pulls []*pull) request {
	var command metadata.InterruptMirror
	for _, one := range pulls {
		i := one.interruption
		if i == nil {
			i = &metadata.Interruption{TopicPartition: one.part.TP, LeaderEpoch: one.epoch, Unverified: one.cursor.Unverified()}
		}
		command.Partitions = append(command.Partitions, *i)
	}
	return func(ctx context.Context, _ Source) func(int, *pull) mirror.Effects {
		return failing(p.Controller.AskForError(ctx, command))
	}
}
