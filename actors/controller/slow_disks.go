package controller

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// slowDisks keeps track of the disks of this broker that hang, or have been slow for a long time. A replica on such a disk
// stops leading and leaves the ISR, if enough other replicas are in sync (cluster/metadata/slow_disks.go).
type slowDisks struct {
	verdicts []metadata.DiskVerdict // for each log directory
	peers    metadata.PeerDisks
	due      time.Time // time of the next report
}

// hungReportInterval is the time between two reports while a disk hangs. Until the next report, the clients of a partition
// wait if a replica on this disk has become its leader. A lost report that ends all verdicts is repeated as soon.
const hungReportInterval = 2 * time.Second

// judgeDisks updates the verdicts about the disks, and describes the disks in a heartbeat.
func (m *membershipActor) judgeDisks(beat *wire.Heartbeat) {
	now := m.sys.Now()
	if m.slow.verdicts == nil {
		m.slow.verdicts = make([]metadata.DiskVerdict, len(m.disks.dirs))
	}
	for i, dir := range m.disks.dirs {
		speed := dir.Speed()
		op, age := dir.Oldest()
		signs := metadata.DiskSigns{
			Wait: speed.Wait, Step: speed.Step, SlowSince: speed.SlowSince, SlowAt: speed.SlowAt, Unbounded: speed.Unbounded,
			Oldest: age, Overdue: age >= storage.OverdueAfter,
		}
		m.noteVerdict(i, m.slow.verdicts[i].After(signs, m.slow.peers, m.disks.maxLag, now), op)
		beat.Disks.Wait = max(beat.Disks.Wait, signs.Wait)
		beat.Disks.Step = max(beat.Disks.Step, signs.Step)
		beat.Disks.Oldest = max(beat.Disks.Oldest, signs.Oldest)
	}
	beat.DiskHealthy = m.disks.healthy(now) || m.slow.peers.StuckAlike(beat.Disks.Oldest, now)
}

// noteVerdict stores the next verdict about a disk. It logs a change, and makes its report due.
func (m *membershipActor) noteVerdict(i int, next metadata.DiskVerdict, oldest storage.Operation) {
	before := m.slow.verdicts[i]
	path := m.disks.dirs[i].Path()
	m.slow.verdicts[i] = next
	if next.Slow != before.Slow || next.Hung != before.Hung {
		m.slow.due = time.Time{}
	}
	switch {
	case next.Hung && !before.Hung:
		m.sys.Logger.Warn("disk hangs; other brokers take over the leaderships of its partitions where possible",
			"dir", path, "reason", oldest.Complaint())
	case before.Hung && !next.Hung:
		m.sys.Logger.Info("disk does not hang any more", "dir", path)
	}
	if next.Slow && !before.Slow {
		m.sys.Logger.Warn("disk stays slow; other brokers take over the leaderships of its partitions where possible", "dir", path)
	}
}

// reportSlowDisks reports the verdicts to the controller. It repeats the report as long as a disk is slow, or the metadata image still
// marks a disk as slow. Controllers of older versions refuse the report, and move no leaderships.
//
// While the image is stale, all disks count as hung, because the broker serves no clients.
func (m *membershipActor) reportSlowDisks(registration *metadata.Registration) {
	now := m.sys.Now()
	report := metadata.ReportSlowDisks{Broker: m.sys.Self, Incarnation: m.sys.Incarnation}
	for i, verdict := range m.slow.verdicts {
		hangs := verdict.Hung || m.freshness.stale()
		if hangs {
			report.Hung = append(report.Hung, m.disks.ids[i])
		}
		if hangs || verdict.Slow {
			report.Directories = append(report.Directories, m.disks.ids[i])
		}
	}
	known := slices.ContainsFunc(registration.Directories, func(d metadata.Directory) bool { return d.Slow })
	if now.Before(m.slow.due) || len(report.Directories) == 0 && !known {
		return
	}
	m.slow.due = now.Add(m.disks.maxLag)
	if len(report.Hung) > 0 || len(report.Directories) == 0 {
		m.slow.due = now.Add(hungReportInterval)
	}
	m.client.RequestError(report, func(err error) {
		if err != nil {
			m.sys.Logger.Debug("cannot report slow disks to the controller", "err", err)
		}
	})
}
