package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestStoreMustWorkAndBeSharedByAllBrokers(t *testing.T) {
	const dir, bucket = "file:///old", "s3://old"
	all, alone := []wire.BrokerID{1, 2, 3}, []wire.BrokerID{1}
	for name, c := range map[string]struct {
		url   string // of brokers 2 and 3
		first wire.StoreProbe
		want  string
	}{
		"no tiering":    {"", wire.StoreProbe{Problem: "it runs an older version"}, ""},
		"shared":        {bucket, wire.StoreProbe{URL: bucket, Sees: all}, ""},
		"no setting":    {bucket, wire.StoreProbe{}, "as a leader remote.storage.url=s3://old"},
		"no answer":     {bucket, wire.StoreProbe{Problem: "late"}, "has not tested the store: late"},
		"no deletion":   {bucket, wire.StoreProbe{URL: bucket, Sees: all, Failed: wire.ProbeDelete, Problem: "403"}, "cannot delete a test object: 403"},
		"own directory": {dir, wire.StoreProbe{URL: dir, Sees: alone}, "mount one shared file system"},
		"other server":  {bucket, wire.StoreProbe{URL: bucket, Sees: alone}, "remote.storage.s3.endpoint="},
		"other URL":     {bucket, wire.StoreProbe{URL: dir, Sees: alone}, "first remote.storage.url=s3://old"},
	} {
		sees := all
		if len(c.first.Sees) < len(all) {
			sees = all[1:]
		}
		c.first.Broker = 1
		cluster := &Cluster{
			Brokers: []Broker{{ID: 1, Online: true}, {ID: 2, Online: true}, {ID: 3, Online: true}, {ID: 4}},
			Probes: []wire.StoreProbe{
				c.first, {Broker: 2, URL: c.url, Sees: sees}, {Broker: 3, URL: c.url, Sees: sees}, {Broker: 4, Problem: "it is fenced"},
			},
		}
		found, working := checkStore(cluster), cluster.WorkingStore()
		if c.want == "" {
			if len(found) > 0 || working != c.url {
				t.Errorf("%s: findings = %v, working store %q, want none and %q", name, found, working, c.url)
			}
		} else if len(found) != 1 || found[0].Subject != "broker 1, tiered storage" || !strings.Contains(fmt.Sprint(found), c.want) || working != "" {
			t.Errorf("%s: findings = %v, working store %q, want only %q about broker 1", name, found, working, c.want)
		}
	}
}

func TestTieredTopicNeedsStore(t *testing.T) {
	cluster := &Cluster{Brokers: []Broker{{ID: 1, Online: true}}, Probes: []wire.StoreProbe{{Broker: 1}}, Topics: []Topic{{Tiered: true}}}
	if found := CheckCluster(cluster); len(found) != 1 || found[0].Mend != "remote.storage.url=s3://BUCKET/PREFIX" {
		t.Errorf("findings = %v, want the missing setting", found)
	}
}

func TestMendOfFullDiskKeepsTieredHistory(t *testing.T) {
	found := CheckMachine(&Machine{Tiered: true, Disks: []Disk{{Total: 1000, Free: 1}}})
	if len(found) != 1 || !strings.Contains(found[0].Mend, " log.local.retention.bytes=") {
		t.Errorf("findings = %v, want a limit of the local retention", found)
	}
}
