package observer

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// merge adds the reports of brokers to a report of the cluster. survey must have added all topics to that report
// before. The parameter "histories" has the samples of all brokers, including dead ones. The result lists the partitions
// in which groups have a lag.
func merge(merged *wire.ClusterReport, reports []*wire.BrokerReport, histories []wire.BrokerHistory) []lagging {
	at := make(map[string]int, len(merged.Topics))
	for i := range merged.Topics {
		at[merged.Topics[i].Name] = i
	}
	ends := make([][]wire.Offset, len(merged.Topics))
	var running, dead [][]wire.Sample
	for _, r := range reports {
		running = append(running, r.History)
		merged.TopicsLeftOut = max(merged.TopicsLeftOut, r.TopicsLeftOut)
		for i := range r.Topics {
			if known, ok := at[r.Topics[i].Name]; ok {
				t, part := &merged.Topics[known], &r.Topics[i]
				t.Records += part.Records
				t.Bytes += part.Bytes
				t.Traffic.Add(part.Traffic)
				if part.Tier != nil {
					t.Tier = t.Tier.Plus(*part.Tier)
				}
				ends[known] = withEnds(ends[known], t.Partitions, part.Ends)
			}
		}
		merged.Held = append(merged.Held, r.Held...)
		broker := *r
		broker.Topics, broker.Groups, broker.Sizes, broker.Held = nil, nil, nil, nil
		merged.Brokers = append(merged.Brokers, broker)
	}
	for _, h := range histories {
		if !slices.ContainsFunc(reports, func(r *wire.BrokerReport) bool { return r.Broker == h.Broker }) {
			dead = append(dead, h.History)
		}
	}
	merged.History = sum(running, dead)
	slices.SortFunc(merged.Held, wire.LongestFirst)
	merged.Held = merged.Held[:min(len(merged.Held), wire.MaxReportedPartitions)]
	for i := range merged.Moves {
		measureMove(&merged.Moves[i], i, reports)
	}
	end := func(topic string, partition int32) wire.Offset {
		if i, known := at[topic]; known && partition >= 0 && int(partition) < len(ends[i]) {
			return ends[i][partition]
		}
		return wire.NoOffset
	}
	var late []lagging
	for _, r := range reports {
		merged.GroupsLeftOut += r.GroupsLeftOut
		for i := range r.Groups {
			g := r.Groups[i]
			g.Rebalances = nil // they are in merged.Events
			late = append(late, measureLag(&g, len(merged.Groups), end)...)
			merged.Groups = append(merged.Groups, g)
		}
	}
	return late
}

// withEnds stores the high watermarks that a broker has reported for a topic in the list "ends", by partition. An unknown
// high watermark is wire.NoOffset.
func withEnds(ends []wire.Offset, partitions int, reported []wire.PartitionOffset) []wire.Offset {
	if ends == nil && len(reported) > 0 {
		ends = slices.Repeat([]wire.Offset{wire.NoOffset}, partitions)
	}
	for _, p := range reported {
		if p.Partition >= 0 && int(p.Partition) < len(ends) {
			ends[p.Partition] = max(ends[p.Partition], p.Offset)
		}
	}
	return ends
}

// lagging is a partition in which a group has not committed all records.
type lagging struct {
	group     int // index in ClusterReport.Groups
	topic     string
	partition int32
	committed wire.Offset
	lag       int64
}

// measureLag replaces the committed offsets of a group by its lag, in total and for each topic. The parameter "number" is the
// group's index in ClusterReport.Groups. end returns the high watermark of a partition.
func measureLag(g *wire.GroupReport, number int, end func(topic string, partition int32) wire.Offset) (late []lagging) {
	if g.Share != nil {
		g.Lag, g.LagTime, g.Committed = g.Share.Lag, g.Share.Oldest, nil
		return nil
	}
	if g.Committed == nil {
		g.Lag = -1
		return nil
	}
	g.Topics = make([]wire.GroupTopic, len(g.Committed))
	for i, topic := range g.Committed {
		g.Topics[i].Topic = topic.Topic
		for _, p := range topic.Offsets {
			if lag := int64(end(topic.Topic, p.Partition) - p.Offset); lag > 0 {
				g.Lag += lag
				g.Topics[i].Lag += lag
				late = append(late, lagging{number, topic.Topic, p.Partition, p.Offset, lag})
			}
		}
	}
	g.Committed = nil
	return late
}

// measureMove sets the progress of a reassignment: how many bytes the added replicas have copied so far. The parameter "number" is
// the index of the partition in BrokerReport.Sizes.
func measureMove(m *wire.Move, number int, reports []*wire.BrokerReport) {
	size := func(id wire.BrokerID) int64 {
		at := slices.IndexFunc(reports, func(r *wire.BrokerReport) bool { return r.Broker == id })
		if at < 0 || number >= len(reports[at].Sizes) { // no report, or one from an older version of Troupe
			return -1
		}
		return max(reports[at].Sizes[number], 0)
	}
	whole := size(m.Leader)
	for _, id := range m.Adding {
		copied := size(id)
		if whole < 0 || copied < 0 {
			m.Copied, m.Size = -1, -1
			return
		}
		m.Copied += min(copied, whole)
		m.Size += whole
	}
}

// surveyed is the metadata that survey reads.
type surveyed interface {
	wire.View
	TierDoubted(topic wire.TopicID, partition int32) bool
}

// survey adds facts from the metadata to a report of the cluster: the topics, the number of partitions of each broker, and the
// partitions that are being reassigned or have a problem. It returns the ids of the partitions in merged.Moves.
func survey(merged *wire.ClusterReport, view surveyed) (moving []wire.TopicPartition) {
	names := view.TopicNames()
	merged.Topics = make([]wire.TopicReport, 0, len(names))
	placed := make(map[wire.BrokerID]*wire.PlacedPartitions)
	on := func(id wire.BrokerID) *wire.PlacedPartitions {
		if placed[id] == nil {
			placed[id] = &wire.PlacedPartitions{Broker: id}
		}
		return placed[id]
	}
	var troubled [3][]wire.TroubledPartition // offline; under-replicated; under-replicated, of internal topics
	for _, name := range names {
		topic, ok := view.Topic(name)
		if !ok {
			continue
		}
		t := wire.TopicReport{Name: name, Partitions: int(topic.Partitions)}
		for number := range topic.Partitions {
			p, ok := view.Partition(topic.ID, number)
			if p.Leader != wire.NoBroker {
				on(p.Leader).Leads++
			}
			for _, id := range p.Replicas {
				on(id).Replicas++
			}
			offline, under := !ok || p.Unavailable() || view.TierDoubted(topic.ID, number), p.UnderReplicated()
			if offline {
				t.Offline++
			}
			if under {
				t.UnderReplicated++
			}
			if offline || under {
				rank := 1
				if offline {
					rank = 0
				} else if topic.Internal {
					rank = 2
				}
				addTo(&troubled[rank], &merged.TroubledLeftOut, wire.TroubledPartition{Topic: name, Partition: number, Offline: offline})
			}
			if len(p.Adding)+len(p.Removing) > 0 && addTo(&merged.Moves, &merged.MovesLeftOut, wire.Move{
				Topic: name, Partition: number, Leader: p.Leader, Adding: p.Adding, Removing: p.Removing,
			}) {
				moving = append(moving, wire.TopicPartition{Topic: topic.ID, Partition: number})
			}
		}
		merged.Topics = append(merged.Topics, t)
	}
	for _, p := range slices.Concat(troubled[:]...) {
		addTo(&merged.Troubled, &merged.TroubledLeftOut, p)
	}
	for _, id := range slices.Sorted(maps.Keys(placed)) {
		merged.Placed = append(merged.Placed, *placed[id])
	}
	return moving
}

// addTo adds an element to a list. If the list is full, addTo counts the element as left out, and returns false.
func addTo[T any](list *[]T, leftOut *int, element T) bool {
	if len(*list) >= wire.MaxReportedPartitions {
		*leftOut++
		return false
	}
	*list = append(*list, element)
	return true
}

// sum adds up the histories of brokers. The result ends with the last interval for which all running brokers have a
// sample. Brokers take their samples at slightly different times, and a sum without some brokers would look like a drop in
// traffic.
func sum(running, dead [][]wire.Sample) []wire.Sample {
	running = slices.DeleteFunc(slices.Clone(running), func(h []wire.Sample) bool { return len(h) == 0 })
	if len(running) == 0 {
		return nil
	}
	var newest int64
	for _, h := range running {
		newest = max(newest, h[len(h)-1].Interval)
	}
	end := newest
	for _, h := range running {
		if last := h[len(h)-1].Interval; last >= newest-1 { // a broker with an older last sample has a wrong clock, and does not limit the end
			end = min(end, last)
		}
	}
	first := end - int64(wire.MaxSamples) + 1
	all := make([]wire.Sample, wire.MaxSamples)
	oldest := len(all)
	for _, h := range slices.Concat(running, dead) {
		for i := range h {
			at := h[i].Interval - first
			if at < 0 || h[i].Interval > end {
				continue
			}
			s := &all[at]
			s.Add(h[i].Traffic)
			s.Connections += h[i].Connections
			s.Typical, s.Slow = max(s.Typical, h[i].Typical), max(s.Slow, h[i].Slow)
			oldest = min(oldest, int(at))
		}
	}
	for i := range all {
		all[i].Interval = first + int64(i)
	}
	return all[oldest:]
}
