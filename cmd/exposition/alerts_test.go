package exposition

import (
	"os/exec"
	"testing"
)

// The alerts for backups need hours, so promtool evaluates them in virtual time.
func TestAlertsForBackupsFireOnlyWithTheirFaults(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("needs promtool of Prometheus: ", err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", "testdata/backup_alerts.yml").CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
