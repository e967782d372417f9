package source

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// fetchBytes is the size of the batches in one answer. The first batch may be larger.
	fetchBytes = 16 << 20
	// fetchAttempts bounds the requests of one call if the source loses the session, or throttles the mirror.
	fetchAttempts = 10
	// fetchTopicIDs is the first version of Fetch with topic ids, which Kafka 3.1 has.
	fetchTopicIDs = 13
)

var (
	errReconnected = wire.Errorf(wire.NetworkException, "the connection to the source was interrupted")
	errThrottled   = wire.Errorf(wire.ThrottlingQuotaExceeded, "the source throttles the mirror: raise the quota of its login")
)

// Fetch asks one broker, which waits up to the given time for a batch. The result is parallel to the fetches, and its batches
// share the memory of the answer. If the connection was replaced since the last call, all fetches fail: the broker may have
// restarted with a shorter log in the same leader epoch.
func (c *Client) Fetch(ctx context.Context, broker wire.BrokerID, fetches []mirror.Fetch, wait time.Duration) []mirror.Fetched {
	c.mu.Lock()
	s := c.sessions[broker]
	if s == nil {
		s = &session{parts: map[wire.TopicPartition]*part{}, continuity: continuity{absent: map[wire.TopicPartition]bool{}}}
		c.sessions[broker] = s
	}
	c.mu.Unlock()

	s.mu.Lock()
	defer s.mu.Unlock()
	results, err := c.fetch(ctx, broker, s, fetches, wait)
	if err != nil {
		s.epoch = 0
		return slices.Repeat([]mirror.Fetched{{Err: err}}, len(fetches))
	}
	return results
}

func (c *Client) fetch(ctx context.Context, broker wire.BrokerID, s *session, fetches []mirror.Fetch, wait time.Duration) ([]mirror.Fetched, error) {
	cl, err := c.known(ctx)
	if err != nil {
		return nil, err
	}
	address, err := cl.address(broker)
	if err != nil {
		return nil, err
	}
	a, err := c.exchange(ctx, address, s, func() *kmsg.FetchRequest { return s.request(fetches, wait) })
	if err != nil {
		return nil, err
	}
	results := make([]mirror.Fetched, len(fetches))
	if unknown := s.read(a, results); len(unknown) > 0 {
		// When its answer is full, Troupe also omits partitions that are new in the session. Ask for their offsets.
		if a, err = c.exchange(ctx, address, s, func() *kmsg.FetchRequest { return fetchRequest(unknown, 1) }); err != nil {
			return nil, err
		}
		s.read(a, results)
	}
	if a.Version < fetchTopicIDs {
		err = c.confirm(ctx, cl, address, fetches, results)
	}
	return results, err
}

// exchange sends requests until an answer says something about the partitions.
func (c *Client) exchange(ctx context.Context, address string, s *session, next func() *kmsg.FetchRequest) (_ *kmsg.FetchResponse, failure error) {
	ctx = context.WithValue(ctx, dialedKey{}, &s.dialed)
	for range fetchAttempts {
		q := next()
		a, err := ask[*kmsg.FetchResponse](ctx, c, address, q)
		if err != nil {
			return nil, err
		}
		if q.SessionEpoch != noSessionEpoch {
			s.advance(a)
		}
		if s.replaced() {
			return nil, errReconnected
		}
		switch code := wire.ErrorCode(a.ErrorCode); {
		case code == wire.FetchSessionIDNotFound, code == wire.InvalidFetchSessionEpoch, code == wire.FetchSessionTopicIDError:
			failure = code
		case code != wire.None:
			return nil, code
		case a.ThrottleMillis > 0 && len(a.Topics) == 0: // does not mean "no news"; franz-go delays the next request
			failure = errThrottled
		default:
			return a, nil
		}
	}
	return nil, failure
}

// confirm fails the results of a fetch by name that may come from another topic or cluster, and that would change a log.
func (c *Client) confirm(ctx context.Context, cl *cluster, address string, fetches []mirror.Fetch, results []mirror.Fetched) error {
	var names []string
	var changing []int
	for i, r := range results {
		if len(r.Batches) > 0 || r.Diverging != nil {
			names, changing = append(names, fetches[i].Topic), append(changing, i)
		}
	}
	if len(names) == 0 {
		return nil
	}
	ids, err := c.identify(ctx, cl, address, names)
	if err != nil {
		return err
	}
	for _, i := range changing {
		if err := ids.check(fetches[i].Place); err != nil {
			results[i] = mirror.Fetched{Err: err}
		}
	}
	return nil
}
