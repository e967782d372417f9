package group

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Group has the state and the rules of one group at its coordinator. It is not safe for concurrent use: one actor owns
// it.
type Group struct {
	id     wire.GroupID
	config *Config

	// Once the group is loaded, at most one of the following four fields is set. A group that has only offsets has
	// none.
	classic  *classicGroup
	consumer *consumerGroup
	streams  *streamsGroup
	shares   *shareGroup

	offsets offsets
	history history
}

// protocol has the part of a group's state that depends on the group protocol, such as the members. It is a
// *classicGroup, a *consumerGroup, a *streamsGroup or a *shareGroup.
type protocol interface {
	size() int // number of members
	groupState() wire.GroupState
	lastEpoch() int32 // last epoch or generation
	describe(t *turn, d *wire.GroupDescription)
	deadline() time.Time // when tick must run next
	tick(t *turn)
	extendDeadlines(t *turn)
	emitTombstones(t *turn)
}

// protocol returns the state for the group protocol that the group uses, or nil for a group that has only offsets.
func (g *Group) protocol() protocol {
	switch {
	case g.classic != nil:
		return g.classic
	case g.consumer != nil:
		return g.consumer
	case g.streams != nil:
		return g.streams
	case g.shares != nil:
		return g.shares
	default:
		return nil
	}
}

// New returns an empty group. It panics if Config.NewMemberID is not set.
func New(id wire.GroupID, c Config) *Group {
	g := &Group{id: id}
	g.Configure(c)
	return g
}

// Configure replaces the limits and timeouts. The new values apply from the next event on.
func (g *Group) Configure(c Config) {
	if c.NewMemberID == nil {
		panic("group: Config.NewMemberID is not set")
	}
	g.config = &c
}

// Replay applies one record of the group, in the order of the log. It copies the bytes that it keeps. A record that causes an error
// changes nothing, so the caller can report the error and continue.
func (g *Group) Replay(r Record) error {
	key, known, err := readKey(r.Key)
	if err != nil {
		return fmt.Errorf("replay in group %q: %w", g.id, err)
	}
	if !known || string(key.group) != string(g.id) {
		return nil
	}
	switch key.kind {
	case offsetRecord:
		err = g.offsets.replay(key, r.Value)
	case classicRecord:
		err = g.replayClassic(r.Value)
	case historyRecord:
		err = g.history.replay(key, r.Value)
	default:
		switch {
		case key.kind.ofStreams():
			err = replayMembers(g, &g.streams, newStreamsGroup, key, r.Value)
		case key.kind.ofShares():
			err = replayMembers(g, &g.shares, newShareGroup, key, r.Value)
		default:
			err = replayMembers(g, &g.consumer, newConsumerGroup, key, r.Value)
		}
	}
	if err != nil {
		return g.replayError(key, err)
	}
	return nil
}

// replayMembers replays a record of a consumer, Streams or share group, whose state is in *state. The first such record creates the
// state, and the tombstone of the group's epoch removes it. After compaction, the records may be in any order: a member's
// assignment can come before its metadata.
func replayMembers[S interface {
	comparable
	replay(key recordKey, value []byte) error
}](g *Group, state *S, create func(*Group) S, key recordKey, value []byte) error {
	var none S
	c := *state
	switch {
	case value == nil && (c == none || key.kind.isGroupEpoch()):
		*state = none
		return nil
	case c == none:
		c = create(g)
	}
	if err := c.replay(key, value); err != nil {
		return err
	}
	*state = c
	return nil
}

// replayValue calls set with the value of a record, or with the zero value for a tombstone. It does not call set if the value
// is malformed.
func replayValue[T any](value []byte, read func([]byte) (T, error), set func(T)) error {
	var v T
	if value != nil {
		var err error
		if v, err = read(value); err != nil {
			return err
		}
	}
	set(v)
	return nil
}

func (g *Group) replayError(key recordKey, err error) error {
	return fmt.Errorf("replay record of kind %d in group %q: %w", key.kind, g.id, err)
}

// Loaded ends the loading of a group. All sessions start again, because members could not reach the coordinator while the group was
// being loaded.
func (g *Group) Loaded(view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	if g.classic != nil {
		g.classic.loaded(t)
	}
	if g.consumer != nil {
		g.consumer.loaded(t)
	}
	if g.streams != nil {
		g.streams.loaded(t)
	}
	if g.shares != nil {
		g.shares.loaded(t)
	}
	g.offsets.loaded(t)
	g.scheduleExpiry(t)
	return g.effects(t)
}

// Handle answers a request or parks it. The group answers a parked request when it handles a later event.
func (g *Group) Handle(q wire.GroupRequest, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	switch q := q.(type) {
	case *wire.JoinGroup:
		g.join(t, q, call)
	case *wire.SyncGroup:
		g.sync(t, q, call)
	case *wire.GroupHeartbeat:
		g.heartbeat(t, q, call)
	case *wire.LeaveGroup:
		g.leave(t, q, call)
	case *wire.ConsumerHeartbeat:
		g.consumerHeartbeat(t, q, call)
	case *wire.StreamsHeartbeat:
		g.streamsHeartbeat(t, q, call)
	case *wire.ShareHeartbeat:
		g.shareHeartbeat(t, q, call)
	case *wire.DescribeShareOffsets:
		g.describeShareOffsets(t, q, call)
	case *wire.AlterShareOffsets:
		g.alterShareOffsets(t, q, call)
	case *wire.DeleteShareOffsets:
		g.deleteShareOffsets(t, q, call)
	case *wire.CommitOffsets:
		g.commit(t, q, call)
	case *wire.CopyOffsets:
		t.answer(call, g.copyOffsets(t, q))
	case *wire.FetchOffsets:
		t.answer(call, g.fetch(t, q))
	case *wire.DeleteOffsets:
		g.deleteOffsets(t, q, call)
	case *wire.DeleteGroup:
		g.deleteGroup(t, call)
	case *wire.DescribeGroup:
		t.answer(call, g.describe(t))
	case *wire.GroupHistory:
		t.answer(call, g.rebalances())
	default:
		panic(fmt.Sprintf("group: unknown request type %T", q))
	}
	return g.effects(t)
}

// Cancel removes a parked call whose connection has ended. The member stays until its session expires. Only classic
// groups and share groups park calls.
func (g *Group) Cancel(call Call, now time.Time) Effects {
	t := &turn{now: now}
	if call != 0 && g.classic != nil {
		g.classic.cancel(t, call)
	}
	if call != 0 && g.shares != nil {
		g.shares.cancel(call)
	}
	return g.effects(t)
}

// TopicsChanged handles a new metadata image in which topics or partitions have changed. The caller may skip an image in which
// none of the results of Topics has changed.
func (g *Group) TopicsChanged(view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	g.deleteOffsetsOfDeletedTopics(t)
	if g.consumer != nil {
		g.consumer.topicsChanged(t)
	}
	if g.streams != nil {
		g.streams.stale = true // the next heartbeat starts a rebalance if topics of the application have changed
	}
	if g.shares != nil {
		g.shares.topicsChanged(t)
	}
	return g.effects(t)
}

// Tick handles expired deadlines: it removes members, continues rebalances, and deletes expired offsets.
func (g *Group) Tick(view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	if p := g.protocol(); p != nil {
		if g.tickIsLate(now) {
			p.extendDeadlines(t)
		}
		p.tick(t)
	}
	g.expireOffsets(t)
	return g.effects(t)
}

// effects returns the effects that the group has collected while it handled one event.
func (g *Group) effects(t *turn) Effects {
	if g.classic != nil && g.classic.isDiscardable() {
		g.classic = nil
	}
	if g.consumer != nil && g.consumer.subs.unfinished {
		// Some topic names have not been matched with the members' patterns yet, and Tick continues with these names. Tick is due at
		// once, but the actor first handles the requests that are already in its mailbox.
		g.consumer.scheduleTick(t.now)
	}
	if g.shares != nil {
		g.shares.syncStates(t)
	}
	if t.pending != nil && len(t.pending.Records) == 0 {
		t.pending = nil // the group accepts none of the offsets that the request commits in a transaction
	}
	return Effects{
		Records: t.records, Pending: t.pending, Answers: t.answers, States: t.states, Deadline: g.deadline(), Gone: g.gone(), Expired: t.expired,
	}
}

// deadline returns the time of the next call of Tick.
func (g *Group) deadline() time.Time {
	return earlier(g.offsets.nextExpiry, g.membersDeadline())
}

// membersDeadline returns the earliest deadline of the members. The expiry of offsets does not count.
func (g *Group) membersDeadline() time.Time {
	if p := g.protocol(); p != nil {
		return p.deadline()
	}
	return time.Time{}
}

// earlier returns the earlier of two times. A zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// reached reports whether a deadline has passed. The zero time is no deadline.
func reached(due, now time.Time) bool { return !due.IsZero() && !now.Before(due) }

func (g *Group) gone() bool {
	return g.protocol() == nil && g.offsets.isEmpty() && g.history.isEmpty()
}

// empty reports whether the group has no members.
func (g *Group) empty() bool { return g.memberCount() == 0 }

func (g *Group) memberCount() int {
	if p := g.protocol(); p != nil {
		return p.size()
	}
	return 0
}

// state returns the group's state as tools show it. A group that has only offsets is Empty.
func (g *Group) state() wire.GroupState {
	switch p := g.protocol(); {
	case p != nil:
		return p.groupState()
	case g.gone():
		return wire.GroupDead
	default:
		return wire.GroupEmpty
	}
}

// groupType returns the group's type. As in Kafka, a group that has only offsets counts as a classic group.
func (g *Group) groupType() wire.GroupType {
	switch {
	case g.consumer != nil:
		return wire.ConsumerGroup
	case g.streams != nil:
		return wire.StreamsGroup
	case g.shares != nil:
		return wire.ShareGroup
	default:
		return wire.ClassicGroup
	}
}

// deleteGroup handles DeleteGroups. The group must have no members.
func (g *Group) deleteGroup(t *turn, call Call) {
	switch {
	case g.gone():
		t.answer(call, &wire.DeletedGroup{Err: wire.Errorf(wire.GroupIDNotFound, "group %q does not exist", g.id)})
	case !g.empty():
		t.answer(call, &wire.DeletedGroup{Err: wire.Errorf(wire.NonEmptyGroup, "group %q has members", g.id)})
	case g.shares != nil:
		g.shares.delete(t, call)
	case !g.offsets.deleteAll(t, g.id):
		t.answer(call, &wire.DeletedGroup{Err: wire.Errorf(wire.CoordinatorNotAvailable,
			"group %q has too many offsets to delete at once: retry to delete the rest", g.id)})
	default:
		g.deleteMembersAndHistory(t)
		t.answer(call, &wire.DeletedGroup{})
	}
}

// deleteMembersAndHistory deletes everything of a group except its offsets.
func (g *Group) deleteMembersAndHistory(t *turn) {
	g.leaveProtocol(t)
	g.history.deleteAll(t, g.id)
}
