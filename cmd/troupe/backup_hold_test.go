package main

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestBackupStatusShowsHoldOfEachRestoreUntilItIsEnded(t *testing.T) {
	slow.Test(t)
	b := embeddedBed(t, 1, map[string]string{"backup.url": "file://" + t.TempDir()})
	b.must("a\n", "produce", "orders")
	b.backUp()
	b.expect(exitUsage, "", "give --yes", "", "backup", "end-hold")
	b.must("", "backup", "end-hold", "--yes")
	for _, name := range []string{"first", "second"} {
		b.expect(exitDone, "restored", "troupe backup end-hold", "", "backup", "restore", "--topic=orders", "--as="+name)
		b.expect(exitDone, "nothing in "+name+" expires by time until 2", "", "", "backup", "status")
		b.expect(exitDone, `"until"`, "", "", "backup", "status", "--json")
		b.must("", "backup", "end-hold", "--yes")
		if out := b.must("", "backup", "status"); strings.Contains(out, "expires by time") {
			t.Errorf("status after end-hold = %q, want no hold", out)
		}
	}
}
