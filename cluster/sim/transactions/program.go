package transactions

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// program is an application with a transactional id. Usually one process runs. If there are two, the older one is a
// zombie, and the brokers must fence it.
type program struct {
	w        *World
	id       wire.TransactionalID
	consumes bool        // true if the program consumes the input topic in a group, false if it only writes
	runs     []*producer // processes that are alive, oldest first
	commits  int         // number of commits that the coordinator has confirmed
	begun    []begun     // recent events that may fence a process
}

func (w *World) newProgram(number int) *program {
	p := &program{w: w, id: programID(number), consumes: number >= w.profile.Writers}
	w.programs = append(w.programs, p)
	return p
}

func (w *World) programOf(id wire.TransactionalID) *program {
	return w.programs[slices.IndexFunc(w.programs, func(p *program) bool { return p.id == id })]
}

func programID(number int) wire.TransactionalID {
	return wire.TransactionalID(fmt.Sprintf("app%d", number))
}

// start starts another process, which fences those that run already.
func (a *program) start() {
	a.w.stats.Starts++
	p := &producer{
		w: a.w, program: a, name: fmt.Sprintf("%s run %d", a.id, a.w.stats.Starts), process: &play.Process{}, version: wire.TransactionV2,
		identity: noIdentity,
	}
	if a.w.profile.OldClients && a.w.Chance(60) {
		p.version = wire.TransactionV1
	}
	a.runs = append(a.runs, p)
	if a.consumes {
		p.member = newMember(p)
	}
	p.note("begins with transaction version %d", p.version)
	p.init(noIdentity)
}

// begun is an event that may fence processes, such as an InitProducerID request or the timeout of a transaction. The
// coordinator may need several seconds to fence them.
type begun struct {
	by *producer // the process that the event does not fence; nil if it may fence every process
	at time.Duration
}

// fence marks all processes except one as possibly fenced by the coordinator.
func (a *program) fence(except *producer) {
	a.begun = append(a.begun, begun{except, a.w.Now()})
	for _, p := range a.runs {
		p.mayBeFenced = p.mayBeFenced || p != except
	}
}

// mayFence returns whether an earlier event may still fence a process that requests its producer id and epoch now.
func (a *program) mayFence(p *producer) bool {
	a.begun = slices.DeleteFunc(a.begun, func(b begun) bool { return a.w.Now()-b.at > 2*coordinatorTimeout })
	return slices.ContainsFunc(a.begun, func(b begun) bool { return b.by != p })
}

// crash ends the newest process. Another one starts later, unless an older process still runs.
func (a *program) crash() {
	if len(a.runs) > 0 {
		a.runs[len(a.runs)-1].stop("it crashes")
	}
}

// ended replaces a process that has ended, unless another one runs.
func (a *program) ended(p *producer) {
	a.runs = slices.DeleteFunc(a.runs, func(r *producer) bool { return r == p })
	if len(a.runs) > 0 || a.w.closing {
		return
	}
	a.w.At(a.w.Between(10*time.Millisecond, 1500*time.Millisecond), nil, func() {
		if len(a.runs) == 0 && !a.w.closing {
			a.start()
		}
	})
}
