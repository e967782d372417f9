package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

func (r *BrokerRegistered) apply(d *draft) error {
	if r.Broker < 0 {
		return mismatch("broker id %d is below zero", r.Broker)
	}
	if len(r.Directories) > maxDirectories {
		return mismatch("broker %d cannot have %d directories", r.Broker, len(r.Directories))
	}
	b := broker{disks: r.Disks, Registration: Registration{
		ID: r.Broker, Epoch: uint64(d.recoveryEpoch)<<epochIndexBits | d.index, Incarnation: r.Incarnation,
		Host: r.Host, Port: r.Port, ClusterAddress: r.ClusterAddress, Rack: r.Rack, BootID: r.BootID,
		RaftID: r.RaftID, Fenced: r.Fenced, MetadataVersion: r.MetadataVersion, Endpoints: r.Endpoints,
	}}
	old := d.broker(r.Broker)
	if old != nil {
		b.topics, b.Directories, b.Draining = old.topics, old.Directories, old.Draining
		b.damaged, b.refilling = old.damaged, old.refilling
		b.Gone, b.DrainRate = old.Gone && r.Fenced, old.DrainRate
	}
	if r.RaftID == 0 {
		b.RaftID = d.formerRaftID(old, r.Directories)
	}
	b.Directories = registeredDirectories(b.Directories, r.Directories)
	if len(b.Directories) > maxDirectories {
		return mismatch("broker %d cannot have %d directories", r.Broker, len(b.Directories))
	}
	d.setBroker(&b)
	d.dropReports(func(rep report) bool { return rep.broker == r.Broker })
	d.nextBroker = max(d.nextBroker, r.Broker+1)
	return nil
}

// founderRaftID is the raft id of a cluster's first broker, if an earlier version created the cluster. The records of that
// version have no raft ids.
const founderRaftID = 1

// formerRaftID returns the raft id of a broker whose BrokerRegistered record has no raft id. Earlier versions wrote such
// records. The broker keeps its previous raft id if one of its directories was registered before. The first broker of a
// cluster gets founderRaftID. For any other broker, the result is 0: it has no raft id.
func (d *draft) formerRaftID(old *broker, dirs []DirectoryID) uint64 {
	switch {
	case old == nil && len(d.brokers) == 0:
		return founderRaftID
	case old != nil && slices.ContainsFunc(dirs, old.has):
		return old.RaftID
	}
	return 0
}

// registered returns a copy of a broker, which the caller can change and pass to setBroker. It returns an error if the broker is
// not registered with this broker epoch.
func (d *draft) registered(id wire.BrokerID, epoch uint64) (*broker, error) {
	b := d.broker(id)
	if b == nil || b.Epoch != epoch {
		return nil, mismatch("broker %d is not registered with broker epoch %d", id, epoch)
	}
	own := *b
	return &own, nil
}

func (r *BrokerChanged) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b.Fenced, b.ShuttingDown, b.Draining = r.Fenced, r.ShuttingDown, r.Draining
	b.Gone = b.Gone && b.Fenced
	if !b.Draining {
		b.DrainRate = 0
	}
	if r.MetadataVersion != 0 {
		b.MetadataVersion, b.Endpoints = r.MetadataVersion, r.Endpoints
	}
	d.setBroker(b)
	return nil
}

func (r *BrokerRemoved) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	if b.topics.len() > 0 {
		return mismatch("cannot remove broker %d, which has replicas of %d topics", r.Broker, b.topics.len())
	}
	d.brokers = slices.DeleteFunc(slices.Clone(d.brokers), func(b *broker) bool { return b.ID == r.Broker })
	d.ownBrokers = true
	d.dropReports(func(rep report) bool { return rep.broker == r.Broker })
	d.schemas = d.schemas.withoutServer(r.Broker)
	d.removedDirs = slices.Clone(d.removedDirs)
	for _, dir := range b.Directories {
		d.removedDirs = append(d.removedDirs, dir.ID)
	}
	slices.Sort(d.removedDirs)
	d.removedDirs = slices.Compact(d.removedDirs)
	return nil
}

// registeredDirectories returns all directories that a broker has ever registered: first the known ones, then the new ones.
// Each known directory keeps its index, and is marked as offline if it does not work now.
func registeredDirectories(known []Directory, working []DirectoryID) []Directory {
	next := slices.Clone(known)
	for i := range next {
		next[i].Offline, next[i].Slow = !slices.Contains(working, next[i].ID), false
		next[i].Gone = next[i].Gone && next[i].Offline
	}
	for _, id := range working {
		if !slices.ContainsFunc(next, func(dir Directory) bool { return dir.ID == id }) {
			next = append(next, Directory{ID: id})
		}
	}
	return next
}

func (r *DirectoriesFailed) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b.Directories = slices.Clone(b.Directories)
	for i := range b.Directories {
		if slices.Contains(r.Directories, b.Directories[i].ID) {
			b.Directories[i].Offline = true
		}
	}
	d.setBroker(b)
	return nil
}

func (r *ReplicasFailed) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b.failed = withRefs(b.failed, r.Replicas)
	if !d.hasReplicas(b, b.failed) {
		return mismatch("broker %d does not have all replicas that the record marks as failed", r.Broker)
	}
	d.setBroker(b)
	return nil
}

// hasReplicas reports whether a broker has replicas of all these partitions.
func (img *Image) hasReplicas(b *broker, refs []PartitionRef) bool {
	for _, ref := range refs {
		t := img.topic(ref.Topic)
		if t == nil {
			return false
		}
		if p, _ := t.partition(ref.Partition); p.member(b.ID) == 0 {
			return false
		}
	}
	return true
}

func (d *draft) setBroker(b *broker) {
	i, found := slices.BinarySearchFunc(d.brokers, b.ID, func(b *broker, id wire.BrokerID) int {
		return cmp.Compare(b.ID, id)
	})
	if !d.ownBrokers {
		d.brokers, d.ownBrokers = slices.Clone(d.brokers), true
	}
	if found {
		d.brokers[i] = b
	} else {
		d.brokers = slices.Insert(d.brokers, i, b)
	}
}
