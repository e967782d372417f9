package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// writtenLog returns a log directory of a stopped broker, and the first segment of a topic in it. The segment has three records,
// each in a batch of its own.
func writtenLog(t *testing.T) (dir, segment string) {
	t.Helper()
	dir = t.TempDir()
	broker := startBroker(t, dir)
	bootstrap := "--bootstrap=" + broker.ready["kafka"]
	must(t, "", "topic", "create", "kept", bootstrap)
	for _, line := range []string{"one\n", "two\n", "\xff\n"} {
		must(t, line, "produce", "kept", "--key-separator=w", bootstrap) // "two" becomes key "t" and value "o"
	}
	broker.stop(t, syscall.SIGTERM)
	return dir, filepath.Join(dir, "kept-0", "00000000000000000000.log")
}

func TestLogDumpShowsBatchesAndRecords(t *testing.T) {
	dir, segment := writtenLog(t)
	text := must(t, "", "log", "dump", filepath.Join(dir, "kept-0"), "--records")
	for _, want := range []string{segment + "\n", "baseOffset: 1 lastOffset: 1 count: 1", `value: "one"`, "topic_id: "} {
		if !strings.Contains(text, want) {
			t.Errorf("log dump =\n%s\nwant %q in it", text, want)
		}
	}
	var values []any
	decoder := json.NewDecoder(strings.NewReader(must(t, "", "log", "dump", segment, "--records", "--json")))
	for decoder.More() {
		var d dumpedJSON
		if err := decoder.Decode(&d); err != nil {
			t.Fatal(err)
		}
		if d.Batch == nil || d.Batch.Count != 1 || d.Batch.BaseOffset != int64(len(values)) || d.File != segment {
			t.Errorf("batch %d = %+v, want one record of %s", len(values), d, segment)
		}
		for _, r := range d.Records {
			values = append(values, r.Value)
		}
	}
	if len(values) != 3 || values[0] != "one" || values[1] != "o" {
		t.Errorf("values = %v, want those of the three records", values)
	}
	if got := must(t, "", "log", "dump", segment); strings.Contains(got, "value") {
		t.Errorf("log dump without --records =\n%s\nwant no records", got)
	}
}

func TestLogDumpDistinguishesNullFromEmpty(t *testing.T) {
	for _, c := range []struct {
		record record.Record
		want   string
	}{
		{record.Record{Value: []byte{}}, `| offset: 0 timestamp: 0 key: null value: ""`},
		{record.Record{Offset: 7, Timestamp: 9, Key: []byte{}}, `| offset: 7 timestamp: 9 key: "" value: null`},
		{
			record.Record{Key: []byte("k"), Value: []byte("\n"), Headers: []record.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b"}}},
			`| offset: 0 timestamp: 0 key: "k" value: "\n" headers: "a"="1" "b"=null`,
		},
	} {
		if got := dumpedRecord(&c.record); got != c.want {
			t.Errorf("line of the record = %s, want %s", got, c.want)
		}
	}
}

func TestLogDumpShowsTransactionsAsJSON(t *testing.T) {
	for want, d := range map[string]storage.Dumped{
		`"marker":"ABORT","coordinator_epoch":3`: {Batch: &record.Header{Attributes: record.AttributeControl}, Marker: &record.Marker{CoordinatorEpoch: 3}},
		`"aborted":{"producer_id":7,"first_offset":1,"marker_offset":5,"last_stable_offset":6}`: {
			Aborted: &storage.AbortedTransaction{Producer: 7, First: 1, Marker: 5, LastStable: 6},
		},
		`"transaction_start":0`: {Producer: &wire.ProducerBatch{Producer: 7}},
	} {
		if got, err := json.Marshal(newDumpedJSON(d)); err != nil || !strings.Contains(string(got), want) {
			t.Errorf("log dump --json of %+v = %s, %v; want %s in it", d, got, err, want)
		}
	}
}

func TestLogVerifyNamesFileAndOffsetOfDamage(t *testing.T) {
	dir, segment := writtenLog(t)
	sound := inProcess(t, "", "log", "verify", dir, segment)
	if sound.code != exitDone || sound.out != dir+": 1 partition, 1 segment, 0.0 MB, the metadata log: no damage\n"+segment+": 1 segment, 0.0 MB: no damage\n" {
		t.Errorf("verify of intact files: exit code = %d, want 0\n%s", sound.code, sound.out)
	}
	for _, wrong := range [][2]string{{"dump", filepath.Join(dir, metadataDir)}, {"dump", t.TempDir()}, {"verify", t.TempDir()}} {
		if got := inProcess(t, "", "log", wrong[0], wrong[1]); got.code != exitFailed || got.out != "" || !strings.Contains(got.err, "partition") {
			t.Errorf("log %s: exit code = %d, stdout = %q, stderr = %q, want a failure", wrong, got.code, got.out, got.err)
		}
	}
	if out := must(t, "", "log", "verify", dir, "--json"); strings.TrimSpace(out) != "[]" {
		t.Errorf("verify --json of intact files = %s, want []", out)
	}

	bytes, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	bytes[strings.Index(string(bytes), "one")]++ // inside the first batch
	if err := os.WriteFile(segment, bytes, 0o600); err != nil {
		t.Fatal(err)
	}
	got := inProcess(t, "", "log", "verify", dir)
	if got.code != exitFailed || !strings.Contains(got.out, segment+": position 0, offset 0: ") || strings.Contains(got.out, "unfinished") || !strings.Contains(got.err, "1 damaged place;") {
		t.Errorf("verify of a damaged file: exit code = %d, want 1 and the damage\n%s%s", got.code, got.out, got.err)
	}
	var found []damageJSON
	if err := json.Unmarshal([]byte(inProcess(t, "", "log", "verify", dir, "--json").out), &found); err != nil || len(found) != 1 || found[0].File != segment || found[0].Offset == nil || *found[0].Offset != 0 {
		t.Errorf("verify --json of a damaged file = %+v, %v, want 1 damaged place", found, err)
	}
	if got := inProcess(t, "", "log", "dump", segment); got.code != exitFailed || !strings.Contains(got.out, "DAMAGED") {
		t.Errorf("dump of a damaged file: exit code = %d, want 1\n%s", got.code, got.out)
	}
}

func TestLogVerifyChecksTheMetadataLog(t *testing.T) {
	intact, _ := writtenLog(t)
	if got := must(t, "", "log", "verify", filepath.Join(intact, metadataDir)); !strings.HasSuffix(got, ": the metadata log: no damage\n") {
		t.Errorf("verify of an intact metadata log = %q, want no damage", got)
	}
	for name, c := range map[string]struct {
		pattern string
		change  func([]byte) []byte
		want    string
	}{
		"a flipped bit in a segment":  {"*.wal", func(b []byte) []byte { b[len(b)/2] ^= 1; return b }, "a frame is invalid"},
		"a flipped bit in a snapshot": {"*.snapshot", func(b []byte) []byte { b[len(b)-1] ^= 1; return b }, ".snapshot: position"},
		"a halved segment":            {"*.wal", func(b []byte) []byte { return b[:len(b)/2] }, "but had reached entry"},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(intact)); err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(filepath.Join(dir, metadataDir, c.pattern))
		content, err := os.ReadFile(files[len(files)-1])
		if err == nil {
			err = os.WriteFile(files[len(files)-1], c.change(content), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := inProcess(t, "", "log", "verify", dir); got.code != exitFailed || !strings.Contains(got.out, c.want) {
			t.Errorf("%s: exit code = %d, stdout = %q, want a failure with %q", name, got.code, got.out, c.want)
		}
	}
}

func TestLogVerifyReportsMissingMetadata(t *testing.T) {
	dir, _ := writtenLog(t)
	log := filepath.Join(dir, metadataDir)
	for _, c := range [][2]string{
		{filepath.Join(log, "00000000000000000002.wal"), "the segments (*.wal) are missing"},
		{log, "the metadata log is missing"},
	} {
		if err := os.RemoveAll(c[0]); err != nil {
			t.Fatal(err)
		}
		want := log + ": position 0: " + c[1]
		if got := inProcess(t, "", "log", "verify", dir); got.code != exitFailed || !strings.Contains(got.out, want) {
			t.Errorf("without %s: exit code = %d, stdout = %q, want a failure with %q", c[0], got.code, got.out, want)
		}
	}
}

// moveToJournal moves the batches of a segment of writtenLog into a journal.
func moveToJournal(t *testing.T, dir, segment string) {
	t.Helper()
	batches, readErr := os.ReadFile(segment)
	ring, err := journal.Create(disk.OSFS{}, dir, journal.MinBytes, nil)
	if err = errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	var buffer journal.Buffer
	checkpoint := journal.Checkpoint{Shape: ring.Shape, Serial: 9}
	buffer.Saved(checkpoint)
	buffer.Add(&journal.Entry{Log: "kept-0", End: 3, Batches: batches})
	err = errors.Join(ring.Write(buffer.Take()), ring.Close(), checkpoint.Save(disk.OSFS{}, dir), os.Truncate(segment, 0),
		os.Remove(filepath.Join(dir, "recovery-point-offset-checkpoint")), os.Remove(filepath.Join(dir, "kept-0", "partition.metadata")))
	if err != nil {
		t.Fatal(err)
	}
}

func TestLogCommandsNameRecordsThatAreOnlyInJournal(t *testing.T) {
	dir, segment := writtenLog(t)
	moveToJournal(t, dir, segment)
	for want, args := range map[string][]string{
		segment + ": offsets 0 to 2 are only in the journal": {"log", "verify", dir},
		"onlyInJournal: true":                                {"log", "dump", segment},
		`"only_in_journal":true`:                             {"log", "dump", dir, "--json"},
		"segment: kept-0":                                    {"log", "dump", filepath.Join(dir, journal.RingFile)},
	} {
		if got := must(t, "", args...); !strings.Contains(got, want) {
			t.Errorf("%s =\n%s\nwant %q in it", args, got, want)
		}
	}
	if err := os.Remove(filepath.Join(dir, journal.RingFile)); err != nil {
		t.Fatal(err)
	}
	for _, verb := range []string{"dump", "verify"} {
		if got := inProcess(t, "", "log", verb, dir); got.code != exitFailed || !strings.Contains(got.out, "journal is missing") {
			t.Errorf("log %s without the journal: exit code = %d, want 1 and the cause\n%s", verb, got.code, got.out)
		}
	}
}
