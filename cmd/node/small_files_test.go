package node_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// halve removes the second half of a file, and creates an empty file if there is none.
func halve(t *testing.T, disk *crashfs.FS, name string) {
	t.Helper()
	f, err := disk.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err := errors.Join(err, f.Truncate(size/2), f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestBrokerThatRefusesDamagedStateFileNamesTheRemedy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage func(*testing.T, *crashfs.FS)
		want   string
	}{
		"meta.json": {func(t *testing.T, d *crashfs.FS) { t.Helper(); halve(t, d, "/a/meta.json") }, "empty directories and --join"},
		"meta.json of the second directory": {
			func(t *testing.T, d *crashfs.FS) { t.Helper(); halve(t, d, "/b/meta.json") }, "troupe cluster replace-directory /b --data /a",
		},
		"meta.json from before the founding": {func(t *testing.T, d *crashfs.FS) {
			t.Helper()
			editJSON(t, d, "/a/meta.json", map[string]any{"cluster_id": ""})
			editJSON(t, d, "/b/meta.json", map[string]any{"cluster_id": ""})
		}, "restore meta.json"},
		"recovery.json": {func(t *testing.T, d *crashfs.FS) { t.Helper(); halve(t, d, "/a/recovery.json") }, "troupe cluster recover"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := founded(t, "/a", "/b")
			c.damage(t, disk)
			n, err := node.Start(t.Context(), localConfig("/a", "/b"), options(t, disk))
			if err == nil {
				stopBroker(t, n)
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error of the start = %v, want one with %q", err, c.want)
			}
		})
	}
}

func TestOnlyBrokerWithHalvedMetadataLogStartsAfterTheRecoveryThatItNames(t *testing.T) {
	t.Parallel()
	disk := founded(t, "/a")
	for range 3 { // each start adds entries, so that the first half of the log has the id of the cluster
		stopBroker(t, startBroker(t, disk))
	}
	halve(t, disk, "/a/__cluster_metadata/00000000000000000002.wal")
	n, err := node.Start(t.Context(), localConfig("/a"), options(t, disk))
	if err == nil {
		stopBroker(t, n)
	}
	if want := "troupe cluster recover --data /a"; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("error of the start = %v, want one with %q", err, want)
	}
	r, err := node.PrepareRecovery([]string{"/a"}, options(t, disk))
	if err != nil {
		t.Fatal(err)
	}
	if err = r.Check(t.Context()); err == nil {
		_, err = r.Run()
	}
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	startBroker(t, disk)
}

func TestOnlyBrokerWithoutSegmentsOfMetadataLogRecoversFromSnapshot(t *testing.T) {
	t.Parallel()
	disk := founded(t, "/a")
	cluster := identityIn(t, disk, "/a").ClusterID
	for _, snapshot := range []string{"the founder's empty snapshot", "the snapshot of a recovery"} {
		if err := disk.Remove("/a/__cluster_metadata/00000000000000000002.wal"); err != nil {
			t.Fatal(err)
		}
		_, err := node.Start(t.Context(), localConfig("/a"), options(t, disk))
		if want := "troupe cluster recover --data /a"; err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("error of the start with only %s = %v, want one with %q", snapshot, err, want)
		}
		recoverDisk(t, disk)
		n := startBroker(t, disk)
		if got := n.Broker().View().ClusterID(); got != cluster {
			t.Errorf("cluster id after a recovery from %s = %q, want %q", snapshot, got, cluster)
		}
		stopBroker(t, n)
	}
}

func TestRecoveryWithoutMetadataNamesTheRemedy(t *testing.T) {
	t.Parallel()
	const log = "/a/__cluster_metadata"
	for name, lose := range map[string]func(*crashfs.FS) error{
		"no directory":       func(d *crashfs.FS) error { return d.RemoveAll(log) },
		"an empty directory": func(d *crashfs.FS) error { return errors.Join(d.RemoveAll(log), d.MkdirAll(log, 0o700)) },
		"no snapshot":        func(d *crashfs.FS) error { return d.Remove(log + "/00000000000000000001-0000000000000001.snapshot") },
		"an empty snapshot, and other brokers": func(d *crashfs.FS) error {
			f, err := d.OpenFile("/a/peers.json", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte(`{"brokers": [{"broker_id": 2}]}`), 0)
			return errors.Join(err, f.Close(), d.Remove(log+"/00000000000000000002.wal"))
		},
	} {
		disk := founded(t, "/a")
		if err := lose(disk); err != nil {
			t.Fatal(err)
		}
		_, err := node.PrepareRecovery([]string{"/a"}, options(t, disk))
		if err == nil || !strings.Contains(err.Error(), "from a backup") || strings.Contains(err.Error(), "cluster recover") {
			t.Errorf("%s: error = %v, want one that names a backup, and not the command that has failed", name, err)
		}
	}
}
