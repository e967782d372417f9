package wire

import (
	"context"
	"time"
)

// ShareBackend delivers records to the members of share groups, and handles their acknowledgements.
type ShareBackend interface {
	// ShareFetch locks records of a partition for a member of a share group, and returns them. If there are none at the moment, it returns
	// at once. The broker then wakes q.Await when the group can get further records.
	ShareFetch(ctx context.Context, q *ShareFetch) ShareFetched
	// ShareAcknowledge tells the leader of a partition what a member has done with its records. It returns at once. The returned function
	// waits for the outcome.
	ShareAcknowledge(q *ShareAcknowledge) (wait func(context.Context) error)
	// ShareLockDuration returns how long a member of a share group may process a record.
	ShareLockDuration(group GroupID) time.Duration
}

// ShareReader requests records from several partitions for a member of a share group. A listener uses one ShareReader for each request of
// a client.
type ShareReader struct {
	Backend    ShareBackend
	Partitions []TopicPartition
	Fetch      ShareFetch          // what the member wants from each partition; Run sets the partition and Await
	Check      func(TopicID) error // returns an error if the client may not read a topic; called before each fetch

	Results []ShareResult // set by Run: the partitions that have records or an error

	waiter *Waiter
	woken  []*Spot // partitions that have woken the request, but were not asked again
}

// ShareResult is the reply of the leader of one partition.
type ShareResult struct {
	Index int // index in ShareReader.Partitions
	ShareFetched
}

// Run requests records from one partition after the other, until a partition returns some. If there are neither records nor errors, Run
// waits until the group can get records of a partition. It stops waiting after maxWait, or when the channel stopping is
// closed. After Run, the caller must call End.
//
// The leader must store a delivery before the client gets the records. So after maxWait, Run still waits up to
// replyTimeout for the last reply of a leader.
func (r *ShareReader) Run(ctx context.Context, maxWait, replyTimeout time.Duration, stopping <-chan struct{}) {
	r.waiter = NewWaiter()
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	ctx, cancel := context.WithTimeout(ctx, maxWait+replyTimeout)
	defer cancel()
	for i := range r.Partitions {
		if r.mayFetch(i) && r.fetch(ctx, i) {
			return
		}
	}
	for len(r.Results) == 0 {
		select {
		case <-r.waiter.C():
		case <-timer.C:
			return
		case <-stopping:
			return
		case <-ctx.Done():
			return
		}
		r.woken = r.waiter.Ready(r.woken)
		for len(r.woken) > 0 {
			next := r.woken[0].Of.(int)
			r.woken = r.woken[1:]
			if !r.mayFetch(next) {
				r.wakeOther(next)
			} else if r.fetch(ctx, next) {
				return
			}
		}
	}
}

// mayFetch reports whether the client may read a partition. If not, mayFetch adds the error to the results.
func (r *ShareReader) mayFetch(i int) bool {
	err := r.Check(r.Partitions[i].Topic)
	if err != nil {
		r.Results = append(r.Results, ShareResult{Index: i, ShareFetched: ShareFetched{Err: err, Leader: NoHint}})
	}
	return err == nil
}

// fetch requests records from one partition. It returns true if it has got some.
func (r *ShareReader) fetch(ctx context.Context, i int) bool {
	q := r.Fetch
	q.TopicPartition, q.Await = r.Partitions[i], r.waiter.Spot(i)
	fetched := r.Backend.ShareFetch(ctx, &q)
	if fetched.Err == nil && len(fetched.Acquired) == 0 {
		fetched.Records.Release()
		return false
	}
	r.Results = append(r.Results, ShareResult{Index: i, ShareFetched: fetched})
	return fetched.Err == nil
}

// wakeOther makes the leader of a partition wake another member. For this, wakeOther sends the leader an acknowledgement without
// records. The leader wakes one waiting request at a time, and wakes the next one after the first has fetched. So wakeOther is
// necessary if the leader has woken this request, but the request does not fetch from the partition again.
func (r *ShareReader) wakeOther(i int) {
	key := ShareKey{Group: r.Fetch.Group, TopicPartition: r.Partitions[i]}
	r.Backend.ShareAcknowledge(&ShareAcknowledge{ShareKey: key, Member: r.Fetch.Member})
}

// End releases the files with the records, and stops waiting for the partitions. It calls wakeOther for each partition that has woken this
// request, but was not asked again. Without a call of Run, End does nothing.
func (r *ShareReader) End() {
	if r.waiter == nil {
		return
	}
	r.waiter.Leave()
	for _, spot := range r.waiter.Ready(r.woken) {
		r.wakeOther(spot.Of.(int))
	}
	for i := range r.Results {
		r.Results[i].Records.Release()
	}
}
