package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

// broker is a registration with an index of the topics that the broker has replicas of. An index by topic is small
// and changes rarely. To find the broker's partitions, the caller looks through these topics.
type broker struct {
	Registration
	topics sorted[TopicNumber]
	disks  DiskHistory
	failed []PartitionRef // replicas that the broker cannot use, sorted by topic and partition

	// Replicas whose condition is ReplicaDamaged or ReplicaRefilling, sorted by topic and partition.
	damaged, refilling []PartitionRef
}

// dropReplicas removes some replicas from the lists of failed, damaged and refilling replicas: those for which gone
// returns true. It reports whether it has removed any.
func (b *broker) dropReplicas(gone func(PartitionRef) bool) (dropped bool) {
	for _, refs := range []*[]PartitionRef{&b.failed, &b.damaged, &b.refilling} {
		before := len(*refs)
		*refs = refsOnly(*refs, func(ref PartitionRef) bool { return !gone(ref) })
		dropped = dropped || len(*refs) < before
	}
	return dropped
}

// refsOnly returns the items of a list for which keep returns true.
func refsOnly(refs []PartitionRef, keep func(PartitionRef) bool) []PartitionRef {
	drop := func(ref PartitionRef) bool { return !keep(ref) }
	if !slices.ContainsFunc(refs, drop) {
		return refs
	}
	return slices.Clip(slices.DeleteFunc(slices.Clone(refs), drop))
}

// Registration is the state of a broker in the cluster.
type Registration struct {
	ID             wire.BrokerID
	Epoch          uint64 // broker epoch: recovery epoch in the upper bits, index of the registration's log entry in the lower bits
	Incarnation    wire.Incarnation
	Directories    []Directory // every directory that the broker ever registered, in the order of their first registration
	Host           string      // as advertised to clients
	Port           int32
	ClusterAddress string
	Rack           string
	BootID         string
	RaftID         uint64 // id as a voter of the metadata log, never used for another broker; 0: the broker cannot vote
	Fenced         bool
	ShuttingDown   bool
	Draining       bool // an operator is removing the broker: it gets no new replicas
	Gone           bool // the broker has been fenced for balance.gone.ms
	// DrainRate limits the bytes per second of all moves that drain the broker; 0: the pace of repairs.
	DrainRate int64
	// MetadataVersion is the highest metadata version that the broker supports; 0 if the broker is too old to register it.
	MetadataVersion uint16
	// Endpoints has the address of each listener for clients, sorted by listener. It is empty if the broker or the controller ran an older
	// version that supports only one listener.
	Endpoints []wire.Endpoint
	IP        string // see RegisterBroker.IP; "" if unknown
	StaleName bool   // clients may be unable to resolve the host names of the broker: see stale_names.go
}

// Directory is a log directory of a broker.
type Directory struct {
	ID      DirectoryID
	Offline bool // the directory failed, or was missing when the broker registered
	Slow    bool // the disk is slow: where possible, replicas in this directory neither lead nor stay in the ISR
	DirectoryMarks
}

// DirectoryMarks is what the controller has concluded about a log directory, from its clock and from size reports.
type DirectoryMarks struct {
	Gone     bool // the directory has been offline for balance.gone.ms
	Cordoned bool // the directory is in cordoned.log.dirs, and gets no new replicas
	Full     bool // the disk is nearly full, and gets new replicas only if no other disk can
}

// epochIndexBits is the number of low bits of a broker epoch that hold the index of the entry. The bits above hold the recovery
// epoch, which counts the recoveries of the cluster (see Recover). After a recovery, the log can use the same indexes again, so
// the index alone would not identify a registration.
const epochIndexBits = 48

// RegisteredAt returns the index of the entry that registered the broker.
func (r *Registration) RegisteredAt() uint64 { return r.Epoch & (1<<epochIndexBits - 1) }

// offline reports whether a directory does not work. An unknown directory (0) counts as offline only if no directory
// works.
func (r *Registration) offline(dir directory) bool {
	if dir == 0 {
		return !slices.ContainsFunc(r.Directories, func(d Directory) bool { return !d.Offline })
	}
	return int(dir) > len(r.Directories) || r.Directories[dir-1].Offline
}

// lacks reports whether a directory does not work and is one of the given lost directories.
func (r *Registration) lacks(dir directory, lost []DirectoryID) bool {
	return dir > 0 && int(dir) <= len(r.Directories) && r.offline(dir) && slices.Contains(lost, r.Directories[dir-1].ID)
}

// has reports whether the broker has ever registered the directory with this id.
func (r *Registration) has(id DirectoryID) bool {
	return slices.ContainsFunc(r.Directories, func(d Directory) bool { return d.ID == id })
}

// receiving returns the directories for new replicas, in order: those that work and are neither cordoned nor full. If there
// are none, it returns the full ones, or else the cordoned ones.
func (r *Registration) receiving() []directory {
	var roomy, full, cordoned []directory
	for i, d := range r.Directories {
		switch {
		case d.Offline:
		case d.Cordoned:
			cordoned = append(cordoned, directory(i+1))
		case d.Full:
			full = append(full, directory(i+1))
		default:
			roomy = append(roomy, directory(i+1))
		}
	}
	switch {
	case roomy != nil:
		return roomy
	case full != nil:
		return full
	}
	return cordoned
}

// cordoned reports whether the broker has directories that work, and all of them are cordoned.
func (r *Registration) cordoned() bool {
	return !r.offline(0) && !slices.ContainsFunc(r.Directories, func(d Directory) bool { return !d.Offline && !d.Cordoned })
}

// host describes the broker to the rules that place replicas.
func (r *Registration) host() balance.Host {
	roomy := slices.ContainsFunc(r.Directories, func(d Directory) bool { return !d.Offline && !d.Cordoned && !d.Full })
	return balance.Host{ID: r.ID, Rack: r.Rack, Usable: r.Usable(), Full: !roomy}
}

// Usable reports whether the broker is available and has a directory that works. A broker that is being removed (Draining) can
// still be usable.
func (r *Registration) Usable() bool {
	return availabilityOf(r.Fenced, r.ShuttingDown) == usable && !r.offline(0)
}

// registeredProcess returns a broker, or an error if the broker is not registered with this incarnation.
func (img *Image) registeredProcess(id wire.BrokerID, incarnation wire.Incarnation) (*broker, error) {
	b := img.broker(id)
	if b == nil {
		return nil, brokerUnknown(id)
	}
	if b.Incarnation != incarnation {
		return nil, wire.Errorf(wire.StaleBrokerEpoch, "broker %d has restarted since it sent the request", id)
	}
	return b, nil
}
