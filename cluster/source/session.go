package source

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// noSessionEpoch marks a fetch outside of a session.
const noSessionEpoch = -1

// session is the fetch session with one broker (KIP-227). A request names only the partitions that have changed, and an
// answer only those with news. If the broker has no room for a session, each request names all partitions.
type session struct {
	mu sync.Mutex // held during a call
	continuity

	id, epoch int32 // of the next request; epoch 0 replaces the session with a new one
	round     int64 // number of the last request
	parts     map[wire.TopicPartition]*part
	asked     []*part // parallel to the fetches of the last request
}

// part is a partition in a session.
type part struct {
	mirror.Fetch
	index                    int   // in session.asked
	wanted, answered, served int64 // last rounds with the partition in a call, in an answer, and with batches

	interrupted bool // the caller does not know yet that the connection was replaced
	known       bool // start and end hold until an answer names the partition again
	start, end  wire.Offset
}

// request returns the next request, and changes the session as the broker will.
func (s *session) request(fetches []mirror.Fetch, wait time.Duration) *kmsg.FetchRequest {
	s.round++
	s.asked = s.asked[:0]
	var changed []*part
	for i, f := range fetches {
		key := wire.TopicPartition{Topic: f.ID, Partition: f.Partition}
		p := s.parts[key]
		if p == nil {
			p = &part{served: s.round, interrupted: s.returns(key)} // behind the partitions that are waiting
			s.parts[key] = p
		}
		p.known = p.known && s.epoch != 0 && p.Place == f.Place
		if !p.known || p.Fetch != f {
			changed = append(changed, p)
		}
		p.Fetch, p.index, p.wanted = f, i, s.round
		s.asked = append(s.asked, p)
	}
	// The broker fills an answer in this order. Within a session, it rotates the partitions by itself.
	slices.SortStableFunc(changed, func(a, b *part) int { return cmp.Compare(a.served, b.served) })
	q := fetchRequest(changed, fetchBytes)
	q.SessionID, q.SessionEpoch, q.MaxWaitMillis = s.id, s.epoch, int32(wait.Milliseconds())
	if len(s.parts) > len(fetches) {
		s.forget(q)
	}
	return q
}

// forget removes the partitions that the caller no longer wants.
func (s *session) forget(q *kmsg.FetchRequest) {
	for key, p := range s.parts {
		if p.wanted == s.round {
			continue
		}
		s.absent[key] = false
		if delete(s.parts, key); s.epoch != 0 {
			forgotten := kmsg.FetchRequestForgottenTopic{Topic: p.Topic, TopicID: p.ID, Partitions: []int32{p.Partition}}
			q.ForgottenTopics = append(q.ForgottenTopics, forgotten)
		}
	}
}

// fetchRequest returns a request that has no session, and does not wait.
func fetchRequest(parts []*part, maxBytes int32) *kmsg.FetchRequest {
	q := kmsg.NewPtrFetchRequest()
	q.MinBytes, q.MaxBytes, q.SessionEpoch = 1, maxBytes, noSessionEpoch
	partitions, first := make([]kmsg.FetchRequestTopicPartition, len(parts)), 0
	for i, p := range parts {
		r := &partitions[i]
		r.Default()
		r.Partition, r.FetchOffset, r.PartitionMaxBytes = p.Partition, int64(p.Offset), p.MaxBytes
		r.CurrentLeaderEpoch, r.LastFetchedEpoch = int32(p.Leader.LeaderEpoch), int32(p.LastEpoch)
		if i+1 == len(parts) || parts[i+1].ID != p.ID {
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.ID, Partitions: partitions[first : i+1]})
			first = i + 1
		}
	}
	return q
}

// advance takes the id and the epoch for the next request from an answer.
func (s *session) advance(a *kmsg.FetchResponse) {
	switch {
	case a.ErrorCode != 0:
		s.epoch = 0
	case a.SessionID == 0:
		s.id, s.epoch = 0, 0
	default:
		s.id, s.epoch = a.SessionID, s.epoch%math.MaxInt32+1
	}
}

// read fills the results from an answer, and from earlier answers for the partitions that it omits. It returns the
// partitions that no answer has named.
func (s *session) read(a *kmsg.FetchResponse, results []mirror.Fetched) (unknown []*part) {
	if a.Version < fetchTopicIDs {
		s.addIDs(a)
	}
	for _, t := range a.Topics {
		for i := range t.Partitions {
			p := s.parts[wire.TopicPartition{Topic: t.TopicID, Partition: t.Partitions[i].Partition}]
			if p == nil {
				continue
			}
			r := resultOf(&t.Partitions[i])
			if p.answered == s.round {
				r = mirror.Fetched{Err: errRepeated}
			}
			if len(r.Batches) > 0 {
				p.served = s.round + 1
			}
			p.answered, p.known, p.start, p.end = s.round, r.Err == nil && r.Diverging == nil, r.Start, r.End
			results[p.index] = r
		}
	}
	for i, p := range s.asked {
		switch {
		case p.interrupted:
			results[i], p.interrupted, p.answered = mirror.Fetched{Err: errReconnected}, false, s.round
		case p.answered == s.round:
		case p.known:
			results[i] = mirror.Fetched{Start: p.start, End: p.end}
		default:
			results[i], unknown = mirror.Fetched{Err: errOmitted}, append(unknown, p)
		}
	}
	return unknown
}

// addIDs gives the topics in an answer by name the ids that the caller has asked for.
func (s *session) addIDs(a *kmsg.FetchResponse) {
	ids := map[string]wire.TopicID{}
	for _, p := range s.asked {
		ids[p.Topic] = p.ID
	}
	for i := range a.Topics {
		a.Topics[i].TopicID = ids[a.Topics[i].Topic]
	}
}

var errRedirected = errors.New("the source's replica.selector.class sends the mirror to a follower, but a mirror reads only from leaders")

func resultOf(p *kmsg.FetchResponseTopicPartition) mirror.Fetched {
	r := mirror.Fetched{Start: wire.Offset(p.LogStartOffset), End: wire.Offset(p.HighWatermark)}
	switch d := &p.DivergingEpoch; {
	case p.ErrorCode != 0:
		r.Err = errorOf(p.ErrorCode)
	case d.EndOffset >= 0:
		r.Diverging = &wire.EpochEnd{LeaderEpoch: wire.LeaderEpoch(d.Epoch), EndOffset: wire.Offset(d.EndOffset)}
	case p.PreferredReadReplica >= 0:
		r.Err = errRedirected
	case r.Start < 0 || r.End < r.Start:
		r.Err = errImpossible
	default:
		r.Batches = p.RecordBatches
	}
	return r
}
