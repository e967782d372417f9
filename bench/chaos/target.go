package chaos

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Action is what a Target can do to the process of a broker. The names are part of the protocol of external commands (external.go).
type Action string

// Actions.
const (
	ActKill  Action = "kill"  // SIGKILL
	ActTerm  Action = "term"  // SIGTERM, and wait until the broker has ended
	ActStart Action = "start" // start a broker that was ended by ActKill or ActTerm
	ActStop  Action = "stop"  // SIGSTOP
	ActCont  Action = "cont"  // SIGCONT
)

// errUnsupported is the error of an action that a target cannot carry out. The run then goes on without the fault.
var errUnsupported = errors.New("the cluster does not support this fault")

// Target is a cluster whose processes can be hit by faults. Its brokers are numbered from 0, in the order of testbed.Cluster.Members. Several
// goroutines may act on different brokers at the same time.
type Target interface {
	// Act returns when the action has taken effect; after ActStart, the broker serves clients.
	Act(ctx context.Context, broker int, action Action) error
	// Down reports whether a broker has ended, is suspended by ActStop, or does not answer.
	Down(ctx context.Context, broker int) bool
}

// processes is a Target whose brokers are child processes.
type processes struct{ cluster *testbed.Cluster }

// Act implements Target.
func (p processes) Act(ctx context.Context, broker int, action Action) error {
	m := p.cluster.Members[broker]
	switch action {
	case ActKill:
		m.Process().Kill()
		return nil
	case ActTerm:
		return m.Process().Stop()
	case ActStart:
		return m.Start(ctx)
	case ActStop:
		return m.Process().Pause()
	case ActCont:
		return m.Process().Resume()
	}
	return fmt.Errorf("%s: %w", action, errUnsupported)
}

// Down implements Target.
func (p processes) Down(_ context.Context, broker int) bool {
	m := p.cluster.Members[broker]
	return !m.Alive() || m.Process().Paused()
}
