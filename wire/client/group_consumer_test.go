package client_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// journal stores the calls of a member's assignment callbacks, in order.
type journal struct {
	mu      sync.Mutex
	entries []string
}

func (j *journal) note(what string) func([]client.PartitionName) {
	return func(names []client.PartitionName) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.entries = append(j.entries, what+" "+short(names))
	}
}

func short(names []client.PartitionName) string {
	var list []string
	for _, name := range names {
		list = append(list, fmt.Sprintf("%s/%d", name.Topic, name.Partition))
	}
	return strings.Join(list, " ")
}

func (j *journal) all() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.entries)
}

func (j *journal) options() []client.GroupOption {
	return []client.GroupOption{
		client.OnAssigned(j.note("assigned")), client.OnRevoked(j.note("revoked")), client.OnLost(j.note("lost")),
	}
}

// join returns a new member of group g that reads topic t.
func join(t testing.TB, c *client.Client, options ...client.GroupOption) *client.GroupConsumer {
	t.Helper()
	g, err := c.NewGroupConsumer("g", append([]client.GroupOption{client.Topics("t")}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// pollUntil polls the members in turn until done returns true, and returns all their records.
func pollUntil(t testing.TB, done func() bool, members ...*client.GroupConsumer) []client.Record {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	var got []client.Record
	for !done() {
		for _, g := range members {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
			records, err := g.Poll(ctx)
			cancel()
			if err != nil && !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("Poll returned %v, want no error other than context.DeadlineExceeded", err)
			}
			got = append(got, records...)
		}
		if time.Now().After(deadline) {
			for _, g := range members {
				t.Logf("member %s owns %v", g.MemberID(), g.Owned())
			}
			t.Fatal("condition of pollUntil after 20s = false, want true")
		}
	}
	return got
}

func owns(g *client.GroupConsumer, n int) func() bool {
	return func() bool { return len(g.Owned()) == n }
}

func TestMembersSharePartitionsAndTakeOverAfterClose(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 4)
	c := connect(t, serve(t, b))
	for p := range int32(4) {
		fill(t, c, "t", p, numbered(50)...)
	}
	var first, second journal
	one := join(t, c, append(first.options(), client.WithClientID("one"))...)
	got := read(t, one, 200)
	two := join(t, c, append(second.options(), client.WithClientID("two"))...)
	got = append(got, pollUntil(t, func() bool { return owns(one, 2)() && owns(two, 2)() }, one, two)...)
	if len(got) != 200 {
		t.Errorf("records read by both members = %d, want each of 200 once", len(got))
	}
	want := []string{"assigned t/0 t/1 t/2 t/3", "revoked t/1 t/3"}
	if !slices.Equal(first.all(), want) || !slices.Equal(second.all(), []string{"assigned t/1 t/3"}) {
		t.Errorf("callbacks = %q and %q, want %q and t/1 t/3 assigned", first.all(), second.all(), want)
	}
	if err := one.Close(); err != nil {
		t.Error(err)
	}
	fill(t, c, "t", 0, "after")
	if got := read(t, two, 1); string(got[0].Value) != "after" || len(two.Owned()) != 4 {
		t.Errorf("remaining member read %q and owns %v, want \"after\" and 4 partitions", got[0].Value, two.Owned())
	}
}

func TestMemberCommitsBeforePartitionIsRevoked(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 2)
	c := connect(t, serve(t, b))
	for p := range int32(2) {
		fill(t, c, "t", p, numbered(10)...)
	}
	var order []string
	one := join(t, c, client.WithClientID("one"), client.CommitEvery(time.Hour), client.OnRevoked(func(names []client.PartitionName) {
		order = append(order, fmt.Sprint("revoked at ", b.Committed("g", names[0].Topic, names[0].Partition)))
	}))
	read(t, one, 20)
	two := join(t, c, client.WithClientID("two"))
	pollUntil(t, owns(two, 1), one, two)
	if !slices.Equal(order, []string{"revoked at 10"}) {
		t.Errorf("calls of OnRevoked with the committed offset = %q, want one with offset 10", order)
	}
	// The member commits its start offset 0 at once. CommitEvery delays the commit of offset 10 for an hour.
	if b.Committed("g", "t", 0) > 0 {
		t.Errorf("committed offset of the remaining partition = %d, want at most 0", b.Committed("g", "t", 0))
	}
}

func TestGroupContinuesAtCommittedOffset(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	fill(t, c, "t", 0, numbered(10)...)
	g := join(t, c, client.WithMaxPollRecords(4))
	read(t, g, 4)
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	g = join(t, c, client.ManualCommit())
	got := read(t, g, 6)
	if got[0].Offset != 4 {
		t.Errorf("first offset after automatic commits = %d, want 4", got[0].Offset)
	}
	if err := g.CommitSync(t.Context(), client.After(got[:3]...)...); err != nil {
		t.Fatal(err)
	}
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	g = join(t, c)
	if got := read(t, g, 3); got[0].Offset != 7 {
		t.Errorf("first offset after CommitSync = %d, want 7", got[0].Offset)
	}
}

func TestAutoCommitCommitsAtInterval(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	fill(t, c, "t", 0, numbered(10)...)
	g := join(t, c, client.CommitEvery(20*time.Millisecond))
	read(t, g, 10)
	pollUntil(t, func() bool { return b.Committed("g", "t", 0) == 10 }, g)
}

func TestFencedMemberLosesPartitionsAndJoinsAgain(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 2)
	c := connect(t, serve(t, b))
	for p := range int32(2) {
		fill(t, c, "t", p, numbered(5)...)
	}
	var calls journal
	g := join(t, c, append(calls.options(), client.WithClientID("one"), client.ManualCommit())...)
	got := read(t, g, 10)
	b.Expire("g", "one")
	if err := g.CommitSync(t.Context(), client.After(got...)...); !errors.Is(err, client.ErrNotOwned) && !errors.Is(err, wire.UnknownMemberID) {
		t.Errorf("CommitSync of an expired member = %v, want ErrNotOwned or UNKNOWN_MEMBER_ID", err)
	}
	again := pollUntil(t, func() bool { return len(calls.all()) == 3 }, g)
	again = append(again, read(t, g, 10-len(again))...)
	want := []string{"assigned t/0 t/1", "lost t/0 t/1", "assigned t/0 t/1"}
	if !slices.Equal(calls.all(), want) || len(again) != 10 {
		t.Errorf("callbacks = %q, want %q; records read again = %d, want 10", calls.all(), want, len(again))
	}
}

func TestMemberWithoutPollLosesPartitions(t *testing.T) {
	t.Parallel()
	b := nativetest.New()
	b.CreateTopic("t", 2)
	c := connect(t, serve(t, b))
	var calls journal
	idle := join(t, c, append(calls.options(), client.WithMaxPollInterval(200*time.Millisecond))...)
	pollUntil(t, owns(idle, 2), idle)
	busy := join(t, c)
	pollUntil(t, owns(busy, 2), busy)
	pollUntil(t, func() bool { return owns(idle, 1)() && owns(busy, 1)() }, idle, busy)
	if got := calls.all(); len(got) < 2 || got[1] != "lost t/0 t/1" {
		t.Errorf("callbacks = %q, want the second to be: lost t/0 t/1", got)
	}
}

func TestStaticMemberKeepsPartitionsAfterRestart(t *testing.T) {
	t.Parallel()
	b := nativetest.New()
	b.CreateTopic("t", 2)
	c := connect(t, serve(t, b))
	static := join(t, c, client.Instance("a"), client.WithClientID("a"))
	other := join(t, c, client.WithClientID("b"))
	both := func() bool { return owns(static, 1)() && owns(other, 1)() }
	pollUntil(t, both, static, other)
	if err := static.Close(); err != nil {
		t.Fatal(err)
	}
	var heartbeats atomic.Int32
	b.FailGroups(func(q wire.GroupRequest) error {
		if _, ok := q.(*wire.ConsumerHeartbeat); ok {
			heartbeats.Add(1)
		}
		return nil
	})
	// If the coordinator had reassigned the partition of the static member, the other member would have it after ten heartbeats.
	pollUntil(t, func() bool { return heartbeats.Load() >= 10 }, other)
	if got := short(other.Owned()); got != "t/1" {
		t.Errorf("partitions of the other member while the static member is away = %s, want t/1", got)
	}
	static = join(t, c, client.Instance("a"), client.WithClientID("a"))
	pollUntil(t, both, static, other)
	if got := short(static.Owned()); got != "t/0" {
		t.Errorf("partitions of the static member after its restart = %s, want t/0", got)
	}
}

func TestStaticMemberWaitsUntilSessionOfKilledInstanceEnds(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	killed := join(t, connect(t, serve(t, b)), client.Instance("a"), client.WithClientID("killed"))
	pollUntil(t, owns(killed, 1), killed)
	again := join(t, c, client.Instance("a"))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := again.Poll(ctx); !errors.Is(err, wire.UnreleasedInstanceID) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Poll = %v, want UNRELEASED_INSTANCE_ID and context.DeadlineExceeded", err)
	}
	b.Expire("g", "killed")
	pollUntil(t, owns(again, 1), again)
}

func TestPollFailsWithoutCommittedOffsetIfConfiguredWithMustBeCommitted(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	fill(t, c, "t", 0, numbered(3)...)
	g := join(t, c, client.MustBeCommitted())
	if _, err := g.Poll(t.Context()); !errors.Is(err, client.ErrNothingCommitted) {
		t.Fatalf("Poll = %v, want ErrNothingCommitted", err)
	}
	if err := g.CommitSync(t.Context()); err != nil || b.Committed("g", "t", 0) != wire.NoOffset {
		t.Errorf("CommitSync = %v and committed offset = %d, want nil and none", err, b.Committed("g", "t", 0))
	}
	if err := g.Seek("t", 0, client.AtOffset(1)); err != nil {
		t.Fatal(err)
	}
	if got := read(t, g, 2); got[0].Offset != 1 {
		t.Errorf("first offset after Seek = %d, want 1", got[0].Offset)
	}
}

func TestMemberRetriesAfterCoordinatorErrors(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	var requests atomic.Int32
	b.FailGroups(func(wire.GroupRequest) error {
		switch requests.Add(1) {
		case 1, 3:
			return wire.CoordinatorLoadInProgress
		case 2, 5:
			return wire.NotCoordinator
		}
		return nil
	})
	var calls atomic.Int32
	c, err := client.NewWith(client.Config{
		Addrs: []string{serve(t, b)}, RetryBackoff: time.Millisecond,
		OnRetry: func(topic string, _ int32, err error) {
			if topic == "" && err != nil {
				calls.Add(1)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	fill(t, c, "t", 0, numbered(3)...)
	g := join(t, c)
	read(t, g, 3)
	if err := g.CommitSync(t.Context()); err != nil {
		t.Error(err)
	}
	if err := c.Close(); err != nil { // waits for all calls of OnRetry
		t.Error(err)
	}
	if requests.Load() < 6 || calls.Load() < 2 {
		t.Errorf("requests = %d, want at least 6; failures reported to OnRetry = %d, want at least 2", requests.Load(), calls.Load())
	}
}

func TestPollReturnsErrorWhenGroupRejectsMember(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	b.FailGroups(func(wire.GroupRequest) error { return wire.Errorf(wire.GroupMaxSizeReached, "the group has 3 members") })
	g := join(t, connect(t, serve(t, b)))
	for range 2 {
		if _, err := g.Poll(t.Context()); !errors.Is(err, wire.GroupMaxSizeReached) {
			t.Errorf("Poll = %v, want GROUP_MAX_SIZE_REACHED", err)
		}
	}
}

func TestGroupPatternMatchesPartOfTopicName(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("log-a", 1)
	b.CreateTopic("log-b", 1)
	b.CreateTopic("other", 1)
	c := connect(t, serve(t, b))
	g, err := c.NewGroupConsumer("g", client.Pattern(regexp.MustCompile("^log-")))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	pollUntil(t, owns(g, 2), g)
	if got := short(g.Owned()); got != "log-a/0 log-b/0" {
		t.Errorf("owned partitions = %s, want log-a/0 log-b/0", got)
	}
}

func TestMemberWaitsForMissingTopic(t *testing.T) {
	b := nativetest.New()
	c := connect(t, serve(t, b))
	g := join(t, c)
	reportsMissingTopic := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		defer cancel()
		_, err := g.Poll(ctx)
		return errors.Is(err, client.ErrUnknownTopic) && errors.Is(err, context.DeadlineExceeded)
	}
	pollUntil(t, reportsMissingTopic)
	b.CreateTopic("t", 1)
	pollUntil(t, owns(g, 1), g)
	fill(t, c, "t", 0, "at last")
	read(t, g, 1)
}

func TestCommitRejectsOnlyPartitionsNotOwned(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	b.CreateTopic("other", 1)
	c := connect(t, serve(t, b))
	g := join(t, c, client.ManualCommit())
	pollUntil(t, owns(g, 1), g)
	err := g.CommitSync(t.Context(), client.GroupOffset{Topic: "other", Offset: 5}, client.GroupOffset{Topic: "t", Offset: 7})
	var of *client.PartitionError
	if !errors.Is(err, client.ErrNotOwned) || !errors.As(err, &of) || of.Topic != "other" {
		t.Errorf("CommitSync = %v, want ErrNotOwned for other/0", err)
	}
	if b.Committed("g", "other", 0) != wire.NoOffset || b.Committed("g", "t", 0) != 7 {
		t.Errorf("committed offsets = %d and %d, want none and 7", b.Committed("g", "other", 0), b.Committed("g", "t", 0))
	}
}

func TestCommitsAreSentInOrder(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	g := join(t, c, client.ManualCommit())
	pollUntil(t, owns(g, 1), g)
	var outcomes []error
	for i := range 100 {
		g.CommitAsync(func(err error) { outcomes = append(outcomes, err) }, client.GroupOffset{Topic: "t", Offset: client.Offset(i)})
	}
	if err := g.CommitSync(t.Context(), client.GroupOffset{Topic: "t", Offset: 100}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(outcomes...); err != nil || len(outcomes) != 100 || b.Committed("g", "t", 0) != 100 {
		t.Errorf("callbacks = %d, errors %v, committed offset = %d, want 100 callbacks without an error and offset 100", len(outcomes), err, b.Committed("g", "t", 0))
	}
}

func TestClosingClientClosesMembers(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	g := join(t, c)
	pollUntil(t, owns(g, 1), g)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Poll(t.Context()); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Poll = %v, want ErrClosed", err)
	}
	if err := g.CommitSync(t.Context(), client.GroupOffset{Topic: "t", Offset: 1}); !errors.Is(err, client.ErrClosed) {
		t.Errorf("CommitSync = %v, want ErrClosed", err)
	}
	if err := g.Close(); err != nil {
		t.Errorf("Close = %v, want nil", err)
	}
}

func TestCloseEndsWaitingPoll(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	g := join(t, c)
	pollUntil(t, owns(g, 1), g)
	polled := make(chan error)
	go func() {
		_, err := g.Poll(context.Background())
		polled <- err
	}()
	if err := g.Close(); err != nil {
		t.Error(err)
	}
	if err := <-polled; !errors.Is(err, client.ErrClosed) {
		t.Errorf("Poll = %v, want ErrClosed", err)
	}
}

func TestInvalidGroupConfigurationIsRejected(t *testing.T) {
	c := connect(t, "127.0.0.1:1")
	for name, options := range map[string][]client.GroupOption{
		"nothing to read":                     nil,
		"single partitions":                   {client.Partition("t", 0, client.Beginning())},
		"one start offset for all partitions": {client.Topics("t"), client.From(client.AtOffset(5))},
		"a maximum poll interval of 0":        {client.Topics("t"), client.WithMaxPollInterval(0)},
		"a commit interval of 0":              {client.Topics("t"), client.CommitEvery(0)},
	} {
		if g, err := c.NewGroupConsumer("g", options...); err == nil {
			t.Errorf("NewGroupConsumer with %s = nil, want an error", name)
			_ = g.Close()
		}
	}
	if _, err := c.NewGroupConsumer("", client.Topics("t")); err == nil {
		t.Error("NewGroupConsumer without a group name = nil, want an error")
	}
}
