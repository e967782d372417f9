package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/mirror"
)

const directorName = "mirrors"

// pullerName returns the name of a puller below the director.
func pullerName(id mirror.ID) string { return fmt.Sprintf("%016x", uint64(id)) }

// director is the actor that keeps the pullers and the stewards in line with the image. A steward serves one version of
// its mirror, so each change by an operator begins a new one.
type director struct {
	*Mirrors
	pullers  map[mirror.ID]*actor.PID
	jobs     map[mirror.ID]job
	watching context.CancelFunc // ends Mirrors.watch; nil unless it runs
}

// job is a running steward.
type job struct {
	version int64
	cancel  context.CancelFunc
}

// reconsider makes the director, and then the pullers, compare their work with the image.
type reconsider struct{}

// stewardEnded reports that the steward of a mirror has returned.
type stewardEnded struct{ id mirror.ID }

func newDirector(ms *Mirrors) *director {
	return &director{Mirrors: ms, pullers: make(map[mirror.ID]*actor.PID), jobs: make(map[mirror.ID]job)}
}

// Receive implements actor.Actor.
func (d *director) Receive(ctx actor.Context) {
	if d.ctx.Err() != nil {
		return
	}
	switch msg := ctx.Message().(type) {
	case *reconsider:
		d.plan(ctx)
	case *stewardEnded:
		delete(d.jobs, msg.id)
		d.plan(ctx)
	case *actor.Terminated:
		for id, pid := range d.pullers {
			if pid.Id == msg.Who.Id { // the puller has panicked
				delete(d.pullers, id)
				d.Sys.SendAfter(time.Second, ctx.Self(), &reconsider{})
			}
		}
	}
}

func (d *director) plan(ctx actor.Context) {
	image := d.Sys.Image.Load()
	if r, _ := image.Registration(image.Self); r.Incarnation != d.Sys.Incarnation {
		return // a starting broker gets old images first
	}
	d.closeUnused()
	controls := image.Controller() == image.Self
	for id, pid := range d.pullers {
		m := image.Mirror(id)
		if m == nil {
			delete(d.pullers, id)
			ctx.Stop(pid)
		} else {
			ctx.Send(pid, &reconsider{})
		}
	}
	for id, j := range d.jobs {
		if m := image.Mirror(id); m == nil || m.Version != j.version || !controls {
			j.cancel()
		}
	}
	for _, m := range image.Mirrors() {
		d.startPuller(ctx, m.ID)
		if _, runs := d.jobs[m.ID]; controls && !runs {
			d.startSteward(ctx.Self(), m)
		}
	}
	d.planWatch(controls && len(image.Mirrors()) > 0)
}

func (d *director) startPuller(ctx actor.Context, id mirror.ID) {
	if d.pullers[id] != nil {
		return
	}
	pid, err := ctx.SpawnNamed(system.ChildProps(func() actor.Actor { return newPuller(d.Mirrors, id) }), pullerName(id))
	if err != nil { // an earlier puller is still stopping
		d.Sys.SendAfter(time.Second, ctx.Self(), &reconsider{})
		return
	}
	d.pullers[id] = pid
}

func (d *director) startSteward(self *actor.PID, m *mirror.Mirror) {
	ctx, cancel := context.WithCancel(d.ctx)
	d.jobs[m.ID] = job{m.Version, cancel}
	d.Sys.Go(func() {
		defer cancel()
		newSteward(d.Mirrors, m).run(ctx)
		if !d.Sys.IsEnding() {
			d.Sys.Send(self, &stewardEnded{m.ID})
		}
	})
}

func (d *director) planWatch(needed bool) {
	switch {
	case needed && d.watching == nil:
		ctx, cancel := context.WithCancel(d.ctx)
		d.watching = cancel
		d.Sys.Go(func() { d.watch(ctx) })
	case !needed && d.watching != nil:
		d.watching()
		d.watching = nil
	}
}
