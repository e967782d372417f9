package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// manyClients are producers that send one record in each request, and one consumer for each partition. Each client has a
// connection of its own, to the leader of its partition. They speak the protocol directly: a thousand instances of a client
// library would need more CPU time than the brokers.
type manyClients struct {
	producers []*batchSender
	consumers []*fetcher // by partition
	value     []byte
}

// startManyClients creates the topic, and connects the clients. Producer i writes to partition i modulo w.partitions.
func startManyClients(ctx context.Context, s *system, w workload) (_ *manyClients, err error) {
	leaders, err := createLedTopic(ctx, s, w)
	if err != nil {
		return nil, err
	}
	m := &manyClients{value: make([]byte, max(w.valueBytes, latencyBytes))}
	defer func() {
		if err != nil {
			m.close()
		}
	}()
	for partition, leader := range leaders {
		f, err := newFetcher(ctx, leader, w.topic)
		if err != nil {
			return nil, err
		}
		f.partition, f.next = int32(partition), 1 // after the record of writeToEach
		m.consumers = append(m.consumers, f)
	}
	batch := m.batch(new(record.Builder), 0)
	for i := range w.producers {
		conn, err := connect(ctx, leaders[i%len(leaders)])
		if err != nil {
			return nil, err
		}
		p := &batchSender{conn: conn, in: bufio.NewReaderSize(conn, 1<<10)}
		p.request, p.partition = produceRequest(w.topic, batch)
		binary.BigEndian.PutUint32(p.partition, uint32(i%len(leaders)))
		m.producers = append(m.producers, p)
	}
	return m, nil
}

// createLedTopic creates a topic for clients that do not repeat a refused request. It returns the address of each partition's leader,
// once all leaders accept records.
func createLedTopic(ctx context.Context, s *system, w workload) ([]string, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return nil, err
	}
	if err := writeToEach(ctx, s, w); err != nil {
		return nil, err
	}
	return leaderAddresses(ctx, s, w)
}

// leaderAddresses returns the address of the leader of each partition.
func leaderAddresses(ctx context.Context, s *system, w workload) ([]string, error) {
	client, err := s.dial()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	described, err := kadm.NewClient(client).Metadata(ctx, w.topic)
	if err != nil {
		return nil, err
	}
	addresses := make([]string, w.partitions)
	for _, p := range described.Topics[w.topic].Partitions {
		for _, b := range described.Brokers {
			if b.NodeID == p.Leader {
				addresses[p.Partition] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
			}
		}
	}
	if i := slices.Index(addresses, ""); i >= 0 {
		return nil, fmt.Errorf("partition %d of topic %s has no leader", i, w.topic)
	}
	return addresses, nil
}

// batch returns a batch with one record, whose value begins with its intended send time.
func (m *manyClients) batch(b *record.Builder, due time.Duration) []byte {
	binary.BigEndian.PutUint64(m.value[atSentTime:], uint64(due))
	b.Reset(record.None, 0, false)
	b.Append(time.Now().UnixMilli(), nil, m.value, nil)
	return b.Finish(wire.NoProducer, -1, -1)
}

// offer sends records at a fixed rate, from one producer after the other, and waits until all are acknowledged and consumed.
// After an error, the clients are closed.
func (m *manyClients) offer(ctx context.Context, rate float64, duration time.Duration) (*latencies, error) {
	each := max(1, int(rate*duration.Seconds())/len(m.producers)) // records of each producer
	ctx, cancel := context.WithTimeout(ctx, duration+2*time.Minute)
	defer cancel()
	defer context.AfterFunc(ctx, m.close)() // ends all reads and writes
	var clients errgroup.Group
	run := func(client func() error) {
		clients.Go(func() error {
			err := client()
			if err != nil {
				cancel()
			}
			return err
		})
	}

	begun := time.Now()
	acknowledged, consumed := make([][]time.Duration, len(m.producers)), make([][]time.Duration, len(m.consumers))
	unanswered := make([]chan time.Duration, len(m.producers)) // intended send times of the requests in flight
	expected := make([]int, len(m.consumers))
	for i, p := range m.producers {
		unanswered[i] = make(chan time.Duration, batchesInFlight)
		expected[i%len(expected)] += each
		run(func() error {
			for range each {
				if err := p.readAnswer(); err != nil {
					return fmt.Errorf("a record was not acknowledged: %w", err)
				}
				acknowledged[i] = append(acknowledged[i], time.Since(begun)-<-unanswered[i])
			}
			return nil
		})
	}
	for i, f := range m.consumers {
		run(func() (err error) {
			consumed[i], err = f.awaitRecords(expected[i], begun)
			return err
		})
	}
	run(func() error { return m.send(ctx, each*len(m.producers), rate, begun, unanswered) })
	err := clients.Wait()
	return &latencies{
		acknowledged: measure.NewQuantiles(slices.Concat(acknowledged...)), consumed: measure.NewQuantiles(slices.Concat(consumed...)),
	}, err
}

// send writes n requests. It waits for a producer that has batchesInFlight unanswered requests, and this wait counts as latency.
func (m *manyClients) send(ctx context.Context, n int, rate float64, begun time.Time, unanswered []chan time.Duration) error {
	var builder record.Builder
	for i := range n {
		due := time.Duration(float64(i) / rate * float64(time.Second))
		time.Sleep(due - time.Since(begun))
		select {
		case unanswered[i%len(unanswered)] <- due:
		case <-ctx.Done():
			return ctx.Err()
		}
		p, batch := m.producers[i%len(m.producers)], m.batch(&builder, due)
		copy(p.request[len(p.request)-len(batch):], batch)
		if _, err := p.conn.Write(p.request); err != nil {
			return err
		}
	}
	return nil
}

// awaitRecords reads n records, and returns for each the time since its intended send time.
func (f *fetcher) awaitRecords(n int, begun time.Time) (took []time.Duration, err error) {
	f.each = func(batch []byte) error {
		return record.Iterate(batch, len(batch), func(r record.Record) error {
			took = append(took, time.Since(begun)-time.Duration(binary.BigEndian.Uint64(r.Value[atSentTime:])))
			return nil
		})
	}
	for len(took) < n {
		if _, err := f.fetch(); err != nil && !errors.Is(err, errNoRecords) {
			return nil, fmt.Errorf("after %d of %d records: %w", len(took), n, err)
		}
	}
	return took, nil
}

func (m *manyClients) close() {
	(&batchSenders{each: m.producers}).close()
	for _, f := range m.consumers {
		f.close()
	}
}
