package tier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// A share that is not mounted is an empty directory. It would accept the only copy of new records, and it would deny all
// earlier uploads. Two things show that a store is the cluster's:
//
//	a witness   a manifest that the image names
//	a mark      any object in CLUSTER/marks/; it serves while the image names no manifest, or only outdated ones

const (
	// maxWitnesses is the number of manifests that must be missing before a store counts as the wrong one.
	maxWitnesses = 8
	// parallelProofs is the number of replicas that ask the store at the same time.
	parallelProofs = 16
	// skipPatience is how long a replica without records waits for the store.
	skipPatience = 3 * time.Second
	// watchInterval is the time between two looks of a broker at its store.
	watchInterval = 30 * time.Second
	// comparedFor is how long a comparison of the brokers' stores counts.
	comparedFor = 2 * time.Second

	sameStoreAdvice = "mount the shared directory, or correct " + settings.KeyTierURL
)

// identity is what a broker knows about its store.
type identity struct {
	hasMark atomic.Bool           // this process has seen or put a mark
	problem atomic.Pointer[error] // result of the last periodic look

	turn       chan struct{} // guards the fields below, also during requests
	comparedAt time.Time
	differs    error
}

// Prove returns an error unless this broker's store shows the uploaded records of a replica in [from, to). With an empty
// range, the replica has no records to lose. Then a wrong store is an error, but an outage is none: new records need
// their replicas also while the store is down.
func (t *Tiers) Prove(ctx context.Context, part *replica.Partition, from, to wire.Offset) error {
	if from < to {
		select {
		case t.proofs <- struct{}{}:
			defer func() { <-t.proofs }()
			return t.prove(ctx, part, from, to)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, skipPatience)
	defer cancel()
	if err := t.prove(ctx, part, from, to); remote.Lacks(err) || objects.Permanent(err) {
		return err
	}
	return t.storeErr
}

// prove tries again with a newer head, since the leader deletes the manifests of earlier ones.
func (t *Tiers) prove(ctx context.Context, part *replica.Partition, from, to wire.Offset) error {
	for head := part.Tier(); head != nil; head = part.Tier() {
		if err := t.folder(part.TP).Prove(ctx, head, from, to); !remote.Lacks(err) || part.Tier() == head {
			return err
		}
	}
	return errLater
}

// witness reports whether the store has a witness. It returns false without an error if the image names no manifest.
func (t *Tiers) witness(ctx context.Context) (bool, error) {
	var missing []error
	for tp, head := range t.Sys.Image.Load().FilledTiers() {
		_, err := t.folder(tp).Manifest(ctx, head.Manifest)
		if !remote.Lacks(err) {
			return err == nil, err
		}
		if now, _ := t.Sys.Image.Load().Tier(tp); now.Manifest != head.Manifest {
			return t.witness(ctx)
		}
		if missing = append(missing, err); len(missing) == maxWitnesses {
			break
		}
	}
	if len(missing) == 0 {
		return false, nil
	}
	return false, fmt.Errorf("%s lacks the objects that this cluster has uploaded (%w): %s; "+
		"if the objects are lost for good, delete their records", t.url, missing[0], sameStoreAdvice)
}

// recognize returns an error if the store lacks what the cluster has uploaded so far.
func (t *Tiers) recognize(ctx context.Context) error {
	_, err := t.witness(ctx)
	return err
}

func (t *Tiers) marks() string { return remote.Marks(t.Sys.Image.Load().ClusterID()) }

func (t *Tiers) marked(ctx context.Context) (bool, error) {
	found, err := t.store.List(ctx, t.marks())
	return len(found) > 0, err
}

// identify returns an error unless the store has a mark or a witness. Only then does the absence of an object mean anything.
func (t *Tiers) identify(ctx context.Context) error {
	if marked, err := t.marked(ctx); marked || err != nil {
		return err
	}
	if found, err := t.witness(ctx); found || err != nil && !remote.Lacks(err) {
		return err
	}
	return fmt.Errorf("%s shows no sign that this cluster has used it: %s; if it is the right store, put any file into its folder %s",
		t.url, sameStoreAdvice, t.marks())
}

// approve returns an error unless the store may get records, and marks it. While no tier has records, any store will do
// that the brokers share.
func (t *Tiers) approve(ctx context.Context) error {
	found, err := t.witness(ctx)
	if err == nil && !found && t.missesUploads() {
		err = t.identify(ctx)
	}
	if err == nil && !found {
		err = t.compareStores(ctx)
	}
	if err == nil {
		err = t.mark(ctx)
	}
	return err
}

// mark puts a mark unless the store has one. The key is random, since some buckets forbid overwriting.
func (t *Tiers) mark(ctx context.Context) error {
	marked, err := t.marked(ctx)
	if err == nil && !marked {
		key := fmt.Sprintf("%s%016x", t.marks(), rand.Uint64())
		if err = t.store.Put(ctx, key, []byte(key)); err == nil {
			marked, err = t.marked(ctx)
		}
	}
	if t.identity.hasMark.Store(marked); err == nil && !marked {
		return errors.New("the store accepts objects, but does not keep them")
	}
	return err
}

// missesUploads reports whether a partition on this broker may have uploads that its head lacks.
func (t *Tiers) missesUploads() (misses bool) {
	t.Partitions.Each(func(p *replica.Partition) bool {
		if head, view := p.Tier(), p.View(); head != nil && head.ID != 0 {
			misses = head.Doubted || view != nil && view.Log.StartOffset() > head.End
		}
		return !misses
	})
	return misses
}

// compareStores returns an error if another broker does not see what this one puts. Brokers that are down or cannot
// reach their store do not count: their replicas need a proof of their own.
func (t *Tiers) compareStores(ctx context.Context) error {
	id := &t.identity
	id.turn <- struct{}{}
	defer func() { <-id.turn }()
	if t.Sys.Now().Sub(id.comparedAt) >= comparedFor && ctx.Err() == nil {
		id.differs = differing(t.Sys.Self, t.ProbeAll(ctx))
		id.comparedAt = t.Sys.Now()
	}
	return id.differs
}

func differing(self wire.BrokerID, probes []wire.StoreProbe) (err error) {
	for _, p := range probes {
		switch {
		case slices.Contains(p.Sees, self):
		case p.Broker == self:
			return fmt.Errorf("the store fails the step %q of a test: %s", p.Failed, p.Problem)
		case len(p.Sees) > 0:
			err = fmt.Errorf("brokers %d and %d do not see the same store: %s", self, p.Broker, sameStoreAdvice)
		}
	}
	return err
}

// watchStore looks for a witness now and then, until the broker stops. So health names a wrong store also while
// no records move.
func (t *Tiers) watchStore() {
	for t.Sys.Pause(t.ctx, watchInterval) {
		if t.registered(t.Sys.Image.Load()) {
			err := t.recognize(t.ctx)
			t.identity.problem.Store(&err)
		}
	}
}
