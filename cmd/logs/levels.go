// Package logs writes the log of a broker, as text or JSON. Each module has a log level, which can change while the
// broker runs.
//
// A module is a Go package of Troupe that logs, such as storage or replica. The handler finds the module of a line by
// the function that logs the line.
package logs

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Modules are the modules whose levels can be set, sorted.
var Modules = []string{
	"actors", "certs", "console", "controller", "coordinator", "gossip", "group", "kafka", "mirror", "native", "node", "observer", "peer",
	"registry", "replica", "rights", "sasl", "storage", "system", "throttle", "tier", "transaction", "web",
}

// Levels are the log levels of a broker. They can change while other goroutines log.
type Levels struct {
	mu     sync.Mutex
	root   slog.LevelVar                         // for modules without a level of their own
	lowest slog.LevelVar                         // lowest level of any module
	own    atomic.Pointer[map[string]slog.Level] // levels that SetOwn has set; each change replaces the map
}

// NewLevels returns levels with the same level for all modules.
func NewLevels(level slog.Level) *Levels {
	l := new(Levels)
	l.own.Store(&map[string]slog.Level{})
	l.SetRoot(level)
	return l
}

// Root returns the level of all modules without a level of their own.
func (l *Levels) Root() slog.Level { return l.root.Level() }

// SetRoot changes the level of all modules without a level of their own.
func (l *Levels) SetRoot(level slog.Level) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.root.Set(level)
	l.setLowest()
}

// Modules returns the modules whose levels can be set, sorted.
func (*Levels) Modules() []string { return Modules }

// Own returns the level that was set for a module, or false if there is none.
func (l *Levels) Own(module string) (slog.Level, bool) {
	level, found := (*l.own.Load())[module]
	return level, found
}

// SetOwn changes the level of a module. If level is nil, the module uses the level from Root again.
func (l *Levels) SetOwn(module string, level *slog.Level) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := maps.Clone(*l.own.Load())
	if delete(next, module); level != nil {
		next[module] = *level
	}
	l.own.Store(&next)
	l.setLowest()
}

func (l *Levels) setLowest() {
	l.lowest.Set(slices.Min(append(slices.Collect(maps.Values(*l.own.Load())), l.root.Level())))
}

// allows reports whether a module logs lines of a level.
func (l *Levels) allows(module string, level slog.Level) bool {
	if own, found := l.Own(module); found {
		return level >= own
	}
	return level >= l.root.Level()
}

// New returns a logger that writes lines in a format, which is text or json. Each line ends with the module that has logged it.
func New(w io.Writer, format string, levels *Levels) (*slog.Logger, error) {
	options := slog.HandlerOptions{Level: &levels.lowest}
	switch format {
	case "text":
		return slog.New(&handler{slog.NewTextHandler(w, &options), levels}), nil
	case "json":
		return slog.New(&handler{slog.NewJSONHandler(w, &options), levels}), nil
	}
	return nil, fmt.Errorf("%q is not a format: write text or json", format)
}

type handler struct {
	slog.Handler

	levels *Levels
}

func (h *handler) Handle(ctx context.Context, line slog.Record) error {
	module := moduleOf(line.PC)
	if !h.levels.allows(module, line.Level) {
		return nil
	}
	if module != "" {
		line.AddAttrs(slog.String("module", module))
	}
	return h.Handler.Handle(ctx, line)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.levels}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.levels}
}

// modulesByPC maps the program counter of each logging call to its module. The map stays small, since the program has a fixed number of
// logging calls.
var modulesByPC sync.Map

// moduleOf returns the module of the function at a program counter, or "" if the function is in no module.
func moduleOf(pc uintptr) string {
	if module, found := modulesByPC.Load(pc); found {
		return module.(string)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	module := moduleOfFunction(frame.Function)
	modulesByPC.Store(pc, module)
	return module
}

// moduleOfFunction returns the module of a function. It needs the function's full name, such as example.com/troupe/storage.(*Dir).scan.
func moduleOfFunction(name string) string {
	name, _, _ = strings.Cut(name[strings.LastIndexByte(name, '/')+1:], ".")
	if !slices.Contains(Modules, name) {
		return ""
	}
	return name
}
