package chaos

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Plan determines the faults of a run, their order and their aims. An Aim says which broker a fault hits, and when. The
// plan depends only on the seed, the kinds of faults and the aims, so the same values always give the same plan, whatever
// the cluster does.
//
// The plan never asks for more than a cluster can survive by design:
//
//   - At most one fault of a round lets a broker lose data (Kind.loses). The run injects it only while the cluster survives the loss of any
//     broker (Kind.intact).
//   - A broker may not notice that it has lost data (Kind.silent, see tearTail). After such a fault, the next round waits until the cluster
//     has recovered, but at most for the time healWithin.
//   - A fault that hits all brokers is combined only with faults that hit no broker, such as an actor's panic (Kind.hits).
//   - The same holds for a fault that needs the other brokers (Kind.single). The next round then waits, as after a silent fault.
type Plan struct {
	random *rand.Rand
	kinds  []*Kind
	aims   []string
	every  time.Duration
	deck   []*Kind // shuffled kinds for the next strikes; refilled with all kinds when it is empty
	rounds int
}

// Round is a group of faults that begin at almost the same time.
type Round struct {
	Number  int
	Strikes []Strike
	At      time.Duration // planned start, counted from the start of the load; 0: after the Pause of the previous round
	// Patience limits the wait for the recovery of the cluster. In one of three rounds, the limit is so short that the next
	// round hits a cluster that is still recovering.
	Patience time.Duration
	Pause    time.Duration // time between the recovery and the next round
}

// Strike is a planned fault.
type Strike struct {
	Kind  *Kind
	Aim   string        // name of an Aim, or "" for a random victim
	After time.Duration // time since the start of the round
	Seed  uint64        // seed of the fault's own choices, such as its duration
}

// healWithin limits the time that the cluster gets to recover between two rounds. After that time, the next round follows even if the
// cluster has not recovered.
const healWithin = 10 * time.Second

// NewPlan returns a plan. It needs at least one kind of fault.
func NewPlan(seed uint64, kinds []*Kind, aims []string) *Plan {
	return &Plan{random: rand.New(rand.NewPCG(seed, 0)), kinds: kinds, aims: aims}
}

// Steady makes each round begin at a multiple of the given interval. If the cluster is still recovering at that time, the round
// begins at a later multiple. Each round has a single fault, and the kinds and the aims come in turn, not at random.
func (p *Plan) Steady(every time.Duration) { p.every = every }

// nextSlot returns the planned time of a round. If this time is in the past, nextSlot first adds the interval as often
// as necessary.
func nextSlot(at, now, every time.Duration) time.Duration {
	if now <= at {
		return at
	}
	return at + (now-at+every-1)/every*every
}

// Next returns the next round.
func (p *Plan) Next() Round {
	p.rounds++
	if p.every > 0 {
		strike := Strike{Kind: p.kinds[(p.rounds-1)%len(p.kinds)], Seed: p.random.Uint64()}
		if len(p.aims) > 0 && strike.Kind.hits == oneBroker {
			strike.Aim = p.aims[(p.rounds-1)%len(p.aims)]
		}
		return Round{Number: p.rounds, At: time.Duration(p.rounds) * p.every, Patience: math.MaxInt64, Strikes: []Strike{strike}}
	}
	r := Round{Number: p.rounds, Patience: healWithin}
	size := 1
	for size < 3 && p.random.IntN(3) == 0 {
		size++
	}
	for len(r.Strikes) < size {
		kind := p.deal(r.Strikes)
		if kind == nil {
			break
		}
		s := Strike{Kind: kind, Seed: p.random.Uint64(), After: between(p.random, 0, time.Second)}
		if len(r.Strikes) == 0 {
			s.After = 0
		}
		if len(p.aims) > 0 && kind.hits == oneBroker {
			s.Aim = p.aims[p.random.IntN(len(p.aims))]
		}
		r.Strikes = append(r.Strikes, s)
	}
	if p.random.IntN(3) == 0 {
		r.Patience = between(p.random, 0, time.Second)
	}
	needsOthers := slices.ContainsFunc(r.Strikes, func(s Strike) bool { return s.Kind.single })
	if needsOthers || len(r.Strikes) == 1 && r.Strikes[0].Kind.silent {
		r.Patience = healWithin
	}
	r.Pause = between(p.random, 200*time.Millisecond, time.Second)
	return r
}

// Drop removes a kind of fault that the cluster turned out not to support. It returns false if no kind is left.
func (p *Plan) Drop(kind *Kind) bool {
	same := func(k *Kind) bool { return k == kind }
	p.kinds, p.deck = slices.DeleteFunc(slices.Clone(p.kinds), same), slices.DeleteFunc(p.deck, same)
	return len(p.kinds) > 0
}

// deal takes from Plan.deck the first kind that can be combined with the given faults. It returns nil if there is none.
func (p *Plan) deal(with []Strike) *Kind {
	if len(p.deck) == 0 {
		p.deck = slices.Clone(p.kinds)
		p.random.Shuffle(len(p.deck), func(i, j int) { p.deck[i], p.deck[j] = p.deck[j], p.deck[i] })
	}
	at := slices.IndexFunc(p.deck, func(k *Kind) bool {
		return !slices.ContainsFunc(with, func(s Strike) bool { return !k.combines(s.Kind) })
	})
	if at < 0 {
		return nil
	}
	kind := p.deck[at]
	p.deck = slices.Delete(p.deck, at, at+1)
	return kind
}

// combines reports whether the cluster can survive both faults at the same time.
func (k *Kind) combines(other *Kind) bool {
	switch {
	case k == other, k.loses && other.loses:
		return false
	case k.hits == allBrokers, k.single:
		return other.hits == noBroker
	case other.hits == allBrokers, other.single:
		return k.hits == noBroker
	}
	return true
}

// between returns a random duration.
func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)+1))
}
