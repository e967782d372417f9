package embedded

import (
	"context"
	"log/slog"
)

// untilKilled is the log of a broker from one start to the next. A killed process writes nothing, but the goroutines of a killed
// broker would still report that their disk and their connections have failed.
type untilKilled struct {
	slog.Handler
	network *network
}

// Enabled implements slog.Handler.
func (h untilKilled) Enabled(ctx context.Context, level slog.Level) bool {
	return h.Handler.Enabled(ctx, level) && !h.network.isDead()
}

// WithAttrs implements slog.Handler.
func (h untilKilled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return untilKilled{h.Handler.WithAttrs(attrs), h.network}
}

// WithGroup implements slog.Handler.
func (h untilKilled) WithGroup(name string) slog.Handler {
	return untilKilled{h.Handler.WithGroup(name), h.network}
}
