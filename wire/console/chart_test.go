package console

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

func TestShortBurstDoesNotFlattenChart(t *testing.T) {
	quiet := slices.Repeat([]int64{85}, 20)
	for name, c := range map[string]struct {
		lines     [][]int64
		top, peak int64
	}{
		"the traffic is even":         {[][]int64{quiet}, 85, 85},
		"a short burst at the start":  {[][]int64{append([]int64{84_082}, quiet...)}, 170, 84_082},
		"the second line has a burst": {[][]int64{quiet, append([]int64{84_082}, quiet...)}, 170, 84_082},
		"the burst is a long one":     {[][]int64{append(slices.Repeat([]int64{84_082}, 10), quiet...)}, 84_082, 84_082},
		"a burst, then no traffic":    {[][]int64{append([]int64{84_082}, make([]int64, 20)...)}, 84_082, 84_082},
		"nothing has happened":        {[][]int64{nil, make([]int64, 20)}, 1, 1},
	} {
		if top, peak := scaleOf(c.lines); top != c.top || peak != c.peak {
			t.Errorf("%s: upper edge and largest value = %d and %d, want %d and %d", name, top, peak, c.top, c.peak)
		}
	}
}

func TestTopicsAndGroupsHaveChartsWithScale(t *testing.T) {
	broker, config, listener := newFakeBroker(), DefaultConfig(), listen(t)
	config.Now = func() time.Time { return time.Unix(0, 0).Add(1000 * wire.SampleTime) }
	broker.group.Group.Group, broker.group.Partitions = "billing", []wire.PartitionProgress{{Topic: "orders", Lag: 100}}
	broker.trends = map[wire.TrendRequest]wire.Trend{
		{Topic: "orders"}: {
			History: []wire.Sample{{Interval: 998}, {Interval: 999, Traffic: wire.Traffic{RecordsIn: 950, BytesIn: 2_500_000}}},
			Missing: []wire.MissingReport{{Broker: 3, Reason: "it is fenced"}},
		},
		{Group: "billing"}: {Lags: []wire.LagSample{{Interval: 1, Lag: 9999}, {Interval: 950}, {Interval: 953, Lag: 400}, {Interval: 997, Lag: 200}}},
	}
	serveOn(t, listener, broker, config)
	for path, want := range map[string][]string{
		"/topics/orders": {"<span>200</span><span>100</span><span>0</span>", "<span>512", `d="M59 100L60 5"`, "broker 3 may be missing above: it is fenced"},
		// The line has a gap where the lag is unknown.
		"/groups/show?group=billing": {"<span>400</span><span>200</span><span>0</span>", `d="M10 100L13 0M57 50L60 75"`},
		"/":                          {"<span>10\u00a0µs</span><span>5\u00a0µs</span><span>0</span>"},
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+listener.Addr().String()+path))
		wantTexts(t, path, body, want...)
	}
	broker.group.Partitions[0].Err = wire.LeaderNotAvailable
	_, _, body := get(t, request(t, http.MethodGet, "http://"+listener.Addr().String()+"/groups/show?group=billing"))
	wantTexts(t, "group with an offline partition", body, `d="M10 100L13 0M57 50h-1"`, "now <strong>–</strong>")
}

func TestLagChartNeedsPermissionForTopicsOfGroup(t *testing.T) {
	s := newSecured(t, false, nil)
	s.broker.group.Group.Group = "billing"
	policy := s.view.access.(*access.Policy)
	policy.Rules = policy.Rules.With(wire.ACL{
		Resource: wire.ResourceGroup, Name: "billing", Pattern: wire.PatternLiteral, Principal: "User:viewer", Host: "*",
		Operation: wire.OperationDescribe, Permission: wire.PermissionAllow,
	})
	for user, want := range map[string]bool{"admin": true, "viewer": false} {
		r := request(t, http.MethodGet, s.url+"/groups/show?group=billing")
		r.SetBasicAuth(user, user)
		if status, _, body := get(t, r); status != http.StatusOK || strings.Contains(body, "Lag in records") != want {
			t.Errorf("page of the group for %s = %d, want 200 and chart = %t in\n%s", user, status, want, body)
		}
	}
}
