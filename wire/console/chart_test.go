package console

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

func TestScaleIncludesShortPeak(t *testing.T) {
	var quiet, burst curve
	for at := range int64(30) {
		quiet.points, burst.points = append(quiet.points, point{at, 8}), append(burst.points, point{at, 8})
	}
	burst.points[3].value = 271
	if got, want := drawChart("", "", inNumbers, quiet, burst).Scale, [3]string{"300", "150", "0"}; got != want {
		t.Errorf("scale for a peak of 271 = %q, want %q", got, want)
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
