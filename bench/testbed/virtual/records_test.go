//go:build synctests

package virtual_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
)

// position is the place of a record.
type position struct {
	history.Place

	offset int64
}

// record has an empty value if it is a tombstone.
type record struct{ key, value string }

// records is the content of some topics.
type records map[position]record

func placeOf(r *kgo.Record) history.Place {
	return history.Place{Topic: r.Topic, Partition: r.Partition}
}

func (rs records) add(r *kgo.Record) {
	rs[position{placeOf(r), r.Offset}] = record{string(r.Key), string(r.Value)}
}

// of returns the records of one topic.
func (rs records) of(topic string) records {
	return rs.without(func(at position, _ record) bool { return at.Topic != topic })
}

func (rs records) without(unwanted func(position, record) bool) records {
	some := maps.Clone(rs)
	maps.DeleteFunc(some, unwanted)
	return some
}

// positions returns the positions by their offsets.
func (rs records) positions() []position {
	return slices.SortedFunc(maps.Keys(rs), func(a, b position) int { return cmp.Compare(a.offset, b.offset) })
}

// latest returns the position of the last record of each key.
func (rs records) latest() map[string]position {
	latest := map[string]position{}
	for _, at := range rs.positions() {
		latest[rs[at].key] = at
	}
	return latest
}

// contain returns an error unless rs has each record of a part, at the same position.
func (rs records) contain(part records) error {
	wrong := slices.DeleteFunc(part.positions(), func(at position) bool { return rs[at] == part[at] })
	if len(wrong) == 0 {
		return nil
	}
	at := wrong[0]
	return fmt.Errorf("%d of %d records are missing or differ; offset %d of %s has %.40q, want %.40q", len(wrong), len(part), at.offset, at.Place, rs[at], part[at])
}

func (rs records) equal(want records) error {
	if err := rs.contain(want); err != nil || len(rs) == len(want) {
		return err
	}
	return fmt.Errorf("there are %d records, want %d", len(rs), len(want))
}

// acknowledged returns the records of a topic for which the producer has an answer, as far as wanted selects them.
func (l *load) acknowledged(topic string, wanted func(history.Send) bool) records {
	acknowledged := records{}
	for _, w := range slices.Concat(l.judged.Writers, l.unjudged.Writers) {
		place := history.Place{Topic: topic, Partition: max(w.Place.Partition, 0)}
		for number, send := range w.Sends() {
			if w.Place.Topic == topic && send.Outcome == history.Acknowledged && wanted(send) {
				acknowledged[position{place, send.Offset}] = record{w.Key, string(history.Value(w.ID, int64(number), 0))}
			}
		}
	}
	return acknowledged
}

// span is a half-open range of offsets.
type span struct{ start, end int64 }

func (s span) has(offset int64) bool { return s.start <= offset && offset < s.end }

func namesOf(topics []topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}
	return names
}

// spans returns the offsets that the logs of topics have.
func (s *scenario) spans(c *kgo.Client, topics ...topic) map[history.Place]span {
	s.T.Helper()
	spans := map[history.Place]span{}
	s.Await("list the offsets", func(ctx context.Context) error {
		starts, startErr := kadm.NewClient(c).ListStartOffsets(ctx, namesOf(topics)...)
		ends, err := kadm.NewClient(c).ListEndOffsets(ctx, namesOf(topics)...)
		clear(spans)
		ends.Each(func(end kadm.ListedOffset) {
			spans[history.Place{Topic: end.Topic, Partition: end.Partition}] = span{starts[end.Topic][end.Partition].Offset, end.Offset}
		})
		return cmp.Or(startErr, err, starts.Error(), ends.Error())
	})
	return spans
}

// read returns the committed records of topics, as a new consumer gets them.
func (s *scenario) read(brokers []*virtual.Broker, topics ...topic) records {
	s.T.Helper()
	c := s.load.newClient(kgo.SeedBrokers(virtual.Addresses(brokers)...), kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
	defer c.Close()
	unread := map[history.Place]int64{} // ends of the partitions with further records
	for place, log := range s.spans(c, topics...) {
		if log.start < log.end {
			unread[place] = log.end
		}
	}
	c.AddConsumeTopics(namesOf(topics)...)
	got := records{}
	// The last offsets of a log may have expired. If they have not, the caller finds the records missing.
	for silence := within(progressLimit); len(unread) > 0 && silence.Err() == nil; {
		fetches := c.PollFetches(silence)
		s.load.report("final reader", fetches.Err())
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				got.add(r)
			}
			if r.Offset+1 >= unread[placeOf(r)] {
				delete(unread, placeOf(r))
			}
		}
		if fetches.NumRecords() > 0 {
			silence = within(progressLimit)
		}
	}
	return got
}
