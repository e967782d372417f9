package controller

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
)

// slowDisks keeps track of the disks of this broker that hang, or have been slow for a long time. A replica on such a disk
// stops leading and leaves the ISR, if enough other replicas are in sync (cluster/metadata/slow_disks.go).
type slowDisks struct {
	dirs []steady  // whether the disk is slow, for each log directory
	hung []steady  // whether the disk hangs, for each log directory
	due  time.Time // time of the next report
}

const (
	// hungReportInterval is the time between two reports while a disk hangs. Until the next report, the clients of a partition
	// wait if a replica on this disk has become its leader.
	hungReportInterval = 2 * time.Second
	// hangMemory is how long a disk still counts as hung after its last overdue operation. If the next operation hangs too, it
	// is overdue within this time.
	hangMemory = storage.OverdueAfter + 2*time.Second
)

// steady is a boolean that changes only after the measured value has differed from it for some time. So a disk
// that is slow now and then does not count as slow.
type steady struct {
	state bool
	seen  time.Time // last time that the measured value was equal to steady.state; if it never was, the time of the first measurement
}

// update handles a measured value. It changes s.state and returns true if the measured values have differed from s.state
// for longer than the given patience.
func (s *steady) update(measured bool, now time.Time, patience time.Duration) (changed bool) {
	if measured == s.state || s.seen.IsZero() {
		s.seen = now
		return false
	}
	if now.Sub(s.seen) <= patience {
		return false
	}
	s.state, s.seen = measured, now
	return true
}

// reportSlowDisks reports to the controller which disks hang, or have been slow for longer than replica.lag.time.max.ms.
// It repeats the report as long as a disk is slow, or the metadata image still marks a disk as slow. Controllers of older
// versions refuse the report, and move no leaderships.
func (m *membershipActor) reportSlowDisks(registration *metadata.Registration) {
	now := m.sys.Now()
	if m.slow.dirs == nil {
		m.slow.dirs, m.slow.hung = make([]steady, len(m.disks.dirs)), make([]steady, len(m.disks.dirs))
	}
	report := metadata.ReportSlowDisks{Broker: m.sys.Self, Incarnation: m.sys.Incarnation}
	for i, d := range m.disks.dirs {
		_, slow := d.SyncTime()
		if m.slow.dirs[i].update(slow, now, m.disks.maxLag) {
			m.slow.due = now
			if slow {
				m.sys.Logger.Warn("disk stays slow; other brokers take over the leaderships of its partitions where possible", "dir", d.Path())
			}
		}
		hangs := m.noteHang(i, now)
		if hangs {
			report.Hung = append(report.Hung, m.disks.ids[i])
		}
		if hangs || m.slow.dirs[i].state {
			report.Directories = append(report.Directories, m.disks.ids[i])
		}
	}
	known := slices.ContainsFunc(registration.Directories, func(d metadata.Directory) bool { return d.Slow })
	if now.Before(m.slow.due) || len(report.Directories) == 0 && !known {
		return
	}
	m.slow.due = now.Add(m.disks.maxLag)
	if len(report.Hung) > 0 {
		m.slow.due = now.Add(hungReportInterval)
	}
	m.client.RequestError(report, func(err error) {
		if err != nil {
			m.sys.Logger.Debug("cannot report slow disks to the controller", "err", err)
		}
	})
}

// noteHang returns whether the disk of a log directory counts as hung, and logs each change. While the image is stale, all
// disks count as hung, because the broker serves no clients.
func (m *membershipActor) noteHang(i int, now time.Time) bool {
	dir, hung := m.disks.dirs[i], &m.slow.hung[i]
	op, overdue := dir.Overdue()
	switch {
	case overdue && !hung.state:
		*hung, m.slow.due = steady{state: true, seen: now}, now
		m.sys.Logger.Warn("disk hangs; other brokers take over the leaderships of its partitions where possible",
			"dir", dir.Path(), "reason", op.Complaint())
	case hung.update(overdue, now, hangMemory):
		m.sys.Logger.Info("disk does not hang any more", "dir", dir.Path())
	}
	return hung.state || m.freshness.stale()
}
