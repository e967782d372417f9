package objects

import "context"

type paceKey struct{}

// WithPace returns a context with which a put into a directory calls pace before it writes a piece. A bucket never calls pace.
func WithPace(ctx context.Context, pace func(bytes int)) context.Context {
	return context.WithValue(ctx, paceKey{}, pace)
}

// IsDirectory reports whether a URL names a directory.
func IsDirectory(url string) bool {
	place, err := parse(url)
	return err == nil && place.Scheme == "file"
}

// awaitPace calls the function of WithPace, if there is one. Its pause is no stall of the store.
func awaitPace(ctx context.Context, bytes int) {
	pace, ok := ctx.Value(paceKey{}).(func(int))
	if !ok {
		return
	}
	if dog, ok := ctx.Value(watchdogKey{}).(*watchdog); ok {
		if timer := dog.timer.Load(); timer != nil {
			timer.Stop()
		}
	}
	pace(bytes)
	noteProgress(ctx)
}
