package tier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
)

// Warning returns a sentence for the health of the cluster if an upload of this broker stands still, or its store does not
// return records. Otherwise it returns "". Like Status, it may read the disk.
func (t *Tiers) Warning() string {
	t.mu.Lock()
	led := slices.Collect(maps.Values(t.led))
	t.mu.Unlock()
	stalls := make(map[*partition]wire.TierStall)
	unreadable := ""
	for _, p := range led {
		if s, ok := t.Status(p.leader.TopicPartition); ok && s.Stalled() {
			stalls[p] = s.Stall
		} else if s.FetchProblem != "" {
			unreadable = max(unreadable, fmt.Sprintf("%sa download of old records has failed; see troupe explain partition %s %d",
				wire.TierWarningPrefix, p.topic, p.leader.Partition))
		}
	}
	if len(stalls) == 0 {
		return cmp.Or(unreadable, t.storeWarning())
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(stalls)), func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.leader.Partition, b.leader.Partition))
	})
	which := fmt.Sprintf("%s/%d (%s)", first.topic, first.leader.Partition, stalls[first].Text())
	if len(stalls) > 1 {
		which += fmt.Sprintf(" and of %d more", len(stalls)-1)
	}
	return fmt.Sprintf("%sthe upload of %s stands still, so the records stay on disk; see troupe explain partition %s %d",
		wire.TierWarningPrefix, which, first.topic, first.leader.Partition)
}

// storeWarning returns a sentence if the store does not show this broker the uploaded records, or "".
func (t *Tiers) storeWarning() (warning string) {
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
		return ""
	}
	return wire.TierWarningPrefix + warning + "; see troupe doctor"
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
