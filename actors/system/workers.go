package system

import "sync"

// workers counts the goroutines that Shutdown waits for. Timers and clients can start such a goroutine while Shutdown waits.
// A sync.WaitGroup does not allow that, and may panic.
type workers struct {
	mu      sync.Mutex
	running int
	idle    chan struct{} // closed when no goroutine runs any more; nil unless Wait waits
}

// Go runs f on a goroutine of its own.
func (w *workers) Go(f func()) {
	w.add(1)
	go func() {
		defer w.add(-1)
		f()
	}()
}

func (w *workers) add(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running += n; w.running == 0 && w.idle != nil {
		close(w.idle)
		w.idle = nil
	}
}

// Wait returns as soon as no goroutine runs.
func (w *workers) Wait() {
	w.mu.Lock()
	if w.running == 0 {
		w.mu.Unlock()
		return
	}
	if w.idle == nil {
		w.idle = make(chan struct{})
	}
	idle := w.idle
	w.mu.Unlock()
	<-idle
}
