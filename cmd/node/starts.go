package node

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// startsFile is in each log directory. It lists the newest incarnations that have started with the directory. The controller
// compares the list with the broker's registration, and so notices a directory that was replaced by an older copy.
const startsFile = "starts.json"

// maxStarts limits the list.
const maxStarts = 64

type savedStarts struct {
	Incarnations []wire.Incarnation `json:"incarnations"`         // oldest first
	Registered   wire.Incarnation   `json:"registered,omitempty"` // newest entry that is known to have registered
}

// with returns the list with another process. The controller expects the entry Registered, or a later one whose process died soon
// after its registration. So a long series of failed starts loses its middle instead of its beginning.
func (s savedStarts) with(process wire.Incarnation) savedStarts {
	s.Incarnations = append(slices.Clone(s.Incarnations), process)
	switch {
	case len(s.Incarnations) <= maxStarts:
	case s.Incarnations[0] == s.Registered:
		s.Incarnations = slices.Delete(s.Incarnations, maxStarts/2, maxStarts/2+1)
	default:
		s.Incarnations = s.Incarnations[1:]
	}
	return s
}

// recordStart adds this process to the list of each log directory, and returns the lists. Errors do not stop the broker. A
// lost list only makes the replicas compare their logs with the other replicas. If the disk is full, recordStart returns the
// list that the disk has, so that the controller expects no other one at the next start.
func (n *Node) recordStart() (starts []metadata.DirectoryStarts) {
	for _, d := range n.dirs {
		name := filepath.Join(d.Path(), startsFile)
		var saved savedStarts
		if err := readJSON(n.opts.FS, name, &saved); err != nil {
			n.log.Warn("file is unreadable and will be rebuilt", "file", name, "err", err)
		}
		next := saved.with(n.incarnation)
		err := writeJSON(n.opts.FS, name, next)
		if err != nil {
			n.log.Warn("cannot save the start of this broker; its next start may doubt this directory", "file", name, "err", err)
		}
		if err == nil || len(saved.Incarnations) == 0 {
			saved = next
		}
		starts = append(starts, metadata.DirectoryStarts{Directory: metadata.DirectoryID(d.Identity().DirectoryID), Incarnations: saved.Incarnations})
	}
	return starts
}

// recordRegistration notes in each log directory that the controller has its list. Errors do not stop the broker.
func (n *Node) recordRegistration(context.Context) error {
	for i, d := range n.dirs {
		if d.Err() != nil {
			continue
		}
		name, list := filepath.Join(d.Path(), startsFile), n.registration.Starts[i].Incarnations
		if err := writeJSON(d.FS(), name, savedStarts{Incarnations: list, Registered: list[len(list)-1]}); err != nil {
			n.log.Warn("cannot save the registration of this broker", "file", name, "err", err)
		}
	}
	return nil
}
