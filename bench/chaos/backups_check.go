package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// restored has what clients find in a cluster after a restore.
type restored struct {
	ends, stable map[history.Place]int64            // high watermarks and last stable offsets, of all topics
	committed    map[string]map[history.Place]int64 // by group
	values       map[history.Place]map[int64][]byte // committed records of the load, the orders and the accounts, by offset
}

// readRestored reads no records if a transaction is open, since a reader could not tell where the committed records end.
func readRestored(ctx context.Context, addresses []string) (*restored, error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(metadataMinAge), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r := &restored{values: map[history.Place]map[int64][]byte{}}
	err = until(ctx, "list the offsets of topics and groups", func(ctx context.Context) (bool, error) {
		err := errors.Join(r.listEnds(ctx, kadm.NewClient(c)), r.listCommitted(ctx, kadm.NewClient(c)))
		return err == nil, err
	})
	if err != nil || len(r.openTransactions()) > 0 {
		return r, err
	}
	topics := []string{topic, ordersTopic, accountsTopic}
	c.AddConsumeTopics(topics...)
	unread := maps.Clone(r.ends)
	maps.DeleteFunc(unread, func(place history.Place, end int64) bool { return end == 0 || !slices.Contains(topics, place.Topic) })
	ctx, cancel := testbed.Within(ctx, readWithin)
	defer cancel()
	for len(unread) > 0 && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			place := history.Place{Topic: record.Topic, Partition: record.Partition}
			if !record.Attrs.IsControl() {
				r.add(place, record.Offset, record.Value)
			}
			if record.Offset+1 >= unread[place] {
				delete(unread, place)
			}
		})
	}
	if len(unread) > 0 {
		return nil, fmt.Errorf("a reader does not reach the ends %v: %w", unread, ctx.Err())
	}
	return r, nil
}

func (r *restored) add(place history.Place, offset int64, value []byte) {
	if r.values[place] == nil {
		r.values[place] = map[int64][]byte{}
	}
	r.values[place][offset] = value
}

func (r *restored) listEnds(ctx context.Context, admin *kadm.Client) error {
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	byPlace := func(listed kadm.ListedOffsets, failed error) map[history.Place]int64 {
		err = errors.Join(err, failed, listed.Error())
		offsets := map[history.Place]int64{}
		listed.Each(func(o kadm.ListedOffset) { offsets[history.Place{Topic: o.Topic, Partition: o.Partition}] = o.Offset })
		return offsets
	}
	r.ends = byPlace(admin.ListEndOffsets(ctx, topics.Names()...))
	r.stable = byPlace(admin.ListCommittedOffsets(ctx, topics.Names()...))
	return err
}

func (r *restored) listCommitted(ctx context.Context, admin *kadm.Client) error {
	groups, err := admin.ListGroups(ctx)
	if err != nil {
		return err
	}
	r.committed = map[string]map[history.Place]int64{}
	for _, group := range append(groups.Groups(), transferGroup) {
		offsets, err := admin.FetchOffsets(ctx, group)
		if err = errors.Join(err, offsets.Error()); err != nil {
			return err
		}
		r.committed[group] = map[history.Place]int64{}
		offsets.Each(func(o kadm.OffsetResponse) {
			r.committed[group][history.Place{Topic: o.Topic, Partition: o.Partition}] = o.At
		})
	}
	return nil
}

// count returns the number of committed records in a topic.
func (r *restored) count(topic string) (n int) {
	for place, values := range r.values {
		if place.Topic == topic {
			n += len(values)
		}
	}
	return n
}

// check returns what is wrong with the restored cluster, sorted. The backup was asked for at the given time.
func (r *restored) check(writers []*history.Writer, asked time.Duration) []string {
	problems := r.openTransactions()
	if len(problems) == 0 {
		problems = slices.Concat(r.groupsAhead(), r.missingRecords(writers, asked), r.wrongTransfers(writers, asked))
	}
	slices.Sort(problems)
	return problems
}

func (r *restored) openTransactions() (problems []string) {
	for place, end := range r.ends {
		if r.stable[place] != end {
			problems = append(problems, fmt.Sprintf("%s has an open transaction from offset %d on", place, r.stable[place]))
		}
	}
	return problems
}

func (r *restored) groupsAhead() (problems []string) {
	for group, offsets := range r.committed {
		for place, offset := range offsets {
			if end := r.ends[place]; offset > end {
				problems = append(problems, fmt.Sprintf("group %s is at offset %d, but %s ends at %d", group, offset, place, end))
			}
		}
	}
	return problems
}

// missingRecords looks for each record that was acknowledged before the backup, or at an offset below the restored end.
func (r *restored) missingRecords(writers []*history.Writer, asked time.Duration) (problems []string) {
	for _, w := range writers {
		if w.Place.Topic == tellersTopic {
			continue
		}
		for number, sent := range w.Sends() {
			wanted := sent.Outcome == history.Acknowledged && (sent.Done < asked || sent.Offset < r.ends[w.Place])
			if want := (order{w.ID, int64(number)}); wanted && orderOf(r.values[w.Place][sent.Offset]) != want {
				problems = append(problems, fmt.Sprintf("%s lacks record %s, which was acknowledged at offset %d", w.Place, want, sent.Offset))
			}
		}
	}
	return problems
}

// order identifies a record of a history.Writer.
type order struct {
	writer uint32
	number int64
}

func (o order) String() string { return fmt.Sprintf("%d:%d", o.writer, o.number) }

func orderOf(value []byte) order {
	writer, number, ok := history.ParseValue(value)
	if !ok {
		return order{number: -1}
	}
	return order{writer, number}
}

// wrongTransfers checks the accounts. Each debit needs its credit, so that the sum of all accounts is unchanged. Exactly the
// orders below the offsets of the workers' group have a transfer, so that the workers could go on in the new cluster.
func (r *restored) wrongTransfers(writers []*history.Writer, asked time.Duration) (problems []string) {
	debits, credits := map[order]int{}, map[order]int{}
	required, allowed := map[order]bool{}, map[order]bool{}
	for place, values := range r.values {
		for offset, value := range values {
			switch {
			case place.Topic == ordersTopic && offset < r.committed[transferGroup][place]:
				required[orderOf(value)] = true
			case place.Topic == accountsTopic:
				if of, credit := history.ParseEntry(value); credit {
					credits[orderOf(of)]++
				} else {
					debits[orderOf(of)]++
				}
			}
		}
	}
	for _, w := range writers {
		if w.Place.Topic != tellersTopic {
			continue
		}
		for number, sent := range w.Sends() {
			o := order{w.ID, int64(number)}
			required[o], allowed[o] = sent.Outcome == history.Acknowledged && sent.Done < asked, sent.Outcome != history.Aborted
		}
	}
	all := maps.Clone(debits)
	maps.Copy(all, credits)
	for o := range required {
		all[o] = 0
	}
	for o := range all {
		switch n := debits[o]; {
		case n != credits[o]:
			problems = append(problems, fmt.Sprintf("the sum of all accounts has changed: debits of order %s: %d, credits: %d", o, n, credits[o]))
		case n > 1:
			problems = append(problems, fmt.Sprintf("order %s has %d transfers", o, n))
		case n == 0 && required[o]:
			problems = append(problems, fmt.Sprintf("order %s has no transfer, but its transaction was committed", o))
		case n == 1 && !required[o] && !allowed[o]:
			problems = append(problems, fmt.Sprintf("order %s has a transfer, but it was aborted, or the group has not consumed it", o))
		}
	}
	return problems
}
