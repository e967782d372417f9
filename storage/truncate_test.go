package storage

import (
	"errors"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// truncateLog truncates a log and waits for the outcome.
func truncateLog(t testing.TB, l *Log, to wire.Offset, reset bool) Truncated {
	t.Helper()
	done := make(chan Truncated, 1)
	cfg := l.Config()
	before := cfg
	cfg.Truncated = func(c Truncated) { done <- c }
	l.SetConfig(cfg)
	l.RequestTruncate(to, reset)
	c := <-done
	if c.Err != nil {
		t.Fatal(c.Err)
	}
	l.SetConfig(before)
	return c
}

func TestTruncationRemovesBatchesFromOffsetOn(t *testing.T) {
	for name, test := range map[string]struct{ to, end wire.Offset }{
		"at the end of the log":                {100, 100},
		"above the end of the log":             {500, 100},
		"at the last batch":                    {98, 98},
		"inside the last batch":                {99, 98},
		"at a batch in an earlier segment":     {42, 42},
		"inside a batch in an earlier segment": {43, 42},
		"at the second batch":                  {2, 2},
		"at the first batch":                   {0, 0},
		"inside the first batch":               {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			path := memoryDir(t)
			d := openDir(t, path)
			l := openLog(t, d, testLogConfig())
			want := fill(t, l, 50, 7)
			syncLog(t, l)
			d.keeper.tick()
			generation := l.Generation()
			c := truncateLog(t, l, test.to, false)
			if c.End != test.end || c.Flushed != test.end || c.Start != 0 || l.EndOffset() != test.end || c.Generation == generation || c.Generation != l.Generation() {
				t.Fatalf("outcome of the truncation to %d = %+v, want the end %d", test.to, c, test.end)
			}
			want = want[:test.end/2]
			expectLog(t, l, want)
			killed := openLog(t, openDir(t, crashed(t, path)), testLogConfig())
			if killed.EndOffset() != test.end {
				t.Fatalf("end offset after a kill = %d, want %d", killed.EndOffset(), test.end)
			}
			expectLog(t, killed, want)
			want = append(want, fill(t, l, 30, 8)...)
			expectLog(t, l, want)
			syncLog(t, l)
			d.keeper.tick()
			killed = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
			expectLog(t, killed, want)
			if err := d.Close(); err != nil {
				t.Fatal(err)
			}
			if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) > 0 {
				t.Fatalf("Verify found %v, %v; want no damage", found, err)
			}
			expectLog(t, openLog(t, openDir(t, path), testLogConfig()), want)
		})
	}
}

func TestResetLeavesEmptyLogAtNewStart(t *testing.T) {
	for _, to := range []wire.Offset{0, 10, 51, 100, 4711} {
		path := memoryDir(t)
		d := openDir(t, path)
		l := openLog(t, d, testLogConfig())
		fill(t, l, 50, 7)
		syncLog(t, l)
		if err := l.AdvanceStart(60); err != nil {
			t.Fatal(err)
		}
		d.keeper.tick()
		if c := truncateLog(t, l, to, true); c.Start != to || c.End != to || c.Flushed != min(to, 100) || c.LastEpoch != wire.NoEpoch {
			t.Fatalf("outcome of the reset to %d = %+v, want start and end %[1]d, flushed offset %[3]d and no epoch", to, c, min(to, 100))
		}
		killed := openLog(t, openDir(t, crashed(t, path)), testLogConfig())
		if killed.StartOffset() != to || killed.EndOffset() != to {
			t.Fatalf("log after a kill has offsets %d to %d, want %d for both", killed.StartOffset(), killed.EndOffset(), to)
		}
		want := fill(t, l, 30, 8)
		expectLog(t, l, want)
		syncLog(t, l)
		d.keeper.tick()
		expectLog(t, openLog(t, openDir(t, crashed(t, path)), testLogConfig()), want)
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		expectLog(t, openLog(t, openDir(t, path), testLogConfig()), want)
	}
}

func TestTruncatedLogCanBeEmptied(t *testing.T) {
	for name, empty := range map[string]func(l *Log) error{
		"delete-records": func(l *Log) error { return l.AdvanceStart(l.EndOffset()) },
		"retention": func(l *Log) error {
			_, removed, err := l.ApplyRetention(testNow.Add(1000*time.Hour), l.EndOffset())
			if err == nil && removed == 0 {
				err = errors.New("nothing was removed")
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := memoryDir(t)
			d := openDir(t, path)
			l := openLog(t, d, testLogConfig())
			fill(t, l, 50, 7)
			truncateLog(t, l, 42, false)
			if err := empty(l); err != nil {
				t.Fatal(err)
			}
			syncLog(t, l)
			d.keeper.tick()
			d.keeper.tick()
			l = openLog(t, openDir(t, crashed(t, path)), testLogConfig())
			if l.StartOffset() != 42 || l.EndOffset() != 42 {
				t.Fatalf("emptied log has offsets %d to %d, want 42 for both", l.StartOffset(), l.EndOffset())
			}
		})
	}
}

func TestManyLogsAreTruncatedTogether(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	const logs = 20
	truncations := make(chan Truncated, logs)
	cfg := testLogConfig()
	cfg.Truncated = func(c Truncated) { truncations <- c }
	ref := func(partition int32) LogRef { return LogRef{Topic: "many", Partition: partition, ID: testTopic} }
	var all []*Log
	for partition := range int32(logs) {
		l, err := d.OpenLog(ref(partition), cfg)
		if err != nil {
			t.Fatal(err)
		}
		fill(t, l, 20, 1)
		syncLog(t, l)
		all = append(all, l)
	}
	d.keeper.tick()
	for i, l := range all {
		l.RequestTruncate(wire.Offset(2*i), i%3 == 0)
	}
	for range all {
		if c := <-truncations; c.Err != nil {
			t.Fatal(c.Err)
		}
	}
	copied := openDir(t, crashed(t, path))
	for i := range all {
		l, err := copied.OpenLog(ref(int32(i)), cfg)
		if err != nil {
			t.Fatal(err)
		}
		start, end := wire.Offset(0), wire.Offset(2*i)
		if i%3 == 0 {
			start = end
		}
		if l.StartOffset() != start || l.EndOffset() != end {
			t.Errorf("log %d has offsets %d to %d, want %d to %d", i, l.StartOffset(), l.EndOffset(), start, end)
		}
	}
}
