package group

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// manyTopics returns a cluster with n topics, some of which match expensivePattern. The others have the longest allowed
// names, and do not match.
func manyTopics(n, matching int) *cluster {
	topics := make(map[string]int, n)
	for i := range n {
		name := fmt.Sprintf("%s%05d", strings.Repeat("t", 244), i)
		if i < matching {
			name = fmt.Sprintf("first-%d", i)
		}
		topics[name] = 1
	}
	return clusterOf(topics)
}

// expensivePattern matches the topics of manyTopics whose names begin with "first-". It has almost a thousand instructions.
var expensivePattern = "first-.*|" + strings.Repeat("x", smallPatternInstructions-20)

// subscribeRequest returns a heartbeat of a member that owns no partitions. The heartbeat contains the pattern only if
// epoch is MemberJoins.
func subscribeRequest(member wire.MemberID, epoch int32, pattern string) *wire.ConsumerHeartbeat {
	q := &wire.ConsumerHeartbeat{
		Group: "g", Member: member, MemberEpoch: epoch, ClientID: "c", ClientHost: "/h", RebalanceTimeout: time.Minute, OwnedTold: true,
	}
	if epoch == wire.MemberJoins {
		q.Subscribed, q.Pattern = true, &pattern
	}
	return q
}

// A turn is the handling of one request or tick. In each turn, the coordinator compares only a limited number of topic
// names with a pattern.
func TestMatchingIsSplitIntoBoundedTurns(t *testing.T) {
	const topics, first = 2000, 3
	h := newHarness(t)
	h.skipReplayCheck = true
	h.view = manyTopics(topics, first)
	joined := ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", wire.MemberJoins, expensivePattern))
	wantError(t, joined.Err, wire.None)
	p := h.g.consumer.subs.patterns[expensivePattern]
	// A name of 249 bytes takes up to 250*stepsPerByte steps. Only the topics "first-N" have shorter names.
	perTurn := maxStepsPerTurn/(p.stepsPerByte*250) + 1 + first
	turns := 1
	for before := 0; p.round != nil; turns++ {
		if done := p.round.next - before; done == 0 || done > perTurn {
			t.Fatalf("turn %d matched %d names, want 1 to %d", turns, done, perTurn)
		}
		before = p.round.next
		if !h.deadline.Equal(h.now) {
			t.Fatalf("next tick is due at %s, want now, %s", h.deadline, h.now)
		}
		if turns == 3 { // another request is handled between two turns
			wantError(t, ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("n", wire.MemberJoins, "")).Err, wire.None)
		}
		h.apply(h.g.Tick(h.view, h.now))
	}
	if turns < topics/perTurn {
		t.Errorf("%d names were matched in %d turns, want at most %d names per turn", topics, turns, perTurn)
	}
	if !h.deadline.After(h.now) {
		t.Errorf("next tick after all names were matched is due at %v, want later than %v", h.deadline, h.now)
	}
	reply := ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", joined.MemberEpoch, ""))
	if got := len(reply.Assignment); got != first {
		t.Errorf("assigned topics = %d, want %d: %+v", got, first, reply)
	}
}

func TestPreviousMatchesStayValidUntilMatchingEnds(t *testing.T) {
	const topics, first = 2000, 3
	h := newHarness(t)
	h.skipReplayCheck = true
	h.view = manyTopics(topics, first)
	joined := ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", wire.MemberJoins, expensivePattern))
	h.advance(0)
	before := ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", joined.MemberEpoch, ""))
	if got := len(before.Assignment); got != first {
		t.Fatalf("assigned topics = %d, want %d", got, first)
	}
	h.failover()
	if h.g.consumer.subs.patterns[expensivePattern].round == nil {
		t.Fatal("the next coordinator matched all names in the turn in which it loaded the group, want several turns")
	}
	q := subscribeRequest("m", before.MemberEpoch, "")
	q.Owned = before.Assignment
	for range 2 { // before and after the matching ends
		if reply := ask[*wire.ConsumerHeartbeatReply](h, q); reply.Err != nil || reply.MemberEpoch != before.MemberEpoch {
			t.Errorf("reply of the next coordinator = %+v, want epoch %d as before", reply, before.MemberEpoch)
		}
		h.advance(0)
	}
}

func TestTopicsCreatedDuringMatchingAreMatched(t *testing.T) {
	p, err := compilePattern(expensivePattern)
	if err != nil {
		t.Fatal(err)
	}
	p.resolve(manyTopics(500, 0))
	if p.round == nil {
		t.Fatal("all names were matched in one turn, want several turns")
	}
	for later := manyTopics(600, 2); p.round != nil; {
		p.resolve(later)
	}
	if len(p.matched) != 2 {
		t.Errorf("matching names = %d, want 2", len(p.matched))
	}
}

// freshNames is a cluster that returns a new list of topic names on each call, as a broker does.
type freshNames struct{ *cluster }

func (f freshNames) TopicNames() []string { return slices.Clone(f.names) }

func TestKnownNamesAreNotMatchedAgain(t *testing.T) {
	s := newSubscriptions()
	view := freshNames{manyTopics(500, 3)}
	s.resolve(view)
	s.add(nil, expensivePattern)
	for turns := 0; s.unfinished; turns++ {
		if turns > 500 {
			t.Fatalf("matching goes on after %d turns, want an end after at most 500", turns)
		}
		s.resolve(view)
	}
	p, steps := s.patterns[expensivePattern], 0
	if p.match(view, view.TopicNames(), &steps); len(p.matched) != 3 || p.round != nil || steps != 0 {
		t.Errorf("matching names = %d, steps for names already matched = %d; want 3 and 0", len(p.matched), -steps)
	}
}

// A short pattern can compile to very many instructions. The instructions must be counted without compiling the
// pattern.
func TestInstructionCountBoundsCompiledPattern(t *testing.T) {
	for _, text := range []string{
		"", ".*", "a|b|c", "(a|bc)*", "x{3,9}", "x{3,}", "(ab?){0,40}", "[a-z0-9._-]+", `\pL{20}`, "(?i)straße", "((a{3}){3}){3}", `^\bx\b$`,
		"(a*|b+|c?)(d|)", "a{0}", "(?:a{5}){5,9}", "log-(eu|us|ap)-[0-9]{1,3}",
	} {
		parsed, err := syntax.Parse(text, syntax.Perl)
		if err != nil {
			t.Fatal(err)
		}
		counted := countInstructions(parsed)
		program, err := syntax.Compile(parsed.Simplify())
		if err != nil {
			t.Fatal(err)
		}
		if n := len(program.Inst) - 2; n > counted || counted > 3*n+3 { // without InstFail and InstMatch, which every program has
			t.Errorf("bound on the instructions of %q = %d, want %d to %d", text, counted, n, 3*n+3)
		}
	}
}

// listPattern returns topic names, and a pattern for them in which each name has the given format.
func listPattern(n int, format string) (topics map[string]int, pattern string) {
	topics, parts := map[string]int{}, []string{}
	for i := range n {
		name := fmt.Sprintf("%08x-orders-of-the-region", uint32(i)*2654435761) // few common prefixes
		topics[name], parts = 1, append(parts, fmt.Sprintf(format, name))
	}
	return topics, strings.Join(parts, "|")
}

func TestPatternWithListOfNamesSelectsThem(t *testing.T) {
	slow.Test(t)
	for _, format := range []string{"%s", "(^%s$)", ".*(?:%s).*", `%s(\.[a-z]{1,32})?`} {
		for _, n := range []int{40, 400} {
			topics, text := listPattern(n, format)
			topics["other"] = 1
			h := newConsumerHarness(t, topics)
			m := h.client("m")
			m.pattern = wire.IncludeInternalTopics + text
			if m.join(); m.err != nil {
				t.Fatalf("%d names like %s: error %v, want none", n, format, m.err)
			}
			for h.g.consumer.subs.unfinished {
				h.advance(0)
			}
			if h.stabilize(m); len(m.assigned) != n {
				t.Errorf("%d names like %s: assigned topics = %d, want all", n, format, len(m.assigned))
			}
		}
	}
}

func TestLongestPatternFitsIntoKeyOfRecord(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 1})
	m := h.client("m")
	m.pattern = wire.IncludeInternalTopics + "t|" + strings.Repeat("x", maxPatternBytes-2)
	h.stabilize(m.join())
	h.failover()
	h.stabilize(m)
	m.wantPartitions(0)
}

// Not every client passes INVALID_REGULAR_EXPRESSION to the application.
func TestPatternsBeyondLimitsAreInvalidRequests(t *testing.T) {
	long := strings.Repeat("x", smallPatternBytes)
	for _, text := range []string{
		strings.Repeat("x", maxPatternBytes+1), strings.Repeat("(a{0,900})", 400), strings.Repeat("[ab]{1000}", 2), "a{2000}",
		"((a{100}){100}){100}", strings.Repeat("(", 2000) + strings.Repeat(")", 2000), strings.Repeat("a{9}", 8000),
		long + `\pL`, long + `(?i)[a-\x{1e000}]`, long + "(?i)[a-\U0001e000]",
	} {
		if _, err := compilePattern(text); !errors.Is(err, wire.InvalidRequest) {
			t.Errorf("pattern %.20q of %d bytes: error %v, want INVALID_REQUEST", text, len(text), err)
		}
	}
}

func TestLargePatternIsRefusedUntilUpgradeIsFinished(t *testing.T) {
	for text, want := range map[string]wire.ErrorCode{
		strings.Repeat("x", smallPatternInstructions):        wire.None,
		strings.Repeat("x", smallPatternInstructions+1):      wire.InvalidRequest,
		"[" + strings.Repeat("x", smallPatternBytes-2) + "]": wire.None,
		"[" + strings.Repeat("x", smallPatternBytes-1) + "]": wire.InvalidRequest,
	} {
		h := newConsumerHarness(t, nil)
		h.configure(func(c *Config) { c.SmallPatternsOnly = true })
		if err := h.ask(subscribeRequest("m", wire.MemberJoins, wire.IncludeInternalTopics+text)).Failure(); wire.Code(err) != want {
			t.Errorf("pattern of %d bytes: error %v, want %s", len(text), err, want.Name())
		}
	}
}

func TestMembersWithInvalidPatternFromLogGetError(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 1})
	m, later := h.client("m", "t").join(), h.client("later")
	metadata := h.g.consumer.byID[m.id].metadata
	metadata.pattern, later.pattern = "(", "("
	h.log = append(h.log, newMemberRecord("g", m.id, metadata))
	h.failover()
	m.heartbeat()
	m.wantError(wire.InvalidRegularExpression)
	later.join().wantError(wire.InvalidRegularExpression)
	m.leave()
	if m.err != nil {
		t.Errorf("leaving returned %v, want no error", m.err)
	}
}

func TestTopicMissingDuringMatchingIsStillMatched(t *testing.T) {
	p, err := compilePattern(".*00250|" + strings.Repeat("x", smallPatternInstructions-20))
	if err != nil {
		t.Fatal(err)
	}
	complete, reduced := manyTopics(500, 0), manyTopics(500, 0)
	name := complete.names[250]
	delete(reduced.topics, name)
	reduced.names = slices.Delete(reduced.names, 250, 251)
	p.resolve(complete)
	for p.round != nil && p.round.next <= 250 {
		p.resolve(reduced)
	}
	if p.round == nil {
		t.Fatal("all names were matched in the turn in which the topic was missing, want names left for the next turn")
	}
	for p.round != nil {
		p.resolve(complete)
	}
	if !slices.Equal(p.matched, []string{name}) {
		t.Errorf("matching names = %q, want only %q", p.matched, name)
	}
}

// On an overloaded broker every tick is late. In a late tick, the coordinator expires no members. But it must
// continue to match names.
func TestLateTicksContinueMatching(t *testing.T) {
	h := newHarness(t)
	h.skipReplayCheck = true
	h.view = manyTopics(500, 3)
	wantError(t, ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", wire.MemberJoins, expensivePattern)).Err, wire.None)
	p := h.g.consumer.subs.patterns[expensivePattern]
	for turns := 0; p.round != nil; turns++ {
		if turns > 500 {
			t.Fatalf("matched names after %d turns = %d, want all %d", turns, p.round.next, len(p.round.names))
		}
		h.stall(maxTickDelay + time.Millisecond)
	}
	if len(p.matched) != 3 {
		t.Errorf("matching names = %d, want 3", len(p.matched))
	}
}

func TestInvalidPatternsAreRejected(t *testing.T) {
	for _, text := range []string{"(", "a)(b", "[", "*", `\1`, "(?=a)", "\xff"} {
		if _, err := compilePattern(text); !errors.Is(err, wire.InvalidRegularExpression) {
			t.Errorf("pattern %.20q: error %v, want INVALID_REGULAR_EXPRESSION", text, err)
		}
	}
}

func TestPatternFollowsCreatedAndDeletedTopics(t *testing.T) {
	p, err := compilePattern("t[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	topics := map[string]int{}
	for i := range 60 {
		topics[fmt.Sprintf("t%d", i)] = 1
		topics[fmt.Sprintf("u%d", i)] = 1
		if i%3 == 0 {
			delete(topics, fmt.Sprintf("t%d", i/2))
		}
		c := clusterOf(topics)
		p.resolve(c)
		want := []string{}
		for _, name := range c.names {
			if strings.HasPrefix(name, "t") {
				want = append(want, name)
			}
		}
		if !slices.Equal(p.matched, want) {
			t.Fatalf("matching names after %d changes = %v, want %v", i, p.matched, want)
		}
	}
}

// FuzzCompilePattern checks that every pattern is compiled within the limits or rejected.
func FuzzCompilePattern(f *testing.F) {
	for _, text := range []string{"", ".*", "a)(b", "(?i)x{3,9}", "[[:alpha:]]+", `\Qa.b\E`, "(a*)*", "\x00"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := compilePattern(text)
		if err != nil {
			if !errors.Is(err, wire.InvalidRegularExpression) && !errors.Is(err, wire.InvalidRequest) {
				t.Errorf("pattern %q: error %v, want INVALID_REGULAR_EXPRESSION or INVALID_REQUEST", text, err)
			}
			return
		}
		p.resolve(clusterOf(map[string]int{"a": 1, "b.c": 2, "__x": 1}))
	})
}
