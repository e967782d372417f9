package replica

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// This file describes the partitions on this broker for the console.

// Measure returns the traffic of clients since the previous call, without internal topics. It also updates the traffic that the
// method Topics reports. The parameter "elapsed" is the time since the previous call. Measure scales all numbers from this time to wire.SampleTime.
func (ps *Partitions) Measure(elapsed time.Duration) wire.Traffic {
	return ps.appended.measure(elapsed)
}

// BusyTopics yields the topics for which the last call of Measure has found traffic. It holds a lock meanwhile.
func (ps *Partitions) BusyTopics(yield func(string, wire.Traffic) bool) {
	ps.appended.mu.Lock()
	defer ps.appended.mu.Unlock()
	for name, count := range ps.appended.topics {
		if count.recent != (wire.Traffic{}) && !yield(name, count.recent) {
			return
		}
	}
}

// Topics describes the topics that this broker serves as a leader or as a follower. It returns the
// wire.MaxReportedTopics topics with the most traffic, and the number of the others.
func (ps *Partitions) Topics() (topics []wire.TopicReport, leftOut int) {
	ps.appended.mu.Lock() // guards appendCount.recent
	for parts := range ps.routes.topics {
		if t, ok := describeTopic(parts); ok {
			topics = append(topics, t)
		}
	}
	ps.appended.mu.Unlock()
	for i := range topics { // without the lock, since this may read the disk
		if topics[i].Tier != nil {
			ps.sumTiers(&topics[i])
		}
	}
	if leftOut = len(topics) - wire.MaxReportedTopics; leftOut <= 0 {
		return topics, 0
	}
	slices.SortFunc(topics, wire.BusiestFirst)
	return topics[:wire.MaxReportedTopics], leftOut
}

// describeTopic returns false if there is nothing to report.
func describeTopic(parts []*Partition) (t wire.TopicReport, ok bool) {
	for _, p := range parts {
		if p == nil {
			continue
		}
		t.Name, t.Traffic = p.Topic, p.appended.recent
		if view := p.view.Load(); view != nil {
			t.Partitions++
			t.Ends = append(t.Ends, wire.PartitionOffset{Partition: p.TP.Partition, Offset: view.HighWatermark})
			t.Records += int64(view.HighWatermark - view.Start)
			t.Bytes += view.Log.Size()
			if t.Tier == nil && p.Tier() != nil {
				t.Tier = new(wire.TierTotals)
			}
		}
	}
	return t, t.Partitions > 0 || t.Traffic != wire.Traffic{}
}

// sumTiers adds up the tiers of the partitions in the report of a topic.
func (ps *Partitions) sumTiers(t *wire.TopicReport) {
	topic, _ := ps.Sys.Image.Load().Topic(t.Name)
	for _, end := range t.Ends {
		if s := ps.TierStatus(topic.ID, end.Partition); s != nil {
			t.Tier = t.Tier.Plus(s.Totals())
		}
	}
}

// TierStatus describes a tiered partition that this broker leads, and returns nil for any other. It may read the disk.
func (ps *Partitions) TierStatus(topic wire.TopicID, partition int32) *wire.TierStatus {
	if ps.Tiers == nil {
		return nil
	}
	s, ok := ps.Tiers.Status(wire.TopicPartition{Topic: topic, Partition: partition})
	if !ok {
		return nil
	}
	copied := s // only a tiered partition costs an allocation
	return &copied
}

// TopicFigures returns the traffic of each existing topic on this broker, since the broker started.
func (ps *Partitions) TopicFigures() []wire.TopicFigures {
	image := ps.Sys.Image.Load()
	counts := ps.appended.all()
	figures := make([]wire.TopicFigures, 0, len(counts))
	for name, count := range counts {
		topic, exists := image.Topic(name)
		if !exists {
			continue
		}
		f := wire.TopicFigures{
			Topic: name, Clients: count.clients.Load(), Produced: count.produced.Load(), Refused: count.refused.Load(), Fetched: count.clients.Fetched.Load(),
		}
		f.Appended.RecordsIn, f.Appended.BytesIn = count.total()
		for number := range topic.Partitions {
			if f.Leads = ps.View(topic.ID, number) != nil; f.Leads {
				break
			}
		}
		figures = append(figures, f)
	}
	return figures
}

// LogBytesByDir returns the size of all logs in each directory.
func (ps *Partitions) LogBytesByDir() map[*storage.Dir]int64 {
	sizes := make(map[*storage.Dir]int64)
	ps.Each(func(p *Partition) bool {
		if log := p.Log(); log != nil {
			sizes[log.Dir()] += log.Size()
		}
		return true
	})
	return sizes
}

// HeldBack returns the partitions in which read_committed consumers wait for the end of a transaction, the longest wait
// first. It returns at most wire.MaxReportedPartitions partitions.
func (ps *Partitions) HeldBack() (held []wire.HeldPartition) {
	now := ps.Sys.Now()
	ps.Each(func(p *Partition) bool {
		if view := p.view.Load(); view != nil && view.OpenTransactions > 0 {
			if began, known := view.Log.AppendedAt(view.LastStable); known {
				held = append(held, wire.HeldPartition{Topic: p.Topic, Partition: p.TP.Partition, For: now.Sub(began)})
			}
		}
		return true
	})
	slices.SortFunc(held, wire.LongestFirst)
	return held[:min(len(held), wire.MaxReportedPartitions)]
}

// Sizes returns the sizes of the logs of partitions in bytes. A size is -1 if this broker has no replica of the partition.
func (ps *Partitions) Sizes(of []wire.TopicPartition) []int64 {
	sizes := make([]int64, len(of))
	for i, tp := range of {
		sizes[i] = -1
		if p := ps.Find(tp.Topic, tp.Partition); p != nil {
			if log := p.Log(); log != nil {
				sizes[i] = log.Size()
			}
		}
	}
	return sizes
}
