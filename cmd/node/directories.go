package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// The mount point of a disk that is not mounted looks like a new log directory. If the broker used it, mounting the disk later
// would hide the new data. So the broker keeps a list of the directories that it has used. A directory is blank if its meta.json
// is missing or names no cluster. A blank directory on the list is offline: other brokers lead its partitions, or the partitions
// have no leader. When the disk is mounted again, "troupe broker" restarts the broker automatically. Only an operator can
// replace the directory by an empty one (replace_directory.go).

// savedDirectories is the content of directories.json in the first directory.
type savedDirectories struct {
	DirectoryID string           `json:"directory_id"` // id of the first directory; a list with another id is a copy from elsewhere and is ignored
	Directories []savedDirectory `json:"directories"`
}

// savedDirectory is a directory that the broker has used.
type savedDirectory struct {
	Path        string `json:"path"`         // "" if unknown: the directory may be at any path
	DirectoryID string `json:"directory_id"` // "" if unknown
}

// foundDirectory is a configured path and the identity in its meta.json. Without this file, the identity is the zero value.
type foundDirectory struct {
	path     string
	identity storage.Identity
}

// tailsShare limits the tails of all logs to a part of the memory for clients: at most 64 MiB.
const tailsShare = 32

// openDirectories opens the log directories, except those that are offline.
func (n *Node) openDirectories(context.Context) error {
	n.dirMetrics = storage.NewMetrics(n.registry)
	cfg := storage.DefaultDirConfig()
	cfg.Now = n.opts.Now
	cfg.BootID = n.opts.BootID
	cfg.Metrics = n.dirMetrics
	cfg.ReserveBytes = n.cfg.Number("log.dir.reserve.bytes")
	cfg.JournalBytes = n.cfg.Number("log.journal.bytes")
	cfg.Cleaning = n.cfg.Cleaning(n.opts.Memory)
	cfg.MaxOpenFiles, cfg.Work = n.files.segments, n.memory.Work
	cfg.Tails = wire.NewBudget(clientMemory(n.opts.Memory) / tailsShare)
	found, err := findDirectories(n.opts.FS, n.cfg.Data)
	if err != nil {
		return err
	}
	if err := n.checkIdentities(found); err != nil {
		return err
	}
	var listed []savedDirectory
	var warnings wire.Concerns
	for i, f := range found {
		if slices.ContainsFunc(n.offline, func(d savedDirectory) bool { return d.Path == f.path }) {
			continue
		}
		dir, err := storage.OpenDir(n.opts.FS, f.path, cfg, n.log)
		if err != nil {
			return directoryError(n.cfg.Data, i, err)
		}
		n.dirs = append(n.dirs, dir)
		if damage := dir.JournalDamage(); damage != nil {
			warnings = append(warnings, doctor.JournalWarning(f.path, damage, dir.Strays()))
		}
		if dir.ReplayPostponed() {
			warnings = append(warnings, doctor.ReplayWarning(f.path))
		}
		if i == 0 {
			listed = listedDirectories(n.opts.FS, dir, found)
			n.offline = offlineDirectories(found, listed)
		}
	}
	n.journalWarnings.Store(&warnings)
	for _, d := range n.offline {
		n.log.Error("log directory is offline: it looks new, although this broker has used it; "+
			"mount its disk, or see \"troupe cluster replace-directory --help\"",
			"dir", d.Path, "directory_id", d.DirectoryID)
	}
	if len(n.offline) > 0 || slices.ContainsFunc(n.dirs, (*storage.Dir).ReplayPostponed) {
		n.tasks.Go(n.awaitDirectories)
	}
	return saveDirectories(n.opts.FS, n.dirs, slices.Concat(n.offline, listed)...)
}

// openDirectory opens and locks a log directory for a command that works on a stopped broker. If the directory does not
// exist, openDirectory creates it.
func (o Options) openDirectory(path string) (*storage.Dir, error) {
	cfg := storage.DefaultDirConfig()
	cfg.Now, cfg.BootID = o.Now, o.BootID
	return storage.OpenDir(o.FS, path, cfg, o.Logger)
}

// openStopped does the same as openDirectory, but its errors are for the operator. They name the path as the operator has
// written it, and say if a broker still runs.
func (o Options) openStopped(path, written string) (*storage.Dir, error) {
	dir, err := o.openDirectory(path)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, fmt.Errorf("a broker runs on %s: stop it first, and start it again afterwards", written)
	case err != nil:
		return nil, fmt.Errorf("log directory %s: %w", written, err)
	}
	return dir, nil
}

// offlineDirectories returns the directories that are blank although the broker has used them. The result has their configured
// paths. A directory that was moved to another path is not offline.
func offlineDirectories(found []foundDirectory, listed []savedDirectory) (offline []savedDirectory) {
	missed := func(id string) bool {
		return id == "" || !slices.ContainsFunc(found, func(f foundDirectory) bool { return f.identity.DirectoryID == id })
	}
	for _, f := range found {
		if !f.identity.Blank() {
			continue
		}
		i := slices.IndexFunc(listed, func(l savedDirectory) bool {
			return (l.Path == "" || l.Path == f.path) && missed(l.DirectoryID)
		})
		if i >= 0 {
			offline = append(offline, savedDirectory{Path: f.path, DirectoryID: listed[i].DirectoryID})
		}
	}
	return offline
}

// findDirectories reads the identities in the configured directories, and changes nothing.
func findDirectories(fsys disk.FS, data []string) ([]foundDirectory, error) {
	found := make([]foundDirectory, len(data))
	for i, path := range data {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return nil, fmt.Errorf("log directory %s: %w", path, err)
		}
		identity, err := storage.ReadIdentity(fsys, absolute)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, directoryError(data, i, err)
		}
		found[i] = foundDirectory{absolute, identity}
	}
	return found, nil
}

// listedDirectories returns the directories that the broker has used. If directories.json cannot be read, listedDirectories takes
// the ids of the directories from the metadata log, which has no paths. It reads the metadata log only if a directory is blank,
// because only a blank directory can be offline.
func listedDirectories(fsys disk.FS, first *storage.Dir, found []foundDirectory) []savedDirectory {
	var saved savedDirectories
	err := readJSON(fsys, filepath.Join(first.Path(), directoriesFile), &saved)
	identity := first.Identity()
	switch {
	case err == nil && saved.DirectoryID == identity.DirectoryID:
		return saved.Directories
	case identity.Blank(), !slices.ContainsFunc(found, func(f foundDirectory) bool { return f.identity.Blank() }):
		return nil
	}
	ids, err := controller.RegisteredDirectories(fsys, first)
	if err != nil {
		return []savedDirectory{{}} // nothing says which directories were used, so every blank one counts as offline
	}
	listed := make([]savedDirectory, len(ids))
	for i, id := range ids {
		listed[i].DirectoryID = string(id)
	}
	return listed
}

// saveDirectories writes the list: the directories in use, and others that the broker has used earlier.
func saveDirectories(fsys disk.FS, dirs []*storage.Dir, others ...savedDirectory) error {
	first := dirs[0]
	next := savedDirectories{DirectoryID: first.Identity().DirectoryID}
	for _, d := range dirs {
		next.Directories = append(next.Directories, savedDirectory{d.Path(), d.Identity().DirectoryID})
	}
	for _, other := range others {
		same := func(d savedDirectory) bool { return d.Path == other.Path || d.DirectoryID == other.DirectoryID }
		if other.Path != "" && !slices.ContainsFunc(next.Directories, same) {
			next.Directories = append(next.Directories, other)
		}
	}
	name := filepath.Join(first.Path(), directoriesFile)
	var saved savedDirectories
	if err := readJSON(fsys, name, &saved); err == nil && saved.DirectoryID == next.DirectoryID && slices.Equal(saved.Directories, next.Directories) {
		return nil
	}
	return writeJSON(fsys, name, next)
}

// DirectoryBackError ends a broker because an offline log directory is available again, or because a directory has room for the
// replay of its journal. The broker uses the directory after a restart.
type DirectoryBackError struct{ Path string }

func (e *DirectoryBackError) Error() string { return "log directory " + e.Path + " is available again" }

// directoryInterval is the time between two checks of the offline directories.
const directoryInterval = 5 * time.Second

// awaitDirectories ends the broker once an offline directory is no longer blank and no other process has locked it, or once a
// postponed replay has room.
func (n *Node) awaitDirectories() {
	ticker := time.NewTicker(directoryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-n.life.Done():
			return
		}
		for _, d := range n.offline {
			if !isBack(n.opts.FS, d.Path) {
				continue
			}
			n.reportEnd(&DirectoryBackError{d.Path})
			return
		}
		for _, d := range n.dirs {
			if d.ReplayPostponed() && d.HasRoomForReplay() {
				n.reportEnd(&DirectoryBackError{d.Path()})
				return
			}
		}
	}
}

func isBack(fsys disk.FS, path string) bool {
	identity, err := storage.ReadIdentity(fsys, path)
	if err != nil || identity.Blank() {
		return false
	}
	lock, err := fsys.Lock(filepath.Join(path, ".lock"))
	return err == nil && lock.Close() == nil
}
