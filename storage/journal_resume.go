package storage

import (
	"path/filepath"
	"sync"
	"time"
)

// A broker that stops under load will meet that load again. Without a ring, each small append would cost a sync, and the creation of the
// ring would wait behind these syncs. Its replicas would rejoin their ISRs meanwhile, so all producers would wait for this disk. So the
// next process creates the ring first, and then opens the logs that have other replicas.

const (
	// busyFile is an empty file that exists from the creation of a ring until the load has ended. A stop or a crash leaves it.
	busyFile = ".busy"
	// resumePatience is the longest time for which logs wait for the ring.
	resumePatience = 2 * time.Second
)

// resumption is the first step of the trimmer after Dir.AllowJournal.
type resumption struct {
	ended   chan struct{} // closed by end
	end     func()
	checked bool // only the trimmer uses it
}

func newResumption() resumption {
	ended := make(chan struct{})
	return resumption{ended: ended, end: sync.OnceFunc(func() { close(ended) })}
}

// isDue returns true once, if the last process has ended under load.
func (r *resumption) isDue(d *Dir) bool {
	if r.checked {
		return false
	}
	r.checked = true
	_, err := d.fsys.Stat(filepath.Join(d.path, busyFile))
	return err == nil
}
