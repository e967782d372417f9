package tier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
)

// Warnings returns one warning for the health of the cluster if an upload of this broker stands still, or its store does not
// return records. Like Status, it may read the disk.
func (t *Tiers) Warnings() wire.Concerns {
	t.mu.Lock()
	led := slices.Collect(maps.Values(t.led))
	t.mu.Unlock()
	stalls := make(map[*partition]wire.TierStall)
	var unreadable []*partition
	for _, p := range led {
		if s, ok := t.Status(p.leader.TopicPartition); ok && s.Stalled() {
			stalls[p] = s.Stall
		} else if s.FetchProblem != "" {
			unreadable = append(unreadable, p)
		}
	}
	if len(stalls) == 0 && len(unreadable) == 0 {
		return t.storeWarnings()
	}
	if len(stalls) == 0 {
		return slices.MinFunc(unreadable, compareNames).warnings("a download of old records has failed")
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(stalls)), compareNames)
	which := fmt.Sprintf("%s/%d (%s)", first.topic, first.leader.Partition, stalls[first].Text())
	if len(stalls) > 1 {
		which += fmt.Sprintf(" and of %d more", len(stalls)-1)
	}
	return first.warnings("the upload of " + which + " stands still, so the records stay on disk")
}

func compareNames(a, b *partition) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.leader.Partition, b.leader.Partition))
}

// warnings returns one warning, whose remedy is to explain the partition.
func (p *partition) warnings(problem string) wire.Concerns {
	c := wire.NewConcern(wire.ConcernTier, problem)
	c.Mend = fmt.Sprintf("troupe explain partition %s %d", p.topic, p.leader.Partition)
	return wire.Concerns{c}
}

// storeWarnings returns one warning if the store does not show this broker the uploaded records.
func (t *Tiers) storeWarnings() wire.Concerns {
	warning := ""
	t.Partitions.Each(func(p *replica.Partition) bool {
		if err := p.Unproven(); err != nil {
			warning = max(warning, fmt.Sprintf("the store does not show the uploaded records of %s/%d to this broker, "+
				"so its replica neither frees nor skips them: %v", p.Topic, p.TP.Partition, err))
		}
		return true
	})
	for _, problem := range []*error{t.identity.problem.Load(), t.search.problem.Load()} {
		if problem != nil {
			warning = cmp.Or(warning, textOf(*problem))
		}
	}
	if warning == "" {
		return nil
	}
	return wire.Concerns{wire.NewConcern(wire.ConcernTier, warning)}
}

// Collect returns the figures for the metrics, or nil if this broker has no store.
func (t *Tiers) Collect() *wire.TierFigures {
	if t.url == "" {
		return nil
	}
	f := t.Figures()
	collected := &wire.TierFigures{Queued: f.QueuedDownloads, CacheBytes: f.CacheBytes}
	for topic, c := range f.Topics {
		collected.Topics = append(collected.Topics, wire.TierTraffic{
			Topic: topic, CopyBytes: c.Copy.Bytes, CopyRequests: c.Copy.Requests, CopyErrors: c.Copy.Errors,
			FetchBytes: c.Fetch.Bytes, FetchRequests: c.Fetch.Requests, FetchErrors: c.Fetch.Errors,
			DeleteRequests: c.Delete.Requests, DeleteErrors: c.Delete.Errors,
		})
	}
	return collected
}
