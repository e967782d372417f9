// Package twin keeps a cluster from deleting the objects of another running cluster with the same id. The rules are in
// cluster/twin.
//
//	store <--list; the controller also puts--> Watch --Permit--> sweeps of tiers, expiry of backups
//	                                            | ^
//	                               ConfirmClaim v | image
//	                                         controller <--ResumeDeletions-- operator
//
//	guard.go  the alarm, which is the same for all stores
//	watch.go  the claims in one store
package twin

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/twin"
	"github.com/troupe-mq/troupe/wire"
)

// Guard has the watches of a broker. All calls of Watch precede the first image. Any goroutine may call the other methods.
type Guard struct {
	Sys        *system.System
	Controller *controller.Client

	watches []*Watch
}

// ImageChanged logs a change of the alarm, and wakes the watches. The broker actor calls it after it has published an image.
func (g *Guard) ImageChanged(before, image *metadata.Local) {
	if !g.registered(image) {
		return
	}
	was, is, started := before.StoreClaim(), image.StoreClaim(), !g.registered(before)
	switch {
	case is.Alarmed() && (started || !was.Alarmed()):
		g.Sys.Logger.Error("two clusters with one id share a store", "err", alarmText(is))
	case was.Alarmed() && !is.Alarmed():
		g.Sys.Logger.Info("deletions in the stores are resumed")
	}
	changed := started || was != is || before.Controller() != image.Controller()
	for _, w := range g.watches {
		if changed || w.Used(before) != w.Used(image) || w.Delay(before) != w.Delay(image) {
			w.wake()
		}
	}
}

// registered reports whether an image has this process. A starting broker first applies older images.
func (g *Guard) registered(image *metadata.Local) bool {
	r, ok := image.Registration(image.Self)
	return ok && r.Incarnation == g.Sys.Incarnation
}

func alarmText(c metadata.StoreClaim) string {
	return "another cluster with the same id " + c.Twin + ", so no tiered records and no backups are deleted: " +
		"stop the copy for good, or give it its own id with troupe cluster recover --new-cluster; then run troupe cluster resume-deletions"
}

// Alarm returns an error that describes the alarm, or nil without one.
func (g *Guard) Alarm() error {
	if c := g.Sys.Image.Load().StoreClaim(); c.Alarmed() {
		return wire.Errorf(wire.InvalidRequest, "%s", alarmText(c))
	}
	return nil
}

// Warnings returns a warning for each store in which deletions wait because this broker cannot look for twins.
func (g *Guard) Warnings() (warnings wire.Concerns) {
	for _, w := range g.watches {
		if warning := w.warning.Load(); warning != nil {
			warnings = append(warnings, wire.NewConcern(wire.ConcernDeletionsWait, *warning))
		}
	}
	return warnings
}

// Resume ends the alarm. It returns an error if the twin raises the alarm again.
func (g *Guard) Resume(ctx context.Context) error {
	if !g.Sys.Image.Load().ClaimsStores() { // an older controller would not know the command
		return nil
	}
	if err := g.Controller.AskForError(ctx, metadata.ResumeDeletions{}); err != nil {
		return err
	}
	return g.await(ctx, twin.AnswerTime)
}

// checkInterval is the time between two looks of AwaitAnswers at the watches.
const checkInterval = 100 * time.Millisecond

// AwaitAnswers is like Alarm, but first gives a twin the time to dispute a new claim. It does not wait longer for a store
// that fails: an operator must be able to delete backups from a store that is too full for a claim.
func (g *Guard) AwaitAnswers(ctx context.Context) error {
	listing, cancel := context.WithTimeout(ctx, twin.LongestInterval)
	defer cancel()
	for _, w := range g.watches {
		w.refresh(listing)
	}
	return g.await(ctx, g.patience())
}

// patience returns how long deletions give a twin to dispute a new claim.
func (g *Guard) patience() time.Duration {
	return min(g.Sys.Image.Load().DeleteDelay(), twin.AnswerTime)
}

func (g *Guard) await(ctx context.Context, patience time.Duration) error {
	limit := g.Sys.Now().Add(twin.AnswerTime)
	for _, w := range g.watches {
		for w.expectsAnswer(patience) && g.Alarm() == nil && g.Sys.Now().Before(limit) {
			if !g.Sys.Pause(ctx, checkInterval) {
				return wire.Errorf(wire.RequestTimedOut, "the broker still looks for other clusters with the same id: try again")
			}
		}
	}
	return g.Alarm()
}
