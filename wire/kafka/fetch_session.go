package kafka

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// The epochs that begin and end a fetch session (KIP-227). In between, the epoch grows by 1 with each request.
const (
	sessionInitial = 0
	sessionFinal   = -1
)

// noSession is the session id in requests and answers without a session.
const noSession = 0

// sessionSweep is the interval at which a session reads all partitions, including those without news. Some changes do not
// wake a waiting fetch: for example, the log start offset grows, or a replica in the client's rack joins the ISR and becomes the preferred
// read replica (KIP-392).
const sessionSweep = 5 * time.Second

// partKey identifies a partition as the client does: from version 13 of Fetch on, with the id of its topic, and in older versions with the name.
type partKey struct {
	id        wire.TopicID
	name      string
	partition int32
}

// fetchPart is a partition in a session, with the parameters of the client's latest request for it.
type fetchPart struct {
	key       partKey
	offset    wire.Offset
	epoch     wire.LeaderEpoch // current leader epoch that the client knows
	lastEpoch wire.LeaderEpoch // leader epoch of the client's last record
	maxBytes  int32

	topic  wire.TopicID // latest known id of the topic
	known  string       // name of the topic with that id
	spot   wire.Spot    // entry of the session in the list of fetches that wait for the partition
	parked bool         // true while the field "spot" is in that list
	due    bool         // the partition is in fetchSession.due
	gone   bool         // the partition is no longer in the session
	own    bool         // the partition was allocated alone, and not as a part of fetchSession.list
	result int          // index + 1 of the partition's result in the present request, or 0 without a result

	// Latest offsets that the broker has sent to the client, or below zero if it has sent none. An incremental answer does not
	// repeat them.
	highWatermark, logStart wire.Offset
}

// fetchSession holds the partitions of a fetch session (KIP-227), or of one request without a session. In a fetch
// session, each request names only partitions that are new or have another fetch offset. Each answer has only
// partitions with news: new records, a changed high watermark or log start offset, a diverging log, a preferred read
// replica, or an error.
//
// A request reads only the partitions that are due. All others are parked, which means that wire.Parking wakes the session once
// they have news. So idle partitions cost memory, but no time.
//
//	named by a request ───────────┐
//	has news while parked ────────┼──> due ──read: no news──> parked
//	had records or an error, ─────┘     A request reads the partitions in the order of due. A partition with records
//	or did not fit in the answer        moves to the end of due, so that each partition gets its turn.
type fetchSession struct {
	id     int32
	byID   bool // the client names topics by id
	waiter *wire.Waiter

	// mu is locked during a request, except while the request waits. The client may send the next request over another
	// connection.
	mu    wire.DiskLock
	epoch int32 // epoch of the next request
	parts map[partKey]*fetchPart
	due   []*fetchPart
	swept time.Time // latest time at which all partitions were due
	busy  bool      // a request is in progress
	// The channel replaced is closed to end the wait of the present request when the next one begins. Both requests use the same
	// waiter, so a wake-up could otherwise reach the wrong request.
	replaced chan struct{}
	closed   bool
	bytes    int64 // estimated memory

	list []fetchPart // partitions of the first request, in one allocation
}

// fill sets the partitions from a request that names all of them.
func (s *fetchSession) fill(q *kmsg.FetchRequest) {
	n := 0
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	s.list = slices.Grow(s.list[:0], n)[:n]
	s.due = slices.Grow(s.due[:0], n)[:n]
	slot := 0
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			p := &s.list[slot]
			*p = fetchPart{key: keyOf(t, t.Partitions[j].Partition, q.Version), due: true}
			p.spot.Bind(s.waiter, p)
			p.ask(&t.Partitions[j])
			s.due[slot] = p
			slot++
		}
	}
}

// keyOf returns the key of a partition in a request.
func keyOf(t *kmsg.FetchRequestTopic, partition int32, version int16) partKey {
	if version >= fetchTopicIDs {
		return partKey{id: t.TopicID, partition: partition}
	}
	return partKey{name: t.Topic, partition: partition}
}

// ask stores the parameters of a request for the partition.
func (p *fetchPart) ask(q *kmsg.FetchRequestTopicPartition) {
	p.offset = wire.Offset(q.FetchOffset)
	p.epoch, p.lastEpoch = wire.LeaderEpoch(q.CurrentLeaderEpoch), wire.LeaderEpoch(q.LastFetchedEpoch)
	p.maxBytes = q.PartitionMaxBytes
}

// start prepares the session for its second request. The first request has called fill and settle. If the first request
// named a partition twice, the session keeps only the last entry.
func (s *fetchSession) start(byID bool, now time.Time) {
	s.byID, s.epoch, s.swept, s.bytes = byID, nextSessionEpoch(sessionInitial), now, 0
	s.replaced = make(chan struct{})
	s.parts = make(map[partKey]*fetchPart, len(s.list))
	for i := range s.list {
		p := &s.list[i]
		if twice := s.parts[p.key]; twice != nil {
			s.drop(twice)
		}
		s.parts[p.key] = p
		s.bytes += p.key.bytes()
	}
	if len(s.parts) < len(s.list) {
		s.due = slices.DeleteFunc(s.due, func(p *fetchPart) bool { return p.gone })
	}
}

// check returns an error code unless q is the next request of the session.
func (s *fetchSession) check(q *kmsg.FetchRequest) wire.ErrorCode {
	switch {
	case s.closed:
		return wire.FetchSessionIDNotFound
	case q.SessionEpoch != s.epoch:
		return wire.InvalidFetchSessionEpoch
	case s.byID != (q.Version >= fetchTopicIDs):
		return wire.FetchSessionTopicIDError
	}
	return wire.None
}

// nextSessionEpoch returns the epoch after the given one. The highest epoch is followed by 1, since 0 and -1 have other meanings.
func nextSessionEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

// growth returns the maximum number of bytes that a request can add to the session.
func (s *fetchSession) growth(q *kmsg.FetchRequest) (bytes int64) {
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			if key := keyOf(t, t.Partitions[j].Partition, q.Version); s.parts[key] == nil {
				bytes += key.bytes()
			}
		}
	}
	return bytes
}

// begin applies the changes of a request for which check has returned no error.
func (s *fetchSession) begin(q *kmsg.FetchRequest, now time.Time) {
	if s.busy { // an earlier request is in progress, on a connection that the client has abandoned
		for _, p := range s.parts {
			p.result = 0
		}
		close(s.replaced)
		s.replaced = make(chan struct{})
	}
	s.busy, s.epoch = true, nextSessionEpoch(s.epoch)
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			key := keyOf(t, t.Partitions[j].Partition, q.Version)
			p := s.parts[key]
			if p == nil {
				p = &fetchPart{key: key, own: true, highWatermark: wire.NoOffset, logStart: wire.NoOffset}
				p.spot.Bind(s.waiter, p)
				s.parts[key] = p
				s.bytes += key.bytes()
			}
			p.ask(&t.Partitions[j])
			s.makeDue(p)
		}
	}
	s.forget(q)
	if now.Sub(s.swept) >= sessionSweep {
		s.swept = now
		for _, p := range s.parts {
			s.makeDue(p)
		}
	}
}

// forget removes the partitions that the request lists as forgotten.
func (s *fetchSession) forget(q *kmsg.FetchRequest) {
	forgotten := false
	for i := range q.ForgottenTopics {
		t := &q.ForgottenTopics[i]
		for _, number := range t.Partitions {
			key := keyOf(&kmsg.FetchRequestTopic{Topic: t.Topic, TopicID: t.TopicID}, number, q.Version)
			if p := s.parts[key]; p != nil {
				s.drop(p)
				if p.own { // all other partitions share one allocation, which the session keeps
					s.bytes -= key.bytes()
				}
				forgotten = forgotten || p.due
			}
		}
	}
	if forgotten {
		s.due = slices.DeleteFunc(s.due, func(p *fetchPart) bool { return p.gone })
	}
}

func (s *fetchSession) drop(p *fetchPart) {
	delete(s.parts, p.key)
	p.gone, p.parked = true, false
	p.spot.Leave()
}

func (s *fetchSession) makeDue(p *fetchPart) {
	if !p.due {
		p.due = true
		s.due = append(s.due, p)
	}
}

// hasNews reports whether an incremental answer must have the partition.
func (p *fetchPart) hasNews(f *wire.Fetched) bool {
	return f.Records.Length > 0 || f.Err != nil || f.Diverging != nil || f.Preferred != nil ||
		f.HighWatermark != p.highWatermark || f.LogStartOffset != p.logStart
}

// storeOffsets stores the high watermark and the log start offset that the client learns from an answer.
func (p *fetchPart) storeOffsets(f *wire.Fetched) {
	p.highWatermark, p.logStart = f.HighWatermark, f.LogStartOffset
	if f.Err != nil {
		p.highWatermark = wire.NoOffset // the client must also learn that the error has ended
	}
}

// settle decides which partitions are due at the next request, and in which order.
func (s *fetchSession) settle(results []partResult) {
	var last []*fetchPart
	due := s.due[:0]
	for _, p := range s.due {
		if p.result == 0 { // the partition did not fit in the answer
			due = append(due, p)
			continue
		}
		r := &results[p.result-1]
		p.result = 0
		switch {
		case r.fetched.Records.Length > 0:
			last = append(last, p)
		case p.parked && r.quiet():
			p.due = false
		default:
			due = append(due, p)
		}
	}
	clear(s.due[len(due):])
	s.due = append(due, last...)
}

// reset is called after a request without a fetch session, so that the next request can reuse the memory of s. The
// partitions then no longer wake the connection. reset also discards the wake-ups that no request has handled. It collects
// them in the parameter "buffer", and returns this slice for the next call.
func (s *fetchSession) reset(buffer []*wire.Spot) []*wire.Spot {
	for i := range s.list {
		s.list[i].spot.Leave()
	}
	buffer = s.waiter.Ready(buffer[:0])
	clear(buffer)
	if cap(s.list) > partsKept {
		s.list, s.due = nil, nil
	}
	return buffer
}

// close closes the session, which then no longer waits for its partitions. If a request of the session waits for records, the
// broker answers this request now.
func (s *fetchSession) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, p := range s.parts {
		p.parked = false
		p.spot.Leave()
	}
	s.waiter.Wake()
}
