package bucket

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// faults has the present faults of a Server. Several faults can be on at the same time.
type faults struct {
	delay   atomic.Int64 // in nanoseconds
	failing atomic.Int64 // share of the requests, in percent
	hanging sync.RWMutex // locked while requests hang
}

var errInjected = errors.New("injected failure")

// Delay makes each request wait for a time, until the caller ends the fault.
func (s *Server) Delay(d time.Duration) (end func()) {
	s.faults.delay.Add(int64(d))
	return func() { s.faults.delay.Add(-int64(d)) }
}

// Fail answers a share of the requests with an error. Half of these puts and deletions still take effect.
func (s *Server) Fail(percent int64) (end func()) {
	s.faults.failing.Add(percent)
	return func() { s.faults.failing.Add(-percent) }
}

// Hang holds all requests back. They take effect when the fault ends.
func (s *Server) Hang() (end func()) {
	s.faults.hanging.Lock()
	return s.faults.hanging.Unlock
}

// disturb waits as long as the faults demand, and returns an error if the request must fail.
func (s *Server) disturb() error {
	f := &s.faults
	delay, fails := time.Duration(f.delay.Load()), rand.Int64N(100) < f.failing.Load()
	hangs := !f.hanging.TryRLock()
	if hangs || fails || delay > 0 {
		s.Disturbed.Add(1)
	}
	if hangs {
		f.hanging.RLock()
	}
	f.hanging.RUnlock()
	time.Sleep(delay)
	if fails {
		return errInjected
	}
	return nil
}

// change carries out a put or a deletion under the present faults.
func (s *Server) change(effect func() error) error {
	err := s.disturb()
	if err != nil && rand.IntN(2) == 0 {
		return err
	}
	return errors.Join(err, effect())
}
