package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// hardware has the disks of a machine, and the copies that its broker receives. The directory of a log is the one in the
// committed image.
type hardware struct {
	diskBytes int64   // size of each disk
	foreign   []int64 // by disk: bytes of files that are no logs
	diskLost  bool    // the last disk has failed
	dead      bool    // the machine never starts again

	copies   []*logCopy // by partition; nil unless the replica is new and not in the ISR
	logMoves []wire.LogMove
	mover    *process // process that has got logMoves; they end with it
}

// logCopy is the progress of a new replica.
type logCopy struct {
	lag  int64 // bytes by which the replica is behind the leader; it stays 0 once it has caught up
	pace replica.Pace
}

const copyInterval = 100 * time.Millisecond

func (b *balancer) createHardware() {
	w, p := b.w, &b.profile
	var sum int64
	for range p.Partitions {
		size := gib + w.Random.Int64N(7*gib)
		switch {
		case p.Steady:
			size = 4 * gib
		case w.Chance(15):
			size = 4096
		}
		b.sizes, sum = append(b.sizes, size), sum+size
	}
	for i := range p.Brokers { // a broker with a replica of every partition is half full
		h := &hardware{diskBytes: (2*sum + 8*gib) / int64(p.Disks), foreign: make([]int64, p.Disks), copies: make([]*logCopy, p.Partitions)}
		if p.Crowded && i >= p.Brokers-p.Joining {
			for disk := range h.foreign {
				h.foreign[disk] = h.diskBytes / 100 * (50 + w.Random.Int64N(25))
			}
		}
		b.hardware = append(b.hardware, h)
	}
}

// rack returns the rack of a broker. The first brokers share a rack, so brokers that join later bring new racks.
func (b *balancer) rack(id wire.BrokerID) string {
	return fmt.Sprint("rack-", int(id)/2%b.profile.Racks)
}

// directories returns the log directories of a machine that work, one for each disk.
func (b *balancer) directories(m *machine) []metadata.DirectoryID {
	dirs := []metadata.DirectoryID{m.directoryID()}
	if b.profile.Disks > 1 && !b.hardware[m.id-1].diskLost {
		dirs = append(dirs, secondDirectory(m))
	}
	return dirs
}

func secondDirectory(m *machine) metadata.DirectoryID { return m.directoryID() + "-b" }

func (b *balancer) tp(partition int) wire.TopicPartition {
	return wire.TopicPartition{Topic: b.w.topic, Partition: int32(partition)}
}

// followImage begins and ends copies, and gives an empty log to a replica that has left a failed disk.
func (b *balancer) followImage(before, img *metadata.Image) {
	w := b.w
	for i := range b.sizes {
		was, _ := before.Partition(w.topic, int32(i))
		is, _ := img.Partition(w.topic, int32(i))
		if is.PartitionEpoch == was.PartitionEpoch {
			continue
		}
		for _, m := range w.machines {
			h := b.hardware[m.id-1]
			from, had := before.Directory(w.topic, int32(i), m.id)
			to, has := img.Directory(w.topic, int32(i), m.id)
			r, _ := before.Registration(m.id)
			rebuilt := had && from != to && from == secondDirectory(m) && r.Directories[1].Offline
			if rebuilt {
				m.disks[i] = &disk{}
			}
			switch {
			case !has || contains(is.ISR, m.id):
				h.copies[i] = nil
			case !had || rebuilt:
				h.copies[i] = &logCopy{lag: b.sizes[i]}
			}
		}
	}
}

// copying reports whether a new replica still lacks bytes. Until then, the leader sends it no records.
func (b *balancer) copying(id wire.BrokerID, partition int) bool {
	c := b.hardware[id-1].copies[partition]
	return c != nil && c.lag > 0
}

// copyBytes advances all copies whose leader reaches the new replica, as the leader's throttle allows.
func (b *balancer) copyBytes() {
	w := b.w
	w.At(copyInterval, nil, b.copyBytes)
	const ticks = int64(time.Second / copyInterval)
	for _, m := range w.machines {
		for i, c := range b.hardware[m.id-1].copies {
			if c == nil || c.lag == 0 {
				continue
			}
			leader := b.leaderFor(m, i)
			if leader == nil {
				continue
			}
			if b.profile.Busy {
				c.lag += moveBudget / ticks
				if w.mutant != ThrottleCountsNewRecords {
					c.pace.Appended(moveBudget / ticks)
				}
			}
			rate, throttled := leader.process.image.Local(leader.machine().id, nil).MoveRate(b.tp(i))
			if !throttled {
				rate = 4 * moveBudget // the move of a client
			}
			c.pace.Granted(max(1, rate/ticks))
			sent := c.lag - c.pace.Price(c.lag)
			c.pace.Sent(sent)
			if c.lag -= sent; c.lag == 0 {
				w.note(m, "p%d: has copied %d bytes", i, b.sizes[i])
				leader.stream()
			}
		}
	}
}

// leaderFor returns the leader of a partition if it can send to the replica on a machine, and otherwise nil.
func (b *balancer) leaderFor(m *machine, partition int) *replicaActor {
	id := b.w.controller.partition(partition).Leader
	if id == wire.NoBroker || id == m.id {
		return nil
	}
	from := b.w.machines[id-1]
	if !from.running() || !m.running() || !m.links[id].up || m.process.replicas[partition] == nil {
		return nil
	}
	if r := from.process.replicas[partition]; r != nil && r.leader != nil {
		return r
	}
	return nil
}

// used returns the bytes on a disk once all copies in an image are complete.
func (b *balancer) used(img *metadata.Image, m *machine, disk int) int64 {
	used, id := b.hardware[m.id-1].foreign[disk], []metadata.DirectoryID{m.directoryID(), secondDirectory(m)}[disk]
	for i, size := range b.sizes {
		if dir, _ := img.Directory(b.w.topic, int32(i), m.id); dir == id {
			used += size
		}
	}
	return used
}

// askForReports lets the brokers report whose report is due.
func (b *balancer) askForReports(img *metadata.Image) {
	w, rules := b.w, b.rules
	_, age := img.BalanceIntervals()
	delay := 5 * time.Millisecond
	if b.profile.Late && !w.Calm {
		age, delay = 8*time.Second, 3*time.Second
	}
	for _, id := range rules.ReportsDue(img, w.controller.now(), age) {
		m := w.machines[id-1]
		if !m.running() || m.cutOff || m.process.image == nil {
			continue
		}
		report, incarnation, taken := b.report(m), m.process.incarnation, w.Now()
		w.At(w.Between(0, delay), nil, func() {
			if b.rules != rules || taken < b.truth.reportTaken[id-1] {
				return
			}
			if w.Now()-taken > time.Second {
				b.stats.LateReports++
			}
			b.truth.reportTaken[id-1] = taken
			rules.Report(id, incarnation, report, w.controller.now())
		})
	}
}

// report returns the present size report of a broker.
func (b *balancer) report(m *machine) *wire.SizeReport {
	h, img := b.hardware[m.id-1], b.w.controller.committed()
	report := &wire.SizeReport{Index: m.process.image.Index()}
	if h.mover == m.process {
		report.Moves = slices.Clone(h.logMoves)
	}
	for disk, id := range b.directories(m) {
		dir := wire.DirSizes{ID: string(id), Disk: disk, Size: h.diskBytes, Free: h.diskBytes - h.foreign[disk]}
		for i, size := range b.sizes {
			if in, _ := img.Directory(b.w.topic, int32(i), m.id); in != id {
				continue
			}
			if c := h.copies[i]; c != nil {
				size = max(0, size-c.lag)
			}
			dir.Logs, dir.Free = append(dir.Logs, wire.LogSize{TopicPartition: b.tp(i), Bytes: size}), dir.Free-size
		}
		if dir.Free < 0 { // a real disk would refuse the bytes, so the report cannot show them
			dir.Free, b.grownAt = 0, b.w.Now()
		}
		report.Dirs = append(report.Dirs, dir)
	}
	return report
}

// order lets a broker move a log to its other disk. The copy takes its time, and then the broker tells the controller.
func (b *balancer) order(o metadata.Order) {
	w, m, h := b.w, b.w.machines[o.Broker-1], b.hardware[o.Broker-1]
	p := m.process
	if p == nil || p.incarnation != o.Incarnation || m.cutOff {
		return
	}
	if h.mover != p {
		h.mover, h.logMoves = p, nil
	}
	same := func(move wire.LogMove) bool { return move.TopicPartition == o.Move.TopicPartition }
	if slices.ContainsFunc(h.logMoves, same) {
		return
	}
	b.stats.DiskMoves++
	w.note(m, "p%d: moves to %s", o.Move.Partition, o.Move.To)
	h.logMoves = append(h.logMoves, o.Move)
	var finish func()
	finish = func() {
		if !slices.ContainsFunc(h.logMoves, same) {
			return
		}
		p.command(metadata.MoveReplica{
			Topic: w.topic, Partition: o.Move.Partition, Broker: m.id, Incarnation: p.incarnation, Directory: metadata.DirectoryID(o.Move.To),
		}, func(any) { h.logMoves = slices.DeleteFunc(h.logMoves, same) })
		w.At(time.Second, &p.Process, finish)
	}
	w.At(time.Duration(b.sizes[o.Move.Partition]*1000/o.Move.Rate)*time.Millisecond, &p.Process, finish)
}
