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
