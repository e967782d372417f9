package coordinator

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// A native client may send a request to any broker, which forwards the request to the coordinator.

// The first and the longest pause between two attempts of Repeat.
const (
	firstAskAgain = 10 * time.Millisecond
	maxAskAgain   = 100 * time.Millisecond
)

// Repeat calls ask, which sends a request to the coordinator that this broker knows. It repeats the call while
// Temporary returns true for the error, but at most for system.CallTimeout.
func Repeat[R any](ctx context.Context, sys *system.System, ask func(context.Context) (R, error)) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	for pause := firstAskAgain; ; pause = min(2*pause, maxAskAgain) {
		reply, err := ask(ctx)
		if !Temporary(err) || !sys.Pause(ctx, pause) {
			return reply, err
		}
	}
}

// Temporary returns whether err means that the coordinator is moving to another broker or is loading its partition. In both
// cases, the request will probably succeed soon, and the caller should repeat it. If the coordinator has ended during
// the first attempt, that attempt may have taken effect.
func Temporary(err error) bool {
	for _, code := range []wire.ErrorCode{
		wire.NotCoordinator, wire.CoordinatorNotAvailable, wire.CoordinatorLoadInProgress, wire.LeaderNotAvailable,
	} {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}

// Forward sends a request to the coordinator on another broker, and waits for the reply. It stores the reply in the given
// message, and returns this message.
func Forward[M wire.Message](ctx context.Context, sys *system.System, id wire.BrokerID, kind wire.Kind, q wire.Message, reply M) (none M, _ error) {
	to, known := sys.Peer(id)
	if !known {
		return none, wire.CoordinatorNotAvailable
	}
	to, kind, q = sys.Forwards.Route(to, kind, q)
	if err := sys.Forwards.Call(ctx, to, kind, q, reply); err != nil {
		return none, err
	}
	return reply, nil
}

// Gather asks all other brokers for their parts of a list, for example the groups that they coordinate. If a broker
// does not answer, its part is missing, and Gather also returns an error.
func Gather[L any, P interface {
	*L
	wire.Message
}](ctx context.Context, sys *system.System, kind wire.Kind, q wire.Message,
) (parts []L, err error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	var (
		all sync.WaitGroup
		mu  sync.Mutex
	)
	for _, one := range sys.Image.Load().Brokers() {
		if one.ID == sys.Self || one.Fenced { // a fenced broker coordinates nothing
			continue
		}
		all.Go(func() {
			var part L
			to, _ := sys.Peer(one.ID)
			failure := sys.Forwards.Call(ctx, to, kind, q, P(&part))
			mu.Lock()
			defer mu.Unlock()
			if failure != nil {
				err = wire.Errorf(wire.CoordinatorNotAvailable, "broker %d has not answered: %v", one.ID, failure)
				return
			}
			parts = append(parts, part)
		})
	}
	all.Wait()
	return parts, err
}
