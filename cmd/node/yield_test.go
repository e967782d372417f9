package node_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/slow"
)

// recoverChecked does the same as troupe cluster recover, including its checks. It returns the id of the cluster.
func recoverChecked(ctx context.Context, disk *crashfs.FS, newCluster bool, data ...string) (clusterID string, err error) {
	r, err := node.PrepareRecovery(data, node.Options{FS: disk})
	if err != nil {
		return "", err
	}
	r.NewCluster = newCluster
	if err = r.Check(ctx); err == nil {
		_, err = r.Run()
	}
	return r.Found.ClusterID, errors.Join(err, r.Close())
}

// yieldDisk does the same as troupe cluster yield.
func yieldDisk(disk *crashfs.FS, newCluster string) error {
	y, err := node.PrepareYielding([]string{"/a"}, newCluster, node.Options{FS: disk})
	if err != nil {
		return err
	}
	return errors.Join(y.Run(), y.Close())
}

func TestRecoveryIsRefusedWhileMostVotersAnswer(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, secured := range map[string]bool{"without TLS": false, "with TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			issue := node.NewBrokerCertificates(t)
			disks := []*crashfs.FS{crashfs.New(), crashfs.New(), crashfs.New()}
			o := &original{}
			for _, disk := range disks {
				cfg := joining(o.addresses...)
				if secured {
					cfg.ClusterTLS = issue("broker")
				}
				n := startAll(t, []config.Config{cfg}, []node.Options{options(t, disk)})[0]
				o.nodes, o.addresses = append(o.nodes, n), append(o.addresses, n.Ready().Cluster)
			}
			eventually(t, "broker 3 knows three voters", func() bool { return len(o.nodes[2].Broker().Quorum().Voters) == 3 })
			stopBroker(t, o.nodes[2])
			if _, err := recoverChecked(t.Context(), disks[2], false, "/a"); err == nil || !strings.Contains(err.Error(), "2 of its 3 voters answer") {
				t.Fatalf("recovery while two voters run = %v, want a refusal", err)
			}
			o.stop(t)
			if _, err := recoverChecked(t.Context(), disks[2], false, "/a"); err != nil {
				t.Errorf("recovery after the voters have stopped = %v, want no error", err)
			}
		})
	}
}

// startConflict returns a cluster whose third broker was stopped, recovered and started, while the others kept their quorum.
func startConflict(t *testing.T) *original {
	t.Helper()
	o := startOriginal(t)
	stopBroker(t, o.nodes[2])
	recoverDisk(t, o.disks[2])
	o.nodes[2] = restart(t, o.disks[2], o.addresses[2])
	expectAlarms(t, o.nodes[0], 2)
	return o
}

func TestOperatorKeepsRecoveredCluster(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startConflict(t)
	if got := o.nodes[0].Gauge(t, "troupe_cluster_conflicts"); got != 1 {
		t.Errorf("troupe_cluster_conflicts = %v, want 1", got)
	}
	for i := range 2 {
		stopBroker(t, o.nodes[i])
		if err := yieldDisk(o.disks[i], ""); err != nil {
			t.Fatal(err)
		}
		o.nodes[i] = restart(t, o.disks[i], o.addresses[i])
	}
	expectOneCluster(t, o.nodes...)
	expectFilled(t, o.nodes[2])
	expectRecords(t, o.nodes[0], "before")
	expectAlarms(t, o.nodes[0], 0)
}

func TestOperatorKeepsOriginalCluster(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startConflict(t)
	stopBroker(t, o.nodes[2])
	if err := yieldDisk(o.disks[2], ""); err == nil || !strings.Contains(err.Error(), "has refused no recovery") {
		t.Errorf("yield of the recovered broker = %v, want a refusal", err)
	}
	if _, err := recoverChecked(t.Context(), o.disks[2], true, "/a"); err != nil {
		t.Fatal(err)
	}
	separate := startBroker(t, o.disks[2])
	o.nodes[2] = restart(t, crashfs.New(), o.addresses[2], o.addresses[0])
	o.expectUnharmed(t, "after-the-decision")
	expectOneCluster(t, separate)
	expectFilled(t, o.nodes[0])
	expectRecords(t, o.nodes[2], "before")
	expectAlarms(t, o.nodes[0], 0)

	// A real recovery must not get the epoch of the refused one, which may still run somewhere.
	o.stop(t)
	if _, err := recoverChecked(t.Context(), o.disks[0], false, "/a"); err != nil {
		t.Fatal(err)
	}
	if got := identityIn(t, o.disks[0], "/a").RecoveryEpoch; got != 2 {
		t.Errorf("recovery epoch after a refused recovery and a real one = %d, want 2", got)
	}
	expectOneCluster(t, restart(t, o.disks[0], o.addresses[0]), restart(t, o.disks[1], o.addresses[1]))
}

func TestCopiesBecomeNewClusterBesideOriginal(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startOriginal(t)
	first := copyOfDisk(t, o.disks[0])
	id, err := recoverChecked(t.Context(), first, true, "/a")
	if err != nil {
		t.Fatal(err)
	}
	drill := []*node.Node{startBroker(t, first)}
	if got := drill[0].Ready().ClusterID; got != id || got == o.nodes[0].Ready().ClusterID {
		t.Fatalf("cluster id of the copy = %s, want the new id %s", got, id)
	}
	for _, b := range drill[0].Broker().Cluster().Brokers[1:] {
		if b.ClusterAddress != "" || b.Host != "" || b.Port != 0 || len(drill[0].Contacts()) > 0 {
			t.Errorf("the copy knows broker %+v and the addresses %v, want no address of the original", b, drill[0].Contacts())
		}
	}
	for _, disk := range o.disks[1:] {
		copied := copyOfDisk(t, disk)
		if err := yieldDisk(copied, id); err != nil {
			t.Fatal(err)
		}
		drill = append(drill, startBroker(t, copied, drill[0].Ready().Cluster))
	}
	expectOneCluster(t, drill...)
	expectFilled(t, drill[0])
	produceEach(t, clientOf(t, drill[1]), "drill")
	expectRecords(t, drill[2], "before", "drill")
	produceEach(t, clientOf(t, o.nodes[1]), "after")
	expectRecords(t, o.nodes[0], "before", "after")
	o.expectUnharmed(t, "after-the-drill")
}

func TestNewClusterIsFinishedAfterPowerCut(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	base, rng := founded(t, "/a", "/b"), rand.New(rand.NewPCG(27, 2))
	old := survey(t, base).Found.ClusterID
	for step, finished := int64(1), false; !finished; step++ {
		disk := base.Crash(rng)
		disk.AfterStep(step, nil)
		_, err := recoverChecked(t.Context(), disk, true, "/a", "/b")
		finished = err == nil
		found := disk.Crash(rng)
		if r := survey(t, found); r.Interrupted || r.Found.ClusterID == old {
			if _, err := recoverChecked(t.Context(), found, true, "/a", "/b"); err != nil {
				t.Fatalf("step %d: second run = %v, want no error", step, err)
			}
		}
		ids := []string{survey(t, found).Found.ClusterID, identityIn(t, found, "/a").ClusterID, identityIn(t, found, "/b").ClusterID}
		if len(slices.Compact(slices.Clone(ids))) != 1 || ids[0] == old {
			t.Fatalf("step %d: cluster ids of the log and of both directories = %v, want one new id", step, ids)
		}
	}
}
