package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// MoveReplica reports that the log of a replica is in another directory. The broker has moved the log, or an operator has
// moved it while the broker was down. The reply is an error or nil.
//
// A broker restarts the replica for a move. So a leader gets a new leader epoch. It stays the leader and stays in the ISR,
// because the moved log has all its records.
//
// If the field Empty is true, the broker has no log of the replica, and wants to create an empty log in Directory. Then
// the command has no effect unless Superseded returns true for the replica. It never has an effect while OnFormerDisk does.
type MoveReplica struct {
	Topic       wire.TopicID
	Partition   int32
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Directory   DirectoryID
	Empty       bool
}

// Decide implements Command.
func (c MoveReplica) Decide(img *Image, env Env) Decision {
	env = env.sentBy(c.Broker)
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	t, p, err := img.replicaOf(c.Topic, c.Partition, c.Broker)
	if err != nil {
		return refused(err)
	}
	replica := slices.Index(p.replicas, c.Broker)
	dir := slices.IndexFunc(b.Directories, func(dir Directory) bool { return dir.ID == c.Directory }) + 1
	switch {
	case dir == 0 || b.offline(directory(dir)):
		return refused(wire.Errorf(wire.LogDirNotFound, "broker %d has no online directory %.300q", c.Broker, c.Directory))
	case p.dirs[replica] == directory(dir), c.Empty && !img.superseded(&p, replica), b.onFormerDisk(&p):
		return Decision{}
	}
	records := []Record{&ReplicaMoved{Topic: t.number, Partition: p.number, Broker: c.Broker, Directory: byte(dir)}}
	if p.leader != noLeader && int(p.leader) != replica {
		return Decision{Records: records}
	}
	// The next record needs the state after ReplicaMoved, which also raises the partition epoch.
	p.partitionEpoch++
	p.dirs = slices.Clone(p.dirs)
	p.dirs[replica] = directory(dir)
	if p.leader != noLeader {
		p.leaderEpoch++
		p.unclean = false
		return Decision{Records: append(records, &PartitionsChanged{Changes: []PartitionChange{p.change()}})}
	}
	// The partition may have no leader because this replica was in a directory that does not work. Now the replica may be able to lead.
	r := img.rulesOf(t, env, img.availability)
	return Decision{Records: append(records, &PartitionsChanged{Changes: []PartitionChange{r.next(&p)}})}
}

// Superseded reports whether a replica is in an offline directory, and the partition has continued without its records
// after an unclean election. Then the broker can create an empty log for the replica in another directory. Otherwise it
// waits, because the old directory may work again.
func (img *Image) Superseded(id wire.TopicID, number int32, of wire.BrokerID) bool {
	_, p, _ := img.partition(id, number)
	replica := slices.Index(p.replicas, of)
	return replica >= 0 && img.superseded(&p, replica)
}

func (img *Image) superseded(p *partition, replica int) bool {
	b := img.broker(p.replicas[replica])
	ledAfterUncleanElection := p.uncleanEpoch > 0 && p.leader != noLeader
	candidate := (p.isr | p.elr | p.lastKnownELR).has(replica)
	return ledAfterUncleanElection && !candidate && b != nil && b.offline(p.dirs[replica])
}
