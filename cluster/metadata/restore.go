package metadata

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// A restore has these steps. The controller's broker takes them, and the next controller repeats them after a failure:
//
//	BeginRestore      reserves the names of the topics
//	RestoreSettings   and the commands for ACLs, quotas and users; only for a whole cluster (restore_plan.go)
//	RestoreTopics     creates the topics. Their partitions have no leader, and wait for reports as after a recovery
//	ReportReplicas    a broker reports a replica once it has filled its log from the backup, or its tier (restore_turns.go)
//	EndRestore        when all partitions have had a leader
//	ReleaseHolds      later; the restored records may expire from then on (restore_hold.go)
//
// Only a replica that was reported can be elected. So no client sees a partition that lacks records of the backup.

// Restore is the state of the newest restore of a cluster.
type Restore struct {
	BeginRestore

	Number       int64 // 0 if there was no restore
	Began, Ended time.Time
	Failure      string

	Created       bool        // all topics are created
	first, end    TopicNumber // range of the created topics
	recoveryEpoch uint32      // of the cluster when the restore began
	holds         []hold      // of this restore and of earlier ones, the oldest first
}

// Restore returns the state of the newest restore.
func (img *Image) Restore() Restore { return img.restore }

// Runs reports whether the restore has begun and has not ended.
func (r *Restore) Runs() bool { return r.Number != 0 && r.Ended.IsZero() }

func (r *Restore) has(t *topic) bool { return r.Runs() && r.first <= t.number && t.number < r.end }

// Topics returns how many topics the restore has created.
func (r *Restore) Topics() int { return int(r.end - r.first) }

// checkName refuses a new topic whose name the restore may need.
func (r *Restore) checkName(name string) error {
	if r.Runs() && !r.Created && name != wire.TransactionsTopic && (r.Topic == "" || name == r.As) {
		return wire.Errorf(wire.LeaderNotAvailable, "topic %s cannot be created while a restore creates its topics: try again", name)
	}
	return nil
}

// Unfilled reports whether the replicas of a partition have to fill their logs from the backup of the running restore.
func (img *Image) Unfilled(id wire.TopicID, number int32) bool {
	t, p, ok := img.partition(id, number)
	return ok && img.restore.has(t) && p.recovered()
}

// Restoring yields the topics of the running restore, with the number of their partitions that have had no leader yet.
func (img *Image) Restoring() iter.Seq2[wire.Topic, int] {
	return func(yield func(wire.Topic, int) bool) {
		for number := img.restore.first; img.restore.Runs() && number < img.restore.end; number++ {
			t, unfilled := img.topic(number), 0
			if t == nil {
				continue
			}
			for p := range t.all {
				if p.recovered() {
					unfilled++
				}
			}
			if !yield(t.view(img.defaults), unfilled) {
				return
			}
		}
	}
}

// BeginRestore orders a restore. The reply is a Begun. If the same restore runs already, the reply has its number.
type BeginRestore struct {
	Token           uint64 // random; the controller recognises a repeated command by it
	URL             string
	Cluster, Backup string // ids

	Topic, As string       // "" for the whole cluster
	Source    wire.TopicID // id of Topic in the backup
	Configs   []Setting    // replace the settings of the restored topics; sorted by key
	Users     bool         // the users are restored too
}

// Decide implements Command.
func (c BeginRestore) Decide(img *Image, env Env) Decision {
	was := &img.restore
	same := was.Backup == c.Backup && was.Topic == c.Topic && was.As == c.As && slices.Equal(was.Configs, c.Configs)
	if was.Number != 0 && was.Token == c.Token || was.Runs() && same {
		return Decision{Reply: Begun{Number: was.Number}}
	}
	if err := c.validate(img); err != nil {
		return Decision{Reply: Begun{Err: err}}
	}
	r := Restore{BeginRestore: c, Number: was.Number + 1, Began: inMillis(env.Now), recoveryEpoch: img.recoveryEpoch, holds: was.holds}
	var records []Record
	if c.Cluster != img.clusterID {
		records = img.expectForeignIDs(env)
	}
	for _, name := range []string{wire.OffsetsTopic, wire.ShareStateTopic} {
		// Any request about a group creates such a topic. It has no progress to lose, since there is no topic to consume.
		if t := img.topicByName(name); t != nil && c.Topic == "" {
			records = append(records, &TopicDeleted{Topic: t.number})
		}
	}
	return Decision{Records: append(records, &RestoreChanged{Restore: r}), Reply: Begun{Number: r.Number}}
}

// FirstUserTopic returns the name of a topic that is not internal, or "" if the cluster has none.
func (img *Image) FirstUserTopic() string {
	for ref := range img.names.all() {
		if !wire.IsInternalTopic(ref.name) {
			return ref.name
		}
	}
	return ""
}

func (c BeginRestore) validate(img *Image) error {
	switch {
	case !img.HasBackups():
		return wire.ErrBackupsNeedUpgrade
	case img.restore.Runs():
		return wire.Errorf(wire.InvalidRequest,
			"backup %s is being restored with other arguments, so this request is not applied: wait until that has ended", img.restore.Backup)
	case c.Topic != "" && img.topicByName(c.As) != nil:
		return wire.Errorf(wire.TopicAlreadyExists, "topic %s exists already, so this request is not applied: restore the topic under another name", c.As)
	case c.Topic != "":
		return (&creation{img: img}).validateName(c.As)
	}
	if img.restore.Topics() > 0 && img.restore.Topic == "" {
		return wire.Errorf(wire.InvalidRequest, "backup %s was restored into this cluster: "+
			"a whole backup needs a new cluster with empty directories; a single topic can be restored here", img.restore.Backup)
	}
	if name := img.FirstUserTopic(); name != "" {
		return wire.Errorf(wire.InvalidRequest, "this cluster has the topic %s: a whole backup needs a new cluster without topics, "+
			"so delete the topic only if a client has created it by accident in a new cluster; a single topic can be restored here", name)
	}
	if c.Cluster == img.clusterID {
		return wire.Errorf(wire.InvalidRequest,
			"this cluster has the id of the cluster in the backup, %s: start the new brokers without a cluster id, or with another one", c.Cluster)
	}
	return nil
}

// RestoreSettings sets settings of all brokers and of groups. It also skips the producer ids that the original cluster may
// have handed out. The reply is an error or nil.
type RestoreSettings struct {
	Number         int64
	Settings       []Setting
	NextProducerID wire.ProducerID // in the backup
}

// Decide implements Command.
func (c RestoreSettings) Decide(img *Image, _ Env) Decision {
	r := img.restore
	if !r.Runs() || r.Number != c.Number || r.Created {
		return Decision{}
	}
	if c.NextProducerID >= RestoredProducer/2 {
		return refused(wire.Errorf(wire.InvalidRequest, "the backup has no producer ids left"))
	}
	portable := slices.DeleteFunc(slices.Clone(c.Settings), func(s Setting) bool { return !isPortable(s.Key) })
	return Decision{Records: []Record{
		&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Set: portable},
		&RestoreChanged{Restore: r, NextProducerID: c.NextProducerID + recoveredProducerIDs},
	}}
}

// RestoredProducer is a bit that no allocated producer id has. A restore sets it in the producer id of each batch. Otherwise a
// partition could take the first batch of a living producer for a duplicate, and acknowledge it without an append.
const RestoredProducer wire.ProducerID = 1 << 62

// RestoreTopics creates some topics of a restore, unless an earlier command has created them. The reply is an error or nil.
type RestoreTopics struct {
	Number int64
	Topics []SavedTopic
	Last   bool // no more topics follow
}

// Decide implements Command.
func (c RestoreTopics) Decide(img *Image, env Env) Decision {
	r := img.restore
	if !r.Runs() || r.Number != c.Number || r.Created {
		return Decision{}
	}
	if r.end == 0 {
		r.first = img.nextTopic
	}
	d := creation{img: img, env: env, next: img.nextTopic}
	var changes []PartitionChange
	created := make(map[wire.TopicID]bool, len(c.Topics))
	for _, saved := range c.Topics {
		if r.Topic != "" {
			saved.Name, saved.ID, saved.Owned, saved.Replaced = r.As, wire.TopicID{}, false, nil
		}
		if t := img.topicByName(saved.Name); t != nil && img.restore.has(t) || created[saved.ID] {
			continue
		}
		rec, err := d.restore(&saved, r.Configs)
		if err != nil {
			return refused(err)
		}
		created[saved.ID], d.records = true, append(d.records, rec)
		d.restoreRoles(&saved, rec.Topic)
		for i := range rec.Partitions {
			rec.Partitions[i].Leader, rec.Partitions[i].ISR = wire.NoBroker, 0
			changes = append(changes, PartitionChange{
				Topic: rec.Topic, Partition: int32(i), PartitionEpoch: 1, LeaderEpoch: epochAfterRestore(saved.LeaderEpoch),
				Leader: wire.NoBroker, Awaiting: true,
			})
		}
	}
	r.end, r.Created = d.next, c.Last
	r.updateHold(img, env)
	return Decision{Records: slices.Concat(d.records, partitionsChanged(changes), []Record{&RestoreChanged{Restore: r}})}
}

// restoreRoles adds the records for what the schema registry and mirrors knew about a topic.
func (d *creation) restoreRoles(saved *SavedTopic, topic TopicNumber) {
	version := d.img.metadataVersion()
	if saved.Owned && saved.Name == wire.SchemasTopic && version >= versionSchemas {
		d.records = append(d.records, d.img.ownedAnew(topic, d.env))
	}
	if len(saved.Replaced) > 0 && version >= versionReplacements {
		d.records = append(d.records, &TopicMirrored{Topic: topic, State: mirror.Restored(saved.ID, int(saved.Partitions), saved.Replaced)})
	}
}

// epochAfterRestore skips leader epochs, as a recovery does, since clients may remember newer ones than the backup has.
func epochAfterRestore(saved wire.LeaderEpoch) wire.LeaderEpoch {
	if saved > math.MaxInt32/2 {
		return saved + 1
	}
	return saved + recoveredEpochs
}

// maxRestoredPartitions is the largest number of partitions of a topic that is restored. It limits the size of a log entry.
const maxRestoredPartitions = 100_000

// restore returns the record of a restored topic.
func (d *creation) restore(saved *SavedTopic, override []Setting) (*TopicCreated, error) {
	if err := ValidateTopicName(saved.Name); err != nil {
		return nil, err
	}
	switch {
	case d.img.topicByName(saved.Name) != nil || d.img.topicByID(saved.ID) != nil || d.img.WasDeleted(saved.ID):
		return nil, wire.Errorf(wire.TopicAlreadyExists, "this cluster has or had topic %s: restore into a new cluster with empty directories", saved.Name)
	case saved.Partitions < 1 || saved.Partitions > maxRestoredPartitions || saved.LeaderEpoch < 0 || saved.LeaderEpoch == math.MaxInt32:
		return nil, wire.Errorf(wire.InvalidRequest,
			"topic %s cannot be restored with %d partitions in leader epoch %d", saved.Name, saved.Partitions, saved.LeaderEpoch)
	}
	factor := max(1, min(int(saved.Factor), d.img.Hosts(), settings.MaxReplicas))
	assignment, err := d.img.placeReplicas(d.next, 0, int(saved.Partitions), factor)
	if err != nil {
		return nil, wire.Errorf(wire.BrokerNotAvailable, "%s", wire.Sentence(err))
	}
	configs, kept, _ := d.img.restoredSettings(saved, override, d.sources())
	minISR := defaultFor(factor)
	if saved.TwoInSync {
		minISR = MinISRTwo
	}
	return d.topic(saved.Name, saved.ID, configs, assignment, Defaults{Kept: kept, MinISR: d.img.postponed(minISR, factor)}), nil
}

// EndRestore ends a restore, unless it has ended already. The reply is an error if partitions still wait for their logs, or nil.
type EndRestore struct {
	Number  int64
	Failure string // "" if the restore has succeeded
}

// Decide implements Command.
func (c EndRestore) Decide(img *Image, env Env) Decision {
	r := img.restore
	if !r.Runs() || r.Number != c.Number {
		return Decision{}
	}
	for t, unfilled := range img.Restoring() {
		if unfilled > 0 { // after the end, an empty replica could be elected
			return refused(wire.Errorf(wire.InvalidRequest, "topic %s is not restored yet", t.Name))
		}
	}
	r.Ended, r.Failure = inMillis(env.Now), shortFailure(c.Failure)
	r.updateHold(img, env)
	return Decision{Records: []Record{&RestoreChanged{Restore: r}}}
}

// RestoreChanged replaces the state of the restore.
type RestoreChanged struct {
	Restore        Restore
	NextProducerID wire.ProducerID // no lower id is allocated from now on
}

func (*RestoreChanged) kind() Kind { return KindRestoreChanged }

func (r *RestoreChanged) apply(d *draft) error {
	if r.Restore.first > r.Restore.end || r.Restore.end > d.nextTopic {
		return mismatch("the restore cannot have the topics %d to %d", r.Restore.first, r.Restore.end)
	}
	d.restore, d.nextProducerID = r.Restore, max(d.nextProducerID, r.NextProducerID)
	return nil
}
