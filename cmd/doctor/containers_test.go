package doctor

import (
	"slices"
	"testing"
	"time"
)

func TestRemediesInContainerNeedNeitherSystemdNorAnotherDirectory(t *testing.T) {
	c := &Cluster{Brokers: []Broker{
		{ID: 1, Online: true, Host: "a", Reported: &Machine{Disks: []Disk{{Path: "/data", Sync: time.Second}}}},
		{ID: 2, State: "fenced"},
	}}
	c.SetInContainer(true)
	var got []string
	for _, f := range append(CheckMachines(c.Brokers), CheckCluster(c)...) {
		got = append(got, f.Mend)
	}
	if want := []string{"--volume /DIRECTORY:/data", "docker restart CONTAINER"}; !slices.Equal(got, want) {
		t.Errorf("remedies for a slow disk and a stopped broker = %q, want %q", got, want)
	}
}
