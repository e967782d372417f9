package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// problemDelay is how long a failure must last before it is reported.
	problemDelay = 2500 * time.Millisecond
	// problemRepeat is the time between two reports of lasting failures.
	problemRepeat = 10 * time.Second
	// problemInterval is the time between two checks for lasting failures.
	problemInterval = 500 * time.Millisecond
)

// problems is a reporter of lasting failures. It writes to stderr when requests keep failing although the client retries them.
// It writes again when the last failure has ended. The caller must set client.Config.OnRetry to the method retry.
type problems struct {
	out io.Writer
	now func() time.Time
	// progress, if set, returns the amount of finished work, and whether more work is waiting. If a broker hangs, requests do not
	// fail, so only the missing progress shows the problem.
	progress func() (done int64, more bool)
	// cause, if set, returns why the whole cluster does not answer, or "" if no reason is known. A report names this reason
	// instead of a single failure.
	cause func(context.Context) string

	mu         sync.Mutex
	done       int64
	failures   map[partitionRef]problem
	reportedAt time.Time // time of the last report; zero before the first report, and again once all failures have ended
}

// partitionRef is a partition. A failure that concerns no partition has an empty topic and the partition -1.
type partitionRef struct {
	topic     string
	partition int32
}

func (p partitionRef) String() string { return fmt.Sprintf("%s/%d", p.topic, p.partition) }

// noProgress is the key under which problems.failures stores a lack of progress.
var noProgress = partitionRef{"", -2}

var errNoProgress = errors.New("no answer yet")

type problem struct {
	since time.Time
	err   error // latest error
}

func newProblems(std streams) *problems {
	return &problems{out: std.err, now: std.now, failures: make(map[partitionRef]problem)}
}

// retry records the latest error of a partition. If err is nil, the failure has ended.
func (ps *problems) retry(topic string, partition int32, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	at := partitionRef{topic, partition}
	if err == nil {
		delete(ps.failures, at)
		return
	}
	since := ps.now()
	if before, ok := ps.failures[at]; ok {
		since = before.since
	}
	ps.failures[at] = problem{since, err}
}

// failure returns the latest error of a partition, and how long its requests have failed. It returns 0 and nil if they
// do not fail.
func (ps *problems) failure(topic string, partition int32) (time.Duration, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	found, ok := ps.failures[partitionRef{topic, partition}]
	if !ok {
		return 0, nil
	}
	return ps.now().Sub(found.since), found.err
}

// watch starts to report lasting failures. The returned function stops the reports.
func (ps *problems) watch() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		ticker := time.NewTicker(problemInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				ps.report(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// report writes a report if it is time for one.
func (ps *problems) report(ctx context.Context) {
	line, failing := ps.next()
	if failing && ps.cause != nil {
		if cause := ps.cause(ctx); cause != "" {
			line = waitingFor(cause)
		}
	}
	if line != "" && ctx.Err() == nil {
		reportLine(ps.out, line)
	}
}

// next returns the report to write now, or "". The second result is true if the report is about a lasting failure.
func (ps *problems) next() (line string, failing bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	at := ps.now()
	ps.checkProgress(at)
	switch lasting := ps.lasting(at); {
	case len(lasting) == 0 && len(ps.failures) == 0 && !ps.reportedAt.IsZero():
		ps.reportedAt = time.Time{}
		return "the last failure has ended; continuing", false
	case len(lasting) > 0 && (ps.reportedAt.IsZero() || at.Sub(ps.reportedAt) >= problemRepeat):
		ps.reportedAt = at
		return ps.message(lasting), true
	}
	return "", false
}

// checkProgress records missing progress as a failure.
func (ps *problems) checkProgress(at time.Time) {
	if ps.progress == nil {
		return
	}
	done, more := ps.progress()
	_, silent := ps.failures[noProgress]
	switch {
	case !more || done != ps.done:
		delete(ps.failures, noProgress)
	case !silent:
		ps.failures[noProgress] = problem{at, errNoProgress}
	}
	ps.done = done
}

// lasting returns the partitions whose failures have lasted for problemDelay, sorted.
func (ps *problems) lasting(at time.Time) []partitionRef {
	lasting := slices.SortedFunc(maps.Keys(ps.failures), func(a, b partitionRef) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return slices.DeleteFunc(lasting, func(p partitionRef) bool { return at.Sub(ps.failures[p].since) < problemDelay })
}

// message returns a report that names the first partition.
func (ps *problems) message(lasting []partitionRef) string {
	if len(lasting) > 1 && lasting[0] == noProgress {
		lasting = lasting[1:] // leave out noProgress, because the failure of a request says more
	}
	first := ps.failures[lasting[0]]
	if errors.Is(first.err, client.ErrConnection) {
		return fmt.Sprintf("%v; trying again", first.err)
	}
	var where string
	if lasting[0].topic != "" {
		where = lasting[0].String()
		if more := len(lasting) - 1; more > 0 {
			where += fmt.Sprintf(" and %d more", more)
		}
		where += ": "
	}
	return fmt.Sprintf("still trying: %s%v", where, first.err)
}
