package client

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// queueRun is one call of QueueConsumer.Run. Its fields belong to the goroutine that calls run. The other
// goroutines (on the left) make this goroutine call the methods in the middle. The right column says how many there are:
//
//	heartbeats       --> assign()                             one goroutine for each run
//	fetches          --> fetched()   --> waiting records      at most one for each leader
//	workers          --> processed() --> acknowledgements     at most QueueConfig.Workers
//	acknowledgements --> settled()                            at most one for each partition
type queueRun struct {
	*QueueConsumer

	process func(context.Context, Delivery) error
	member  wire.MemberID
	events  chan func()
	wake    chan struct{} // the metadata have changed; capacity 1
	ended   chan struct{} // closed when run no longer handles events
	tasks   sync.WaitGroup
	ctx     context.Context // for requests
	cancel  context.CancelCauseFunc

	parts    map[partitionID]*queuePartition // partitions that the group has assigned, or whose records this member still has
	assigned []partitionID
	turn     uint64          // highest queuePartition.turn
	fetching map[string]bool // by the address of the leader
	waiting  []*queueRecord  // records that no worker has begun
	working  int             // number of workers
	finished int             // number of records that workers have processed
	pace     time.Duration   // average time to process a record; 0 if it is unknown
	lock     time.Duration   // time for which a leader locks a record for this member; 0 until the first fetch
	renewed  time.Time       // when all locks were renewed last
	stopping bool
	gaveUp   bool  // the last worker has ended, and the brokers have not answered within closeTimeout
	failure  error // why the run ends although its context has not ended
}

// queuePartition is a partition with records for this member.
type queuePartition struct {
	id       partitionID
	topic    string
	assigned bool                       // the partition is in queueRun.assigned
	fetches  int                        // number of open fetches, whose answers can bring more records
	held     map[Offset]*queueRecord    // records that are not acknowledged yet
	acks     []wire.AcknowledgedRecords // acknowledgements for the next request
	settling bool                       // a request with acknowledgements is open
	renew    bool                       // the next request must renew the locks of all held records
	retryAt  time.Time                  // end of the pause after a failure
	failures int                        // number of failed fetches in a row
	turn     uint64                     // position in the queue of partitions; a fetch begins with the lowest

	failureReported bool // OnRetry was called with a failure, but not yet with nil
}

// queueRecord is a record that this member has.
type queueRecord struct {
	Delivery

	part   *queuePartition
	cancel context.CancelCauseFunc // ends the context of the function that processes the record; nil before the function starts
}

const (
	// maxAhead is the largest number of records that wait for workers.
	maxAhead = 500
	// aheadTime is how long the workers should need to process the waiting records. With this limit, a slow member does
	// not take records that other members could process sooner.
	aheadTime = 500 * time.Millisecond
	// renewals is the number of renewals within the duration of a lock. A lock of 30 s is renewed every 10 s.
	renewals = 3
)

func newQueueRun(q *QueueConsumer, process func(context.Context, Delivery) error) *queueRun {
	r := &queueRun{
		QueueConsumer: q, process: process, member: newMemberID(), events: make(chan func()), wake: make(chan struct{}, 1),
		ended: make(chan struct{}), parts: make(map[partitionID]*queuePartition), fetching: make(map[string]bool),
	}
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	return r
}

// clusterChanged implements subscriber.
func (r *queueRun) clusterChanged() { signal(r.wake) }

// abandon implements subscriber.
func (r *queueRun) abandon() { r.cancel(ErrClosed) }

// do passes a function to the goroutine of run, which calls the function. do has no effect after run has ended.
func (r *queueRun) do(f func()) {
	select {
	case r.events <- f:
	case <-r.ended:
	}
}

func (r *queueRun) run(ctx context.Context) error {
	beating, stopBeating := context.WithCancel(r.ctx)
	epoch := make(chan int32, 1) // the last member epoch
	go func() { epoch <- r.runHeartbeats(beating) }()
	stop, abandoned, timer := ctx.Done(), r.ctx.Done(), time.NewTimer(time.Hour)
	defer timer.Stop()
	var grace, late <-chan time.Time
	for !r.done() {
		timer.Reset(r.advance(now()))
		select {
		case f := <-r.events:
			f()
		case <-r.wake:
		case <-timer.C:
		case <-grace:
			r.cancelWork(context.DeadlineExceeded)
		case <-late:
			r.gaveUp = true
		case <-abandoned:
			abandoned = nil
			r.fail(context.Cause(r.ctx))
		case <-stop:
			r.stopping, stop = true, nil
		}
		if r.stopping && grace == nil {
			grace = time.NewTimer(r.cfg.Grace).C
		}
		if r.stopping && r.working == 0 && late == nil {
			late = time.NewTimer(closeTimeout).C
		}
	}
	close(r.ended)
	stopBeating()
	r.leave(<-epoch)
	r.cancel(ErrClosed)
	r.tasks.Wait()
	return r.failure
}

// fail ends the run. QueueConsumer.Run returns the error from the first call of fail.
func (r *queueRun) fail(err error) {
	r.failure = cmp.Or(r.failure, err)
	r.stopping = true
}

// cancelWork ends the contexts of all workers.
func (r *queueRun) cancelWork(cause error) {
	for _, p := range r.parts {
		for _, rec := range p.held {
			if rec.cancel != nil {
				rec.cancel(cause)
			}
		}
	}
}

// done reports whether the run can end: no worker runs, and every record is acknowledged or given back.
func (r *queueRun) done() bool {
	if !r.stopping || r.working > 0 {
		return false
	}
	if r.gaveUp || r.ctx.Err() != nil { // after the end of r.ctx there are no connections
		return true
	}
	if len(r.fetching) > 0 || len(r.waiting) > 0 {
		return false
	}
	for _, p := range r.parts {
		if p.settling || len(p.acks) > 0 {
			return false
		}
	}
	return true
}

// advance starts all work that is possible now. It returns the time after which it must be called again.
func (r *queueRun) advance(at time.Time) time.Duration {
	if r.stopping {
		for _, rec := range r.waiting {
			r.acknowledge(rec, wire.AcknowledgeRelease)
		}
		r.waiting = nil
	}
	for r.working < r.cfg.Workers && len(r.waiting) > 0 {
		r.startWorker(r.waiting[0])
		r.waiting = r.waiting[1:]
	}
	next := at.Add(time.Hour)
	if r.lock > 0 {
		if due := r.renewed.Add(r.lock / renewals); !due.After(at) {
			r.renewed = at
			for _, p := range r.parts {
				p.renew = len(p.held) > 0
			}
		}
		next = r.renewed.Add(r.lock / renewals)
	}
	for _, p := range r.parts {
		r.settle(p)
	}
	if !r.stopping {
		next = earlier(next, r.fetch(at))
	}
	return max(next.Sub(at), time.Millisecond)
}

func (r *queueRun) startWorker(rec *queueRecord) {
	r.working++
	ctx, cancel := context.WithCancelCause(r.ctx)
	rec.cancel = cancel
	began := now()
	r.tasks.Go(func() {
		err := r.process(ctx, rec.Delivery)
		took := now().Sub(began)
		r.do(func() { r.processed(rec, took, err) })
		cancel(nil)
	})
}

func (r *queueRun) processed(rec *queueRecord, took time.Duration, err error) {
	r.working--
	r.finished++
	if r.pace == 0 {
		r.pace = took
	}
	r.pace = max((7*r.pace+took)/8, 1)
	switch {
	case err == nil:
		r.acknowledge(rec, wire.AcknowledgeAccept)
	case errors.Is(err, ErrReject):
		r.acknowledge(rec, wire.AcknowledgeReject)
	default:
		r.acknowledge(rec, wire.AcknowledgeRelease)
	}
}

// acknowledge adds an acknowledgement to the next request for the partition, unless the member has lost the record.
func (r *queueRun) acknowledge(rec *queueRecord, t wire.AcknowledgeType) {
	p := rec.part
	if p.held[rec.Offset] != rec {
		return
	}
	delete(p.held, rec.Offset)
	p.acks = append(p.acks, acknowledged(rec, t))
}

func acknowledged(rec *queueRecord, t wire.AcknowledgeType) wire.AcknowledgedRecords {
	return wire.AcknowledgedRecords{First: rec.Offset, Last: rec.Offset, Types: []wire.AcknowledgeType{t}, Deliveries: int16(rec.Attempt)}
}

// room returns how many more records the member should fetch. While all workers are busy, it returns 0 until there is
// room for many records: one large request is cheaper than many small ones.
func (r *queueRun) room() int {
	want := r.cfg.Workers
	if r.pace > 0 {
		want += min(int(aheadTime/r.pace)*r.cfg.Workers, maxAhead, r.finished) // a new member begins with few records
	}
	have := r.working + len(r.waiting)
	if have < r.cfg.Workers || 2*have <= want {
		return want - have
	}
	return 0
}

// assign replaces the partitions from which the member fetches.
func (r *queueRun) assign(assignment []wire.AssignedTopic) {
	for _, p := range r.parts {
		p.assigned = false
	}
	r.assigned = r.assigned[:0]
	for _, t := range assignment {
		for _, index := range t.Partitions {
			id := partitionID{t.Topic, index}
			r.assigned = append(r.assigned, id)
			if p := r.parts[id]; p != nil {
				p.assigned = true
			}
		}
	}
	for _, p := range r.parts {
		r.removeUnused(p)
	}
}

// removeUnused removes an unassigned partition after its last record and its last request.
func (r *queueRun) removeUnused(p *queuePartition) {
	if !p.assigned && p.fetches == 0 && len(p.held) == 0 && len(p.acks) == 0 && !p.settling {
		r.reportRetry(p, nil) // reports the end of the last failure now, because the partition gets no further request
		delete(r.parts, p.id)
	}
}
