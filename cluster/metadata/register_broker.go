package metadata

import (
	"errors"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// RegisterBroker registers a broker process that has started. It fences the previous process of the same broker. In
// the same log entry, every partition that the previous process led gets a new leader epoch, and every partition with
// a replica on the broker gets a new partition epoch. The reply is a RegisteredBroker. The index of the entry becomes
// part of the broker epoch.
//
// The log directories identify the broker. A broker with unknown directories is new. The new broker replaces a fenced
// broker if both have the same cluster address, or if the new one requests the id of the fenced one. The new broker then copies
// its replicas from other brokers. While the broker to replace is not fenced, the answer is DUPLICATE_BROKER_REGISTRATION. The
// new broker should then repeat the request, since the session of a dead process can last for some more seconds.
type RegisterBroker struct {
	ID             wire.BrokerID // the id that the broker requests; NoBroker for none
	Incarnation    wire.Incarnation
	Directories    []DirectoryID
	Host           string // as advertised to clients
	Port           int32
	ClusterAddress string
	Rack           string
	// BootID changes when the machine boots. Unsynced writes of the previous process may then be lost. If BootID is
	// unchanged, these writes are still in the page cache. "" means that the boot id is unknown.
	BootID string
	// RaftID is the broker's id among the voters of the metadata log. It is random, and changes whenever the broker
	// begins with an empty metadata log. Brokers of older versions send 0. Such a broker keeps its registered id, unless
	// all its directories are new.
	RaftID uint64
	// LostDurable lists the partitions whose logs on this broker lost records that were durable. These replicas
	// leave the ISR and the ELR.
	LostDurable []wire.TopicPartition
	// Replaced lists the directories that an operator declared permanently lost. Their replicas get an empty log in
	// another directory, if other brokers have the records.
	Replaced []DirectoryID
	// MetadataVersion is the highest metadata version that the broker supports; 0 if the broker is too old to send it.
	MetadataVersion uint16
	// Fenced registers the broker as fenced, so that it neither leads partitions nor joins an ISR at first.
	Fenced bool
	// Endpoints has the address of each listener for clients, sorted by listener. Host and Port repeat one of these
	// addresses, because brokers of older versions do not know the field Endpoints.
	Endpoints []wire.Endpoint
	// Starts shows which directories are older copies: see register_outdated.go. It is empty if the broker is too old.
	Starts []DirectoryStarts
	// SchemaRegistry is whether the broker has the setting schema.registry.listen.
	SchemaRegistry bool
	// IP is the broker's own address. It is "" if the broker advertises no host name to clients, or is too old to send it.
	IP string
	// NewPod is whether this process is the first one of a pod. The name of a pod does not exist while the pod is being replaced.
	NewPod bool
}

// RegisteredBroker answers a RegisterBroker.
type RegisteredBroker struct {
	Err error
	ID  wire.BrokerID
}

// Limits of a registration, since every broker keeps all registrations in memory.
const (
	maxDirectories   = 255
	maxAddressLength = 255
)

// Decide implements Command.
func (c RegisterBroker) Decide(img *Image, env Env) Decision {
	refuse := func(err error) Decision { return Decision{Reply: RegisteredBroker{Err: err, ID: c.ID}} }
	if err := c.validate(img); err != nil {
		return refuse(err)
	}
	id, err := c.identity(img)
	if err != nil {
		return refuse(err)
	}
	c.ID = id
	old := img.broker(c.ID)
	if old != nil && c.repeats(&old.Registration) {
		return Decision{Reply: RegisteredBroker{ID: c.ID}}
	}
	if old != nil && len(registeredDirectories(old.Directories, c.Directories)) > maxDirectories {
		return refuse(wire.Errorf(wire.InvalidRegistration,
			"broker %d can register at most %d directories, including those that it no longer uses",
			c.ID, maxDirectories))
	}
	if old != nil && !old.Fenced && c.elsewhere(&old.Registration) {
		return refuse(wire.Errorf(wire.DuplicateBrokerRegistration,
			"broker %d is registered with other directories, and can be replaced only once it is fenced", c.ID))
	}
	registered := &BrokerRegistered{
		Broker: c.ID, Incarnation: c.Incarnation, Directories: slices.Clone(c.Directories),
		Host: c.Host, Port: c.Port, ClusterAddress: c.ClusterAddress, Rack: c.Rack, BootID: c.BootID,
		RaftID: c.RaftID, Fenced: c.Fenced, MetadataVersion: c.MetadataVersion, Endpoints: slices.Clone(c.Endpoints),
		Disks: DiskHistory{LastStarts: c.lastStarts(img, old)},
	}
	records := []Record{registered}
	if old != nil {
		records = newRestart(c, img, old, registered).records(env)
	}
	records = append(records, c.locate(img, old)...)
	return Decision{Records: append(records, img.noteRegistryPort(c.ID, c.SchemaRegistry)...), Reply: RegisteredBroker{ID: c.ID}}
}

// ofRemovedBroker is part of the refusal of a removed broker. The refusal has no error code of its own, so controllers of all
// versions must use these words.
const ofRemovedBroker = "belonged to a broker that was removed from the cluster"

// IsRemovedDirectory reports whether the controller has refused a registration because the cluster has removed the broker.
func IsRemovedDirectory(refusal error) bool {
	return errors.Is(refusal, wire.InvalidRegistration) && strings.Contains(refusal.Error(), ofRemovedBroker)
}

func (c RegisterBroker) validate(img *Image) error {
	switch {
	case img.clusterID == "":
		return wire.Errorf(wire.InvalidRegistration, "the cluster has not been created yet")
	case c.ID < wire.NoBroker:
		return wire.Errorf(wire.InvalidRegistration, "broker id %d is below zero", c.ID)
	case c.Host == "" || len(c.Host) > maxAddressLength || c.Port < 1 || c.Port > 65535:
		return wire.Errorf(wire.InvalidRegistration, "%.300q port %d is not a valid address for clients", c.Host, c.Port)
	case max(len(c.ClusterAddress), len(c.IP), len(c.Rack), len(c.BootID)) > maxAddressLength:
		return wire.Errorf(wire.InvalidRegistration, "an address, rack or boot id has more than %d bytes", maxAddressLength)
	case len(c.Directories) == 0 || len(c.Directories) > maxDirectories:
		return wire.Errorf(wire.InvalidRegistration, "a broker has 1 to %[2]d log directories, not %[1]d", len(c.Directories), maxDirectories)
	}
	if err := validateEndpoints(c.Endpoints); err != nil {
		return err
	}
	supported := Registration{MetadataVersion: c.MetadataVersion}
	if level := img.metadataVersion(); supported.metadataVersion() < level {
		return wire.Errorf(wire.UnsupportedVersion,
			"the cluster has metadata version %d, and this broker supports up to %d: install a newer version of Troupe", level, supported.metadataVersion())
	}
	for i, dir := range c.Directories {
		if dir == "" || len(dir) > maxAddressLength || slices.Contains(c.Directories[:i], dir) {
			return wire.Errorf(wire.InvalidRegistration, "directory id %.300q is empty, too long or listed twice", dir)
		}
		if slices.Contains(img.removedDirs, dir) {
			return wire.Errorf(wire.InvalidRegistration, "directory %s %s: use an empty directory", dir, ofRemovedBroker)
		}
	}
	if owner, taken := img.BrokerByRaftID(c.RaftID); taken && !slices.ContainsFunc(c.Directories, owner.has) {
		return wire.Errorf(wire.InvalidRegistration, "raft id %d belongs to broker %d", c.RaftID, owner.ID)
	}
	return nil
}

// identity returns the id of the broker that registers.
func (c RegisterBroker) identity(img *Image) (wire.BrokerID, error) {
	id := c.ID
	for _, b := range img.brokers {
		if !slices.ContainsFunc(c.Directories, b.has) {
			continue
		}
		if id != wire.NoBroker && id != b.ID {
			return id, wire.Errorf(wire.InvalidRegistration, "a log directory belongs to broker %d, but the registration is for broker %d", b.ID, id)
		}
		id = b.ID
	}
	if id != wire.NoBroker {
		return id, nil
	}
	for _, b := range img.brokers {
		switch {
		case c.ClusterAddress == "" || b.ClusterAddress != c.ClusterAddress:
		case !b.Fenced:
			return id, wire.Errorf(wire.DuplicateBrokerRegistration,
				"broker %d is registered at %s with other directories, and can be replaced only once it is fenced", b.ID, b.ClusterAddress)
		case id == wire.NoBroker:
			id = b.ID
		}
	}
	if id == wire.NoBroker {
		id = img.nextBroker
	}
	return id, nil
}

// elsewhere reports whether the previous process of the broker may still run on another machine. This is possible if the
// new process has none of the directories that were online in the previous registration. If none was online, the offline
// directories count instead.
func (c RegisterBroker) elsewhere(old *Registration) bool {
	works := func(dir Directory) bool { return !dir.Offline }
	shared := func(dir Directory) bool { return works(dir) && slices.Contains(c.Directories, dir.ID) }
	if !slices.ContainsFunc(old.Directories, works) {
		return !slices.ContainsFunc(c.Directories, old.has)
	}
	return !slices.ContainsFunc(old.Directories, shared)
}

// repeats reports whether the same process is registered already, with the same values. It does not compare the
// directories: a process always registers the same ones, but some may have failed or become slow since then.
func (c RegisterBroker) repeats(old *Registration) bool {
	again := Registration{
		ID: c.ID, Epoch: old.Epoch, Incarnation: c.Incarnation, Directories: old.Directories,
		Host: c.Host, Port: c.Port, ClusterAddress: c.ClusterAddress, Rack: c.Rack, BootID: c.BootID,
		RaftID: c.RaftID, Fenced: old.Fenced, ShuttingDown: old.ShuttingDown, Draining: old.Draining,
		Gone: old.Gone, DrainRate: old.DrainRate, IP: old.IP, StaleName: old.StaleName,
		MetadataVersion: c.MetadataVersion, Endpoints: c.Endpoints,
	}
	if c.RaftID == 0 {
		again.RaftID = old.RaftID
	}
	return again.equal(old)
}
