//go:build synctests

package virtual_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire/client"
)

// load has the clients of a scenario, and what they have written and read.
type load struct {
	*virtual.World
	features

	began    time.Time
	book     *schemaBook
	progress progress
	file     bytes.Buffer // of the recorder
	recorder *history.Recorder
	judged   history.History
	unjudged history.History // writers of the topics without a history.Content

	writing, reading         context.Context
	stopWriting, stopReading context.CancelFunc
	writers, readers         sync.WaitGroup

	mu          sync.Mutex
	addresses   []string // of the present brokers
	turn        int      // selects one of the addresses
	hurryUntil  time.Time
	asleepUntil time.Time
	consumed    map[string]records       // by group
	committed   map[history.Place]int64  // highest acknowledged commit of consumerGroup
	shareStart  map[history.Place]int64  // start offsets of shareGroup
	erased      map[string]time.Duration // acknowledgement of the tombstone, by key
	backups     []backup

	next sync.Map // by the name of a consumer, the position that it reads next
}

// backup is a finished backup.
type backup struct {
	id      string
	ordered time.Duration
}

// beat is the usual time between two steps of a client.
const beat = 700 * time.Millisecond

func newLoad(w *virtual.World, f features, brokers []*virtual.Broker) *load {
	l := &load{
		World: w, features: f, began: time.Now(), addresses: virtual.Addresses(brokers),
		consumed: map[string]records{}, committed: map[history.Place]int64{}, shareStart: map[history.Place]int64{},
		erased: map[string]time.Duration{}, book: &schemaBook{entries: schemas{}},
	}
	l.recorder = history.NewRecorder(&l.file, history.NewHeader(0, 0))
	l.judged.Recorder = l.recorder
	l.writing, l.stopWriting = context.WithCancel(context.Background())
	l.reading, l.stopReading = context.WithCancel(context.Background())
	return l
}

func (l *load) start() {
	for _, t := range l.topics() {
		if t.content != "" {
			l.recorder.Topic(0, t.name, t.partitions, t.content)
		}
		if t.content != history.Transfers {
			l.startProducer(t)
		}
		if t.content == history.Log || t.content == history.Transfers {
			l.startConsumer(t)
		}
	}
	if l.Transactions {
		l.startTransactions()
	}
	if l.Groups {
		l.startGroup()
	}
	if l.Shares {
		l.startShareGroup()
	}
	if l.Compaction {
		l.startEraser()
	}
	if l.Registry {
		l.startRegistrars()
	}
	if l.Backups {
		l.startBackups()
	}
}

func (l *load) stop() {
	l.stopWriting()
	l.stopReading()
	l.writers.Wait()
	l.readers.Wait()
}

func (l *load) now() time.Duration { return time.Since(l.began) }

func (l *load) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// hurry makes the clients work almost without a rest, and returns in the middle of that. So the next fault hits requests on their
// way, while the time between faults costs little.
func (l *load) hurry() {
	l.locked(func() { l.hurryUntil = time.Now().Add(beat + 200*time.Millisecond) })
	time.Sleep(beat)
}

// sleep lets a long time pass in which the clients try nothing.
func (l *load) sleep(d time.Duration) {
	l.locked(func() { l.asleepUntil = time.Now().Add(d) })
	time.Sleep(d)
}

// rest is the pause between two steps of a client. It returns false once ctx has ended.
func (l *load) rest(ctx context.Context) bool {
	pause := beat
	l.locked(func() {
		if time.Now().Before(l.hurryUntil) {
			pause = 25 * time.Millisecond
		}
	})
	time.Sleep(l.unlessAsleep(pause))
	return ctx.Err() == nil
}

func (l *load) unlessAsleep(pause time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(pause, time.Until(l.asleepUntil))
}

// bootstrap is a name for all present brokers, as in DNS. So a client finds the cluster after the brokers that it knew are gone.
const bootstrap = "bootstrap:9092"

func (l *load) dial(ctx context.Context, network, address string) (net.Conn, error) {
	time.Sleep(l.unlessAsleep(0))
	if address != bootstrap {
		return l.Dial(ctx, network, address)
	}
	var first, second string
	l.locked(func() {
		first, second = l.addresses[l.turn%len(l.addresses)], l.addresses[(l.turn+1)%len(l.addresses)]
		l.turn++
	})
	if conn, err := l.Dial(ctx, network, first); err == nil {
		return conn, nil
	}
	return l.Dial(ctx, network, second) // as net.Dial does for a name with several addresses
}

// options returns the options of a client of franz-go. Its time-outs are short, so that progressLimit needs no allowance for them.
func (l *load) options(further ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.Dialer(l.dial), kgo.DisableClientMetrics(), kgo.MetadataMinAge(500 * time.Millisecond),
		kgo.RequestTimeoutOverhead(3 * time.Second), kgo.ProduceRequestTimeout(3 * time.Second), kgo.FetchMaxWait(2 * time.Second),
		kgo.RetryBackoffFn(func(tries int) time.Duration {
			return l.unlessAsleep(time.Duration(min(tries, 5)) * 200 * time.Millisecond)
		}),
		kgo.SessionTimeout(10 * time.Second), kgo.RebalanceTimeout(5 * time.Second), kgo.HeartbeatInterval(2 * time.Second),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2000), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, further...)
}

func (l *load) newClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(l.options(options...)...)
	if err != nil {
		panic(err) // the options are wrong
	}
	return c
}

// report logs the error of a client, and returns whether there is one.
func (l *load) report(client string, err error) bool {
	if err != nil && !errors.Is(err, context.Canceled) {
		l.Log.Logger().Info("client has an error", "client", client, "err", err)
	}
	return err != nil
}

// startProducer starts an idempotent producer. It writes to the partitions in turn, or to the keys of a compacted topic.
func (l *load) startProducer(t topic) {
	h := &l.judged
	if t.content == "" {
		h = &l.unjudged
	}
	var writers []*history.Writer
	advanced := map[int32]func(){}
	for _, place := range t.places() {
		advanced[place.Partition] = l.progress.add("the producer of "+place.String(), t.replicas)
		if t.content != history.Latest {
			writers = append(writers, h.NewWriter("producer", place))
		}
	}
	for key := 0; t.content == history.Latest && key < 40; key++ {
		writers = append(writers, h.NewKeyWriter("producer", t.name, fmt.Sprint("key-", key)))
	}
	l.writers.Go(func() {
		c := l.newClient()
		defer c.Close()
		for i := 0; l.rest(l.writing); i++ {
			w := writers[i%len(writers)]
			number := w.Sending(l.now())
			r := &kgo.Record{Topic: t.name, Partition: max(w.Place.Partition, 0), Key: []byte(w.Key), Value: history.Value(w.ID, number, 0)}
			c.Produce(context.Background(), r, func(r *kgo.Record, err error) {
				if l.report("producer of "+t.name, err) {
					w.Fail(number, history.Unknown, err, l.now())
					return
				}
				w.AcknowledgeIn(r.Partition, number, r.Offset, l.now())
				advanced[r.Partition]()
			})
		}
		l.report("producer of "+t.name, c.Flush(within(time.Minute)))
	})
}

func consumerOf(place history.Place) string { return "the consumer of " + place.String() }

// startConsumer starts a consumer that follows the end of a topic.
func (l *load) startConsumer(t topic) {
	readers, advanced := map[int32]*history.Reader{}, map[int32]func(){}
	for _, place := range t.places() {
		readers[place.Partition] = l.recorder.NewReader(l.now(), history.Reading{Client: "consumer", Place: place})
		advanced[place.Partition] = l.progress.add(consumerOf(place), t.replicas)
	}
	l.readers.Go(func() {
		c := l.newClient(kgo.ConsumeTopics(t.name))
		defer c.Close()
		for l.rest(l.reading) {
			fetches := c.PollFetches(l.reading)
			l.report("consumer of "+t.name, fetches.Err())
			for r := range fetches.RecordsAll() {
				readers[r.Partition].Read(l.now(), r.Offset, r.Value)
				readers[r.Partition].Flush(l.now())
				l.next.Store(consumerOf(placeOf(r)), position{placeOf(r), r.Offset + 1})
				advanced[r.Partition]()
			}
		}
	})
}

// erasedPrefix begins the keys and values of the eraser.
const erasedPrefix = "erased-"

// startEraser writes keys to the compacted topic, and erases each a while later.
func (l *load) startEraser() {
	l.writers.Go(func() {
		c := l.newClient()
		defer c.Close()
		for i := 0; l.rest(l.writing); i++ {
			l.rest(l.writing) // since each step writes two records
			key, old := fmt.Append(nil, erasedPrefix, i+10), fmt.Append(nil, erasedPrefix, i)
			sent := c.ProduceSync(l.writing, &kgo.Record{Topic: keysTopic, Key: key, Value: key}, &kgo.Record{Topic: keysTopic, Key: old})
			if !l.report("eraser", sent.FirstErr()) {
				l.locked(func() { l.erased[string(old)] = l.now() })
			}
		}
	})
}

func (l *load) startBackups() {
	admin, err := client.NewWith(client.Config{Addrs: []string{bootstrap}, Dial: l.dial})
	if err != nil {
		l.T.Fatal(err)
	}
	l.CloseAtEnd(admin)
	l.writers.Go(func() {
		for i := 1; l.rest(l.writing); i++ {
			if i%30 == 0 {
				l.report("backup", l.backUp(l.writing, admin, client.NewBackup{}))
			}
		}
	})
}

func (l *load) backUp(ctx context.Context, admin *client.Client, order client.NewBackup) error {
	ordered := l.now()
	number, err := admin.BeginBackup(ctx, order)
	if err != nil {
		return err
	}
	made, err := admin.AwaitBackup(ctx, number, func(client.RunningBackup) {})
	if err == nil {
		l.locked(func() { l.backups = append(l.backups, backup{made.ID, ordered}) })
	}
	return err
}
