package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// sharesScenario measures how fast the members of a share group process records, on Troupe and on Apache Kafka.
func sharesScenario() scenario {
	return comparisonScenario(scenario{
		name: "shares", short: "Let the members of a share group process records on Troupe and on Apache Kafka in turns",
		long: "The members accept all records. They look only at the offsets, so they need little CPU time.\n" +
			"Apache Kafka comes from Maven Central. The scenario needs Java 17 and Maven.",
		example: "shares --only cache",
	}, 3, func(ctx context.Context, b *bench) ([]comparison, error) {
		built, err := b.buildWithKafka(ctx)
		return sharesComparisons(built), err
	})
}

var (
	shareRate = quantity{"records processed per second", true}
	shareCPU  = quantity{"broker CPU per 1,000 records processed, µs", false}
)

// sharers is the number of members of the share group.
const sharers = 100

func sharesComparisons(built builds) (all []comparison) {
	for _, durable := range []bool{false, true} {
		load := defaultWorkload()
		load.partitions, load.records, load.batchBytes = 10, 4_000_000, 16<<10
		all = append(all, built.besideKafka(comparison{
			name: fmt.Sprintf("%d members, %s, %s", sharers, records(load.valueBytes, load.partitions), durability(durable)),
			load: load, quantities: []quantity{shareRate, shareCPU}, measure: sampleShares,
		}, nil, 1, durable))
	}
	return all
}

// sampleShares writes records, and then measures a share group until it has processed them all.
func sampleShares(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	if _, err := sendBatches(ctx, s, w); err != nil {
		return sample{}, err
	}
	topic, total, err := shareFromStart(ctx, s, w)
	if err != nil {
		return sample{}, err
	}
	members := make([]*sharer, 0, sharers)
	defer func() {
		for _, m := range members {
			_ = m.conn.Close() // the broker then gives the records of m to other members
		}
	}()
	for i := range sharers {
		m, err := joinShares(ctx, s.addresses[0], w.topic, topic, int32(i)%w.partitions)
		if err != nil {
			return sample{}, err
		}
		members = append(members, m)
	}
	cost, err := measureCost(s.pids(), nil, func() error { return processAll(ctx, members, total) })
	r := newRun(total, w, cost)
	return sample{map[quantity]float64{shareRate: r.perSecond(), shareCPU: 1000 * r.cpuPerRecord()}, cost.Disturbance()}, err
}

// shareFromStart sets the start offsets of a share group to the start of a topic. The group has the same name as the topic. shareFromStart
// returns the id of the topic, and the number of its records.
func shareFromStart(ctx context.Context, s *system, w workload) (id [16]byte, total int64, err error) {
	client, err := s.dial()
	if err != nil {
		return id, 0, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx, w.topic)
	if err != nil {
		return id, 0, err
	}
	if total, err = countRecords(ctx, client, w.topic); err != nil {
		return id, 0, err
	}
	var starts kadm.Offsets
	for p := range w.partitions {
		starts.Add(kadm.Offset{Topic: w.topic, Partition: p, LeaderEpoch: -1})
	}
	for limit := time.Now().Add(time.Minute); ; {
		altered, err := admin.AlterShareGroupOffsets(ctx, w.topic, starts)
		if err = errors.Join(err, altered.Error()); err == nil || time.Now().After(limit) {
			return topics[w.topic].ID, total, err
		}
		if err := testbed.Sleep(ctx, 100*time.Millisecond); err != nil { // the coordinator may still be loading its partition
			return id, 0, err
		}
	}
}

// sharer is a member of a share group, with its own connection. It accepts each record that it gets. Each of its ShareFetch
// requests acknowledges the records of the previous answer, and asks for more records.
type sharer struct {
	conn   net.Conn
	in     *bufio.Reader
	fetch  *kmsg.ShareFetchRequest
	parts  []kmsg.ShareFetchRequestTopic // the partition that the member reads, with the acknowledgements for the next request
	answer []byte
}

// joinShares connects a new member of a share group. The member reads the given partition, and ignores its assignment.
func joinShares(ctx context.Context, address, group string, topic [16]byte, partition int32) (*sharer, error) {
	conn, err := connect(ctx, address)
	if err != nil {
		return nil, err
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	m := &sharer{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), fetch: kmsg.NewPtrShareFetchRequest()}
	member := base64.RawURLEncoding.EncodeToString(id[:])
	beat := kmsg.NewPtrShareGroupHeartbeatRequest()
	beat.Version, beat.GroupID, beat.MemberID, beat.SubscribedTopicNames = 1, group, member, []string{group}
	var joined kmsg.ShareGroupHeartbeatResponse
	if err = m.ask(beat, &joined); err == nil {
		err = kerr.ErrorForCode(joined.ErrorCode)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("join a share group: %w", err), conn.Close())
	}
	q := m.fetch
	q.Version, q.GroupID, q.MemberID = 1, &group, &member
	q.MaxWaitMillis, q.MinBytes, q.MaxBytes, q.MaxRecords, q.BatchSize = 500, 1, 50<<20, 500, 500 // defaults of the Java client
	m.parts = []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}}}}
	q.Topics = m.parts
	return m, nil
}

// ask sends a request and reads the answer. It returns an error if the header of the answer has tagged fields.
func (m *sharer) ask(q kmsg.Request, answer kmsg.Response) (err error) {
	if _, err := m.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 0)); err != nil {
		return err
	}
	if m.answer, err = readAnswer(m.in, m.answer); err != nil {
		return err
	}
	if len(m.answer) == 0 || m.answer[0] != 0 {
		return errors.New("the header of an answer has unknown tags")
	}
	answer.SetVersion(q.GetVersion())
	return answer.ReadFrom(m.answer[1:])
}

// processAll returns once the members have accepted the given number of records.
func processAll(ctx context.Context, members []*sharer, total int64) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, fmt.Errorf("the members have not processed %d records within 2 minutes", total))
	defer cancel()
	var accepted atomic.Int64
	ended := make(chan error, len(members)+1)
	var working sync.WaitGroup
	for _, m := range members {
		working.Go(func() {
			for {
				records, err := m.process()
				if err != nil {
					ended <- err
					return
				}
				if accepted.Add(records) >= total {
					ended <- nil
					return
				}
			}
		})
	}
	var err error
	select {
	case err = <-ended:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	for _, m := range members {
		_ = m.conn.Close() // ends the requests that wait for records
	}
	working.Wait()
	return err
}

// process accepts the records of the previous answer, and fetches more. It returns how many records it has accepted.
func (m *sharer) process() (accepted int64, err error) {
	q := m.fetch
	for _, t := range q.Topics {
		for _, b := range t.Partitions[0].AcknowledgementBatches {
			accepted += b.LastOffset - b.FirstOffset + 1
		}
	}
	var answer kmsg.ShareFetchResponse
	if err := m.ask(q, &answer); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return 0, err
	}
	q.ShareSessionEpoch++
	q.Topics = nil
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := errors.Join(kerr.ErrorForCode(p.ErrorCode), kerr.ErrorForCode(p.AcknowledgeErrorCode)); err != nil {
				return 0, err
			}
			if len(p.AcquiredRecords) == 0 {
				continue
			}
			acks := m.parts[0].Partitions[0].AcknowledgementBatches[:0]
			for _, r := range p.AcquiredRecords {
				acks = append(acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{1},
				})
			}
			m.parts[0].Partitions[0].AcknowledgementBatches = acks
			q.Topics = m.parts
		}
	}
	return accepted, nil
}
