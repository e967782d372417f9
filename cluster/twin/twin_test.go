package twin

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyDisputeOfOwnTokenProvesTwin(t *testing.T) {
	for name, tc := range map[string]struct{ listed, missing, disputes []Claim }{
		"empty store":           {missing: []Claim{{1, 0}}},
		"alone":                 {listed: []Claim{{1, 0}}},
		"former controllers":    {listed: []Claim{{1, 0}, {2, 0}, {3, 0}, {3, 2}}, missing: []Claim{{1, 2}, {1, 3}}},
		"no answer":             {listed: []Claim{{1, 0}, {1, 2}, {2, 0}}},
		"twin":                  {listed: []Claim{{1, 0}, {1, 2}, {2, 0}, {2, 1}}, disputes: []Claim{{2, 1}}},
		"twin that lacks claim": {listed: []Claim{{1, 0}, {2, 1}}, missing: []Claim{{1, 2}}, disputes: []Claim{{2, 1}}},
	} {
		if f := Examine(1, tc.listed); !slices.Equal(f.Missing, tc.missing) || !slices.Equal(f.Disputes, tc.disputes) {
			t.Errorf("%s: findings = %+v, want %v missing and the disputes %v", name, f, tc.missing, tc.disputes)
		}
	}
}

func TestParseNameAcceptsOnlyClaims(t *testing.T) {
	const name = "ffffffffffffffff-000000000000000a"
	if c, ok := ParseName(name); !ok || c != (Claim{1<<64 - 1, 10}) {
		t.Errorf("ParseName(%q) = %v, %v; want both tokens", name, c, ok)
	}
	for _, other := range []string{"", "1-2", name + ".tmp", Claim{}.Name()} {
		if c, ok := ParseName(other); ok {
			t.Errorf("ParseName(%q) = %v, want no claim", other, c)
		}
	}
}

func TestClockCountsOnlyTimeInWhichTwinCouldAnswer(t *testing.T) {
	var c Clock
	now, some := time.Unix(1, 0), []Claim{{9, 0}}
	for _, step := range []struct {
		what         string
		after, total time.Duration // in seconds
		token        Token
		found        Findings
		settled      bool
	}{
		{"without a claim", 3, 0, 1, Findings{Missing: some}, false},
		{"alone", 3, 0, 1, Findings{}, true},
		{"still alone", 3, 3, 1, Findings{}, true},
		{"after an election", 3, 3, 2, Findings{Others: some}, false},
		{"before an answer is due", 3, 6, 2, Findings{Others: some}, false},
		{"after a listing that hung", 3600, 15, 2, Findings{Others: some}, true},
		{"disputed", 3, 15, 2, Findings{Disputes: some}, false},
	} {
		now = now.Add(step.after * time.Second)
		c = c.Advance(step.token, step.found, now, LongestInterval)
		if c.Total != step.total*time.Second || c.Settled(step.token, AnswerTime) != step.settled || c.Settled(7, AnswerTime) {
			t.Errorf("%s: clock = %+v, want %d s, and settled = %v for its own token only", step.what, c, step.total, step.settled)
		}
	}
}

func TestClaimedTimeOutlastsOutageButNeitherStoreNorToken(t *testing.T) {
	now, interval := time.Unix(1, 0), PassiveInterval(10*time.Minute)
	next := func(c Clock, token Token, listed ...Claim) Clock {
		now = now.Add(interval)
		return c.Advance(token, Examine(token, listed), now, interval)
	}
	own := Claim{By: 1}
	c := next(next(Clock{}, 1, own), 1, own)
	got := []time.Duration{next(c.Interrupt(), 1, own).Claimed, next(c, 1).Claimed, next(c, 2, Claim{By: 2}).Claimed}
	if want := []time.Duration{30 * time.Second, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("claimed time after an outage, in another store, and with another token = %v, want %v", got, want)
	}
}

func TestEachDeletionWaitsFromItsFirstAttempt(t *testing.T) {
	var w Waiting[string]
	at := func(now time.Duration) Permit { return Permit{Open: true, Now: now, Delay: 10} }
	got := []bool{w.Admit("a", at(20)), w.Admit("a", at(29)), w.Admit("b", at(29)), w.Admit("a", Permit{Now: 99}), w.Admit("a", at(30))}
	if want := []bool{false, false, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("admitted = %v, want %v", got, want)
	}
	if w.RemoveDue(at(30)); !slices.Equal(w.Due(at(39)), []string{"b"}) {
		t.Errorf("due after the first deletion = %v, want b", w.Due(at(39)))
	}
}
