package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// The faults in this file send signals to the processes of brokers.

func kill(ctx context.Context, s *strike) error {
	return s.restart(ctx, ActKill, s.between(300*time.Millisecond, 1500*time.Millisecond))
}

func terminate(ctx context.Context, s *strike) error {
	return s.restart(ctx, ActTerm, s.between(200*time.Millisecond, 700*time.Millisecond))
}

// restart ends a broker, and starts it again after a while.
func (s *strike) restart(ctx context.Context, end Action, after time.Duration) error {
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s", s.name(broker))
	if err := s.act(ctx, broker, end); err != nil {
		return err
	}
	s.Seen = s.target.Down(ctx, broker)
	if err := testbed.Sleep(ctx, after); err != nil {
		return err
	}
	return s.act(ctx, broker, ActStart)
}

// pause suspends a broker for a while. Half of the pauses are longer than the session timeout of a broker, so that other
// brokers become leaders. When the paused broker continues, it does not know yet that it was replaced.
func pause(ctx context.Context, s *strike) error {
	lasts := s.between(500*time.Millisecond, 1500*time.Millisecond)
	if s.random.IntN(2) == 0 {
		lasts = s.between(4*time.Second, 5*time.Second)
	}
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s, for %s", s.name(broker), lasts.Round(10*time.Millisecond))
	if err := s.act(ctx, broker, ActStop); err != nil {
		return err
	}
	s.Seen = s.target.Down(ctx, broker)
	return errors.Join(testbed.Sleep(ctx, lasts), s.act(context.WithoutCancel(ctx), broker, ActCont))
}

func killAll(ctx context.Context, s *strike) error {
	after := s.between(100*time.Millisecond, 600*time.Millisecond)
	s.describe("all brokers")
	all := s.others(-1)
	if err := s.actAll(ctx, all, ActKill); err != nil {
		return err
	}
	s.killed()
	s.Seen = s.allDown(ctx)
	if err := testbed.Sleep(ctx, after); err != nil {
		return err
	}
	return s.actAll(ctx, all, ActStart)
}

// killFollowersFirst kills the followers, and shortly afterwards the leader. The records that the leader gets in between are on no other
// broker, so the leader must not acknowledge them. The followers restart first, and one of them becomes the leader. The new leader must have all
// records that the old one had acknowledged.
//
// The followers are killed, not paused: paused followers would still receive the leader's records when they continue. This
// would hide that the leader has acknowledged the records too early.
func killFollowersFirst(ctx context.Context, s *strike) error {
	after, alone := s.between(50*time.Millisecond, 150*time.Millisecond), s.between(300*time.Millisecond, time.Second)
	leader := s.busiest()
	s.describe("%s, killed %s after the others", s.name(leader), after.Round(time.Millisecond))
	others := s.others(leader)
	if err := s.actAll(ctx, others, ActKill); err != nil {
		return err
	}
	err := testbed.Sleep(ctx, after)
	if err := errors.Join(err, s.act(ctx, leader, ActKill)); err != nil {
		return err
	}
	s.Seen = s.allDown(ctx)
	var late <-chan time.Time
	if !s.redundant {
		late = time.After(followersWithin)
	}
	started := make(chan error, 1)
	go func() { started <- s.actAll(ctx, others, ActStart) }()
	select {
	case err := <-started:
		if err := errors.Join(err, testbed.Sleep(ctx, alone)); err != nil {
			return err
		}
		return s.act(ctx, leader, ActStart)
	case <-late:
		return errors.Join(s.act(ctx, leader, ActStart), <-started)
	}
}

// followersWithin limits how long killFollowersFirst waits for the restarted followers to serve clients. After this time, it
// starts the leader anyway. Without the leader, the followers may not be a majority of the voters, for example in a cluster of two
// brokers. The limit does not apply if the cluster must survive the loss of any one broker: then the followers are a majority.
const followersWithin = 10 * time.Second
