package storage

import (
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func setModified(t *testing.T, name string, at time.Time) {
	t.Helper()
	if err := os.Chtimes(name, at, at); err != nil {
		t.Fatal(err)
	}
}

func TestSnapshotHasTimeEntryBeforeEachProducer(t *testing.T) {
	content := encodeProducers(addTimeEntries([]wire.ProducerBatch{{
		Producer: 5, Epoch: 1, LastSequence: 2, LastOffset: 3, Timestamp: 4, CoordinatorEpoch: 6, CurrentTxnStart: 3, AppendedAt: 0x77,
	}}))
	want := "00000002" +
		"0000000000000005 ffff ffffffff 0000000000000003 00000000 0000000000000077 ffffffff ffffffffffffffff" +
		"0000000000000005 0001 00000002 0000000000000003 00000000 0000000000000004 00000006 0000000000000003"
	if got := hex.EncodeToString(content[6:]); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("snapshot after its checksum = %s, want %s", got, want)
	}
}

func TestRecoveredProducersHaveTheirAppendTimeOrThatOfTheSnapshot(t *testing.T) {
	producers := []wire.ProducerBatch{
		{Producer: 0, LastSequence: 1, AppendedAt: 1000},
		{Producer: 0, LastSequence: 2, AppendedAt: 1000},
		{Producer: 1, LastSequence: -1, LastOffset: wire.NoOffset, AppendedAt: 2000}, // has only a marker
		{Producer: 2, LastSequence: 1},                                               // as older versions write it
		{Producer: 3, Epoch: -1, LastSequence: -1, Timestamp: 5},                     // looks like a time entry
	}
	l := openTimedLog(t, t.TempDir(), nil, testNow)
	l.append(t, 0)
	if err := l.writeSnapshot(l.EndOffset(), producers); err != nil {
		t.Fatal(err)
	}
	written := testNow.Add(-time.Hour)
	for modified, wantTime := range map[time.Time]time.Time{written: written, time.Unix(1, 0): testNow} {
		setModified(t, l.file(l.EndOffset(), snapshotSuffix), modified)
		want := slices.Clone(producers)
		want[3].AppendedAt = wantTime.UnixMilli()
		want[4].AppendedAt = wantTime.UnixMilli()
		var got []wire.ProducerBatch
		err := l.RecoverProducers(func(loaded []wire.ProducerBatch) { got = loaded }, func(record.Header, *record.Marker) {})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("producers from a file of %s = %+v, %v; want %+v", modified, got, err, want)
		}
	}
}

func TestLatestAppendTimeIsNeverTooEarly(t *testing.T) {
	l := openTimedLog(t, t.TempDir(), nil, testNow)
	for _, pause := range []time.Duration{0, time.Millisecond, time.Hour, time.Hour, time.Millisecond} {
		l.append(t, pause)
	}
	setModified(t, l.file(0, logSuffix), l.now)
	l.clock.Add(int64(24 * time.Hour))
	// The values are indexes of appends. Each batch gets the time of that append, or up to stampInterval more.
	for stamps, want := range [][]int{{4, 4, 4, 4, 4}, {0, 4, 4, 4, 4}, {0, 2, 2, 4, 4}, {0, 2, 2, 3, 4}} {
		stampFile := l.file(0, appendedSuffix)
		whole, err := os.ReadFile(stampFile)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(stampFile, whole[:stamps*stampBytes], 0o600); err != nil { // as after a power cut
			t.Fatal(err)
		}
		latest := l.LatestAppendTimes()
		for i, a := range l.times {
			if late := time.UnixMilli(latest(a.base)).Sub(l.times[want[i]].at); late < 0 || late > stampInterval {
				t.Errorf("with %d entries, the time of append %d is %s after append %d, want 0 to %s", stamps, i, late, want[i], stampInterval)
			}
		}
		if err := os.WriteFile(stampFile, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAppendLeavesListingOfProducersToKeeper(t *testing.T) {
	listed := 0
	cfg := testLogConfig()
	cfg.Producers = func() FrozenProducers {
		return func() []wire.ProducerBatch {
			listed++
			return nil
		}
	}
	l := openLog(t, openDir(t, t.TempDir()), cfg)
	l.dir.keeper.ticking.Lock()
	for l.Segments() < 2 {
		fill(t, l, 1, 1)
	}
	byAppends := listed
	l.dir.keeper.ticking.Unlock()
	l.dir.Tick()
	if byAppends != 0 || listed != 1 {
		t.Errorf("the appends have listed the producers %d times, and the keeper %d times; want 0 and 1", byAppends, listed-byAppends)
	}
}
