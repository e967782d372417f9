package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire/amount"
)

const (
	// transferRepeat is the time between two lines of progress if stderr is not a terminal.
	transferRepeat = 10 * time.Second
	// pollSilence is how long a command that polls may get no answer before its progress says so.
	pollSilence = 5 * time.Second
	// maxWarnings limits the problems that one command reports while it waits.
	maxWarnings = 100
)

// transfer shows the progress of a backup, a verification or a restore on stderr: in one changing line on a terminal, and
// otherwise in a line every transferRepeat.
type transfer struct {
	std     streams
	silence time.Duration   // time without news after which the cluster counts as silent; 0: never
	warned  map[string]bool // problems that were reported
	end     func()

	mu    sync.Mutex
	text  string
	setAt time.Time
}

func startTransfer(std streams, text string, silence time.Duration) *transfer {
	t := &transfer{std: std, silence: silence, warned: make(map[string]bool), text: text, setAt: std.now()}
	if isTerminal(std.err) {
		t.end = startProgress(std.err, t.line).end
		return t
	}
	ended := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		ticker := time.NewTicker(transferRepeat)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				t.report(t.line())
			case <-ended:
				return
			}
		}
	})
	t.end = func() {
		close(ended)
		writing.Wait()
	}
	return t
}

func (t *transfer) set(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text, t.setAt = text, t.std.now()
}

func (t *transfer) line() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.silence > 0 && t.std.now().Sub(t.setAt) > t.silence {
		return "waiting: the cluster does not answer"
	}
	return t.text
}

func (t *transfer) report(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	reportLine(t.std.err, line)
}

// warn writes each problem once, after a prefix. It skips "".
func (t *transfer) warn(prefix string, problems ...string) {
	for _, problem := range problems {
		if problem != "" && !t.warned[problem] && len(t.warned) < maxWarnings {
			t.warned[problem] = true
			t.report(prefix + ": " + printable(problem))
		}
	}
}

// copiedText returns the progress of a copy whose total is an estimate, or 0 if it is unknown.
func copiedText(copied, total int64) string { return "copied " + shareText(copied, total) }

// shareText returns a text like "1.0 GiB of 4.0 GiB (25 %)".
func shareText(done, total int64) string {
	if total == 0 {
		return amount.Size(done)
	}
	total = max(total, done)
	return fmt.Sprintf("%s of %s (%d %%)", amount.Size(done), amount.Size(total), 100*done/total)
}
