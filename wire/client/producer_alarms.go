package client

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// alarms calls producerPartition.alarm() at the times that the partitions have set. At such a time, a batch has
// lingered long enough, a pause has ended, or a batch expires. One goroutine and one timer serve all partitions of a
// producer.
type alarms struct {
	mu   sync.Mutex
	heap alarmHeap
	wake chan struct{}
}

type alarm struct {
	at        time.Time
	partition *producerPartition
}

func (a *alarms) init() { a.wake = make(chan struct{}, 1) }

func (a *alarms) set(at time.Time, p *producerPartition) {
	a.mu.Lock()
	heap.Push(&a.heap, alarm{at, p})
	first := a.heap[0].at.Equal(at)
	a.mu.Unlock()
	if first {
		signal(a.wake)
	}
}

func (a *alarms) run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		var due []*producerPartition
		a.mu.Lock()
		at := now()
		for len(a.heap) > 0 && !a.heap[0].at.After(at) {
			due = append(due, heap.Pop(&a.heap).(alarm).partition)
		}
		next := time.Hour
		if len(a.heap) > 0 {
			next = a.heap[0].at.Sub(at)
		}
		a.mu.Unlock()
		for _, p := range due {
			p.alarm(at)
		}
		if len(due) > 0 {
			continue // these calls may have set alarms that are already due
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		case <-timer.C:
		}
	}
}

type alarmHeap []alarm

func (h alarmHeap) Len() int           { return len(h) }
func (h alarmHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h alarmHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *alarmHeap) Push(x any)        { *h = append(*h, x.(alarm)) }
func (h *alarmHeap) Pop() any {
	old := *h
	last := old[len(old)-1]
	old[len(old)-1] = alarm{}
	*h = old[:len(old)-1]
	return last
}
