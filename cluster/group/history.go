package group

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/wire"
)

// Limits on the history of a group. The log has a record for each of the last historySlots rebalances. The record of a new rebalance
// has the same key as the oldest record, and so replaces it.
const (
	historySlots   = 100
	maxPauses      = 1000
	maxPauseBytes  = 256 << 10
	maxDetailBytes = 256
)

// history has the finished rebalances of a group and the present one. All groups except share groups report events to their
// history, with these methods:
//
//	begin     a rebalance has begun
//	owned     a member owned this partition when the rebalance began
//	waited    the group has waited for a member
//	revoked   a member has revoked a partition during a rebalance, and the pause of this partition begins
//	departed  like revoked, but also possible between two rebalances: for example, when a member leaves
//	assigned  a member has received a partition, and the pause of this partition ends
//	finish    the rebalance is complete, or another one replaces it
//
// During the pause of a partition, no member consumes it.
type history struct {
	past    []pastRebalance // sorted by number
	last    int64           // number of the last rebalance
	ongoing *rebalancing
	// Between two rebalances, the field "unowned" has the partitions that have no owner, with their last owners.
	unowned map[namedPartition]holder
}

// pastRebalance is the encoded record of a rebalance. The group decodes it when a client asks for the history.
type pastRebalance struct {
	number int64
	value  []byte
}

// rebalancing is the present rebalance.
type rebalancing struct {
	wire.Rebalance

	held     map[namedPartition]holder          // partitions not assigned in this rebalance yet, with their last owner
	byMember map[wire.MemberID][]namedPartition // partitions that each member owned when the rebalance began
}

// namedPartition identifies a partition by the name of its topic.
type namedPartition struct {
	topic     string
	partition int32
}

// holder is the owner of a partition, or its last owner.
type holder struct {
	member    wire.MemberID
	revokedAt time.Time // when the member revoked the partition; zero if the member still owns it
}

func (h *history) isEmpty() bool { return len(h.past) == 0 && h.ongoing == nil }

// begin starts a rebalance with the cause in r. If another rebalance is in progress, begin first ends that rebalance as
// incomplete.
func (h *history) begin(t *turn, group wire.GroupID, r wire.Rebalance) {
	if h.ongoing != nil {
		h.finish(t, group, h.ongoing.Generation, h.ongoing.Members, false)
	}
	r.Began = t.now
	r.Detail = stringWithinBytes(r.Detail, maxDetailBytes)
	h.ongoing = &rebalancing{
		Rebalance: r,
		held:      map[namedPartition]holder{},
		byMember:  map[wire.MemberID][]namedPartition{},
	}
	for p, was := range h.unowned {
		h.ongoing.held[p] = was
	}
	h.unowned = nil
}

// stringWithinBytes returns the longest prefix of s that has at most limit bytes and ends with a whole character.
func stringWithinBytes(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

// owned is called for a partition that a member owned when the rebalance began. A classic group reports all such
// partitions. Consumer groups and Streams groups report only those that a member has lost.
func (h *history) owned(topic string, partition int32, by wire.MemberID) {
	if h.ongoing == nil {
		return
	}
	p := namedPartition{topic, partition}
	if was, known := h.ongoing.held[p]; !known || was.member != by {
		h.ongoing.held[p] = holder{member: by}
	}
	h.ongoing.byMember[by] = append(h.ongoing.byMember[by], p)
}

// waited is called after the group has waited for a member.
func (h *history) waited(member wire.MemberID, took time.Duration) {
	if h.ongoing != nil && took > h.ongoing.SlowestTook {
		h.ongoing.Slowest, h.ongoing.SlowestTook = member, took
	}
}

// waitedSinceStart adds to the history that the group has waited for a member since the present rebalance began.
func (h *history) waitedSinceStart(member wire.MemberID, now time.Time) {
	if h.ongoing != nil {
		h.waited(member, now.Sub(h.ongoing.Began))
	}
}

// revoked is called when the owner of a partition has revoked the partition.
func (h *history) revoked(topic string, partition int32, at time.Time) {
	if h.ongoing == nil {
		return
	}
	p := namedPartition{topic, partition}
	if was, known := h.ongoing.held[p]; known && was.revokedAt.IsZero() {
		was.revokedAt = at
		h.ongoing.held[p] = was
	}
}

// revokedAll calls revoked for the partitions that a member has given up since the rebalance began. keeps reports
// whether the member still owns a partition.
func (h *history) revokedAll(by wire.MemberID, keeps func(topic string, partition int32) bool, at time.Time) {
	if h.ongoing == nil {
		return
	}
	for _, p := range h.ongoing.byMember[by] {
		if h.ongoing.held[p].member == by && !keeps(p.topic, p.partition) {
			h.revoked(p.topic, p.partition, at)
		}
	}
}

// revokedRest is called at the end of a rebalance of a classic group. It begins the pause of each partition that no longer
// has an owner. The caller must first call assigned for each partition that has an owner.
func (h *history) revokedRest(at time.Time) {
	if h.ongoing == nil {
		return
	}
	for p := range h.ongoing.held {
		h.revoked(p.topic, p.partition, at)
	}
}

// departed is called when a member has lost a partition, for example because the member has left. The parameter "at"
// is the time when the member last owned the partition.
func (h *history) departed(topic string, partition int32, by wire.MemberID, at time.Time) {
	p := namedPartition{topic, partition}
	if h.ongoing != nil {
		h.revoked(topic, partition, at)
		return
	}
	if h.unowned == nil {
		h.unowned = map[namedPartition]holder{}
	}
	h.unowned[p] = holder{member: by, revokedAt: at}
}

// assigned is called when a member has received a partition. If the partition had no previous owner, the history records no pause.
func (h *history) assigned(topic string, partition int32, by wire.MemberID, at time.Time) {
	if h.ongoing == nil {
		return
	}
	p := namedPartition{topic, partition}
	was, known := h.ongoing.held[p]
	if !known {
		return
	}
	delete(h.ongoing.held, p)
	if was.member != by {
		h.ongoing.Moved++
	}
	if pause := at.Sub(was.revokedAt); !was.revokedAt.IsZero() && pause > 0 {
		h.ongoing.Pauses = append(h.ongoing.Pauses, wire.PartitionPause{
			Topic: topic, Partition: partition, Pause: pause, From: was.member, To: by,
		})
	}
}

// renamed is called when a static member has got a new member id.
func (h *history) renamed(from, to wire.MemberID) {
	if h.ongoing == nil {
		return
	}
	for _, p := range h.ongoing.byMember[from] {
		if was := h.ongoing.held[p]; was.member == from {
			was.member = to
			h.ongoing.held[p] = was
		}
	}
	h.ongoing.byMember[to] = h.ongoing.byMember[from]
	delete(h.ongoing.byMember, from)
}

// finish ends the present rebalance and writes it to the log. The revoked partitions that still have no owner move to
// history.unowned, unless the group has no members left.
func (h *history) finish(t *turn, group wire.GroupID, generation int32, members int, complete bool) {
	r := h.ongoing
	if r == nil {
		return
	}
	h.ongoing = nil
	if members > 0 {
		maps.DeleteFunc(r.held, func(_ namedPartition, was holder) bool { return was.revokedAt.IsZero() })
		if len(r.held) > 0 {
			h.unowned = r.held
		}
	}
	r.Number = h.last + 1
	r.Took = t.now.Sub(r.Began)
	r.Generation = generation
	r.Members = members
	r.Complete = complete
	slices.SortFunc(r.Pauses, func(a, b wire.PartitionPause) int {
		return cmp.Or(cmp.Compare(b.Pause, a.Pause), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	r.Pauses = longestPauses(r.Pauses)
	record := newHistoryRecord(group, &r.Rebalance)
	t.emit(record)
	h.put(r.Number, record.Value)
}

// longestPauses returns the longest pauses, as many as fit into a record. The pauses must be sorted, the longest first.
func longestPauses(pauses []wire.PartitionPause) []wire.PartitionPause {
	bytes := 0
	for i, p := range pauses {
		bytes += len(p.Topic) + len(p.From) + len(p.To)
		if i == maxPauses || bytes > maxPauseBytes {
			return pauses[:i]
		}
	}
	return pauses
}

// put stores the record of a rebalance.
func (h *history) put(number int64, value []byte) {
	h.dropSlot(slotOf(number))
	i, _ := slices.BinarySearchFunc(h.past, number, func(p pastRebalance, n int64) int { return cmp.Compare(p.number, n) })
	h.past = slices.Insert(h.past, i, pastRebalance{number: number, value: value})
	h.last = max(h.last, number)
}

func (h *history) dropSlot(slot int32) {
	h.past = slices.DeleteFunc(h.past, func(p pastRebalance) bool { return slotOf(p.number) == slot })
}

func slotOf(number int64) int32 { return int32(number % historySlots) }

// replay replays the record of a rebalance, or its tombstone.
func (h *history) replay(key recordKey, value []byte) error {
	if value == nil {
		h.dropSlot(key.number)
		return nil
	}
	r, err := readHistoryValue(value)
	if err != nil {
		return err
	}
	h.put(r.Number, slices.Clone(value))
	return nil
}

// deleteAll deletes the history, also from the log.
func (h *history) deleteAll(t *turn, group wire.GroupID) {
	for _, p := range h.past {
		t.emit(tombstone(historyRecord, group, "", slotOf(p.number)))
	}
	*h = history{}
}

// rebalances returns the reply to a wire.GroupHistory request. The newest rebalance comes first.
func (g *Group) rebalances() *wire.GroupRebalances {
	if g.gone() {
		return &wire.GroupRebalances{Err: wire.Errorf(wire.GroupIDNotFound, "group %q does not exist", g.id)}
	}
	reply := &wire.GroupRebalances{Rebalances: make([]wire.Rebalance, 0, len(g.history.past))}
	for _, p := range slices.Backward(g.history.past) {
		if r, err := readHistoryValue(p.value); err == nil { // never fails, because only valid records are stored
			reply.Rebalances = append(reply.Rebalances, r)
		}
	}
	return reply
}
