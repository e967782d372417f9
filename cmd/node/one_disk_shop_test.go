package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// shop is a virtual cluster with the clients and the data of TestOneDamagedDiskNeverOverrulesIntactReplicas. Every topic has
// one partition:
//
//	orders   several segments, each with committed and aborted transactions; several leader epochs; a moved log start
//	prices   compacted
//	late     created after the last copy of the disk was taken
type shop struct {
	*virtual.Cluster
	shopLedger

	client       *client.Client
	producer     *client.Producer
	transactions *client.TransactionalProducer
}

// shopLedger is what the cluster has acknowledged.
type shopLedger struct {
	committed   map[string][]client.Record // by topic; records of transactions have the offset -1
	logStart    client.Offset              // of orders
	groupOffset client.Offset              // of the group "billing" in orders
	serial      int                        // number of the last record
}

func (l shopLedger) clone() shopLedger {
	l.committed = maps.Clone(l.committed)
	for topic, records := range l.committed {
		l.committed[topic] = slices.Clone(records)
	}
	return l
}

var shopSettings = map[string]string{
	"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "log.cleaner.backoff.ms": "1000",
	"log.cleaner.dedupe.buffer.size": "1048576",
}

// shopFixture is a stopped shop.
type shopFixture struct {
	disks   []diskCopy
	ledger  shopLedger
	stopped time.Time
}

func newShopFixture(t *testing.T) *shopFixture {
	t.Helper()
	f := &shopFixture{}
	inVirtualCluster(t, shopSettings, func(c *virtual.Cluster) {
		s := &shop{Cluster: c, shopLedger: shopLedger{committed: map[string][]client.Record{}}}
		c.Found()
		s.reconnect()
		s.createShopTopics(1, 2, 3)
		for _, leader := range []int32{1, 2, 1} {
			s.write()
			s.lead(leader)
			time.Sleep(2 * time.Second) // for compaction and checkpoints
		}
		s.deleteOrders(1)
		s.expectCommitted("in the fixture")
		time.Sleep(2 * time.Second)
		c.StopAtOnce()
		for _, b := range c.Brokers {
			f.disks = append(f.disks, diskCopy(b.Copy(virtual.Data)))
		}
		f.ledger, f.stopped = s.shopLedger, time.Now()
	})
	if t.Failed() {
		t.FailNow()
	}
	return f
}

func (s *shop) createShopTopics(replicas ...wire.BrokerID) {
	s.createTopic("orders", map[string]string{"internal.segment.bytes": "2700", "index.interval.bytes": "200"}, replicas...)
	s.createTopic("prices", map[string]string{"internal.segment.bytes": "400", "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}, replicas...)
}

// run calls do with a stopped shop that has the state of the fixture.
func (f *shopFixture) run(t *testing.T, do func(*shop)) {
	t.Helper()
	inVirtualCluster(t, withJournal(2<<20), func(c *virtual.Cluster) {
		time.Sleep(time.Until(f.stopped))
		for i, b := range c.Brokers {
			b.Restore(virtual.Data, virtual.Files(f.disks[i]))
		}
		do(&shop{Cluster: c, shopLedger: f.ledger.clone()})
	})
}

// workUntil starts the brokers, changes all kinds of data, and then causes an outage. It returns the states of the disk of
// broker 1, which leads all partitions at the end. This work is not part of the fixture, because running brokers remember
// more about broker 1 than their disks do.
func (s *shop) workUntil(o outage) diskHistory {
	victim := s.Brokers[0]
	h := diskHistory{stopped: diskCopy(victim.Copy(virtual.Data))}
	for _, b := range s.Brokers {
		b.Start(nil)
	}
	s.Await("the undamaged brokers serve clients", s.allReady)
	s.reconnect()
	s.lead(1)
	for _, change := range []func(){
		func() {},
		func() { s.deleteOrders(8) },
		func() { s.lead(3); s.openTransaction() },
		func() { s.lead(1) },
		func() { s.createTopic("late", nil, 1, 2, 3); s.produce("late", nil) },
	} {
		time.Sleep(1100 * time.Millisecond) // checkpoints are written every second
		h.running = append(h.running, diskCopy(victim.Copy(virtual.Data)))
		change()
		s.write()
	}
	time.Sleep(1100 * time.Millisecond)
	o.stop(s.Cluster)
	h.last = diskCopy(victim.Copy(virtual.Data))
	return h
}

func (s *shop) allReady(ctx context.Context) (err error) {
	for _, b := range s.Brokers {
		err = errors.Join(err, b.Ready(ctx))
	}
	return err
}

func (s *shop) lastBroker() *virtual.Broker { return s.Brokers[min(len(s.Brokers), 3)-1] }

// reconnect replaces the clients by new ones, which begin at broker 3, or at the only broker.
func (s *shop) reconnect() {
	s.client = s.Connect(s.lastBroker())
	var err error
	if s.producer, err = s.client.NewProducer(shopProducer...); err != nil {
		s.T.Fatal(err)
	}
	s.CloseAtEnd(s.producer)
	s.transactions = s.newTransactionalProducer("checkout")
}

var shopProducer = []client.ProducerOption{client.WithLinger(0)}

func (s *shop) newTransactionalProducer(id string) *client.TransactionalProducer {
	p, err := s.client.NewTransactionalProducer(id, append(slices.Clone(shopProducer), client.WithTransactionTimeout(10*time.Minute))...)
	if err != nil {
		s.T.Fatal(err)
	}
	s.CloseAtEnd(p)
	return p
}

func (s *shop) createTopic(name string, configs map[string]string, replicas ...wire.BrokerID) {
	s.T.Helper()
	topic := wire.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{replicas}}
	for key, value := range configs {
		topic.Configs = append(topic.Configs, wire.ConfigValue{Name: key, Value: &value})
	}
	s.Await("create the topic "+name, func(ctx context.Context) error {
		if err := s.lastBroker().Ready(ctx); err != nil {
			return err
		}
		err := s.lastBroker().Node().Broker().CreateTopics(ctx, []wire.NewTopic{topic}, false)[0].Err
		if errors.Is(err, wire.TopicAlreadyExists) { // an earlier attempt has created it
			return nil
		}
		return err
	})
}

// lead makes a broker the leader of all partitions, as soon as it may lead them. It waits until the cluster is healthy.
func (s *shop) lead(leader int32) {
	s.T.Helper()
	s.Await(fmt.Sprintf("broker %d leads all partitions of a healthy cluster", leader), func(ctx context.Context) error {
		if err := s.allReady(ctx); err != nil {
			return err
		}
		topics, err := s.client.DescribeTopics(ctx)
		if err != nil {
			return err
		}
		for _, topic := range topics {
			p := topic.Partitions[0]
			if p.Leader != leader || len(p.ISR) < 3 {
				err = fmt.Errorf("%s has the leader %d and the ISR %v", topic.Name, p.Leader, p.ISR)
			}
			if first := wire.BrokerID(leader); p.Replicas[0] != leader {
				replicas := []wire.BrokerID{first, first%3 + 1, (first+1)%3 + 1}
				_, _ = s.client.Reassign(ctx, client.Reassignment{Topic: topic.Name, Replicas: replicas}) // the next call shows the result
			}
		}
		if err != nil {
			_, _ = s.client.ElectLeaders(ctx, false)
			return err
		}
		health, err := s.client.ClusterHealth(ctx)
		if err == nil && (!health.Healthy || health.MayLose < 1) {
			err = fmt.Errorf("health: %q", health.Reasons)
		}
		return err
	})
}

// newRecord returns a record with a value and a timestamp that no other record has.
func (s *shop) newRecord(topic, fate string) client.Record {
	s.serial++
	time.Sleep(time.Millisecond)
	return client.Record{Topic: topic, Offset: -1, Timestamp: time.Now(), Value: fmt.Appendf(nil, "%-100s", fmt.Sprint(fate, "-", s.serial))}
}

// produce writes a record, and checks that it gets a new offset.
func (s *shop) produce(topic string, key []byte) client.Offset {
	s.T.Helper()
	r := s.newRecord(topic, "plain")
	r.Key = key
	s.Must("produce to "+topic, func(ctx context.Context) error {
		acknowledged, err := s.producer.ProduceSync(ctx, r)
		if err == nil {
			r.Offset = acknowledged[0].Offset
		}
		return err
	})
	for _, earlier := range s.committed[topic] {
		if earlier.Offset >= r.Offset {
			s.T.Fatalf("a new record of %s got the offset %d, but the offset %d was acknowledged before", topic, r.Offset, earlier.Offset)
		}
	}
	s.committed[topic] = append(s.committed[topic], r)
	return r.Offset
}

// write adds plain records, an aborted and a committed transaction, and a group offset.
func (s *shop) write() {
	s.T.Helper()
	s.produce("orders", nil)
	s.begin(s.transactions).Abort()
	time.Sleep(50 * time.Millisecond) // for the marker, so that the segments are the same in each run
	s.produce("orders", nil)
	r := s.newRecord("orders", "committed")
	s.Must("commit a transaction", func(ctx context.Context) error {
		return s.transactions.Transact(ctx, func(t *client.Transaction) error { return t.Produce(ctx, r) })
	})
	s.committed["orders"] = append(s.committed["orders"], r)
	s.begin(s.transactions).Abort()
	time.Sleep(50 * time.Millisecond)
	s.groupOffset = s.produce("orders", nil)
	s.Must("commit a group offset", func(ctx context.Context) error {
		return s.client.CommitOffsets(ctx, "billing", client.GroupOffset{Topic: "orders", Offset: s.groupOffset})
	})
	s.produce("prices", []byte("changes"))
	s.produce("prices", fmt.Append(nil, s.serial))
}

// begin returns a transaction with one record, which is in the log.
func (s *shop) begin(p *client.TransactionalProducer) (t *client.Transaction) {
	s.T.Helper()
	r := s.newRecord("orders", "aborted")
	s.Must("begin a transaction", func(ctx context.Context) (err error) {
		if t, err = p.Begin(ctx); err != nil {
			return err
		}
		return t.Produce(ctx, r)
	})
	s.Await("the record of a transaction is in the log", func(ctx context.Context) error {
		uncommitted := client.FetchOptions{ReadUncommitted: true}
		fetched, err := s.client.Fetch(ctx, "orders", 0, s.logStart, uncommitted)
		if err == nil {
			fetched, err = s.client.Fetch(ctx, "orders", 0, fetched.HighWatermark-1, uncommitted)
		}
		if err == nil && (len(fetched.Records) == 0 || !sameRecord(fetched.Records[0], r)) {
			err = errors.New("it is not the last record")
		}
		return err
	})
	return t
}

// openTransaction begins a transaction that is still open when the disk is damaged.
func (s *shop) openTransaction() { s.begin(s.newTransactionalProducer("abandoned")) }

func (s *shop) abortOpenTransaction() {
	s.T.Helper()
	s.Must("abort the open transaction", func(ctx context.Context) error {
		aborted, err := s.client.AbortTransaction(ctx, "abandoned")
		if err == nil && !aborted {
			err = errors.New("its coordinator does not know that it is open")
		}
		return err
	})
}

// deleteOrders moves the log start of orders past the given number of committed records, and on to the next plain record.
func (s *shop) deleteOrders(records int) {
	kept := s.committed["orders"][records:]
	for kept[0].Offset < 0 {
		kept = kept[1:]
	}
	s.committed["orders"], s.logStart = kept, kept[0].Offset
	s.Must("delete records", func(ctx context.Context) error {
		_, err := s.client.DeleteRecords(ctx, "orders", 0, s.logStart)
		return err
	})
}

// expectCommitted checks that clients get exactly what the cluster has acknowledged.
func (s *shop) expectCommitted(when string) {
	s.T.Helper()
	s.Must(when+": log start of orders", func(ctx context.Context) error {
		start, _, err := s.client.ListOffset(ctx, "orders", 0, client.Earliest)
		if err == nil && start != s.logStart {
			err = fmt.Errorf("got %d, want %d", start, s.logStart)
		}
		return err
	})
	for _, topic := range slices.Sorted(maps.Keys(s.committed)) {
		s.Must(when+": read "+topic, func(ctx context.Context) error { return s.read(ctx, topic) })
	}
	s.Must(when+": search in orders", s.search)
	s.Must(when+": group offset", func(ctx context.Context) error {
		offsets, err := s.client.FetchOffsets(ctx, "billing")
		if err == nil && (len(offsets) != 1 || offsets[0].Offset != s.groupOffset) {
			err = fmt.Errorf("got %v, want %d", offsets, s.groupOffset)
		}
		return err
	})
}

// read consumes a topic with read_committed. A record may be missing only if a later one has the same key.
func (s *shop) read(ctx context.Context, topic string) error {
	consumer, err := s.client.NewConsumer(client.Partition(topic, 0, client.Beginning()))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for want := s.committed[topic]; len(want) > 0; {
		records, err := consumer.Poll(ctx)
		if err != nil {
			return fmt.Errorf("%d records are missing, the first is %s: %w", len(want), describeRecord(want[0]), err)
		}
		for _, got := range records {
			for len(want) > 0 && !sameRecord(got, want[0]) && isReplaced(want[0], want[1:]) {
				want = want[1:]
			}
			if len(want) == 0 {
				return fmt.Errorf("got %s, want no more records", describeRecord(got))
			}
			if !sameRecord(got, want[0]) {
				return fmt.Errorf("got %s, want %s", describeRecord(got), describeRecord(want[0]))
			}
			want = want[1:]
		}
	}
	return nil
}

// search looks for each plain record of orders by its offset and by its timestamp, which uses the indexes.
func (s *shop) search(ctx context.Context) error {
	for _, want := range s.committed["orders"] {
		if want.Offset < 0 {
			continue
		}
		fetched, err := s.client.Fetch(ctx, "orders", 0, want.Offset, client.FetchOptions{MaxBytes: 1})
		if err != nil {
			return fmt.Errorf("fetch at %d: %w", want.Offset, err)
		}
		if len(fetched.Records) == 0 || !sameRecord(fetched.Records[0], want) {
			return fmt.Errorf("a fetch at its offset does not begin with %s", describeRecord(want))
		}
		// A marker before the record may have the same timestamp, or a later one.
		offset, at, err := s.client.ListOffset(ctx, "orders", 0, want.Timestamp.UnixMilli())
		if err != nil {
			return fmt.Errorf("search for the time of %s: %w", describeRecord(want), err)
		}
		if offset < 0 || offset > want.Offset || at.UnixMilli() < want.Timestamp.UnixMilli() {
			return fmt.Errorf("a search for the time of %s finds the offset %d", describeRecord(want), offset)
		}
	}
	return nil
}

func sameRecord(got, want client.Record) bool {
	return string(got.Value) == string(want.Value) && (want.Offset < 0 || got.Offset == want.Offset)
}

func isReplaced(r client.Record, later []client.Record) bool {
	return r.Key != nil && slices.ContainsFunc(later, func(l client.Record) bool { return string(l.Key) == string(r.Key) })
}

func describeRecord(r client.Record) string {
	return fmt.Sprintf("%s at %d", bytes.TrimSpace(r.Value), r.Offset)
}
