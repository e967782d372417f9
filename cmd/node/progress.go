package node

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// progressInterval is the time between two looks at the progress of some work.
const progressInterval = time.Second

var errNoProgress = errors.New("no progress")

// whileProgressing returns a context for work that grows with the number of partitions, so that no deadline fits it. The context
// ends with the cause errNoProgress once done has not returned a new maximum for the time patience. After each new maximum,
// whileProgressing calls progressed.
//
// The time is counted in ticks, so a pause of the whole process does not use up the patience.
func whileProgressing(ctx context.Context, patience time.Duration, done func() int64, progressed func()) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	most := done()
	go func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		for idle := time.Duration(0); idle < patience; {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				idle += progressInterval
			}
			if now := done(); now > most {
				most, idle = now, 0
				progressed()
			}
		}
		cancel(fmt.Errorf("%w for %v", errNoProgress, patience))
	}()
	return ctx, func() { cancel(nil) }
}
