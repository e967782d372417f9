package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// within waits until the channel is closed, and fails the test if this takes longer than 20 s.
func within(t *testing.T, what string, done <-chan struct{}) {
	t.Helper()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatalf("%s has not ended after 20s", what)
	}
}

func TestOnRetryMayUseAndCloseGroupConsumer(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	var g *client.GroupConsumer
	made, called := make(chan struct{}), make(chan struct{})
	c, err := client.NewWith(client.Config{
		Addrs: []string{serve(t, b)}, RetryBackoff: time.Millisecond,
		OnRetry: func(_ string, _ int32, err error) {
			if !errors.Is(err, wire.NotCoordinator) {
				return
			}
			<-made
			_ = g.Owned()
			_ = g.Positions()
			if err := g.CommitSync(t.Context()); err != nil {
				t.Errorf("CommitSync in OnRetry = %v, want nil", err)
			}
			if err := g.Close(); err != nil {
				t.Errorf("Close in OnRetry = %v, want nil", err)
			}
			close(called)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	refused := false
	var a coordinatorLog
	b.FailGroups(a.receive)
	a.setRefusal(func(wire.GroupRequest) error {
		if refused {
			return nil
		}
		refused = true
		return wire.NotCoordinator
	})
	g = join(t, c)
	close(made)
	for {
		if _, err := g.Poll(t.Context()); errors.Is(err, client.ErrClosed) {
			break
		}
	}
	within(t, "OnRetry", called)
}

func TestOnRetryMayCloseClient(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, _ *nativetest.Broker) {
		n.setDown(true)
		var c *client.Client
		made, closed := make(chan struct{}), make(chan struct{}, 1)
		c, err := client.NewWith(client.Config{
			Addrs: []string{"b1:9092"}, Dial: n.dial,
			OnRetry: func(string, int32, error) {
				<-made
				if err := c.Close(); err != nil {
					t.Error(err)
				}
				select {
				case closed <- struct{}{}:
				default:
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		g := join(t, c)
		close(made)
		<-closed
		if _, err := g.Poll(t.Context()); !errors.Is(err, client.ErrClosed) {
			t.Errorf("Poll after Close = %v, want ErrClosed", err)
		}
	})
}

func TestCommitCallbackMayCallEverythingButPoll(t *testing.T) {
	for name, react := range map[string]func(c *client.Client, g *client.GroupConsumer) error{
		"CommitSync":                 func(_ *client.Client, g *client.GroupConsumer) error { return g.CommitSync(context.Background()) },
		"Close of the member":        func(_ *client.Client, g *client.GroupConsumer) error { return g.Close() },
		"Close of the client":        func(c *client.Client, _ *client.GroupConsumer) error { return c.Close() },
		"Close during another Close": closedByOthers,
		"Poll, which fails":          pollInCallback,
	} {
		t.Run(name, func(t *testing.T) {
			b := nativetest.New()
			b.CreateTopic("t", 1)
			c := connect(t, serve(t, b))
			g := join(t, c, client.ManualCommit())
			pollUntil(t, owns(g, 1), g)
			done := make(chan struct{})
			g.CommitAsync(func(err error) {
				defer close(done)
				if err := errors.Join(err, react(c, g)); err != nil {
					t.Error(err)
				}
			}, client.GroupOffset{Topic: "t", Offset: 1})
			within(t, "the callback of CommitAsync", done)
		})
	}
}

// closedByOthers runs in a callback. First another goroutine calls Close, which waits for the end of the callback. Then the callback calls
// Close, too.
func closedByOthers(_ *client.Client, g *client.GroupConsumer) error {
	closing := make(chan struct{})
	go func() {
		close(closing)
		_ = g.Close()
	}()
	<-closing
	return g.Close()
}

func pollInCallback(_ *client.Client, g *client.GroupConsumer) error {
	if _, err := g.Poll(context.Background()); !errors.Is(err, client.ErrInCallback) {
		return fmt.Errorf("Poll in a callback = %w, want ErrInCallback", err)
	}
	return nil
}

func TestCommitSyncReturnsAfterEarlierCommitCallbacks(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		defer func() { _ = c.Close() }()
		g := join(t, c, client.ManualCommit())
		pollUntil(t, owns(g, 1), g)
		called := false
		g.CommitAsync(func(error) {
			time.Sleep(time.Second) // virtual time
			called = true
		}, client.GroupOffset{Topic: "t", Offset: 1})
		if err := g.CommitSync(t.Context(), client.GroupOffset{Topic: "t", Offset: 2}); err != nil || !called {
			t.Errorf("CommitSync = %v, earlier callback has returned = %t, want nil and true", err, called)
		}
		leave(t, g)
	})
}

func TestAssignmentCallbacksMayNeitherPollNorClose(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	var g *client.GroupConsumer
	calls := 0
	callback := func([]client.PartitionName) {
		calls++
		if _, err := g.Poll(t.Context()); !errors.Is(err, client.ErrInCallback) {
			t.Errorf("Poll in a callback = %v, want ErrInCallback", err)
		}
		if err := g.Close(); !errors.Is(err, client.ErrInCallback) {
			t.Errorf("Close in a callback = %v, want ErrInCallback", err)
		}
		if err := g.CommitSync(t.Context()); err != nil {
			t.Errorf("CommitSync in a callback = %v, want nil", err)
		}
	}
	g = join(t, c, client.OnAssigned(callback), client.OnRevoked(callback))
	pollUntil(t, owns(g, 1), g)
	if err := g.Close(); err != nil || calls != 2 {
		t.Errorf("Close = %v after %d callbacks, want nil after 2", err, calls)
	}
}

func TestCloseCommitsSoonAfterLostHeartbeat(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		b.SetHeartbeatInterval(time.Second)
		c := n.client()
		defer func() { _ = c.Close() }()
		fill(t, c, "t", 0, numbered(3)...)
		g := join(t, c, client.CommitEvery(time.Hour))
		read(t, g, 3)
		lost, end := make(chan struct{}), make(chan struct{})
		defer close(end)
		var a coordinatorLog
		// The coordinator has raised the member epoch, but the member did not get the answer with the new epoch. So the
		// coordinator rejects the member's next commit.
		a.setRefusal(func(q wire.GroupRequest) error {
			switch q := q.(type) {
			case *wire.CommitOffsets:
				select {
				case <-lost:
					return wire.StaleMemberEpoch
				default:
				}
			case *wire.ConsumerHeartbeat:
				// After the rejected commit, the member sends a heartbeat with its whole state. The answer has the member's present epoch, so the
				// next commit succeeds.
				if q.MemberEpoch > 0 && q.Subscribed {
					a.refuse = nil
				}
			}
			return nil
		})
		left := make(chan struct{})
		b.FailGroups(func(q wire.GroupRequest) error {
			h, heartbeat := q.(*wire.ConsumerHeartbeat)
			if heartbeat && h.MemberEpoch == wire.MemberLeaves {
				close(left)
			}
			select {
			case <-lost:
			default:
				if heartbeat {
					close(lost)
					<-end
				}
			}
			return a.receive(q)
		})
		<-lost
		synctest.Wait()
		begun := time.Now()
		if err := g.Close(); err != nil {
			t.Errorf("Close = %v, want nil", err)
		}
		if took := time.Since(begun); took > 3*time.Second {
			t.Errorf("duration of Close = %s, want at most 3s", took)
		}
		if got := b.Committed("g", "t", 0); got != 3 {
			t.Errorf("committed offset = %d, want 3", got)
		}
		select {
		case <-left:
		default:
			t.Error("heartbeats with which the member leaves the group = 0, want 1")
		}
	})
}

func TestCloseLeavesGroupAfterUnansweredJoin(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		defer func() { _ = c.Close() }()
		asked, end, left := make(chan struct{}), make(chan struct{}), make(chan struct{})
		defer close(end)
		b.FailGroups(func(q wire.GroupRequest) error {
			switch h := q.(*wire.ConsumerHeartbeat); h.MemberEpoch {
			case wire.MemberJoins:
				close(asked)
				<-end
			case wire.MemberLeaves:
				close(left)
			}
			return nil
		})
		g := join(t, c)
		<-asked
		begun := time.Now()
		if err := g.Close(); err != nil {
			t.Errorf("Close = %v, want nil", err)
		}
		if took := time.Since(begun); took > 3*time.Second {
			t.Errorf("duration of Close = %s, want at most 3s", took)
		}
		<-left
	})
}
