package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// keys is a workload: idempotent producers write records with keys, and the client libraries choose the partitions. The records
// of each key must stay in their order. If the topic is compacted, the last record of each key must survive, and no older one may come
// back.
type keys struct {
	*scene
	name      string // of the workload
	cfg       LoadConfig
	history   *history.History
	working   context.Context
	cease     context.CancelFunc
	tasks     sync.WaitGroup
	producers []keyProducer
	compacted chan struct{} // closed once a reader has noticed that compaction removed records
}

const (
	workloadKeys       = "keys"
	workloadCompaction = "compaction"
	keysTopic          = "chaos-keys"
	keyPartitions      = 3
	keysOfClient       = 20
	keyRate            = 40 // records per second of each client library
	passEvery          = 3 * time.Second
	compactWithin      = 60 * time.Second // limits the wait for the first compaction at the end of the run
)

func startKeys(ctx context.Context, s *scene) (activity, error) {
	return newKeys(ctx, s, workloadKeys, keysTopic, history.Log, nil)
}

// compactionSettings let the cleaner begin soon. The cleaner leaves out the newest segment of a log. With this compaction lag, a new segment begins
// every two seconds.
var compactionSettings = map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "max.compaction.lag.ms": "2000"}

func startCompaction(ctx context.Context, s *scene) (activity, error) {
	k, err := newKeys(ctx, s, workloadCompaction, "chaos-latest", history.Latest, compactionSettings)
	if err == nil {
		k.tasks.Go(k.readRepeatedly)
	}
	return k, err
}

func newKeys(ctx context.Context, s *scene, name, topic string, content history.Content, configs map[string]string) (*keys, error) {
	if err := createTopic(ctx, s.addresses, topic, keyPartitions, s.replicas, configs); err != nil {
		return nil, err
	}
	k := &keys{scene: s, name: name, history: &history.History{Recorder: s.rec}, compacted: make(chan struct{})}
	k.cfg = LoadConfig{Addresses: s.addresses, Topic: topic, Partitions: keyPartitions, Libraries: s.main.Libraries, Recorder: s.rec}
	s.rec.Topic(s.now(), topic, keyPartitions, content)
	k.working, k.cease = context.WithCancel(ctx)
	for _, library := range k.cfg.Libraries {
		p, err := newKeyProducer(library, &k.cfg)
		if err != nil {
			k.close()
			return nil, err
		}
		if p == nil {
			continue
		}
		k.producers = append(k.producers, p)
		var writers []*history.Writer
		for i := range keysOfClient {
			writers = append(writers, k.history.NewKeyWriter(library.Name(), topic, fmt.Sprintf("%s-%d", library.Name(), i)))
		}
		k.tasks.Go(func() { offerAt(k.working, keyRate, func(i int) { k.write(p, writers[i%len(writers)]) }) })
	}
	return k, nil
}

func (k *keys) write(p keyProducer, w *history.Writer) {
	number := w.Sending(k.now())
	p.produce(w.Key, history.Value(w.ID, number, 0), func(partition int32, offset int64, err error) {
		if err != nil {
			w.Fail(number, outcomeOf(err), err, k.now())
			return
		}
		w.AcknowledgeIn(partition, number, offset, k.now())
	})
}

// readRepeatedly reads the whole topic again and again, because an old value could be visible only for a while.
func (k *keys) readRepeatedly() {
	var once sync.Once
	for i := 0; testbed.Sleep(k.working, passEvery) == nil; i++ {
		ctx, cancel := testbed.Within(k.working, readWithin)
		// A fault can interrupt a pass, so an error is no failure. Only a pass that reaches the end must have the last
		// record of each key.
		missing, err := readOnce(ctx, &k.cfg, k.cfg.Libraries[i%len(k.cfg.Libraries)], k.begun, fmt.Sprintf("pass %d", i+1), false)
		cancel()
		if err == nil && missing > 0 {
			once.Do(func() { close(k.compacted) })
		}
	}
}

// awaitCompaction keeps the workload running until compaction has removed records, but at most for compactWithin. Without this wait,
// a short run could end before the first compaction.
func (k *keys) awaitCompaction(ctx context.Context) {
	ctx, cancel := testbed.Within(ctx, compactWithin)
	defer cancel()
	select {
	case <-k.compacted:
	case <-ctx.Done():
	}
}

func (k *keys) topic() string { return k.cfg.Topic }

func (k *keys) killed() {}

func (k *keys) finish(ctx context.Context) error {
	if k.name == workloadCompaction {
		k.awaitCompaction(ctx)
	}
	ctx, cancel := testbed.Within(ctx, readWithin)
	defer cancel()
	k.cease()
	k.tasks.Wait()
	var errs []error
	for _, p := range k.producers {
		errs = append(errs, p.Flush(ctx))
	}
	_, done, _ := k.history.Counts()
	text := "acknowledged records with keys"
	for _, library := range k.cfg.Libraries {
		missing, err := readOnce(ctx, &k.cfg, library, k.begun, "the end", true)
		errs = append(errs, err)
		if k.name == workloadCompaction {
			done, text = missing, "records that compaction has removed"
		}
	}
	k.rec.Work(k.now(), k.name, done, text)
	return errors.Join(errs...)
}

func (k *keys) close() {
	k.cease()
	k.tasks.Wait()
	for _, p := range k.producers {
		p.Close()
	}
}
