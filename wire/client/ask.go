package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// hedgeAfter is how long the client waits for the answer of one broker before it also asks the next broker. The first broker may hang: it
// then accepts connections and requests, but answers no request.
const hedgeAfter = 100 * time.Millisecond

// askAny sends a request to the brokers until one answers, connected brokers first. Several brokers may carry out the same request, even
// after askAny has returned. So a late copy of the request must do no harm.
func (cl *Client) askAny(ctx context.Context, kind wire.Kind, req, reply wire.Message) error {
	_, err := cl.askAddrs(ctx, cl.candidates(), kind, req, reply)
	return err
}

// askAddrs sends a request to one address after the other until a broker answers. The first answer counts, even if it is an
// error. askAddrs returns the address of the broker that has answered.
func (cl *Client) askAddrs(ctx context.Context, addrs []string, kind wire.Kind, req, reply wire.Message) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // abandons the requests that are still open
	outcomes := make(chan outcome, len(addrs))
	hedge := time.NewTimer(hedgeAfter)
	defer hedge.Stop()
	var last error
	var asked []string // brokers that have neither answered nor failed
	for next := 0; ; {
		if next < len(addrs) {
			addr := addrs[next]
			next, asked = next+1, append(asked, addr)
			if !cl.inBackground(func() { outcomes <- cl.attempt(ctx, addr, kind, req) }) {
				return "", ErrClosed
			}
			hedge.Reset(hedgeAfter)
		}
		if len(asked) == 0 {
			return "", unreachable(addrs, last)
		}
		select {
		case o := <-outcomes:
			if o.err == nil {
				return o.addr, parseAnswer(o.frame, kind, reply)
			}
			if ctx.Err() != nil {
				return "", noAnswer(ctx, asked)
			}
			asked = slices.DeleteFunc(asked, func(addr string) bool { return addr == o.addr })
			if !errors.Is(o.err, errConnection) && !errors.Is(o.err, ErrNotTroupe) {
				return "", o.err
			}
			last = o.err
		case <-hedge.C:
		case <-ctx.Done():
			return "", noAnswer(ctx, asked)
		}
	}
}

// noAnswer returns the error of a request that the brokers at addrs had not answered when ctx ended.
func noAnswer(ctx context.Context, addrs []string) error {
	return fmt.Errorf("%w: no answer from %s", ctx.Err(), listAddrs(addrs))
}

// outcome is the answer to a request, or the error instead of it.
type outcome struct {
	addr  string
	frame wire.Frame // a copy
	err   error
}

func (cl *Client) attempt(ctx context.Context, addr string, kind wire.Kind, req wire.Message) outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(cl.ctx, cancel)() // Client.Close ends cl.ctx, and waits for this goroutine
	c, err := cl.waitConn(ctx, addr)
	var f wire.Frame
	if err == nil {
		f, err = c.exchange(ctx, kind, req)
	}
	if err != nil && cl.ctx.Err() != nil {
		err = ErrClosed
	}
	return outcome{addr, f, err}
}

// inBackground runs f on a goroutine that Close waits for. It returns false after Close.
func (cl *Client) inBackground(f func()) bool {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.closed {
		return false
	}
	cl.tasks.Go(f)
	return true
}

// askOnce sends a request once, to the first broker that can be reached. It is for requests that must not be carried
// out twice.
func (cl *Client) askOnce(ctx context.Context, kind wire.Kind, req, reply wire.Message) error {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	var c *conn
	err := cl.retry(ctx, func() (err error) {
		c, err = cl.anyConn(ctx)
		return err
	})
	if err != nil {
		return err
	}
	return c.ask(ctx, kind, req, reply)
}

// askOneAtATime calls ask with the address of a broker that answers, and after a temporary error with that of the next one.
// Unlike askWithRetries, it never has two brokers work on the request at the same time. The result "repeated" says
// whether a broker may have carried out an earlier attempt.
func (cl *Client) askOneAtATime(ctx context.Context, ask func(ctx context.Context, addr string) error) (repeated bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	addrs, sent := cl.candidates(), false
	err = cl.retry(ctx, func() error {
		addr, err := cl.askAddrs(ctx, addrs, wire.KindMetadata, &wire.MetadataRequest{}, new(wire.MetadataReply))
		addrs = cl.candidatesAfter(addr)
		if err != nil {
			return err
		}
		repeated, sent = sent, true
		return ask(ctx, addr)
	})
	return repeated, err
}

// answerContext returns the context in which the client waits for an answer: the one that RequestTimeout limits, or that of the caller if
// the broker judges the request by its progress.
func answerContext(caller, limited context.Context, kind wire.Kind) context.Context {
	if kind.TakesLong() {
		return caller
	}
	return limited
}

// anyConn returns a connection to the first broker that can be reached.
func (cl *Client) anyConn(ctx context.Context) (*conn, error) {
	var last error
	addrs := cl.candidates()
	for _, addr := range addrs {
		c, err := cl.waitConn(ctx, addr)
		if err == nil {
			return c, nil
		}
		last = err
	}
	return nil, unreachable(addrs, last)
}

// retry calls try until it returns nil or a permanent error, or until ctx ends. If ctx ends, the error also wraps
// the latest temporary failure.
func (cl *Client) retry(ctx context.Context, try func() error) error {
	var last error
	for failures := 1; ; failures++ {
		err := try()
		switch {
		case err == nil:
			return nil
		case retriable(err):
			last = err
		case ctx.Err() == nil || !errors.Is(err, ctx.Err()):
			return err
		default:
			last = cmp.Or(last, err)
		}
		if pauseErr := cl.pause(ctx, failures); pauseErr != nil {
			return withLastError(pauseErr, last)
		}
	}
}

// candidates returns the addresses of all known brokers. Connected brokers that answer pings come first, then brokers without a
// known problem. Last come brokers that are fenced, that do not answer pings, or to which the client cannot connect.
func (cl *Client) candidates() []string {
	connected, known, doubtful := cl.ranked()
	return slices.Concat(connected, known, doubtful)
}

// candidatesAfter returns the addresses of all known brokers, beginning with the broker after addr, so that repeated calls try each
// broker in turn. It does not prefer connected brokers.
func (cl *Client) candidatesAfter(addr string) []string {
	connected, known, doubtful := cl.ranked()
	good := slices.Sorted(slices.Values(slices.Concat(connected, known)))
	next, found := slices.BinarySearch(good, addr)
	if found {
		next++
	}
	return slices.Concat(good[next:], good[:next], doubtful)
}

func (cl *Client) ranked() (connected, known, doubtful []string) {
	m := cl.meta.Load()
	at := now()
	seen := make(map[string]bool)
	cl.mu.Lock()
	defer cl.mu.Unlock()
	add := func(addr string, fenced bool) {
		if seen[addr] {
			return
		}
		seen[addr] = true
		switch l := cl.links[addr]; {
		case l != nil && l.conn != nil && l.conn.live():
			if l.conn.silent(at) {
				doubtful = append(doubtful, addr)
			} else {
				connected = append(connected, addr)
			}
		case fenced, l != nil && (l.failures > 0 || l.dialing != nil && at.Sub(l.dialStarted) > hedgeAfter):
			doubtful = append(doubtful, addr)
		default:
			known = append(known, addr)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(m.brokers)) {
		addr, _ := m.addr(id)
		add(addr, m.brokers[id].Fenced)
	}
	for _, addr := range cl.cfg.Addrs {
		add(addr, false)
	}
	return connected, known, doubtful
}

// askLeader calls try with a connection to the leader of a partition, and repeats the call after temporary errors until ctx
// ends. try must send the request, and return the error in the answer. If the answer names a leader, try must also return this leader.
func (cl *Client) askLeader(ctx context.Context, name string, partition int32,
	try func(ctx context.Context, c *conn, t *topic) (wire.LeaderHint, error),
) error {
	var last error // latest failure that is not the end of ctx
	for failures := 1; ; failures++ {
		t, err := cl.topic(ctx, name, false)
		if err != nil {
			return err
		}
		if partition < 0 || int(partition) >= len(t.partitions) {
			return wire.Errorf(wire.UnknownTopicOrPartition, "there is no partition %s/%d", name, partition)
		}
		hint := wire.NoHint
		addr, _ := cl.meta.Load().leader(name, t.id, partition)
		if addr == "" {
			err = wire.LeaderNotAvailable
		} else if c, connErr := cl.waitLeader(ctx, addr); connErr != nil {
			err = connErr
		} else {
			attempt, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
			hint, err = try(attempt, c, t)
			cancel()
		}
		switch {
		case err == nil:
			if failures > 1 {
				cl.reportRetry(name, partition, nil)
			}
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%s/%d: %w", name, partition, withLastError(ctx.Err(), last))
		case !retriable(err) && !errors.Is(err, context.DeadlineExceeded):
			return fmt.Errorf("%s/%d: %w", name, partition, err)
		}
		last = err
		if cl.storeHint(name, t.id, partition, hint) && failures == 1 {
			continue
		}
		cl.reportRetry(name, partition, err)
		if staleMetadata(err) {
			cl.refresh.request()
		}
		if pauseErr := cl.pause(ctx, failures); pauseErr != nil {
			return fmt.Errorf("%s/%d: %w", name, partition, withLastError(pauseErr, err))
		}
	}
}

// waitLeader returns a connection to the leader at addr. If the leader cannot be reached, it returns a connection to another broker,
// which forwards requests to the leader.
func (cl *Client) waitLeader(ctx context.Context, addr string) (*conn, error) {
	if c := cl.relay(addr, now()); c != nil {
		return c, nil
	}
	c, err := cl.waitConn(ctx, addr)
	if err != nil {
		if other := cl.relay(addr, now()); other != nil {
			return other, nil
		}
	}
	return c, err
}

// withLastError returns why the retries ended, together with the last failure if there was one.
func withLastError(why, last error) error {
	if last == nil || errors.Is(last, why) {
		return cmp.Or(last, why)
	}
	return fmt.Errorf("%w: %w", why, last)
}
