package replica

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A share group may fail to process a record. This file copies such records to the dead letter topic of the group
// (KIP-1191). The partition that gets the copies may have its leader on another broker. The rules in cluster/share say when a record
// must be copied, and when the copy must be repeated.
//
//	share.Effects.Dead --> copyDead --> goroutine: read the records, build a batch, produce it --> deadCopied --> share.Window.Buried

// deadCopied is the outcome of copying dead letters.
type deadCopied struct {
	window  *shareWindow
	next    wire.Offset // the dead letters below this offset are copied
	records int         // number of records that were copied
	err     error       // why the other dead letters were not copied; nil if the only reason was that the batch was full
}

const (
	// deadLetterTimeout is how long an attempt to copy dead letters waits for the dead letter topic.
	deadLetterTimeout = 10 * time.Second
	// maxDeadLetterBytes limits a batch of dead letters, unless its first record is larger.
	maxDeadLetterBytes = 1 << 20
)

// deadLetterHeaders are the names of the headers of dead letters, as in Kafka.
var deadLetterHeaders = struct{ topic, partition, offset, group, deliveries, message string }{
	"__dlq.errors.topic", "__dlq.errors.partition", "__dlq.errors.offset", "__dlq.errors.group", "__dlq.errors.delivery.count", "__dlq.errors.message",
}

// copyDead copies dead letters on another goroutine, which sends a deadCopied to the replica actor.
func (s *shareGroups) copyDead(w *shareWindow, dead []share.DeadLetters) {
	c := &deadLetterCopy{
		partitions: s.partitions, source: s.partition, log: s.log, group: w.key.Group, dead: dead, limit: s.partition.view.Load().HighWatermark,
	}
	self, send := s.self, s.sys.Send
	s.sys.Go(func() {
		copied := &deadCopied{window: w}
		copied.next, copied.err = c.run()
		if copied.next > 0 {
			copied.records = c.builder.Count()
		}
		send(self, copied)
	})
}

func (s *shareGroups) onDeadCopied(msg *deadCopied) {
	s.metrics.copyDead(msg.records)
	if !s.has(msg.window) {
		return
	}
	w := msg.window
	if msg.err != nil && w.copyError == nil { // one message for each series of failures
		s.logger.Warn("cannot copy dead letters, will try again", "group", w.key.Group, "err", msg.err)
	}
	w.copyError = msg.err
	w.rules.Buried(msg.next, msg.err, s.sys.Now())
	s.perform(w)
}

// loseDead reports dead letters that were archived without a copy.
func (s *shareGroups) loseDead(w *shareWindow, lost []share.DeadLetters) {
	records := 0
	for _, d := range lost {
		records += int(d.Last-d.First) + 1
	}
	s.metrics.loseDead(records)
	s.logger.Error("dead letters were archived without a copy, because the dead letter topic did not accept them", "group", w.key.Group,
		"records", records, "first", lost[0].First, "last", lost[len(lost)-1].Last, "err", w.copyError)
}

// deadLetterCopy is one attempt to copy dead letters.
type deadLetterCopy struct {
	partitions *Partitions
	source     *Partition
	log        *storage.Log
	group      wire.GroupID
	dead       []share.DeadLetters // sorted by offset
	limit      wire.Offset         // high watermark of the source

	whole   bool // dead letters have the key, value and headers of the record
	largest int  // largest batch that the topic accepts, in bytes
	now     int64
	builder record.Builder
	headers []record.RecordHeader // reused for each record
}

// run copies as many dead letters as fit into one batch. It returns the offset below which all are copied.
func (c *deadLetterCopy) run() (next wire.Offset, err error) {
	ps := c.partitions
	topic, whole, err := c.findTopic()
	if err != nil {
		return 0, err
	}
	if topic.ID == c.source.TP.Topic {
		// The group reads its own dead letter topic, which has these records already. So Troupe copies nothing.
		// Kafka: appends copies, which the group then gets. If the group cannot process them either, Kafka copies them again, without end.
		return c.dead[len(c.dead)-1].Last + 1, nil
	}
	c.whole, c.largest, c.now = whole, topic.Limits.MaxBatchBytes, ps.Sys.Now().UnixMilli()
	if next, err = c.build(); err != nil || c.builder.Count() == 0 {
		return next, err
	}
	checked, err := record.CheckWithin(ps.Memory.Work, c.builder.Finish(wire.NoProducer, -1, -1), topic.Limits, c.now)
	if err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	NewForwarder(ps).Produce(&wire.Produce{
		Topic: topic.ID, Partition: c.source.TP.Partition % topic.Partitions, Acks: wire.AcksAll, Deadline: ps.Sys.Now().Add(deadLetterTimeout),
		Batches: checked.Batches, Done: doneFunc(func(err error) { done <- err }),
	})
	if err := <-done; err != nil {
		return 0, err
	}
	return next, nil
}

// findTopic returns the dead letter topic of the group, and whether dead letters must have the data of their records. If the topic does not exist,
// findTopic creates it, unless the configuration forbids this.
func (c *deadLetterCopy) findTopic() (topic wire.Topic, whole bool, err error) {
	sys := c.partitions.Sys
	to, err := sys.Image.Load().DeadLetterTopic(c.group)
	switch {
	case err != nil:
		return topic, false, err
	case to.Name == "":
		return topic, false, wire.Errorf(wire.UnknownTopicOrPartition, "the group has no dead letter topic any more")
	case to.Missing:
		ctx, cancel := context.WithTimeout(sys.Lost(), deadLetterTimeout)
		defer cancel()
		if err := c.partitions.CreateTopic(ctx, to.NewTopic()); err != nil && wire.Code(err) != wire.TopicAlreadyExists {
			return topic, false, wire.Errorf(wire.Code(err), "cannot create the dead letter topic %q: %v", to.Name, err)
		}
	}
	topic, ok := sys.Image.Load().Topic(to.Name)
	if !ok {
		return topic, false, wire.Errorf(wire.UnknownTopicOrPartition, "the dead letter topic %q does not exist yet", to.Name)
	}
	return topic, to.Copy, nil
}

// build fills the builder with dead letters. It returns the offset of the first dead letter that does not fit into the batch. If all
// fit, it returns the offset after the last one.
func (c *deadLetterCopy) build() (next wire.Offset, err error) {
	if last := c.dead[len(c.dead)-1].Last; last >= c.limit { // a new leader may not know yet that the records are committed
		return 0, wire.Errorf(wire.NotLeaderOrFollower, "the high watermark %d has not passed the dead letter at offset %d yet", c.limit, last)
	}
	source := deadLetterSource{log: c.partitions.history(c.source, c.log), limit: c.limit, memory: c.partitions.Memory.Work, whole: c.whole}
	defer source.close()
	for i := range c.dead {
		d := &c.dead[i]
		for next = d.First; next <= d.Last; next++ {
			found, err := source.find(next, d.Last)
			if err != nil {
				return 0, err
			}
			if found == nil {
				break
			}
			if next = found.Offset; !c.add(d, found) {
				return next, nil
			}
		}
		next = d.Last + 1
	}
	return next, nil
}

// add appends the dead letter for a record to the batch. It returns false if the batch has no room for it.
func (c *deadLetterCopy) add(d *share.DeadLetters, r *record.Record) bool {
	names, tp := &deadLetterHeaders, c.source.TP
	message := "Offset delivery count exceeded the threshold." // these texts are the same as in Kafka
	if d.Rejected {
		message = "Offset rejected by client."
	}
	c.headers = append(c.headers[:0],
		record.RecordHeader{Key: names.topic, Value: []byte(c.source.Topic)},
		record.RecordHeader{Key: names.partition, Value: strconv.AppendInt(nil, int64(tp.Partition), 10)},
		record.RecordHeader{Key: names.offset, Value: strconv.AppendInt(nil, int64(r.Offset), 10)},
		record.RecordHeader{Key: names.group, Value: []byte(c.group)},
		record.RecordHeader{Key: names.deliveries, Value: strconv.AppendInt(nil, int64(d.Deliveries), 10)},
		record.RecordHeader{Key: names.message, Value: []byte(message)},
	)
	own := len(c.headers)
	if !c.whole {
		r = new(record.Record)
	}
	for _, h := range r.Headers { // Kafka: copies no headers in version 4.4.0. Troupe copies the headers of the record.
		// The headers above have priority over headers of the record with the same names.
		if !slices.ContainsFunc(c.headers[:own], func(first record.RecordHeader) bool { return first.Key == h.Key }) {
			c.headers = append(c.headers, h)
		}
	}
	key, value := r.Key, r.Value
	if record.HeaderBytes+c.builder.RecordBytes(c.now, key, value, c.headers) > c.largest {
		// With the data of its record, the dead letter would be larger than the topic allows.
		key, value, c.headers = nil, nil, c.headers[:own]
	}
	if c.builder.Count() > 0 && c.builder.Len()+c.builder.RecordBytes(c.now, key, value, c.headers) > min(c.largest, maxDeadLetterBytes) {
		return false
	}
	c.builder.Append(c.now, key, value, c.headers)
	return true
}

// deadLetterSource reads single records of a log.
type deadLetterSource struct {
	log    history
	limit  wire.Offset
	memory *wire.Budget
	whole  bool // the caller needs the key, value and headers

	head   record.Header // of the present batch
	batch  *wire.Buffer  // nil before the first batch
	claim  wire.Claim
	reader record.Reader
	opaque bool // the records of the present batch cannot be read, or are not needed
	record record.Record
}

func (s *deadLetterSource) close() {
	s.reader.Close()
	s.claim.Give()
	s.batch.Release()
	s.batch, s.claim = nil, wire.Claim{}
}

// find returns the first record between two offsets, both inclusive, or nil. If only the offset of a record is known,
// the returned record has no data. The result is valid until the next call.
func (s *deadLetterSource) find(from, last wire.Offset) (*record.Record, error) {
	for from <= last {
		if s.batch == nil || from > s.head.LastOffset() {
			if start := s.log.start(); from < start { // the record is deleted already
				s.record = record.Record{Offset: from}
				return &s.record, nil
			}
			if found, err := s.open(from); !found || err != nil {
				return nil, err
			}
		}
		from = max(from, s.head.BaseOffset)
		switch {
		case from > last:
		case s.head.Control():
			from = s.head.NextOffset()
		case s.opaque:
			s.record = record.Record{Offset: from}
			return &s.record, nil
		case s.record.Offset >= from && s.record.Offset <= last && s.record.Offset <= s.head.LastOffset():
			return &s.record, nil
		case s.record.Offset > last:
			return nil, nil
		case s.reader.Next(&s.record):
		case s.reader.Err() != nil:
			s.opaque = true // members cannot read these records either
		default:
			from = s.head.NextOffset()
		}
	}
	return nil, nil
}

// open reads the batch that contains an offset. If no batch contains the offset, it reads the next batch. It returns false at the end of the log.
func (s *deadLetterSource) open(at wire.Offset) (found bool, err error) {
	s.close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	records, _, err := s.log.await(ctx, at, s.limit, 1, wire.ReadUncommitted)
	if err != nil || records.Length == 0 {
		return false, err
	}
	defer records.Release()
	batch := wire.NewBuffer(records.Length)
	if err = records.ReadInto(batch.Bytes); err == nil {
		s.head, err = record.ParseHeader(batch.Bytes)
	}
	if err != nil {
		batch.Release()
		return false, err
	}
	s.batch, s.record = batch, record.Record{Offset: -1}
	s.opaque = !s.whole && int64(s.head.Count) == int64(s.head.LastOffsetDelta)+1
	if s.opaque || s.head.Control() {
		return true, nil
	}
	claim, ok := s.memory.Claim(record.MemoryToRead(batch.Bytes, record.DefaultMaxDecompressed))
	if !ok {
		return false, wire.Errorf(wire.NotLeaderOrFollower, "the broker is stopping")
	}
	s.claim = claim
	s.opaque = s.reader.Reset(batch.Bytes, record.DefaultMaxDecompressed) != nil
	return true, nil
}
