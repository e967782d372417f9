package wire

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPatienceEndsOnlyAfterTimeWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancel := WithPatience(t.Context(), 3*time.Second)
		defer cancel()
		inner, cancel := WithPatience(outer, 2*time.Second)
		defer cancel()
		derived, cancel := context.WithCancel(inner)
		defer cancel()
		for range 10 {
			time.Sleep(time.Second)
			NoteProgress(derived)
		}
		last := time.Now()
		for i, ctx := range []context.Context{derived, outer} {
			<-ctx.Done()
			NoteProgress(derived) // too late to count
			idle := time.Since(last)
			want := time.Duration(2+i) * time.Second
			if idle != want || !errors.Is(ctx.Err(), context.DeadlineExceeded) || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				t.Errorf("context %d ended %v after the last progress with %v, want %v and an exceeded deadline", i, idle, ctx.Err(), want)
			}
		}
	})
}

func TestPatienceEndsWithItsParent(t *testing.T) {
	parent, end := context.WithCancelCause(t.Context())
	ctx, cancel := WithPatience(parent, time.Hour)
	defer cancel()
	end(RequestTimedOut)
	<-ctx.Done()
	if !errors.Is(ctx.Err(), context.Canceled) || !errors.Is(context.Cause(ctx), RequestTimedOut) {
		t.Errorf("context ended with %v because of %v, want the error and the cause of its parent", ctx.Err(), context.Cause(ctx))
	}
}
