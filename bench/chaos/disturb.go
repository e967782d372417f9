package chaos

import (
	"context"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos/inject"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// disturbance is what a fault switches on in one broker.
type disturbance struct {
	disk  inject.Disk
	links []inject.Link
}

// disturbances has the active faults of each broker. An inject.Order tells a broker which faults are active, and
// replaces the previous Order. So if several faults hit a broker at the same time, each Order contains all of them.
type disturbances struct {
	mu sync.Mutex
	on map[int]map[*strike]disturbance // by broker
}

// effectDisturbed is the effect of a fault if the broker reports that the fault has disturbed its disk or its connections.
const effectDisturbed = "disturbed"

// disturb switches faults on for a while. It sets strike.Seen if a broker reports that the faults have disturbed its disk or its connections.
func (s *strike) disturb(ctx context.Context, faults map[int]disturbance, lasts time.Duration) error {
	for broker, f := range faults {
		s.order(ctx, broker, &f, lasts)
	}
	err := testbed.Sleep(ctx, lasts)
	for broker, f := range faults {
		counts := s.order(context.WithoutCancel(ctx), broker, nil, lasts)
		if len(f.links) > 0 && counts.Links > 0 || f.disk != (inject.Disk{}) && counts.Disk > 0 {
			s.Seen = true
		}
	}
	if s.Seen {
		s.Effect = append(s.Effect, effectDisturbed)
	}
	return err
}

// order changes the faults of a broker, and returns how many operations the previous faults have disturbed. If another
// fault has killed or stopped the broker, the broker does not answer, and the returned counts are 0.
func (s *strike) order(ctx context.Context, broker int, f *disturbance, lasts time.Duration) (counts inject.Counts) {
	s.disturbances.mu.Lock()
	defer s.disturbances.mu.Unlock()
	if s.disturbances.on == nil {
		s.disturbances.on = make(map[int]map[*strike]disturbance)
	}
	on := s.disturbances.on[broker]
	if on == nil {
		on = make(map[*strike]disturbance)
		s.disturbances.on[broker] = on
	}
	if delete(on, s); f != nil {
		on[s] = *f
	}
	order := inject.Order{ForMillis: (lasts + time.Second).Milliseconds()}
	for _, other := range on {
		order.Links = append(order.Links, other.links...)
		order.Disk.SyncDelayMillis = max(order.Disk.SyncDelayMillis, other.disk.SyncDelayMillis)
		order.Disk.Full = order.Disk.Full || other.disk.Full
		order.Disk.Failing = order.Disk.Failing || other.disk.Failing
	}
	_ = s.ask(ctx, broker, "/chaos/faults", order, &counts)
	return counts
}
