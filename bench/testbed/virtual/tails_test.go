//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"regexp"
	"testing"
)

// tailUse shows how much some runs have tested the tails of segments, which wait in the memory of a broker.
type tailUse struct {
	seeds    int
	appends  int // that have waited in a tail
	restores int // replays that have restored records after a mere kill
}

// seedsWithRestore is a number of seeds that has dozens of restores. A single seed may have no kill.
const seedsWithRestore = 50

var (
	crashNote  = regexp.MustCompile(`step="(kill|cut the power of) (\S+)"`)
	replayLine = regexp.MustCompile(`msg="journal replayed" on=(\S+) .* restored_bytes=[1-9]`)
)

// count adds a scenario. If its load has not reached the tails yet, the clients hurry until it does.
func (u *tailUse) count(s *scenario) {
	s.Await("the brokers use tails", func(context.Context) error {
		if s.TailAppends() > 0 {
			return nil
		}
		s.load.hurry()
		return errors.New("no append has waited in a tail")
	})
	restores := 0
	killed := map[string]bool{} // by host: whether its last crash was a kill
	for _, line := range s.Log.Lines() {
		if m := crashNote.FindStringSubmatch(line); m != nil {
			killed[m[2]] = m[1] == "kill"
		}
		if m := replayLine.FindStringSubmatch(line); m != nil && killed[m[1]] {
			killed[m[1]] = false
			restores++
		}
	}
	s.note("%d appends have waited in tails, and %d replays have restored records after a kill", s.TailAppends(), restores)
	u.seeds++
	u.appends += s.TailAppends()
	u.restores += restores
}

func (u *tailUse) show(t *testing.T) {
	t.Helper()
	t.Logf("tails in %d seeds: %d appends have waited, and %d replays have restored records after a kill", u.seeds, u.appends, u.restores)
}
