package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// watched is a reporter of lasting failures. The test reads its output, and moves its clock.
type watched struct {
	*problems

	out bytes.Buffer
	at  time.Time
}

func newWatched() *watched {
	w := &watched{at: time.Unix(1e9, 0)}
	w.problems = newProblems(streams{err: &w.out, now: func() time.Time { return w.at }})
	return w
}

// after moves the clock, and returns the report at the new time.
func (w *watched) after(d time.Duration) string {
	w.at = w.at.Add(d)
	w.out.Reset()
	w.report(context.Background())
	return w.out.String()
}

func TestLastingProblemIsReportedAgainUntilItEnds(t *testing.T) {
	w := newWatched()
	full := wire.Errorf(wire.KafkaStorageError, "disk full")
	w.retry("t", 0, full)
	if got := w.after(2 * time.Second); got != "" {
		t.Errorf("report after 2s = %q, want none", got)
	}
	w.retry("t", 0, full)
	w.retry("t", 1, full)
	if got := w.after(time.Second); got != "still trying: t/0: KAFKA_STORAGE_ERROR: disk full\n" {
		t.Errorf("report after 3s = %q, want one for t/0", got)
	}
	if got := w.after(9 * time.Second); got != "" {
		t.Errorf("report after 12s = %q, want none", got)
	}
	if got := w.after(time.Second); got != "still trying: t/0 and 1 more: KAFKA_STORAGE_ERROR: disk full\n" {
		t.Errorf("report after 13s = %q, want one for both partitions", got)
	}
	w.retry("t", 0, nil)
	if got := w.after(time.Second); got != "" {
		t.Errorf("report while t/1 still fails = %q, want none", got)
	}
	w.retry("t", 1, nil)
	if got := w.after(time.Second); got != "the last failure has ended; continuing\n" {
		t.Errorf("report after the end of the last failure = %q, want a message that it has ended", got)
	}
	if got := w.after(time.Hour); got != "" {
		t.Errorf("report an hour later = %q, want none", got)
	}
}

func TestLostConnectionIsReportedAfterDelay(t *testing.T) {
	w := newWatched()
	w.retry("t", 0, fmt.Errorf("%w: b:9092: EOF", client.ErrConnection))
	w.retry("t", 0, nil)
	if got := w.after(time.Minute); got != "" {
		t.Errorf("report of a short interruption = %q, want none", got)
	}
	w.retry("t", 0, fmt.Errorf("%w: b:9092: EOF", client.ErrConnection))
	if got := w.after(3 * time.Second); got != "connection lost: b:9092: EOF; trying again\n" {
		t.Errorf("report of a long interruption = %q, want one with the broker's address", got)
	}
}

func TestMissingProgressIsReportedWhileWorkIsPending(t *testing.T) {
	w := newWatched()
	done, more := int64(0), false
	w.progress = func() (int64, bool) { return done, more }
	w.after(0)
	if got := w.after(time.Minute); got != "" {
		t.Errorf("report without pending work = %q, want none", got)
	}
	more = true
	w.after(time.Second)
	if got := w.after(3 * time.Second); got != "still trying: no answer yet\n" {
		t.Errorf("report with pending work = %q, want one", got)
	}
	done = 1
	if got := w.after(time.Second); got != "the last failure has ended; continuing\n" {
		t.Errorf("report after progress = %q, want the end of the problem", got)
	}
}

func TestConsumeReadsOtherPartitionsDespiteDamage(t *testing.T) {
	dir := t.TempDir()
	broker := startBroker(t, dir)
	bootstrap := "--bootstrap=" + broker.ready["kafka"]
	must(t, "", "topic", "create", "kh", "--partitions=3", bootstrap)
	for _, partition := range []string{"0", "1", "2"} {
		for _, line := range []string{"first", "last"} {
			must(t, line+" of "+partition+"\n", "produce", "kh", "--partition="+partition, bootstrap)
		}
	}
	broker.stop(t, syscall.SIGTERM)
	segment := filepath.Join(dir, "kh-1", "00000000000000000000.log")
	log, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	log[bytes.Index(log, []byte("last of 1"))]++
	if err := os.WriteFile(segment, log, 0o600); err != nil {
		t.Fatal(err)
	}

	bootstrap = "--bootstrap=" + startBroker(t, dir).ready["kafka"]
	got := inProcess(t, "", "consume", "kh", "--from-beginning", "--exit-at-end", bootstrap)
	if want := "first of 0\nfirst of 1\nfirst of 2\nlast of 0\nlast of 2\n"; sortedLines(got.out) != want {
		t.Errorf("records = %q, want all but the damaged one", got.out)
	}
	if got.code != exitFailed || !strings.HasPrefix(got.err, "troupe: kh/1 at offset 1: CORRUPT_MESSAGE: ") ||
		!strings.Contains(got.err, `"troupe log verify DIR"`) || strings.Count(got.err, "\n") != 1 {
		t.Errorf("exit code = %d, stderr = %q, want a failure with the damaged partition", got.code, got.err)
	}
}

func TestConsumeStopsWaitingForUnreadablePartitionAfterTimeout(t *testing.T) {
	w := newWatched()
	c := &consumption{
		topic: "t", problems: w.problems, failed: make(map[int32]error),
		pending: map[int32]wire.Offset{0: 1, 1: 1, 2: 1},
	}
	w.retry("t", 0, wire.LeaderNotAvailable)
	w.retry("t", 1, client.ErrConnection)
	c.failLasting()
	if len(c.pending) != 3 {
		t.Errorf("failed partitions before the timeout = %v, want none", c.failures())
	}
	w.after(leaderTimeout)
	c.failLasting()
	if err := c.failures(); len(c.pending) != 2 || !errors.Is(err, wire.LeaderNotAvailable) || !strings.HasPrefix(err.Error(), "t/0: ") {
		t.Errorf("after %v: failed partitions = %v, want only t/0", leaderTimeout, err)
	}
	w.after(brokerTimeout - leaderTimeout)
	c.failLasting()
	if _, reading := c.pending[2]; len(c.pending) != 1 || !reading {
		t.Errorf("after %v: failed partitions = %v, want t/0 and t/1", brokerTimeout, c.failures())
	}
}

func TestAdminPortIsNotAcceptedAsBootstrap(t *testing.T) {
	admin := startBroker(t, t.TempDir()).ready["admin"]
	for _, args := range [][]string{{"topic", "list"}, {"consume", "t"}, {"produce", "t"}} {
		got := inProcess(t, "", append(args, "--bootstrap="+admin)...)
		if got.code != exitFailed || !strings.HasPrefix(got.err, "troupe: "+admin+" speaks HTTP") || strings.Count(got.err, "\n") != 1 {
			t.Errorf("%v with the admin port: exit code = %d, stderr = %q, want a failure of one line", args, got.code, got.err)
		}
	}
}

func TestProduceReportsNewTopic(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	for range 2 {
		if got := inProcess(t, "", "produce", "nope", bootstrap); got.err != "0 records acknowledged\n" {
			t.Errorf("stderr of produce without input = %q, want no report of a new topic", got.err)
		}
	}
	var outputs []string
	for range 2 {
		outputs = append(outputs, inProcess(t, "x\n", "produce", "nope", bootstrap).err)
	}
	want := []string{"created topic nope (1 partition)\n1 record acknowledged\n", "1 record acknowledged\n"}
	if !slices.Equal(outputs, want) {
		t.Errorf("stderr = %q, want %q", outputs, want)
	}
}

func TestConsumeReportsFullDiskOnce(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "x\n", "produce", "t", bootstrap)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer func() { _ = full.Close() }()
	var errs bytes.Buffer
	code := run([]string{"consume", "t", "--from-beginning", "--exit-at-end", bootstrap}, streams{in: strings.NewReader(""), out: full, err: &errs, now: time.Now})
	if code != exitFailed || strings.Count(errs.String(), "\n") != 1 {
		t.Errorf("exit code = %d, stderr = %q, want a failure of one line", code, errs.String())
	}
}
