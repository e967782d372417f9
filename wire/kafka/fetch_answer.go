package kafka

import (
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/throttle"
)

const (
	inlineBytes = 1 << 20   // maximum size of the records that are copied into one answer
	copyBytes   = 112 << 10 // buffer of sendCopy: seven full TLS records, which package certs sends with one system call
)

// fetchAnswer is the encoded answer to a fetch, without the records that sendFetch sends directly from their files.
type fetchAnswer struct {
	encoder
	inFiles []fileRecords // records that sendFetch sends from files
	room    int           // number of bytes that may still be copied into the answer
	files   int           // number of bytes of the records in inFiles
}

// fileRecords are records that are sent from their file.
type fileRecords struct {
	position int // number of bytes in fetchAnswer.b that are sent before the records
	records  wire.Records
}

// answerFetchError answers a fetch with one error for the whole request.
func (c *conn) answerFetchError(code wire.ErrorCode) error {
	_ = c.code(code) // counts the error
	return c.answerWithoutPartitions(code, noSession)
}

func (c *conn) answerWithoutPartitions(code wire.ErrorCode, session int32) error {
	out := wire.NewBuffer(1)
	defer out.Release()
	a := fetchAnswer{encoder: encoder{b: c.begin(out.Bytes[:0]), flexible: c.request.version >= fetchFlexible}}
	a.head(c, code, session)
	a.arrayLength(0)
	a.noTags()
	endAnswer(a.b, 0, 0)
	return c.write(a.b)
}

func (a *fetchAnswer) head(c *conn, code wire.ErrorCode, session int32) {
	a.int32(c.quota.Millis())
	if c.request.version >= fetchHasSessions {
		a.int16(int16(code))
		a.int32(session)
	}
}

// answerFetch encodes and sends the results of the present request.
func (c *conn) answerFetch(q *kmsg.FetchRequest, session int32) error {
	f := &c.fetch
	// This answer is sent even if it exceeds the client's quota. The client then pauses at its next fetch (see exceedsQuota).
	c.quota.Counter(throttle.Fetched).Use(float64(f.records), c.request.received)
	c.quota.CountWork()
	room := c.inlineRoom()
	if held := int64(room); held > wire.UnclaimedBytes {
		if c.server.memory.Work.TryTake(held) {
			defer c.server.memory.Work.Give(held)
			c.holds.Store(true)
			defer c.holds.Store(false)
		} else {
			// The memory budget has no room, so copy at most UnclaimedBytes, which need no claim. sendFetch sends the other
			// records in small parts.
			room = wire.UnclaimedBytes
		}
	}
	out := wire.NewBuffer(256 + 128*len(f.results) + room)
	defer out.Release()
	a := fetchAnswer{room: room, encoder: encoder{b: c.begin(out.Bytes[:0]), flexible: q.Version >= fetchFlexible}}
	a.head(c, wire.None, session)
	a.arrayLength(countTopics(f.results))
	var hinted []wire.BrokerID
	for rest := f.results; len(rest) > 0; {
		n := sameTopic(rest)
		a.topic(&rest[0].part.key, q.Version)
		a.arrayLength(n)
		for i := range rest[:n] {
			fetched := &rest[i].fetched
			code := c.server.code(c.request.api, q.Version, fetched.Err)
			a.partition(q, rest[i].part.key.partition, code, fetched)
			if err := a.records(c, &fetched.Records); err != nil {
				c.logUnreadable(err)
				return err
			}
			fetched.Records.CountSent()
			if fetched.FromFollower {
				c.server.metrics.fetch.fromFollower.Add(float64(fetched.Records.Length))
			}
			if hint := a.partitionTags(code, fetched); hint != wire.NoBroker {
				hinted = append(hinted, hint)
			}
		}
		a.noTags()
		rest = rest[n:]
	}
	var leaders []wire.Broker
	if len(hinted) > 0 && q.Version >= fetchEndpoints {
		leaders = c.leaders(hinted)
	}
	if a.flexible {
		a.endpoints(leaders)
	}
	endAnswer(a.b, 0, a.files)
	c.quota.Wait()
	return c.sendFetch(&a)
}

// inlineRoom returns the number of bytes of records that are copied into the answer.
func (c *conn) inlineRoom() (room int) {
	for i := range c.fetch.results {
		if r := &c.fetch.results[i].fetched.Records; r.Length > 0 && !c.usesSendfile(r) {
			room += r.Length
		}
	}
	return min(room, inlineBytes)
}

// usesSendfile reports whether the kernel sends the records from their file, without a copy.
func (c *conn) usesSendfile(r *wire.Records) bool {
	return r.Length >= wire.MinSendfileBytes && c.canSendfile(r)
}

// sameTopic returns how many results at the beginning of the list have the same topic as the first one. They share
// one topic entry in the answer. As in Kafka, results of the topics a, a, b and a become three entries.
func sameTopic(results []partResult) int {
	first := &results[0].part.key
	n := 1
	for n < len(results) && results[n].part.key.id == first.id && results[n].part.key.name == first.name {
		n++
	}
	return n
}

func countTopics(results []partResult) (n int) {
	for len(results) > 0 {
		results = results[sameTopic(results):]
		n++
	}
	return n
}

func (a *fetchAnswer) topic(key *partKey, version int16) {
	if version >= fetchTopicIDs {
		a.b = append(a.b, key.id[:]...)
		return
	}
	a.string(key.name)
}

// partition appends all fields of a partition that precede its records.
func (a *fetchAnswer) partition(q *kmsg.FetchRequest, number int32, code wire.ErrorCode, fetched *wire.Fetched) {
	a.int32(number)
	a.int16(int16(code))
	a.int64(int64(fetched.HighWatermark))
	a.int64(int64(fetched.LastStableOffset))
	if q.Version >= 5 {
		a.int64(int64(fetched.LogStartOffset))
	}
	if wire.IsolationLevel(q.IsolationLevel) != wire.ReadCommitted {
		a.arrayLength(null)
	} else {
		a.arrayLength(len(fetched.Aborted))
		for _, t := range fetched.Aborted {
			a.int64(int64(t.Producer))
			a.int64(int64(t.FirstOffset))
			a.noTags()
		}
	}
	if q.Version >= fetchRack {
		preferred := wire.NoBroker
		if fetched.Preferred != nil {
			preferred = *fetched.Preferred
		}
		a.int32(int32(preferred))
	}
	a.arrayLength(fetched.Records.Length)
}

// records adds the records of a partition to the answer. Usually it copies them, so that one write sends the whole answer. If
// they exceed fetchAnswer.room, or if sendfile is cheaper, it adds them to inFiles instead.
func (a *fetchAnswer) records(c *conn, r *wire.Records) error {
	n := r.Length
	if n == 0 {
		return nil
	}
	if n > a.room || c.usesSendfile(r) {
		a.inFiles = append(a.inFiles, fileRecords{position: len(a.b), records: *r})
		a.files += n
		return nil
	}
	at := len(a.b)
	a.b = slices.Grow(a.b, n)[:at+n]
	a.room -= n
	return r.ReadInto(a.b[at:])
}

// partitionTags appends the tagged fields of a partition. It returns the leader that they name, or NoBroker.
func (a *fetchAnswer) partitionTags(code wire.ErrorCode, fetched *wire.Fetched) wire.BrokerID {
	if !a.flexible {
		return wire.NoBroker
	}
	diverging := fetched.Diverging != nil
	leader := namesLeader(code) && fetched.Leader != wire.NoHint
	switch {
	case diverging && leader:
		a.uvarint(2)
	case diverging || leader:
		a.uvarint(1)
	default:
		a.noTags()
	}
	if diverging {
		a.uvarint(0) // tag of DivergingEpoch
		a.uvarint(4 + 8 + 1)
		a.int32(int32(fetched.Diverging.LeaderEpoch))
		a.int64(int64(fetched.Diverging.EndOffset))
		a.noTags()
	}
	if leader {
		a.leaderTag(1, fetched.Leader)
		return fetched.Leader.Broker
	}
	return wire.NoBroker
}

// canSendfile reports whether the kernel can send the records from their file to this connection.
func (c *conn) canSendfile(r *wire.Records) bool {
	_, ok := r.File.Descriptor()
	return ok && c.in.raw != nil
}

// sendFetch writes the answer. Any error closes the connection, since the client has already received the size of the whole answer.
func (c *conn) sendFetch(a *fetchAnswer) error {
	sent := 0
	for i := range a.inFiles {
		s := &a.inFiles[i]
		header := a.b[sent:s.position]
		sent = s.position
		err := errNoDescriptor
		if fd, ok := s.records.File.Descriptor(); ok && c.in.raw != nil {
			err = wire.SendFile(c.in.raw, header, fd, &s.records, c.sent)
			header = nil
		}
		if wire.NoSendfile(err) {
			err = c.sendCopy(header, &s.records)
		}
		if err != nil {
			c.logUnreadable(err)
			_ = c.net.Close()
			return err
		}
	}
	if sent == len(a.b) {
		return nil
	}
	return c.write(a.b[sent:])
}

// errNoDescriptor says that sendfile is impossible: the records are not in a plain file, the connection has TLS, or this system is not
// Linux.
var errNoDescriptor error = syscall.ENOSYS

// logUnreadable logs a failed read from the disk. It ignores the errors of connections that clients have closed.
func (c *conn) logUnreadable(err error) {
	if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, syscall.EIO) {
		return
	}
	if skipped, ok := c.server.logged.Allow("unreadable", c.server.now()); ok {
		c.server.log.Error("records cannot be read, connection closed", "peer", c.peer(), "err", err, "not_logged", skipped)
	}
}

// sendCopy sends the bytes in header, and then copies the records to the socket through a buffer. It is used where sendfile is
// impossible.
func (c *conn) sendCopy(header []byte, r *wire.Records) error {
	buffer := wire.NewBuffer(min(copyBytes, r.Length))
	defer buffer.Release()
	part := *r
	for part.Length = 0; r.Position+int64(r.Length) > part.Position; part.Position += int64(part.Length) {
		part.Length = min(len(buffer.Bytes), int(r.Position+int64(r.Length)-part.Position))
		if err := part.ReadInto(buffer.Bytes[:part.Length]); err != nil {
			return err
		}
		both := net.Buffers{buffer.Bytes[:part.Length]}
		if len(header) > 0 {
			both = net.Buffers{header, buffer.Bytes[:part.Length]}
			header = nil
		}
		n, err := both.WriteTo(c.net)
		c.wrote(int(n))
		if err != nil {
			return err
		}
	}
	return nil
}
