package console

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func (b *fakeBroker) MirrorNames() (names []string) {
	for _, m := range b.mirrors {
		names = append(names, m.Name)
	}
	return names
}

func (b *fakeBroker) MirrorOf(topic string) string {
	for _, m := range b.mirrors {
		if slices.ContainsFunc(m.Mirrored, func(t wire.MirroredTopic) bool { return t.Name == topic }) {
			return m.Name
		}
	}
	return ""
}

func (b *fakeBroker) DescribeMirrors(_ context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	at := slices.Index(b.MirrorNames(), q.Name)
	switch {
	case at < 0:
		return wire.MirrorList{}, wire.Errorf(wire.ResourceNotFound, "mirror %s does not exist", q.Name)
	case q.Groups && b.sourceErr != nil:
		return wire.MirrorList{}, b.sourceErr
	}
	return wire.MirrorList{Mirrors: b.mirrors[at : at+1]}, nil
}

func following(name string, partitions ...wire.MirroredPartition) wire.MirroredTopic {
	return wire.MirroredTopic{Name: name, State: wire.MirrorFollowing, Partitions: partitions}
}

// sampleMirrors returns a mirror with topics in all states, and an empty one. Each free text contains evilName.
func sampleMirrors() []wire.MirrorStatus {
	lost := wire.MirroredPartition{SourceEnd: wire.NoOffset, Behind: 3 * time.Hour, Problem: "lost " + evilName, Stopped: true}
	leaderless := wire.MirroredPartition{SourceEnd: wire.NoOffset, Problem: "no leader", FirstCopy: true}
	return []wire.MirrorStatus{{
		MirrorConfig: wire.MirrorConfig{Name: "old", Source: []string{"kafka1:9092", evilName}, BytesPerSecond: 5 << 20},
		ClusterID:    evilName, Problems: []string{"denied " + evilName}, Waiting: "busy " + evilName, OffsetsCopied: time.Unix(1e9, 0),
		Mirrored: []wire.MirroredTopic{
			following("clicks", wire.MirroredPartition{Start: 100, End: 400, SourceEnd: 1300, Behind: 45 * time.Second, FirstCopy: true, Skipped: 77}),
			following("mails", leaderless, wire.MirroredPartition{SourceEnd: 8, Unverified: wire.OffsetRange{End: 3}}),
			following("orders", slices.Repeat([]wire.MirroredPartition{lost}, 7)...),
			{Name: "users", State: wire.MirrorPromoted},
		},
		Offsets: []wire.MirroredGroup{{Group: evilName, Problem: evilName}, {Group: "billing", Pending: 1, Copied: 2, Moved: 3}},
	}, {MirrorConfig: wire.MirrorConfig{Name: "standby"}, Paused: true}}
}

// wantPage checks the status and some texts of a page, and returns the page.
func wantPage(t *testing.T, broker *fakeBroker, path string, want int, texts ...string) string {
	t.Helper()
	status, _, body := get(t, request(t, http.MethodGet, "http://"+serve(t, broker)+path))
	if status != want {
		t.Errorf("status of %s = %d, want %d", path, status, want)
	}
	wantTexts(t, path, body, texts...)
	return body
}

func TestMirrorPagesShowLagProgressCausesAndGroupsAsText(t *testing.T) {
	broker, evil := newFakeBroker(), html.EscapeString(evilName)
	broker.mirrors = sampleMirrors()
	for path, texts := range map[string][]string{
		"/mirrors": {
			"Mirror old", `href="/mirrors/standby"`, "kafka1:9092", "Sep 9 01:46:40", "denied " + evil, "waits: busy " + evil,
			">900<", ">45\u00a0s<", " 25&nbsp;%", ">77<", ">at least 8<", ">not done<", ">unknown<", ">promoted<", ">7 stopped<",
			"orders/3, orders/4 and 2 more", "Stopped:</span> lost " + evil, ">mails/0<", "Waiting:</span> no leader", ">1 unverified<",
		},
		"/mirrors/old/groups": {"denied " + evil, "may be incomplete", `billing</a></td><td class="n">1</td><td class="n">2</td><td class="n">3</td>`},
		"/mirrors/standby":    {"troupe mirror resume standby", "has no topics"},
	} {
		if body := wantPage(t, broker, path, http.StatusOK, texts...); strings.Contains(body, evilName) {
			t.Errorf("%s has %s as markup, want it as text", path, evilName)
		}
	}
}

func TestMirrorPageNeedsNoAnswerOfSource(t *testing.T) {
	broker := newFakeBroker()
	broker.mirrors, broker.sourceErr = sampleMirrors(), wire.Errorf(wire.RequestTimedOut, "the source is down")
	wantPage(t, broker, "/mirrors/old", http.StatusOK, ">900<")
	wantPage(t, broker, "/mirrors/old/groups", http.StatusServiceUnavailable, "The source is down.")
}

func TestMirrorPageSaysWhyItHasNoMirror(t *testing.T) {
	wantPage(t, newFakeBroker(), "/mirrors", http.StatusOK, "This cluster has no mirror.")
	wantPage(t, newFakeBroker(), "/mirrors/old", http.StatusNotFound, "Mirror old does not exist.")
	wantPage(t, new(fakeBroker), "/mirrors", http.StatusServiceUnavailable, "The broker is starting")
}

func TestMenuAndTopicLinkOnlyToExistingMirrors(t *testing.T) {
	broker := newFakeBroker()
	broker.mirrors = sampleMirrors()
	wantPage(t, broker, "/topics/orders", http.StatusOK, `<a href="/mirrors">Mirrors</a>`, `read-only: <a href="/mirrors/old?filter=orders">`)
	if strings.Contains(wantPage(t, broker, "/topics/access-log", http.StatusOK), "read-only") {
		t.Error("the page of an ordinary topic has the note of a mirror")
	}
	if strings.Contains(wantPage(t, newFakeBroker(), "/topics/orders", http.StatusOK), mirrorsPath) {
		t.Error("a cluster without mirrors links to their page")
	}
}

func TestMirrorPagesAreBoundedAndBeginWithStoppedTopics(t *testing.T) {
	m := wire.MirrorStatus{MirrorConfig: wire.MirrorConfig{Name: "old"}}
	for i := range 3000 {
		name := fmt.Sprintf("t%04d", i)
		m.Mirrored = append(m.Mirrored, following(name, wire.MirroredPartition{Problem: "cause " + name, Stopped: i == 2999}))
		m.Problems, m.Offsets = append(m.Problems, name), append(m.Offsets, wire.MirroredGroup{Group: wire.GroupID(name)})
	}
	broker := newFakeBroker()
	broker.mirrors = []wire.MirrorStatus{m}
	for path, texts := range map[string][]string{
		"/mirrors":                         {"/topics/t2999", "cause t2999", "and 2\u202f980 more", "?page=2", "?causes=2"},
		"/mirrors?filter=T1500":            {"/topics/t1500", "cause t1500"},
		"/mirrors/old/groups?page=2":       {"t0100"},
		"/mirrors/old/groups?filter=t1500": {">t1500<"},
	} {
		if body := wantPage(t, broker, path, http.StatusOK, texts...); len(body) > 64<<10 {
			t.Errorf("size of %s = %d bytes, want at most 64 KiB", path, len(body))
		}
	}
}

func TestMirrorSummaryNamesMostImportantFact(t *testing.T) {
	with := func(p wire.MirroredPartition) []wire.MirroredTopic { return []wire.MirroredTopic{following("a", p)} }
	for _, c := range []struct {
		mirror      wire.MirrorStatus
		want, class string
	}{
		{wire.MirrorStatus{Paused: true, Mirrored: with(wire.MirroredPartition{Stopped: true})}, "stopped", "bad"},
		{wire.MirrorStatus{Paused: true}, "paused", "warn"},
		{wire.MirrorStatus{Finished: true, Problems: []string{"late records"}}, "problems", "warn"},
		{wire.MirrorStatus{Mirrored: with(wire.MirroredPartition{Problem: "no answer", FirstCopy: true})}, "problems", "warn"},
		{wire.MirrorStatus{Finished: true}, "promoted", "good"},
		{wire.MirrorStatus{Mirrored: []wire.MirroredTopic{{State: wire.MirrorHolding}}}, "promotion", "warn"},
		{wire.MirrorStatus{Mirrored: with(wire.MirroredPartition{Behind: time.Hour})}, "behind", "warn"},
		{wire.MirrorStatus{Mirrored: with(wire.MirroredPartition{Behind: time.Hour, FirstCopy: true})}, "first copy", "good"},
		{wire.MirrorStatus{Mirrored: with(wire.MirroredPartition{Behind: time.Second})}, "follows", "good"},
		{wire.MirrorStatus{Mirrored: with(wire.MirroredPartition{Unverified: wire.OffsetRange{End: 3}})}, "not be compared", "good"},
	} {
		if got, class := mirrorSummary(&c.mirror, mirroredRows(c.mirror.Mirrored)); !strings.Contains(got, c.want) || class != c.class {
			t.Errorf("summary of %+v = %q (%s), want one with %q (%s)", c.mirror, got, class, c.want, c.class)
		}
	}
}
