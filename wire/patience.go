package wire

import (
	"context"
	"time"
)

// WithPatience is like context.WithTimeout, but each call of NoteProgress begins the time anew. It is for work that grows with the data,
// such as many requests in a row: slow work finishes, and work that is stuck ends with context.DeadlineExceeded.
func WithPatience(parent context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
	life, end := context.WithCancelCause(parent)
	c := &patientContext{Context: parent, life: life, patience: patience}
	c.timer = time.AfterFunc(patience, func() { end(context.DeadlineExceeded) })
	return c, func() {
		c.timer.Stop()
		end(nil)
	}
}

// NoteProgress renews the patience of all contexts of WithPatience that ctx derives from. The caller has finished a piece of finite work.
// A repeated attempt, or a poll, is no progress.
func NoteProgress(ctx context.Context) {
	c, patient := ctx.Value(patienceKey{}).(*patientContext)
	if patient && ctx.Err() == nil {
		c.timer.Reset(c.patience)
		NoteProgress(c.Context)
	}
}

type patienceKey struct{}

// patientContext takes its values from the parent, not from life. Otherwise derived contexts would end with the error of life, which is
// always context.Canceled.
type patientContext struct {
	context.Context // the parent

	life     context.Context
	patience time.Duration
	timer    *time.Timer
}

func (c *patientContext) Done() <-chan struct{} { return c.life.Done() }

func (c *patientContext) Err() error {
	if context.Cause(c.life) == context.DeadlineExceeded { //nolint:errorlint // callers compare the result with this very value
		return context.DeadlineExceeded
	}
	return c.life.Err()
}

func (c *patientContext) Value(key any) any {
	if key == (patienceKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// TakesLong reports whether the work for a request grows with a store of backups, or with the source of a mirror. The broker then limits
// only the time without progress, and the client waits as long as the broker answers pings.
func (k Kind) TakesLong() bool {
	switch k {
	case KindListBackups, KindVerifyBackup, KindDeleteBackup, KindRestoreBackup, KindDescribeMirrors, KindCreateMirror:
		return true
	default:
		return false
	}
}
