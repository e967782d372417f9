package node

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
)

// diskOfRemovedBroker returns two log directories of a broker, whose next start must empty the directory with the given id.
func diskOfRemovedBroker(t *testing.T, decided string) *crashfs.FS {
	t.Helper()
	disk := crashfs.New()
	var errs []error
	for _, path := range []string{"/a", "/b"} {
		dir, err := Options{FS: disk}.complete().openDirectory(path)
		if err != nil {
			t.Fatal(err)
		}
		identity := dir.Identity()
		identity.ClusterID, identity.BrokerID = "cluster", 4
		if decided == "" {
			decided = identity.DirectoryID
		}
		errs = append(errs, dir.SaveIdentity(identity), dir.Close(), disk.MkdirAll(path+"/orders-3", 0o755),
			disk.MkdirAll(path+"/lost+found", 0o755), writeJSON(disk, path+"/own.json", 1))
	}
	errs = append(errs, disk.MkdirAll("/a/"+metadataLogDir, 0o755), writeJSON(disk, "/a/"+peersFile, 1),
		writeJSON(disk, "/a/"+bootstrapFile, savedRemoval{decided}))
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return disk.Kill()
}

func emptyRemoved(t *testing.T, fsys disk.FS) error {
	n := &Node{cfg: config.Config{Data: []string{"/a", "/b"}}, opts: Options{FS: fsys}.complete(), log: slog.New(slog.DiscardHandler)}
	return n.emptyRemovedDirectories(t.Context())
}

func namesIn(t *testing.T, fsys disk.FS, path string) (names []string) {
	t.Helper()
	entries, err := fsys.ReadDir(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.Name()[0] != '.' {
			names = append(names, entry.Name())
		}
	}
	return names
}

func TestRemovedBrokerEmptiesItsDirectoriesDespitePowerCuts(t *testing.T) {
	for step, finished := int64(1), false; !finished; step++ {
		disk := diskOfRemovedBroker(t, "")
		disk.AfterStep(step, nil)
		finished = emptyRemoved(t, disk) == nil
		disk = disk.Crash(rand.New(rand.NewPCG(uint64(step), 0)))
		if err := emptyRemoved(t, disk); err != nil {
			t.Fatalf("start after a power cut at step %d: %v", step, err)
		}
		for _, path := range []string{"/a", "/b"} {
			want := regexp.MustCompile(`^lost\+found orders-3\.\w{32}-stray own\.json$`)
			if got := strings.Join(namesIn(t, disk, path), " "); !want.MatchString(got) {
				t.Fatalf("%s after a power cut at step %d = %q, want %s", path, step, got, want)
			}
		}
	}
}

func TestDecisionAboutAnotherDirectoryEmptiesNothing(t *testing.T) {
	disk := diskOfRemovedBroker(t, "another")
	if err := emptyRemoved(t, disk); err != nil || !slices.Contains(namesIn(t, disk, "/a"), "orders-3") {
		t.Errorf("start = %v, files = %q; want the partition kept", err, namesIn(t, disk, "/a"))
	}
}

func TestOnlyFirstProcessOfPodIsInNewPod(t *testing.T) {
	n := &Node{opts: Options{FS: crashfs.New()}}
	if n.isInNewPod() {
		t.Error("a broker without a configured marker is in a new pod")
	}
	n.cfg.Static = map[string]string{config.KeyRejoinMarker: "/registered"}
	if !n.isInNewPod() {
		t.Error("a broker whose marker is missing is not in a new pod")
	}
	if err := n.writeRejoinMarker(t.Context()); err != nil || n.isInNewPod() {
		t.Errorf("creation of the marker = %v, and then in a new pod = %t; want nil and false", err, n.isInNewPod())
	}
}
