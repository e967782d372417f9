package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestDoctorNamesDamagedJournalAndKeptFile(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"meta.json": `{"version": 2, "directory_id": "d"}`, "journal.0f.damaged": "frames"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	findings := CheckMachine(ReadMachine([]string{dir}, 0, 0, false, time.Now))
	findings = append(findings, checkConcerns("broker 1", wire.Concerns{JournalWarning(dir, errors.New("missing"), nil)})...)
	for mend, advice := range map[string]bool{"troupe log verify " + dir: false, "troupe log rescue " + filepath.Join(dir, "journal.0f.damaged") + " rescued": true, showDiskLog: true} {
		if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Mend == mend && f.Advice == advice }) {
			t.Errorf("findings = %+v, want one with %q, advice = %t", findings, mend, advice)
		}
	}
}
