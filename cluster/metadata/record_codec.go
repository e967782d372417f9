package metadata

import (
	"fmt"
	"slices"
)

// A log entry is an array of records. A record is
//
//	[kind, version, ignorable, [fields ...]]
//
// The version is that of the record's format. New fields are appended. The version stays the same if older
// brokers can ignore the new field. If their images would be wrong without the field, the record gets a higher version. A broker
// stops with ErrTooNew when it reads a record of an unknown kind or version. The feature metadata.version keeps such records out
// of the log until all brokers understand them.
//
// A broker skips an unknown record that is marked ignorable. Such a record must not change any state that older brokers have in
// their images.

// recordVersion is the first version of every kind of record.
const recordVersion = 1

// newestVersion lists the kinds with several versions: the newest version and, in a comment, the fields that need it. A
// record is written in the lowest version that has all its fields.
var newestVersion = map[Kind]uint64{
	KindBrokerChanged:     2, // Draining
	KindTopicCreated:      2, // Defaults
	KindPartitionsChanged: 2, // Replicas or Awaiting
}

func versionOf(rec Record) uint64 {
	switch r := rec.(type) {
	case *BrokerChanged:
		if r.Draining {
			return 2
		}
	case *TopicCreated:
		if !r.Defaults.isZero() {
			return 2
		}
	case *PartitionsChanged:
		if slices.ContainsFunc(r.Changes, func(c PartitionChange) bool { return c.Replicas != nil || c.Awaiting }) {
			return 2
		}
	}
	return recordVersion
}

// isIgnorable reports whether brokers that do not know a kind of record can skip such records.
func isIgnorable(kind Kind) bool {
	return kind == KindReplicaConditions || kind == KindDisksSlow || kind == KindEventsNoted
}

// EncodeRecords encodes the records of one log entry.
func EncodeRecords(records []Record) []byte {
	f := &codec{w: new(writer)}
	list(f, &records, writeRecord)
	return f.w.b
}

func writeRecord(rec *Record, f *codec) {
	kind := (*rec).kind()
	version, ignorable := versionOf(*rec), isIgnorable(kind)
	number(f, &kind)
	number(f, &version)
	f.bool(&ignorable)
	f.structure((*rec).fields)
}

// DecodeRecords decodes the records of one log entry, which a broker of another version may have written. The records share no
// memory with b.
func DecodeRecords(b []byte) ([]Record, error) {
	f := &codec{r: &reader{b: b, left: 1}}
	var records []Record
	list(f, &records, readRecord)
	if err := f.r.end("the last record"); err != nil {
		return nil, err
	}
	return records, nil
}

func readRecord(rec *Record, f *codec) {
	var kind Kind
	var version uint64
	var ignorable bool
	number(f, &kind)
	number(f, &version)
	f.bool(&ignorable)
	create := newRecords[kind]
	switch {
	case f.r.err != nil:
	case create != nil && version <= max(recordVersion, newestVersion[kind]):
		*rec = create()
		f.structure((*rec).fields)
	case ignorable:
		*rec = &ignored{of: kind}
	default:
		f.r.err = fmt.Errorf("record of kind %d version %d: %w: this broker is too old for it, install a newer version", kind, version, ErrTooNew)
	}
}

var newRecords = [256]func() Record{
	KindClusterCreated:       newRecord[ClusterCreated],
	KindBrokerRegistered:     newRecord[BrokerRegistered],
	KindBrokerChanged:        newRecord[BrokerChanged],
	KindBrokerRemoved:        newRecord[BrokerRemoved],
	KindTopicCreated:         newRecord[TopicCreated],
	KindPartitionsAdded:      newRecord[PartitionsAdded],
	KindPartitionsChanged:    newRecord[PartitionsChanged],
	KindTopicDeleted:         newRecord[TopicDeleted],
	KindConfigChanged:        newRecord[ConfigChanged],
	KindProducerIDsAllocated: newRecord[ProducerIDsAllocated],
	KindFeatureLevelChanged:  newRecord[FeatureLevelChanged],
	KindDirectoriesFailed:    newRecord[DirectoriesFailed],
	KindReplicaMoved:         newRecord[ReplicaMoved],
	KindReplicasFailed:       newRecord[ReplicasFailed],
	KindClusterRecovered:     newRecord[ClusterRecovered],
	KindReplicasReported:     newRecord[ReplicasReported],
	KindReplicaConditions:    newRecord[ReplicaConditions],
	KindDisksSlow:            newRecord[DisksSlow],
	KindEventsNoted:          newRecord[EventsNoted],
	KindMovesChanged:         newRecord[MovesChanged],
	KindPinsChanged:          newRecord[PinsChanged],
	KindBrokerMarked:         newRecord[BrokerMarked],
	KindDrainThrottled:       newRecord[DrainThrottled],
	KindBackupsChanged:       newRecord[BackupsChanged],
	KindRestoreChanged:       newRecord[RestoreChanged],
	KindTierChanged:          newRecord[TierChanged],
	KindTiersForgotten:       newRecord[TiersForgotten],
	KindMirrorChanged:        newRecord[MirrorChanged],
	KindTopicMirrored:        newRecord[TopicMirrored],
	KindProducerIDsSkipped:   newRecord[ProducerIDsSkipped],
	KindClaimChanged:         newRecord[ClaimChanged],
	KindRegistryChanged:      newRecord[RegistryChanged],
	KindDefaultsChanged:      newRecord[DefaultsChanged],
	KindBrokerLocated:        newRecord[BrokerLocated],

	KindACLsChanged:             newRecord[ACLsChanged],
	KindQuotasChanged:           newRecord[QuotasChanged],
	KindCredentialChanged:       newRecord[CredentialChanged],
	KindCredentialSecretCreated: newRecord[CredentialSecretCreated],
}

func newRecord[T any, P interface {
	*T
	Record
}]() Record {
	return P(new(T))
}

func (r *ignored) fields(*codec) {}

func (r *ClusterCreated) fields(f *codec) { text(f, &r.ClusterID) }

func (r *TopicCreated) fields(f *codec) {
	number(f, &r.Topic)
	f.topicID(&r.ID)
	text(f, &r.Name)
	f.bool(&r.Replicated)
	f.settings(&r.Configs)
	list(f, &r.Partitions, (*NewPartition).fields)
	if f.includes(!r.Defaults.isZero()) {
		f.structure(r.Defaults.fields)
	}
}

func (r *PartitionsAdded) fields(f *codec) {
	number(f, &r.Topic)
	number(f, &r.First)
	list(f, &r.Partitions, (*NewPartition).fields)
}

func (p *NewPartition) fields(f *codec) {
	numbers(f, &p.Replicas)
	number(f, &p.Leader)
	number(f, &p.ISR)
	f.bytes(&p.Directories)
}

// The changes of one topic are grouped, so that the TopicNumber is written once: [[topic, [[partition, ...], ...]], ...].
func (r *PartitionsChanged) fields(f *codec) {
	var topics [][]PartitionChange // none while reading
	for rest := r.Changes; len(rest) > 0; {
		end := 1
		for end < len(rest) && rest[end].Topic == rest[0].Topic {
			end++
		}
		topics, rest = append(topics, rest[:end]), rest[end:]
	}
	list(f, &topics, func(changes *[]PartitionChange, f *codec) {
		if !f.reads() {
			number(f, &(*changes)[0].Topic)
			list(f, changes, (*PartitionChange).fields)
			return
		}
		var topic TopicNumber
		first := len(r.Changes)
		number(f, &topic)
		list(f, &r.Changes, (*PartitionChange).fields)
		for i := first; i < len(r.Changes); i++ {
			r.Changes[i].Topic = topic
		}
	})
}

func (c *PartitionChange) fields(f *codec) {
	number(f, &c.Partition)
	number(f, &c.PartitionEpoch)
	number(f, &c.LeaderEpoch)
	number(f, &c.Leader)
	number(f, &c.ISR, &c.ELR, &c.LastKnownELR)
	f.bool(&c.Unclean)
	if f.includes(c.Replicas != nil || c.Awaiting) {
		numbers(f, &c.Replicas)
		f.bytes(&c.Directories)
		number(f, &c.Adding, &c.Removing)
	}
	if f.includes(c.Awaiting) {
		f.bool(&c.Awaiting)
	}
}

func (r *TopicDeleted) fields(f *codec) { number(f, &r.Topic) }

func (r *ConfigChanged) fields(f *codec) {
	number(f, &r.Resource.Type)
	text(f, &r.Resource.Name)
	f.settings(&r.Set)
	texts(f, &r.Unset)
}

// settings writes or reads settings as one list: key, value, key, value, ...
func (f *codec) settings(settings *[]Setting) {
	flat := make([]string, 0, 2*len(*settings))
	for _, s := range *settings {
		flat = append(flat, s.Key, s.Value)
	}
	texts(f, &flat)
	if !f.reads() {
		return
	}
	if len(flat)%2 != 0 {
		f.r.fail("a configuration key has no value")
		return
	}
	*settings = nil
	for pair := range slices.Chunk(flat, 2) {
		*settings = append(*settings, Setting{Key: pair[0], Value: pair[1]})
	}
}

func (r *FeatureLevelChanged) fields(f *codec) {
	text(f, &r.Feature)
	number(f, &r.Level)
}

func (r *ReplicaMoved) fields(f *codec) {
	number(f, &r.Topic)
	number(f, &r.Partition)
	number(f, &r.Broker)
	number(f, &r.Directory)
}
