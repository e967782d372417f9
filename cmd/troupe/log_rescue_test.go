package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage/journal"
)

func TestRecordsOfDamagedJournalCanBeProducedAgain(t *testing.T) {
	dir, segment := writtenLog(t)
	moveToJournal(t, dir, segment)
	if err := os.Remove(filepath.Join(dir, journal.CheckpointFile)); err != nil { // so the broker replays nothing
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Dir(segment)); err != nil {
		t.Fatal(err)
	}
	broker := startBroker(t, dir)
	defer broker.stop(t, syscall.SIGTERM)
	bootstrap := "--bootstrap=" + broker.ready["kafka"]
	to := filepath.Join(t.TempDir(), "rescued")
	kept, err := filepath.Glob(filepath.Join(dir, "journal.*.damaged"))
	if len(kept) != 1 {
		t.Fatalf("journals that were set aside = %v, %v; want 1", kept, err)
	}
	if got := must(t, "", "log", "rescue", kept[0], to); !strings.Contains(got, "kept.jsonl: 3 records") {
		t.Errorf("log rescue = %q, want the file and 3 records", got)
	}
	if got := inProcess(t, "", "log", "rescue", kept[0], to); got.code != exitFailed || !strings.Contains(got.err, "exists already") {
		t.Errorf("second log rescue: exit code = %d, %q; want 1, because the file exists", got.code, got.err)
	}
	moved := filepath.Join(t.TempDir(), "copy.damaged")
	if err := os.Rename(kept[0], moved); err != nil {
		t.Fatal(err)
	}
	if got := inProcess(t, "", "log", "rescue", moved, to+"2"); got.code != 0 || !strings.Contains(got.err, "not in its log directory") {
		t.Errorf("log rescue of a moved file: exit code = %d, %q; want 0, and a note that it saves all records", got.code, got.err)
	}
	saved, err := os.ReadFile(filepath.Join(to, "kept.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	must(t, string(saved), "produce", "kept", "--json", "--keep-partitions", bootstrap)
	got := must(t, "", "consume", "kept", "--from-beginning", "--exit-at-end", "--json", bootstrap)
	if got != string(saved) || !strings.Contains(got, `"key":"t","value":"o"`) {
		t.Errorf("records after the import =\n%s\nwant the three saved ones:\n%s", got, saved)
	}
}
