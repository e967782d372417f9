package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestLagNamesOnlyPartitionsThatItCounts(t *testing.T) {
	g := Group{
		GroupDescription: &wire.GroupDescription{Group: "g", State: wire.GroupStable, Members: members("a")}, Now: now,
		Partitions: []wire.PartitionProgress{reading(at(0, "a", 1115, 90*time.Second, 95*time.Second), 100, 5*time.Second)},
	}
	for i, records := range []wire.Offset{7000, 790, 0} {
		p := unmeasured("orders", int32(i+1))
		p.Member, p.LogStart, p.End, p.Arrives = "a", 50, 50+records, 100
		g.Partitions = append(g.Partitions, *p)
	}
	d := g.Diagnose()
	if got, want := d.Findings[0].Chain[0], "1,115 records wait in orders/0."; got != want {
		t.Errorf("finding = %q, want %q", got, want)
	}
	if want := "The lag does not count 7,790 records in orders/1 and orders/2, where"; !strings.Contains(d.Summary, want) {
		t.Errorf("summary = %q, want %q", d.Summary, want)
	}
}

func TestUnlistedPartitionsAreLimited(t *testing.T) {
	got := Unlisted([]wire.PartitionProgress{*unmeasured("a", 0), *unmeasured("a", 2), *unmeasured("b", 1)}, func(string) int32 { return 3 }, 2)
	if len(got) != 2 || got[0] != *unmeasured("a", 1) || got[1] != *unmeasured("b", 0) {
		t.Errorf("unlisted partitions = %+v, want a/1 and b/0", got)
	}
}
