package console

import (
	"net/http"
	"strings"
	"testing"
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
