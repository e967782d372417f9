package replica

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// proof is the state of a replica that wants to remove or skip uploaded records. A committed head says only that some
// store has had them once. So each replica first asks the store that its own broker sees.
//
//	a step --removable--> Tiers.Prove, on a goroutine --proofEnded--> the same step again
//
// A proof counts only while the actor handles proofEnded, since the store can lose objects at any time.
type proof struct {
	running  *proofEnded // the message that will end the running proof, or nil
	cancel   context.CancelFunc
	failures int // in a row
	valid    *proofEnded

	// These messages wait for the proof, unless they are nil.
	reset *wire.Truncate
	role  *becomeLeader
}

// proofEnded reports whether the store has the replica's records below an offset.
type proofEnded struct {
	tier       tier.ID
	generation uint64
	upTo       wire.Offset
	err        error
}

// The pause before a proof grows with each failure.
const (
	proofPause    = 250 * time.Millisecond
	maxProofPause = 10 * time.Second
)

// Unproven returns why the replica cannot remove or skip uploaded records, or nil.
func (p *Partition) Unproven() error {
	if err := p.unproven.Load(); err != nil {
		return *err
	}
	return nil
}

// removable returns how far the replica may move its local start towards an offset now. It starts a proof for the rest.
func (r *replicaActor) removable(wanted wire.Offset) wire.Offset {
	head := r.partition.Tier()
	if head == nil {
		return wanted
	}
	proven := wire.NoOffset
	if p := r.proof.valid; p != nil && p.tier == head.ID && p.generation == r.generation {
		proven = p.upTo
	}
	allowed := min(wanted, head.Removable(r.log, proven))
	if uploaded := min(wanted, head.End); allowed < uploaded && r.proof.running == nil {
		r.startProof(head, allowed, min(uploaded, r.log.EndOffset()))
	}
	return allowed
}

func (r *replicaActor) startProof(head *tier.Head, from, upTo wire.Offset) {
	ctx, cancel := context.WithCancel(r.sys.Lost())
	ended := &proofEnded{tier: head.ID, generation: r.generation, upTo: upTo}
	r.proof.running, r.proof.cancel = ended, cancel
	pause := min(time.Duration(r.proof.failures)*proofPause, maxProofPause)
	sys, self, tiers, part := r.sys, r.self, r.partitions.Tiers, r.partition
	sys.Go(func() {
		if sys.Pause(ctx, pause) {
			ended.err = tiers.Prove(ctx, part, from, upTo)
			sys.Send(self, ended)
		}
	})
}

func (r *replicaActor) onProofEnded(ctx actor.Context, msg *proofEnded) {
	if msg != r.proof.running { // an earlier actor of this replica has started it
		return
	}
	waited := r.proof
	waited.cancel()
	if r.proof = (proof{valid: msg}); msg.err != nil {
		r.proof = proof{failures: waited.failures + 1}
	}
	r.repeatStep(ctx, &waited)
	r.proof.valid = nil
	if msg.err == nil || r.proof.running == nil {
		r.proof.failures = 0
		r.partition.unproven.Store(nil)
	} else if r.partition.unproven.Swap(&msg.err) == nil {
		r.logger.Warn("remote storage does not show the uploaded records; this replica neither removes nor skips them", "err", msg.err)
	}
}

// repeatStep repeats the step that has asked for a proof, if the replica still needs that step.
func (r *replicaActor) repeatStep(ctx actor.Context, waited *proof) {
	if waited.role != nil && epochOf(waited.role) > max(r.epoch, epochOf(r.next)) {
		r.next = waited.role
	}
	switch {
	case r.producers == nil: // the log is being truncated
	case r.next != nil:
		r.takeRole(ctx)
	case r.leader != nil:
		r.onApplyRetention()
	case r.follower != nil && waited.reset != nil && waited.reset.LeaderEpoch == r.epoch:
		r.followTruncate(waited.reset)
	case r.follower != nil:
		r.followStart()
	}
}

// abandonProof ends the proof of an actor that stops.
func (r *replicaActor) abandonProof() {
	if r.proof.running != nil {
		r.proof.cancel()
		r.partition.unproven.Store(nil)
	}
}
