package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// scriptedMirror is a broker in memory with one mirror, which goes to its next state with each change.
type scriptedMirror struct {
	*nativetest.Broker

	mu      sync.Mutex
	plan    wire.MirrorPlan
	states  []wire.MirrorStatus
	changes []any // requests that are no dry run
	sourced bool  // a status has needed the source
}

func serveMirror(t *testing.T, plan wire.MirrorPlan, states ...wire.MirrorStatus) (*scriptedMirror, *securityBed) {
	t.Helper()
	s := &scriptedMirror{Broker: nativetest.New(), plan: plan, states: states}
	return s, &securityBed{t: t, bootstrap: "--bootstrap=" + serveInMemory(t, s)}
}

func (s *scriptedMirror) DescribeMirrors(_ context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sourced = s.sourced || q.Groups
	return wire.MirrorList{Mirrors: s.states[:min(1, len(s.states))]}, nil
}

func (s *scriptedMirror) CreateMirror(_ context.Context, q wire.CreateMirror) (wire.MirrorPlan, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !q.DryRun {
		s.changes = append(s.changes, q)
	}
	return s.plan, nil
}

func (s *scriptedMirror) ChangeMirror(_ context.Context, q wire.ChangeMirror) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changes = append(s.changes, q); len(s.states) > 1 {
		s.states = s.states[1:]
	}
	return nil
}

func (s *scriptedMirror) wantChanges(t *testing.T, want ...any) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reflect.DeepEqual(s.changes, want) || s.sourced {
		t.Errorf("changes = %+v, and a status has asked the source: %t; want %+v, false", s.changes, s.sourced, want)
	}
}

// oldMirror returns a mirror with the topics "clicks", which is in order, and "orders", which has the given partitions.
func oldMirror(state wire.MirrorState, partitions ...wire.MirroredPartition) wire.MirrorStatus {
	return wire.MirrorStatus{
		MirrorConfig: wire.MirrorConfig{Name: "old", Source: []string{"kafka1:9092"}}, ClusterID: "abc", Finished: state == wire.MirrorPromoted,
		Mirrored: []wire.MirroredTopic{
			{Name: "clicks", State: state, Partitions: []wire.MirroredPartition{{End: 5, SourceEnd: 5}}},
			{Name: "orders", State: state, Partitions: partitions},
		},
	}
}

func lostAt(offset int) wire.MirroredPartition {
	return wire.MirroredPartition{Start: 2, End: 9, Stopped: true, Restartable: true, Problem: fmt.Sprintf("lost offset %d: troupe mirror restart", offset)}
}

func TestMirrorCreateSendsItsFlagsAndAsksBeforeReverse(t *testing.T) {
	s, b := serveMirror(t, wire.MirrorPlan{Topics: []wire.PlannedTopic{{Name: "clicks"}, {Name: "orders", Existing: true}}})
	checkCommands(t, b.bootstrap, []commandCase{
		{"mirror create old", exitUsage, "the source is missing"},
		{"mirror create old --source=a --topics=", exitUsage, "--topics is empty"},
		{"mirror create old --source=a --source-config=", exitUsage, "--source-config is empty"},
		{"mirror create old --source=SASL_SSL://a:1", exitUsage, "does not encrypt"},
		{"mirror create old --source=a --reverse", exitUsage, "become read-only, and follow a:9092: orders."},
		{"mirror create old --source=a --groups=billing-.* --dry-run", exitDone, "billing-.* is not read as a regular expression"},
	})
	b.expect(exitDone, "mirror old follows 2 topics", "", "", "mirror", "create", "old", "--source=PLAINTEXT://a:1, [::1]", "--topics=a*, b",
		"--exclude-topics=c", "--groups=d", "--exclude-groups=e", "--acls", "--throttle=2MB", "--reverse", "--replace", "--yes")
	s.wantChanges(t, wire.CreateMirror{Replace: true, MirrorConfig: wire.MirrorConfig{
		Name: "old", Source: []string{"a:1", "[::1]:9092"}, Topics: []string{"a*", "b"}, ExcludeTopics: []string{"c"},
		Groups: []string{"d"}, ExcludeGroups: []string{"e"}, ACLs: true, BytesPerSecond: 2 << 20, Reverse: true,
	}})
}

func TestMirrorDryRunFailsWithWhatIsMissing(t *testing.T) {
	s, b := serveMirror(t, wire.MirrorPlan{
		Topics: []wire.PlannedTopic{{Name: "clicks", Problem: "it exists"}, {Name: "orders", Partitions: 3, Records: 70}},
		Groups: []string{"a", "b\x1b"}, Quotas: 4, Missing: []string{"Read on topic orders"}, Notes: []string{"no passwords"},
	})
	b.expect(exitFailed, "groups a, b\\x1b\nquotas 4\n\nTOPIC PARTITIONS RECORDS HERE\norders 3 70 mirrored\n\n"+
		"missing permission Read on topic orders\nnot mirrored clicks: it exists\nnote no passwords\n", "could not copy all", "",
		"mirror", "create", "old", "--source=a", "--quotas", "--dry-run")
	b.expect(exitFailed, "\"missing_permissions\": [\n\"Read on", "could not copy all", "", "mirror", "create", "old", "--source=a", "--dry-run", "--json")
	s.wantChanges(t)
}

func TestMirrorStatusShowsLagFirstCopyAndGroups(t *testing.T) {
	m := oldMirror(wire.MirrorFollowing, wire.MirroredPartition{Start: 100, End: 125, SourceEnd: 200, Behind: 90 * time.Second, FirstCopy: true, Skipped: 7})
	m.Offsets = []wire.MirroredGroup{{Group: "a", Copied: 2}, {Group: "b", Pending: 1, Moved: 1}, {Group: "c", Copied: 1, Moved: 1}, {Group: "d", Problem: "refused"}}
	m.Topics, m.ACLs = []string{"c*", "orders"}, true
	_, b := serveMirror(t, wire.MirrorPlan{}, m)
	b.expect(exitDone, `flags --topics 'c*,orders' --acls
group offsets age unknown

TOPIC STATE PARTITIONS LAG BEHIND FIRST COPY
clicks following 1 0 0s done
orders following 1 75 1m30s 25 %

GROUP OFFSETS COPIED PENDING MOVED
a copied 2 0 0
b pending 0 1 1
c moved 1 0 1
d unknown 0 0 0

skipped orders: 7 offsets, deleted by the source before the copy
group d: refused
`, "", "", "mirror", "status")
	b.expect(exitDone, "\"lag\": 75,\n\"behind_seconds\": 90,\n\"first_copy\": true", "", "", "mirror", "status", "old", "--json")

	_, b = serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing, wire.MirroredPartition{Unverified: wire.OffsetRange{Start: 5, End: 9}}))
	b.expect(exitDone, "unverified orders/0: the offsets 5 to 8 may differ", "", "", "mirror", "status")
	b.expect(exitDone, "\"unverified\": {\n\"start_offset\": 5,\n\"end_offset\": 9", "", "", "mirror", "status", "--json")

	m.Problems = []string{"no answer\n"}
	_, b = serveMirror(t, wire.MirrorPlan{}, m)
	b.expect(exitFailed, `problem no answer\n`, "", "", "mirror", "status")
	_, b = serveMirror(t, wire.MirrorPlan{})
	b.expect(exitDone, "", "has no mirror", "", "mirror", "status")
	b.expect(exitDone, "[]", "", "", "mirror", "status", "--json")
}

func TestMirrorStatusGroupsPartitionsByCause(t *testing.T) {
	partitions := slices.Repeat([]wire.MirroredPartition{{SourceEnd: wire.NoOffset, Problem: "no leader"}}, 500)
	for offset := range 500 {
		partitions = append(partitions, lostAt(offset))
	}
	_, b := serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing, partitions...))
	b.expect(exitFailed, `orders following, 500 stopped 1000 unknown unknown done

stopped orders/500: lost offset 0: troupe mirror restart
stopped orders/501-999: the same with other numbers, which "troupe mirror status --json" shows
retrying orders/0-499: no leader
`, "", "", "mirror", "status")
	b.expect(exitFailed, `"lag": null`, "", "", "mirror", "status", "--json")
}

func TestMirrorPromoteFailsAtOnceIfPartitionHasStopped(t *testing.T) {
	s, b := serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing, lostAt(3)), oldMirror(wire.MirrorPromoted))
	b.expect(exitFailed, "", "stopped: orders/0: lost offset 3", "", "mirror", "promote", "old")
	b.expect(exitFailed, "", `has no topic "typo"`, "", "mirror", "promote", "old", "typo")
	b.expect(exitFailed, "", `mirror "" does not exist`, "", "mirror", "promote", "")
	b.expect(exitDone, "promoted 1 topic (clicks)", "the topics hold", "", "mirror", "promote", "old", "clicks")
	b.expect(exitDone, "promoted already", "", "", "mirror", "promote", "old", "clicks")
	s.wantChanges(t, wire.ChangeMirror{Name: "old", Action: wire.MirrorPromote, Topics: []string{"clicks"}})

	_, b = serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing), oldMirror(wire.MirrorHolding, lostAt(3)))
	b.expect(exitFailed, "", "lost offset 3: troupe mirror restart\ntroupe: the hold goes on", "", "mirror", "promote", "old", "clicks")
}

func TestHoldGoesOnAfterTimeoutUntilItIsCancelled(t *testing.T) {
	following, holding := oldMirror(wire.MirrorFollowing), oldMirror(wire.MirrorHolding)
	s, b := serveMirror(t, wire.MirrorPlan{}, following, holding, following)
	b.expect(exitFailed, "", "the hold goes on", "", "mirror", "promote", "old", "--timeout=1ms")
	b.expect(exitUsage, "", "exclude each other", "", "mirror", "promote", "old", "--cancel", "--force")
	b.expect(exitDone, "mirror old follows 2 topics", "", "", "mirror", "promote", "old", "--cancel")
	s.wantChanges(t, wire.ChangeMirror{Name: "old", Action: wire.MirrorPromote}, wire.ChangeMirror{Name: "old", Action: wire.MirrorCancel})

	_, b = serveMirror(t, wire.MirrorPlan{}, holding, oldMirror(wire.MirrorPromoted))
	b.expect(exitFailed, "", "promoted already", "", "mirror", "promote", "old", "--cancel")
}

func TestPromotionOutlastsStaleOrSilentBrokerButNotCancellation(t *testing.T) {
	holding := oldMirror(wire.MirrorHolding)
	holding.Waiting, holding.Hindered = "stop the producers", true
	for want, last := range map[string]wire.MirrorStatus{
		"<nil>": oldMirror(wire.MirrorPromoted), errPromotionCancelled.Error(): oldMirror(wire.MirrorFollowing),
		"not promoted within 1m0s: stop the producers": holding,
	} {
		synctest.Test(t, func(t *testing.T) {
			var messages strings.Builder
			p, began := promotion{std: streams{err: &messages, now: time.Now}, timeout: time.Minute}, time.Now()
			err := p.await(t.Context(), func(context.Context) (*wire.MirrorStatus, error) {
				switch passed := time.Since(began); {
				case passed < 2*time.Second:
					return new(oldMirror(wire.MirrorFollowing)), nil
				case passed < 11*time.Second:
					return &holding, nil
				case passed < 21*time.Second:
					return nil, errors.Join(context.DeadlineExceeded, wire.NotController)
				}
				return &last, nil
			})
			if progress := "waiting: stop the producers\nwaiting: the cluster does not answer\n"; fmt.Sprint(err) != want || !strings.HasPrefix(messages.String(), progress) {
				t.Errorf("await = %v with the progress %q, want %s with %q", err, messages.String(), want, progress)
			}
		})
	}
}

func TestPromotionTellsProducersToMoveOnlyWithoutHindrance(t *testing.T) {
	for _, c := range []struct {
		waiting  string
		hindered bool
		want     int
	}{{"", false, 0}, {"a transaction", true, 0}, {"records", false, 1}} {
		synctest.Test(t, func(t *testing.T) {
			var messages strings.Builder
			m, p := oldMirror(wire.MirrorHolding), promotion{std: streams{err: &messages, now: time.Now}, timeout: time.Second}
			m.Waiting, m.Hindered = c.waiting, c.hindered
			_ = p.await(t.Context(), func(context.Context) (*wire.MirrorStatus, error) { return &m, nil })
			if got := strings.Count(messages.String(), "move them here"); got != c.want {
				t.Errorf("messages while waiting for %q = %q, want the advice %d times", c.waiting, messages.String(), c.want)
			}
		})
	}
}

func TestForcedPromotionNamesGroupsWithoutCopiedOffset(t *testing.T) {
	m := oldMirror(wire.MirrorFollowing)
	m.Uncopied = []string{"a", "b"}
	_, b := serveMirror(t, wire.MirrorPlan{}, m)
	for _, want := range []string{"may skip records groups with an offset that is not copied: a, b", "any group, since no complete copy"} {
		b.expect(exitUsage, want, "give --yes", "", "mirror", "promote", "old", "--force")
	}
}

func TestForcedPromotionWarnsOfRecordsWithoutSchemas(t *testing.T) {
	m := oldMirror(wire.MirrorFollowing)
	m.Mirrored[0].Name = wire.SchemasTopic
	_, b := serveMirror(t, wire.MirrorPlan{}, m)
	b.expect(exitUsage, "may lack schemas", "give --yes", "", "mirror", "promote", "old", "orders", "--force")
}

func TestPromotionShowsUnverifiedOffsetsAndEarlierProblems(t *testing.T) {
	m := oldMirror(wire.MirrorFollowing, wire.MirroredPartition{Unverified: wire.OffsetRange{Start: 5, End: 9}})
	m.Problems = []string{"no ACL follows"}
	_, b := serveMirror(t, wire.MirrorPlan{}, m, oldMirror(wire.MirrorPromoted))
	b.expect(exitUsage, "unverified orders/0: the offsets 5 to 8", "give --yes", "", "mirror", "promote", "old", "--force")
	b.expect(exitDone, "promoted 2 topics", "no ACL follows\ntroupe: before the promotion: orders/0: the offsets 5 to 8", "", "mirror", "promote", "old")
}

func TestForcedPromotionShowsLossBeforeItAsks(t *testing.T) {
	m := oldMirror(wire.MirrorFollowing, wire.MirroredPartition{SourceEnd: wire.NoOffset, FirstCopy: true},
		wire.MirroredPartition{End: 3, SourceEnd: 10, Behind: time.Minute, OpenTransactions: 2})
	m.OffsetsCopied, m.Paused = time.Now().Add(-3*time.Hour), true
	s, b := serveMirror(t, wire.MirrorPlan{}, m)
	b.expect(exitFailed, "", "is paused", "", "mirror", "promote", "old")
	for _, want := range []string{"orders at least 7 1m0s 2", "aborted the open transactions in orders/1,", "first copy not done orders", "group offsets 3h old"} {
		b.expect(exitUsage, want, "give --yes", "", "mirror", "promote", "old", "--force")
	}
	b.expect(exitDone, "promoted 1 topic (orders)", "", "", "mirror", "promote", "old", "orders", "--force", "--yes")
	s.wantChanges(t, wire.ChangeMirror{Name: "old", Action: wire.MirrorForce, Topics: []string{"orders"}})
}

func TestMirrorRestartAndDeleteRemoveOnlyWhatWasConfirmed(t *testing.T) {
	gone := wire.MirroredPartition{Stopped: true, Problem: "the source has deleted the topic"}
	s, b := serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing, lostAt(3), wire.MirroredPartition{}, lostAt(4), gone))
	b.expect(exitUsage, "orders 0 2 to 8\norders 2 2 to 8\n", "all records of 2 partitions", "", "mirror", "restart", "old")
	checkCommands(t, b.bootstrap, []commandCase{
		{"mirror restart old clicks --yes", exitFailed, "none of these partitions"},
		{"mirror restart old orders --partition=1,3 --yes", exitFailed, "none of these partitions"},
		{"mirror restart old --partition=0 --yes", exitUsage, "exactly one TOPIC"},
		{"mirror restart old --offset=7 --yes", exitUsage, "for one partition"},
		{"mirror restart old --yes", exitDone, ""},
		{"mirror restart old orders --partition=2 --offset=7 --yes", exitDone, ""},
		{"mirror delete old --delete-topics", exitUsage, "deletes 2 topics (clicks, orders) permanently"},
		{"mirror delete old --delete-topics --yes", exitDone, ""},
	})
	s.wantChanges(t,
		wire.ChangeMirror{Name: "old", Action: wire.MirrorRestart, Topics: []string{"orders"}, Partitions: []int32{0, 2}},
		wire.ChangeMirror{Name: "old", Action: wire.MirrorRestart, Topics: []string{"orders"}, Partitions: []int32{2}, Offset: 7},
		wire.ChangeMirror{Name: "old", Action: wire.MirrorDelete, DeleteTopics: true})
}

func TestEachStopAndRetryIsNamedBeforeRecordsAreGivenUp(t *testing.T) {
	short := wire.MirroredPartition{Problem: "the source ends at offset 1"}
	_, b := serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing, lostAt(3), short, lostAt(4)))
	b.expect(exitFailed, "orders/2: "+lostAt(4).Problem, "", "", "mirror", "status")
	b.expect(exitUsage, "orders 0 2 to 8", "may still stop: orders/1", "", "mirror", "restart", "old")
	b.expect(exitUsage, "retrying orders/1", "--yes", "", "mirror", "promote", "old", "--force")
}

func TestTabCompletesMirrorsAndTheirTopics(t *testing.T) {
	_, b := serveMirror(t, wire.MirrorPlan{}, oldMirror(wire.MirrorFollowing))
	for typed, want := range map[string]string{"": "old\n", "old ": "clicks\norders\n", "old clicks ": "orders\n"} {
		got := must(t, "", append([]string{cobra.ShellCompNoDescRequestCmd, "mirror", "promote", b.bootstrap}, strings.Split(typed, " ")...)...)
		if names, _, _ := strings.Cut(got, ":"); names != want {
			t.Errorf("completions after %q = %q, want %q", typed, names, want)
		}
	}
}
