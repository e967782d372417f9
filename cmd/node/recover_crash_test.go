package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// recoverOnce runs the recovery of a broker with two directories. If a power cut interrupts the recovery, it returns an error.
func recoverOnce(disk *crashfs.FS) error {
	r, err := node.PrepareRecovery([]string{"/a", "/b"}, node.Options{FS: disk})
	if err != nil {
		return err
	}
	_, err = r.Run()
	return errors.Join(err, r.Close())
}

// survey returns a Recovery that has read the directories and changed nothing.
func survey(t *testing.T, disk *crashfs.FS) *node.Recovery {
	t.Helper()
	r, err := node.PrepareRecovery([]string{"/a", "/b"}, node.Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return r
}

func identityIn(t *testing.T, disk *crashfs.FS, dir string) (identity storage.Identity) {
	t.Helper()
	content, err := json.Marshal(editJSON(t, disk, dir+"/meta.json", nil))
	if err == nil {
		err = json.Unmarshal(content, &identity)
	}
	if err != nil {
		t.Fatal(err)
	}
	return identity
}

// namesIn lists the entries of a directory whose names begin with prefix.
func namesIn(t *testing.T, disk *crashfs.FS, dir, prefix string) (names []string) {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names
}

func TestRecoveryContinuesAfterPowerCut(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	cutPowerDuringRecovery(t, founded(t, "/a", "/b"), rand.New(rand.NewPCG(12, 1)))
}

func TestRecoveryOfDamagedLogContinuesAfterPowerCut(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	base := founded(t, "/a", "/b")
	n, err := node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: base}) // adds entries to the log
	if err != nil {
		t.Fatal(err)
	}
	stopBroker(t, n)
	damageCommittedFrame(t, base)
	if r := survey(t, base); r.Damage == nil || r.Check(t.Context()) != nil {
		t.Fatalf("Damage = %v, error of Check = %v; want damage, and no error", r.Damage, r.Check(t.Context()))
	}
	cutPowerDuringRecovery(t, base, rand.New(rand.NewPCG(12, 3)))
}

// damageCommittedFrame changes a byte of a frame in the metadata log. Another frame follows the damaged one. So the broker cannot
// mistake the damage for the incomplete last write before a crash.
func damageCommittedFrame(t *testing.T, fsys *crashfs.FS) {
	t.Helper()
	const dir = "/a/__cluster_metadata/"
	names := namesIn(t, fsys, dir, "0")
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") })
	f, err := fsys.OpenFile(dir+names[len(names)-1], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	content := make([]byte, size)
	if _, err := f.ReadAt(content, 0); err != nil {
		t.Fatal(err)
	}
	for at := size - 1; ; at-- { // changes single bytes, from the end of the file backwards, until a change damages a frame before the last one
		content[at] ^= 0xff
		if _, err := f.WriteAt(content[at:at+1], at); err != nil {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		damage, err := wal.Verify(fsys, dir)
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(damage, func(d disk.Damage) bool { return !d.Tail }) {
			return
		}
		content[at] ^= 0xff
		if _, err := f.WriteAt(content[at:at+1], at); err != nil {
			t.Fatal(err)
		}
	}
}

// cutPowerDuringRecovery cuts the power after each step of a recovery, and runs the recovery again.
func cutPowerDuringRecovery(t *testing.T, base *crashfs.FS, rng *rand.Rand) {
	t.Helper()
	before := survey(t, base)
	interrupted := 0
	for step := int64(1); ; step++ {
		disk := base.Crash(rng)
		disk.AfterStep(step, nil)
		err := recoverOnce(disk)
		found := disk.Crash(rng)

		r := survey(t, found)
		begun := r.Interrupted
		if old, recovered := r.Found.RecoveryEpoch == 0, r.Found.RecoveryEpoch == 1; !old && !recovered ||
			old && r.Found.Index < before.Found.Index || r.Found.Topics != before.Found.Topics || r.Found.ClusterID != before.Found.ClusterID {
			t.Fatalf("step %d: metadata after the power cut = %+v, want the old metadata %+v or the recovered metadata", step, r.Found, before.Found)
		}
		if begun {
			interrupted++
			_, err := node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: found})
			if err == nil || !strings.Contains(err.Error(), "not finished") {
				t.Fatalf("step %d: error of a start during a recovery = %v, want one with \"not finished\"", step, err)
			}
		} else if a, b := identityIn(t, found, "/a"), identityIn(t, found, "/b"); a.RecoveryEpoch != uint64(r.Found.RecoveryEpoch) || b.RecoveryEpoch != a.RecoveryEpoch {
			t.Fatalf("step %d: recovery epochs of the log and of both directories = %d, %d, %d, want them equal", step, r.Found.RecoveryEpoch, a.RecoveryEpoch, b.RecoveryEpoch)
		}
		if begun || r.Found.RecoveryEpoch == 0 {
			if err := recoverOnce(found); err != nil {
				t.Fatalf("step %d: second run of the recovery = %v, want no error", step, err)
			}
		}
		expectRecovered(t, found, before)
		if err == nil {
			n, err := node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: found})
			if err != nil {
				t.Fatal(err)
			}
			stopBroker(t, n)
			break
		}
	}
	if interrupted == 0 {
		t.Fatal("recoveries that a power cut interrupted = 0, want at least 1: otherwise the test proves nothing")
	}
}

// expectRecovered checks the result of a recovery, which must not depend on the number of interruptions.
func expectRecovered(t *testing.T, disk *crashfs.FS, before *node.Recovery) {
	t.Helper()
	r := survey(t, disk)
	if f := r.Found; r.Interrupted || f.RecoveryEpoch != 1 || f.Term <= before.Found.Term || f.Index <= before.Found.Index ||
		!slices.Equal(f.Voters, []wire.BrokerID{1}) || f.ClusterID != before.Found.ClusterID {
		t.Fatalf("recovered metadata = %+v, interrupted = %v; want recovery epoch 1, only voter 1, and a later term and index than in %+v", f, r.Interrupted, before.Found)
	}
	for _, dir := range []string{"/a", "/b"} {
		if identity := identityIn(t, disk, dir); identity.RecoveryEpoch != 1 {
			t.Fatalf("recovery epoch of %s = %d, want 1", dir, identity.RecoveryEpoch)
		}
	}
	var kept []string
	for _, name := range namesIn(t, disk, "/a", "__cluster_metadata-") {
		if strings.HasSuffix(name, "-before-recovery") {
			kept = append(kept, name)
		}
	}
	if len(kept) != 1 {
		t.Fatalf("files after the recovery = %v, want one old log", namesIn(t, disk, "/a", ""))
	}
	if damage, err := wal.Verify(disk, "/a/"+kept[0]); err != nil || len(damage) > 0 != (before.Damage != nil) {
		t.Fatalf("damage of the old log = %v, %v; want damage only if the log was damaged before the recovery (%v)", damage, err, before.Damage)
	}
}

func TestRecoveredBrokerStarts(t *testing.T) {
	t.Parallel()
	disk := founded(t, "/a", "/b")
	if err := recoverOnce(disk); err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	stopBroker(t, n)
	// If the second directory has an old recovery epoch, the broker corrects this epoch. If the first directory has one, the broker refuses to start.
	editJSON(t, disk, "/b/meta.json", map[string]any{"recovery_epoch": 0})
	if n, err = node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: disk}); err != nil {
		t.Fatal(err)
	}
	stopBroker(t, n)
	if identity := identityIn(t, disk, "/b"); identity.RecoveryEpoch != 1 {
		t.Errorf("recovery epoch of /b = %d, want 1", identity.RecoveryEpoch)
	}
	editJSON(t, disk, "/a/meta.json", map[string]any{"recovery_epoch": 0})
	if _, err = node.Start(t.Context(), localConfig("/a", "/b"), node.Options{FS: disk}); err == nil || !strings.Contains(err.Error(), "from before a recovery") {
		t.Fatalf("error of a start with old metadata = %v, want one with \"from before a recovery\"", err)
	}
}

func TestRecoveryRefusesRunningBrokerAndForeignDirectories(t *testing.T) {
	t.Parallel()
	disk := founded(t, "/a", "/b")
	n, err := node.Start(t.Context(), localConfig("/c"), node.Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want string, data ...string) {
		t.Helper()
		if _, err := node.PrepareRecovery(data, node.Options{FS: disk}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error for %v = %v, want one with %q", data, err, want)
		}
	}
	expect("a broker runs on /c", "/c")
	stopBroker(t, n)
	expect("name the directories of one broker", "/a", "/c")
	expect("/b has no metadata", "/b", "/a")
	expect("/nowhere is no log directory", "/nowhere")
	if _, err := disk.Stat("/nowhere"); err == nil {
		t.Error("PrepareRecovery created the missing directory /nowhere, want only an error")
	}
	r := survey(t, disk)
	if err := r.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "just start it") {
		t.Errorf("check of the only voter = %v, want an error with \"just start it\"", err)
	}
}

// A cluster was recovered without one of its brokers. This broker moves its old metadata log away, and joins the cluster again.
// Without the old log, the broker must never vote under its old raft id. It must also never use the old log in the new recovery epoch.
func TestJoinOfRecoveredClusterContinuesAfterPowerCut(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(12, 2))
	base := founded(t, "/a", "/b")
	before := identityIn(t, base, "/a")
	editJSON(t, base, "/a/beginning.json", map[string]any{"cluster_id": before.ClusterID, "directory_id": before.DirectoryID, "recovery_epoch": 1})
	if err := base.SyncDir("/a"); err != nil {
		t.Fatal(err)
	}
	begin := func(disk *crashfs.FS) {
		cfg := localConfig("/a", "/b")
		// These files are missing, so the start fails, but only after the steps under test.
		cfg.ClusterTLS = config.TLSFiles{Cert: "/nowhere", Key: "/nowhere", CA: "/nowhere"}
		if _, err := node.Start(context.Background(), cfg, node.Options{FS: disk}); err == nil {
			t.Fatal("the broker started without certificates, want an error")
		}
	}
	logIsThere := func(disk *crashfs.FS) bool { return slices.Contains(namesIn(t, disk, "/a", ""), "__cluster_metadata") }
	done := func(disk *crashfs.FS) bool {
		a, b := identityIn(t, disk, "/a"), identityIn(t, disk, "/b")
		return a.RecoveryEpoch == 1 && b.RecoveryEpoch == 1 && !logIsThere(disk) && a.RaftID != before.RaftID && a.RaftID != 0
	}
	halfway := 0
	for step := int64(1); ; step++ {
		disk := base.Crash(rng)
		disk.AfterStep(step, nil)
		begin(disk)
		found := disk.Crash(rng)
		a := identityIn(t, found, "/a")
		if there := logIsThere(found); !there && a.RaftID == before.RaftID || there && a.RecoveryEpoch > 0 {
			t.Fatalf("step %d: old log exists = %v with identity %+v; want a new raft id before the log is moved, and the new recovery epoch only after that", step, there, a)
		}
		finished := done(found)
		if !finished && a != before {
			halfway++
		}
		begin(found)
		if !done(found) {
			t.Fatalf("step %d: identities after a second start = %+v and %+v, want the interrupted change completed", step, identityIn(t, found, "/a"), identityIn(t, found, "/b"))
		}
		if finished && step > 10 {
			break
		}
	}
	if halfway == 0 {
		t.Fatal("starts that a power cut interrupted = 0, want at least 1: otherwise the test proves nothing")
	}
}
