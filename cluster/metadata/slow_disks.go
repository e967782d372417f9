package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// A broker reports the log directories whose disks are slow. A replica on a slow disk can stay in the ISR, because it still
// catches up within replica.lag.time.max.ms. But producers with acks=all then have to wait for its fsyncs. So the replica
// leaves the ISR if enough others are in sync. If it is the leader, another replica takes over.
//
// A disk with an overdue operation hangs. It counts as slow. In addition, its leaderships move even if the ISR needs the
// replica. The next leader removes the replica from the ISR only if it lags.

// ReportSlowDisks reports all log directories of a broker that have a slow disk. The broker repeats the report as long as
// a disk is slow, since more replicas on this disk may have become leaders. The reply is an error or nil.
type ReportSlowDisks struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Directories []DirectoryID
	Hung        []DirectoryID // those of Directories whose disks hang; controllers of older versions treat them as slow
}

// Decide implements Command.
func (c ReportSlowDisks) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	for _, id := range c.Directories {
		if !b.has(id) {
			return refused(wire.Errorf(wire.LogDirNotFound, "broker %d has no directory %.300q", c.Broker, id))
		}
	}
	var records []Record
	if !slices.Equal(withSlow(b.Directories, c.Directories), b.Directories) {
		records = []Record{&DisksSlow{Broker: c.Broker, Epoch: b.Epoch, Directories: slices.Clone(c.Directories)}}
		if img, _, err = img.Apply(img.index+1, records); err != nil {
			return refused(err)
		}
		b = img.broker(c.Broker)
	}
	// The partitions that this broker leads from a slow disk get another leader. The broker's other replicas on slow disks
	// are followers. They stay in the ISR until their leaders propose an ISR without them.
	var changes []PartitionChange
	for t, p := range img.hosted(c.Broker) {
		if p.leaderID() != c.Broker || !b.slow(p.dirs[p.leader]) {
			continue
		}
		r, leaving := img.rulesOf(t, env, img.availability), img.tooSlow(t, &p)
		switch {
		case leaving.has(int(p.leader)) && r.firstUsable(&p, p.isr&^leaving&^r.damaged(&p)) != noLeader:
			r.leaveISR(&p, leaving)
			changes = append(changes, r.next(&p))
		case slices.Contains(c.Hung, b.Directories[p.dirs[p.leader]-1].ID):
			if change, ok := img.electHealthy(t, env, &p); ok {
				changes = append(changes, change)
			}
		}
	}
	return Decision{Records: append(records, partitionsChanged(changes)...)}
}

// electHealthy elects a replica that has all committed records, and is neither slow nor damaged. That replica can be in the ELR,
// because a leader that cannot read its log makes all followers lag. If no such replica can lead now, the result is false.
func (img *Image) electHealthy(t *topic, env Env, p *partition) (PartitionChange, bool) {
	unhealthy := img.slow(p) | img.damagedOf(p)
	r := img.rulesOf(t, env, func(p *partition, replica int) availability {
		if unhealthy.has(replica) {
			return unavailable
		}
		return img.availability(p, replica)
	})
	change := r.next(p)
	return change, p.leader != noLeader && !p.unclean
}

// tooSlow returns the replicas of a partition that should leave the ISR because their disks are slow. Slow replicas leave only if
// at least two other replicas are in sync, and these can commit records without the slow ones. Otherwise the result is empty.
func (img *Image) tooSlow(t *topic, p *partition) ReplicaSet {
	slow := img.slow(p)
	if slow == 0 || (p.isr&^slow&^p.removing).size() < max(2, p.requiredISR(img.minISR(t))) {
		return 0
	}
	return slow &^ p.adding // a reassignment waits until the replicas that it adds are in sync
}

// slow returns the replicas of a partition that are on a slow disk.
func (img *Image) slow(p *partition) (slow ReplicaSet) {
	for i, id := range p.replicas {
		if b := img.broker(id); b != nil && b.slow(p.dirs[i]) {
			slow |= 1 << i
		}
	}
	return slow
}

func (r *Registration) slow(dir directory) bool {
	return dir > 0 && int(dir) <= len(r.Directories) && r.Directories[dir-1].Slow
}

// ReplicaTooSlow reports whether a broker's replica should leave the ISR, because its disk is slow and enough other
// replicas are in sync.
func (img *Image) ReplicaTooSlow(id wire.TopicID, number int32, of wire.BrokerID) bool {
	t, p, _ := img.partition(id, number)
	return img.tooSlow(t, &p)&p.member(of) != 0
}

// withSlow returns a copy of dirs in which exactly the directories with the given ids are marked as slow.
func withSlow(dirs []Directory, slow []DirectoryID) []Directory {
	dirs = slices.Clone(dirs)
	for i := range dirs {
		dirs[i].Slow = slices.Contains(slow, dirs[i].ID)
	}
	return dirs
}

func (r *DisksSlow) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b.Directories = withSlow(b.Directories, r.Directories)
	d.setBroker(b)
	return nil
}

func (ReportSlowDisks) commandKind() CommandKind { return CommandReportSlowDisks }

func (c *ReportSlowDisks) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	texts(f, &c.Directories)
	texts(f, &c.Hung)
}

func (r *DisksSlow) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	texts(f, &r.Directories)
}
