package testbed

import (
	"context"
	"time"
)

// Sleep waits for a time. If ctx ends earlier, Sleep returns the error of ctx at once.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withinStep is how often Within checks whether this process was suspended.
const withinStep = 100 * time.Millisecond

// Within returns a context that ends after a time limit. Time in which this process was suspended does not count. For example, if the
// whole virtual machine was suspended, the brokers were suspended, too. A test must not fail because they did nothing in that time.
func Within(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		for left := limit; left > 0; {
			step, begun := min(left, withinStep), time.Now()
			timer := time.NewTimer(step)
			select {
			case <-timer.C:
			case <-ctx.Done():
				timer.Stop()
				return
			}
			left -= ran(step, time.Since(begun))
		}
		cancel(context.DeadlineExceeded)
	}()
	return limited{ctx}, func() { cancel(context.Canceled) }
}

// ran returns how long this process has run while it waited for a timer. A wait of more than 2*timer means that the
// process was suspended.
func ran(timer, waited time.Duration) time.Duration { return min(waited, 2*timer) }

// limited is a context whose Err returns the cause of its end. So Err returns DeadlineExceeded after the time
// limit, like that of a context with a deadline.
type limited struct{ context.Context }

// Err implements context.Context.
func (l limited) Err() error {
	if l.Context.Err() == nil {
		return nil
	}
	return context.Cause(l.Context)
}
