package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// maxBatchBytes is the size of the largest batch that the log accepts: half of the default segment size of the
// offsets topic.
const maxBatchBytes = 50 << 20

func recordsSize(records []Record) (size int) {
	for _, r := range records {
		size += len(r.Key) + len(r.Value)
	}
	return size
}

// fill adds members until the group rejects one, and returns their number.
func (h *consumerHarness) fill(name string) int {
	h.t.Helper()
	for n := range 1500 {
		if m := h.client(fmt.Sprint(name, n), "t").join(); m.err != nil {
			m.wantError(wire.GroupMaxSizeReached)
			return n
		}
	}
	return 1500
}

func TestExpiryOfAllMembersWithLongNamesFitsIntoOneBatch(t *testing.T) {
	slow.Test(t)
	for name, c := range map[string]struct {
		group wire.GroupID
		id    string
	}{
		"long member ids": {"g", strings.Repeat("m", 32_000)},
		"long group name": {wire.GroupID(strings.Repeat("g", 32_000)), "m"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newConsumerHarness(t, map[string]int{"t": 4})
			h.checksReplay = false
			h.g = New(c.group, h.config(nil))
			if n := h.fill(c.id); n < 100 {
				t.Errorf("group is full with %d members, want at least 100", n)
			}
			h.now = h.last.Deadline // deadline of all members
			h.apply(h.g.Tick(h.view, h.now))
			if !h.g.empty() {
				t.Error("group has members after all sessions have expired, want none")
			}
			if size := recordsSize(h.last.Records); size > maxBatchBytes {
				t.Errorf("records of the expiry of all members have %d bytes, want at most %d", size, maxBatchBytes)
			}
			if m := h.client("another", "t").join(); m.err != nil {
				t.Errorf("join of a group that is empty again returned %v, want no error", m.err)
			}
		})
	}
}

func TestMatchesOfManyPatternsAreLoggedOverSeveralHeartbeats(t *testing.T) {
	slow.Test(t)
	topics := map[string]int{}
	for n := range 50 { // few topics with very long names, so that assignments are computed quickly
		topics[fmt.Sprintf("%s-%d", strings.Repeat("t", 4000), n)] = 1
	}
	h := newConsumerHarness(t, topics)
	h.checksReplay = false
	members := make([]*consumerClient, 45)
	for n := range members {
		members[n] = h.client(fmt.Sprint("m", n))
		members[n].pattern = fmt.Sprintf("t.*|none-%d", n)
		members[n].join()
		if members[n].err != nil {
			t.Fatalf("join of member %d returned %v, want no error", n, members[n].err)
		}
	}
	topics["t-new"] = 1
	h.setTopics(topics)
	h.log = nil
	for range 10 {
		members[0].heartbeat()
		if size := recordsSize(h.last.Records); size > maxTurnBytes+h.g.config.MaxRecordBytes {
			t.Fatalf("records of one heartbeat have %d bytes, want at most %d", size, maxTurnBytes+h.g.config.MaxRecordBytes)
		}
	}
	for text, names := range h.g.consumer.loggedPatterns {
		if len(names) != 51 {
			t.Errorf("logged topics of pattern %s = %d, want 51", text, len(names))
		}
	}
}

func TestFullConsumerGroupRejectsNewMembers(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 4})
	h.configure(func(c *Config) { c.ConsumerMaxSize = 2 })
	first := h.client("first", "t").join()
	static := h.client("static", "t").withInstance("i").join()
	third := h.client("third", "t").join()
	third.wantError(wire.GroupMaxSizeReached)
	first.join() // an existing member may join again
	if first.err != nil {
		t.Errorf("repeated join of a member returned %v, want no error", first.err)
	}
	static.pause()
	static.id = "static-2"
	static.join() // a new member may take over an existing instance id
	if static.err != nil {
		t.Errorf("join with an existing instance id returned %v, want no error", static.err)
	}
}

func TestTargetAssignmentOfMemberIsLimitedToRecordSize(t *testing.T) {
	slow.Test(t)
	h := newConsumerHarness(t, map[string]int{"t": 5000, "u": 5000})
	h.configure(func(c *Config) { c.MaxRecordBytes = 16 << 10 })
	m := h.client("m", "t", "u").join()
	// A record has room for 4096 partitions, and the target assignment of a member takes at most a third of a record. The test allows
	// two thirds.
	if n := m.assigned.count(); n < 1000 || n > 4096/3*2 {
		t.Errorf("assigned partitions = %d, want 1000 to %d", n, 4096/3*2)
	}
	for _, r := range h.log {
		if len(r.Value) > 16<<10 {
			t.Errorf("record value has %d bytes, want at most %d", len(r.Value), 16<<10)
		}
	}
	other := h.client("other", "t", "u").join()
	h.stabilize(m, other)
	if m.assigned.count()+other.assigned.count() < 2000 {
		t.Errorf("two members have %d and %d partitions, want at least 2000 together", m.assigned.count(), other.assigned.count())
	}
}

// The key of a record has 16 bits for the length of a member id. With a longer id, the next coordinator would lose the member.
func TestMemberIDFitsIntoKeyOfRecord(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"orders": 2})
	join := func(id wire.MemberID, clientID string) *wire.ConsumerHeartbeatReply {
		return h.ask(&wire.ConsumerHeartbeat{
			Group: h.g.id, Member: id, ClientID: clientID, MemberEpoch: wire.MemberJoins, RebalanceTimeout: time.Minute,
			OwnedTold: true, Subscribed: true, Topics: []string{"orders"},
		}).(*wire.ConsumerHeartbeatReply)
	}
	longest := strings.Repeat("x", maxStringBytes)
	wantError(t, join(wire.MemberID(longest+"x"), "").Err, wire.InvalidRequest)
	wantError(t, join(wire.MemberID(longest), "").Err, wire.None)
	if reply := join("", longest); reply.Err != nil || len(reply.Member) > maxStringBytes {
		t.Errorf("id for a consumer with a long client id has %d bytes (%v), want at most %d", len(reply.Member), reply.Err, maxStringBytes)
	}
	classic := joinRequest("")
	classic.ClientID, classic.MustKnowID = longest, true
	if reply := h.ask(classic).(*wire.JoinedGroup); reply.Member == "" || len(reply.Member) > maxStringBytes {
		t.Errorf("id for a classic member with a long client id has %d bytes (%v), want 1 to %d", len(reply.Member), reply.Err, maxStringBytes)
	}
	h.failover()
	if got := len(h.g.consumer.members); got != 2 {
		t.Errorf("members after a failover = %d, want 2", got)
	}
}
