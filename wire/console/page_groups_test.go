package console

import (
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const evilName = `<script>a/b?c&d</script>`

// lateGroup returns a group that is behind. Its names contain HTML, which the pages must escape.
func lateGroup(name string) wire.GroupProgress {
	return wire.GroupProgress{
		Group: wire.GroupDescription{
			Group: wire.GroupID(name), Type: wire.ConsumerGroup, State: wire.GroupStable, Coordinator: 1,
			Members: []wire.DescribedMember{{Member: "m-1", Instance: evilName, ClientID: evilName, ClientHost: "/10.0.0.7", SubscribedTopics: []string{evilName}, Pattern: evilName}},
		},
		Partitions: []wire.PartitionProgress{
			{Topic: "orders", Partition: 0, Member: "m-1", Offset: 1000, End: 13345, Lag: 12345, Behind: 3 * time.Minute, Cause: wire.LagStalled, Arrives: 10},
			{Topic: "access-log", Partition: 3, Offset: -1, End: -1, Lag: -1, Behind: -1, Arrives: -1, Err: wire.LeaderNotAvailable, Cause: wire.LagUnavailable},
		},
		Rebalances: []wire.Rebalance{{
			Number: 4, Began: time.Now().Add(-time.Hour - time.Second), Took: 1500 * time.Millisecond, Trigger: wire.MemberExpired, Cause: evilName, Detail: evilName, Slowest: evilName,
			Pauses: []wire.PartitionPause{{Topic: "orders", Partition: 0, Pause: time.Second}}, Complete: true,
		}},
		Diagnosis: wire.Diagnosis{
			State: wire.StateProblem, Summary: "Group " + name + " is behind.",
			Findings: []wire.Finding{{Chain: []string{evilName + " hangs."}, Advice: "Restart " + evilName, Command: "troupe group describe '" + evilName + "'"}},
		},
	}
}

func TestGroupPagesShowLagAndCause(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup("billing")
	broker.diagnosis = wire.Diagnosis{State: wire.StateWarning, Summary: "Only 1 of 2 replicas are in sync.", Findings: []wire.Finding{{Chain: []string{"Broker 2 is not running."}, Command: "troupe cluster health"}}}
	address := serve(t, broker)
	for _, c := range []struct {
		path   string
		status int
		want   string
	}{
		{"/groups", 200, `<a href="/groups/show?group=billing">billing</a>`},
		{"/groups?filter=nothing", 200, "No group has “nothing” in its name."},
		{"/groups/show?group=billing", 200, "12\u202f345"},
		{"/groups/show?group=billing", 200, "3\u00a0min"},
		{"/groups/show?group=billing", 200, `<span class="bad">stalled member</span>`},
		{"/groups/show?group=billing", 200, `<a class="bad" href="/explain?topic=access-log&amp;partition=3">partition offline</a>`},
		{"/groups/show?group=billing", 200, "60\u00a0min ago"},
		{"/groups/show?group=billing", 200, "session-expired"},
		{"/groups/show?group=billing", 200, `</td><td><span class="bad">stalled member</span></td><td class="n">0/s</td><td class="n">10/s</td>`},
		{"/groups/show?group=other", 404, "does not exist"},
		{"/topics/orders", 200, `<a href="/groups/show?group=billing">billing</a></td><td class="n">12`},
		{"/topics/access-log", 200, "No group has committed an offset in this topic."},
		{"/", 200, `Group billing is behind. <a href="/groups/show?group=billing">Why is billing behind?</a>`},
		{"/", 200, `<section class="health note"`},
		{"/groups/show", 404, "does not exist"},
		{"/explain?topic=orders&partition=0", 200, "Broker 2 is not running."},
		{"/explain?topic=missing&partition=0", 404, "does not exist"},
		{"/explain?topic=orders&partition=many", 400, "the number of a partition"},
	} {
		status, _, body := get(t, request(t, http.MethodGet, "http://"+address+c.path))
		if status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("GET %s = %d, want %d with %q in\n%s", c.path, status, c.status, c.want, body)
		}
	}
}

func TestGroupsAreSortedByColumn(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup("b")
	broker.groups = []wire.GroupReport{
		{Group: "c", State: wire.GroupStable, Lag: 0, Members: 2}, {Group: "d", State: wire.GroupEmpty, Lag: 70_000, LagTime: time.Second}, {Group: "e", State: wire.GroupStable, Lag: -1, Members: 3},
	}
	address := serve(t, broker)
	link := regexp.MustCompile(`"/groups/show\?group=(.)">.</a>`)
	for query, want := range map[string]string{"": "dbce", "?sort=name": "bcde", "?sort=behind": "bdce", "?sort=members": "ecbd", "?sort=other": "bcde"} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/groups"+query))
		order := ""
		for _, found := range link.FindAllStringSubmatch(body, -1) {
			order += found[1]
		}
		if order != want {
			t.Errorf("order of the groups on /groups%s = %s, want %s", query, order, want)
		}
	}
}

func TestGroupPagesEscapeNames(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup(evilName)
	broker.diagnosis = broker.group.Diagnosis
	address := serve(t, broker)
	_, _, list := get(t, request(t, http.MethodGet, "http://"+address+"/groups"))
	link := "/groups/show?group=" + strings.ToLower(url.QueryEscape(evilName))
	if !strings.Contains(list, `href="`+link+`"`) {
		t.Errorf("the list of groups has no link %s:\n%s", link, list)
	}
	for _, path := range []string{"/groups", link, "/groups/show?group=%3Cscript%3E", "/explain?topic=orders&partition=0", "/explain?topic=%3Cscript%3E&partition=%3Cscript%3E"} {
		status, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		if strings.Contains(body, "<script>") || status >= 500 {
			t.Errorf("%s = %d, want a status below 500, and no script element from a name in\n%s", path, status, body)
		}
	}
}

func TestResetCommitsOffsetsThatPreviewShows(t *testing.T) {
	broker := newFakeBroker()
	broker.group = wire.GroupProgress{
		Group:      wire.GroupDescription{Group: "billing", State: wire.GroupEmpty},
		Partitions: []wire.PartitionProgress{{Topic: "orders", Offset: 1000, LogStart: 200, End: 5000}},
	}
	address := serve(t, broker)
	for query, want := range map[string]string{
		"to=earliest":                         "orders/0/200",
		"to=offset&value=700&topic=orders":    "orders/0/700",
		"to=offset&value=70000":               "orders/0/5000",
		"to=shift&value=-50":                  "orders/0/950",
		"to=shift&value=-9223372036854775808": "orders/0/200",
		"to=shift&value=9223372036854775807":  "orders/0/5000",
		"to=offset&value=many":                "is not a number of records",
		"to=earliest&topic=other":             "no offsets that can be reset",
		"":                                    "choose where",
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/groups/reset?group=billing&"+query))
		if !strings.Contains(strings.ToLower(body), want) || broker.committed != nil {
			t.Errorf("preview of a reset with %s has no %q, or has changed the group:\n%s", query, want, body)
		}
	}
	answer, err := http.PostForm("http://"+address+"/groups/reset", url.Values{"group": {"billing"}, "offset": {"orders/0/950"}}) //nolint:noctx // ends with the server
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if q := broker.committed; q == nil || q.Group != "billing" || len(q.Offsets) != 1 || q.Offsets[0].Offset != 950 || answer.StatusCode != http.StatusOK {
		t.Errorf("reset to 950 = status %d with the commit %+v, want 200 and the offset 950", answer.StatusCode, q)
	}
}

func TestGroupsPageShowsShareGroups(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup("b")
	broker.groups = []wire.GroupReport{
		{Group: "workers", State: wire.GroupStable, Members: 7, Share: &wire.ShareTotals{Lag: 90_000, InFlight: 21, Waiting: 89_979, Again: 32, Dead: 43, Oldest: 3 * time.Minute}},
	}
	broker.deadLetters = map[wire.GroupID]string{"workers": "dlq.jobs"}
	status, _, body := get(t, request(t, http.MethodGet, "http://"+serve(t, broker)+"/groups"))
	want := `workers</td><td class="n">90\u202f000</td><td class="n">21</td><td class="n">89\u202f979</td><td class="n">32</td><td class="n"><a href="/topics/dlq.jobs" title="Show the dead letter topic">43</a></td><td class="n">3\u00a0min</td><td class="n">7</td>`
	if status != http.StatusOK || !strings.Contains(body, strings.NewReplacer(`\u202f`, "\u202f", `\u00a0`, "\u00a0").Replace(want)) {
		t.Errorf("GET /groups = %d, want 200 with %s in\n%s", status, want, body)
	}
}

func TestOverviewNamesShareGroupsWhoseRecordsWait(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup("b")
	broker.group.Diagnosis.State = wire.StateFine
	add := func(name string, members int, share wire.ShareTotals) {
		broker.groups = append(broker.groups, wire.GroupReport{Group: wire.GroupID(name), Members: members, Share: &share})
	}
	add("busy", 1, wire.ShareTotals{Lag: 5, InFlight: 5, Oldest: time.Hour})
	add("abandoned", 0, wire.ShareTotals{Lag: 5, Waiting: 5, Oldest: time.Hour})
	add("quick", 1, wire.ShareTotals{Lag: 5, Waiting: 5, Oldest: time.Second})
	address := serve(t, broker)
	overview := func() string {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/"))
		return body
	}
	if body := overview(); strings.Contains(body, "wait for members") {
		t.Errorf("the overview has a warning about a share group, want none:\n%s", body)
	}
	broker = newFakeBroker()
	broker.group = lateGroup("b")
	for i, name := range []string{"s1", "s2", "s3", "s4"} {
		add(name, 1, wire.ShareTotals{Lag: 5, Waiting: 1, Oldest: time.Duration(i+2) * time.Minute})
	}
	address = serve(t, broker)
	body := overview()
	for _, want := range []string{"Records of share group s4 wait for members. The oldest record is 5\u00a0min old.", `href="/groups?filter=s2#shares"`, "Records of 1 more share group wait", `<section class="health note"`} {
		if !strings.Contains(body, want) {
			t.Errorf("the overview has no %q:\n%s", want, body)
		}
	}
}

func TestLongListOfShareGroupsHasPages(t *testing.T) {
	broker := newFakeBroker()
	broker.group = lateGroup("b")
	for i := range pageRows + 5 {
		broker.groups = append(broker.groups, wire.GroupReport{Group: wire.GroupID("workers-" + strconv.Itoa(i)), Share: &wire.ShareTotals{}})
	}
	address := serve(t, broker)
	for query, want := range map[string]int{"": pageRows, "?shares=2": 5, "?page=2": pageRows, "?shares=2&filter=workers": 5} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/groups"+query))
		if got := strings.Count(body, `<td class="long">workers-`); got != want {
			t.Errorf("share groups on /groups%s = %d, want %d", query, got, want)
		}
	}
}
