package certs

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

// expectConcern checks that there is one concern with the given text, or none if the text is "".
func expectConcern(t *testing.T, when string, got []Concern, text string, urgent bool) {
	t.Helper()
	if text == "" && len(got) > 0 || text != "" && (len(got) != 1 || !strings.Contains(got[0].Problem, text) || got[0].Urgent != urgent) {
		t.Errorf("concerns %s = %+v, want %q with Urgent = %t", when, got, text, urgent)
	}
}

func TestNoticeOfExpiryDependsOnLifetime(t *testing.T) {
	for _, c := range []struct {
		lifetime, left time.Duration
		want           string
		urgent         bool
	}{
		{825 * day, 31 * day, "", false},
		{825 * day, 29 * day, "expires on", false},
		{825 * day, 3 * day, "expires on", true},
		{825 * day, -day, "expired on", true},
		{90 * day, 29 * day, "", false},
		{day, 8 * time.Hour, "", false},
		{day, time.Hour, "expires on", true},
		{day, 2 * day, "check the clock", true},
	} {
		w := newWatched(t)
		issued, err := w.authority.Issue(Request{Name: "next", Hosts: []string{"localhost"}, Lifetime: c.lifetime}, w.now)
		if err == nil {
			err = Replace(File{Path: w.cert, Content: issued.Certificate}, File{Path: w.key, Content: issued.Key})
		}
		if err != nil {
			t.Fatal(err)
		}
		w.Reload()
		w.now = w.Expires().Add(-c.left)
		expectConcern(t, fmt.Sprintf("with %s of %s left", c.left, c.lifetime), w.Concerns(), c.want, c.urgent)
	}
}

func TestMissingFileIsConcernUntilItIsBack(t *testing.T) {
	w := newWatched(t)
	for _, file := range []string{w.cert, w.key, w.authority.trust} {
		for _, step := range []struct{ from, to, want string }{{file, file + ".away", file}, {file + ".away", file, ""}} {
			if err := os.Rename(step.from, step.to); err != nil {
				t.Fatal(err)
			}
			w.Reload()
			w.Reload()
			expectConcern(t, "after the move to "+step.to, w.Concerns(), step.want, true)
		}
	}
}

func TestExpiringAuthorityIsConcernUnlessReplacedOrOneOfMany(t *testing.T) {
	now, other := time.Now(), newTestAuthority(t, "other")
	old, err := NewAuthority(OwnAuthority, now.Add(3*day-authorityLifetime))
	if err != nil {
		t.Fatal(err)
	}
	successor, err := old.Extended(now)
	if err != nil {
		t.Fatal(err)
	}
	own, foreign := (&testAuthority{Authority: successor, dir: t.TempDir()}).store(t, "own", "localhost"), other.store(t, "foreign", "localhost")
	var many []byte
	for i := range maxWatched {
		many = append(many, newTestAuthority(t, fmt.Sprint(i)).Certificate()...)
	}
	for name, c := range map[string]struct {
		keyStore string
		beside   []byte
		want     string
		urgent   bool
	}{
		"alone":                {foreign, nil, OwnAuthority, true},
		"beside another":       {foreign, other.Certificate(), OwnAuthority, false},
		"beside its successor": {own, successor.Certificate(), "", false},
		"among many":           {foreign, many, "", false},
		"as issuer among many": {own, many, OwnAuthority, true},
	} {
		source := openListener(t, map[string]string{keyStoreLocation: c.keyStore, trustStoreLocation: other.write(t, "trust.pem", old.Certificate(), c.beside)})
		expectConcern(t, "about an authority "+name, source.Concerns(), c.want, c.urgent)
	}
}

func TestConcernNamesFilesOfStoreSeparately(t *testing.T) {
	w := newWatched(t)
	w.now = w.Expires().Add(-time.Hour)
	expectConcern(t, "an hour before the expiry", w.Concerns(), w.cert+" with "+w.key+" expires on", true)
}
