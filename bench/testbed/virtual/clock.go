package virtual

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// clockCheckInterval is the real time between two checks of the virtual clock.
const clockCheckInterval = 3 * time.Second

// clockWatch ends the program if virtual time cannot advance any more. It goes by the states of the goroutines, so a busy machine
// causes no alarm.
type clockWatch struct {
	seconds atomic.Int64 // of virtual time
	end     context.CancelFunc
}

// watchClock starts a clockWatch. It must be called in real time.
func watchClock(t *testing.T, log *Log) *clockWatch {
	ctx, cancel := context.WithCancel(t.Context())
	w := &clockWatch{end: cancel}
	go func() {
		var before int64
		var suspects string
		for sleep(ctx, clockCheckInterval) {
			if now := w.seconds.Load(); now != before {
				before, suspects = now, ""
				continue
			}
			stacks := make([]byte, 64<<20)
			found := clockStoppers(string(stacks[:runtime.Stack(stacks, true)]))
			if found != "" && found == suspects {
				panic(fmt.Sprintf("%s: virtual time stands still; %s. These goroutines wait for a mutex or a disk:\n\n%s", t.Name(), log.save(), found))
			}
			suspects = found
		}
	}()
	return w
}

// countSeconds runs in virtual time.
func (w *clockWatch) countSeconds(ctx context.Context) {
	for sleep(ctx, time.Second) {
		w.seconds.Add(1)
	}
}

// clockStoppers returns the stacks of the goroutines that keep virtual time from advancing, and then of those that wait for a
// disk, since one of these probably holds the mutex. It returns "" while any goroutine in virtual time still works.
func clockStoppers(stacks string) string {
	var stoppers, atDisk []string
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		state, _, _ := strings.Cut(stack, "\n")
		switch {
		case !strings.Contains(state, "synctest bubble"):
		case strings.Contains(state, "[runn"), strings.Contains(state, "[syscall"):
			return ""
		case !strings.Contains(state, "(durable)"):
			stoppers = append(stoppers, stack)
		case strings.Contains(stack, "/faultfs."):
			atDisk = append(atDisk, stack)
		}
	}
	if len(stoppers) == 0 {
		return ""
	}
	return strings.Join(append(stoppers, atDisk...), "\n\n")
}

// sleep waits for a time, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
