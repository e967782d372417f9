package system

import (
	"runtime"
	"sync/atomic"
	"testing"
)

func TestWorkersCanStartWhileShutdownWaits(t *testing.T) {
	for range 20_000 {
		var (
			s     System
			ended atomic.Bool
		)
		s.Go(func() {
			runtime.Gosched()
			ended.Store(true)
		})
		go s.Go(func() {})
		s.work.Wait()
		if !ended.Load() {
			t.Fatal("Wait returned while an earlier goroutine was running, want it to wait")
		}
	}
}
