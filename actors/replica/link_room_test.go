package replica

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
)

// roomTest has one actor that stands for all leaders of a broker.
type roomTest struct {
	*testing.T

	partitions *Partitions
	link       *linkRoom
	leader     *actor.PID
	inbox      chan any
	rooms      []*room // in the order of their reservation
}

func testRooms(t *testing.T, f func(*roomTest)) {
	synctest.Test(t, func(t *testing.T) {
		sys := system.New(system.Config{Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		rt := &roomTest{T: t, partitions: &Partitions{PartitionsConfig: PartitionsConfig{Sys: sys}}, inbox: make(chan any, 100)}
		rt.link = rt.partitions.linkRoom(2)
		rt.leader = sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch ctx.Message().(type) {
			case *room, *system.LinkRoom:
				rt.inbox <- ctx.Message()
			}
		}))
		f(rt)
		sys.End()
	})
}

func (rt *roomTest) reserve(n int, awaited bool) {
	for range n {
		rt.rooms = append(rt.rooms, rt.link.reserve(rt.leader, nil, awaited))
	}
}

// linkHasRoom stands for a LinkRoom in the arguments of expect.
const linkHasRoom = -1

// expect checks the messages since its last call. A room is given by its index.
func (rt *roomTest) expect(when string, want ...int) {
	rt.Helper()
	synctest.Wait()
	var got []int
	for len(rt.inbox) > 0 {
		granted, _ := (<-rt.inbox).(*room)
		got = append(got, slices.Index(rt.rooms, granted))
	}
	if !slices.Equal(got, want) {
		rt.Errorf("messages %s = %v, want %v", when, got, want)
	}
}

func TestRoomWakesOnlyLeadersWhoseTurnHasCome(t *testing.T) {
	testRooms(t, func(rt *roomTest) {
		rt.reserve(1000, false)
		rt.expect("after 1,000 reservations", 0, 1)
		rt.rooms[2].release(false)
		rt.rooms[0].release(false)
		rt.rooms[0].release(false)
		rt.expect("after a waiting and a granted room were released", 3)
		rt.rooms[1].shrink(1)
		rt.rooms[3].shrink(1)
		rt.expect("after two pieces have turned out small", 4)
		rt.reserve(1, true)
		rt.expect("for an awaited piece", 1000)
	})
}

func TestFullLinkGrantsNoRoomUntilItHasDrained(t *testing.T) {
	testRooms(t, func(rt *roomTest) {
		drains := rt.link.drains.Load()
		rt.link.block(rt.leader, drains)
		rt.reserve(1, true)
		time.Sleep(10 * roomPatience)
		rt.expect("while the link is full")
		rt.partitions.LinkHasRoom(2)
		rt.expect("once the link has room", linkHasRoom, 0)
		rt.link.block(rt.leader, drains)
		rt.expect("if the link has drained since its refusal", linkHasRoom)
	})
}

func TestPieceWithoutAnswerDoesNotBlockOtherLogs(t *testing.T) {
	testRooms(t, func(rt *roomTest) {
		rt.reserve(3, false)
		time.Sleep(roomPatience - time.Nanosecond)
		rt.expect("before the limit", 0, 1)
		time.Sleep(time.Nanosecond)
		rt.expect("at the limit", 2)
	})
}
