package controller

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// slowDisks keeps track of the disks of this broker that have been slow for a long time. A replica on such a disk stops
// leading and leaves the ISR, if enough other replicas are in sync (cluster/metadata/slow_disks.go).
type slowDisks struct {
	dirs []steady  // whether the disk is slow, for each log directory
	due  time.Time // time of the next report
}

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

// reportSlowDisks reports to the controller which disks have been slow for longer than replica.lag.time.max.ms. It
// repeats the report as long as a disk is slow, or the metadata image still marks a disk as slow. Controllers of older
// versions refuse the report, and move no leaderships.
func (m *membershipActor) reportSlowDisks(registration *metadata.Registration) {
	now := m.sys.Now()
	if m.slow.dirs == nil {
		m.slow.dirs = make([]steady, len(m.disks.dirs))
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
		if m.slow.dirs[i].state {
			report.Directories = append(report.Directories, metadata.DirectoryID(d.Identity().DirectoryID))
		}
	}
	known := slices.ContainsFunc(registration.Directories, func(d metadata.Directory) bool { return d.Slow })
	if now.Before(m.slow.due) || len(report.Directories) == 0 && !known {
		return
	}
	m.slow.due = now.Add(m.disks.maxLag)
	m.client.RequestError(report, func(err error) {
		if err != nil {
			m.sys.Logger.Debug("cannot report slow disks to the controller", "err", err)
		}
	})
}
