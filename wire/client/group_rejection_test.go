package client_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func TestOnAssignedOmitsPartitionThatWasRevokedBeforeReading(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 2)
		var a coordinatorLog
		b.FailGroups(a.receive)
		c := n.client()
		defer func() { _ = c.Close() }()
		var calls journal
		one := join(t, c, append(calls.options(), client.WithClientID("one"))...)
		id := wire.MemberID(one.MemberID())
		two, heartbeats := wire.MemberID(""), 0
		a.setRefusal(func(q wire.GroupRequest) error {
			switch q := q.(type) {
			case *wire.FetchOffsets: // rejected, so that the member cannot begin to read
				if q.Member == id {
					return wire.CoordinatorNotAvailable
				}
			case *wire.ConsumerHeartbeat:
				// Two heartbeats of the first member fail. After each failure, the member reports its whole state: it owns no partition yet.
				// So the coordinator can give partition 1 to the second member.
				if q.Member != id {
					two = q.Member
				} else if two != "" {
					if heartbeats++; heartbeats == 1 || heartbeats == 3 {
						return wire.RequestTimedOut
					}
				}
			}
			return nil
		})
		poll(t, one)
		next := join(t, c, client.WithClientID("two"))
		pollUntil(t, owns(next, 1), one, next)
		time.Sleep(time.Second) // the first member gets an assignment with one partition less
		a.setRefusal(nil)
		pollUntil(t, owns(one, 1), one, next)
		if got := calls.all(); !slices.Equal(got, []string{"assigned t/0"}) {
			t.Errorf("callbacks = %q, want only t/0 assigned", got)
		}
		leave(t, one, next)
	})
}

func TestPollStillReturnsRejectionAfterLateHeartbeatAnswer(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		defer func() { _ = c.Close() }()
		asked, refused := make(chan struct{}), make(chan struct{})
		var once atomic.Bool
		b.FailGroups(func(q wire.GroupRequest) error {
			switch q := q.(type) {
			case *wire.FetchOffsets:
				<-asked
				defer close(refused)
				return wire.GroupAuthorizationFailed
			case *wire.ConsumerHeartbeat:
				if q.MemberEpoch > 0 && once.CompareAndSwap(false, true) {
					close(asked)
					<-refused
					time.Sleep(time.Second) // the client gets the error of FetchOffsets before the answer to this heartbeat
				}
			}
			return nil
		})
		g := join(t, c)
		for range 20 {
			if _, err := g.Poll(soon(t)); errors.Is(err, wire.GroupAuthorizationFailed) {
				break
			}
		}
		time.Sleep(5 * time.Second)
		for range 3 {
			if _, err := g.Poll(soon(t)); !errors.Is(err, wire.GroupAuthorizationFailed) {
				t.Errorf("Poll = %v, want GROUP_AUTHORIZATION_FAILED", err)
			}
		}
		_ = g.Close()
	})
}

// soon returns a context that ends after 200 ms.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}
