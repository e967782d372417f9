package kafka

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// parking is a coordinator whose JoinGroup waits until its context ends, or until the test sends a value to
// parking.proceed.
type parking struct {
	parked  chan struct{}
	proceed chan struct{}
	ended   chan error
}

func newParking() *parking {
	return &parking{parked: make(chan struct{}, 1), proceed: make(chan struct{}, 1), ended: make(chan error, 1)}
}

func (p *parking) answer(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	if _, join := q.(*wire.JoinGroup); !join {
		return sensibleReply(q), nil
	}
	p.parked <- struct{}{}
	select {
	case <-p.proceed:
		p.ended <- nil
		return sensibleReply(q), nil
	case <-ctx.Done():
		p.ended <- ctx.Err()
		return nil, ctx.Err()
	}
}

// expectAnswered waits for the end of a JoinGroup, and fails the test if it was cancelled.
func (p *parking) expectAnswered(t *testing.T) {
	t.Helper()
	if err := <-p.ended; err != nil {
		t.Errorf("JoinGroup ended with %v, want it answered", err)
	}
}

func TestWaitingJoinGroupEndsWhenClientDisconnects(t *testing.T) {
	p := newParking()
	_, client, _ := coordinated(t, p.answer)
	q := requestFor(11, wire.Topic{})
	q.SetVersion(9)
	client.send(q)
	<-p.parked
	_ = client.net.Close()
	if err := <-p.ended; err == nil {
		t.Error("JoinGroup was answered after its client had disconnected, want it cancelled")
	}
}

func TestRequestsAfterWaitingJoinGroupAreAnsweredInOrder(t *testing.T) {
	p := newParking()
	h, client, topic := coordinated(t, p.answer)
	join, beat := requestFor(11, topic), requestFor(12, topic)
	join.SetVersion(9)
	beat.SetVersion(4)
	client.send(join)
	<-p.parked
	frame := frameOf(beat, 2)
	client.write(frame[:3]) // a part of the next request, which the server reads while JoinGroup waits
	other := h.dial(t)
	other.ask(beat) // other connections do not wait
	client.write(frame[3:])
	p.proceed <- struct{}{}
	if a := client.receive(join, 1).(*kmsg.JoinGroupResponse); a.ErrorCode != 0 || a.MemberID != "m-1" {
		t.Errorf("response to JoinGroup = %+v, want member m-1 and no error", a)
	}
	if a := client.receive(beat, 2).(*kmsg.HeartbeatResponse); a.ErrorCode != 0 {
		t.Errorf("response to the heartbeat = %+v, want no error", a)
	}
	p.expectAnswered(t)
	client.correlation = 2
	client.ask(beat) // the connection still works
}

// While JoinGroup waits, the server reads the next request, which must not overwrite the frame of JoinGroup.
func TestWaitingJoinGroupKeepsItsFrame(t *testing.T) {
	const size = 40_000 // two requests of this size do not fit into the read buffer, which has 64 KiB
	var mu sync.Mutex
	var lengths []int
	p := newParking()
	_, client, topic := coordinated(t, func(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
		join := q.(*wire.JoinGroup)
		reply, err := p.answer(ctx, q)
		mu.Lock()
		defer mu.Unlock()
		lengths = append(lengths, strings.Count(string(join.Protocols[0].Metadata), string(join.Protocols[0].Metadata[0])))
		return reply, err
	})
	var frames [][]byte
	var asked []kmsg.Request
	for i := range 4 {
		q := requestFor(11, topic).(*kmsg.JoinGroupRequest)
		q.SetVersion(9)
		q.Protocols[0].Metadata = []byte(strings.Repeat(string(rune('a'+i)), size))
		asked, frames = append(asked, q), append(frames, frameOf(q, int32(i+1)))
	}
	for i := range frames {
		client.write(frames[i])
	}
	for i := range frames {
		<-p.parked
		p.proceed <- struct{}{}
		p.expectAnswered(t)
		client.receive(asked[i], int32(i+1))
	}
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(lengths, []int{size, size, size, size}) {
		t.Errorf("intact bytes of metadata = %[2]v, want %[1]d for each request", size, lengths)
	}
}

func TestShutdownAnswersWaitingJoinGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newParking()
		backend, _ := fakeBroker()
		backend.groups.answer = p.answer
		s := New(DefaultConfig(), backend, quiet, NewMetrics(nil), time.Now)
		near, far := net.Pipe()
		go s.ServeConn(addressed{far}, plainClient, nil)
		client := &rawClient{t: t, net: near}
		q := requestFor(11, wire.Topic{})
		q.SetVersion(9)
		client.send(q)
		<-p.parked
		stopped := make(chan error, 1)
		go func() { stopped <- s.Shutdown(t.Context()) }()
		a := client.receive(q, 1).(*kmsg.JoinGroupResponse)
		wantCode(t, "join", a.ErrorCode, wire.NotCoordinator)
		client.expectClosed()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		if err := <-p.ended; err == nil {
			t.Error("the coordinator completed JoinGroup at shutdown, want its context cancelled")
		}
	})
}

// The first bytes of the next request may arrive long before the rebalance ends. Config.RequestTimeout, the time limit for the arrival
// of this request, must not include the wait of JoinGroup.
func TestTimeLimitOfNextRequestStartsAfterWaitingJoinGroup(t *testing.T) {
	inBubble(t, func(s *Server, client net.Conn) {
		p := newParking()
		backend := s.backend.(*fakeBackend)
		backend.groups.answer = p.answer
		c := &rawClient{t: t, net: client}
		join, beat := requestFor(11, wire.Topic{}), requestFor(12, wire.Topic{})
		join.SetVersion(9)
		beat.SetVersion(4)
		c.send(join)
		<-p.parked
		frame := frameOf(beat, 2)
		c.write(frame[:2])
		time.Sleep(5 * time.Minute)
		p.proceed <- struct{}{}
		c.receive(join, 1)
		p.expectAnswered(t)
		c.write(frame[2:])
		c.receive(beat, 2)
	})
}
