package metadata

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
)

// Image is the state of the cluster's metadata after a given entry of the log. NewImage returns the state before the
// first entry.
//
// An Image implements wire.View. The limits of its topics (wire.RecordLimits) follow from the metadata log alone. The type Local
// also applies the configuration that a broker was started with.
type Image struct {
	index         uint64
	clusterID     string
	recoveryEpoch uint32
	features      []Feature // sorted by name

	nextBroker     wire.BrokerID
	nextTopic      TopicNumber
	nextProducerID wire.ProducerID
	producerIDs    ProducerIDsSkipped

	brokers     []*broker     // sorted by id
	removedDirs []DirectoryID // directories of removed brokers, sorted; no broker can register with them again

	topics      sorted[*topic]      // by number
	names       sorted[nameRef]     // by name
	ids         sorted[idRef]       // by id
	collisions  sorted[nameRef]     // topics with '.' or '_' in the name; by name, with each '.' replaced by '_'
	leaderless  sorted[TopicNumber] // topics with a partition without a leader
	reassigning sorted[TopicNumber] // topics with a partition that is being reassigned
	partitions  int
	reports     sorted[report]   // log end offsets that brokers reported for unclean elections, by partition and broker
	deleted     sorted[deletion] // latest deleted topics, by id

	clusterConfigs []Setting      // settings of all brokers, and of groups
	brokerConfigs  []brokerConfig // settings of single brokers, sorted by broker id
	defaults       *topicDefaults // defaults of topics, according to the metadata log alone

	events    []wire.Event // latest events of the cluster, oldest first
	balancing balancing
	backups   Backups
	restore   Restore
	tiers     tiers
	claim     StoreClaim
	mirrors   []*mirror.Mirror // sorted by name
	schemas   RegistryChanged

	acls   *access.Rules
	quotas *quota.Limits
	users  *credentials

	controller wire.BrokerID // not from the log: the actor that runs raft sets it
}

// Feature is a feature with the level that the cluster uses.
type Feature struct {
	Name  string
	Level uint16
}

type nameRef struct {
	name  string
	topic TopicNumber
}

type idRef struct {
	id    wire.TopicID
	topic TopicNumber
}

type brokerConfig struct {
	broker   wire.BrokerID
	settings []Setting
}

// NewImage returns the image of an empty log.
func NewImage() *Image {
	img := &Image{
		nextBroker: 1, nextTopic: 1, controller: wire.NoBroker,
		acls: new(access.Rules), quotas: new(quota.Limits), users: new(credentials),
	}
	img.defaults = defaultsFrom(img.sources(nil))
	return img
}

// WithController returns the image with the given broker as the controller.
func (img *Image) WithController(id wire.BrokerID) *Image {
	next := *img
	next.controller = id
	return &next
}

// Index returns the index of the last entry applied.
func (img *Image) Index() uint64 { return img.index }

// ClusterID returns the id of the cluster, or "" before the cluster is created.
func (img *Image) ClusterID() string { return img.clusterID }

// RecoveryEpoch returns how many times the cluster was recovered after it had lost most of its voters.
func (img *Image) RecoveryEpoch() uint32 { return img.recoveryEpoch }

// Controller returns the broker that is the controller, or NoBroker if it is unknown.
func (img *Image) Controller() wire.BrokerID { return img.controller }

// Features returns the features, sorted by name. The caller must not change the result.
func (img *Image) Features() []Feature { return img.features }

// metadataVersion returns the level of the feature metadata.version, or 0 before the cluster is created.
func (img *Image) metadataVersion() uint16 {
	for _, f := range img.features {
		if f.Name == MetadataVersion {
			return f.Level
		}
	}
	return 0
}

// TransactionVersion returns the newest version of the transaction protocol that every broker supports. It returns 0 during an upgrade
// from a version of Troupe without transactions, until the upgrade is finished (finish_upgrade.go).
func (img *Image) TransactionVersion() wire.TransactionVersion {
	if img.metadataVersion() < versionTransactions {
		return 0
	}
	return wire.TransactionV2
}

// ShareVersion returns the level of Kafka's feature share.version. After an upgrade from a version without share groups or without
// dead letter topics, the level is lower until the upgrade is finished.
func (img *Image) ShareVersion() int16 {
	switch version := img.metadataVersion(); {
	case version < versionShares:
		return 0
	case version < versionDeadLetters:
		return 1
	}
	return shareVersionDeadLetters
}

// shareVersionDeadLetters is the first level of share.version with dead letter topics.
const shareVersionDeadLetters = 2

// PartitionCount returns the number of partitions of all topics.
func (img *Image) PartitionCount() int { return img.partitions }

// TopicCount returns the number of topics.
func (img *Image) TopicCount() int { return img.topics.len() }

// Registration returns the registration of a broker.
func (img *Image) Registration(id wire.BrokerID) (Registration, bool) {
	b := img.broker(id)
	if b == nil {
		return Registration{}, false
	}
	return b.Registration, true
}

// BrokerByRaftID returns the broker with a raft id, which identifies a voter or learner of the metadata log. Once a broker has
// registered a new raft id, its old raft id belongs to no broker.
func (img *Image) BrokerByRaftID(id uint64) (Registration, bool) {
	if b := img.brokerByRaftID(id); b != nil {
		return b.Registration, true
	}
	return Registration{}, false
}

func (img *Image) brokerByRaftID(id uint64) *broker {
	for _, b := range img.brokers {
		if id != 0 && b.RaftID == id {
			return b
		}
	}
	return nil
}

func (img *Image) broker(id wire.BrokerID) *broker {
	i, found := slices.BinarySearchFunc(img.brokers, id, func(b *broker, id wire.BrokerID) int {
		return cmp.Compare(b.ID, id)
	})
	if !found {
		return nil
	}
	return img.brokers[i]
}

// usable reports whether a broker can lead partitions.
func (img *Image) usable(id wire.BrokerID) bool {
	b := img.broker(id)
	return b != nil && b.Usable()
}

// Topic returns a topic by name.
func (img *Image) Topic(name string) (wire.Topic, bool) {
	t := img.topicByName(name)
	if t == nil {
		return wire.Topic{}, false
	}
	return t.view(img.defaults), true
}

// TopicByID returns a topic by id.
func (img *Image) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	t := img.topicByID(id)
	if t == nil {
		return wire.Topic{}, false
	}
	return t.view(img.defaults), true
}

func (t *topic) view(defaults *topicDefaults) wire.Topic {
	return wire.Topic{
		Name: t.name, ID: t.id, Partitions: t.partitions, Internal: wire.IsInternalTopic(t.name),
		Limits: defaults.with(t).Limits,
	}
}

// TopicNames returns the names of all topics, sorted.
func (img *Image) TopicNames() []string {
	names := make([]string, 0, img.names.len())
	for ref := range img.names.all() {
		names = append(names, ref.name)
	}
	return names
}

// Partition returns one partition of a topic.
func (img *Image) Partition(id wire.TopicID, number int32) (wire.Partition, bool) {
	_, p, ok := img.partition(id, number)
	if !ok {
		return wire.Partition{}, false
	}
	return img.partitionView(&p), true
}

func (img *Image) partitionView(p *partition) wire.Partition {
	var offline ReplicaSet
	for i, id := range p.replicas {
		if img.replicaLost(p, i) || img.broker(id).Fenced {
			offline |= 1 << i
		}
	}
	return wire.Partition{
		Leader:         p.leaderID(),
		LeaderEpoch:    p.leaderEpoch,
		PartitionEpoch: p.partitionEpoch,
		Replicas:       p.replicas,
		ISR:            p.brokers(p.isr),
		ELR:            p.brokers(p.elr),
		LastKnownELR:   p.brokers(p.lastKnownELR),
		Offline:        p.brokers(offline),
		Adding:         p.brokers(p.adding),
		Removing:       p.brokers(p.removing),
	}
}

// Directory returns the log directory in which a broker has its replica of a partition. It returns false if the
// broker has no replica, or if the metadata log does not name the directory.
func (img *Image) Directory(id wire.TopicID, number int32, of wire.BrokerID) (DirectoryID, bool) {
	_, p, _ := img.partition(id, number)
	b, i := img.broker(of), slices.Index(p.replicas, of)
	if b == nil || i < 0 || p.dirs[i] == 0 || int(p.dirs[i]) > len(b.Directories) {
		return "", false
	}
	return b.Directories[p.dirs[i]-1].ID, true
}

// UncleanEpoch returns the leader epoch of the last unclean election of a partition, or 0 if there was none. The
// election may have lost committed records. So a follower whose log ends in an earlier epoch may have to truncate below its
// high watermark.
func (img *Image) UncleanEpoch(id wire.TopicID, number int32) wire.LeaderEpoch {
	_, p, _ := img.partition(id, number)
	return p.uncleanEpoch
}

// Unclean reports whether the present leader of a partition was elected uncleanly, and so may lack committed records.
func (img *Image) Unclean(id wire.TopicID, number int32) bool {
	_, p, _ := img.partition(id, number)
	return p.unclean
}

// Hosted yields the partitions that have a replica on a broker. The topics are in the order of their creation, and the partitions of a
// topic in the order of their numbers.
func (img *Image) Hosted(id wire.BrokerID) iter.Seq[wire.TopicPartition] {
	return func(yield func(wire.TopicPartition) bool) {
		for t, p := range img.hosted(id) {
			if !yield(wire.TopicPartition{Topic: t.id, Partition: p.number}) {
				return
			}
		}
	}
}

// hosted is like Hosted, but yields the state of the partitions.
func (img *Image) hosted(id wire.BrokerID) iter.Seq2[*topic, partition] {
	return func(yield func(*topic, partition) bool) {
		b := img.broker(id)
		if b == nil {
			return
		}
		for number := range b.topics.all() {
			t := img.topic(number)
			if !t.hostedBy(id, func(p partition) bool { return yield(t, p) }) {
				return
			}
		}
	}
}

// Leaderless yields the partitions that have no leader.
func (img *Image) Leaderless() iter.Seq[wire.TopicPartition] {
	return func(yield func(wire.TopicPartition) bool) {
		for number := range img.leaderless.all() {
			t := img.topic(number)
			for p := range t.all {
				if p.leader == noLeader && !yield(wire.TopicPartition{Topic: t.id, Partition: p.number}) {
					return
				}
			}
		}
	}
}

// Reassigning yields the partitions that are being reassigned.
func (img *Image) Reassigning() iter.Seq[wire.TopicPartition] {
	return func(yield func(wire.TopicPartition) bool) {
		for t, p := range img.reassigned() {
			if !yield(wire.TopicPartition{Topic: t.id, Partition: p.number}) {
				return
			}
		}
	}
}

func (img *Image) reassigned() iter.Seq2[*topic, partition] {
	return func(yield func(*topic, partition) bool) {
		for number := range img.reassigning.all() {
			t := img.topic(number)
			for p := range t.all {
				if p.adding|p.removing != 0 && !yield(t, p) {
					return
				}
			}
		}
	}
}

// topic returns the topic with the given number, or nil.
func (img *Image) topic(number TopicNumber) *topic {
	t, _ := img.topics.find(atTopic(number))
	return t
}

func (img *Image) topicByName(name string) *topic {
	ref, found := img.names.find(atName(name))
	if !found {
		return nil
	}
	return img.topic(ref.topic)
}

func (img *Image) topicByID(id wire.TopicID) *topic {
	ref, found := img.ids.find(atID(id))
	if !found {
		return nil
	}
	return img.topic(ref.topic)
}

// partition returns a partition and its topic. If the topic has no such partition, p is the zero value and ok is false. If
// there is no such topic, t is nil as well.
func (img *Image) partition(id wire.TopicID, number int32) (t *topic, p partition, ok bool) {
	if t = img.topicByID(id); t != nil {
		p, ok = t.partition(number)
	}
	return t, p, ok
}

// replicaOf is like partition, but returns an error if the broker has no replica of the partition.
func (img *Image) replicaOf(id wire.TopicID, number int32, of wire.BrokerID) (*topic, partition, error) {
	t, p, _ := img.partition(id, number)
	switch {
	case t == nil:
		return nil, p, wire.Errorf(wire.UnknownTopicID, "no topic has id %s", id)
	case p.member(of) == 0:
		return t, p, wire.Errorf(wire.UnknownTopicOrPartition, "%s-%d is not on broker %d", t.name, number, of)
	}
	return t, p, nil
}

func atTopic(number TopicNumber) position[*topic] {
	return func(t *topic) int { return cmp.Compare(t.number, number) }
}

func atNumber(number TopicNumber) position[TopicNumber] {
	return func(n TopicNumber) int { return cmp.Compare(n, number) }
}

func atName(name string) position[nameRef] {
	return func(ref nameRef) int { return strings.Compare(ref.name, name) }
}

func atID(id wire.TopicID) position[idRef] {
	return func(ref idRef) int { return bytes.Compare(ref.id[:], id[:]) }
}
