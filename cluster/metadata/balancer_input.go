package metadata

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

// input is the input of the planner, with what the status needs in addition.
type input struct {
	balance.Cluster
	img     *Image
	reports map[wire.BrokerID]sizeReport
	topics  map[wire.TopicID]*balance.Topic
	copied  map[newReplica]int64 // reported sizes of the replicas that moves are adding
}

type newReplica struct {
	wire.TopicPartition
	broker wire.BrokerID
}

// Input converts an image and the size reports to the input of the planner.
func (b *Balancer) Input(img *Image) *balance.Cluster { return &b.input(img).Cluster }

func (b *Balancer) input(img *Image) *input {
	in := &input{
		img: img, reports: make(map[wire.BrokerID]sizeReport, len(b.reports)),
		topics: make(map[wire.TopicID]*balance.Topic, img.topics.len()), copied: make(map[newReplica]int64),
	}
	in.Settings = img.balanceSettings()
	if at := img.balancing.clientMovedAt; at != 0 {
		in.ClientMovedAt = time.UnixMilli(at)
		if !b.clientSeen.IsZero() && b.clientSeen.Before(in.ClientMovedAt) { // the clock of an earlier controller was ahead
			in.ClientMovedAt = b.clientSeen
		}
	}
	in.addTopics()
	moves := img.Moves()
	for _, m := range moves {
		p := in.partition(img.topicPartition(m.PartitionRef))
		p.Adding |= 1 << slices.Index(p.Replicas, m.To) // also if the replica is rebuilt within its broker
	}
	for _, one := range img.brokers {
		in.Brokers = append(in.Brokers, plannedBroker(one))
		if r := b.reportOf(one); r != nil {
			in.reports[one.ID] = *r
			in.addReport(one, r)
		}
	}
	for i := range moves {
		m := &moves[i]
		tp := img.topicPartition(m.PartitionRef)
		in.Moves = append(in.Moves, balance.Running{TopicPartition: tp, Goal: m.Goal, BytesPerSecond: img.rateOf(m), BytesLeft: in.bytesLeft(tp)})
	}
	return in
}

func (img *Image) topicPartition(ref PartitionRef) wire.TopicPartition {
	return wire.TopicPartition{Topic: img.topic(ref.Topic).id, Partition: ref.Partition}
}

// addTopics adds all partitions without their sizes. Their lists of replicas and directories are those of the image.
func (in *input) addTopics() {
	in.Topics = make([]balance.Topic, 0, in.img.topics.len())
	all := make([]balance.Partition, 0, in.img.partitions)
	for t := range in.img.topics.all() {
		first := len(all)
		for p := range t.all {
			all = append(all, balance.Partition{
				Replicas: p.replicas, Directories: p.dirs, Epoch: p.partitionEpoch, Leader: p.leaderID(),
				ISR: uint16(p.isr), Adding: uint16(p.adding), Removing: uint16(p.removing),
			})
		}
		in.Topics = append(in.Topics, balance.Topic{
			ID: t.id, Name: t.name, Pinned: in.img.pinned(t.number), Internal: wire.IsInternalTopic(t.name), Partitions: slices.Clip(all[first:]),
		})
		in.topics[t.id] = &in.Topics[len(in.Topics)-1]
	}
}

// partition returns a partition of the input, or nil. A report can name partitions that the image does not have.
func (in *input) partition(tp wire.TopicPartition) *balance.Partition {
	t := in.topics[tp.Topic]
	if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return nil
	}
	return &t.Partitions[tp.Partition]
}

// plannedBroker describes a broker without its report.
func plannedBroker(b *broker) balance.Broker {
	planned := balance.Broker{
		ID: b.ID, Rack: b.Rack, Incarnation: b.Incarnation, Usable: b.Usable(), Gone: b.Gone, Draining: b.Draining,
		DrainBytesPerSecond: b.DrainRate, Directories: make([]balance.Directory, len(b.Directories)),
	}
	for i, dir := range b.Directories {
		planned.Directories[i] = balance.Directory{Disk: -1, Offline: dir.Offline, Gone: dir.Gone, Slow: dir.Slow, Cordoned: dir.Cordoned}
	}
	return planned
}

// addReport adds the report of the last broker in in.Brokers.
func (in *input) addReport(one *broker, r *sizeReport) {
	planned := &in.Brokers[len(in.Brokers)-1]
	planned.ReportedAt = r.at
	var disks []int // values of DirSizes.Disk, in the order of planned.Disks
	for _, reported := range r.Dirs {
		dir := one.numberOf(reported.ID)
		if dir == 0 || one.offline(dir) {
			continue
		}
		disk := slices.Index(disks, reported.Disk)
		if disk < 0 {
			disk, disks = len(disks), append(disks, reported.Disk)
			planned.Disks = append(planned.Disks, balance.Disk{SizeBytes: max(reported.Size, 0), FreeBytes: max(reported.Free, 0)})
		}
		planned.Directories[dir-1].Disk = disk
		planned.Directories[dir-1].Cordoned = planned.Directories[dir-1].Cordoned || reported.Cordoned
		for _, log := range reported.Logs {
			planned.Disks[disk].LogBytes += max(log.Bytes, 0)
			in.addLog(one.ID, log)
		}
	}
	for _, m := range r.Moves {
		to, p := one.numberOf(m.To), in.partition(m.TopicPartition)
		if to == 0 || p == nil {
			continue
		}
		if at := slices.Index(p.Replicas, one.ID); at >= 0 && p.Directories[at] != to {
			in.DiskMoves = append(in.DiskMoves, balance.DiskMove{
				TopicPartition: m.TopicPartition, Name: in.topics[m.Topic].Name, Broker: one.ID, From: p.Directories[at], To: to, BytesPerSecond: m.Rate,
			})
		}
		if disk := planned.Directories[to-1].Disk; disk >= 0 {
			planned.Disks[disk].LogBytes += max(m.Copied, 0)
		}
	}
}

// addLog adds the size of a log. A partition has the size of its largest log, not that of its leader's: the leader may have been an
// unfinished copy when its broker reported it.
func (in *input) addLog(on wire.BrokerID, log wire.LogSize) {
	p := in.partition(log.TopicPartition)
	if p == nil {
		return
	}
	p.Bytes = max(p.Bytes, log.Bytes)
	if p.Adding == 0 {
		return
	}
	if at := slices.Index(p.Replicas, on); at >= 0 && ReplicaSet(p.Adding).has(at) {
		in.copied[newReplica{log.TopicPartition, on}] = max(log.Bytes, 0)
	}
}

// bytesLeft returns the bytes that the new replicas of a partition still have to copy, or -1 if a report is missing.
func (in *input) bytesLeft(tp wire.TopicPartition) (left int64) {
	p := in.partition(tp)
	if _, known := in.reports[p.Leader]; !known {
		return -1
	}
	for i, id := range p.Replicas {
		if !ReplicaSet(p.Adding &^ p.ISR).has(i) {
			continue
		}
		if _, known := in.reports[id]; !known {
			return -1
		}
		left += max(p.Bytes-in.copied[newReplica{tp, id}], 0)
	}
	return left
}
