package chaos

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// The faults in this file hit the store of tiered topics, for all brokers at once.

// lacksStore is the value of Kind.lacks for these faults.
func lacksStore(cfg *Config) string {
	if !cfg.Tiering {
		return "only a run with --tiering has a store"
	}
	return ""
}

func slowStore(ctx context.Context, s *strike) error {
	delay := s.between(100*time.Millisecond, 2*time.Second)
	s.describe("each request to the store takes %s longer", delay.Round(time.Millisecond))
	return s.disturbStore(ctx, func() func() { return s.store.Delay(delay) })
}

func failStore(ctx context.Context, s *strike) error {
	percent := min(100, 30+s.random.Int64N(140))
	s.describe("%d %% of the requests to the store fail", percent)
	return s.disturbStore(ctx, func() func() { return s.store.Fail(percent) })
}

func hangStore(ctx context.Context, s *strike) error {
	s.describe("the store does not answer")
	return s.disturbStore(ctx, s.store.Hang)
}

// disturbStore switches a fault on for a while. The longest faults exceed the time limit of a broker's request.
func (s *strike) disturbStore(ctx context.Context, begin func() (end func())) error {
	lasts := s.between(time.Second, 5*time.Second)
	if s.random.IntN(8) == 0 {
		lasts += 10 * time.Second
	}
	s.describe(", for %s", lasts.Round(10*time.Millisecond))
	before := s.store.Disturbed.Load()
	end := begin()
	err := testbed.Sleep(ctx, lasts)
	end()
	if s.Seen = s.store.Disturbed.Load() > before; s.Seen {
		s.Effect = append(s.Effect, effectDisturbed)
	}
	return err
}
