package transactions

import (
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// leader leads a partition in one epoch. It takes the place of the replica actor, and appends the batches that
// replica.Producers and replica.Guards accept. A replaced leader continues with its own log until its broker receives
// the new metadata image, but can commit nothing.
type leader struct {
	*partition
	broker  *broker
	process *play.Process
	epoch   wire.LeaderEpoch
	begun   bool
	over    bool

	log           *log
	epochStart    wire.Offset // log end offset at the election
	highWatermark wire.Offset
	lastStable    wire.Offset // largest last stable offset that a consumer has seen
	producers     *replica.Producers
	guards        *replica.Guards[*produce]
	waiting       []waiting

	shard shard // nil unless the partition belongs to an internal topic

	// The last halt that a coordinator of this leader has confirmed. Only mutants use it.
	haltedCut uint64
	haltedBy  *coordinator
}

// shard is a coordinator of transactions or groups, which stores its state in one partition of an internal topic.
type shard interface {
	// end stops the coordinator, and answers its clients.
	end(why error)
}

// waiting is a batch that is answered once the high watermark has passed it.
type waiting struct {
	end  wire.Offset
	done func(error)
}

// produce is a request to append a batch. If the field "enlists" is true, the leader appends nothing. The leader then only makes sure that the
// transaction includes this partition. A coordinator of groups sends such a request before it appends the offsets of a
// transaction.
type produce struct {
	*batch
	id      wire.TransactionalID
	trusted bool // a coordinator on this broker has sent it
	enlists bool // only adds the partition to the transaction, or confirms that it belongs to the transaction
	done    func(error)
}

// guardedBytes is the assumed size of each batch. Profile.MaxGuarded limits the total size of the batches that wait for a
// coordinator.
const guardedBytes = 100

// isPresent returns true until another leader is elected, or this leader resigns.
func (l *leader) isPresent() bool { return l.leader == l && !l.over }

// hasFollowed returns whether the broker has followed a later leader. A real broker has stopped leading by then, even if the
// simulated broker still lacks the metadata image.
func (l *leader) hasFollowed() bool { return l.epoch < l.followed[l.broker.id] }

func (l *leader) begin() {
	w := l.w
	l.begun = true
	l.recoverProducers()
	w.Note(l.name(), "%s begins epoch %d", l.broker.name(), l.epoch)
	end := l.log.end
	w.At(w.Between(time.Millisecond, 300*time.Millisecond), l.process, func() { l.commit(l, end) })
	l.beginShard()
}

// beginShard starts the coordinator that stores its state in this partition, if the partition belongs to an internal topic.
func (l *leader) beginShard() {
	switch l.Topic {
	case wire.TransactionsTopic:
		l.shard = newCoordinator(l)
	case wire.OffsetsTopic:
		l.shard = newGroupShard(l)
	}
}

// recoverProducers reads the state of the producers from a snapshot and the log after it. The snapshot must not be above the
// high watermark: otherwise markers above the high watermark would count as committed.
func (l *leader) recoverProducers() {
	l.producers = replica.NewProducers()
	from := wire.Offset(0)
	for _, s := range slices.Backward(l.log.snapshots) {
		if s.at <= l.highWatermark {
			l.w.stats.Snapshots++
			l.producers.Load(slices.Clone(s.producers), l.broker.clock().UnixMilli())
			from = s.at
			break
		}
	}
	for _, b := range l.log.batches[l.log.index(from):] {
		l.account(b)
	}
	l.guards = replica.NewGuards[*produce](l.producers, l.w.profile.MaxGuarded)
}

// account updates the state of the producers after a batch.
func (l *leader) account(b *batch) (ended replica.Ended, hadRecords bool) {
	now := l.broker.clock().UnixMilli()
	if b.marker != nil {
		return l.producers.Ended(*b.marker, b.base, now)
	}
	if b.Producer != wire.NoProducer {
		l.producers.Appended(b.Batch, b.base, now)
	}
	return ended, false
}

func (l *leader) resign(why error) {
	if l.over {
		return
	}
	l.over = true
	held := l.guards.Drain()
	slices.SortStableFunc(held, func(a, b *produce) int { return int(a.Producer - b.Producer) })
	for _, m := range held {
		m.done(why)
	}
	for _, waits := range l.waiting {
		waits.done(why)
	}
	l.waiting = nil
	if l.shard != nil {
		l.shard.end(why)
	}
}

// produce handles a request as the replica actor does.
func (l *leader) produce(m *produce) {
	if l.over {
		m.done(wire.NotLeaderOrFollower)
		return
	}
	if l.w.FaultOccurs(l.w.profile.Refuse, 2) { // as if too few replicas were in sync
		l.w.stats.Refused++
		m.done(wire.NotEnoughReplicas)
		return
	}
	b := m.Batch
	var err error
	switch {
	case m.marker != nil:
		err = l.checkMarker(*m.marker)
	case b.Transactional:
		var held bool
		if held, err = l.guard(m); held {
			return
		}
	}
	if err == nil && m.marker == nil {
		duplicate, isDuplicate, refusal := l.producers.Check(b)
		if isDuplicate {
			l.w.stats.Duplicates++
			l.await(duplicate.LastOffset+1, m.done)
			return
		}
		err = refusal
	}
	if err != nil || m.enlists {
		m.done(err)
		return
	}
	l.append(m)
}

func (l *leader) append(m *produce) {
	b := *m.batch // a copy: a repeated request must not change a batch in the log
	b.base = l.log.end
	l.log.batches = append(l.log.batches, &b)
	l.log.end = b.next()
	if ended, hadRecords := l.account(&b); hadRecords && ended.Aborted && l.w.mutant != AbortNotIndexed {
		l.log.aborted = append(l.log.aborted, ended)
	}
	switch {
	case b.marker != nil && l.w.mutant == GuardSurvivesMarker:
	case b.marker != nil:
		l.release(l.guards.Ended(*b.marker))
	case b.Transactional:
		l.guards.Appended(b.Producer)
		l.w.truth.onAppended(l, m)
	}
	if l.w.Traced() && (b.sent != nil || b.marker != nil) {
		l.w.Note(l.name(), "%s appends %s", l.broker.name(), b.String())
	}
	if l.w.Chance(5) {
		l.log.snapshots = append(l.log.snapshots, snapshot{at: l.log.end, producers: l.snapshot()})
	}
	l.await(b.next(), m.done)
	l.w.At(l.commitTime(), l.process, func() { l.commit(l, b.next()) })
}

// snapshot returns the state of the producers for a snapshot.
func (l *leader) snapshot() []wire.ProducerBatch {
	batches := l.producers.Snapshot()
	if l.w.mutant == SnapshotForgetsOpen {
		for i := range batches {
			batches[i].CurrentTxnStart = wire.NoOffset
		}
	}
	return batches
}

// await calls done as soon as the high watermark is at or above an offset.
func (l *leader) await(end wire.Offset, done func(error)) {
	if end <= l.highWatermark {
		done(nil)
		return
	}
	l.waiting = append(l.waiting, waiting{end, done})
}

// advance moves the high watermark, and answers the batches below it.
func (l *leader) advance(to wire.Offset) {
	l.highWatermark = max(l.highWatermark, to)
	var ready []waiting
	kept := l.waiting[:0]
	for _, waits := range l.waiting {
		if waits.end <= l.highWatermark {
			ready = append(ready, waits)
		} else {
			kept = append(kept, waits)
		}
	}
	l.waiting = kept
	for _, waits := range ready {
		waits.done(nil)
	}
}

// guard asks replica.Guards whether a transactional batch can be appended. It returns true if the batch must first wait until
// the coordinator has confirmed the transaction.
func (l *leader) guard(m *produce) (held bool, err error) {
	b := m.Batch
	if m.trusted && !m.enlists {
		return false, l.guards.CheckEnlisted(b)
	}
	admission, err := l.guards.Admit(b, guardedBytes, m, l.broker.clock())
	for _, older := range admission.Fenced {
		older.done(wire.InvalidProducerEpoch)
	}
	if admission.Ask != 0 {
		l.w.stats.Guards++
		var also []wire.TopicNamePartition
		if m.sent != nil && b.Version >= wire.TransactionV2 && l.w.Chance(50) { // the producer writes to all partitions in one request
			for _, s := range m.sent.of.streams {
				also = append(also, s.to.TopicNamePartition)
			}
		}
		l.ask(admission.Ask, &wire.AddPartitions{
			ID: m.id, Identity: wire.ProducerIdentity{Producer: b.Producer, Epoch: b.Epoch},
			Partitions: []wire.TopicNamePartition{l.TopicNamePartition}, VerifyOnly: b.Version < wire.TransactionV2, Version: b.Version, Also: also,
		})
	}
	return admission.Held, err
}

// ask asks the coordinator to add the partition to a transaction. In TransactionV1, the client has to add the partition, and the
// coordinator only confirms that the partition belongs to the transaction.
func (l *leader) ask(guard uint64, question *wire.AddPartitions) {
	l.w.askCoordinator(l.broker, question, func(reply wire.TransactionReply, err error) {
		if l.over {
			return
		}
		if err == nil {
			added := reply.(*wire.AddedPartitions)
			if err = added.Err; err == nil {
				err = added.Errs[0]
			}
			if stale := l.producers.CheckCoordinator(question.Identity.Producer, added.CoordinatorEpoch); stale != nil {
				err = stale
			}
		}
		released := l.guards.Answered(question.Identity.Producer, guard, err, l.broker.clock())
		if released.AskAgain {
			l.w.At(replica.ConcurrentPause, l.process, func() {
				if !l.over && l.guards.Stands(question.Identity.Producer, guard) {
					l.ask(guard, question)
				}
			})
			return
		}
		l.release(released)
	})
}

// release handles the batches that no longer wait for a coordinator.
func (l *leader) release(released replica.Released[*produce]) {
	for _, m := range released.Batches {
		if released.Err != nil {
			l.w.stats.GuardsRefused++
			m.done(released.Err)
		} else {
			l.produce(m)
		}
	}
}

func (l *leader) checkMarker(m replica.Marker) error {
	switch {
	case l.w.mutant == RetriedMarkerRefused && m.Version >= wire.TransactionV2:
		m.Version, m.Epoch = wire.TransactionV1, m.Epoch-1
	case l.w.mutant == MarkerOfOlderCoordinator:
		m.CoordinatorEpoch = math.MaxInt32
	}
	return l.producers.CheckMarker(m)
}

// writeMarker appends a marker, and calls done as soon as the marker is committed.
func (l *leader) writeMarker(m *wire.TransactionMarker, done func(error)) {
	l.produce(&produce{trusted: true, done: done, batch: &batch{
		Batch: replica.Batch{Producer: m.Identity.Producer, Epoch: m.Identity.Epoch, Sequence: -1, Count: 1, Transactional: true, Version: m.Version},
		marker: &replica.Marker{
			Producer: m.Identity.Producer, Epoch: m.Identity.Epoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit, Version: m.Version,
		},
	}})
}

// fetched is what a consumer receives.
type fetched struct {
	batches []*batch
	aborted []wire.AbortedTransaction // sorted by first offset
}

// fetch returns the batches from an offset up to the last stable offset. It also lists the aborted transactions that have some
// of these batches.
func (l *leader) fetch(from wire.Offset, maxBatches int) (f fetched) {
	stable := l.stableEnd()
	for _, b := range l.log.batches[l.log.index(from):] {
		if b.next() > stable || len(f.batches) == maxBatches {
			break
		}
		f.batches = append(f.batches, b)
	}
	if len(f.batches) == 0 {
		return f
	}
	l.w.truth.onFetched(l, f.batches)
	end := f.batches[len(f.batches)-1].next()
	for _, a := range l.log.aborted {
		if a.Marker >= from && a.First < end {
			f.aborted = append(f.aborted, wire.AbortedTransaction{Producer: a.Producer, FirstOffset: a.First})
		}
	}
	slices.SortStableFunc(f.aborted, func(a, b wire.AbortedTransaction) int { return int(a.FirstOffset - b.FirstOffset) })
	return f
}

// stableEnd returns the last stable offset.
func (l *leader) stableEnd() wire.Offset {
	highWatermark := l.highWatermark
	if l.w.mutant == LSOPastUncommittedMarker {
		highWatermark = math.MaxInt64
	}
	stable := replica.LastStable(0, l.highWatermark, l.producers.Unstable(highWatermark))
	if l.w.mutant == LSOPastOpen {
		stable = l.highWatermark
	}
	if stable < l.lastStable {
		l.w.Violate("%s: the last stable offset decreases from %d to %d in epoch %d", l.name(), l.lastStable, stable, l.epoch)
	}
	l.lastStable = stable
	return stable
}
