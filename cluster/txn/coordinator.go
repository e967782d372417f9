package txn

import (
	"container/heap"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Coordinator has the transactional ids of one partition of __transaction_state. It is not safe for concurrent use.
//
//	New, Replay ..., Loaded     at the start, in this order
//	Handle, Cancel              requests
//	Halt, Release               requests of a backup
//	Committed, Written, Allocated
//	                            outcomes of earlier Effects
//	Tick                        when the Deadline in the last Effects has come
type Coordinator struct {
	config Config
	epoch  wire.LeaderEpoch // leader epoch of the partition; the coordinator epoch in the markers
	loaded time.Time        // when the coordinator began to serve
	ids    map[wire.TransactionalID]*transaction
	open   map[*transaction]struct{} // transactions that have begun and are not complete
	counts [len(stateNames)]int      // number of transactional ids in each state
	alarms alarms

	emitted   uint64         // how many Effects with records were returned
	committed uint64         // how many of these Effects are committed
	decided   []*transaction // transactions whose decision to commit or abort is not committed in the log yet, in log order

	sends    map[uint64]*sent // messages with markers that have no answer yet
	lastSend uint64

	spare    []wire.ProducerID // unused producer ids
	needing  []*transaction    // transactions that wait for a producer id, oldest first
	expected int               // producer ids that were requested and have not arrived

	halt     *halt          // nil unless a backup delays the commits
	delaying []*transaction // transactions with requests that a halt has delayed, oldest first
}

// New returns a coordinator without transactional ids. epoch is the leader epoch of its partition.
func New(config Config, epoch wire.LeaderEpoch) *Coordinator {
	return &Coordinator{
		config: config, epoch: epoch, ids: make(map[wire.TransactionalID]*transaction), open: make(map[*transaction]struct{}),
		sends: make(map[uint64]*sent),
	}
}

// Configure changes the configuration. It applies from the next event on.
func (c *Coordinator) Configure(config Config) { c.config = config }

// Replay adds a record of the log. An error means that the record was skipped: a later version of Troupe has written
// it, or it is malformed.
func (c *Coordinator) Replay(r Record) error {
	id, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		delete(c.ids, id)
		return nil
	}
	v, err := decodeValue(r.Value)
	if err != nil {
		return err
	}
	x := c.ids[id]
	if x == nil {
		x = newTransaction(id)
		c.ids[id] = x
	}
	x.value = v
	return nil
}

// Skippable returns whether an error of Replay means that a later version of Troupe wrote the skipped record. Such a record is not
// damaged.
func Skippable(err error) bool { return errors.Is(err, errVersion) }

// Loaded is called after the last record was replayed, and before the first request. The log does not say which markers are
// written. So Loaded sends all markers of each transaction in the state PrepareCommit or PrepareAbort.
func (c *Coordinator) Loaded(view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.loaded = now
	all := make([]*transaction, 0, len(c.ids))
	for _, x := range c.ids {
		all = append(all, x)
	}
	slices.SortFunc(all, func(a, b *transaction) int { return strings.Compare(string(a.id), string(b.id)) })
	for _, x := range all {
		loaded := x.state
		x.state = unknown
		c.enter(x, loaded)
		x.inherited = loaded == ongoing || loaded.prepared()
		if x.state.prepared() {
			x.marking = &marking{missing: len(x.partitions), due: x.partitions}
			t.ready = append(t.ready, x)
		}
		c.watch(x)
	}
	return c.end(t)
}

// request is a request of a client. If it has to wait, the rules handle it again later.
type request struct {
	body  wire.TransactionRequest
	call  Call
	until time.Time // when the coordinator refuses a waiting request; zero if it has not waited yet

	delayed bool // a halt has delayed the request
}

// Handle handles a request. The answer may be in the Effects of a later event.
func (c *Coordinator) Handle(q wire.TransactionRequest, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.handle(t, &request{body: q, call: call})
	return c.end(t)
}

func (c *Coordinator) handle(t *turn, r *request) {
	switch q := r.body.(type) {
	case *wire.InitProducerID:
		c.initProducer(t, r, q)
	case *wire.AddPartitions:
		c.addPartitions(t, r, q)
	case *wire.AddGroupOffsets:
		c.addGroupOffsets(t, r, q)
	case *wire.EndTransaction:
		c.endTransaction(t, r, q)
	case *wire.DescribeTransaction:
		c.describe(t, r, q)
	}
}

// Committed informs the coordinator that the first n Effects with records are committed. The coordinator then sends the markers of
// the transactions that these records commit or abort.
func (c *Coordinator) Committed(n uint64, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.committed = n
	for len(c.decided) > 0 && c.decided[0].emitted <= n {
		t.ready = append(t.ready, c.decided[0])
		c.decided[0] = nil
		c.decided = c.decided[1:]
	}
	return c.end(t)
}

// find returns the state of a transactional id, or nil if the id is unknown or waits for its first producer id.
func (c *Coordinator) find(id wire.TransactionalID) *transaction {
	if x := c.ids[id]; x != nil && x.state != unknown {
		return x
	}
	return nil
}

// enter changes the state of an id.
func (c *Coordinator) enter(x *transaction, s state) {
	if x.state != unknown {
		c.counts[x.state]--
	}
	x.state = s
	if s != unknown {
		c.counts[s]++
	}
	if s == ongoing || s.prepared() {
		c.open[x] = struct{}{}
	} else {
		delete(c.open, x)
	}
}

// log emits a record with the state of an id.
func (c *Coordinator) log(t *turn, x *transaction) {
	x.updated = t.now.UnixMilli()
	t.Records = append(t.Records, Record{Key: encodeKey(x.id), Value: x.encode()})
	x.emitted = c.emitted + 1
}

// answer replies to a request. x is the transaction that the reply depends on, or nil.
func (c *Coordinator) answer(t *turn, r *request, x *transaction, reply wire.TransactionReply) {
	if r.call == 0 {
		return
	}
	// A reply without x may say that the id does not exist. The tombstone that has removed the id may not be committed yet. So
	// such a reply is held until all records are committed.
	held := c.emitted > c.committed || len(t.Records) > 0
	if x != nil {
		held = x.emitted > c.committed
	}
	if added, ok := reply.(*wire.AddedPartitions); ok {
		added.CoordinatorEpoch = int32(c.epoch)
	}
	t.Answers = append(t.Answers, Answer{Call: r.call, Reply: reply, Held: held})
}

// refuse replies with an error.
func (c *Coordinator) refuse(t *turn, r *request, x *transaction, err error) {
	c.answer(t, r, x, failed(r.body, err))
}

// failed returns the reply to a request that failed.
func failed(q wire.TransactionRequest, err error) wire.TransactionReply {
	switch q := q.(type) {
	case *wire.AddPartitions:
		return &wire.AddedPartitions{Err: err, Errs: slices.Repeat([]error{err}, len(q.Partitions))}
	case *wire.AddGroupOffsets:
		return &wire.AddedPartitions{Err: err, Errs: []error{err}}
	case *wire.DescribeTransaction:
		return &wire.TransactionDescription{Err: err, ID: q.ID}
	}
	return &wire.TransactionProducer{Err: err, Next: wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}}
}

// end completes the effects of an event.
func (c *Coordinator) end(t *turn) Effects {
	c.sendMarkers(t)
	c.confirmHalt(t)
	if len(t.Records) > 0 {
		c.emitted++
	}
	t.Deadline = c.haltDeadline(t.now)
	if len(c.alarms) > 0 && (t.Deadline.IsZero() || c.alarms[0].alarm.Before(t.Deadline)) {
		t.Deadline = c.alarms[0].alarm
	}
	return t.Effects
}

// alarms is a heap of transactions, ordered by the time when Tick must check them.
type alarms []*transaction

// watch makes sure that Tick checks an id once an action is due. If the due time has become later, watch does not
// change the heap: Tick checks the id too early, finds nothing to do, and calls watch again.
func (c *Coordinator) watch(x *transaction) {
	due := c.due(x)
	switch {
	case due.IsZero():
	case x.place < 0:
		x.alarm = due
		heap.Push(&c.alarms, x)
	case due.Before(x.alarm):
		x.alarm = due
		heap.Fix(&c.alarms, x.place)
	}
}

// Len implements heap.Interface.
func (a alarms) Len() int { return len(a) }

// Less implements heap.Interface.
func (a alarms) Less(i, j int) bool { return a[i].alarm.Before(a[j].alarm) }

// Swap implements heap.Interface.
func (a alarms) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].place, a[j].place = i, j
}

// Push implements heap.Interface.
func (a *alarms) Push(x any) {
	added := x.(*transaction)
	added.place = len(*a)
	*a = append(*a, added)
}

// Pop implements heap.Interface.
func (a *alarms) Pop() any {
	last := len(*a) - 1
	x := (*a)[last]
	(*a)[last] = nil
	*a = (*a)[:last]
	x.place = -1
	return x
}
