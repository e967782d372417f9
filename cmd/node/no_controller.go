package node

import (
	"context"
	"slices"
	"time"
)

// A starting broker that no controller has registered logs a warning after the first time, and then at the interval.
const (
	firstWaitWarning    = 10 * time.Second
	waitWarningInterval = 5 * time.Minute
)

// warnWhileWaiting logs that the broker waits for a controller, until the returned function is called. Without a controller,
// no command can ask the broker for its state. A broker that is alone waits for no other one, and logs nothing.
func (n *Node) warnWhileWaiting(ctx context.Context, alone bool) (end func()) {
	if alone {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		timer := time.NewTimer(firstWaitWarning)
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			n.log.Warn("waiting for a controller; the client ports stay closed: start the other voters; "+
				"if they have new addresses, give these with --join",
				"addresses", slices.Compact(slices.Sorted(slices.Values(n.knownAddresses()))))
			timer.Reset(waitWarningInterval)
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}
