package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// stopped returns a closed directory whose log has the offsets 2 to 39 in several segments, and the files of these segments.
func stopped(t *testing.T) (path string, segments []string) {
	t.Helper()
	path = memoryDir(t)
	d := openDir(t, path)
	cfg := testLogConfig()
	cfg.SegmentBytes = 500
	l := openLog(t, d, cfg)
	fill(t, l, 20, 1)
	must(t, l.AdvanceStart(2))
	must(t, d.Close())
	segments, err := filepath.Glob(filepath.Join(path, testRef().String(), "*"+logSuffix))
	if err != nil || len(segments) < 4 {
		t.Fatalf("segments = %v, %v; want at least 4", segments, err)
	}
	return path, segments
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLogWithoutTopicIDIsReplacedOnlyIfOtherReplicasExist(t *testing.T) {
	path, segments := stopped(t)
	must(t, os.Truncate(filepath.Join(filepath.Dir(segments[0]), topicFile), 20))
	d, cfg := openDir(t, path), testLogConfig()
	if _, err := d.OpenLog(testRef(), cfg); err == nil || !strings.Contains(err.Error(), "topic_id: "+testRef().ID.String()) {
		t.Fatalf("OpenLog of the only replica returned %v, want an error with the right content of the file", err)
	}
	cfg.Salvage = true
	l := openLog(t, d, cfg)
	kept, err := filepath.Glob(filepath.Join(path, "*"+strayDirMark, "*"+logSuffix))
	if err != nil || len(kept) != len(segments) || !l.LostDurable() {
		t.Fatalf("stray segments = %v, %v, LostDurable = %t; want all %d segments, and true", kept, err, l.LostDurable(), len(segments))
	}
}

func TestShortLogOpensAndReportsLoss(t *testing.T) {
	for name, lose := range map[string]func(t *testing.T, segments []string) (start, end wire.Offset){
		"the oldest segment": func(t *testing.T, s []string) (wire.Offset, wire.Offset) {
			must(t, os.Remove(s[0]))
			return baseOf(s[1]), 40
		},
		"the newest segment": func(t *testing.T, s []string) (wire.Offset, wire.Offset) {
			must(t, os.Remove(s[len(s)-1]))
			return 2, baseOf(s[len(s)-1])
		},
		"the end of a batch": func(t *testing.T, s []string) (wire.Offset, wire.Offset) {
			must(t, os.Truncate(s[len(s)-1], 70))
			return 2, baseOf(s[len(s)-1])
		},
		"the directory": func(t *testing.T, s []string) (wire.Offset, wire.Offset) {
			must(t, os.RemoveAll(filepath.Dir(s[0])))
			return 0, 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			path, segments := stopped(t)
			start, end := lose(t, segments)
			must(t, openDir(t, path).Close()) // a process that does not open the log must keep the evidence
			for range 2 {
				d := openDir(t, path)
				l := openLog(t, d, testLogConfig())
				if !l.LostDurable() || l.StartOffset() != start || l.EndOffset() != end || l.StartLost() != (start > 0) {
					t.Fatalf("log = [%d, %d), LostDurable = %t, StartLost = %t; want [%d, %d) and a loss",
						l.StartOffset(), l.EndOffset(), l.LostDurable(), l.StartLost(), start, end)
				}
				l.AcceptStart()
				if l = openLog(t, d, testLogConfig()); l.StartLost() {
					t.Fatal("StartLost after AcceptStart in the same process = true, want false")
				}
				must(t, d.Close())
			}
		})
	}
}

func TestScrubberFindsEmptiedSegment(t *testing.T) {
	path, segments := stopped(t)
	must(t, os.Truncate(segments[1], 0))
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	d.scrub.pass(func(int64) bool { return true })
	if !l.Damaged() {
		t.Fatal("Damaged after a pass of the scrubber = false, want true")
	}
}

func TestForgottenLogIsCreatedWithoutLoss(t *testing.T) {
	path, segments := stopped(t)
	must(t, os.RemoveAll(filepath.Dir(segments[0])))
	d := openDir(t, path)
	d.ForgetMissing(func(string, int32) bool { return false })
	if openLog(t, d, testLogConfig()).LostDurable() {
		t.Fatal("LostDurable of a new log = true, want false")
	}
}

func TestWrongLogStartInCheckpointDeletesAndRevealsNothing(t *testing.T) {
	for _, content := range []string{"0\n1\norders 3 22\n", "0\n1\norders 3 0\n", ""} {
		path, segments := stopped(t)
		must(t, os.WriteFile(filepath.Join(path, logStartFile), []byte(content), 0o600))
		d := openDir(t, path)
		l := openLog(t, d, testLogConfig())
		d.keeper.tick()
		if _, err := os.Stat(segments[0]); err != nil || l.StartOffset() != 2 || l.LostDurable() {
			t.Errorf("with checkpoint %q, log start = %d, LostDurable = %t, first segment: %v; want 2, no loss, and the segment",
				content, l.StartOffset(), l.LostDurable(), err)
		}
	}
}

func TestEpochFileGivesLogStartWithoutCheckpointsOnlyIfBatchesConfirmIt(t *testing.T) {
	// The other epoch stands for a file from before a truncation below the log start.
	for epoch, want := range map[wire.LeaderEpoch]wire.Offset{1: 2, 7: 0} {
		path, segments := stopped(t)
		must(t, os.WriteFile(filepath.Join(path, logStartFile), []byte("damaged"), 0o600))
		must(t, os.Remove(filepath.Join(path, recoveryPointFile)))
		epochs := encodeEpochs([]EpochStart{{LeaderEpoch: epoch, StartOffset: 2}})
		must(t, os.WriteFile(filepath.Join(filepath.Dir(segments[0]), epochFile), epochs, 0o600))
		must(t, os.WriteFile(filepath.Join(filepath.Dir(segments[0]), epochSumFile), encodeEpochSum(epochs), 0o600))
		if got := openLog(t, openDir(t, path), testLogConfig()).StartOffset(); got != want {
			t.Errorf("log start with batches of epoch 1, and epoch %d in the file = %d, want %d", epoch, got, want)
		}
	}
}
