package native

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// fetchCall is a fetch request with its latest results.
type fetchCall struct {
	correlation uint32
	admitted    int
	req         wire.FetchRequest
	reply       wire.FetchReply
	quota       *throttle.Counter
	gathering   wire.Gathering // fills the reply, unless the fetch is forwarded
}

// release releases the files of the latest results.
func (f *fetchCall) release() {
	for i := range f.reply.Partitions {
		r := &f.reply.Partitions[i].Records
		if r.File != nil {
			r.File.Release()
			r.File = nil
		}
	}
}

func (c *conn) fetch(f wire.Frame, admitted int) {
	call := &fetchCall{correlation: f.Correlation, admitted: admitted}
	if err := wire.Parse(f.Body, &call.req); err != nil {
		c.refuse(f, admitted, err)
		return
	}
	call.req.MaxWait = min(call.req.MaxWait, c.s.cfg.MaxFetchWait)
	call.req.MaxBytes = min(call.req.MaxBytes, c.s.cfg.MaxFetchBytes)
	call.req.MaxBytes, call.quota = c.quota.LimitFetch(call.req.MaxBytes), c.quota.Counter(throttle.Fetched)
	call.reply.Partitions = make([]wire.Fetched, len(call.req.Partitions))
	remote := elsewhere(c.s.forwarder, call.req.Partitions, func(p *wire.Fetch) (wire.TopicID, int32) { return p.Topic, p.Partition })
	delay := c.quota.Delay(throttle.Fetched)
	if !remote && delay == 0 && (c.readPartitions(call) || call.req.MaxWait == 0) {
		c.answerFetch(call)
		return
	}
	c.startWaiting(f, call, delay, remote)
}

// startWaiting calls wait on a new goroutine, after a delay. If remote is true, it calls forwardFetch instead. It refuses the fetch if too
// many fetches of the connection wait already, or if there is no memory left.
func (c *conn) startWaiting(f wire.Frame, call *fetchCall, delay time.Duration, remote bool) {
	wide := int64(len(call.req.Partitions)) * wire.ListedPartitionBytes
	if wide > wire.UnclaimedBytes && !c.s.cfg.Memory.Wide.TryTake(wide) {
		call.release()
		c.refuse(f, call.admitted, wire.Errorf(wire.ThrottlingQuotaExceeded,
			"the broker has no memory left for a fetch of %d partitions: retry later", len(call.req.Partitions)))
		return
	}
	err := c.startFetch(delay, func() {
		defer c.giveWide(wide)
		switch {
		case remote:
			c.forwardFetch(call)
		case delay > 0 && c.readPartitions(call):
			c.answerFetch(call)
		default:
			c.wait(call)
		}
	})
	if err != nil {
		c.giveWide(wide)
		call.release()
		c.refuse(f, call.admitted, err)
	}
}

// giveWide releases the memory that startWaiting has taken for a fetch of many partitions.
func (c *conn) giveWide(wide int64) {
	if wide > wire.UnclaimedBytes {
		c.s.cfg.Memory.Wide.Give(wide)
	}
}

// startFetch calls fetch on a new goroutine, after a delay. It returns an error if too many fetches of the connection wait already.
func (c *conn) startFetch(delay time.Duration, fetch func()) error {
	select {
	case c.slots.fetches <- struct{}{}:
	default:
		return wire.Errorf(wire.ThrottlingQuotaExceeded,
			"%d fetches of this connection wait already: retry after one of them is answered", cap(c.slots.fetches))
	}
	c.tasks.Go(func() {
		defer func() { <-c.slots.fetches }()
		if delay > 0 {
			throttle.Sleep(delay, c.drain, c.ctx.Done())
		}
		fetch()
	})
	return nil
}

// elsewhere reports whether another broker leads any partition in the list.
func elsewhere[T any](f Forwarder, list []T, which func(*T) (wire.TopicID, int32)) bool {
	for i := range list {
		if f.Elsewhere(which(&list[i])) {
			return true
		}
	}
	return false
}

// forwardFetch fetches from the leaders on other brokers.
func (c *conn) forwardFetch(call *fetchCall) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	done := make(chan struct{})
	defer close(done)
	c.tasks.Go(func() {
		select {
		case <-c.drain:
			cancel()
		case <-done:
		}
	})
	call.reply.Partitions = rights.EachTopic(c.client(wire.KindFetch), call.req.Partitions, fetchedTopic, func(allowed []wire.Fetch) []wire.Fetched {
		req := call.req
		if req.Partitions = allowed; len(allowed) < len(call.req.Partitions) {
			req.MaxWait = 0 // the client must get the errors of the other partitions at once
		}
		return c.s.forwarder.FetchElsewhere(ctx, &req)
	}, wire.FailedFetch)
	c.withdraw(call)
	c.answerFetch(call)
}

// withdraw replaces the results of topics for which the client has lost its permission while the fetch waited.
func (c *conn) withdraw(call *fetchCall) {
	check := c.client(wire.KindFetch).TopicIDs()
	for i := range call.reply.Partitions {
		r := &call.reply.Partitions[i]
		if r.Err != nil {
			continue
		}
		if err := check(call.req.Partitions[i].Topic); err != nil {
			r.Records.Release()
			*r = wire.FailedFetch(err)
		}
	}
}

func fetchedTopic(f *wire.Fetch) wire.TopicID { return f.Topic }

// answerFetch adds the answer of a fetch to the queue of the connection.
func (c *conn) answerFetch(call *fetchCall) {
	for i := range call.reply.Partitions {
		call.reply.Partitions[i].Records.CountSent()
	}
	if call.quota != nil {
		records := 0
		for i := range call.reply.Partitions {
			records += call.reply.Partitions[i].Records.Length
		}
		call.quota.Use(float64(records), c.s.now())
	}
	c.out.put(answer{admitted: call.admitted, fetch: call, bytes: len(call.reply.Partitions) * wire.ListedPartitionBytes})
}

// readPartitions fetches from every partition. It returns true if the request must be answered now, because there are enough records
// or an error.
func (c *conn) readPartitions(call *fetchCall) bool {
	source := permittedSource{FetchSource: c.s.backend, check: c.client(wire.KindFetch).TopicIDs()}
	call.gathering = wire.Gathering{Source: source, Request: &call.req, Results: call.reply.Partitions}
	return call.gathering.ReadAll()
}

// permittedSource reads only the topics that a client was allowed to read when its fetch began.
type permittedSource struct {
	wire.FetchSource

	check func(wire.TopicID) error
}

// Fetch implements wire.FetchSource.
func (s permittedSource) Fetch(f *wire.Fetch) wire.Fetched {
	if err := s.check(f.Topic); err != nil {
		return wire.FailedFetch(err)
	}
	return s.FetchSource.Fetch(f)
}

// wait answers a fetch once there are enough records, the time limit of the fetch ends, or the connection stops.
func (c *conn) wait(call *fetchCall) {
	call.gathering.Wait(c.ctx, c.drain)
	if c.ctx.Err() != nil {
		call.release()
		c.out.put(answer{admitted: call.admitted})
		return
	}
	c.withdraw(call)
	c.answerFetch(call)
}
