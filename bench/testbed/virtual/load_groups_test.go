//go:build synctests

package virtual_test

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
)

// The groups that read eventsTopic.
const (
	consumerGroup = "readers"
	shareGroup    = "workers"
)

// startGroup starts two members of a consumer group, and a client that watches their offsets.
func (l *load) startGroup() {
	l.locked(func() { l.consumed[consumerGroup] = records{} })
	advanced := l.progress.add("the consumer group", 3)
	options := []kgo.Opt{kgo.ConsumerGroup(consumerGroup), kgo.ConsumeTopics(eventsTopic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll()}
	if l.NewProtocols {
		options = append(options, kgo.ServerSideBalancer())
	}
	for range 2 {
		l.readers.Go(func() {
			c := l.newClient(options...)
			defer c.CloseAllowingRebalance()
			for ; l.rest(l.reading); c.AllowRebalance() {
				polled := l.poll(c, consumerGroup)
				if len(polled) == 0 || l.report(consumerGroup, c.CommitRecords(within(5*time.Second), polled...)) {
					continue
				}
				for _, r := range polled {
					l.locked(func() { l.committed[placeOf(r)] = max(l.committed[placeOf(r)], r.Offset+1) })
				}
				advanced()
			}
		})
	}
	l.readers.Go(l.watchOffsets)
}

// watchOffsets checks that no acknowledged commit is lost. The next commit would soon hide such a loss from the members.
func (l *load) watchOffsets() {
	c := l.newClient(kgo.RetryBackoffFn(func(int) time.Duration { return l.unlessAsleep(100 * time.Millisecond) }))
	defer c.Close()
	for l.rest(l.reading) {
		var before map[history.Place]int64
		l.locked(func() { before = maps.Clone(l.committed) })
		found, err := kadm.NewClient(c).FetchOffsets(l.reading, consumerGroup)
		for place, want := range before {
			if got, _ := found.Lookup(place.Topic, place.Partition); err == nil && got.Err == nil && got.At < want {
				l.T.Errorf("%s safety: offset of the group in %s = %d, want at least the acknowledged %d; all are %v", clock(), place, got.At, want, found)
				return
			}
		}
	}
}

// startShareGroup starts a member of a share group. Each poll accepts the records of the poll before.
func (l *load) startShareGroup() {
	l.locked(func() { l.consumed[shareGroup] = records{} })
	advanced := l.progress.add("the share group", 3)
	l.readers.Go(func() {
		c := l.newClient(kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(eventsTopic))
		defer c.Close()
		for l.rest(l.reading) {
			for _, r := range l.poll(c, shareGroup) {
				l.checkShareProgress(r)
				advanced()
			}
		}
	})
}

// poll returns the next records of a group's member, and adds them to load.consumed.
func (l *load) poll(c *kgo.Client, group string) []*kgo.Record {
	fetches := c.PollFetches(l.reading)
	l.report(group, fetches.Err())
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range fetches.RecordsAll() {
		if earlier, ok := l.consumed[group][position{placeOf(r), r.Offset}]; ok && earlier.value != string(r.Value) {
			l.T.Errorf("%s safety: the group %s got two different records at offset %d of %s", clock(), group, r.Offset, placeOf(r))
		}
		l.consumed[group].add(r)
	}
	return fetches.Records()
}

// checkShareProgress checks that the share group does not return to records that it had finished a round earlier.
func (l *load) checkShareProgress(r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if start := l.shareStart[placeOf(r)]; r.Offset < start {
		l.T.Errorf("%s safety: the share group got offset %d of %s, below its start offset %d", clock(), r.Offset, placeOf(r), start)
	}
}

// noteShareProgress reads the start offsets of the share group. They count once all clients have gone on, when no older answer is on its way.
func (s *scenario) noteShareProgress() (count func()) {
	partitions, _ := s.admin.ShareProgress(within(time.Second), shareGroup) // after an error, the earlier offsets stay
	return func() {
		for _, p := range partitions {
			s.load.locked(func() {
				s.load.shareStart[history.Place{Topic: p.Topic, Partition: p.Partition}] = int64(p.StartOffset)
			})
		}
	}
}
