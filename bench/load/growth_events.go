package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	troupe "github.com/troupe-mq/troupe/wire/client"
)

// The pauses between two events of a row.
const (
	often  = 2 * time.Millisecond
	rarely = time.Second // as long as between two checkpoints, so that events share none
)

func growthKinds() []growthKind {
	withoutFsync := []string{"--set", "log.durability=replicated"} // for kinds that would otherwise take minutes to fill
	// Members do not expire although they send no heartbeats, so a row has no other events than its own.
	patient := []string{"--set", "group.consumer.session.timeout.ms=3600000", "--set", "group.consumer.max.session.timeout.ms=3600000"}
	return []growthKind{
		{name: "partitions", most: 20_000, brokers: 2, fill: fillPartitions, events: partitionEvents()},
		{name: "lagging partitions", most: 1_000, brokers: 2, flags: withoutFsync, fill: fillPartitions, events: []growthEvent{
			{name: "send 1 MB to a follower that catches up", prepare: fallBehind, run: catchUp},
		}},
		{name: "groups", most: 10_000, brokers: 1, flags: append(patient, withoutFsync...), fill: fillGroups, events: groupEvents()},
		{name: "producers", most: 100_000, brokers: 1, flags: withoutFsync, fill: fillProducers, events: []growthEvent{
			{name: "first batch of a producer", run: paced(often, func(g *grown, n int) error { return g.produceAs(g.size + n) })},
			segmentRoll(rarely),
		}},
		{name: "transactional ids", most: 100_000, brokers: 1, flags: withoutFsync, fill: fillTransactionalIDs, events: []growthEvent{
			idleSecond(),
			{name: "InitProducerId", run: paced(often, func(g *grown, n int) error { return g.initProducer(new(fmt.Sprint("new-", n))) })},
		}},
		{name: "connections", most: 5_000, brokers: 1, fill: fillConnections, events: []growthEvent{idleSecond(), newConnection()}},
		{name: "segments", most: 5_000, brokers: 1, flags: withoutFsync, fill: fillSegments, events: []growthEvent{
			segmentRoll(50 * often),
			{name: "delete the oldest segment", run: paced(50*often, (*grown).deleteRecords)},
		}},
	}
}

// paced returns a growthEvent.run that causes an event at each interval, or less often if the brokers are too slow.
func paced(interval time.Duration, do func(g *grown, n int) error) func(context.Context, *grown) (int, error) {
	return func(ctx context.Context, g *grown) (n int, err error) {
		for began := time.Now(); err == nil; {
			err = do(g, n)
			n++
			next := max(time.Duration(n)*interval, time.Since(began))
			if err != nil || next >= g.duration {
				break
			}
			err = testbed.Sleep(ctx, time.Until(began.Add(next)))
		}
		return n, err
	}
}

func idleSecond() growthEvent {
	return growthEvent{name: "idle second", run: func(ctx context.Context, g *grown) (int, error) {
		watch := max(5*g.duration.Truncate(time.Second), 2*time.Second) // by default 15 s, the time between two samples of lag
		return int(watch / time.Second), testbed.Sleep(ctx, watch-afterEvents)
	}}
}

func newConnection() growthEvent {
	return growthEvent{name: "new connection", run: paced(often, func(g *grown, _ int) error {
		conn, err := connect(context.Background(), g.address())
		if err != nil {
			return err
		}
		return conn.Close()
	})}
}

// segmentRoll appends batches of which each begins a segment.
func segmentRoll(interval time.Duration) growthEvent {
	return growthEvent{name: "segment roll", prepare: rollAtEachBatch, run: paced(interval, produceOne)}
}

func rollAtEachBatch(_ context.Context, g *grown) error {
	return g.configure(kmsg.ConfigResourceTypeTopic, eventTopic, "internal.segment.bytes", "200") // room for one result of smallBatch
}

func produceOne(g *grown, _ int) error {
	_, err := g.produce(eventTopic, 0, smallBatch(wire.NoProducer))
	return err
}

// metadataEvents returns the changes of the metadata that concern neither the other topics nor the groups.
func metadataEvents() []growthEvent {
	create := func(prefix string) func(*grown, int) error {
		return func(g *grown, n int) error { return g.createTopics(1, fmt.Sprint(prefix, n)) }
	}
	return []growthEvent{
		{name: "create a topic", run: paced(rarely, create("new-"))},
		{
			name: "delete a topic",
			prepare: func(_ context.Context, g *grown) error {
				return g.inParallel(int(g.duration/rarely)+1, create("old-"))
			},
			run: paced(rarely, func(g *grown, n int) error {
				return g.call(&kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{fmt.Sprint("old-", n)}, TimeoutMillis: patienceMillis})
			}),
		},
		{name: "change a setting of a topic", run: paced(rarely, func(g *grown, n int) error {
			return g.configure(kmsg.ConfigResourceTypeTopic, eventTopic, "max.message.bytes", strconv.Itoa(2_000_000+n))
		})},
		{name: "change a setting of all brokers", run: paced(rarely, func(g *grown, n int) error {
			return g.configure(kmsg.ConfigResourceTypeBroker, "", "max.connections", strconv.Itoa(10_000+n))
		})},
	}
}

// topicPartitions is the size of the topics that fillPartitions creates. So the topics grow with the partitions.
const topicPartitions = 10

// fillPartitions creates empty partitions with a replica on each broker.
func fillPartitions(_ context.Context, g *grown) error {
	for n := range max(g.size/topicPartitions, 1) {
		g.topics = append(g.topics, fmt.Sprint("orders.region.events-", n))
	}
	if err := g.createTopics(topicPartitions, g.topics...); err != nil {
		return err
	}
	return produceOne(g, 0) // the first record of a directory creates its checkpoints
}

func partitionEvents() []growthEvent {
	events := append([]growthEvent{idleSecond()}, metadataEvents()...)
	return append(events,
		growthEvent{name: "remove a replica from an ISR", run: paced(rarely, (*grown).removeFollower)},
		growthEvent{name: "produce, 4 times a second", run: paced(rarely/4, produceOne)},
		growthEvent{name: "produce, 500 times a second", run: paced(often, produceOne)},
		growthEvent{name: "produce, and fetch in a session with all", prepare: beginSession, run: paced(often, produceAndFetch)},
		growthEvent{name: "metadata of one topic", run: paced(often, func(g *grown, _ int) error {
			return g.call(&kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: new(eventTopic)}}})
		})},
		growthEvent{name: "InitProducerId", run: paced(often, func(g *grown, _ int) error { return g.initProducer(nil) })},
		newConnection(),
		growthEvent{name: "health of the cluster", run: askForHealth},
		segmentRoll(50*often),
		// This event is the last one, because its fetch keeps waiting.
		growthEvent{name: "produce while all wait for fetch.min.bytes", prepare: beginLongFetch, run: paced(often, func(g *grown, n int) error {
			_, err := g.produce(g.topics[0], int32(n%topicPartitions), smallBatch(wire.NoProducer))
			return err
		})},
	)
}

func beginSession(_ context.Context, g *grown) error {
	answer, err := g.ask(fetchOf(topicPartitions, 0, g.topics...))
	if err != nil {
		return err
	}
	g.session = answer.(*kmsg.FetchResponse).SessionID
	return nil
}

func produceAndFetch(g *grown, n int) error {
	offset, err := g.produce(g.topics[0], 0, smallBatch(wire.NoProducer))
	if err != nil {
		return err
	}
	q := fetchOf(1, offset, g.topics[0])
	q.SessionID = g.session
	q.SessionEpoch = int32(n + 1)
	return g.call(q)
}

// beginLongFetch sends a fetch for all partitions that waits for more bytes than a row produces.
func beginLongFetch(ctx context.Context, g *grown) error {
	conn, err := g.keepConnection(ctx)
	if err != nil {
		return err
	}
	q := fetchOf(topicPartitions, 0, g.topics...)
	q.SessionEpoch = -1
	q.MinBytes = q.MaxBytes / 2
	q.MaxWaitMillis = patienceMillis
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1))
	return err
}

func askForHealth(ctx context.Context, g *grown) (int, error) {
	client, err := troupe.New(g.address())
	if err != nil {
		return 0, err
	}
	defer client.Close() //nolint:errcheck // all answers have arrived
	return paced(50*often, func(*grown, int) error {
		_, err := client.ClusterHealth(ctx)
		return err
	})(ctx, g)
}

// lagBytes is what the follower lacks in each partition.
const lagBytes = 500_000

// fallBehind stops the follower and writes to all partitions. From then on, only the leader is measured.
func fallBehind(_ context.Context, g *grown) error {
	g.measured = g.measured[:1]
	if err := g.cluster.Members[1].Process().Stop(); err != nil {
		return err
	}
	w := defaultWorkload()
	w.batchBytes = lagBytes / 2
	batch, _ := buildBatch(w)
	return g.inParallel(2*len(g.topics)*topicPartitions, func(g *grown, n int) error {
		_, err := g.produce(g.topics[n%len(g.topics)], int32(n/len(g.topics)%topicPartitions), batch)
		return err
	})
}

// catchUp starts the follower, and waits until all its replicas are in sync. The follower runs only half of the time, so that the link is
// slower than the leader's page cache.
func catchUp(ctx context.Context, g *grown) (megabytes int, _ error) {
	follower := g.cluster.Members[1]
	if err := follower.Start(ctx); err != nil {
		return 0, err
	}
	for _, topic := range g.topics {
		for {
			view, err := g.cluster.Members[0].View(ctx, topic)
			if err != nil {
				return 0, err
			}
			if view.Whole(len(g.cluster.Members)) {
				break
			}
			if err := stutter(ctx, follower.Process()); err != nil {
				return 0, err
			}
		}
	}
	return len(g.topics) * topicPartitions * lagBytes / 1_000_000, nil
}

// stutter pauses a process for a moment, and then lets it run for as long.
func stutter(ctx context.Context, p *testbed.Process) error {
	for _, signal := range []func() error{p.Pause, p.Resume} {
		if err := signal(); err != nil {
			return err
		}
		if err := testbed.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

const consumedPartitions = 100

// fillGroups creates groups with one committed offset. Every second group also gets a member.
func fillGroups(_ context.Context, g *grown) error {
	if err := g.createTopics(consumedPartitions, groupTopic); err != nil {
		return err
	}
	return g.inParallel(g.size, func(g *grown, n int) error {
		if err := g.commit(n, 1, 0); err != nil || n%2 == 0 {
			return err
		}
		return g.join(n)
	})
}

func groupEvents() []growthEvent {
	events := append([]growthEvent{idleSecond()}, metadataEvents()...)
	return append(events,
		growthEvent{name: "commit", run: paced(often, func(g *grown, n int) error { return g.commit(0, 1, int64(n)) })},
		growthEvent{name: "heartbeat", run: paced(often, func(g *grown, _ int) error { return g.heartbeat(1) })},
		growthEvent{name: "join a new group", run: paced(25*often, func(g *grown, n int) error { return g.join(g.size + n) })},
		growthEvent{name: "commit 100 offsets, 30 times in a tenth of all", run: func(_ context.Context, g *grown) (int, error) {
			groups := max(g.size/10, 1)
			return 30 * groups, g.inParallel(30*groups, func(g *grown, n int) error { return g.commit(n%groups*2, consumedPartitions, int64(n)) })
		}},
	)
}

// fillProducers appends one batch of each producer to the same partition.
func fillProducers(_ context.Context, g *grown) error {
	return g.inParallel(g.size, (*grown).produceAs)
}

func fillTransactionalIDs(ctx context.Context, g *grown) error {
	if err := g.call(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "first", CoordinatorType: 1}); err != nil { // creates the internal topic
		return err
	}
	if err := g.inParallel(g.size, func(g *grown, n int) error { return g.initProducer(new(fmt.Sprint("id-", n))) }); err != nil {
		return err
	}
	return testbed.Sleep(ctx, 5*time.Second) // until the deadline of the last request, at which its coordinator looks at the id once more
}

func fillConnections(ctx context.Context, g *grown) error {
	for range g.size {
		if _, err := g.keepConnection(ctx); err != nil {
			return err
		}
	}
	return nil
}

// keepConnection opens a connection that stays open until the cluster ends.
func (g *grown) keepConnection(ctx context.Context) (net.Conn, error) {
	conn, err := connect(ctx, g.address())
	if err == nil {
		g.kept = append(g.kept, conn)
	}
	return conn, err
}

// fillSegments gives one partition segments of one record each.
func fillSegments(ctx context.Context, g *grown) error {
	if err := rollAtEachBatch(ctx, g); err != nil {
		return err
	}
	return g.inParallel(g.size, produceOne)
}
