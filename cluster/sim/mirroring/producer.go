package mirroring

import (
	"errors"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// The source counts its producer ids from 0, as Kafka does.
const idempotentID wire.ProducerID = 0

var transactionalIDs = []wire.ProducerID{1, 2}

// produce runs the producers of a partition of the source. Once they are stopped, they only end their transactions.
func (p *sourcePartition) produce(t *task) {
	sequences := map[wire.ProducerID]wire.Sequence{}
	for {
		t.sleep(t.Between(0, t.profile.ProduceEvery))
		id := pick(t.Random, wire.NoProducer, idempotentID)
		transactional := t.profile.Transactions && t.Chance(60)
		if transactional {
			id = pick(t.Random, transactionalIDs...)
		}
		if _, open := p.open(id); open && (t.source.quiet || t.Chance(60)) {
			t.write(p, t.newMarker(wire.ProducerIdentity{Producer: id}, t.Chance(60)))
		} else if moved := id == idempotentID && p.producerMoved; !t.source.quiet && !moved {
			b := t.newBatch(id, sequences[id], transactional)
			if t.write(p, b); b.HasProducer() {
				sequences[id] += wire.Sequence(b.Count)
			}
			if id == idempotentID {
				p.lastSent = b
			}
		}
	}
}

const (
	localProducers = 3
	localBatches   = 3 // of each producer
)

// startProducers starts the idempotent producers that write to a partition of this cluster: a new one, one that has its id from
// before the mirror, and the one of the source.
func (w *World) startProducers(p *partition) {
	w.spawn(&p.Process, func(t *task) { p.produce(t, w.newBatch(w.newProducerID(), 0, false), false) })
	w.spawn(&p.Process, func(t *task) {
		id := w.newProducerID()
		if w.profile.Upgraded {
			id = idempotentID
		}
		p.produce(t, w.newBatch(id, 0, false), w.profile.Upgraded)
	})
	w.spawn(&p.Process, func(t *task) {
		for w.image.Mirrored(p.Topic).ReadOnly() {
			t.sleep(2 * time.Second)
		}
		p.source.producerMoved = true
		if last := p.source.lastSent; last != nil { // the source's answer to this batch was lost
			p.produce(t, last, true)
		} else {
			p.finished++
		}
	})
}

// produce sends a batch and its successors, each until it is acknowledged. A producer with an old id may have to restart.
func (p *partition) produce(t *task, b *batch, old bool) {
	for acknowledged := 0; acknowledged < localBatches; t.idle() {
		r := p.replicas[t.Random.IntN(2)]
		if !r.leads {
			r = r.other()
		}
		switch err := r.produce(b); {
		case err == nil:
			t.checkAcknowledged(r, b)
			b = t.newBatch(b.Producer, b.LastSequence()+1, false)
			acknowledged++
		case errors.Is(err, wire.RequestTimedOut), errors.Is(err, wire.NotLeaderOrFollower):
		case r.topic.ReadOnly():
			t.sleep(2 * time.Second)
		case old:
			t.stats.RestartedProducers++
			b, old = t.newBatch(t.newProducerID(), 0, false), false
		default:
			t.Violate("%s refuses a new producer: %v", r.name, err)
		}
	}
	p.finished++
}
