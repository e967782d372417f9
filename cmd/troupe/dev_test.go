package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDevRefusesWrongCommandLinesBeforeItWritesData(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll(filepath.Join("real", "__cluster_metadata"), 0o700); err != nil {
		t.Fatal(err)
	}
	cases := []commandCase{
		{"--brokers 0", exitUsage, "choose 1 to 9"},
		{"--brokers 10", exitUsage, "choose 1 to 9"},
		{"--brokers 2 --chaos", exitUsage, "add --brokers 3"},
		{"--seed 1", exitUsage, "needs --chaos"},
		{"--data=", exitUsage, "--data is empty"},
		{"--data real", exitUsage, "start it with troupe broker"},
		{"--topic orders:0", exitUsage, "orders:6"},
		{"--topic orders:6:3", exitUsage, "orders:6"},
		{"--topic a/b", exitUsage, "orders:6"},
		{"--set x", exitUsage, "key=value"},
		{"--set num.partition=3", exitUsage, "num.partitions"},
		{"--set log.dir=x", exitUsage, "with --data"},
		{"--set join=127.0.0.1:1", exitUsage, "use troupe broker"},
		{"--brokers 3 --set schema.registry.listen=127.0.0.1:8081", exitUsage, "cannot share a port"},
		{"--log-level loud", exitUsage, "debug, info"},
		{"--", exitUsage, "the command after -- is missing"},
		{"-- no-such-command", exitNotFound, `"no-such-command" not found`},
		{"-- ./missing", exitNotFound, "not found"},
		{"-- ./real", exitCannotRun, "cannot run"},
	}
	for i := range cases {
		cases[i].args = "dev --data new " + cases[i].args
	}
	checkCommands(t, "", cases)
	if _, err := os.Stat("new"); err == nil {
		t.Error("the directory of --data exists, want none")
	}
}

// fakeVictim is a broker that needs ten seconds after its start to catch up.
type fakeVictim struct {
	id       int
	caughtUp *time.Time // shared by all brokers
	broken   bool       // whether Start fails
}

func (v fakeVictim) String() string { return fmt.Sprint("broker ", v.id) }

func (v fakeVictim) Kill() {
	if time.Now().Before(*v.caughtUp) {
		panic("another broker has not caught up")
	}
	*v.caughtUp = time.Now().Add(time.Hour)
}

func (v fakeVictim) Start() {
	if v.broken {
		panic("the disk is full")
	}
	*v.caughtUp = time.Now().Add(10 * time.Second)
}

// chaosNotes returns what devChaos writes in a virtual time.
func chaosNotes(t *testing.T, seed uint64, duration time.Duration, broken bool) string {
	t.Helper()
	var notes bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		var caughtUp time.Time
		chaos := devChaos{seed: seed, now: time.Now, healthy: func() bool { return time.Now().After(caughtUp) }}
		for id := 1; id <= 3; id++ {
			chaos.brokers = append(chaos.brokers, fakeVictim{id, &caughtUp, broken})
		}
		stop := chaos.start(withNotes(t.Context(), &notes))
		time.Sleep(duration)
		stop()
	})
	return notes.String()
}

func TestDevChaosKillsEachBrokerInTurnAfterTheLastHasCaughtUp(t *testing.T) {
	notes := chaosNotes(t, 7, 30*time.Second, false)
	killed := regexp.MustCompile(`killed broker \d`).FindAllString(notes, -1)
	slices.Sort(killed)
	if len(slices.Compact(killed)) != 3 || strings.Count(notes, "restarted") != 3 || !strings.HasSuffix(notes, "3 kills; repeat with --seed 7\n") {
		t.Errorf("notes =\n%s\nwant a kill and a restart of each broker, and the seed", notes)
	}
}

func TestDevChaosDependsOnlyOnItsSeed(t *testing.T) {
	steps := func(seed uint64) string {
		return strings.ReplaceAll(chaosNotes(t, seed, time.Minute, false), fmt.Sprint("seed ", seed), "")
	}
	if first, again, other := steps(1), steps(1), steps(2); first != again || first == other {
		t.Errorf("steps with the seeds 1, 1 and 2 =\n%s\n%s\n%s\nwant only the first two equal", first, again, other)
	}
}

func TestDevChaosSaysWhyItKillsNoBroker(t *testing.T) {
	if notes := chaosNotes(t, 1, time.Millisecond, false); !strings.Contains(notes, "no failover was tested") {
		t.Errorf("notes of a short run = %q, want that no failover was tested", notes)
	}
	if notes := chaosNotes(t, 1, time.Minute, true); !strings.Contains(notes, "the disk is full") || !strings.Contains(notes, "1 kill;") {
		t.Errorf("notes after a failed restart = %q, want its cause, and one kill", notes)
	}
}
