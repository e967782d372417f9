package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Replacement puts an empty log directory in the place of a lost one, while the broker is stopped. The method Run has three steps:
//
//  1. It creates meta.json in the new directory, without the broker's identity.
//  2. It adds the broker's identity and the id of the lost directory to meta.json. Without this step, the broker would not use the
//     new directory.
//  3. It updates directories.json in the broker's first log directory.
//
// If Run is interrupted before step 2, run it again. If only step 3 is missing, the broker does it at its start.
type Replacement struct {
	Broker      wire.BrokerID
	ClusterID   string
	Path        string
	DirectoryID string // id of the lost directory, or "" if unknown

	opts  Options
	first *storage.Dir
	list  []savedDirectory
}

// PrepareReplacement opens and locks the first directory of a stopped broker, and checks that the broker has used the lost directory.
// Close unlocks the first directory.
func PrepareReplacement(first, lost string, opts Options) (*Replacement, error) {
	r := &Replacement{opts: opts.complete()}
	found, err := findDirectories(r.opts.FS, []string{first, lost})
	if err != nil {
		return nil, err
	}
	r.Path = found[1].path
	switch {
	case found[0].identity.Blank():
		return nil, fmt.Errorf("%s belongs to no broker of a cluster: name the broker's first --data directory", first)
	case !found[1].identity.Blank():
		return nil, fmt.Errorf("%s is not lost: it is log directory %s of broker %d; just start the broker",
			lost, found[1].identity.DirectoryID, found[1].identity.BrokerID)
	}
	if r.first, err = r.opts.openStopped(found[0].path, first); err != nil {
		return nil, err
	}
	identity := r.first.Identity()
	r.Broker, r.ClusterID = identity.BrokerID, identity.ClusterID
	r.list = slices.DeleteFunc(listedDirectories(r.opts.FS, r.first, found), func(d savedDirectory) bool {
		return d.Path == "" // unknown, because directories.json cannot be read; the broker writes this file again when it starts
	})
	offline := offlineDirectories(found, r.list)
	if len(offline) == 0 {
		err := fmt.Errorf("broker %d has no record of %s: first start the broker with this --data directory, "+
			"and replace the directory only if the broker reports it as offline", r.Broker, lost)
		return nil, errors.Join(err, r.Close())
	}
	r.DirectoryID = offline[0].DirectoryID
	return r, nil
}

// Run creates the new directory.
func (r *Replacement) Run() error {
	dir, err := r.opts.openDirectory(r.Path)
	if err != nil {
		return fmt.Errorf("log directory %s: %w", r.Path, err)
	}
	identity := r.first.Identity()
	identity.DirectoryID, identity.Replaces = dir.Identity().DirectoryID, r.DirectoryID
	err = dir.SaveIdentity(identity)
	if err == nil {
		r.list = slices.DeleteFunc(r.list, func(d savedDirectory) bool { return d.DirectoryID == r.DirectoryID })
		err = saveDirectories(r.opts.FS, []*storage.Dir{r.first, dir}, r.list...)
	}
	if err := errors.Join(err, dir.Close()); err != nil {
		return fmt.Errorf("make %s a log directory: %w", r.Path, err)
	}
	return nil
}

// Close closes and unlocks the first directory.
func (r *Replacement) Close() error { return r.first.Close() }
