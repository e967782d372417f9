// Package registry runs the schema registry of a broker. The rules are in cluster/catalog, and the HTTP API is in wire/registry.
//
//	any broker                                   leader of _schemas
//	  Read --> catalog <-- reader --ReadSchemas--> committed records
//	  Change -------------ChangeSchemas----------> decide, one change at a time --> replica actor
//
// Each broker that needs schemas keeps a whole catalog. So it knows old ids without the leader, and follows a log that a mirror or a foreign
// registry writes. Before a read, it asks the leader for news; so an acknowledged change is visible on all brokers.
//
// The leader decides on a catalog that has the whole log, and appends in the leader epoch in which it has read the log. Schemas are parsed on
// the goroutines of the requests, and never in an actor.
//
//	registry.go    reads
//	reader.go      keeps the catalog current
//	change.go      changes
//	deletions.go   finishes the deletions of other registries
//	owner.go       taking _schemas over, and giving it back
//	validation.go  the checks of produced records
package registry

import (
	"context"
	"errors"
	"runtime"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Config lists what a Registry needs.
type Config struct {
	Sys        *system.System
	Controller *controller.Client
	Partitions *replica.Partitions
	ListGroups func(context.Context, *wire.ListGroups) wire.GroupList // of all brokers
}

// Registry is the schema registry of the cluster, as one broker sees it. All methods may be called from any goroutine. Their errors are of
// the type *catalog.Error, except those of the caller's own functions.
type Registry struct {
	Config

	reader     *reader
	validation validation
	examining  *semaphore.Weighted // limits the cores that parse schemas
	writing    *semaphore.Weighted // held from the decision about a change until its append has an outcome
	finishing  *semaphore.Weighted // held during an attempt to finish deletions, and the pause after it
}

const (
	retryPause = 25 * time.Millisecond
	// knownPatience is how long a read waits for an answer that it can do without.
	knownPatience = 250 * time.Millisecond
)

// New returns a registry, which reads nothing until its first use.
func New(cfg Config) *Registry {
	r := &Registry{Config: cfg, examining: semaphore.NewWeighted(int64(max(1, runtime.GOMAXPROCS(0)/4))), writing: semaphore.NewWeighted(1)}
	r.finishing = semaphore.NewWeighted(1)
	r.reader = newReader(cfg, r.finishDeletions)
	r.validation.registry = r
	cfg.Sys.Forwards.Handle(wire.KindReadSchemas, system.Answering(func(ctx context.Context, q *wire.ReadSchemas) (wire.Message, error) {
		return r.reader.readHere(ctx, q, nil)
	}))
	cfg.Sys.Forwards.Handle(wire.KindChangeSchemas, system.Answering(func(ctx context.Context, q *wire.ChangeSchemas) (wire.Message, error) {
		return r.changeHere(ctx, q, r.Examiner(ctx))
	}))
	return r
}

// Enabled reports whether the cluster has a built-in registry.
func (r *Registry) Enabled() bool { return r.Sys.Image.Load().Registry().Enabled }

// Known returns the catalog that this broker has now, or nil while it has none. It never waits. The catalog is about a second old at most,
// unless the leader cannot be reached. The first call starts the reader.
func (r *Registry) Known() *catalog.Catalog { return r.reader.known() }

// Read returns a catalog with all changes that were acknowledged before the call. It waits for a leader, at most for system.CallTimeout.
// If the controller does not answer quickly, Read trusts the leader that this broker knows, as a consumer does.
func (r *Registry) Read(ctx context.Context) (*catalog.Catalog, error) {
	if r.Sys.Image.Load().Registry().Topic == (wire.TopicID{}) {
		return r.readConfirmed(ctx)
	}
	quick, cancel := context.WithTimeout(ctx, knownPatience)
	defer cancel()
	_ = r.updateImage(quick)
	return r.readFromLeader(ctx)
}

// readConfirmed is like Read, but fails without the controller. It precedes the answer that an id is unknown, which clients do not retry.
func (r *Registry) readConfirmed(ctx context.Context) (*catalog.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	if err := r.updateImage(ctx); err != nil {
		return nil, catalog.Errorf(catalog.TimedOut, "the controller has not confirmed the leader of the topic %s: %v", wire.SchemasTopic, err)
	}
	return r.readFromLeader(ctx)
}

// updateImage waits until this broker's image is current. An older one may lack the topic, or name a leader that does not know of its
// successor yet. The answer to any command waits for the image.
func (r *Registry) updateImage(ctx context.Context) error {
	_, err := r.Controller.Ask(ctx, metadata.FinishUpgrade{DryRun: true})
	return err
}

func (r *Registry) readFromLeader(ctx context.Context) (*catalog.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	var cause error
	for {
		state, err := r.reader.sync(ctx)
		if err == nil {
			return state.catalog, nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		if catalog.CodeOf(err) != 0 || !r.Sys.Pause(ctx, retryPause) {
			return nil, unavailable(cause)
		}
	}
}

// ReadKnown looks up something that does not change, such as the schema of an id. If the leader does not answer quickly, a success with the
// known catalog counts. A failure counts only with a current catalog, so lookup may be called twice.
func (r *Registry) ReadKnown(ctx context.Context, lookup func(*catalog.Catalog) error) error {
	quick, cancel := context.WithTimeout(ctx, knownPatience)
	defer cancel()
	_, _ = r.reader.sync(quick)
	if known := r.Known(); known != nil && lookup(known) == nil {
		return nil
	}
	current, err := r.readConfirmed(ctx)
	if err != nil {
		return err
	}
	return lookup(current)
}

// Examiner returns an examiner for one request. All of them together use at most a quarter of the cores, or one core.
func (r *Registry) Examiner(ctx context.Context) *catalog.Examiner {
	return &catalog.Examiner{Turn: func(work func()) error {
		if r.examining.Acquire(ctx, 1) != nil {
			return catalog.Errorf(catalog.TimedOut, "the registry has too many schemas to check: try again")
		}
		defer r.examining.Release(1)
		work()
		return nil
	}}
}

// unavailable converts a failure of the cluster to an error after which clients retry.
func unavailable(err error) error {
	switch {
	case err == nil || catalog.CodeOf(err) != 0:
		return err
	case errors.Is(err, wire.RequestTimedOut):
		return catalog.Errorf(catalog.TimedOut, "the topic %s has not answered in time: %v", wire.SchemasTopic, err)
	case errors.Is(err, wire.LeaderNotAvailable), errors.Is(err, wire.NotLeaderOrFollower):
		return catalog.Errorf(catalog.NoLeader, "the leader of the topic %s cannot be reached: %v", wire.SchemasTopic, err)
	}
	return catalog.Errorf(catalog.StoreError, "the topic %s cannot be used: %v", wire.SchemasTopic, err)
}
