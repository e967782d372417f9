package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// numbers is a topic of Troupe or Apache Kafka. Its records are the numbers 0, 1, 2 and so on. The methods that
// check their order need a topic with one partition.
type numbers struct {
	bootstrap string // addresses, separated by commas
	topic     string
}

func (n numbers) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(n.bootstrap, ",")...), kgo.DefaultProduceTopic(n.topic))...)
}

// create creates the topic.
func (n numbers) create(ctx context.Context) error {
	c, err := n.client()
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = kadm.NewClient(c).CreateTopic(ctx, 1, -1, nil, n.topic)
	return err
}

// write writes the numbers from first to end-1. If the topic has several partitions, they get the records in turns.
func (n numbers) write(ctx context.Context, first, end int) error {
	c, err := n.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer c.Close()
	var records []*kgo.Record
	for i := first; i < end; i++ {
		records = append(records, &kgo.Record{Value: strconv.AppendInt(nil, int64(i), 10)})
	}
	return c.ProduceSync(ctx, records...).FirstErr()
}

// check checks the records as await does, and also finds a duplicate of the last record.
func (n numbers) check(ctx context.Context, records int, once bool) error {
	if err := n.await(ctx, records, once); err != nil {
		return err
	}
	if err := n.write(ctx, records, records+1); err != nil { // a duplicate of the last record would come before this one
		return err
	}
	return n.await(ctx, records+1, once)
}

// await waits until the topic has the numbers from 0 to records-1. It returns an error if the committed records have other
// numbers, or another order. Unless once is true, records may repeat.
func (n numbers) await(ctx context.Context, records int, once bool) error {
	c, err := n.client(kgo.ConsumeTopics(n.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer c.Close()
	for next := 0; next < records; {
		fetches := c.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, r := range fetches.Records() { // errors do not matter, because the client repeats requests that fail
			number, err := strconv.Atoi(string(r.Value))
			if err != nil || number > next || once && number < next {
				return fmt.Errorf("record at offset %d of topic %s = %s, want %d", r.Offset, n.topic, r.Value, next)
			}
			next = max(next, number+1)
		}
	}
	return nil
}

// awaitAny waits until the topic has at least one record.
func (n numbers) awaitAny(ctx context.Context) error {
	c, err := n.client(kgo.ConsumeTopics(n.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	for c.PollFetches(ctx).NumRecords() == 0 && ctx.Err() == nil { //nolint:revive // errors do not matter, because the client repeats requests that fail
	}
	return ctx.Err()
}
