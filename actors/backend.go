package actors

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// The methods that the listeners call. Every method may be called from any goroutine.

// View returns the cluster's metadata as this broker knows it.
func (b *Broker) View() wire.View { return b.sys.Image.Load() }

// Self returns this broker's id.
func (b *Broker) Self() wire.BrokerID { return b.cfg.ID }

// Produce takes ownership of p, and completes it exactly once. While the partition has too many bytes in flight,
// Produce waits, and the connection that calls it reads no further requests. It may also wait for the write of a small batch.
func (b *Broker) Produce(p *wire.Produce) { b.partitions.ProduceHere(p) }

// Fetch returns the records that are available for f now. It may wait for the disk, but not for new records.
func (b *Broker) Fetch(f *wire.Fetch) wire.Fetched { return b.partitions.Fetch(f) }

// ParkAt adds s to the list of fetches that wait for the record at the given offset. The replica wakes s once the fetch
// can read the record, or when the replica changes its role. ParkAt returns false if there is no need to wait: the
// record is available, or the fetch would fail.
func (b *Broker) ParkAt(s *wire.Spot, f *wire.Fetch, offset wire.Offset) bool {
	return b.partitions.ParkAt(s, f, offset)
}

// ListOffsets returns the offset for a timestamp, or for a special value such as wire.LatestTimestamp.
func (b *Broker) ListOffsets(q *wire.ListOffsets) wire.ListedOffset {
	return b.partitions.ListOffsets(q)
}

// ListOffsetsElsewhere finds offsets of partitions, whichever brokers lead them.
func (b *Broker) ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset {
	return b.Forwarder().ListOffsetsElsewhere(ctx, queries)
}

// OffsetForEpoch returns the end offset of a leader epoch.
func (b *Broker) OffsetForEpoch(q *wire.OffsetForEpoch) wire.OffsetForEpochReply {
	return b.partitions.OffsetForEpoch(q)
}

// DeleteRecords advances the log start offset of a partition, and returns the new one.
func (b *Broker) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	return b.partitions.DeleteRecords(ctx, q)
}

// Producers describes the idempotent producers of a partition.
func (b *Broker) Producers(ctx context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error) {
	return b.partitions.Producers(ctx, topic, partition)
}

// FindCoordinator returns the broker that coordinates a group. If the offsets topic does not exist, it is created.
func (b *Broker) FindCoordinator(ctx context.Context, id wire.GroupID) (wire.BrokerID, error) {
	return b.groups.FindCoordinator(ctx, id)
}

// AskGroup passes a request to the coordinator of a group, if that coordinator is on this broker. If the coordinator
// refuses the request, the reply has the reason. The error INVALID_GROUP_ID means that the request needs a group id and
// has none. After any other error, the client may retry.
func (b *Broker) AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	return b.groups.Ask(ctx, q)
}

// ListGroups lists the groups that this broker coordinates.
func (b *Broker) ListGroups(_ context.Context, q *wire.ListGroups) wire.GroupList {
	return b.groups.List(q)
}

// ShareFetch locks records of a partition for a member of a share group, and returns them. If there are none at the moment, ShareFetch returns at
// once, and the leader wakes q.Await when the group can get further records.
func (b *Broker) ShareFetch(ctx context.Context, q *wire.ShareFetch) wire.ShareFetched {
	return b.partitions.ShareFetch(ctx, q)
}

// ShareAcknowledge tells the leader of a partition what a member has done with its records. It returns at once. The returned function waits
// for the outcome.
func (b *Broker) ShareAcknowledge(q *wire.ShareAcknowledge) (wait func(context.Context) error) {
	return b.partitions.ShareAcknowledge(q)
}

// ShareLockDuration returns how long a member of a share group may process a record.
func (b *Broker) ShareLockDuration(group wire.GroupID) time.Duration {
	return b.partitions.ShareLockDuration(group)
}

// DeadLetterTopic returns the topic for the records that a share group could not process, or "" if the group has none.
func (b *Broker) DeadLetterTopic(group wire.GroupID) string {
	topic, _ := b.sys.Image.Load().DeadLetterTopic(group)
	return topic.Name
}

// FindTransactionCoordinator returns the broker that coordinates a transactional id. If the transactions topic does not
// exist, it is created.
func (b *Broker) FindTransactionCoordinator(ctx context.Context, id wire.TransactionalID) (wire.BrokerID, error) {
	return b.transactions.FindCoordinator(ctx, id)
}

// AskTransaction passes a request to the coordinator of a transactional id, if that coordinator is on this broker. If the
// coordinator refuses the request, the reply has the reason. An error means that no coordinator has answered, so the
// client may retry.
func (b *Broker) AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	return b.transactions.Ask(ctx, q)
}

// ListTransactions lists the transactional ids that this broker coordinates.
func (b *Broker) ListTransactions(ctx context.Context, q *wire.ListTransactions) wire.TransactionList {
	return b.transactions.List(ctx, q)
}

// WriteMarkers writes the markers that end transactions, to partitions that this broker leads.
func (b *Broker) WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	return b.transactions.WriteMarkers(ctx, q)
}

// InitProducerID allocates a producer id. An idempotent producer also sends this request to ask for its next epoch (KIP-360).
func (b *Broker) InitProducerID(ctx context.Context, q wire.InitProducerID) (wire.ProducerIdentity, error) {
	none := wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}
	if q.TransactionalID != nil {
		return none, wire.Errorf(wire.InvalidRequest, "only the coordinator of transactional id %.300q allocates its producer id", *q.TransactionalID)
	}
	id, err := b.producerIDs.Next(ctx)
	if err != nil {
		return none, err
	}
	// As in Kafka, a producer that asks for its next epoch gets a new producer id instead. This has the same effect: its
	// sequence numbers begin again at 0.
	return wire.ProducerIdentity{Producer: id, Epoch: 0}, nil
}

// CreateTopics creates topics. Each topic has its own result.
func (b *Broker) CreateTopics(ctx context.Context, topics []wire.NewTopic, validateOnly bool) []wire.CreatedTopic {
	created, err := controller.AskFor[[]wire.CreatedTopic](ctx, b.client, metadata.CreateTopics{
		Topics: topics, ValidateOnly: validateOnly, IDs: []wire.TopicID{controller.NewTopicID()},
	})
	if err != nil {
		created = make([]wire.CreatedTopic, len(topics))
		for i, t := range topics {
			created[i] = wire.CreatedTopic{Name: t.Name, Err: err}
		}
	}
	if !validateOnly {
		b.warnOfIgnoredTopicKeys(topics, created)
	}
	return created
}

// AutoCreates returns auto.create.topics.enable.
func (b *Broker) AutoCreates() bool { return b.cfg.AutoCreateTopics }

// AutoCreateTopics creates the topics that a client has named in a request, if auto.create.topics.enable is set. It
// returns no error for a topic that already exists.
func (b *Broker) AutoCreateTopics(ctx context.Context, names []string) []wire.CreatedTopic {
	created := make([]wire.CreatedTopic, len(names))
	var topics []wire.NewTopic
	var places []int
	for i, name := range names {
		if created[i].Name = name; !b.cfg.AutoCreateTopics {
			created[i].Err = wire.UnknownTopicOrPartition
		} else if created[i].Err = b.sys.Image.Load().CheckAutoCreation(name); created[i].Err == nil {
			topics, places = append(topics, wire.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1}), append(places, i)
		}
	}
	if len(topics) == 0 {
		return created
	}
	for i, answer := range b.CreateTopics(ctx, topics, false) {
		if t, ok := b.View().Topic(answer.Name); ok && errors.Is(answer.Err, wire.TopicAlreadyExists) {
			answer.Err, answer.ID, answer.Partitions = nil, t.ID, t.Partitions
		}
		created[places[i]] = answer
	}
	return created
}

// DeleteTopics deletes topics and their records.
func (b *Broker) DeleteTopics(ctx context.Context, refs []wire.TopicRef) []wire.DeletedTopic {
	deleted, err := controller.AskFor[[]wire.DeletedTopic](ctx, b.client, metadata.DeleteTopics{Topics: refs})
	if err != nil {
		deleted = make([]wire.DeletedTopic, len(refs))
		for i, r := range refs {
			deleted[i] = wire.DeletedTopic{Name: r.Name, ID: r.ID, Err: err}
		}
	}
	return deleted
}

// CreatePartitions adds partitions to topics.
func (b *Broker) CreatePartitions(ctx context.Context, more []wire.MorePartitions, validateOnly bool) []error {
	return b.askForErrors(ctx, metadata.CreatePartitions{Topics: more, ValidateOnly: validateOnly}, len(more))
}

// AlterConfigs changes configurations. The broker itself changes the level of its logger; the controller changes all
// other configurations.
func (b *Broker) AlterConfigs(ctx context.Context, changes []wire.AlterConfigs, validateOnly bool) []error {
	errs := make([]error, len(changes))
	var asked []wire.AlterConfigs
	var places []int // places[i] is the index in errs for the result of asked[i]
	for i, change := range changes {
		if change.Resource.Type == wire.ConfigBrokerLogger {
			errs[i] = b.alterLogger(change, validateOnly)
			continue
		}
		if errs[i] = b.validateCordons(change); errs[i] == nil {
			asked, places = append(asked, change), append(places, i)
		}
	}
	if len(asked) > 0 {
		for i, err := range b.askForErrors(ctx, metadata.AlterConfigs{Changes: asked, ValidateOnly: validateOnly}, len(asked)) {
			errs[places[i]] = err
		}
	}
	if !validateOnly {
		b.warnOfIgnoredChanges(changes, errs)
	}
	return errs
}

// askForErrors sends a command with n parts to the controller. It returns an error or nil for each part.
func (b *Broker) askForErrors(ctx context.Context, command metadata.Command, n int) []error {
	errs, err := controller.AskFor[[]error](ctx, b.client, command)
	if err == nil && len(errs) != n {
		err = wire.UnknownServerError
	}
	if err != nil {
		return slices.Repeat([]error{err}, n)
	}
	return errs
}

// ConfiguredGroups returns the sorted names of the groups that have settings of their own.
func (b *Broker) ConfiguredGroups() []string { return b.sys.Image.Load().ConfiguredGroups() }

// DescribeConfigs lists the configurations of a resource, with the values that this broker uses.
func (b *Broker) DescribeConfigs(resource wire.ConfigResource) ([]wire.ConfigEntry, error) {
	image := b.sys.Image.Load()
	switch resource.Type {
	case wire.ConfigTopic:
		if entries := image.TopicConfigEntries(resource.Name); entries != nil {
			return entries, nil
		}
		if err := metadata.ValidateTopicName(resource.Name); err != nil {
			return nil, err
		}
		return nil, wire.UnknownTopicOrPartition
	case wire.ConfigBroker:
		switch resource.Name {
		case "":
			return image.ClusterConfigEntries(), nil
		case strconv.Itoa(int(b.cfg.ID)):
			return image.BrokerConfigEntries(), nil
		}
		return nil, wire.Errorf(wire.InvalidRequest, "this is broker %d: ask broker %q itself for its configuration", b.cfg.ID, resource.Name)
	case wire.ConfigGroup:
		if resource.Name == "" {
			return nil, wire.Errorf(wire.InvalidRequest, "the name of the group is missing")
		}
		return image.GroupConfigEntries(wire.GroupID(resource.Name)), nil
	case wire.ConfigBrokerLogger:
		return b.loggerEntries(resource)
	default:
		return nil, wire.Errorf(wire.InvalidRequest, "brokers have no configuration for resources of type %d", resource.Type)
	}
}
