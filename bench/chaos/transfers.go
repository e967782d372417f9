package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// Transfers is a program that runs during the faults. It turns orders into transfers between accounts, exactly once:
//
//	writers --> topic orders --> group of workers --one transaction for each poll--> topic accounts --> read_committed reader
//
// Tellers are further producers. They write transfers without orders, in many short transactions. Workers and tellers abort some
// transactions. They also die in the middle of a transaction: at random, and when all brokers are killed. A successor with the same
// transactional id then fences the dead worker or teller.
type Transfers struct {
	*scene
	placed *Load          // the writers of the orders
	during *accountReader // reads during the run

	working context.Context
	cease   context.CancelFunc
	workers sync.WaitGroup
	reading context.Context
	stop    context.CancelFunc
	reader  sync.WaitGroup
	alive   atomic.Pointer[lifetime]
	calm    atomic.Bool // set after the last fault

	ending                   atomic.Int64 // number of workers and tellers that are committing or aborting a transaction
	Committed, Aborted, Died atomic.Int64 // numbers of transactions; Died counts those during which a worker or teller died
}

// lifetime is the time between two calls of killed. Its context ends when all workers and tellers die.
type lifetime struct {
	context.Context
	die context.CancelFunc
}

const (
	ordersTopic       = "chaos-orders"
	accountsTopic     = "chaos-accounts"
	tellersTopic      = "chaos-tellers" // no real topic: the history file lists the transfers of tellers under this name
	transferGroup     = "chaos-bank"
	transferWorkers   = 3 // number of workers, and of tellers; each has its own transactional id
	accountPartitions = 3
	tellerPause       = 20 * time.Millisecond
	// transactionTimeout ends the transaction of a worker that died. The successor of the worker usually ends this transaction
	// earlier.
	transactionTimeout = 10 * time.Second
)

// errNoTransactions is returned for brokers without transactions, such as those of an old version of Troupe. A cluster that
// is upgraded from such a version has transactions only at the end of the upgrade.
var errNoTransactions = errors.New("the brokers have no transactions")

func checkTransactions(ctx context.Context, addresses []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		return err
	}
	defer client.Close()
	answer, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(answer.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(kmsg.AddPartitionsToTxn) }) {
		return errNoTransactions
	}
	return nil
}

// startTransfers creates the topics, and starts the program.
func startTransfers(ctx context.Context, s *scene) (activity, error) {
	if err := checkTransactions(ctx, s.addresses); err != nil {
		return nil, err
	}
	t := &Transfers{scene: s}
	for _, name := range []string{ordersTopic, accountsTopic} {
		if err := CreateTopic(ctx, s.addresses, name, accountPartitions, s.replicas, ""); err != nil {
			return nil, err
		}
	}
	s.rec.Topic(s.now(), accountsTopic, accountPartitions, history.Transfers)
	s.rec.Topic(s.now(), tellersTopic, transferWorkers, history.Orders)
	var err error
	if t.during, err = newAccountReader("reader during the run", s, false); err != nil {
		return nil, err
	}
	t.placed, err = StartLoad(ctx, LoadConfig{
		Addresses: s.addresses, Topic: ordersTopic, Partitions: accountPartitions, Libraries: []Library{Kafka{}}, Rate: s.orders,
		Recorder: s.rec, Content: history.Orders,
	}, s.begun)
	if err != nil {
		t.during.client.Close()
		return nil, err
	}
	t.working, t.cease = context.WithCancel(ctx)
	t.reading, t.stop = context.WithCancel(ctx)
	t.restart()
	t.reader.Go(func() {
		defer t.during.client.Close()
		for t.reading.Err() == nil {
			t.during.poll(t.reading)
		}
	})
	for i := range transferWorkers {
		worker, teller := rand.New(rand.NewPCG(s.seed, uint64(2+2*i))), rand.New(rand.NewPCG(s.seed, uint64(3+2*i)))
		t.workers.Go(func() { t.work(fmt.Sprintf("%s-%d", transferGroup, i), worker) })
		counter := t.placed.History.NewWriter("teller", history.Place{Topic: tellersTopic, Partition: int32(i)})
		t.workers.Go(func() { t.tell(fmt.Sprintf("chaos-teller-%d", i), counter, teller) })
	}
	return t, nil
}

func (t *Transfers) topic() string { return accountsTopic }

// killed lets all workers and tellers die, as in a power cut of the whole data center. So no client repeats a commit that
// got no answer.
func (t *Transfers) killed() {
	dead := t.alive.Load()
	t.restart()
	dead.die()
}

// committing reports whether a worker or teller is committing or aborting its transaction.
func (t *Transfers) committing() bool { return t.ending.Load() > 0 }

func (t *Transfers) restart() {
	alive, die := context.WithCancel(context.Background())
	t.alive.Store(&lifetime{alive, die})
}

// work runs workers with one transactional id, one after the other. Each one dies after a while.
func (t *Transfers) work(id string, random *rand.Rand) {
	for t.working.Err() == nil {
		alive := t.alive.Load()
		session, err := kgo.NewGroupTransactSession(
			kgo.SeedBrokers(t.addresses...), kgo.MetadataMinAge(metadataMinAge),
			kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout),
			kgo.ConsumerGroup(transferGroup), kgo.ConsumeTopics(ordersTopic), kgo.SessionTimeout(6*time.Second),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		)
		if err != nil {
			panic("chaos: franz-go rejects its options: " + err.Error())
		}
		for polls := 10 + random.IntN(30); (polls > 0 || t.calm.Load()) && t.working.Err() == nil; polls-- {
			if err := t.transfer(alive, session, random, polls == 1 && !t.calm.Load()); err != nil {
				break // the worker aborted, was fenced, or lost its broker: the next worker begins with a new client
			}
		}
		session.Close()
	}
}

// transfer turns the orders of one poll into transfers, in one transaction. If the parameter "dies" is true, the worker dies with an open
// transaction, or before it gets the answer to its commit.
func (t *Transfers) transfer(alive context.Context, session *kgo.GroupTransactSession, random *rand.Rand, dies bool) error {
	ctx, cancel := context.WithTimeout(t.working, time.Second)
	most := 30
	if t.calm.Load() {
		most = 1000 // so that the workers soon have processed all orders, also on a busy machine
	}
	fetches := session.PollRecords(ctx, most)
	cancel()
	if fetches.NumRecords() == 0 {
		return nil
	}
	if err := session.Begin(); err != nil {
		return err
	}
	failure := kgo.AbortingFirstErrPromise(session.Client())
	fetches.EachRecord(func(r *kgo.Record) {
		for _, credit := range []bool{false, true} {
			entry := &kgo.Record{Topic: accountsTopic, Partition: random.Int32N(accountPartitions), Value: history.EntryValue(r.Value, credit)}
			session.Produce(context.Background(), entry, failure.Promise())
		}
	})
	patience := readWithin
	if dies {
		t.Died.Add(1)
		if random.IntN(2) == 0 {
			return session.Client().Flush(t.working)
		}
		patience = time.Duration(random.IntN(300)) * time.Millisecond
	}
	ending, cancel := context.WithTimeout(alive, patience)
	defer cancel()
	commits := failure.Err() == nil && (random.IntN(10) > 0 || t.calm.Load())
	if !commits {
		// This adds offsets to a transaction that is aborted next, to test that the broker discards them. If the broker kept
		// the offsets, the next worker would skip the orders.
		_ = commitOffsets(ending, session.Client(), fetches)
	}
	t.ending.Add(1)
	committed, err := session.End(ending, kgo.TransactionEndTry(commits))
	t.ending.Add(-1)
	switch {
	case committed:
		t.Committed.Add(1)
	case err == nil:
		t.Aborted.Add(1)
		return errAborted
	}
	return err
}

// commitOffsets adds the offsets of all records of a poll to the open transaction. franz-go itself adds offsets only when it
// commits the transaction.
func commitOffsets(ctx context.Context, client *kgo.Client, fetches kgo.Fetches) error {
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.Group = client.OptValue(kgo.TransactionalID).(string), transferGroup
	var err error
	if q.ProducerID, q.ProducerEpoch, err = client.ProducerID(ctx); err != nil {
		return err
	}
	q.MemberID, q.Generation = client.GroupMetadata()
	fetches.EachTopic(func(t kgo.FetchTopic) {
		topic := kmsg.NewTxnOffsetCommitRequestTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		t.EachPartition(func(p kgo.FetchPartition) {
			if n := len(p.Records); n > 0 {
				partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
				partition.Partition, partition.Offset = p.Partition, p.Records[n-1].Offset+1
				topic.Partitions = append(topic.Partitions, partition)
			}
		})
		q.Topics = append(q.Topics, topic)
	})
	_, err = q.RequestWith(ctx, client)
	return err
}

// tell runs tellers with one transactional id, one after the other.
func (t *Transfers) tell(id string, counter *history.Writer, random *rand.Rand) {
	for t.working.Err() == nil {
		alive := t.alive.Load()
		client, err := kgo.NewClient(
			kgo.SeedBrokers(t.addresses...), kgo.MetadataMinAge(metadataMinAge), kgo.TransactionalID(id),
			kgo.TransactionTimeout(transactionTimeout), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		)
		if err != nil {
			panic("chaos: franz-go rejects its options: " + err.Error())
		}
		for transactions := 10 + random.IntN(40); (transactions > 0 || t.calm.Load()) && t.working.Err() == nil; transactions-- {
			if err := t.tellOnce(alive, client, counter, random, transactions == 1 && !t.calm.Load()); err != nil {
				break
			}
			_ = testbed.Sleep(t.working, tellerPause)
		}
		client.Close()
	}
}

// tellOnce writes one transfer in a transaction of its own. If the answer to the commit is late, the teller dies
// instead of repeating the commit. Its successor aborts the transaction, unless the log of the coordinator already has
// the decision to commit.
func (t *Transfers) tellOnce(alive context.Context, client *kgo.Client, counter *history.Writer, random *rand.Rand, dies bool) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	number := counter.Sending(t.now())
	failure := kgo.AbortingFirstErrPromise(client)
	for _, credit := range []bool{false, true} {
		value := history.EntryValue(history.Value(counter.ID, number, 0), credit)
		client.Produce(context.Background(), &kgo.Record{Topic: accountsTopic, Partition: random.Int32N(accountPartitions), Value: value}, failure.Promise())
	}
	commits, patience := failure.Err() == nil && random.IntN(10) > 0, time.Duration(500+random.IntN(500))*time.Millisecond
	switch {
	case dies:
		patience = time.Duration(random.IntN(100)) * time.Millisecond
	case t.calm.Load():
		patience = readWithin // the last teller has no successor that would abort its transaction
	}
	ctx, cancel := context.WithTimeout(alive, patience)
	defer cancel()
	t.ending.Add(1)
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(commits))
	t.ending.Add(-1)
	switch {
	case err != nil:
		t.Died.Add(1)
		counter.Fail(number, history.Unknown, err, t.now())
	case commits:
		t.Committed.Add(1)
		counter.Acknowledge(number, number, t.now())
	default:
		t.Aborted.Add(1)
		counter.Fail(number, history.Aborted, errAborted, t.now())
	}
	return err
}

var errAborted = errors.New("the transaction was aborted")

// finish waits until the workers have processed all orders, and then reads accountsTopic. From now on, no worker or
// teller dies, and no worker aborts on purpose. After a death or an abort, a new worker would join the group. The others
// would have to rejoin the group and abort their transactions, so that the orders would take longer.
func (t *Transfers) finish(ctx context.Context) error {
	t.calm.Store(true)
	// Each step has a time limit of its own, so that a slow step does not prevent the next ones.
	within := func(wait func(context.Context) error) error {
		ctx, cancel := testbed.Within(ctx, readWithin)
		defer cancel()
		return wait(ctx)
	}
	var errs []error
	if err := within(t.placed.Stop); err != nil {
		errs = append(errs, fmt.Errorf("some orders have no answer: %w", err))
	}
	if err := within(func(ctx context.Context) error { return awaitCommitted(ctx, &t.placed.cfg, transferGroup) }); err != nil {
		// With a problem for this topic, the check counts the remaining orders as unprocessed instead of lost.
		t.rec.Problem(t.now(), history.Place{Topic: ordersTopic, Partition: -1}.String(), err.Error())
	}
	t.cease()
	if err := within(t.awaitWorkers); err != nil {
		return errors.Join(append(errs, err)...)
	}
	after, err := newAccountReader("reader at the end", t.scene, true)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	defer after.client.Close()
	var ends []int64
	err = within(func(ctx context.Context) (err error) {
		ends, err = endOffsets(ctx, t.accounts())
		for err == nil && !after.reached(ends) {
			after.poll(ctx)
			err = ctx.Err()
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("the partitions of the accounts end at %d, but a read_committed reader reads only up to %d: %w",
			ends, after.next, err)
		return errors.Join(append(errs, err)...)
	}
	for partition, end := range ends {
		after.read[partition].End(t.now(), end)
	}
	t.stop()
	t.reader.Wait()
	return errors.Join(errs...)
}

// awaitWorkers waits until all workers and tellers have ended. A worker never ends if one of its records gets no
// answer. Then awaitWorkers returns an error once ctx ends.
func (t *Transfers) awaitWorkers(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		t.workers.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return errors.New("a transactional producer still waits for an answer")
	}
}

func (t *Transfers) close() {
	t.cease()
	t.stop()
	t.alive.Load().die()
	t.placed.close()
	t.reader.Wait()
}

// accounts returns the configuration with which a client reads accountsTopic.
func (s *scene) accounts() *LoadConfig {
	return &LoadConfig{Addresses: s.addresses, Topic: accountsTopic, Partitions: accountPartitions}
}

// accountReader reads committed entries. It also gets the markers of transactions, to know how far it has read.
type accountReader struct {
	*scene
	client *kgo.Client
	read   []*history.Reader // by partition
	next   []int64           // offset after the last record or marker, by partition
}

func newAccountReader(name string, s *scene, final bool) (*accountReader, error) {
	r := &accountReader{scene: s, next: make([]int64, accountPartitions)}
	for partition := range int32(accountPartitions) {
		r.read = append(r.read, s.rec.NewReader(s.now(), history.Reading{
			Client: name, Place: history.Place{Topic: accountsTopic, Partition: partition}, Final: final,
		}))
	}
	var err error
	r.client, err = kgo.NewClient(append(readerOptions(s.accounts()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())...)
	return r, err
}

// poll waits for entries. Errors are frequent during faults: the next poll continues.
func (r *accountReader) poll(ctx context.Context) {
	fetches := r.client.PollFetches(ctx)
	fetches.EachRecord(func(record *kgo.Record) {
		r.next[record.Partition] = record.Offset + 1
		if !record.Attrs.IsControl() {
			r.read[record.Partition].Read(r.now(), record.Offset, record.Value)
		}
	})
	for _, one := range r.read {
		one.Flush(r.now())
	}
	if fetches.NumRecords() == 0 {
		_ = testbed.Sleep(ctx, 10*time.Millisecond)
	}
}

// reached returns whether the reader has read everything below the given ends.
func (r *accountReader) reached(ends []int64) bool {
	for partition, end := range ends {
		if r.next[partition] < end {
			return false
		}
	}
	return true
}
