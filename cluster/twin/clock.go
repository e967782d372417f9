package twin

import (
	"maps"
	"slices"
	"time"
)

const (
	// LongestInterval is the longest pause between two listings of a controller. No setting raises it, since a twin
	// with other settings relies on it.
	LongestInterval = 3 * time.Second
	// AnswerTime is the time in which a twin with a working store disputes a claim.
	AnswerTime = 3 * LongestInterval

	shortestInterval       = 250 * time.Millisecond
	longestPassiveInterval = 30 * time.Second
)

// Clock measures for how long a twin could have disputed the claims in a store, and has not. Deletions wait by this
// clock. So the time of an outage or an alarm does not count.
type Clock struct {
	Token   Token
	Total   time.Duration // quiet time under all tokens
	Claimed time.Duration // quiet time since the store has the claim of this token
	Quiet   time.Duration // quiet time since the last interruption

	alone bool      // the store has no trace of another token
	at    time.Time // of the last listing; zero unless it was quiet
}

// Advance returns the clock after a listing of the claims. Listings are due at the given interval.
func (c Clock) Advance(token Token, f Findings, now time.Time, interval time.Duration) Clock {
	if token != c.Token || slices.Contains(f.Missing, Claim{By: token}) { // perhaps another store, as after a mount
		c = Clock{Token: token, Total: c.Total}
	}
	if !f.Quiet() {
		return c.Interrupt()
	}
	if !c.at.IsZero() {
		passed := min(now.Sub(c.at), max(2*interval, AnswerTime)) // a store that hangs may hang for a twin too
		c.Total, c.Claimed, c.Quiet = c.Total+passed, c.Claimed+passed, c.Quiet+passed
	}
	c.alone, c.at = len(f.Others) == 0, now
	return c
}

// Interrupt returns the clock after a failure of the store, or during an alarm.
func (c Clock) Interrupt() Clock { return Clock{Token: c.Token, Total: c.Total, Claimed: c.Claimed} }

// Settled reports whether the owners of all other tokens in the store have had some time to dispute a token.
func (c Clock) Settled(token Token, patience time.Duration) bool {
	return patience == 0 || c.Token == token && !c.at.IsZero() && (c.alone || c.Quiet >= patience)
}

// Interval returns the pause between two listings of a controller, if deletions have the given delay.
func Interval(delay time.Duration) time.Duration {
	if delay == 0 {
		return LongestInterval
	}
	return min(max(delay/4, shortestInterval), LongestInterval)
}

// PassiveInterval is like Interval, for the other brokers. They answer no twin, and list again before each deletion.
func PassiveInterval(delay time.Duration) time.Duration {
	return max(Interval(delay), min(delay/20, longestPassiveInterval))
}

// Permit says which deletions may happen at the moment. The zero Permit allows none.
type Permit struct {
	Open  bool
	Now   time.Duration // Clock.Total
	Delay time.Duration
}

// Allows reports whether a deletion may happen that has waited since an earlier value of Now.
func (p Permit) Allows(since time.Duration) bool { return p.Open && p.Now-since >= p.Delay }

// Waiting has the deletions that wait, each with the Permit.Now of its first attempt. The zero value is empty.
type Waiting[K comparable] struct{ since map[K]time.Duration }

// Admit reports whether a deletion may happen. The first call for a key begins its wait.
func (w *Waiting[K]) Admit(key K, p Permit) bool {
	if w.since == nil {
		w.since = make(map[K]time.Duration)
	}
	if _, waits := w.since[key]; !waits {
		w.since[key] = p.Now
	}
	return p.Allows(w.since[key])
}

// Due returns the deletions that have waited long enough.
func (w *Waiting[K]) Due(p Permit) (keys []K) {
	for key, since := range w.since {
		if p.Allows(since) {
			keys = append(keys, key)
		}
	}
	return keys
}

// RemoveDue removes the deletions that Due returns.
func (w *Waiting[K]) RemoveDue(p Permit) {
	maps.DeleteFunc(w.since, func(_ K, since time.Duration) bool { return p.Allows(since) })
}

// Empty reports whether no deletion waits.
func (w *Waiting[K]) Empty() bool { return len(w.since) == 0 }
