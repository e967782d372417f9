package node

import (
	"path/filepath"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// startsFile is in each log directory. It lists the newest incarnations that have started with the directory. The controller
// compares the list with the broker's registration, and so notices a directory that was replaced by an older copy.
const startsFile = "starts.json"

// maxStarts limits the list. After more starts in a row that fail before they register, a directory counts as an older copy.
const maxStarts = 64

type savedStarts struct {
	Incarnations []wire.Incarnation `json:"incarnations"` // oldest first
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
		next := savedStarts{append(saved.Incarnations[max(len(saved.Incarnations)-maxStarts+1, 0):], n.incarnation)}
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
