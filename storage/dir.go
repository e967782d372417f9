package storage

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Dir is a log directory: the logs of many partitions on one disk. The first failed write or sync takes the directory
// offline. It stays offline until OpenDir opens it again.
type Dir struct {
	fsys    disk.FS // a watchedFS
	running *operations
	path    string
	cfg     DirConfig
	log     *slog.Logger
	metrics *Metrics
	lock    io.Closer
	files   *fileCache
	syncer  *syncer
	keeper  *keeper
	journal *sharedJournal
	trimmer *trimmer
	tails   *tailWriter
	scrub   *scrubber
	cleaner *cleaner
	opener  workQueue

	checkpoints    []*checkpointFile // those with offsets, in the order in which they are written
	truncator      *truncator
	startingInside wire.DiskLock // locked by Log.startInside, before keeper.ticking

	syncTimes syncTimes
	gate      backgroundGate
	full      atomic.Bool   // appends are refused until space is free again
	unchecked atomic.Int64  // bytes appended since the last check of the free space
	due       atomic.Uint32 // checkpoint files to replace, as bits; see dueStarts
	closing   atomic.Bool
	progress  *atomic.Int64 // see Dir.Progress

	lowerings      atomic.Uint64 // number of calls of noteLowering
	savedLowerings atomic.Uint64 // value of Dir.lowerings when the last successful writeCheckpoints began

	background sync.WaitGroup // keeper, trimmer, tailWriter, scrubber and cleaner
	stopping   chan struct{}  // closed when they must stop

	// Dir.boot identifies one boot of the machine together with one mount of the volume. After a process has crashed, the
	// next process may find the same value. Then no unsynced page was lost, unless a write failed. If the value is "", it is
	// unknown whether unsynced pages were lost.
	boot string
	// changesAllowed is set by Dir.AllowCheckpointChanges.
	changesAllowed atomic.Bool
	// boots writes the changes of the boot checkpoint.
	boots checkpointFile
	// pagesLost is set if a write of an earlier process has failed since the machine started: see Dir.LostPages.
	pagesLost bool
	// earlierRecovery has the recovery points that OpenDir has read; see also expectJournaled. It never changes afterwards.
	earlierRecovery offsetCheckpoint
	startsLost      bool            // OpenDir has found no intact checkpoint of the log starts
	journalDamage   error           // see Dir.JournalDamage
	postponed       postponedReplay // never changes after OpenDir

	pagesDropped atomic.Bool // a write failed, so boot-checkpoint must be removed: see removeBootCheckpoint
	failOnce     sync.Once
	failed       chan struct{} // closed when the directory goes offline
	err          error         // why the directory is offline; set before the channel Dir.failed is closed

	mu             wire.DiskLock
	identity       Identity
	partitions     map[partitionName]*partitionState
	removals       postponedRemovals
	unlisted       offsetCheckpoint       // recovered logs that the boot checkpoint still lacks; see noteRecovered
	recentlyClosed map[partitionName]bool // the keeper may still work on closed logs of these names
}

const (
	lockFileName   = ".lock"
	deletedDirMark = "-delete"
	strayDirMark   = "-stray"
	maxNameBytes   = 255

	// closeConcurrency is the number of logs that are closed at the same time. Such logs share syncs.
	closeConcurrency = 64
)

// OpenDir creates a log directory if there is none, locks it, reads its checkpoints and replays its journal. It opens no logs.
func OpenDir(fsys disk.FS, path string, cfg DirConfig, log *slog.Logger) (*Dir, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := fsys.MkdirAll(path, disk.DirPerm); err != nil {
		return nil, err
	}
	lock, err := fsys.Lock(filepath.Join(path, lockFileName))
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, errInUse{}
	case err != nil:
		return nil, fmt.Errorf("it cannot be locked: %w", err)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = NewMetrics(nil)
	}
	watched := watchedFS{below: fsys, running: new(operations), removed: new(atomic.Int64)}
	d := &Dir{
		fsys: watched, running: watched.running, path: path, cfg: cfg, log: log, metrics: cfg.Metrics, lock: lock,
		files:    &fileCache{fsys: watched, limit: cfg.MaxOpenFiles, metrics: cfg.Metrics},
		stopping: make(chan struct{}), failed: make(chan struct{}), partitions: map[partitionName]*partitionState{}, recentlyClosed: map[partitionName]bool{},
	}
	d.gate.turn = make(chan struct{}, 1)
	d.opener.limit, d.progress = cfg.OpenConcurrency, watched.removed
	if d.boot = cfg.BootID; d.boot != "" {
		if m, ok := fsys.(disk.MountFS); ok {
			d.boot += " " + m.Mount(path)
		}
	}
	if err := d.load(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	d.syncer, d.keeper, d.scrub, d.cleaner = newSyncer(d), newKeeper(d), &scrubber{d}, newCleaner(d)
	d.truncator, d.journal = newTruncator(d), newSharedJournal(d)
	d.trimmer = &trimmer{dir: d, journal: d.journal}
	d.tails = newTailWriter(d)
	if err := d.replayJournal(); err != nil {
		d.syncer.closeVolume()
		return nil, errors.Join(fmt.Errorf("its journal cannot be replayed: %w", err), lock.Close())
	}
	d.keeper.remove(nil, d.leftovers()...)
	d.checkSpace()
	go d.syncer.run()
	d.background.Go(d.keeper.run)
	d.background.Go(d.trimmer.run)
	d.background.Go(d.tails.run)
	d.background.Go(d.scrub.run)
	d.background.Go(d.cleaner.run)
	return d, nil
}

// errInUse means that another process has locked the directory.
type errInUse struct{}

func (errInUse) Error() string {
	return "it is in use by another broker: stop that broker, or choose another directory"
}

func (errInUse) Unwrap() error { return syscall.EWOULDBLOCK }

// load reads meta.json and the checkpoints. In a new directory it creates meta.json.
func (d *Dir) load() error {
	names, err := d.partitionNames()
	if err != nil {
		return err
	}
	switch d.identity, err = ReadIdentity(d.fsys, d.path); {
	case disk.IsMissing(err) && len(names) > 0:
		return fmt.Errorf("%w: there are partitions, such as %s, but no %s", ErrIdentityLost, names[0], metaFile)
	case disk.IsMissing(err):
		d.identity = newIdentity()
		if err := saveIdentity(d.fsys, d.path, d.identity); err != nil {
			return err
		}
		if err := d.syncParents(); err != nil {
			return err
		}
	case err != nil:
		return err
	}
	startsFile := &checkpointFile{name: logStartFile, bit: dueStarts, offset: func(p *partitionState) wire.Offset { return p.start }}
	starts := d.loadCheckpoint(startsFile)
	d.startsLost = startsFile.saved == nil
	recovery := d.loadCheckpoint(&checkpointFile{
		name: recoveryPointFile, bit: dueRecovery, offset: func(p *partitionState) wire.Offset { return p.recovery }, withZeros: true,
	})
	hws := d.loadCheckpoint(&checkpointFile{
		name: highWatermarkFile, bit: dueWatermarks, offset: func(p *partitionState) wire.Offset { return p.hw }, withZeros: true,
	})
	cleaned := d.loadCheckpoint(&checkpointFile{name: cleanedFile, bit: dueCleaned, offset: func(p *partitionState) wire.Offset { return p.cleaned }})
	d.earlierRecovery = recovery
	boots, missing := d.loadBootCheckpoint()
	d.pagesLost = missing && len(names) > 0
	for _, name := range names {
		d.partitions[name] = &partitionState{recovery: recovery[name], start: starts[name], hw: hws[name], cleaned: cleaned[name], recovered: boots.logs[name]}
	}
	for name := range recovery {
		if d.partitions[name] != nil {
			continue
		}
		if held, _ := d.holds(name); held { // otherwise keepMissing keeps the recovery point
			d.partitions[name] = &partitionState{recovery: recovery[name], start: starts[name], hw: hws[name], cleaned: cleaned[name]}
		}
	}
	gone := func(name partitionName) bool { return d.partitions[name] == nil }
	if anyKey(recovery, gone) || anyKey(starts, gone) || anyKey(hws, gone) || anyKey(cleaned, gone) || anyKey(boots.logs, gone) {
		d.noteLowering(dueAll)
	}
	d.keepMissing(recovery)
	return nil
}

// syncParents makes the path of a new log directory durable. OpenDir may have created several of its levels.
func (d *Dir) syncParents() error {
	parent := filepath.Dir(d.path)
	for above := parent; above != filepath.Dir(above); above = filepath.Dir(above) {
		_ = d.fsys.SyncDir(filepath.Dir(above)) // a level that existed before may be unreadable or read-only
	}
	return d.fsys.SyncDir(parent)
}

func anyKey[V any](m map[partitionName]V, is func(partitionName) bool) bool {
	for name := range m {
		if is(name) {
			return true
		}
	}
	return false
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Identity returns the content of meta.json.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.identity
}

// SaveIdentity writes meta.json durably. The directory id cannot be changed, and the version stays.
func (d *Dir) SaveIdentity(id Identity) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id.DirectoryID != d.identity.DirectoryID {
		return fmt.Errorf("log directory %s has id %s, which cannot be changed to %s", d.path, d.identity.DirectoryID, id.DirectoryID)
	}
	id.Version = d.identity.Version
	return d.replaceIdentity(id)
}

// replaceIdentity writes meta.json durably. The caller holds the mutex.
func (d *Dir) replaceIdentity(id Identity) error {
	if err := d.Err(); err != nil {
		return err
	}
	if err := saveIdentity(d.fsys, d.path, id); err != nil {
		if !isTemporary(err) {
			d.fail(err)
		}
		return err
	}
	d.identity = id
	return nil
}

// partitionNames lists the partitions in the log directory, sorted.
func (d *Dir) partitionNames() ([]partitionName, error) {
	entries, err := d.fsys.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	var names []partitionName
	for _, entry := range entries {
		if name, err := parsePartitionName(entry.Name()); err == nil && entry.IsDir() {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, comparePartitionNames)
	return names, nil
}

// Logs returns the partitions in the directory, open or not. A partition whose topic id is unreadable has a zero id;
// the caller must neither open nor remove it.
func (d *Dir) Logs() ([]LogRef, error) {
	names, err := d.partitionNames()
	if err != nil {
		return nil, err
	}
	refs := make([]LogRef, 0, len(names))
	for _, name := range names {
		path := filepath.Join(d.path, name.String())
		id, err := loadTopicID(d.fsys, path)
		if err != nil {
			entries, listErr := d.fsys.ReadDir(path)
			if listErr == nil && isUnfinished(entries) {
				continue // an unfinished creation: the partition never had a record
			}
			d.log.Warn("partition's topic id cannot be read", "topic", name.topic, "partition", name.partition, "err", err)
		}
		refs = append(refs, LogRef{Topic: name.topic, Partition: name.partition, ID: id})
	}
	return refs, nil
}

// Failed returns a channel that is closed when the directory goes offline. Err returns the reason.
func (d *Dir) Failed() <-chan struct{} { return d.failed }

// Err returns the error that took the directory offline, or nil.
func (d *Dir) Err() error {
	select {
	case <-d.failed:
		return d.err
	default:
		return nil
	}
}

func (d *Dir) fail(err error) {
	d.failOnce.Do(func() {
		d.err = err
		d.metrics.DirsOffline.Inc()
		d.log.Error("log directory is offline", "dir", d.path, "err", err)
		d.pagesDropped.Store(true)
		d.removeBootCheckpoint()
		close(d.failed)
	})
}

// errOffline is the error of every operation after the directory has failed.
func (d *Dir) errOffline() error {
	return wire.Errorf(wire.KafkaStorageError, "log directory %s is offline: %v", d.path, d.Err())
}

// Writable returns whether the volume has enough free space for appends.
func (d *Dir) Writable() bool { return !d.full.Load() }

// admit returns an error if the directory does not accept an append of n bytes. Otherwise it counts these bytes, and wakes
// the keeper from time to time to check the free space.
func (d *Dir) admit(n int) error {
	if d.Err() != nil {
		return d.errOffline()
	}
	if d.full.Load() {
		d.metrics.ReserveRefusals.Inc()
		return errDiskFull
	}
	if d.cfg.ReserveBytes > 0 && d.unchecked.Add(int64(n)) > d.cfg.ReserveBytes/8 {
		d.unchecked.Store(0)
		notify(d.keeper.wake)
	}
	return nil
}

// Usage returns the size of the volume and its free space in bytes, or -1 for both if they are unknown or the directory is
// offline.
func (d *Dir) Usage() (total, free int64) {
	if d.Err() != nil {
		return -1, -1
	}
	total, free, err := d.fsys.Space(d.path)
	if err != nil {
		return -1, -1
	}
	return total, free
}

// Disk identifies the file system of the directory, and returns its size and free space in bytes. Directories on one file system
// have the same device; 0 means unknown. Unlike in Usage, the size lacks the space that only root may use.
func (d *Dir) Disk() (device uint64, size, free int64) {
	if disks, ok := d.fsys.(disk.DeviceFS); ok && d.Err() == nil {
		if device, size, free, err := disks.Disk(d.path); err == nil {
			return device, size, free
		}
	}
	size, free = d.Usage()
	return 0, size, free
}

// track adds a log to the keeper's list of logs to checkpoint.
func (d *Dir) track(l *Log) {
	if l.tracked.Load() || l.tracked.Swap(true) {
		return
	}
	d.keeper.mu.Lock()
	d.keeper.tracked = append(d.keeper.tracked, l)
	d.keeper.mu.Unlock()
}

// sleep returns true after a pause, or false as soon as the directory is being closed.
func (d *Dir) sleep(pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-d.stopping:
		return false
	}
}

// Progress returns a number that grows with each closed log and each removed file. A broker that stops has a finite amount of this
// work, so the number tells a slow stop from one that hangs. Progress never waits for the disk.
func (d *Dir) Progress() int64 { return d.progress.Load() }

// Close closes all logs, writes the checkpoints and releases the lock. The appenders must have stopped.
func (d *Dir) Close() error { return d.close((*Log).Close) }

// CloseInUse is like Close, for a directory whose appenders may not have stopped. It saves no snapshots of producers, because an
// appender may be changing their state.
func (d *Dir) CloseInUse() error { return d.close(func(l *Log) error { return l.closeWith(nil) }) }

func (d *Dir) close(closeLog func(*Log) error) error {
	if d.closing.Swap(true) {
		return nil
	}
	d.opener.stop()
	close(d.stopping)
	d.background.Wait()
	d.keeper.tick() // finish the work that was requested while the logs were open
	open := d.openLogs()
	errs := inParallel(len(open), closeConcurrency, func(i int) error { return closeLog(open[i]) })
	for _, l := range open {
		if !l.closed.Load() {
			l.abandon() // the disk has no room for its tail, so the journal stays for the next OpenDir
		}
	}
	d.truncator.stop()
	d.keeper.tick()
	d.trimmer.close()
	d.syncer.stop()
	return errors.Join(d.Err(), errors.Join(errs...), d.lock.Close())
}

// isTemporary returns whether a failed operation may be retried, because no written data was lost.
func isTemporary(err error) bool { return disk.IsFull(err) || disk.IsOutOfDescriptors(err) }
