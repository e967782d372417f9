package actors

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// These tests move the only replica of a partition from the directory /a to /b. The metadata log is in /data. The log has
// 4 records from an earlier process, and 4 more from the process that moves it.

const recordsBeforeMove = 8

// fileTree is the content of a disk, by path. A directory has the content nil.
type fileTree map[string][]byte

func readTree(t *testing.T, fsys disk.FS, dir string) fileTree {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	tree := fileTree{dir: nil}
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		if entry.IsDir() {
			maps.Copy(tree, readTree(t, fsys, name))
			continue
		}
		f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		tree[name] = make([]byte, size)
		if n, err := f.ReadAt(tree[name], 0); n != int(size) || f.Close() != nil {
			t.Fatal(err)
		}
	}
	return tree
}

// disk returns a disk on which the whole tree is durable.
func (tree fileTree) disk(t *testing.T) *crashfs.FS {
	t.Helper()
	disk := crashfs.New()
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		var err error
		if tree[name] == nil {
			err = disk.MkdirAll(name, 0o755)
		} else {
			err = writeSynced(disk, name, tree[name])
		}
		if err = errors.Join(err, disk.SyncDir(path.Dir(name))); err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

func writeSynced(fsys disk.FS, name string, content []byte) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// goneBack returns the tree with one directory from an older tree.
func (tree fileTree) goneBack(dir string, older fileTree) fileTree {
	mixed := maps.Clone(tree)
	maps.DeleteFunc(mixed, func(name string, _ []byte) bool { return strings.HasPrefix(name, dir+"/") })
	for name, content := range older {
		if strings.HasPrefix(name, dir+"/") {
			mixed[name] = content
		}
	}
	return mixed
}

// logs lists the directories of the topic "orders", except deleted ones. A directory without a topic id ends with a question mark.
func (tree fileTree) logs() (names []string) {
	for name, content := range tree {
		if content == nil && strings.Contains(name, "/orders-") && !strings.HasSuffix(name, "-delete") {
			if tree[name+"/partition.metadata"] == nil {
				name += "?"
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// longestLog returns the size of the longest log with a topic id.
func (tree fileTree) longestLog() (longest int) {
	for _, dir := range tree.logs() {
		longest = max(longest, len(tree[dir+"/00000000000000000000.log"]))
	}
	return longest
}

// phase distinguishes the trees that differ in the names of their logs, or in the metadata log.
func (tree fileTree) phase() string {
	metadataBytes := 0
	for name, content := range tree {
		if strings.HasSuffix(name, ".wal") {
			metadataBytes += len(content)
		}
	}
	return fmt.Sprint(tree.logs(), metadataBytes)
}

// startOn starts a broker with the first directory /data. Like a real broker, it lists its starts in each directory.
func startOn(t *testing.T, fsys disk.FS, incarnation wire.Incarnation, paths ...string) *testBroker {
	t.Helper()
	c := &testBroker{t: t, disk: faultfs.New(fsys)}
	cfg := DefaultConfig()
	cfg.ID, cfg.Incarnation, cfg.ClusterID = 1, incarnation, "cluster"
	cfg.Registration = metadata.RegisterBroker{ID: 1, Incarnation: incarnation, Host: "localhost", Port: 9092, MetadataVersion: metadata.LatestMetadataVersion}
	logger := slog.New(slog.DiscardHandler)
	for _, path := range append([]string{"/data"}, paths...) {
		dc := storage.DefaultDirConfig()
		dc.Now, dc.BootID, dc.ReserveBytes = time.Now, fmt.Sprint("boot-", incarnation), 0
		dir, err := storage.OpenDir(c.disk, path, dc, logger)
		if err = errors.Join(err, writeSynced(fsys, fmt.Sprint(path, "/start-", incarnation), nil), fsys.SyncDir(path)); err != nil {
			t.Fatal(err)
		}
		starts := metadata.DirectoryStarts{Directory: metadata.DirectoryID(dir.Identity().DirectoryID)}
		for earlier := range incarnation + 1 {
			if _, err := fsys.Stat(fmt.Sprint(path, "/start-", earlier)); err == nil {
				starts.Incarnations = append(starts.Incarnations, earlier)
			}
		}
		c.dirs = append(c.dirs, dir)
		cfg.Registration.Directories = append(cfg.Registration.Directories, starts.Directory)
		cfg.Registration.Starts = append(cfg.Registration.Starts, starts)
	}
	ctx, cancel := context.WithTimeout(t.Context(), startStopTimeout)
	defer cancel()
	var err error
	if c.Broker, err = Start(ctx, cfg, Dependencies{Dirs: c.dirs, RaftID: 1, Now: c.now, Logger: logger}); err != nil {
		t.Fatal(err)
	}
	return c
}

// orders returns the first partition of the topic "orders".
func (c *testBroker) orders() wire.TopicPartition {
	topic, _ := c.View().Topic("orders")
	return wire.TopicPartition{Topic: topic.ID}
}

// appendFour appends four records to "orders", and returns the offset of the first one.
func (c *testBroker) appendFour() (wire.Offset, error) {
	done := make(produceDone, 1)
	c.Produce(&wire.Produce{
		Topic: c.orders().Topic, Acks: wire.AcksAll, Batches: recordsOf(4, wire.NoProducer, 0), Done: done, Deadline: time.Now().Add(time.Second),
	})
	reply := <-done
	return reply.BaseOffset, reply.Err
}

func (c *testBroker) mustAppendFour() {
	c.t.Helper()
	if _, err := c.appendFour(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *testBroker) moveTo(path string) {
	c.t.Helper()
	if err := c.MoveToLogDir(c.orders(), path); err != nil {
		c.t.Fatal(err)
	}
}

// letRun lets two seconds of virtual time pass, in which a small log moves, and the files of deleted logs are removed.
func letRun() {
	time.Sleep(2 * time.Second)
	synctest.Wait()
}

// beforeMove returns the disk of a stopped broker, with 4 records in /a.
func beforeMove(t *testing.T) fileTree {
	disk := crashfs.New()
	c := startOn(t, disk, 1, "/a", "/b")
	c.topic("orders", 1)
	c.moveTo("/a")
	letRun()
	c.mustAppendFour()
	c.end()
	return readTree(t, disk, "/")
}

// crashedMoves returns the disks after a kill at each step of a move, and those after power cuts.
func crashedMoves(t *testing.T, before fileTree) (killed, cut []fileTree) {
	for step := int64(0); ; step++ {
		disk := before.disk(t)
		c := startOn(t, disk, 2, "/a", "/b")
		c.mustAppendFour()
		letRun()
		last := disk.Steps() + step + 1
		disk.AfterStep(last, nil)
		c.moveTo("/b")
		letRun()
		finished := disk.Steps() < last
		for seed := range uint64(2) {
			cut = append(cut, readTree(t, disk.Crash(rand.New(rand.NewPCG(uint64(step), seed))), "/"))
		}
		killed = append(killed, readTree(t, disk.Kill(), "/"))
		_ = c.Stop(t.Context()) // the disk is gone
		for _, d := range c.dirs {
			_ = d.Close()
		}
		time.Sleep(2 * time.Second) // as in testBroker.end
		if finished {
			if got := killed[step].logs(); !slices.Equal(got, []string{"/b/orders-0"}) {
				t.Fatalf("logs after a move without a crash = %v, want only the one in /b", got)
			}
			return killed, cut
		}
	}
}

// firstOfEachPhase omits the trees that a starting broker treats like an earlier one.
func firstOfEachPhase(trees []fileTree) []fileTree {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(trees), func(tree fileTree) bool {
		defer func() { seen[tree.phase()] = true }()
		return seen[tree.phase()]
	})
}

// recovery is what a broker has found at its start.
type recovery struct {
	records wire.Offset // -1 if the partition takes no records
	warned  bool        // the broker has noticed a loss
	logs    []string
	agrees  bool // the metadata names the directory of the log
}

// recoverOn starts a broker, appends four records if possible, and stops the broker.
func recoverOn(t *testing.T, fsys disk.FS, incarnation wire.Incarnation, paths ...string) recovery {
	t.Helper()
	c := startOn(t, fsys, incarnation, paths...)
	defer c.end()
	letRun()
	r := recovery{records: -1, warned: c.lossWarning.Load() != nil}
	if base, err := c.appendFour(); err == nil {
		log := c.partitions.Find(c.orders().Topic, 0).Log()
		id, _ := c.sys.Image.Load().Directory(c.orders().Topic, 0, 1)
		r.records, r.agrees = base-log.StartOffset(), string(id) == log.Dir().Identity().DirectoryID
	}
	r.logs = readTree(t, fsys, "/").logs()
	return r
}

// whole returns an error unless the broker has exactly one log, with the given number of records.
func (r recovery) whole(records wire.Offset) error {
	if r.records != records || r.warned || !r.agrees || len(r.logs) != 1 || !strings.HasSuffix(r.logs[0], "/orders-0") {
		return fmt.Errorf("recovery = %+v, want one log with %d records in the directory that the metadata names, and no warning", r, records)
	}
	return nil
}

// recoverWithout starts a broker with only one of the two directories, and then with both. Meanwhile the partition must have all
// records, or must wait.
func recoverWithout(t *testing.T, fsys disk.FS, present string) error {
	t.Helper()
	records := wire.Offset(recordsBeforeMove)
	switch first := recoverOn(t, fsys, 3, present); {
	case first.records == records && !first.warned && first.agrees:
		records += 4
	case first.records != -1:
		return fmt.Errorf("recovery with only %s = %+v, want all records or none", present, first)
	}
	return recoverOn(t, fsys, 4, "/a", "/b").whole(records)
}

// withoutMoved hides the old log of a decided move. So the broker behaves as if it did not know such logs.
type withoutMoved struct{ disk.FS }

func (w withoutMoved) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := w.FS.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-moved") }), err
}

func (w withoutMoved) Stat(name string) (fs.FileInfo, error) {
	if strings.HasSuffix(name, "-moved") {
		return nil, fs.ErrNotExist
	}
	return w.FS.Stat(name)
}

func TestCrashAtAnyStepOfMoveBetweenDirectoriesLeavesOneWholeLog(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		before := beforeMove(t)
		killed, cut := crashedMoves(t, before)
		all := slices.Concat(killed, cut)
		for _, tree := range all {
			if err := recoverOn(t, tree.disk(t), 3, "/a", "/b").whole(recordsBeforeMove); err != nil {
				t.Errorf("after a crash with %v: %v", tree.logs(), err)
			}
		}
		foundPlanted := false
		for _, tree := range firstOfEachPhase(all) {
			for _, present := range []string{"/a", "/b"} {
				if err := recoverWithout(t, tree.disk(t), present); err != nil {
					t.Errorf("after a crash with %v, and a start with only %s: %v", tree.logs(), present, err)
				}
			}
			if slices.Contains(tree.logs(), "/a/orders-0.disk-moved") {
				err := recoverWithout(t, withoutMoved{tree.disk(t)}, "/a")
				foundPlanted = foundPlanted || err != nil && strings.Contains(err.Error(), "{records:0 ")
			}
		}
		if !foundPlanted {
			t.Error("the planted bug was not found: a moved log starts empty")
		}
		phases := firstOfEachPhase(killed)
		t.Logf("%d steps in %d phases", len(killed), len(phases))
		for i, tree := range phases {
			for j, older := range append([]fileTree{before}, phases[:i]...) {
				for _, dir := range []string{"/a", "/b"} {
					checkGoneBack(t, tree.goneBack(dir, older), killed[0].longestLog(), fmt.Sprintf("%s went from phase %d to %d", dir, i, j-1))
				}
			}
		}
	})
}

// The broker has only one of the two directories, so it may keep a log that it cannot use.
func TestLogOfInterruptedMoveIsDeletedWithItsTopic(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		killed, _ := crashedMoves(t, beforeMove(t))
		for _, tree := range firstOfEachPhase(killed) {
			disk := tree.disk(t)
			c := startOn(t, disk, 3, "/a")
			c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
			letRun()
			if logs := readTree(t, disk, "/a").logs(); len(logs) > 0 {
				t.Errorf("logs in the source after a crash with %v, and the deletion = %v, want none", tree.logs(), logs)
			}
			c.end()
			c = startOn(t, disk, 4, "/a", "/b")
			c.expectLogs()
			c.end()
		}
	})
}

// checkGoneBack starts a broker of which one directory is an older copy. The broker must use a whole log if one is left, and
// must notice the loss otherwise.
func checkGoneBack(t *testing.T, tree fileTree, wholeBytes int, what string) {
	t.Helper()
	r := recoverOn(t, tree.disk(t), 3, "/a", "/b")
	used := slices.DeleteFunc(r.logs, func(name string) bool { return strings.HasSuffix(name, "-stray") })
	if len(used) != 1 || !strings.HasSuffix(used[0], "/orders-0") || !r.agrees {
		t.Errorf("%s, and left %v: recovery = %+v, want one log besides those that are set aside", what, tree.logs(), r)
	}
	if whole := tree.longestLog() == wholeBytes; whole && r.records != recordsBeforeMove || !whole && !r.warned {
		t.Errorf("%s, and left %v with a whole log: %t; recovery = %+v", what, tree.logs(), whole, r)
	}
}

// The disk of one directory becomes full or fails, beginning at each of the calls of a move.
func TestDiskThatFillsOrFailsDuringMoveLosesNoRecord(t *testing.T) {
	slow.Test(t)
	for _, dir := range []string{"/a", "/b"} {
		for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
			t.Run(dir[1:]+" "+cause.Error(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					before := beforeMove(t)
					for _, kind := range []faultfs.Kind{faultfs.Mkdir, faultfs.Write, faultfs.Rename, faultfs.SyncDir, faultfs.Sync} {
						if errors.Is(cause, syscall.ENOSPC) && (kind == faultfs.SyncDir || kind == faultfs.Sync) {
							continue
						}
						for nth := 1; moveWithFault(t, before, dir, faultfs.Rule{Kind: kind, Nth: nth, Times: -1, Err: cause}); {
							nth++
						}
					}
				})
			})
		}
	}
}

// moveWithFault runs a move while calls in a directory fail. It returns false if the move makes too few calls for the rule.
func moveWithFault(t *testing.T, before fileTree, dir string, rule faultfs.Rule) (failed bool) {
	t.Helper()
	what := rule.Kind.String() + " " + strconv.Itoa(rule.Nth)
	disk := before.disk(t)
	c := startOn(t, disk, 2, "/a", "/b")
	c.mustAppendFour()
	letRun()
	calls := 0
	rule.Match = func(name string) bool { // faultfs holds its mutex
		matches := faultfs.Under(dir)(name) && !strings.HasSuffix(name, ".probe")
		if matches {
			calls++
		}
		return matches
	}
	c.disk.Fail(rule)
	c.moveTo("/b")
	letRun()
	c.disk.Heal()
	letRun()
	records := wire.Offset(recordsBeforeMove)
	state, _ := c.View().Partition(c.orders().Topic, 0)
	switch base, err := c.appendFour(); {
	case err == nil && base == records:
		records += 4
	case err == nil || errors.Is(rule.Err, syscall.ENOSPC) || state.Leader != wire.NoBroker:
		t.Errorf("after %s: append = %d, %v, and the leader is %d; want offset %d, or a failed disk and no leader", what, base, err, state.Leader, records)
	}
	c.end()
	r := recoverOn(t, disk, 3, "/a", "/b")
	// A disk that fails right after a rename keeps a second log under the partition's name.
	r.logs = slices.DeleteFunc(r.logs, func(name string) bool { return errors.Is(rule.Err, syscall.EIO) && strings.HasSuffix(name, "-stray") })
	if err := r.whole(records); err != nil {
		t.Errorf("after %s, and a restart: %v", what, err)
	}
	return calls >= rule.Nth
}
