package console

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestOverviewShowsEachWarningOnce(t *testing.T) {
	broker := newFakeBroker()
	health := &broker.report.Health
	health.Reasons, health.Warnings = []string{"rack a has most voters"}, []string{"rack a has most voters"}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+serve(t, broker)+"/", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	status, _, page := get(t, request)
	shown := strings.Count(page, "ack a has most voters") == 1 && strings.Contains(page, "Warning: rack a has most voters.")
	if status != http.StatusOK || !shown {
		t.Errorf("overview = %d %s, want the warning once", status, page)
	}
}

func TestHealthyClusterNeverHasColourOfUnhealthyOne(t *testing.T) {
	alarm := regexp.MustCompile(`class="[^"]*\b(warn|bad)"( href|>| aria).{0,80}`)
	broker := newFakeBroker()
	broker.report.Health.MayLose = 0
	broker.next = wire.Outlook{State: wire.StateProblem, Topic: "orders", Text: "No other replica can lead."}
	address := "http://" + serve(t, broker)
	for _, path := range []string{"/", "/topics", "/topics/orders", "/brokers", "/brokers/1"} {
		if status, _, body := get(t, request(t, http.MethodGet, address+path)); status != http.StatusOK || alarm.MatchString(body) {
			t.Errorf("%s of a healthy single broker = %d with %q, want 200 and no colour of a problem", path, status, alarm.FindString(body))
		}
	}
	broker.report.Health.Healthy = false
	if _, _, body := get(t, request(t, http.MethodGet, address)); !alarm.MatchString(body) {
		t.Errorf("overview of an unhealthy cluster lacks the colour of a problem:\n%s", body)
	}
}

func TestPagesOfSingleBrokerQualifyRiskAndLag(t *testing.T) {
	broker := newFakeBroker()
	broker.group.Group.Group = "billing"
	broker.report.Health = wire.ClusterHealth{Healthy: true, Reasons: []string{"the failure of one broker can interrupt the cluster"}}
	broker.next = wire.Outlook{State: wire.StateProblem, Topic: "orders", Text: "No other replica can lead."}
	address := "http://" + serve(t, broker)
	if _, _, body := get(t, request(t, http.MethodGet, address)); strings.Count(body, "can interrupt") != 1 {
		t.Errorf("overview = %s\nwant the risk once", body)
	}
	_, _, body := get(t, request(t, http.MethodGet, address+"/topics/orders"))
	wantTexts(t, "page of the topic", body, ">would be offline<", ">The lag does not count partitions without a committed offset.")
}
