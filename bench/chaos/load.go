package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

// LoadConfig describes what the clients write and read.
type LoadConfig struct {
	Addresses  []string // addresses of brokers for the first connection
	Topic      string
	Partitions int32
	Libraries  []Library
	Rate       int  // records per second of each library, over all partitions
	Size       int  // size of a value, in bytes
	Tail       bool // whether libraries also read all records during the run
	Tiered     bool // whether replicas may lack old records, because a store has them

	Recorder *history.Recorder // writes the history file; nil without such a file
	Content  history.Content   // what the topic holds, which determines the checks; "" stands for history.Log
}

// Load has the running clients. Its field History has the records that the clients wrote.
type Load struct {
	cfg     LoadConfig
	begun   time.Time
	History *history.History

	writing   context.Context // ends when the load stops
	cease     context.CancelFunc
	writers   sync.WaitGroup
	producers []Producer

	reading  context.Context
	stopRead context.CancelFunc
	readers  sync.WaitGroup
}

// Library is a client library. A Load writes to all partitions with one Producer of each library.
type Library interface {
	Name() string
	// Settings describes settings that differ from the library's defaults.
	Settings() string
	NewProducer(cfg *LoadConfig) (Producer, error)
	// NewReader returns nil if the library only writes.
	NewReader(cfg *LoadConfig) (Reader, error)
}

var libraries = []Library{Kafka{}, Native{}}

// LibraryNames returns the names of the client libraries that every build has.
func LibraryNames() []string {
	var names []string
	for _, library := range libraries {
		names = append(names, library.Name())
	}
	return names
}

// FindLibraries returns the client libraries with the given names.
func FindLibraries(names []string) ([]Library, error) {
	var found []Library
	for _, name := range names {
		i := slices.Index(LibraryNames(), name)
		if i < 0 {
			return nil, fmt.Errorf("unknown client library %q, want one of %v", name, LibraryNames())
		}
		found = append(found, libraries[i])
	}
	return found, nil
}

// Producer writes with a client library.
type Producer interface {
	// Produce does not wait for the acknowledgement. It calls done once, on any goroutine.
	Produce(partition int32, value []byte, done func(offset int64, err error))
	// Flush waits until all records are answered, or ctx ends.
	Flush(ctx context.Context) error
	// Close abandons records without an answer.
	Close()
}

// Reader reads all partitions of a topic from their start with a client library.
type Reader interface {
	// Poll waits for records, and passes each record to the given function. The records of a partition come in the order of their offsets.
	Poll(ctx context.Context, each func(partition int32, offset int64, value []byte)) error
	Close()
}

// StartLoad starts the clients of a run that began at the given time. The times in History are durations since then. The caller
// must call Stop.
func StartLoad(ctx context.Context, cfg LoadConfig, begun time.Time) (*Load, error) {
	if cfg.Content == "" {
		cfg.Content = history.Log
	}
	l := &Load{cfg: cfg, begun: begun, History: &history.History{Recorder: cfg.Recorder}}
	cfg.Recorder.Topic(l.now(), cfg.Topic, cfg.Partitions, cfg.Content)
	l.writing, l.cease = context.WithCancel(ctx)
	l.reading, l.stopRead = context.WithCancel(ctx)
	for _, library := range cfg.Libraries {
		if err := l.start(library); err != nil {
			l.close()
			return nil, fmt.Errorf("start %s: %w", library.Name(), err)
		}
	}
	return l, nil
}

func (l *Load) start(library Library) error {
	p, err := library.NewProducer(&l.cfg)
	if err != nil {
		return err
	}
	l.producers = append(l.producers, p)
	var writers []*history.Writer
	for partition := range l.cfg.Partitions {
		writers = append(writers, l.History.NewWriter(library.Name(), history.Place{Topic: l.cfg.Topic, Partition: partition}))
	}
	l.writers.Go(func() { l.offer(p, writers) })
	if !l.cfg.Tail {
		return nil
	}
	r, err := library.NewReader(&l.cfg)
	if r == nil || err != nil {
		return err
	}
	t := newTail(library.Name()+" during the run", &l.cfg, r, l.begun, false)
	l.readers.Go(func() { t.follow(l.reading) })
	return nil
}

// now returns the time since the start of the run.
func (l *Load) now() time.Duration { return time.Since(l.begun) }

// offer sends records to all partitions in turn.
func (l *Load) offer(p Producer, writers []*history.Writer) {
	offerAt(l.writing, l.cfg.Rate, func(i int) {
		w := writers[i%len(writers)]
		number := w.Sending(l.now())
		p.Produce(w.Place.Partition, history.Value(w.ID, number, l.cfg.Size), func(offset int64, err error) {
			if err != nil {
				w.Fail(number, outcomeOf(err), err, l.now())
				return
			}
			w.Acknowledge(number, offset, l.now())
		})
	})
}

// If a timer is late by more than suspendedAfter, this process was suspended.
const suspendedAfter = time.Second

// offerAt calls send with 0, 1, 2, ... at fixed times until ctx ends. If send blocks, offerAt makes the missed
// calls as soon as send returns. But if this process was suspended for a minute, all later calls are a minute later.
// Otherwise all missed records would be sent at once, and would overload the brokers.
func offerAt(ctx context.Context, perSecond int, send func(i int)) {
	interval := time.Second / time.Duration(perSecond)
	start := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for i := 0; ; i++ {
		if wait := time.Until(start.Add(time.Duration(i) * interval)); wait > 0 {
			timer.Reset(wait)
			asleep := time.Now()
			select {
			case <-timer.C:
			case <-ctx.Done():
				return
			}
			if late := time.Since(asleep) - wait; late > suspendedAfter {
				start = start.Add(late)
			}
		}
		if ctx.Err() != nil {
			return
		}
		send(i)
	}
}

// outcomeOf returns the outcome of a record for which the client reported an error. A record counts as refused only if no broker can
// have written it. After any other error, one of the attempts may have succeeded.
func outcomeOf(err error) history.Outcome {
	for _, refusal := range []wire.ErrorCode{wire.MessageTooLarge, wire.InvalidRecord} {
		if errors.Is(err, refusal) {
			return history.Refused
		}
	}
	return history.Unknown
}

// AwaitAcknowledged waits until each writer has got an acknowledgement after a given time. The argument "begin" is this
// time, counted from the start of the run. If the list of partitions is not nil, only the writers of these partitions count.
// AwaitAcknowledged returns an error if it has to wait longer than the given limit.
func (l *Load) AwaitAcknowledged(ctx context.Context, partitions []int32, begin, limit time.Duration) error {
	behind := func(w *history.Writer) bool {
		return (partitions == nil || slices.Contains(partitions, w.Place.Partition)) && w.LastAcknowledged() <= begin
	}
	for begun := l.now(); ; {
		i := slices.IndexFunc(l.History.Writers, behind)
		if i < 0 {
			return nil
		}
		if l.now()-begun >= limit {
			w := l.History.Writers[i]
			return fmt.Errorf("client %s has got no acknowledgement from %s for %s", w.Client, w.Place, l.now()-w.LastAcknowledged())
		}
		if err := testbed.Sleep(ctx, observeEvery/4); err != nil {
			return err
		}
	}
}

// Stop stops offering records, waits until all are answered or ctx ends, and stops the readers. Records without an answer keep the outcome
// Unknown.
func (l *Load) Stop(ctx context.Context) error {
	l.cease()
	l.writers.Wait()
	var errs []error
	for _, p := range l.producers {
		errs = append(errs, p.Flush(ctx))
	}
	l.close()
	return errors.Join(errs...)
}

func (l *Load) close() {
	l.cease()
	l.stopRead()
	for _, p := range l.producers {
		p.Close()
	}
	l.writers.Wait()
	l.readers.Wait()
}

// tail reads all partitions with one library.
type tail struct {
	begun  time.Time
	reader Reader
	read   []*history.Reader // by partition
	next   []int64           // offset after the last record that was read, by partition
	count  int64             // number of records
}

func newTail(name string, cfg *LoadConfig, r Reader, begun time.Time, final bool) *tail {
	t := &tail{begun: begun, reader: r, next: make([]int64, cfg.Partitions)}
	for partition := range cfg.Partitions {
		t.read = append(t.read, cfg.Recorder.NewReader(time.Since(begun), history.Reading{
			Client: name, Place: history.Place{Topic: cfg.Topic, Partition: partition}, Final: final,
		}))
	}
	return t
}

// follow reads until ctx ends. It retries after errors, which are frequent during faults. If a reader gets stuck, the readers that start
// after the run still get all records.
func (t *tail) follow(ctx context.Context) {
	defer t.reader.Close()
	for ctx.Err() == nil {
		if err := t.poll(ctx); err != nil && ctx.Err() == nil {
			_ = testbed.Sleep(ctx, 50*time.Millisecond)
		}
	}
}

func (t *tail) poll(ctx context.Context) error {
	err := t.reader.Poll(ctx, func(partition int32, offset int64, value []byte) {
		t.read[partition].Read(time.Since(t.begun), offset, value)
		t.next[partition] = offset + 1
		t.count++
	})
	for _, r := range t.read {
		r.Flush(time.Since(t.begun))
	}
	return err
}
