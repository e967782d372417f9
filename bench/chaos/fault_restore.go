package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// restoreDisk lets the disk of a broker go back in time. It copies the broker's directory, lets the broker confirm more records
// and metadata, ends the broker, and starts it on the copy.
func restoreDisk(ctx context.Context, s *strike) (err error) {
	age, end := s.between(time.Second, 4*time.Second), []Action{ActKill, ActTerm}[s.random.IntN(2)]
	before, after, copied := ActTerm, ActStart, "of the stopped broker"
	if s.random.IntN(2) == 0 && runtime.GOOS == "linux" {
		before, after, copied = ActStop, ActCont, "of the running broker"
	}
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s: %s, and a start on a copy %s", s.name(broker), end, copied)
	m := s.cluster.Members[broker]
	older := m.Data() + ".older"
	defer func() { err = errors.Join(err, os.RemoveAll(older)) }()

	if err := s.act(ctx, broker, before); err != nil {
		return err
	}
	taken := time.Now()
	if err := errors.Join(os.CopyFS(older, os.DirFS(m.Data())), s.act(context.WithoutCancel(ctx), broker, after)); err != nil {
		return fmt.Errorf("copy the directory: %w", err)
	}
	if err := testbed.Sleep(ctx, age); err != nil {
		return err
	}
	// The copying, or the aim of this fault, may have left a replica behind.
	if s.redundant {
		if err := s.awaitIntact(ctx, intactWithin); err != nil {
			return err
		}
	}
	if err := s.act(ctx, broker, end); err != nil {
		return err
	}
	s.describe(", which is %s old", time.Since(taken).Round(10*time.Millisecond))
	if err := m.Wipe(); err != nil {
		return err
	}
	if err := os.Rename(older, m.Data()); err != nil {
		return err
	}
	s.Seen = true
	return s.act(ctx, broker, ActStart)
}
