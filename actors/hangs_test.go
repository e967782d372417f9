package actors

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"
)

// explainHang ends the process shortly before the time limit of "go test", if the test still runs then. It prints the name of the test,
// and the goroutines that keep virtual time from advancing. "go test" would print them among hundreds of others. The caller must not
// have virtual time yet.
func explainHang(t *testing.T) {
	deadline, limited := t.Deadline()
	if !limited {
		return
	}
	timer := time.AfterFunc(time.Until(deadline)-5*time.Second, func() {
		stacks := make([]byte, 16<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		fmt.Printf("%s--- FAIL: %s has reached the time limit; virtual time waits for the goroutines above\n", notDurablyBlocked(stacks), t.Name())
		os.Exit(1)
	})
	t.Cleanup(func() { timer.Stop() })
}

// notDurablyBlocked returns the stacks of the goroutines that have virtual time, and are not durably blocked (see testing/synctest).
func notDurablyBlocked(stacks []byte) (selected []byte) {
	for stack := range bytes.SplitAfterSeq(stacks, []byte("\n\n")) {
		state, _, _ := bytes.Cut(stack, []byte("\n"))
		if bytes.Contains(state, []byte("synctest bubble")) && !bytes.Contains(state, []byte("(durable)")) {
			selected = append(selected, stack...)
		}
	}
	return selected
}
