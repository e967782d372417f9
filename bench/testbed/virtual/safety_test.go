//go:build synctests

package virtual_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"strings"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// checkSafety ends the load, and compares what the clients have seen with the topics, their replicas and their copies.
func (s *scenario) checkSafety() {
	s.note("the load ends")
	s.load.stopWriting()
	s.load.writers.Wait()
	if s.Retention {
		s.checkRetention()
	}
	if s.Transactions {
		s.awaitTransactions()
	}
	if s.Registry {
		s.expect("the schemas", s.compareSchemas(s.members, s.load.book.before(time.Now())))
	}
	final := s.read(s.members, s.lastingTopics()...)
	s.recordFinalReading(final)
	func() {
		defer s.checkHistory() // also if a wait fails, because the history often has the cause
		s.checkErased("the compacted topic", final, s.load.now())
		s.checkGroups(final.of(eventsTopic))
		if s.Standby {
			s.checkStandby(final)
		}
		s.load.stop()
		s.checkFeaturesHaveActed()
		s.recordReplicas()
	}()
	if s.Backups {
		from := s.anyBackup()
		s.takeStandbyDown()
		s.takeAllDown(s.members)
		s.restoreCluster(from)
	}
	for _, c := range s.copies {
		s.checkCopy(c, final)
	}
	s.checkNoPanic()
	s.checkJournals()
}

func (s *scenario) checkNoPanic() {
	for line := range strings.Lines(s.Log.Summary()) {
		if strings.Contains(line, "actor panicked") {
			s.T.Errorf("safety: %s", line)
		}
	}
}

// checkFeaturesHaveActed checks that the run has tested compaction and tiering at all.
func (s *scenario) checkFeaturesHaveActed() {
	always := func(history.Send) bool { return true }
	const severalSegments = 150 // records
	if written := s.load.acknowledged(keysTopic, always); len(written) > severalSegments {
		s.Await("compaction removes records", func(context.Context) error {
			if s.read(s.members, topic{name: keysTopic}).contain(written) == nil {
				return errors.New("the topic has all its records")
			}
			return nil
		})
	}
	if len(s.load.acknowledged(tieredTopic, always)) > severalSegments {
		s.Await("tiering frees the disk", func(ctx context.Context) error { return s.hasFreed(ctx, tieredTopic) })
	}
}

func (s *scenario) expect(what string, err error) {
	s.T.Helper()
	if err != nil {
		s.T.Errorf("%s safety: %s: %v", clock(), what, err)
	}
}

// checkNoOutdatedEnd checks that a broker does not answer as the leader of a partition that has gone on without it.
func (s *scenario) checkNoOutdatedEnd(b *virtual.Broker) {
	c := s.load.newClient(kgo.SeedBrokers(b.Config.Listeners[0].Address))
	defer c.Close()
	before := s.load.now() - 4*time.Second // a leader that is cut off may answer for so long
	acknowledged := s.load.acknowledged(eventsTopic, func(send history.Send) bool { return send.Done < before })
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: eventsTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: 0, CurrentLeaderEpoch: -1, Timestamp: wire.LatestTimestamp}, {Partition: 1, CurrentLeaderEpoch: -1, Timestamp: wire.LatestTimestamp},
	}}}
	answer, err := request.RequestWith(within(time.Second), c.SeedBrokers()[0])
	if err != nil {
		return
	}
	for _, p := range answer.Topics[0].Partitions {
		if _, ok := acknowledged[position{history.Place{Topic: eventsTopic, Partition: p.Partition}, p.Offset}]; ok && p.ErrorCode == 0 {
			s.expect("end of a log", fmt.Errorf("%s says that partition %d ends at offset %d, which has an acknowledged record", b, p.Partition, p.Offset))
		}
	}
}

// awaitTransactions waits until all orders are processed, and no transaction is open.
func (s *scenario) awaitTransactions() {
	orders := s.read(s.members, topic{name: ordersTopic})
	s.Await("the transactions end", func(ctx context.Context) error {
		if offset := s.offsets(s.admin, processorGroup)[history.Place{Topic: ordersTopic}]; offset < int64(len(orders)) {
			return fmt.Errorf("%d of %d orders are processed", offset, len(orders))
		}
		open, err := s.admin.OpenTransactions(ctx, accountsTopic)
		if len(open) > 0 {
			return fmt.Errorf("open are %+v", open)
		}
		return err
	})
}

// offsets returns the committed offsets of a group.
func (s *scenario) offsets(admin *client.Client, group string) map[history.Place]int64 {
	offsets := map[history.Place]int64{}
	s.Await("fetch the offsets of "+group, func(ctx context.Context) error {
		found, err := admin.FetchOffsets(ctx, group)
		for _, o := range found {
			offsets[history.Place{Topic: o.Topic, Partition: o.Partition}] = int64(o.Offset)
		}
		return ignore(err, wire.GroupIDNotFound)
	})
	return offsets
}

func (s *scenario) recordFinalReading(final records) {
	l := s.load
	for _, t := range s.lastingTopics() {
		for _, place := range t.places() {
			reader, end := l.recorder.NewReader(l.now(), history.Reading{Client: "final reader", Place: place, Final: true}), int64(0)
			for _, at := range final.positions() {
				if r := final[at]; at.Place == place && !strings.HasPrefix(r.key, erasedPrefix) {
					reader.Read(l.now(), at.offset, []byte(r.value))
					end = at.offset + 1
				}
			}
			reader.End(l.now(), end)
		}
	}
}

// recordReplicas adds the batches on the disks to the history, for the topics that keep all of them there.
func (s *scenario) recordReplicas() {
	for _, name := range []string{eventsTopic, pairTopic} {
		s.awaitHealthy()
		for _, b := range s.replicasOf(name) {
			synctest.Wait()
			var batches []history.Batch
			for _, dir := range b.Config.Data {
				err := storage.Dump(b.Disk(), path.Join(dir, name+"-0"), storage.DumpOptions{}, func(d storage.Dumped) error {
					if h := d.Batch; h != nil {
						batches = append(batches, history.Batch{Base: int64(h.BaseOffset), Last: int64(h.LastOffset()), Epoch: int32(h.LeaderEpoch), Sum: uint64(h.CRC)})
					}
					return nil
				})
				s.expect("read a replica", ignore(err, fs.ErrNotExist))
			}
			s.load.recorder.Replica(s.load.now(), b.ID, history.Place{Topic: name}, 0, batches, "")
		}
	}
}

func (s *scenario) checkHistory() {
	s.load.recorder.Finish(s.load.now())
	s.expect("write the history", s.load.recorder.Close())
	report, err := history.Check(&s.load.file)
	if err != nil {
		s.T.Fatal(err)
	}
	for _, finding := range report.Found.Witnesses {
		s.T.Errorf("safety: %s", finding)
	}
	e := report.Evidence
	s.note("%d records were acknowledged, and %d transfers made", e.Acknowledged, e.Transfers)
	if e.Final < e.Places || e.Acknowledged == 0 || s.Transactions && e.Transfers == 0 {
		s.T.Errorf("evidence of the history = %+v, want all partitions read, and work of all clients", e)
	}
}

// checkRetention checks that the log has all young records and no gap, and that old records expire.
func (s *scenario) checkRetention() {
	got := s.read(s.members, topic{name: recentTopic})
	expired := s.load.now() - retention
	young := s.load.acknowledged(recentTopic, func(send history.Send) bool { return send.Sent > expired })
	s.expect("records within their retention", got.contain(young))
	s.Await("old records expire", func(ctx context.Context) error {
		start, _, err := s.admin.ListOffset(ctx, recentTopic, 0, wire.EarliestTimestamp)
		if err != nil || start == 0 {
			return cmp.Or(err, errors.New("the log begins at offset 0"))
		}
		kept := s.load.acknowledged(recentTopic, func(send history.Send) bool { return send.Offset >= int64(start) })
		s.expect("records after the log start", got.contain(kept))
		return nil
	})
}

// checkErased checks that no key has come back that was erased before a time.
func (s *scenario) checkErased(what string, got records, before time.Duration) {
	for key, at := range got.of(keysTopic).latest() {
		if erased, ok := s.load.erased[key]; ok && erased < before && got[at].value != "" {
			s.expect(what, fmt.Errorf("the key %s was erased at %v, but has a value at offset %d", key, erased, at.offset))
			return
		}
	}
}

// checkGroups checks that each group gets exactly the records of its topic.
func (s *scenario) checkGroups(events records) {
	for group, consumed := range s.load.consumed {
		s.Await("safety: the group "+group+" gets all records", func(context.Context) (err error) {
			s.load.locked(func() { err = consumed.equal(events) })
			return err
		})
	}
}

// checkStandby checks that the standby gets the same records and offsets.
func (s *scenario) checkStandby(final records) {
	var got records
	admin := s.Connect(s.standby.Brokers...)
	s.Await("safety: the standby gets all records", func(ctx context.Context) error {
		err := s.restartOutdatedCopy(ctx, admin)
		got = s.read(s.standby.Brokers, s.lastingTopics()...)
		for _, t := range s.lastingTopics() {
			if t.content == history.Latest {
				err = cmp.Or(err, s.hasLatestKeys(got, s.load.now()))
			} else {
				err = cmp.Or(err, got.of(t.name).equal(final.of(t.name)))
			}
		}
		return err
	})
	if s.Registry {
		s.Await("safety: the standby serves all schemas", func(context.Context) error {
			return s.compareSchemas(s.standby.Brokers, s.load.book.before(time.Now()))
		})
	}
	s.checkErased("the standby", got, s.load.now())
	if s.Groups {
		s.Await("safety: the standby gets the offsets", func(context.Context) error {
			if copied, want := s.offsets(admin, consumerGroup), s.offsets(s.admin, consumerGroup); !maps.Equal(copied, want) {
				return fmt.Errorf("it has %v, want %v", copied, want)
			}
			return nil
		})
	}
}

// restartOutdatedCopy follows the advice of a mirror that may have missed tombstones. Any other problem of a partition is an error.
func (s *scenario) restartOutdatedCopy(ctx context.Context, admin *client.Client) error {
	mirrors, err := admin.DescribeMirrors(ctx, client.MirrorQuery{})
	if err != nil {
		return err
	}
	for _, t := range mirrors[0].Mirrored {
		for _, p := range t.Partitions {
			if p.Stopped && t.Name == keysTopic && strings.Contains(p.Problem, "delete.retention.ms") {
				s.note("restart the copy of %s", t.Name)
				err = admin.ChangeMirror(ctx, client.MirrorChange{Name: mirrors[0].Name, Action: wire.MirrorRestart, Topics: []string{t.Name}})
			}
			if p.Problem != "" {
				return errors.Join(fmt.Errorf("%s: %s", t.Name, p.Problem), err)
			}
		}
	}
	return nil
}

// hasLatestKeys returns an error unless each key has the last value that was acknowledged before a time, or a later one.
func (s *scenario) hasLatestKeys(got records, before time.Duration) error {
	latest := got.of(keysTopic).latest()
	for key, want := range s.load.acknowledged(keysTopic, func(send history.Send) bool { return send.Done < before }).latest() {
		if at, ok := latest[key]; !ok || at.offset < want.offset {
			return fmt.Errorf("the key %s lacks its record at offset %d, and has no later one", key, want.offset)
		}
	}
	return nil
}

// checkOffsetsWithin checks that the consumer group is not ahead of the records of a copy.
func (s *scenario) checkOffsetsWithin(admin *client.Client, copied records) {
	for place, offset := range s.offsets(admin, consumerGroup) {
		if _, ok := copied[position{place, offset - 1}]; !ok && offset > 0 {
			s.expect("offsets of a copy", fmt.Errorf("the group has offset %d in %s, beyond the records", offset, place))
		}
	}
}

// checkProcessedOrders checks that a copy has the transfers of exactly the orders below the processor's offset.
func (s *scenario) checkProcessedOrders(admin *client.Client, copied records) {
	offset, entries := s.offsets(admin, processorGroup)[history.Place{Topic: ordersTopic}], countEntries(copied)
	for at, order := range copied.of(ordersTopic) {
		if n := entries[order.value]; n > 0 != (at.offset < offset) {
			s.expect("transactions of a copy", fmt.Errorf("the order at offset %d has %d entries, but the processor has offset %d", at.offset, n, offset))
			return
		}
	}
}

// countEntries returns the number of debits and credits, by order.
func countEntries(rs records) map[string]int {
	entries := map[string]int{}
	for _, r := range rs.of(accountsTopic) {
		order, _ := history.ParseEntry([]byte(r.value))
		entries[string(order)]++
	}
	return entries
}

// checkCopy checks that a restore has all records from before its backup, no others than the original, and whole transactions.
func (s *scenario) checkCopy(c restoredCopy, final records) {
	what := "the restore of " + c.id
	early := func(send history.Send) bool { return send.Done < c.ordered }
	for _, t := range c.topics {
		if t.content == history.Latest {
			s.expect(what, s.hasLatestKeys(c.records, c.ordered))
			s.checkErased(what, c.records, c.ordered)
			continue
		}
		s.expect(what, c.records.contain(s.load.acknowledged(t.name, early)))
		s.expect("the original of "+what, final.contain(c.records.of(t.name)))
		if t.content != history.Transfers {
			continue
		}
		entries := countEntries(c.records)
		for _, order := range s.load.acknowledged("teller", early) {
			entries[order.value] += 0 // a committed transfer must not be absent
		}
		for order, n := range entries {
			if n != 2 {
				s.expect(what, fmt.Errorf("the order %q has %d entries, want a debit and a credit", order, n))
				break
			}
		}
	}
}
