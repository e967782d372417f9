package sim

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// producer is a client that sends one batch at a time to a partition, and repeats it until a broker acknowledges
// it. Most producers are idempotent and use acks=all. The others use acks=1. So leaders also append records that may be lost in an election.
type producer struct {
	w         *World
	id        wire.ProducerID // negative if the producer is not idempotent
	partition int
	acks      wire.Acks
	sequence  wire.Sequence
	current   *request      // nil between two batches
	leader    wire.BrokerID // broker that acknowledged the last batch, or NoBroker

	acknowledgedInCalm int // number of batches acknowledged since the faults ended
}

// request is a produce request with one batch.
type request struct {
	of       *producer
	b        batch
	offset   wire.Offset // offset of the batch's first record, once the batch is in the log
	attempts int
}

func newProducer(w *World, i int) *producer {
	p := &producer{w: w, id: wire.ProducerID(i), partition: i % w.profile.Partitions, acks: wire.AcksAll, leader: wire.NoBroker}
	if i > 0 && w.Chance(40) {
		p.id, p.acks = wire.ProducerID(-1-i), wire.AcksLeader
	}
	p.scheduleNext()
	return p
}

func (p *producer) idempotent() bool { return p.id >= 0 }

// scheduleNext sends the next batch after a random time.
func (p *producer) scheduleNext() {
	longest := 120 * time.Millisecond
	if p.w.balancer != nil {
		longest = time.Second // such a world has many producers, and runs for a long time
	}
	p.w.At(p.w.Between(5*time.Millisecond, longest), nil, func() {
		if p.w.producersStopped() {
			return
		}
		q := &request{of: p, b: batch{producer: p.id, sequence: p.sequence, count: int32(1 + p.w.Random.IntN(3))}}
		p.sequence = p.sequence.Next(q.b.count)
		p.current = q
		p.send(q)
	})
}

// send sends a request to the leader, and repeats it until an answer arrives. Sometimes it chooses another broker.
func (p *producer) send(q *request) {
	w := p.w
	q.attempts++
	attempt := q.attempts
	to := p.leader
	if to == wire.NoBroker {
		to = w.controller.partition(p.partition).Leader
	}
	if w.Chance(10) || to == wire.NoBroker {
		to = w.machines[w.Random.IntN(len(w.machines))].id
	}
	m := w.machines[to-1]
	w.At(w.Between(100*time.Microsecond, 4*time.Millisecond), nil, func() {
		if m.process == nil {
			return
		}
		w.At(0, &m.process.Process, func() { m.process.produce(q) })
	})
	w.At(w.Between(300*time.Millisecond, 1500*time.Millisecond), nil, func() {
		if p.current == q && q.attempts == attempt {
			p.leader = wire.NoBroker
			p.send(q)
		}
	})
}

// answered handles a broker's answer. If the batch is not acknowledged, the producer sends it again. Some answers are
// lost.
func (q *request) answered(by wire.BrokerID, acknowledged bool) {
	p := q.of
	w := p.w
	w.At(w.Between(100*time.Microsecond, 4*time.Millisecond), nil, func() {
		if p.current != q || w.Chance(2) && !w.Calm {
			return
		}
		p.leader = by
		if !acknowledged {
			p.leader = wire.NoBroker
			attempt := q.attempts
			w.At(w.Between(20*time.Millisecond, 200*time.Millisecond), nil, func() {
				if p.current == q && q.attempts == attempt {
					p.send(q)
				}
			})
			return
		}
		p.current = nil
		if w.Calm {
			p.acknowledgedInCalm++
		}
		p.scheduleNext()
	})
}

// produce handles a produce request on a broker.
func (p *process) produce(q *request) {
	r := p.replicas[q.of.partition]
	if r == nil || r.leader == nil || r.log.truncating || !r.serves() || r.leader.Admit(q.of.acks) != nil {
		q.answered(p.machine.id, false)
		return
	}
	if q.of.idempotent() {
		duplicate, isDuplicate, err := r.producers.Check(producerBatch(q.b))
		if isDuplicate {
			p.machine.w.stats.Duplicates++
			original := *q
			original.offset = duplicate.LastOffset - wire.Offset(duplicate.OffsetDelta)
			if p.machine.w.mutant == DuplicateAcknowledgedAtOnce {
				r.acknowledge(&original)
				return
			}
			r.acknowledgeOrPark(&original, duplicate.LastOffset+1)
			return
		}
		if err != nil {
			r.note("rejects %+v: %v", q.b, err)
			if r.w.truths[r.partition].lossy {
				q.of.id += 1000 // the unclean election lost acknowledged batches, so the producer continues with a new id
				q.b.producer = q.of.id
			}
			q.answered(p.machine.id, false)
			return
		}
	}
	appended := *q
	appended.b.base, appended.b.epoch, appended.offset = r.log.cache.end, r.epoch, r.log.cache.end
	r.log.cache.append(appended.b)
	r.producers.Appended(producerBatch(appended.b), appended.offset, 0)
	p.machine.w.stats.Appends++
	r.note("appends %+v", appended.b)
	effects := r.leader.Appended(appended.b.next(), p.machine.clock())
	r.perform(effects)
	r.acknowledgeOrPark(&appended, appended.b.next())
	r.mutateAppended()
}

// acknowledgeOrPark acknowledges a batch. With acks=all, it first waits until the high watermark reaches the offset
// "end", which follows the batch.
func (r *replicaActor) acknowledgeOrPark(q *request, end wire.Offset) {
	if q.of.acks != wire.AcksAll || end <= r.leader.HighWatermark() {
		r.acknowledge(q)
		return
	}
	r.parked.Add(end, time.Time{}, q)
}

func (r *replicaActor) acknowledge(q *request) {
	if q.of.acks == wire.AcksAll {
		r.w.truths[r.partition].acknowledged(batchID{q.b.producer, q.b.sequence}, q.offset)
	}
	q.of.answerCurrent(q, r.machine().id, true)
}

// answerCurrent passes a broker's answer to the producer's current request, if that request has the same batch as q.
// Brokers work with copies of requests, so q is not the current request itself.
func (p *producer) answerCurrent(q *request, by wire.BrokerID, acknowledged bool) {
	if p.current != nil && p.current.b.sequence == q.b.sequence {
		p.current.answered(by, acknowledged)
	}
}

// acknowledgeParked acknowledges the waiting batches that are now below the high watermark.
func (r *replicaActor) acknowledgeParked() {
	for {
		q, ok := r.parked.Next(r.leader.HighWatermark())
		if !ok {
			return
		}
		r.acknowledge(q)
	}
}

func (r *replicaActor) failParked() {
	for _, q := range r.parked.Drain() {
		q.of.answerCurrent(q, r.machine().id, false)
	}
}
