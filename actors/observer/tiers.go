package observer

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Tiers is what the observer needs of package actors/tier.
type Tiers interface {
	Collect() *wire.TierFigures
	Probe(context.Context, *wire.ProbeStore) *wire.StoreProbe
}

// probeStepTime limits the wait for a broker's step of a test that is not patient. The broker itself gives up on the store earlier.
// A patient step on another broker has the limit of any forwarded request.
const probeStepTime = 5 * time.Second

// ProbeStore makes all brokers test the store of tiered topics. They take each step together, so each broker lists the
// objects of exactly those brokers that share its store. For patient, see wire.ProbeStore.
func (o *Observer) ProbeStore(ctx context.Context, patient bool) []wire.StoreProbe {
	ctx = context.WithoutCancel(ctx) // the brokers delete their objects also if the client has gone
	brokers, test := o.Sys.Image.Load().Brokers(), rand.Uint64()
	probes := make([]wire.StoreProbe, len(brokers))
	for _, step := range []wire.ProbeStep{wire.ProbePut, wire.ProbeGet, wire.ProbeList, wire.ProbeDelete} {
		var steps sync.WaitGroup
		for i, broker := range brokers {
			// The object can exist after a failed put, too.
			if p := &probes[i]; step == wire.ProbePut || p.URL != "" && (p.Problem == "" || step == wire.ProbeDelete) {
				steps.Go(func() { o.probe(ctx, broker, &wire.ProbeStore{Test: test, Step: step, Patient: patient}, p) })
			}
		}
		steps.Wait()
	}
	return probes
}

// probe adds the outcome of one step to the result of a broker, unless an earlier step has failed.
func (o *Observer) probe(ctx context.Context, broker wire.Broker, q *wire.ProbeStore, result *wire.StoreProbe) {
	if !q.Patient {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, probeStepTime)
		defer cancel()
	}
	answer := new(wire.StoreProbe)
	if broker.ID == o.Sys.Self {
		answer = o.Tiers.Probe(ctx, q)
	} else if err := o.call(ctx, broker, wire.KindProbeStore, q, answer); err != nil {
		answer = &wire.StoreProbe{URL: result.URL, Problem: reason(err)}
	}
	if result.Problem == "" {
		answer.Broker, answer.Sees = broker.ID, append(answer.Sees, result.Sees...)
		*result = *answer
	}
}
