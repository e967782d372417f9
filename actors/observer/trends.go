package observer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
)

// Each broker keeps the traffic that it has served for each topic, and the lag of the groups that it coordinates. The
// brokers exchange these histories only while a browser shows the topic or the group.

const (
	// lagInterval is the time between two samples of the lag of groups.
	lagInterval = 3 * wire.SampleTime
	// startSlack is the number of intervals by which the histories of brokers differ if the brokers have started together.
	startSlack = int64(30 * time.Second / wire.SampleTime)
)

// Trend returns the history of a topic or a group in the whole cluster.
func (o *Observer) Trend(ctx context.Context, q *wire.TrendRequest) *wire.Trend {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	brokers := o.Sys.Image.Load().Brokers()
	parts, missing := askAll(brokers, func(broker wire.Broker) (*wire.Trend, error) {
		if broker.ID == o.Sys.Self {
			return o.trendHere(q), nil
		}
		part := new(wire.Trend)
		if err := o.call(ctx, broker, wire.KindTrend, q, part); err != nil {
			return new(wire.Trend), err
		}
		return part, nil
	})
	all, histories := &wire.Trend{Missing: missing}, make([][]wire.Sample, len(parts))
	for i, part := range parts {
		histories[i], all.Lags = part.History, append(all.Lags, part.Lags...)
	}
	slices.SortFunc(all.Lags, func(a, b wire.LagSample) int { return cmp.Compare(a.Interval, b.Interval) })
	all.History = sum(histories, nil)
	for i, h := range histories {
		if len(h) > 0 && len(all.History) > 0 && h[0].Interval > all.History[0].Interval+startSlack {
			began := time.Unix(0, h[0].Interval*int64(wire.SampleTime)).UTC().Format(time.TimeOnly)
			all.Missing = append(all.Missing, wire.MissingReport{Broker: brokers[i].ID, Reason: "its history begins at " + began + " UTC"})
		}
	}
	return all
}

// trendHere returns this broker's part of a trend.
func (o *Observer) trendHere(q *wire.TrendRequest) *wire.Trend {
	var t wire.Trend
	if q.Topic != "" {
		o.traffic.each(q.Topic, func(interval int64, traffic wire.Traffic, _ bool) {
			t.History = append(t.History, wire.Sample{Interval: interval, Traffic: traffic})
		})
		return &t
	}
	o.lags.each(string(q.Group), func(interval, lag int64, found bool) {
		if found {
			t.Lags = append(t.Lags, wire.LagSample{Interval: interval, Lag: lag})
		}
	})
	return &t
}

// sampleTopics stores the traffic that Partitions.Measure has just measured.
func (o *Observer) sampleTopics(interval int64) {
	var busy []named[wire.Traffic]
	for topic, traffic := range o.Partitions.BusyTopics {
		busy = append(busy, named[wire.Traffic]{topic, traffic})
	}
	o.traffic.add(interval, busy)
}

// sampleLags stores the lag of the consumer groups that this broker coordinates. A group gets no sample while the end of one of
// its partitions is unknown, because the group would seem to catch up.
func (o *Observer) sampleLags() {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	asking, enough := context.WithTimeout(ctx, groupsTime)
	groups, _ := o.Groups(asking)
	enough()
	ends := o.endsOf(ctx, groups)
	var lags []named[int64]
	for _, g := range groups {
		known := g.Share == nil
		measureLag(&g, 0, func(topic string, partition int32) wire.Offset {
			end := ends[namedPartition{topic, partition}]
			known = known && end != wire.NoOffset
			return end
		})
		if known && g.Lag >= 0 {
			lags = append(lags, named[int64]{string(g.Group), g.Lag})
		}
	}
	o.lags.add(intervalAt(o.Sys.Now()), lags)
}

type namedPartition struct {
	topic  string
	number int32
}

// endsOf returns the high watermarks of the existing partitions in which groups have committed offsets. If a leader does not
// answer, the high watermark is wire.NoOffset.
func (o *Observer) endsOf(ctx context.Context, groups []wire.GroupReport) map[namedPartition]wire.Offset {
	var (
		asked   []namedPartition
		queries []wire.ListOffsets
	)
	image, ends := o.Sys.Image.Load(), make(map[namedPartition]wire.Offset)
	for i := range groups {
		for _, committed := range groups[i].Committed {
			topic, _ := image.Topic(committed.Topic)
			for _, p := range committed.Offsets {
				if at := (namedPartition{committed.Topic, p.Partition}); ends[at] != wire.NoOffset && p.Partition < topic.Partitions {
					ends[at], asked = wire.NoOffset, append(asked, at)
					queries = append(queries, wire.ListOffsets{
						Topic: topic.ID, Partition: p.Partition, CurrentEpoch: wire.NoEpoch, Timestamp: wire.LatestTimestamp,
					})
				}
			}
		}
	}
	for some := range slices.Chunk(queries, maxAppendTimes) {
		for i, listed := range replica.NewForwarder(o.Partitions).ListOffsetsElsewhere(ctx, some) {
			if listed.Err == nil {
				ends[asked[i]] = listed.Offset
			}
		}
		asked = asked[len(some):]
	}
	return ends
}
