package storage

// diskLock is a lock that may be held during disk I/O. It is not a sync.Mutex, because testing/synctest stops virtual time while a
// goroutine waits for a mutex. A test with a slow disk would then never end. The zero value blocks forever: use newDiskLock.
type diskLock chan struct{}

func newDiskLock() diskLock { return make(diskLock, 1) }

// Lock implements sync.Locker.
func (l diskLock) Lock() { l <- struct{}{} }

// Unlock implements sync.Locker.
func (l diskLock) Unlock() { <-l }
