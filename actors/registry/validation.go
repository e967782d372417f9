package registry

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire/record"
)

const (
	validationPatience = 500 * time.Millisecond // how long a produce request waits for the leader of _schemas
	probePause         = 100 * time.Millisecond
)

// Validation returns the registry as the listeners need it for topics with schema validation.
func (r *Registry) Validation() record.Registry { return &r.validation }

// validation implements record.Registry. A connection that waits here delays its other topics, and holds the memory of its request. So after
// one read has failed, no request waits until a read in the background has succeeded.
type validation struct {
	registry *Registry
	outage   atomic.Pointer[error] // why the last read has failed; nil unless probe runs
}

// Known implements record.Registry.
func (v *validation) Known() record.Subjects {
	if known := v.registry.Known(); known != nil {
		return subjects{known}
	}
	return nil
}

// Current implements record.Registry.
func (v *validation) Current() (record.Subjects, error) {
	if cause := v.outage.Load(); cause != nil {
		return nil, *cause
	}
	current, err := v.read()
	if err == nil {
		return subjects{current}, nil
	}
	if v.outage.CompareAndSwap(nil, &err) {
		v.registry.Sys.Go(v.probe)
	}
	return nil, err
}

func (v *validation) read() (*catalog.Catalog, error) {
	ctx, cancel := context.WithTimeout(v.registry.Sys.Lost(), validationPatience)
	defer cancel()
	return v.registry.readConfirmed(ctx)
}

// probe ends the outage as soon as the registry answers in time.
func (v *validation) probe() {
	defer v.outage.Store(nil)
	for v.registry.Sys.Pause(context.Background(), probePause) {
		_, err := v.read()
		if err == nil {
			return
		}
		v.outage.Store(&err)
	}
}

// subjects implements record.Subjects.
type subjects struct{ *catalog.Catalog }

// HasGUID converts the type of the GUID.
func (s subjects) HasGUID(subject string, guid [16]byte) bool {
	return s.Catalog.HasGUID(subject, guid)
}
