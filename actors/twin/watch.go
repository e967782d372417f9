package twin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/twin"
	"github.com/troupe-mq/troupe/storage/objects"
)

// Place describes a store in which a cluster deletes objects.
type Place struct {
	Name  string // folder below CLUSTER/claims
	URL   string // "" if this broker has no such store
	Open  func() (objects.Store, error)
	Used  func(*metadata.Local) bool // the watch does not contact a store that the cluster does not use
	Delay func(*metadata.Local) time.Duration
}

// Watch follows the claims in one store. It is a goroutine and no actor, because it mostly waits for the store.
type Watch struct {
	Place
	guard   *Guard
	woken   chan struct{}
	next    atomic.Pointer[chan struct{}] // closed at the end of the next round that begins
	clock   atomic.Pointer[twin.Clock]
	warning atomic.Pointer[string] // nil unless the clock has stood still for warnAfter

	// The goroutine owns these fields.
	store  objects.Store // nil before the first listing
	fineAt time.Time     // end of the last round without a problem
}

const (
	roundTimeout = 2 * time.Minute
	warnAfter    = 5 * time.Minute
	// tidyAfter is the quiet time after which the controller deletes old claims. A twin puts its own again.
	tidyAfter = 10 * time.Minute
	// maxAuthorBytes limits the content of a claim, which names its author for operators.
	maxAuthorBytes = 300
)

// Watch starts a watch, which runs until the context ends.
func (g *Guard) Watch(ctx context.Context, p Place) *Watch {
	w := &Watch{Place: p, guard: g, woken: make(chan struct{}, 1)}
	w.clock.Store(new(twin.Clock))
	w.swapNext()
	if p.URL != "" {
		g.watches = append(g.watches, w)
		g.Sys.Go(func() { w.run(ctx) })
	}
	return w
}

// Permit returns which deletions may happen now. Any goroutine may call it.
func (w *Watch) Permit() twin.Permit {
	image, clock := w.guard.Sys.Image.Load(), w.clock.Load()
	claim, delay := image.StoreClaim(), w.Delay(image)
	settled := clock.Settled(claim.Token, w.guard.patience()) && clock.Claimed >= delay
	return twin.Permit{Open: settled && !claim.Alarmed(), Now: clock.Total, Delay: delay}
}

// Confirm returns an error unless a new listing of the claims leaves the permit open. The caller has just listed the
// objects that it wants to delete. Their share may have been mounted after the last round.
func (w *Watch) Confirm(ctx context.Context) error {
	w.refresh(ctx)
	if err := cmp.Or(ctx.Err(), w.guard.Alarm()); err != nil || w.Permit().Open {
		return err
	}
	return fmt.Errorf("deletions wait, because the broker has to look again for copies of the cluster at %s", w.URL)
}

// refresh waits for a new round, unless deletions have no delay.
func (w *Watch) refresh(ctx context.Context) {
	if w.guard.patience() == 0 {
		return
	}
	ended := *w.next.Load()
	w.wake()
	select {
	case <-ended:
	case <-ctx.Done():
	}
}

func (w *Watch) swapNext() *chan struct{} {
	next := make(chan struct{})
	return w.next.Swap(&next)
}

func (w *Watch) interval() time.Duration {
	image := w.guard.Sys.Image.Load()
	if image.Controller() == image.Self {
		return twin.Interval(w.Delay(image))
	}
	return twin.PassiveInterval(w.Delay(image))
}

// expectsAnswer reports whether a twin may have had too little time to dispute the token.
func (w *Watch) expectsAnswer(patience time.Duration) bool {
	image := w.guard.Sys.Image.Load()
	return w.active(image) && !w.clock.Load().Settled(image.StoreClaim().Token, patience)
}

func (w *Watch) active(image *metadata.Local) bool { return w.guard.registered(image) && w.Used(image) }

func (w *Watch) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

func (w *Watch) run(ctx context.Context) {
	timer := time.NewTimer(0)
	timer.Stop() // until the watch is active
	for active := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-w.woken:
		case <-timer.C:
		}
		ended, image := *w.swapNext(), w.guard.Sys.Image.Load()
		if !active || !w.active(image) {
			w.interrupt()
			w.report(nil)
		}
		if active = w.active(image); active {
			w.report(w.round(ctx, image))
			timer.Reset(w.interval())
		}
		close(ended)
	}
}

func (w *Watch) interrupt() {
	clock := w.clock.Load().Interrupt()
	w.clock.Store(&clock)
}

func (w *Watch) advance(token twin.Token, f twin.Findings) {
	clock := w.clock.Load().Advance(token, f, w.guard.Sys.Now(), w.interval())
	w.clock.Store(&clock)
}

// report warns of a problem that keeps deletions waiting for long.
func (w *Watch) report(problem error) {
	sys := w.guard.Sys
	if problem == nil || w.Permit().Open {
		w.fineAt = sys.Now()
		w.warning.Store(nil)
	} else if sys.Now().Sub(w.fineAt) >= warnAfter {
		warning := fmt.Sprintf("deletions at %s wait, because the broker cannot look for copies of the cluster there: %v; "+
			"mend the store, or set %s=0 while it is full", w.URL, problem, settings.KeyDeleteDelay)
		if w.warning.Swap(&warning) == nil {
			sys.Logger.Warn("deletions wait for the store", "err", warning)
		}
	}
}

var errUnclaimed = errors.New("the store lacks the claims of the controller")

// round lists the claims, and moves the clock. On the controller's broker, it also changes the claims.
func (w *Watch) round(ctx context.Context, image *metadata.Local) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	claim, self := image.StoreClaim(), metadata.Claimant{Broker: image.Self, Incarnation: w.guard.Sys.Incarnation}
	switch {
	case !image.ClaimsStores():
		w.advance(claim.Token, twin.Findings{}) // deletions only wait
		return nil
	case image.Controller() == image.Self && claim.Owner != self:
		return w.guard.Controller.AskForError(ctx, metadata.ClaimStores{Claimant: self}) // the next image wakes the watch
	}
	listed, err := w.list(ctx)
	found := twin.Examine(claim.Token, listed)
	if err != nil || claim.Alarmed() {
		w.interrupt()
	} else {
		w.advance(claim.Token, found)
	}
	switch {
	case err != nil:
		return err
	case claim.Owner == self && w.clock.Load().Quiet >= tidyAfter:
		return w.delete(ctx, found.Others)
	case claim.Owner == self:
		if err := w.answer(ctx, image, found); err != nil {
			return err
		}
	}
	if len(found.Missing) > 0 {
		return errUnclaimed
	}
	return nil
}

// answer raises the alarm if the token is disputed, and puts the missing claims.
func (w *Watch) answer(ctx context.Context, image *metadata.Local, found twin.Findings) error {
	claim := image.StoreClaim()
	confirm := metadata.ConfirmClaim{Token: claim.Token}
	if len(found.Disputes) > 0 && !claim.Alarmed() {
		confirm.Twin = fmt.Sprintf("(%s) was using %s at %s",
			w.author(ctx, found.Disputes[0]), w.URL, w.guard.Sys.Now().UTC().Format(time.RFC3339))
	}
	if confirm.Twin != "" || len(found.Missing) > 0 && len(found.Others) > 0 {
		if err := w.guard.Controller.AskForError(ctx, confirm); err != nil {
			return err
		}
	}
	r, _ := image.Registration(image.Self)
	for _, c := range found.Missing {
		if err := w.store.Put(ctx, w.folder()+c.Name(), fmt.Appendf(nil, "broker %d at %s", image.Self, r.ClusterAddress)); err != nil {
			return err
		}
	}
	return nil
}

func (w *Watch) folder() string {
	return url.PathEscape(w.guard.Sys.Image.Load().ClusterID()) + "/claims/" + w.Name + "/"
}

func (w *Watch) list(ctx context.Context) (claims []twin.Claim, _ error) {
	if w.store == nil {
		store, err := w.Open()
		if err != nil {
			return nil, err
		}
		w.store = store
	}
	folder := w.folder()
	listed, err := w.store.List(ctx, folder)
	for _, o := range listed {
		if c, ok := twin.ParseName(strings.TrimPrefix(o.Key, folder)); ok {
			claims = append(claims, c)
		}
	}
	return claims, err
}

// author returns the broker that has put a claim. The alarm does not depend on it, so errors do not matter.
func (w *Watch) author(ctx context.Context, c twin.Claim) string {
	ctx, cancel := context.WithTimeout(ctx, twin.LongestInterval)
	defer cancel()
	r, err := w.store.Get(ctx, w.folder()+c.Name(), 0, -1)
	if err != nil {
		return "address unknown"
	}
	defer func() { _ = r.Close() }()
	content, _ := io.ReadAll(io.LimitReader(r, maxAuthorBytes))
	return string(content)
}

func (w *Watch) delete(ctx context.Context, claims []twin.Claim) error {
	if len(claims) == 0 {
		return nil
	}
	keys := make([]string, len(claims))
	for i, c := range claims {
		keys[i] = w.folder() + c.Name()
	}
	return w.store.Delete(ctx, keys...)
}
