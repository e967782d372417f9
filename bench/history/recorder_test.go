package history

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

// record10 writes a run without violations: two writers send five records each, in turns, and a final reader gets all of them.
// The broker refuses an eleventh record.
func record10(r *Recorder) {
	const ms = time.Millisecond
	h := &History{Recorder: r}
	r.Topic(0, at.Topic, 3, Log)
	writers := []*Writer{h.NewWriter("kafka", at), h.NewWriter("native", at)}
	var values [][]byte
	for i := range 10 {
		w, sent := writers[i%2], time.Duration(i)*ms
		n := w.Sending(sent)
		w.Acknowledge(n, int64(i), sent+ms/2)
		values = append(values, Value(w.ID, n, 60))
	}
	writers[0].Fail(writers[0].Sending(10*ms), Refused, errors.New("the record is \"too large\"\tfor the topic"), 11*ms)
	r.Fault(&Fault{Begun: 12 * ms, Kind: "kill", Text: "broker 1", Seen: true, Effect: []string{"isr"}})
	for partition := range int32(3) {
		reader := r.NewReader(20*ms, Reading{Client: "final", Place: Place{at.Topic, partition}, Final: true})
		end := int64(0)
		if partition == at.Partition {
			for i, value := range values {
				reader.Read(21*ms, int64(i), value)
			}
			end = int64(len(values))
		}
		reader.End(22*ms, end)
	}
	r.Replica(23*ms, 1, at, 0, []Batch{{Base: 0, Last: 9, Epoch: 4, Sum: 1 << 63}}, "")
	r.Work(24*ms, "append", 10, "records")
	r.Finish(30 * ms)
}

func TestCheckReadsWhatRecorderWrites(t *testing.T) {
	for _, name := range []string{"history.jsonl", "history.jsonl.gz"} {
		name = filepath.Join(t.TempDir(), name)
		r, err := Create(name, NewHeader(42, 50*time.Millisecond, "append"))
		if err != nil {
			t.Fatal(err)
		}
		record10(r)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		report, err := CheckFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if report.Verdict != Valid || report.Evidence.Acknowledged != 10 || report.Header.Seed != 42 {
			t.Errorf("%s: verdict = %s (%s), evidence %+v, violations %v; want a valid run with 10 acknowledgements",
				name, report.Verdict, report.Reason, report.Evidence, report.Found.Witnesses)
		}
	}
}

// If a run is killed, its history file lacks the last event, "finish".
func TestCheckOfTruncatedFileIsNeverValid(t *testing.T) {
	var plain, packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	r := NewRecorder(io.MultiWriter(&plain, zip), NewHeader(1, 50*time.Millisecond))
	record10(r)
	if err := errors.Join(r.Close(), zip.Close()); err != nil {
		t.Fatal(err)
	}
	header := bytes.IndexByte(plain.Bytes(), '\n') + 1
	for length := header; length < plain.Len()-1; length++ {
		report, err := Check(bytes.NewReader(plain.Bytes()[:length]))
		if err != nil || report.Verdict == Valid || report.Found.Total() > 0 {
			t.Fatalf("check of the first %d bytes = %+v, %v; want an unknown verdict", length, report, err)
		}
	}
	name := filepath.Join(t.TempDir(), "history.gz")
	if err := os.WriteFile(name, packed.Bytes()[:packed.Len()/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if report, err := CheckFile(name); err != nil || report.Verdict != Undecidable {
		t.Fatalf("check of half a compressed file = %+v, %v; want an unknown verdict", report, err)
	}
}

func TestCheckRefusesLinesThatNoRunWrites(t *testing.T) {
	const header = `{"format":"troupe chaos history","version":1,"seed":1,"duration":1}` + "\n"
	const declared = header + `{"t":0,"event":"topic","topic":"a","count":1,"content":"log"}` + "\n" +
		`{"t":0,"event":"writer","id":0,"client":"c","topic":"a","partition":0}` + "\n" +
		`{"t":0,"event":"reader","id":0,"client":"c","topic":"a","partition":0,"from":0}` + "\n"
	for _, c := range []struct{ text, want string }{
		{"", "not a history"},
		{"{}\n", "not a history"},
		{"\x1f\x8b\n", "not a history"},
		{strings.Replace(header, `"version":1`, `"version":3`, 1), "version 3"},
		{header + "{\n", "line 2"},
		{header + `{"t":-1,"event":"finish"}` + "\n", "seconds"},
		{header + `{"t":0,"event":"sned"}` + "\n", "unknown event"},
		{header + `{"t":0,"event":"gap","client":"a","took":1}` + "\n", "no fault"},
		{header + `{"t":0,"event":"finish","more":1}` + "\n", "unknown field"},
		{header + `{"t":0,"event":"finish"}` + "\n" + `{"t":0,"event":"finish"}` + "\n", "follows the end"},
		{header + `{"t":0,"event":"writer","id":0,"topic":"a"}` + "\n", "not declared"},
		{declared + `{"t":0,"event":"topic","topic":"a","count":1,"content":"log"}` + "\n", "twice"},
		{declared + `{"t":0,"event":"reader","id":1,"topic":"a","partition":1}` + "\n", "not declared"},
		{declared + `{"t":0,"event":"reader","id":4000000000,"topic":"a","partition":0}` + "\n", "after 1 readers"},
		{declared + `{"t":0,"event":"send","record":"0:1"}` + "\n", "next one"},
		{declared + `{"t":0,"event":"send","record":"1:0"}` + "\n", "next one"},
		{declared + `{"t":0,"event":"send","record":"0"}` + "\n", "3:17"},
		{declared + `{"t":0,"event":"ack","record":"0:0","offset":0}` + "\n", "not sent"},
		{declared + `{"t":0,"event":"fail","record":"0:0","outcome":"unknown"}` + "\n", "not sent"},
		{declared + `{"t":0,"event":"read","reader":1,"offset":0,"records":"0:0"}` + "\n", "unknown or has ended"},
		{declared + `{"t":0,"event":"read","reader":0,"offset":-1,"records":"0:0"}` + "\n", "offset -1"},
		{declared + `{"t":0,"event":"read","reader":0,"offset":0,"records":"0:0,0:1"}` + "\n", "form"},
		{declared + `{"t":0,"event":"commit","reader":0,"offset":0}` + "\n", "no group"},
		{declared + `{"t":0,"event":"replica","broker":1,"topic":"a","partition":0,"batches":"5-4/1/0"}` + "\n", "form"},
		{header + strings.Repeat(" ", maxLineBytes) + "\n", "longer than"},
	} {
		if _, err := Check(strings.NewReader(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("check of %.300q = %v, want an error with %q", c.text, err, c.want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	names, err := filepath.Glob("testdata/*.jsonl")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		report, err := Check(bytes.NewReader(text))
		if err == nil {
			err = report.Write(io.Discard)
		} else if report != nil {
			t.Fatalf("check returns a report and the error %v, want only one of them", err)
		}
		_ = err
	})
}

// The time and the memory for each record must not grow with the number of records. Run this benchmark with -benchtime 1x.
func BenchmarkCheck(b *testing.B) {
	for _, size := range []struct {
		name    string
		records int
	}{{"100k", 100_000}, {"1M", 1_000_000}, {"10M", 10_000_000}} {
		b.Run(size.name, func(b *testing.B) {
			name := filepath.Join(b.TempDir(), "history.jsonl")
			writeLong(b, name, size.records)
			for b.Loop() {
				before := heap()
				c, err := os.Open(name)
				if err != nil {
					b.Fatal(err)
				}
				checked := newChecker()
				if err := checked.readLines(c); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(heap()-before)/float64(size.records), "B/record")
				if r := checked.report(); r.Found.Total() != 0 || r.Evidence.Acknowledged != int64(size.records) {
					b.Fatalf("acknowledged = %d, violations = %v; want %d records and no violation", r.Evidence.Acknowledged, r.Found.Witnesses, size.records)
				}
				_ = c.Close()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(size.records), "ns/record")
		})
	}
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// writeLong writes a history with 12 partitions. Each partition has two writers, a reader during the run, and a final reader.
func writeLong(b *testing.B, name string, records int) {
	b.Helper()
	const partitions = 12
	r, err := Create(name, NewHeader(1, time.Second))
	if err != nil {
		b.Fatal(err)
	}
	h := &History{Recorder: r}
	r.Topic(0, "long", partitions, Log)
	var tails, finals []*Reader
	for p := range int32(partitions) {
		for range 2 {
			h.NewWriter("client", Place{"long", p})
		}
		tails = append(tails, r.NewReader(0, Reading{Client: "tail", Place: Place{"long", p}}))
	}
	for p := range int32(partitions) {
		finals = append(finals, r.NewReader(0, Reading{Client: "final", Place: Place{"long", p}, Final: true}))
	}
	for i := range records {
		id, at := uint32(i%(2*partitions)), time.Duration(i)*time.Microsecond
		one := record{writer: id, number: uint32(i / (2 * partitions))}
		partition, offset := id/2, int64(2*one.number+id%2)
		r.send(at, one)
		r.acknowledge(at, one, -1, offset)
		tails[partition].add(at, offset, one, true)
		finals[partition].add(at, offset, one, true)
	}
	for i, f := range finals {
		tails[i].Flush(time.Hour)
		f.End(time.Hour, f.next)
	}
	r.Finish(time.Hour)
	if err := r.Close(); err != nil {
		b.Fatal(err)
	}
}

func TestReadRunReturnsFaultsAndLoad(t *testing.T) {
	const second = time.Second
	name := filepath.Join(t.TempDir(), "history.jsonl.gz")
	header := NewHeader(42, 50*second)
	header.Topic, header.Command, header.Clients, header.BeganAt = at.Topic, "troupe chaos --seed 42", map[string]string{"kafka": "acks=all"}, time.Unix(1e9, 0)
	r, err := Create(name, header)
	if err != nil {
		t.Fatal(err)
	}
	other := Place{"sales", 0}
	r.Topic(0, other.Topic, 1, Orders)
	(&History{Recorder: r}).NewWriter("program", other).Sending(second)
	fault := Fault{
		Kind: "stop", Aim: "leader", Round: 3, Text: "broker 2", Begun: 20 * second, Ended: 21 * second, Healed: 25 * second, Seen: true,
		Effect: []string{"isr", "gap"}, Gaps: map[string]time.Duration{"kafka": 3 * second, "native": second / 4},
	}
	r.Fault(&fault)
	r.Loaded(30*second, 28*second, Transactions{Committed: 5, Aborted: 4, Abandoned: 3})
	record10(r)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	report, run, err := ReadRun(name)
	if err != nil {
		t.Fatal(err)
	}
	if got := report.Header; !got.BeganAt.Equal(header.BeganAt) || got.Command != header.Command || !maps.Equal(got.Clients, header.Clients) || report.Ended != 30*time.Millisecond {
		t.Errorf("header of the history = %+v, and end of the run = %s; want %+v and 30ms", got, report.Ended, header)
	}
	if len(run.Faults) != 2 || !reflect.DeepEqual(run.Faults[0], fault) {
		t.Errorf("faults = %+v, want two, and the first one %+v", run.Faults, fault)
	}
	if run.Loaded != 28*second || run.Transactions != (Transactions{5, 4, 3}) {
		t.Errorf("load = %s with transactions %+v, want 28s with 5, 4 and 3", run.Loaded, run.Transactions)
	}
	sent, acknowledged, failed := run.Load.Counts()
	if len(run.Load.Writers) != 2 || sent != 11 || acknowledged != 10 || failed != 1 {
		t.Errorf("load = %d writers, %d records, %d acknowledged, %d failed; want 2, 11, 10, 1", len(run.Load.Writers), sent, acknowledged, failed)
	}
	for text := range run.Load.Writers[0].Errors() {
		if want := "the record is \"too large\"\tfor the topic"; text != want {
			t.Errorf("error of the first writer = %q, want %q", text, want)
		}
	}
}

// A file of version 1 says less about the faults, and does not say how long the load lasted. ReadRun then returns the
// duration in the header.
func TestReadRunAcceptsVersion1(t *testing.T) {
	_, run, err := ReadRun("testdata/log-lost.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	sent, _, _ := run.Load.Counts()
	if len(run.Faults) != 1 || !run.Faults[0].Seen || len(run.Faults[0].Effect) != 1 || run.Loaded != 50*time.Millisecond || sent != 9 {
		t.Errorf("run = %+v with %d records, want 9 records in 50ms, and a fault with an effect", run, sent)
	}
}
