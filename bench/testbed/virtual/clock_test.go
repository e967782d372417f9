package virtual

import (
	"strings"
	"testing"
)

func TestClockStandsStillOnlyIfMutexIsAwaitedAndNothingRuns(t *testing.T) {
	const (
		outside  = "goroutine 1 [running]:\nmain.main()"
		sleeping = "goroutine 2 [sleep (durable), synctest bubble 1]:\ntime.Sleep()"
		atDisk   = "goroutine 3 [chan receive (durable), synctest bubble 1]:\nstorage/faultfs.(*FS).call()"
		locking  = "goroutine 4 [sync.Mutex.Lock, synctest bubble 1]:\nsync.(*Mutex).Lock()"
		working  = "goroutine 5 [runnable, synctest bubble 1]:\nmain.work()"
	)
	for _, c := range []struct{ stacks, want []string }{
		{[]string{outside, sleeping, atDisk}, nil},
		{[]string{outside, sleeping, atDisk, locking}, []string{locking, atDisk}},
		{[]string{atDisk, locking, working}, nil},
	} {
		if got, want := clockStoppers(strings.Join(c.stacks, "\n\n")), strings.Join(c.want, "\n\n"); got != want {
			t.Errorf("goroutines that stop the clock among %q = %q, want %q", c.stacks, got, want)
		}
	}
}
