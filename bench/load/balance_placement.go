package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// This file fills the topics of the scenario "balance", and finds out where their replicas are.

func filledNames() (names []string) {
	for n := range filledTopics {
		names = append(names, fmt.Sprint("filled-", n))
	}
	return names
}

// mixedSizes divides bytes among partitions by Zipf's law, so that a few are large and most are small. The order is random, but
// the same in each run.
func mixedSizes(partitions int, bytes int64) []int64 {
	weight := func(rank int) float64 { return 1 / float64(rank+5) }
	sum := 0.0
	for rank := range partitions {
		sum += weight(rank)
	}
	sizes := make([]int64, partitions)
	for i, rank := range rand.New(rand.NewPCG(1, 0)).Perm(partitions) {
		sizes[i] = int64(float64(bytes) * weight(rank) / sum)
	}
	return sizes
}

// fillMixed creates the filled topics with the given number of partitions each, and writes the bytes to them.
func fillMixed(ctx context.Context, c *testbed.Cluster, each int, bytes int64) error {
	client, err := newFranz(c.Addresses(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(16<<20))
	if err != nil {
		return err
	}
	defer client.Close()
	sizes, value, written := mixedSizes(filledTopics*each, bytes), make([]byte, 50_000), kgo.AbortingFirstErrPromise(client)
	for n, topic := range filledNames() {
		if err := chaos.CreateTopic(ctx, c.Addresses(), topic, int32(each), 3, ""); err != nil {
			return err
		}
		if err := awaitWhole(ctx, c, topic); err != nil {
			return err
		}
		for partition, size := range sizes[n*each:][:each] {
			for left := int(size); left > 0 && ctx.Err() == nil; left -= len(value) {
				client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(partition), Value: value[:min(left, len(value))]}, written.Promise())
			}
		}
	}
	return errors.Join(written.Err(), ctx.Err())
}

// logSizes has the size in bytes of each replica, by partition and broker.
type logSizes map[history.Place]map[int32]int64

func readSizes(ctx context.Context, c *testbed.Cluster) (logSizes, error) {
	client, err := newFranz(c.Addresses())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	described, err := kadm.NewClient(client).DescribeAllLogDirs(ctx, nil)
	sizes := make(logSizes)
	for _, dirs := range described {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			place := history.Place{Topic: p.Topic, Partition: p.Partition}
			if sizes[place] == nil {
				sizes[place] = make(map[int32]int64)
			}
			sizes[place][p.Broker] = p.Size
		})
	}
	return sizes, err
}

// total returns the size of all replicas.
func (s logSizes) total() (bytes int64) {
	for _, replicas := range s {
		for _, size := range replicas {
			bytes += size
		}
	}
	return bytes
}

// of returns the size of one more replica for each item of a list.
func (s logSizes) of(places []history.Place) (bytes int64) {
	for _, place := range places {
		largest := int64(0)
		for _, size := range s[place] {
			largest = max(largest, size)
		}
		bytes += largest
	}
	return bytes
}

// placement has the state of each partition.
type placement map[history.Place]testbed.PartitionView

// phase has what happened to the partitions during a time. All times are those of the chaos.Stage.
type phase struct {
	begun, ended            time.Duration
	firstChange, lastChange time.Duration // when changes of replicas or leaders were seen; 0 without a change

	placed  placement              // newest state
	moved   map[history.Place]bool // partitions whose replicas, or the order of them, have changed
	added   []history.Place        // one item for each replica that a partition got, also if it lost the replica again
	leftISR int                    // replicas that left an ISR, but not their partition
}

// watchEvery is the pause between two looks at the partitions.
const watchEvery = 200 * time.Millisecond

// phase watches the partitions while an action runs. It always asks the same broker, because another one could know an older state.
func (r *balanceRun) phase(ctx context.Context, name string, action func(context.Context) error) (*phase, error) {
	fmt.Fprintln(r.bench.progress, name)
	client, err := newFranz(r.Cluster.Addresses()[:1])
	if err != nil {
		return nil, err
	}
	defer client.Close()
	p := &phase{begun: r.Now(), moved: make(map[history.Place]bool)}
	look := func() error {
		placed, err := readPlacement(ctx, client)
		if err == nil {
			p.update(placed, r.Now())
		}
		return err
	}
	if err := look(); err != nil {
		return nil, err
	}
	done := make(chan error, 1)
	go func() { done <- action(ctx) }()
	for {
		select {
		case err := <-done:
			p.ended = r.Now()
			return p, errors.Join(err, look())
		case <-time.After(watchEvery):
			_ = look() // fails while the broker restarts
		}
	}
}

func readPlacement(ctx context.Context, client *kgo.Client) (placement, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	answer, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	placed := make(placement)
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			placed[history.Place{Topic: *t.Topic, Partition: p.Partition}] = testbed.PartitionView{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
		}
	}
	return placed, nil
}

// update compares a placement with the previous one.
func (p *phase) update(placed placement, now time.Duration) {
	if p.placed == nil {
		p.placed = placed
	}
	for place, is := range placed {
		was, known := p.placed[place]
		if p.placed[place] = is; !known {
			continue
		}
		for _, id := range is.Replicas {
			if !slices.Contains(was.Replicas, id) {
				p.added = append(p.added, place)
			}
			if slices.Contains(was.ISR, id) && !slices.Contains(is.ISR, id) {
				p.leftISR++
			}
		}
		moved := !slices.Equal(was.Replicas, is.Replicas)
		if moved {
			p.moved[place] = true
		}
		if moved || was.Leader != is.Leader {
			p.firstChange, p.lastChange = cmp.Or(p.firstChange, now), now
		}
	}
}

// proposalMessage is what a leader logs when it asks for another ISR. A replica can leave an ISR and join it again between two
// looks at the partitions, so the scenario also reads the logs of the brokers.
const proposalMessage = "proposing ISR change"

// proposals counts the changes of an ISR that leaders have asked for.
type proposals struct{ all, leaving int }

func countProposals(c *testbed.Cluster) (n proposals, err error) {
	for _, m := range c.Members {
		text, err := os.ReadFile(m.LogFile())
		if err != nil {
			return n, err
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, proposalMessage) {
				n.all++
				if !strings.Contains(line, "leaving=[]") {
					n.leaving++
				}
			}
		}
	}
	return n, nil
}
