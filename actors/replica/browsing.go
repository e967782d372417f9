package replica

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file reads records that the console shows. It must not slow down producers and consumers:
//
//   - A request takes at most browseTime, unless it waits for tiered storage, and the answer has at most browsedBytes.
//   - Reading a page of records stops once the page is full. Only a search reads much of the log. So this broker carries out one
//     search at a time, and the search pauses for three quarters of its time.
//
// The answer says which part of the log was read. The next request continues there.

const (
	browseTime     = 800 * time.Millisecond
	browsedBytes   = 16 << 20 // bytes of all values in an answer; the keys and the headers have the same limit
	maxBrowseLimit = 1000     // maximum number of records from one range
	// Reading begins with small pieces, since a page of records is usually small.
	firstBrowsePiece = 64 << 10
	maxBrowsePiece   = 512 << 10
	searchPause      = 3 // pause after each piece of a search, as a multiple of the time that the piece took
	// maxBrowseStep is the number of bytes that the method backwards may read in one step. If the offsets of a step have
	// more bytes, backwards repeats the step with fewer offsets.
	maxBrowseStep = 8 << 20
)

// Browse reads records of the partitions that this broker leads.
func (ps *Partitions) Browse(ctx context.Context, q *wire.Browse) *wire.Browsed {
	waiting, stop := context.WithTimeout(ctx, patience)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, browseTime)
	defer cancel()
	answer := &wire.Browsed{Partitions: make([]wire.BrowsedPartition, len(q.Ranges))}
	b := browsing{ps: ps, ctx: ctx, waiting: waiting, q: q, limit: min(q.Limit, maxBrowseLimit), searches: len(q.Keys)+len(q.Text)+len(q.Header) > 0}
	if b.limit > 0 {
		b.cut = max(min(q.Cut, browsedBytes/(b.limit*max(len(q.Ranges), 1))), 1)
	}
	if b.searches {
		select {
		case ps.searching <- struct{}{}:
			defer func() { <-ps.searching }()
		case <-ctx.Done():
			b.limit = 0 // reads nothing, so the next request begins at the same offsets
		}
	}
	end := ps.Sys.Now().Add(browseTime)
	for i := range q.Ranges {
		now := ps.Sys.Now()
		b.until = now.Add(end.Sub(now) / time.Duration(len(q.Ranges)-i))
		answer.Partitions[i] = b.partition(&q.Ranges[i])
	}
	return answer
}

// HoldSearches makes searches wait, for tests, until the returned function is called.
func (ps *Partitions) HoldSearches() (release func()) {
	ps.searching <- struct{}{}
	return func() { <-ps.searching }
}

// browsing is a request that is being answered.
type browsing struct {
	ps       *Partitions
	ctx      context.Context // ends after browseTime
	q        *wire.Browse
	searches bool
	limit    int
	cut      int
	until    time.Time // end of the time for the present range
	view     *LeaderView
	history  history
	waiting  context.Context // ends the wait for downloads from tiered storage
	reader   record.Reader
	rec      record.Record
	line     []byte // a header as text, for selectsHeader
}

func (b *browsing) partition(r *wire.BrowseRange) wire.BrowsedPartition {
	view, h, _, err := b.ps.leadingHistory(b.q.Topic, r.Partition, wire.NoEpoch)
	if err != nil {
		return failedBrowse(err)
	}
	b.view, b.history = view, h
	got := wire.BrowsedPartition{
		LogStartOffset: view.Start, HighWatermark: view.HighWatermark, LastStableOffset: view.LastStable, Bytes: view.Log.Size(),
		From: min(max(r.From, view.Start), view.HighWatermark), Before: view.HighWatermark,
	}
	got.Tier = b.ps.TierStatus(b.q.Topic, r.Partition)
	if r.Before != wire.NoOffset {
		got.Before = max(min(r.Before, view.HighWatermark), got.From)
	}
	switch {
	case b.limit <= 0 && b.q.Backwards:
		got.From = got.Before
	case b.limit <= 0:
		got.Before = got.From
	case b.q.Backwards:
		got.Records, got.From, got.Err = b.backwards(got.From, got.Before)
	default:
		s := sweep{browsing: b, next: got.From, before: got.Before}
		got.Err = s.run()
		got.Records, got.Before = s.records, s.next
	}
	return got
}

func failedBrowse(err error) wire.BrowsedPartition {
	return wire.BrowsedPartition{
		Err: err, LogStartOffset: wire.NoOffset, HighWatermark: wire.NoOffset, LastStableOffset: wire.NoOffset, From: wire.NoOffset, Before: wire.NoOffset,
	}
}

// backwards returns the last records of a range, and the start of the part that it has read. Batches can only be read
// forwards. So the method first reads the last offsets of the range, and then, step by step, the offsets before them.
// After a step with few bytes, the next step covers twice as many offsets.
func (b *browsing) backwards(from, before wire.Offset) (records []wire.BrowsedRecord, reached wire.Offset, err error) {
	width := wire.Offset(b.limit)
	for from < before && len(records) < b.limit {
		start := max(from, before-width)
		s := sweep{browsing: b, next: start, before: before, last: true}
		if err := s.run(); err != nil {
			return records, before, err
		}
		if s.next < before && width > 1 {
			width = max(width/4, 1)
			continue
		}
		before, records = start, append(s.records, records...)
		if extra := len(records) - b.limit; extra >= 0 {
			records = records[extra:]
			before = records[0].Offset
		}
		if s.read < maxBrowseStep/4 {
			width *= 2
		}
		if !b.goesOn() {
			break
		}
	}
	return records, before, nil
}

// sweep reads a range forwards, up to the limit of records or until the time is over. If sweep.last is true, it
// reads the whole range, but at most about maxBrowseStep bytes, and keeps the last records.
type sweep struct {
	*browsing

	next    wire.Offset // end of the part that has been read
	before  wire.Offset
	last    bool
	read    int // bytes, after decompression
	records []wire.BrowsedRecord
}

func (s *sweep) run() error {
	for size := firstBrowsePiece; s.next < s.before; size = min(2*size, maxBrowsePiece) {
		began := s.ps.Sys.Now()
		batches, aborted, err := s.piece(size)
		if err != nil {
			return err
		}
		if batches == nil { // the rest of the range has no records any more
			s.next = s.before
			break
		}
		more := s.batches(batches.Bytes, &aborted)
		batches.Release()
		if !more || s.last && s.read > maxBrowseStep || !s.last && !s.goesOn() {
			break
		}
		if s.searches {
			s.ps.Sys.Pause(s.ctx, searchPause*s.ps.Sys.Now().Sub(began)) // requests of clients need the processor and the disk, too
		}
	}
	if extra := len(s.records) - s.limit; extra > 0 {
		s.records = s.records[extra:]
	}
	return nil
}

// piece copies about the given number of bytes from the log, and returns the aborted transactions in them. It returns no buffer
// if the log has no more records. Aborted transactions are known only below the last stable offset.
func (s *sweep) piece(size int) (*wire.Buffer, record.Aborted, error) {
	var (
		lent    wire.Records
		aborted []wire.AbortedTransaction
		err     error
	)
	if s.next < s.view.LastStable {
		lent, aborted, err = s.history.await(s.waiting, s.next, s.view.LastStable, size, wire.ReadCommitted)
	}
	if err == nil && lent.Length == 0 {
		lent, _, err = s.history.await(s.waiting, max(s.next, s.view.LastStable), s.view.HighWatermark, size, wire.ReadUncommitted)
	}
	if err != nil || lent.Length == 0 {
		return nil, record.Aborted{}, err
	}
	defer lent.Release()
	batches := wire.NewBuffer(lent.Length)
	if err := lent.ReadInto(batches.Bytes); err != nil {
		batches.Release()
		return nil, record.Aborted{}, err
	}
	return batches, record.NewAborted(aborted), nil
}

// batches reads the complete batches in b. It returns false at the end of the range, and once it has enough records.
func (s *sweep) batches(b []byte, aborted *record.Aborted) bool {
	for s.next < s.before {
		h, batch, rest, err := record.Next(b)
		if err != nil { // the last batch is incomplete
			return true
		}
		b = rest
		if !s.batch(&h, batch, aborted.Contains(&h)) {
			return false
		}
		s.next = max(s.next, min(h.NextOffset(), s.before))
	}
	return false
}

// batch adds the selected records of a batch. It returns false once there are enough.
func (s *sweep) batch(h *record.Header, batch []byte, aborted bool) bool {
	claim, ok := s.ps.Memory.Work.Claim(record.MemoryToRead(batch, record.DefaultMaxDecompressed))
	if !ok { // the broker is stopping
		return false
	}
	defer claim.Give()
	defer s.reader.Close()
	sample := s.sample(h, aborted)
	err := s.reader.Reset(batch, record.DefaultMaxDecompressed)
	s.read += max(len(batch), s.reader.Size())
	if err == nil && !s.mayHaveSelected() {
		return true
	}
	for err == nil && s.reader.Next(&s.rec) {
		if s.rec.Offset < s.next || !s.selects(h) {
			continue
		}
		if s.rec.Offset >= s.before {
			return true
		}
		if !s.add(s.copied(sample)) {
			return false
		}
	}
	if err = s.reader.Err(); err == nil {
		return true
	}
	sample.Offset, sample.State, sample.Value = max(h.BaseOffset, s.next), wire.RecordUnreadable, []byte(wire.Sentence(err))
	sample.KeyBytes, sample.ValueBytes = -1, int32(len(sample.Value))
	return s.add(sample)
}

// sample returns what all records of a batch have in common.
func (s *sweep) sample(h *record.Header, aborted bool) wire.BrowsedRecord {
	sample := wire.BrowsedRecord{Producer: wire.NoProducer, Timestamp: h.MaxTimestamp}
	if h.Transactional() {
		sample.Producer = h.Producer
	}
	switch {
	case aborted:
		sample.State = wire.RecordAborted
	case h.BaseOffset >= s.view.LastStable:
		sample.State = wire.RecordPending
	}
	if codec := h.Codec(); codec != record.None {
		sample.Codec = codec.String()
	}
	return sample
}

// add appends a record to s.records, and returns false once there are enough records.
func (s *sweep) add(r wire.BrowsedRecord) bool {
	s.records = append(s.records, r)
	if s.last {
		if len(s.records) >= 2*s.limit {
			s.records = append(s.records[:0], s.records[len(s.records)-s.limit:]...)
		}
		return true
	}
	s.next = r.Offset + 1
	return len(s.records) < s.limit
}

// mayHaveSelected is a quick test on the bytes of the present batch. If it returns false, no record of the batch has the
// requested key, text and header.
func (s *sweep) mayHaveSelected() bool {
	for part := range bytes.SplitSeq(s.q.Header, []byte(":")) { // a batch stores the name and the value of a header without the colon, so look for each of them
		if !s.reader.Contains(bytes.TrimSpace(part)) {
			return false
		}
	}
	return s.reader.Contains(s.q.Text) && (len(s.q.Keys) == 0 || slices.ContainsFunc(s.q.Keys, s.reader.Contains))
}

func (s *sweep) selects(h *record.Header) bool {
	if !s.searches {
		return true
	}
	return !h.Control() && bytes.Contains(s.rec.Value, s.q.Text) && s.selectsHeader() &&
		(len(s.q.Keys) == 0 || s.rec.Key != nil && slices.ContainsFunc(s.q.Keys, func(key []byte) bool { return bytes.Equal(key, s.rec.Key) }))
}

// selectsHeader reports whether one of the present record's headers has the requested text.
func (s *sweep) selectsHeader() bool {
	return len(s.q.Header) == 0 || slices.ContainsFunc(s.rec.Headers, func(h record.RecordHeader) bool {
		s.line = append(append(append(s.line[:0], h.Key...), ": "...), h.Value...)
		return bytes.Contains(s.line, s.q.Header)
	})
}

// copied returns a copy of the present record, with shortened key, value and headers.
func (s *sweep) copied(r wire.BrowsedRecord) wire.BrowsedRecord {
	rec := &s.rec
	r.Offset, r.Timestamp = rec.Offset, rec.Timestamp
	if h := s.reader.Header(); h.Control() {
		r.State = markerState(rec)
		r.KeyBytes, r.ValueBytes = -1, -1
		return r
	}
	r.Key, r.KeyBytes = s.cutOff(rec.Key)
	r.Value, r.ValueBytes = s.cutOff(rec.Value)
	room := s.cut
	for i := range rec.Headers {
		h := &rec.Headers[i]
		if room -= len(h.Key) + len(h.Value) + 1; room < 0 {
			r.MoreHeaders = len(rec.Headers) - i
			break
		}
		r.Headers = append(r.Headers, wire.BrowsedHeader{Key: h.Key, Value: bytes.Clone(h.Value), Null: h.Value == nil})
	}
	return r
}

func markerState(rec *record.Record) wire.RecordState {
	if record.Commits(rec) {
		return wire.RecordCommit
	}
	return wire.RecordAbort
}

// cutOff returns a copy of the beginning of a text, and the size of the whole text, or -1 for null.
func (b *browsing) cutOff(text []byte) ([]byte, int32) {
	if text == nil {
		return nil, -1
	}
	return bytes.Clone(text[:min(len(text), b.cut)]), int32(len(text))
}

func (b *browsing) goesOn() bool { return b.ctx.Err() == nil && b.ps.Sys.Now().Before(b.until) }
