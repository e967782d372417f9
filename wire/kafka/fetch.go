package kafka

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// Versions of Fetch in which its layout or behaviour changes.
const (
	fetchHasSessions = 7
	fetchRack        = 11
	fetchFlexible    = 12
	fetchTopicIDs    = 13
	fetchEndpoints   = 16
)

// fetchOfKafkaGo is the version of Fetch in which segmentio/kafka-go reads. After an answer with only an empty batch, this
// library reads the partition again from offset 1.
const fetchOfKafkaGo = 10

var fetchShape = shape{
	flexible: fetchFlexible,
	fields: []field{
		bytesOf(4).upTo(14),                   // replica id
		bytesOf(4),                            // max wait
		bytesOf(4),                            // min bytes
		bytesOf(4),                            // max bytes
		bytesOf(1),                            // isolation level
		bytesOf(4 + 4).from(fetchHasSessions), // session id and epoch
		list(
			str().upTo(12),
			bytesOf(16).from(13),
			list(
				bytesOf(4),          // partition
				bytesOf(4).from(9),  // current leader epoch
				bytesOf(8),          // fetch offset
				bytesOf(4).from(12), // last fetched epoch
				bytesOf(8).from(5),  // log start offset
				bytesOf(4),          // max bytes
			),
		),
		list(str().upTo(12), bytesOf(16).from(13), listOf(bytesOf(4))).from(7), // forgotten partitions
		str().from(fetchRack),
	},
	tags: []field{inTag(1, bytesOf(4), bytesOf(8))}, // replica state
}

// fetchState is the memory that a connection reuses for its fetches.
type fetchState struct {
	request  kmsg.FetchRequest
	single   *fetchSession // partitions of a fetch without a session; the next such fetch reuses their memory
	results  []partResult  // latest results for the present request
	records  int           // number of bytes of the records in the results
	omitted  int           // bytes that stay unused within the size limits because the next batch does not fit; they count towards MinBytes
	released int           // bytes of the records that were released for the wait; they count towards MinBytes
	reread   bool          // a result has lost its records for the wait, so the answer needs another read
	urgent   bool          // the client must get one of the results at once: an error, a diverging log, or a preferred read replica (KIP-392)
	timer    *time.Timer   // created by the first fetch that waits
	ask      wire.Fetch
	ready    []*wire.Spot // partitions with news, from wire.Waiter.Ready
	changed  []*fetchPart // partitions that a waiting request reads next, or has just read
	width    int          // number of topics, partitions and other array elements in the present request
	reserved reservation  // memory for the present request and all fields of fetchState
}

// partResult is the latest answer of the Backend for one partition of the present request.
type partResult struct {
	part     *fetchPart
	fetched  wire.Fetched
	end      wire.Offset // end of the records that the client can read, exclusive
	released int         // this partition's part of fetchState.released
	outdated bool        // the partition must be read: it was not read yet, has news (see fetchSession), or its records were released
}

// quiet reports whether the partition has nothing for the client: no new records, no error, no diverging log, and no
// preferred read replica.
func (r *partResult) quiet() bool {
	f := &r.fetched
	return !r.outdated && f.Err == nil && f.Diverging == nil && f.Preferred == nil && r.end <= r.part.offset
}

// endOf returns the end of the records that a client with that isolation level can read.
func endOf(f *wire.Fetched, isolation wire.IsolationLevel) wire.Offset {
	if isolation == wire.ReadCommitted {
		return f.LastStableOffset
	}
	return f.HighWatermark
}

// serveFetch answers a fetch as soon as there are MinBytes of records or an urgent result, and at the latest after MaxWaitMillis.
func (c *conn) serveFetch() error {
	q := &c.fetch.request
	topics := q.Topics[:0]
	*q = kmsg.FetchRequest{Topics: topics}
	var err error
	if c.fetch.width, err = c.measure(); err != nil {
		return err
	}
	if !c.fetch.reserved.grow(int64(c.fetch.width)*fetchedBytes + int64(len(c.request.body))) {
		return c.refuseWide()
	}
	c.in.claim.Give() // from now on, c.fetch.reserved counts the memory of the request's body
	defer c.fetch.reset()
	if err := c.read(q); err != nil {
		return err
	}
	if q.Version < fetchHasSessions || q.SessionEpoch == sessionInitial || q.SessionEpoch == sessionFinal {
		return c.fetchWhole(q)
	}
	s, code := c.server.sessions.next(q, c.request.received)
	if code != wire.None {
		return c.answerFetchError(code)
	}
	return c.fetchIncrement(s, q)
}

// fetchWhole serves a full fetch request, which names every partition that the client wants to read (KIP-227). If the client asks for
// a session, the session begins with these partitions.
func (c *conn) fetchWhole(q *kmsg.FetchRequest) error {
	f := &c.fetch
	if q.Version >= fetchHasSessions && q.SessionID != noSession {
		c.server.sessions.close(q.SessionID)
	}
	if c.exceedsQuota(&q.MaxBytes) {
		return c.answerWithoutPartitions(wire.None, noSession)
	}
	if f.single == nil {
		f.single = &fetchSession{waiter: wire.NewWaiter()}
	}
	s := f.single
	s.mu.Lock()
	s.fill(q)
	c.gather(s, q, true)
	s.mu.Unlock() // no other connection knows this session yet, so the code below needs no lock
	id := int32(noSession)
	if q.Version >= fetchHasSessions && q.SessionEpoch == sessionInitial {
		id = c.beginSession(s, q)
	}
	if id == noSession {
		f.ready = s.reset(f.ready)
	} else {
		f.single = nil
	}
	return c.answerFetch(q, id)
}

// beginSession turns the partitions of the present request into a session. It returns the id of the session, or noSession if there
// is no room for it.
func (c *conn) beginSession(s *fetchSession, q *kmsg.FetchRequest) int32 {
	f := &c.fetch
	c.park(s, q)
	for i := range f.results {
		f.results[i].part.storeOffsets(&f.results[i].fetched)
	}
	s.settle(f.results)
	return c.server.sessions.open(s, q.Version >= fetchTopicIDs, c.request.received)
}

// fetchIncrement serves a later request of a session. The caller has locked the session, and fetchIncrement unlocks it.
func (c *conn) fetchIncrement(s *fetchSession, q *kmsg.FetchRequest) error {
	id := s.id
	if c.exceedsQuota(&q.MaxBytes) {
		s.busy = false
		s.mu.Unlock()
		return c.answerWithoutPartitions(wire.None, id)
	}
	if !c.collectNews(s, q) {
		return c.answerFetchError(wire.InvalidFetchSessionEpoch)
	}
	return c.answerFetch(q, id)
}

// exceedsQuota reports whether the client has received more records than its quota allows. The client then gets an answer without
// records, and its connection pauses. Otherwise exceedsQuota lowers maxBytes, the size limit of the answer, so that the next pause is
// short.
func (c *conn) exceedsQuota(maxBytes *int32) bool {
	*maxBytes = int32(c.quota.LimitFetch(int(*maxBytes)))
	return c.quota.Use(throttle.Fetched, 0) > 0
}

// collectNews reads the partitions of a session, keeps the results with news in f.results, and unlocks the session. The comment of
// fetchSession lists what counts as news. collectNews returns false if the client has sent the next request of the session over another
// connection, while this request waited for records.
func (c *conn) collectNews(s *fetchSession, q *kmsg.FetchRequest) bool {
	defer s.mu.Unlock()
	f, turn := &c.fetch, s.epoch
	c.gather(s, q, false)
	if s.epoch != turn {
		s.waiter.Wake() // this request may have received the wake-up that the next request needs, so repeat it
		return false
	}
	c.park(s, q)
	s.settle(f.results)
	s.busy = false
	f.results = slices.DeleteFunc(f.results, func(r partResult) bool { return !r.part.hasNews(&r.fetched) })
	for i := range f.results {
		f.results[i].part.storeOffsets(&f.results[i].fetched)
	}
	return true
}

// gather reads the partitions. If the results are not enough for an answer, it waits for more records. It ends when the
// results are enough, when the time limit of the request is over, or when the server stops. It also ends when the session is
// closed or gets its next request. The results are in f.results. The session is locked, except while gather waits.
//
// A wake-up costs one read of the partitions with news. gather remembers the size of their records, and releases the records
// until the wait has ended.
func (c *conn) gather(s *fetchSession, q *kmsg.FetchRequest, whole bool) {
	f := &c.fetch
	c.readDue(s, q, whole)
	if len(f.results) == 0 && len(s.parts) == 0 || f.enough(q, c.server.config.MaxFetchBytes) || q.MaxWaitMillis <= 0 {
		return
	}
	// While a fetch waits, the broker does not notice that the client has disconnected. So no wait is longer than IdleTimeout.
	wait := min(time.Duration(q.MaxWaitMillis)*time.Millisecond, c.server.config.IdleTimeout)
	if f.timer == nil {
		f.timer = time.NewTimer(wait)
	} else {
		f.timer.Reset(wait)
	}
	defer f.timer.Stop()
	f.changed = append(f.changed[:0], s.due...)
	for last, turn := false, s.epoch; !last; {
		c.setAside(s, q)
		if len(f.changed) == 0 {
			replaced := s.replaced
			s.mu.Unlock()
			last = !c.await(s.waiter, replaced)
			s.mu.Lock()
		}
		if s.epoch != turn {
			return
		}
		c.noteReady(s)
		c.readParts(f.changed, q, whole)
		last = last || s.closed || f.enough(q, c.server.config.MaxFetchBytes)
	}
	if f.reread {
		f.releaseRecords() // the size limit of the answer applies to all partitions together
		c.readDue(s, q, whole)
	}
}

// setAside prepares the partitions in f.changed for a wait: it releases their records, so that no file stays open, and parks them.
// Only the partitions that have news already stay in f.changed.
func (c *conn) setAside(s *fetchSession, q *kmsg.FetchRequest) {
	f := &c.fetch
	f.changed = slices.DeleteFunc(f.changed, func(p *fetchPart) bool {
		r := &f.results[p.result-1]
		if records := &r.fetched.Records; records.Length > 0 {
			if !c.endsWithEmptyBatch(records) {
				r.released = records.Available()
				f.released += r.released
			}
			records.Release()
			r.outdated = true
			f.reread = true
		}
		return c.parkPart(s, q, r)
	})
}

// await waits for news of a partition. It returns false if the time limit ends first, if the session has got its next
// request, or if the server stops.
func (c *conn) await(w *wire.Waiter, replaced <-chan struct{}) bool {
	c.quota.Wait()
	defer c.quota.Work()
	select {
	case <-w.C():
		return true
	case <-replaced:
	case <-c.fetch.timer.C:
	case <-c.server.stopping:
	}
	return false
}

// enough reports whether the request can be answered before its time limit: a result is urgent, or there are MinBytes
// of records. If MinBytes is above the maximum size of an answer, the maximum size is enough.
func (f *fetchState) enough(q *kmsg.FetchRequest, most int) bool {
	return f.urgent || f.records+f.omitted+f.released >= min(int(q.MinBytes), int(q.MaxBytes), most)
}

// readDue reads the partitions in s.due, including those with news.
func (c *conn) readDue(s *fetchSession, q *kmsg.FetchRequest, whole bool) {
	c.noteReady(s)
	c.readParts(s.due, q, whole)
}

// readParts reads partitions in the given order, until the answer is full. The argument "whole" is true for a full fetch
// request: then the remaining partitions get a result, too, but no records. readParts reads a partition again only if its
// result is outdated. No result may have records before the call.
//
// The first batch of an answer may exceed the size limit of the request. Otherwise a consumer with a small limit could never read past a
// large batch. The next answer of a session begins with the partitions that did not fit in this one.
func (c *conn) readParts(parts []*fetchPart, q *kmsg.FetchRequest, whole bool) {
	f := &c.fetch
	topics := resolver{client: c.client(), version: q.Version}
	room := min(int(q.MaxBytes), c.server.config.MaxFetchBytes)
	f.records, f.omitted = 0, 0
	for _, p := range parts {
		if p.result == 0 {
			if !whole && room <= 0 && f.records > 0 {
				continue
			}
			f.results = append(f.results, partResult{part: p, outdated: true})
			p.result = len(f.results)
		}
		r := &f.results[p.result-1]
		if !r.outdated {
			continue
		}
		f.released -= r.released
		r.outdated = false
		r.released = 0
		if err := topics.resolve(p); err != nil {
			r.fetched = wire.FailedFetch(err)
			f.urgent = true
			continue
		}
		f.ask = wire.Fetch{
			Topic: p.topic, Partition: p.key.partition, CurrentEpoch: p.epoch, LastFetchedEpoch: p.lastEpoch, FetchOffset: p.offset,
			MaxBytes: max(0, min(int(p.maxBytes), room)), AtLeastOne: f.records == 0,
			Isolation: wire.IsolationLevel(q.IsolationLevel), Rack: q.Rack, Listener: c.caller.Listener,
			Unfiltered: string(c.request.clientID) == wire.MirrorClientID,
		}
		r.fetched = c.server.backend.Fetch(&f.ask)
		r.end = endOf(&r.fetched, f.ask.Isolation)
		if r.fetched.Err != nil || r.fetched.Diverging != nil || r.fetched.Preferred != nil {
			f.urgent = true
		}
		if c.endsWithEmptyBatch(&r.fetched.Records) {
			if q.Version == fetchOfKafkaGo {
				r.fetched.Records.Release()
			}
			continue
		}
		f.records += r.fetched.Records.Length
		f.omitted += r.fetched.Records.Omitted
		room -= r.fetched.Records.Available()
	}
}

// endsWithEmptyBatch reports whether the records are only an empty batch at the end of the log. kafkajs fetches this batch again and
// again, so it must neither end the wait nor count as the first batch of the answer.
func (c *conn) endsWithEmptyBatch(r *wire.Records) bool {
	return r.Length == record.HeaderBytes && string(c.request.clientID) != wire.MirrorClientID
}

// noteReady adds each parked partition that has news to s.due and to f.changed.
func (c *conn) noteReady(s *fetchSession) {
	f := &c.fetch
	f.ready = s.waiter.Ready(f.ready[:0])
	for _, spot := range f.ready {
		p := spot.Of.(*fetchPart)
		if p.gone {
			continue
		}
		p.parked = false
		s.makeDue(p)
		f.changed = append(f.changed, p)
		if p.result != 0 {
			f.results[p.result-1].outdated = true
		}
	}
	clear(f.ready)
}

// park registers the session with each partition that has nothing for this answer, so that news of the partition wakes the
// session. park itself does not wait.
func (c *conn) park(s *fetchSession, q *kmsg.FetchRequest) {
	for i := range c.fetch.results {
		c.parkPart(s, q, &c.fetch.results[i])
	}
}

// parkPart does the same as park for one result. It returns false if the partition has news already.
func (c *conn) parkPart(s *fetchSession, q *kmsg.FetchRequest, r *partResult) bool {
	f := &c.fetch
	p := r.part
	got := &r.fetched
	switch {
	case s.closed:
		return true
	case got.Pending != nil:
		got.Pending.Park(&p.spot)
		p.parked = false // not for new records
		return true
	case p.parked || got.Records.Length > 0 || got.Err != nil || got.Diverging != nil || got.Preferred != nil:
		return true
	}
	f.ask = wire.Fetch{
		Topic: p.topic, Partition: p.key.partition, Isolation: wire.IsolationLevel(q.IsolationLevel),
		Rack: q.Rack, Listener: c.caller.Listener,
	}
	p.parked = c.server.backend.ParkAt(&p.spot, &f.ask, max(r.end, p.offset))
	r.outdated = r.outdated || !p.parked
	return p.parked
}

// releaseRecords releases the files with records. To get the records, the request must read their partitions again.
func (f *fetchState) releaseRecords() {
	for i := range f.results {
		if r := &f.results[i]; r.fetched.Records.Length > 0 {
			r.fetched.Records.Release()
			r.outdated = true
		}
	}
}

// reset is called after the answer is sent. It releases the files with records, and also the memory of an unusually large
// request.
func (f *fetchState) reset() {
	f.releaseRecords()
	clear(f.results)
	clear(f.changed)
	f.results = f.results[:0]
	f.changed = f.changed[:0]
	f.records = 0
	f.omitted = 0
	f.released = 0
	f.urgent = false
	f.reread = false
	if max(f.width, cap(f.results), cap(f.ready)) <= partsKept && f.reserved.mayKeep(int64(cap(f.results))*resultBytes) {
		return
	}
	f.results = nil
	f.ready = nil
	f.changed = nil
	f.request = kmsg.FetchRequest{}
	if f.single != nil {
		f.single.reset(nil)
		f.single = nil
	}
	f.reserved.release()
}

// resolver finds the topics of partitions. It caches the latest topic, since the next partition usually belongs to the
// same topic.
type resolver struct {
	client  rights.Client
	version int16
	last    partKey
	topic   wire.Topic
	err     error
}

// resolve sets the topic of a partition. If the client cannot fetch from the partition, resolve returns the error for the
// client.
func (r *resolver) resolve(p *fetchPart) error {
	key := p.key
	key.partition = 0
	if r.topic.ID == (wire.TopicID{}) && r.err == nil || key != r.last {
		r.last = key
		r.topic, r.err = topicOf(&r.client, r.version >= fetchTopicIDs, key.id, key.name)
	}
	switch {
	case r.err == nil && (p.key.partition < 0 || p.key.partition >= r.topic.Partitions):
		return wire.UnknownTopicOrPartition
	case r.err == nil:
		p.topic, p.known = r.topic.ID, r.topic.Name
	case p.known != "" && errors.Is(r.err, wire.UnknownTopicID):
		if _, another := r.client.View.Topic(p.known); another {
			return wire.InconsistentTopicID // the topic was deleted, and created again under the same name
		}
	}
	return r.err
}

// refusalPause is the pause before a fetch is refused for lack of memory. It slows down clients that retry at once.
const refusalPause = 500 * time.Millisecond

// refuseWide refuses a fetch with many partitions, because there is no memory for them. The answer has no partitions. From
// version 7 on, it also has an error for the whole request.
func (c *conn) refuseWide() error {
	c.refuse(tooWide, errNoRoom)
	c.pause(refusalPause)
	return c.answerFetchError(wire.ThrottlingQuotaExceeded)
}

// pause returns after the given time, or when the server stops. The pause does not count against the client's quota.
func (c *conn) pause(d time.Duration) {
	c.quota.Wait()
	defer c.quota.Work()
	throttle.Sleep(d, c.server.stopping, nil)
}
