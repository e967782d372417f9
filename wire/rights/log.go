package rights

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Log is the audit log of a broker. It has each refused operation and each change that an administrator makes. With an authorizer, it
// also says which principal reads or writes which topic. Each such use is logged only once per minute. A goroutine writes the lines, so
// that a slow disk delays no request.
type Log struct {
	out     *slog.Logger
	lines   chan line
	skipped atomic.Int64 // lines that did not fit into the channel

	used Used // topics that the clients of all connections have used
}

// line is one line of the audit log: an operation that a client wanted to carry out.
type line struct {
	allowed   bool
	caller    wire.Caller
	action    *Action
	operation wire.Operation
	resource  wire.Resource
	access    wire.Access // nil without an authorizer
	arguments string
}

// maxLines is the largest number of lines that wait for the goroutine.
const maxLines = 4096

// NewLog returns a log. Its method Run writes the lines.
func NewLog(out *slog.Logger) *Log { return &Log{out: out, lines: make(chan line, maxLines)} }

// Run writes lines until ctx ends. Then it writes the lines that are still waiting.
func (l *Log) Run(ctx context.Context) {
	for {
		select {
		case one := <-l.lines:
			l.write(&one)
			continue
		case <-ctx.Done():
		}
		for range len(l.lines) {
			one := <-l.lines
			l.write(&one)
		}
		return
	}
}

func (l *Log) write(one *line) {
	if n := l.skipped.Swap(0); n > 0 {
		l.out.Warn("audit log is too slow, lines are missing", "missing", n)
	}
	out := l.out.With("principal", string(one.caller.Principal), "operation", one.operation.String(), "host", one.caller.Host,
		"listener", one.caller.Listener, "resource", one.resource.String(), "api", one.action.Name, "rule", one.rule().String())
	if one.arguments != "" {
		out = out.With("arguments", one.arguments)
	}
	if one.allowed {
		out.Info("access allowed")
	} else {
		out.Info("access refused")
	}
}

// rule returns why the operation was allowed or refused.
func (one *line) rule() wire.Explanation {
	if one.access == nil {
		return wire.Explanation{Allowed: one.allowed, Reason: wire.ByNoAuthorizer}
	}
	rule := one.access.Explain(&one.caller, one.operation, one.resource)
	if one.allowed && !rule.Allowed {
		return one.access.Explain(&one.caller, one.action.Instead, wire.ClusterResource)
	}
	return rule
}

func (l *Log) add(c *Client, access wire.Access, r wire.Resource, allowed bool) {
	select {
	case l.lines <- line{allowed, *c.Caller, c.Action, c.Action.on(r.Type), r, access, c.Arguments}:
	default:
		l.skipped.Add(1)
	}
}

func (l *Log) refused(c *Client, access wire.Access, r wire.Resource) {
	if l != nil {
		l.add(c, access, r, false)
	}
}

func (l *Log) allowed(c *Client, access wire.Access, r wire.Resource) {
	if l == nil || c.Action.Logged == eachUse && !l.isNew(c, r) {
		return
	}
	l.add(c, access, r, true)
}

// isNew reports whether this use of a topic is the first one of the principal in the present minute.
func (l *Log) isNew(c *Client, r wire.Resource) bool {
	key := use{c.Caller.Principal, c.Action, r}
	if c.Used != nil && !c.Used.add(key, c.Now, maxConnectionUses) {
		return false
	}
	return l.used.add(key, c.Now, maxUses)
}

// Used has the topics that clients have used in the present minute. A Log has one Used for all connections. Each connection
// also has its own, so that connections seldom wait for each other.
type Used struct {
	mu     sync.Mutex
	minute int64
	uses   map[use]struct{}
}

type use struct {
	principal wire.Principal
	action    *Action
	resource  wire.Resource
}

// Limits for the memory of the audit log, and of each connection.
const (
	maxUses           = 50_000
	maxConnectionUses = 256
)

// add reports whether this is the first such use in the present minute. It stores only a limited number of uses. When there is no
// room, it removes all stored uses. So it may return true twice for the same use in one minute.
func (u *Used) add(key use, now time.Time, limit int) bool {
	minute := now.Unix() / 60
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.uses[key]; known && minute == u.minute {
		return false
	}
	if u.uses == nil || minute != u.minute || len(u.uses) >= limit {
		u.uses, u.minute = make(map[use]struct{}), minute
	}
	u.uses[key] = struct{}{}
	return true
}
