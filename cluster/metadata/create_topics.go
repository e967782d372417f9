package metadata

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// CreateTopics creates topics. Each topic is created or refused independently of the others. The reply is a
// []wire.CreatedTopic in the order of Topics.
type CreateTopics struct {
	Topics       []wire.NewTopic
	ValidateOnly bool
	// IDs make it safe to repeat the command after its answer was lost. For each attempt, the broker appends a new id.
	// In this attempt, the first topic gets this id, the second topic gets the id plus 1, and so on. The ids of earlier
	// attempts show the controller which topics it has created already. Without IDs, the controller chooses the ids.
	IDs []wire.TopicID
}

// id returns the id of the topic at an index of Topics, given the id of the first topic.
func (c CreateTopics) id(first wire.TopicID, index int) wire.TopicID {
	end := first[len(first)-4:]
	binary.BigEndian.PutUint32(end, binary.BigEndian.Uint32(end)+uint32(index))
	return first
}

// created reports whether an earlier attempt of the same command has created the topic.
func (c CreateTopics) created(t *topic, index int) bool {
	return t != nil && slices.ContainsFunc(c.IDs, func(first wire.TopicID) bool { return c.id(first, index) == t.id })
}

// Decide implements Command.
func (c CreateTopics) Decide(img *Image, env Env) Decision {
	d := creation{img: img, env: env, next: img.nextTopic, room: settings.MaxPartitionsPerRequest}
	asked := make(map[string]int, len(c.Topics))
	for _, t := range c.Topics {
		asked[t.Name]++
	}
	reply := make([]wire.CreatedTopic, len(c.Topics))
	var placed []TopicNumber
	for i, t := range c.Topics {
		reply[i] = wire.CreatedTopic{Name: t.Name, Partitions: -1, ReplicationFactor: -1}
		if asked[t.Name] > 1 {
			reply[i].Err = wire.Errorf(wire.InvalidRequest, "topic %.300q is listed more than once", t.Name)
			continue
		}
		if own := img.topicByName(t.Name); c.created(own, i) {
			first, _ := own.partition(0)
			reply[i] = d.answer(own, int(own.partitions), len(first.target()))
			continue
		}
		var id wire.TopicID
		if n := len(c.IDs); n > 0 {
			id = c.id(c.IDs[n-1], i)
		}
		rec, err := d.create(t, id)
		if err != nil {
			reply[i].Err = err
			continue
		}
		reply[i] = d.answer(&topic{id: rec.ID, name: rec.Name, configs: rec.Configs, replicated: rec.Replicated, defaults: rec.Defaults},
			len(rec.Partitions), len(rec.Partitions[0].Replicas))
		d.records = append(d.records, rec)
		if len(t.Assignment) > 0 && !wire.IsInternalTopic(t.Name) {
			placed = append(placed, rec.Topic)
		}
	}
	if c.ValidateOnly {
		for i := range reply {
			reply[i].ID = wire.TopicID{}
		}
		return Decision{Reply: reply}
	}
	return Decision{Records: append(d.records, img.pin(placed)...), Reply: reply}
}

// creation holds what Decide needs for all topics that one command creates.
type creation struct {
	img        *Image
	env        Env
	next       TopicNumber       // number of the next topic that is created
	room       int               // number of partitions that the request can still create
	collisions map[string]string // names of the topics that this command creates, by collision key
	records    []Record
}

func (d *creation) sources() sources { return d.img.sources(d.env.Static) }

// answer returns the answer for a topic that was created.
func (d *creation) answer(t *topic, partitions, replicas int) wire.CreatedTopic {
	return wire.CreatedTopic{
		Name: t.name, ID: t.id, Partitions: int32(partitions), ReplicationFactor: int16(replicas), Configs: topicEntries(t, d.sources()),
	}
}

func (d *creation) create(t wire.NewTopic, id wire.TopicID) (*TopicCreated, error) {
	if wire.IsInternalTopic(t.Name) {
		// Kafka: applies the request's partitions, replicas and configs. Troupe ignores them: with one replica, or with
		// cleanup.policy=delete, the topic would lose the offsets or the transactions of all clients.
		return d.createInternal(t.Name, id)
	}
	if err := d.validateName(t.Name); err != nil {
		return nil, err
	}
	configs, err := d.img.newTopicConfigs(t.Configs)
	if err != nil {
		return nil, err
	}
	given := func(key string) bool { _, isSet := setting(configs, key); return isSet }
	if err := validateCompactionLags(configs, d.sources(), given); err != nil {
		return nil, err
	}
	if err := d.img.validateTiering(t.Name, nil, configs, d.sources()); err != nil {
		return nil, err
	}
	assignment := t.Assignment
	if len(assignment) > 0 {
		if t.Partitions != -1 || t.ReplicationFactor != -1 {
			return nil, wire.Errorf(wire.InvalidRequest,
				"an assignment is given, so the number of partitions and the replication factor must be -1")
		}
		if len(assignment) > d.room {
			return nil, tooManyPartitions(len(assignment))
		}
		if err := d.img.validateAssignment(assignment, 0); err != nil {
			return nil, err
		}
	} else if assignment, err = d.assignReplicas(t); err != nil {
		return nil, err
	}
	return d.topic(t.Name, id, configs, assignment, Defaults{MinISR: d.minISRDefault(t, len(assignment[0]))}), nil
}

// minISRDefault returns the default of a requested topic. If a client or an operator has chosen the number of replicas, the
// default does not depend on the brokers that are usable at the moment.
func (d *creation) minISRDefault(t wire.NewTopic, replicas int) MinISRDefault {
	chosen := len(t.Assignment) > 0 || t.ReplicationFactor != -1 || brokerNumber(settings.KeyDefaultReplicationFactor, d.sources()) != -1
	if chosen {
		return defaultFor(replicas)
	}
	return d.img.postponed(defaultFor(replicas), replicas)
}

// topic returns the record of a new topic. The name and the configs must be valid, and the configs sorted by key. If id is
// zero or in use, the topic gets another id.
func (d *creation) topic(name string, id wire.TopicID, configs []Setting, assignment [][]wire.BrokerID, defaults Defaults) *TopicCreated {
	if !d.img.hasTopicDefaults() {
		configs = d.img.asSettings(defaults, configs)
		defaults = Defaults{}
	}
	durability := topicValue(settings.KeyDurability, configs, d.sources().of(defaults)).value
	defaults.Kept = changedSettings(defaults.Kept, nil, []string{settings.KeyDurability}) // the field Replicated keeps it
	if id.IsZero() || d.img.topicByID(id) != nil {
		id = d.env.NewTopicID()
	}
	rec := &TopicCreated{
		Topic:      d.next,
		ID:         id,
		Name:       name,
		Replicated: durability == "replicated",
		Configs:    configs,
		Partitions: d.img.newPartitions(d.next, 0, assignment),
		Defaults:   defaults,
	}
	d.next++
	d.room -= len(assignment)
	if key, can := collisionKey(name); can {
		if d.collisions == nil {
			d.collisions = make(map[string]string)
		}
		d.collisions[key] = name
	}
	return rec
}

// withOwnMinISR adds min.insync.replicas=2 to the settings of a topic, unless they or those of the cluster have the key. The
// setting stands in for MinISRTwo before VersionTopicDefaults.
func (img *Image) withOwnMinISR(configs []Setting) []Setting {
	if setsMinISR(configs, img.clusterConfigs) {
		return configs
	}
	return changedSettings(configs, []Setting{{settings.KeyMinISR, "2"}}, nil)
}

func (d *creation) validateName(name string) error {
	if err := ValidateTopicName(name); err != nil {
		return err
	}
	if wire.IsInternalTopic(name) {
		return wire.Errorf(wire.InvalidTopic, "topic %s is reserved for consumer groups and transactions", name)
	}
	if name == "__cluster_metadata" {
		return wire.Errorf(wire.InvalidRequest, "topic %s cannot be created: the name belongs to the metadata log", name)
	}
	if d.img.topicByName(name) != nil {
		return wire.Errorf(wire.TopicAlreadyExists, "topic %s exists already", name)
	}
	if err := d.img.restore.checkName(name); err != nil {
		return err
	}
	key, can := collisionKey(name)
	if !can {
		return nil
	}
	other, collides := d.collisions[key]
	if ref, found := d.img.collisions.find(atName(key)); found {
		other, collides = d.img.topic(ref.topic).name, true
	}
	if collides {
		return wire.Errorf(wire.InvalidTopic,
			"topic %s differs from topic %s in '.' and '_' only, which are the same character in the names of metrics", name, other)
	}
	return nil
}

// assignReplicas returns the replicas of each partition of a new topic, if the request has no assignment.
func (d *creation) assignReplicas(t wire.NewTopic) ([][]wire.BrokerID, error) {
	src := d.sources()
	partitions, factor := int(t.Partitions), int(t.ReplicationFactor)
	if partitions == -1 {
		partitions = int(brokerNumber("num.partitions", src))
	}
	if factor == -1 {
		factor = d.img.defaultReplicationFactor(src)
	}
	switch {
	case partitions <= 0:
		return nil, wire.Errorf(wire.InvalidPartitions, "%d partitions: a topic needs at least one", partitions)
	case partitions > d.room:
		return nil, tooManyPartitions(partitions)
	case factor <= 0 || factor > settings.MaxReplicas:
		return nil, wire.Errorf(wire.InvalidReplicationFactor, "replication factor %d is not between 1 and %d", factor, settings.MaxReplicas)
	}
	return d.img.placeReplicas(d.next, 0, partitions, factor)
}

// defaultReplicationFactor returns the replication factor of a new topic if the request gives none.
func (img *Image) defaultReplicationFactor(src sources) int {
	if factor := int(brokerNumber(settings.KeyDefaultReplicationFactor, src)); factor != -1 {
		return factor
	}
	return img.factorUpTo(3)
}

// factorUpTo returns the wanted replication factor, or a lower one if the cluster has too few brokers.
func (img *Image) factorUpTo(wanted int) int {
	factor := max(1, min(wanted, img.Hosts()))
	if !img.hasTopicDefaults() && img.usableBrokers() < 2 {
		// With more replicas, the topic would get min.insync.replicas=2 at once, and accept no records.
		return min(factor, replicasForTwo-1)
	}
	return factor
}

func tooManyPartitions(n int) error {
	return wire.Errorf(wire.PolicyViolation, "%d partitions: one request can create or change at most %d in all", n, settings.MaxPartitionsPerRequest)
}

func (img *Image) newTopicConfigs(given []wire.ConfigValue) ([]Setting, error) {
	var configs []Setting
	for _, g := range given {
		if g.Value == nil {
			return nil, wire.Errorf(wire.InvalidConfig, "configuration %.300s has no value", g.Name)
		}
		value := *g.Value
		if k, known := settings.LookupTopicKey(g.Name); known {
			value = k.Canonical(value)
		}
		if err := settings.ValidateTopicConfig(g.Name, value); err != nil {
			return nil, err
		}
		configs = append(configs, img.storable(g.Name, value))
	}
	slices.SortFunc(configs, func(a, b Setting) int { return cmp.Compare(a.Key, b.Key) })
	for i := 1; i < len(configs); i++ {
		if configs[i].Key == configs[i-1].Key {
			return nil, wire.Errorf(wire.InvalidConfig, "configuration %s is listed more than once", configs[i].Key)
		}
	}
	return configs, img.validateGainedSettings(nil, configs)
}

// ValidateTopicName checks a topic name by Kafka's rules.
func ValidateTopicName(name string) error {
	switch {
	case name == "":
		return wire.Errorf(wire.InvalidTopic, "a topic name must not be empty")
	case name == "." || name == "..":
		return wire.Errorf(wire.InvalidTopic, "%q is not a valid topic name", name)
	case len(name) > wire.MaxTopicName:
		return wire.Errorf(wire.InvalidTopic, "the topic name has %d bytes, but at most %d are allowed", len(name), wire.MaxTopicName)
	}
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-':
		default:
			return wire.Errorf(wire.InvalidTopic, "topic name %q can have only ASCII letters, digits, '.', '_' and '-'", name)
		}
	}
	return nil
}

var internalTopics = []string{wire.OffsetsTopic, wire.TransactionsTopic, wire.ShareStateTopic}

// collisionKey returns the key that two names share if they differ in '.' and '_' only. It returns false for a name
// without these characters, which cannot collide.
func collisionKey(name string) (string, bool) {
	if !strings.ContainsAny(name, "._") {
		return "", false
	}
	return strings.ReplaceAll(name, ".", "_"), true
}
