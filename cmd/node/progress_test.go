package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkIsCancelledOnlyAfterItsLastProgress(t *testing.T) {
	const patience = 5 * time.Second
	for name, c := range map[string]struct {
		done func(second int64) int64
		last time.Duration
	}{
		"no progress":    {func(int64) int64 { return 7 }, 0},
		"slow progress":  {func(second int64) int64 { return min(second, 600) / 4 }, 10 * time.Minute},
		"back and forth": {func(second int64) int64 { return second % 3 }, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			done := func() int64 { return c.done(int64(time.Since(began) / time.Second)) }
			ctx, cancel := whileProgressing(t.Context(), patience, done, func() {})
			defer cancel()
			<-ctx.Done()
			if took, cause := time.Since(began), context.Cause(ctx); took != c.last+patience || !errors.Is(cause, errNoProgress) {
				t.Errorf("%s: context ended after %v with %q, want %v and %q", name, took, cause, c.last+patience, errNoProgress)
			}
		})
	}
}
