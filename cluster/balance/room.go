package balance

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Limits of the use of a disk, in percent. The gaps between them keep nearly full disks from passing replicas back and forth.
const (
	receivePercent  = 75 // a move must leave its target below this limit; a repair or a drain below fullPercent
	relievedPercent = 80 // the relief of a disk ends
	fullPercent     = 85 // the relief of a disk begins, and moves to the disk are canceled
	brimPercent     = 95 // even repairs and drains to the disk are canceled
)

// tinyBytes is the size below which a log counts as empty. It may go wherever a new partition may, and its move relieves no disk.
const tinyBytes = 1 << 20

func percent(n, p int64) int64 { return n/100*p + n%100*p/100 }

// disk is a file system in the model. Its use follows from the sizes of the partitions, not from the free space in the report,
// which does not show the moves that have run since then.
type disk struct {
	size  int64
	after int64 // used bytes after all moves
	peak  int64 // used bytes if all new replicas are complete before an old one is deleted
}

// diskID names a disk by its index in Broker.Disks.
type diskID struct {
	broker wire.BrokerID
	index  int
}

// askedDiskMove is a move between directories that the planner has begun.
type askedDiskMove struct {
	DiskMove
	at time.Time
}

// newDisks returns the disks without their logs.
func newDisks(reported []Disk) []disk {
	disks := make([]disk, len(reported))
	for i, d := range reported {
		foreign := max(0, d.SizeBytes-d.FreeBytes-d.LogBytes)
		disks[i] = disk{size: d.SizeBytes, after: foreign, peak: foreign}
	}
	return disks
}

func (d *disk) add(bytes int64, stays bool) {
	d.peak += bytes
	if stays {
		d.after += bytes
	}
}

// transfer accounts for the move of a replica. An unknown disk is nil.
func transfer(from, to *disk, bytes int64) {
	if from != nil {
		from.after -= bytes
	}
	if to != nil {
		to.add(bytes, true)
	}
}

// disk returns the disk of a directory, or nil if the disk or its size is unknown, or if the directory is offline.
func (n *node) disk(directory uint8) *disk {
	d := n.directory(directory)
	if d.Offline || d.Disk < 0 || d.Disk >= len(n.disks) || n.disks[d.Disk].size <= 0 {
		return nil
	}
	return &n.disks[d.Disk]
}

// roomFor returns the directory for a new replica: the one whose disk is least used with the replica, and stays below the limit.
// Directories that are equally good take turns. A disk of unknown size has room, but comes last.
func (n *node) roomFor(r ref, bytes, limit int64, except *disk) (best uint8, fits bool) {
	if bytes < tinyBytes {
		limit = max(limit, fullPercent)
	}
	var least float64
	for i := range n.Directories {
		at := (i + int(r.topic) + int(r.number)) % len(n.Directories)
		dir, d := n.Directories[at], n.disk(uint8(at+1))
		if dir.Offline || dir.Slow || dir.Cordoned || except != nil && (d == nil || d == except) {
			continue
		}
		use := 1.0
		if d != nil {
			if d.peak+bytes > percent(d.size, limit) {
				continue
			}
			use = float64((d.peak+bytes)/max(1, d.size/100)) / 100 // whole percents, so that small logs do not all go to one disk
		}
		if !fits || use < least {
			best, least, fits = uint8(at+1), use, true
		}
	}
	return best, fits || len(n.Directories) == 0
}

// makeRoom relieves the disks that are too full, the fullest first. A broker with a full disk is not usable, but it reports.
func (m *model) makeRoom(begun *begunGoals) {
	var crowded []diskID
	for _, n := range m.nodes {
		for i, d := range n.disks {
			id, limit := diskID{n.ID, i}, int64(fullPercent)
			if begun.room[id] {
				limit = relievedPercent
			}
			works := slices.ContainsFunc(n.Directories, func(dir Directory) bool { return dir.Disk == i && !dir.Offline })
			if works && n.reported && !n.Draining && d.size > 0 && d.after > percent(d.size, limit) {
				crowded = append(crowded, id)
			}
		}
	}
	use := func(id diskID) float64 {
		d := m.node(id.broker).disks[id.index]
		return float64(d.after) / float64(d.size)
	}
	slices.SortStableFunc(crowded, func(a, b diskID) int { return cmp.Compare(use(b), use(a)) })
	begun.room = make(map[diskID]bool, len(crowded))
	m.work = m.workPerGoal
	for _, id := range crowded {
		n := m.node(id.broker)
		begun.room[id] = m.full() || !m.relieve(n, &n.disks[id.index])
	}
}

// relieve moves replicas away from a disk, and reports whether that is enough.
func (m *model) relieve(n *node, d *disk) bool {
	excess := func() int64 { return d.after - percent(d.size, relievedPercent) }
	reason := fmt.Sprintf("a disk of broker %d is %d %% full", n.ID, d.after/max(1, d.size/100))
	logs := m.logsOn(n, d)
	waits := false
	for _, within := range []bool{true, false} {
		left := slices.Clone(logs)
		for len(left) > 0 && excess() > 0 && !waits {
			// The smallest log that is enough comes first, or else the largest one.
			at, _ := slices.BinarySearchFunc(left, excess(), func(r ref, bytes int64) int { return cmp.Compare(m.partition(r).Bytes, bytes) })
			at = min(at, len(left)-1)
			r := left[at]
			left = slices.Delete(left, at, at+1)
			switch {
			case m.full():
				waits = true
			case m.planned[r]:
			case within:
				waits = m.moveWithin(r, n, d, reason) == noSlot
			default:
				waits = m.moveOut(r, n, reason) == noSlot
			}
		}
	}
	if !waits && m.preview && d.after > percent(d.size, fullPercent) {
		m.obstacles.note(cause{BlockedByRoom, Room, n}, ref{})
	}
	return excess() <= 0
}

// logsOn returns the partitions with a replica on a disk whose move would free space, the smallest first.
func (m *model) logsOn(n *node, d *disk) (logs []ref) {
	m.work -= len(n.held)
	for _, r := range n.held {
		p := m.partition(r)
		if p.Bytes >= tinyBytes && n.disk(p.directory(slices.Index(p.Replicas, n.ID))) == d && m.movable(r) && !m.pinned(r) {
			logs = append(logs, r)
		}
	}
	slices.SortStableFunc(logs, func(a, b ref) int { return cmp.Compare(m.partition(a).Bytes, m.partition(b).Bytes) })
	return logs
}

// moveWithin moves a replica to another disk of its broker. A broker copies one log at a time, which takes one of its slots for
// sending and one for receiving.
func (m *model) moveWithin(r ref, n *node, from *disk, reason string) outcome {
	p := m.partition(r)
	number, fits := n.roomFor(r, p.Bytes, receivePercent, from)
	if !fits {
		return noRoom
	}
	name, rate := m.Topics[r.topic].Name, m.budget(Room, n)/Slots
	switch {
	case m.preview:
		m.moves = append(m.moves, Move{
			TopicPartition: m.id(r), Name: name, Epoch: p.Epoch, Goal: Room, Target: slices.Clone(p.Replicas), From: n.ID, To: n.ID,
			Directory: number, Bytes: p.Bytes, BytesPerSecond: rate, Reason: reason,
		})
	case !n.shifts && m.take(slotUnits, Room, &n.send, &n.receive):
		m.diskMoves = append(m.diskMoves, DiskMove{
			TopicPartition: m.id(r), Name: name, Broker: n.ID, From: p.directory(slices.Index(p.Replicas, n.ID)), To: number,
			Bytes: p.Bytes, BytesPerSecond: rate, Reason: reason,
		})
	default:
		m.waiting = true
		return noSlot
	}
	m.planned[r], m.shifting[r], n.shifts = true, true, true
	transfer(from, n.disk(number), p.Bytes)
	return found
}

// moveOut moves a replica to another broker.
func (m *model) moveOut(r ref, from *node, reason string) outcome {
	p := m.partition(r)
	replica := slices.Index(p.Replicas, from.ID)
	others := m.racksBesides(p, replica)
	to, result := m.target(r, receivePercent, func(n *node) bool { return others.has(from.rack) || !others.has(n.rack) })
	if result == found && (m.mustWait(r, Room) || !m.move(r, replica, to, Room, reason)) {
		return noSlot
	}
	return result
}
