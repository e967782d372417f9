package wire

import (
	"context"
	"math"
	"sync"

	"golang.org/x/sync/semaphore"
)

// DiskLock is a lock that may be held during disk I/O. It works like a sync.RWMutex, and serves goroutines in the order of their
// arrival. It is no mutex, because testing/synctest stops virtual time while a goroutine waits for one. A test with a slow disk would
// then never end. The zero value is unlocked.
type DiskLock struct {
	create sync.Once
	shares *semaphore.Weighted // a reader takes one share, and a writer all
}

const allShares = math.MaxInt64

// Lock takes the exclusive lock.
func (l *DiskLock) Lock() { l.acquire(allShares) }

// Unlock releases the exclusive lock.
func (l *DiskLock) Unlock() { l.shares.Release(allShares) }

// RLock takes a shared lock.
func (l *DiskLock) RLock() { l.acquire(1) }

// RUnlock releases a shared lock.
func (l *DiskLock) RUnlock() { l.shares.Release(1) }

func (l *DiskLock) acquire(shares int64) {
	l.create.Do(func() { l.shares = semaphore.NewWeighted(allShares) })
	_ = l.shares.Acquire(context.Background(), shares) // fails only if the context ends
}
