package storage

import "sync"

// workQueue runs queued functions on a limited number of goroutines, which end when the queue is empty.
type workQueue struct {
	limit int // maximum number of goroutines

	mu      sync.Mutex
	queue   []func()
	running int
	stopped bool
	group   sync.WaitGroup
}

// do queues a function. It returns false if the queue has stopped.
func (q *workQueue) do(fn func()) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return false
	}
	q.queue = append(q.queue, fn)
	if q.running < q.limit {
		q.running++
		q.group.Go(q.work)
	}
	return true
}

func (q *workQueue) work() {
	for {
		q.mu.Lock()
		if len(q.queue) == 0 {
			q.running--
			q.mu.Unlock()
			return
		}
		fn := q.queue[0]
		q.queue[0] = nil
		q.queue = q.queue[1:]
		q.mu.Unlock()
		fn()
	}
}

// stop refuses new functions and waits for those in the queue.
func (q *workQueue) stop() {
	q.mu.Lock()
	q.stopped = true
	q.mu.Unlock()
	q.group.Wait()
}
