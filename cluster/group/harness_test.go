package group

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

var thorough = flag.Bool("thorough", false, "try all seeds of random tests, not only a tenth of them")

// seedCount returns how many seeds a random test tries: all of them with -thorough, otherwise a tenth.
func seedCount(all int) int {
	if *thorough {
		return all
	}
	return all / 10
}

// harness drives one group in a test. It has the clock, the log, and the answers. After each event it checks that
// every call was answered at most once and that the state equals the replayed log.
type harness struct {
	t         *testing.T
	config    Config
	g         *Group
	view      *cluster
	now       time.Time
	calls     Call
	memberIDs int           // number of member ids given out
	parked    map[Call]bool // calls that wait for their answer
	answers   map[Call]wire.GroupReply
	log       testLog
	deadline  time.Time
	gone      bool
	states    []StateRequests // unanswered requests for the share coordinators, which store the progress of share groups
	expired   []wire.MemberID // members that were removed after a timeout

	loggedGeneration string // last generation in the log, formatted
	skipReplayCheck  bool   // omits the comparison with the replayed log, which is slow

	appending   []*PendingCommit // commits in transactions whose records the log has neither accepted nor refused yet
	holdPending bool             // pending commits have no outcome until the test calls settle or failover
}

func newHarness(t *testing.T, adjust ...func(*Config)) *harness {
	t.Helper()
	h := &harness{
		t:       t,
		view:    clusterOf(map[string]int{"orders": 6, "payments": 3, "__internal": 1}),
		now:     time.UnixMilli(1_700_000_000_000),
		parked:  map[Call]bool{},
		answers: map[Call]wire.GroupReply{},
	}
	h.config = Default()
	h.config.NewMemberID = func(name string) wire.MemberID {
		h.memberIDs++
		return wire.MemberID(fmt.Sprintf("%s-%d", name, h.memberIDs))
	}
	for _, a := range adjust {
		a(&h.config)
	}
	h.g = New("g", h.config)
	return h
}

// apply stores the records and answers of an event, and checks them.
func (h *harness) apply(e Effects) {
	h.t.Helper()
	h.log.add(e.Records)
	if e.Pending != nil {
		h.log.addPending(e.Pending)
		h.appending = append(h.appending, e.Pending)
	}
	for _, a := range e.Answers {
		if !h.parked[a.Call] {
			h.t.Fatalf("call %d received the answer %+v, want none, since the call is not parked", a.Call, a.Reply)
		}
		delete(h.parked, a.Call)
		h.answers[a.Call] = a.Reply
	}
	h.deadline, h.gone = e.Deadline, e.Gone
	h.states = append(h.states, e.States...)
	h.expired = append(h.expired, e.Expired...)
	for _, r := range e.Records {
		if key, _, err := readKey(r.Key); err == nil && key.kind == classicRecord {
			v, _ := readClassicValue(r.Value)
			h.loggedGeneration = fmt.Sprintf("%+v", v)
		}
	}
	for _, r := range e.Records {
		if len(r.Key)+len(r.Value) > h.config.MaxRecordBytes {
			h.t.Fatalf("record has %d bytes, want at most %d", len(r.Key)+len(r.Value), h.config.MaxRecordBytes)
		}
	}
	if !h.skipReplayCheck {
		h.checkReplay()
	}
	if e.Pending != nil && !h.holdPending {
		h.settle(nil)
	}
}

// settle takes the first commit out of h.appending, and reports its outcome to the group.
func (h *harness) settle(err error) {
	h.t.Helper()
	c := h.appending[0]
	h.appending = h.appending[1:]
	h.log.settle(c, err)
	h.apply(h.g.CommitAppended(c, err, h.now))
}

// endTransaction writes the marker of a transaction to the log, and reports it to the group.
func (h *harness) endTransaction(of wire.ProducerID, commit bool) {
	h.t.Helper()
	h.log.addMarker(of, commit)
	h.apply(h.g.EndTransaction(of, commit, h.now))
}

// checkReplay compares the state with a replay of the log. During a rebalance of a classic group, the log may still have
// the previous generation.
func (h *harness) checkReplay() {
	h.t.Helper()
	h.checkOffsets()
	switch c := h.g.classic; {
	case c == nil || !c.logged:
		h.loggedGeneration = ""
	case c.state == wire.GroupStable || c.state == wire.GroupEmpty:
		h.loggedGeneration = fmt.Sprintf("%+v", c.value())
	}
	logs := map[string]testLog{"log": h.log}
	if c := h.log.compacted(); len(c) < len(h.log) {
		logs["compacted log"] = c
	}
	state, streams, shares, consumers := persistedState(h.g), persistedStreamsGroup(h.g), persistedShareGroup(h.g), persistedConsumerGroup(h.g)
	for name, log := range logs {
		replayed, generation := h.replay(log), ""
		if replayed.classic != nil {
			generation = fmt.Sprintf("%+v", replayed.classic.value())
		}
		if generation != h.loggedGeneration {
			h.t.Fatalf("replay of the %s gives the generation\n%s\nwant\n%s", name, generation, h.loggedGeneration)
		}
		if got, want := persistedState(replayed), state; got != want {
			h.t.Fatalf("replay of the %s gives\n%s\nwant the state of the group\n%s", name, got, want)
		}
		if h.g.consumer != nil || h.g.streams != nil || h.g.shares != nil {
			replayed.Loaded(h.view, h.now)
		}
		if got, want := persistedStreamsGroup(replayed), streams; got != want {
			h.t.Fatalf("replay of the %s gives\n%s\nwant the state of the group\n%s", name, got, want)
		}
		if got, want := persistedShareGroup(replayed), shares; got != want {
			h.t.Fatalf("replay of the %s gives\n%s\nwant the state of the group\n%s", name, got, want)
		}
		if got, want := persistedConsumerGroup(replayed), consumers; got != want {
			h.t.Fatalf("replay of the %s gives\n%s\nwant the state of the group\n%s", name, got, want)
		}
	}
}

// checkOffsets compares the committed offsets with those that follow from the log.
func (h *harness) checkOffsets() {
	h.t.Helper()
	want := h.log.offsets()
	for _, topic := range h.g.offsets.topics {
		for p, c := range topic.partitions {
			key := string(encodeKey(offsetRecord, h.g.id, topic.name, p))
			if v, err := readOffsetValue(want[key]); err != nil || v.offset != c.offset || v.committedAt != c.committedAt {
				h.t.Fatalf("offset of %s/%d = %d, committed at %d; want %d, committed at %d, as in the log (read error: %v)",
					topic.name, p, c.offset, c.committedAt, v.offset, v.committedAt, err)
			}
			delete(want, key)
		}
	}
	if len(want) > 0 {
		h.t.Fatalf("committed offsets that are in the log but not in the group = %d, want 0", len(want))
	}
}

// compacted returns a log with only the last record of each key.
func compacted(log []Record) []Record {
	last := map[string]int{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	var kept []Record
	for i, r := range log {
		if last[string(r.Key)] == i {
			kept = append(kept, r)
		}
	}
	return kept
}

func (h *harness) replayed() *Group {
	h.t.Helper()
	return h.replay(h.log)
}

func (h *harness) replay(log testLog) *Group {
	h.t.Helper()
	g := New(h.g.id, h.config)
	log.replay(h.t, g)
	return g
}

// persistedState formats the persisted state that is common to all types of groups: offsets and history.
func persistedState(g *Group) string {
	var b bytes.Buffer
	for _, topic := range g.offsets.sorted() {
		for _, p := range topic.sorted() {
			if o, committed := topic.partitions[p]; committed {
				fmt.Fprintf(&b, "offset %s %s/%d %d %d %d %d %s\n", topic.id, topic.name, p, o.offset, o.leaderEpoch, o.committedAt, o.expiresAt(), o.metadata())
			}
			for i, o := range topic.pending[p] {
				// If a transaction commits several offsets of a partition, only the last one counts. The group
				// keeps the earlier ones until the record of the last one is committed, but a replay does not.
				if !slices.ContainsFunc(topic.pending[p][i+1:], func(later pendingOffset) bool { return later.producer == o.producer }) {
					fmt.Fprintf(&b, "pending of %d: %d %d %d %q, outdated %v\n", o.producer, o.offset, o.leaderEpoch, o.committedAt, o.metadata(), o.outdated)
				}
			}
		}
	}
	for _, p := range g.history.past {
		fmt.Fprintf(&b, "history %d %x\n", p.number, p.value)
	}
	return b.String()
}

// call sends a request and returns the number of the call.
func (h *harness) call(q wire.GroupRequest) Call {
	h.t.Helper()
	h.calls++
	h.parked[h.calls] = true
	h.apply(h.g.Handle(q, h.calls, h.view, h.now))
	return h.calls
}

// replyTo returns the reply to a call, which must have been answered.
func replyTo[R wire.GroupReply](h *harness, call Call) R {
	h.t.Helper()
	reply, ok := h.answers[call].(R)
	if !ok {
		h.t.Fatalf("reply to call %d = %T %+v, want %T", call, h.answers[call], h.answers[call], reply)
	}
	return reply
}

// ask sends a request that is answered at once, and returns the reply.
func ask[R wire.GroupReply](h *harness, q wire.GroupRequest) R {
	h.t.Helper()
	return replyTo[R](h, h.call(q))
}

// wantParked checks that calls have no answer yet.
func (h *harness) wantParked(calls ...Call) {
	h.t.Helper()
	for _, c := range calls {
		if !h.parked[c] {
			h.t.Fatalf("call %d received the answer %+v, want it parked", c, h.answers[c])
		}
	}
}

// advance advances the clock, and calls Tick at each deadline of the group in this time.
func (h *harness) advance(wait time.Duration) {
	h.t.Helper()
	end := h.now.Add(wait)
	for ticks := 0; !h.deadline.IsZero() && !h.deadline.After(end); ticks++ {
		if ticks > 10_000 {
			h.t.Fatalf("ticks until %v = %d, want at most 10,000", h.deadline, ticks)
		}
		if h.deadline.After(h.now) {
			h.now = h.deadline
		}
		h.apply(h.g.Tick(h.view, h.now))
	}
	h.now = end
}

// failover lets the log accept all pending commits. Then another coordinator loads the group.
func (h *harness) failover() {
	h.t.Helper()
	for _, c := range h.appending {
		h.log.settle(c, nil)
	}
	h.appending = nil
	h.g = h.replayed()
	clear(h.parked)
	h.apply(h.g.Loaded(h.view, h.now))
}

func wantError(t *testing.T, err error, want wire.ErrorCode) {
	t.Helper()
	if want == wire.None && err == nil {
		return
	}
	if !errors.Is(err, want) {
		t.Fatalf("error = %v, want %v", err, want)
	}
}

// joinRequest returns the JoinGroup of a consumer.
func joinRequest(member wire.MemberID, protocols ...string) *wire.JoinGroup {
	q := &wire.JoinGroup{
		Group: "g", Member: member, ClientID: "client", ClientHost: "/127.0.0.1",
		SessionTimeout: 10 * time.Second, RebalanceTimeout: 60 * time.Second, ProtocolType: "consumer",
	}
	if len(protocols) == 0 {
		protocols = []string{"range"}
	}
	for _, p := range protocols {
		q.Protocols = append(q.Protocols, wire.GroupProtocol{Name: p, Metadata: subscriptionBytes("orders")})
	}
	return q
}

// requestMemberID sends the first JoinGroup of a client that must join again with its member id. After this request,
// the member is pending.
func (h *harness) requestMemberID() *wire.JoinedGroup {
	h.t.Helper()
	q := joinRequest("")
	q.MustKnowID = true
	return ask[*wire.JoinedGroup](h, q)
}

func withInstance(instance string, q *wire.JoinGroup) *wire.JoinGroup {
	q.Instance = instance
	return q
}

// newSubscription encodes the metadata of a consumer, as the consumer itself does.
func newSubscription(s *embeddedSubscription) []byte {
	w := writer{}
	w.Int16(s.version)
	w.Array(len(s.topics))
	for _, topic := range s.topics {
		w.Text(topic)
	}
	w.Bytes(s.userData)
	if s.version >= 1 {
		w.topicPartitions(s.owned)
	}
	if s.version >= 2 {
		w.Int32(s.generation)
	}
	if s.version >= 3 {
		w.Nullable(s.rack)
	}
	return w.Written
}

func subscriptionBytes(topics ...string) []byte {
	return newSubscription(&embeddedSubscription{topics: topics})
}

// cooperativeSubscription returns the metadata of a cooperative consumer.
func cooperativeSubscription(owned ...topicPartitions) []byte {
	return newSubscription(&embeddedSubscription{version: 1, topics: []string{"orders"}, owned: owned})
}

func assignmentBytes(partitions ...int32) []byte {
	return newAssignment(&embeddedAssignment{partitions: []topicPartitions{{"orders", partitions}}})
}

// formGroup returns the members of a new stable group. The first one leads.
func (h *harness) formGroup(n int) []wire.MemberID {
	h.t.Helper()
	var calls []Call
	for range n {
		calls = append(calls, h.call(joinRequest("")))
	}
	return h.stabilize(calls)
}

// stabilize completes the rebalance of the members that joined with these calls, and returns the ids of the members.
func (h *harness) stabilize(calls []Call) []wire.MemberID {
	h.t.Helper()
	h.advance(h.config.InitialRebalanceDelay * 3)
	var members []wire.MemberID
	var leader *wire.JoinedGroup
	for _, c := range calls {
		joined := replyTo[*wire.JoinedGroup](h, c)
		wantError(h.t, joined.Err, wire.None)
		members = append(members, joined.Member)
		if joined.Leader == joined.Member {
			leader = joined
		}
	}
	sync := &wire.SyncGroup{Group: "g", Generation: leader.Generation}
	for i, m := range leader.Members {
		var partitions []int32
		for p := i; p < 6; p += len(leader.Members) {
			partitions = append(partitions, int32(p))
		}
		sync.Assignments = append(sync.Assignments, wire.MemberAssignment{Member: m.Member, Assignment: assignmentBytes(partitions...)})
	}
	for _, m := range members {
		if m != leader.Leader {
			h.call(&wire.SyncGroup{Group: "g", Generation: leader.Generation, Member: m})
		}
	}
	sync.Member = leader.Leader
	wantError(h.t, ask[*wire.SyncedGroup](h, sync).Err, wire.None)
	if len(h.parked) > 0 {
		h.t.Fatalf("parked calls in a stable group = %v, want none", h.parked)
	}
	h.wantState(wire.GroupStable)
	return members
}

func (h *harness) wantState(want wire.GroupState) {
	h.t.Helper()
	if got := h.g.Listed().State; got != want {
		h.t.Fatalf("group state = %s, want %s", got, want)
	}
}

func (h *harness) generation() wire.GenerationID { return h.g.classic.generation }

func (h *harness) heartbeat(m wire.MemberID) error {
	h.t.Helper()
	return ask[*wire.GroupHeartbeatReply](h, &wire.GroupHeartbeat{Group: "g", Generation: h.generation(), Member: m}).Err
}

// commit commits an offset of partition 0 of topic orders.
func (h *harness) commit(m wire.MemberID, offset int64) error {
	h.t.Helper()
	reply := ask[*wire.CommittedOffsets](h, &wire.CommitOffsets{
		Group: "g", Member: m, Generation: h.generation(),
		Offsets: []wire.OffsetCommit{{Topic: "orders", Offset: wire.Offset(offset), LeaderEpoch: 3}},
	})
	return errors.Join(slices.Concat([]error{reply.Err}, reply.Errs)...)
}

// committed returns the committed offset of a partition of topic orders.
func (h *harness) committed(partition int32) wire.Offset {
	h.t.Helper()
	reply := ask[*wire.FetchedOffsets](h, &wire.FetchOffsets{
		Group: "g", MemberEpoch: -1, Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{partition}}},
	})
	wantError(h.t, reply.Err, wire.None)
	return reply.Offsets[0].Offset
}

// commitRequest returns an OffsetCommit without member.
func commitRequest(offsets ...wire.OffsetCommit) *wire.CommitOffsets {
	return &wire.CommitOffsets{Group: "g", Generation: wire.NoGeneration, Offsets: offsets}
}

// wantCommitted sends an OffsetCommit and checks the error of each offset.
func (h *harness) wantCommitted(q *wire.CommitOffsets, want ...wire.ErrorCode) {
	h.t.Helper()
	reply := ask[*wire.CommittedOffsets](h, q)
	if len(reply.Errs) != len(want) {
		h.t.Fatalf("errors in the reply = %d, want %d", len(reply.Errs), len(want))
	}
	for i, w := range want {
		wantError(h.t, reply.Errs[i], w)
	}
}
