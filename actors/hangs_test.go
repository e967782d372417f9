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
// and the goroutines that may keep virtual time from advancing. "go test" would print these goroutines among hundreds of others. Call
// explainHang before synctest.Test.
func explainHang(t *testing.T) {
	const margin = 5 * time.Second
	deadline, limited := t.Deadline()
	if !limited || time.Until(deadline) <= margin {
		return
	}
	timer := time.AfterFunc(time.Until(deadline)-margin, func() {
		stacks := make([]byte, 16<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		fmt.Printf("%s--- FAIL: %s has reached the time limit. If virtual time has stopped, it waits for the goroutines above.\n",
			notDurablyBlocked(stacks), t.Name())
		os.Exit(1)
	})
	t.Cleanup(func() { timer.Stop() })
}

// notDurablyBlocked returns the stacks of the goroutines in a synctest bubble that are not durably blocked.
func notDurablyBlocked(stacks []byte) (selected []byte) {
	for stack := range bytes.SplitAfterSeq(stacks, []byte("\n\n")) {
		state, _, _ := bytes.Cut(stack, []byte("\n"))
		if bytes.Contains(state, []byte("synctest bubble")) && !bytes.Contains(state, []byte("(durable)")) {
			selected = append(selected, stack...)
		}
	}
	return selected
}
