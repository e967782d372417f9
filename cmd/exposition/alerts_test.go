package exposition

import (
	"os/exec"
	"testing"
)

// The alerts for backups need hours, so promtool evaluates them in virtual time.
func TestAlertsForBackupsFireOnlyWithTheirFaults(t *testing.T) {
	testRules(t, "testdata/backup_alerts.yml")
}

func TestAlertForUploadsFiresOnlyForLastingLag(t *testing.T) {
	testRules(t, "testdata/tier_alerts.yml")
}

func TestAlertsForMirrorsFireOnlyWithTheirFaults(t *testing.T) {
	testRules(t, "testdata/mirror_alerts.yml")
}

func TestAlertForJournalFiresUntilRestart(t *testing.T) {
	testRules(t, "testdata/journal_alerts.yml")
}

func testRules(t *testing.T, file string) {
	t.Helper()
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("needs promtool of Prometheus: ", err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
