package storage

import (
	"sync"
	"sync/atomic"
)

// tailWriter writes the tails of a directory that nothing else has written within tailInterval, and retries the stuck ones. It is not
// the keeper's goroutine, whose ticks wait for fsyncs.
type tailWriter struct {
	dir   *Dir
	wake  chan struct{}
	stuck atomic.Int32 // number of stuck tails

	mu    sync.Mutex
	tails []*tail // for the next round
}

func newTailWriter(d *Dir) *tailWriter { return &tailWriter{dir: d, wake: make(chan struct{}, 1)} }

// list adds a tail to the next round.
func (w *tailWriter) list(t *tail) {
	if t.listed.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tails = append(w.tails, t)
	if len(w.tails) == 1 {
		notify(w.wake)
	}
}

// run is the tailWriter's goroutine. It sets no timer while the directory has no tails.
func (w *tailWriter) run() {
	for {
		select {
		case <-w.dir.stopping:
			return
		case <-w.wake:
		}
		if w.dir.sleep(tailInterval) {
			w.round()
		}
	}
}

func (w *tailWriter) round() {
	w.mu.Lock()
	tails := w.tails
	w.tails = nil
	w.mu.Unlock()
	for _, t := range tails {
		t.listed.Store(false) // first, so that a tail that begins after the write is listed again
		if isTemporary(t.write()) {
			w.list(t)
		}
	}
}
