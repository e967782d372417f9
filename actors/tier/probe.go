package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// probeTime limits each step of a test for which an operator waits.
	probeTime = 4 * time.Second
	// probeLife is the age at which a test deletes the object of another, interrupted test.
	probeLife = 10 * time.Minute
)

// probe is this broker's part in a test of the store. Its object has the key CLUSTER/tiers/probes/TEST-BROKER, and this
// key as its content.
type probe struct {
	store               objects.Store
	folder, prefix, key string // each begins with the one before
}

// Probe carries out a step of a test of the store. A broker without a store does nothing.
func (t *Tiers) Probe(ctx context.Context, q *wire.ProbeStore) *wire.StoreProbe {
	result := &wire.StoreProbe{Broker: t.Sys.Self, URL: t.url}
	if t.url == "" {
		return result
	}
	ctx, cancel := t.limitStep(ctx, q)
	defer cancel()
	p := probe{store: t.store, folder: remote.Root(t.Sys.Image.Load().ClusterID()) + "probes/"}
	p.prefix = fmt.Sprintf("%s%016x-", p.folder, q.Test)
	p.key = p.prefix + strconv.Itoa(int(t.Sys.Self))
	var err error
	switch q.Step {
	case wire.ProbePut:
		err = p.store.Put(ctx, p.key, []byte(p.key))
	case wire.ProbeGet:
		err = p.get(ctx)
	case wire.ProbeList:
		if result.Sees, err = p.list(ctx); err == nil {
			err = t.recognize(ctx)
		}
	case wire.ProbeDelete:
		err = p.store.Delete(ctx, p.key)
	}
	if err != nil {
		result.Failed, result.Problem = q.Step, err.Error()
	}
	return result
}

// limitStep returns the context of a step. A patient step leaves it to the store to end a request that stalls.
func (t *Tiers) limitStep(ctx context.Context, q *wire.ProbeStore) (context.Context, context.CancelFunc) {
	if !q.Patient {
		return context.WithTimeoutCause(ctx, probeTime, fmt.Errorf("no success within %v", probeTime))
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// get reads a part of the object, as downloads do.
func (p *probe) get(ctx context.Context) error {
	want := p.key[1 : len(p.key)-1]
	r, err := p.store.Get(ctx, p.key, 1, int64(len(want)))
	if err != nil {
		return err
	}
	got, err := io.ReadAll(io.LimitReader(r, int64(len(p.key))))
	if err == nil && string(got) != want {
		err = errors.New("the store returns other bytes than the broker has put")
	}
	return errors.Join(err, r.Close())
}

// list returns the brokers whose objects of this test are in the store. It deletes what interrupted tests have left.
func (p *probe) list(ctx context.Context) (brokers []wire.BrokerID, _ error) {
	found, err := p.store.List(ctx, p.folder)
	if err != nil {
		return nil, err
	}
	own := slices.IndexFunc(found, func(o objects.Object) bool { return o.Key == p.key })
	if own < 0 {
		return nil, errors.New("the list lacks the object that the broker has just put")
	}
	var old []string
	for _, o := range found {
		if id, err := strconv.ParseInt(strings.TrimPrefix(o.Key, p.prefix), 10, 32); err == nil {
			brokers = append(brokers, wire.BrokerID(id))
		} else if found[own].Modified.Sub(o.Modified) > probeLife {
			old = append(old, o.Key)
		}
	}
	_ = p.store.Delete(ctx, old...) // the next step reports a store that cannot delete
	slices.Sort(brokers)
	return brokers, nil
}
