package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// A snapshot is the whole image as one msgpack array. It begins with a version. Later versions can append fields to
// each part:
//
//	[version, index, cluster, counters, features, brokers, removed directories,
//	 topics, cluster configurations, broker configurations, reports,
//	 [ACLs, quotas, secret, credentials], events, deleted topics, [moves, pins, marks of brokers],
//	 backups, restore, [heads of tiers, dropped tiers], [skipped producer ids, mirrors], claim to the stores, schema registry,
//	 IP addresses of brokers]
//
// The counters are the next broker id, topic number and producer id. The reports say where the logs of replicas end; unclean
// elections use them.
//
// The secret has random bytes, from which brokers invent credentials for unknown users. So clients cannot find out which users
// exist.
//
// The index is that of the last log entry applied. The snapshot does not have the lookup tables of the image, such as topics by
// name or by broker. DecodeSnapshot builds them.
const snapshotVersion = 1

// EncodeSnapshot encodes the image. Equal images give equal bytes.
func (img *Image) EncodeSnapshot() []byte {
	f := &codec{w: &writer{b: make([]byte, 0, 1024+20*img.partitions)}}
	version, topics, reports := uint64(snapshotVersion), slices.Collect(img.topics.all()), slices.Collect(img.reports.all())
	f.structure(func(f *codec) {
		number(f, &version)
		img.fields(f, &topics, &reports)
	})
	return f.w.b
}

// DecodeSnapshot decodes an image, which a broker of another version may have written. The image shares no memory with b.
func DecodeSnapshot(b []byte) (*Image, error) {
	f := &codec{r: &reader{b: b, left: 1}}
	d := &draft{Image: *NewImage()}
	var version uint64
	var topics []*topic
	var reports []report
	f.structure(func(f *codec) {
		number(f, &version)
		switch {
		case f.r.err != nil:
		case version > snapshotVersion:
			f.r.err = fmt.Errorf("snapshot of version %d: %w: this broker is too old for it, install a newer version", version, ErrTooNew)
		case version < snapshotVersion:
			f.r.fail("unknown snapshot version %d", version)
		default:
			d.fields(f, &topics, &reports)
		}
	})
	if err := f.r.end("the snapshot"); err != nil {
		return nil, err
	}
	if err := d.restoreTopics(topics); err != nil {
		return nil, err
	}
	if err := d.restoreReports(reports); err != nil {
		return nil, err
	}
	if err := cmp.Or(d.validateBalancing(), d.validateTiers()); err != nil {
		return nil, err
	}
	if err := cmp.Or((&RestoreChanged{Restore: d.restore}).apply(d), d.schemas.apply(d)); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrMalformed, err) //nolint:errorlint // a snapshot is malformed, and no mismatch
	}
	d.defaults = defaultsFrom(d.sources(nil))
	return &d.Image, nil
}

// restoreTopics validates the decoded lists and builds the lookup tables.
func (d *draft) restoreTopics(topics []*topic) error {
	inOrder := slices.IsSortedFunc(d.brokers, func(a, b *broker) int { return ascending(a.ID, b.ID) }) &&
		slices.IsSortedFunc(topics, func(a, b *topic) int { return ascending(a.number, b.number) }) &&
		slices.IsSortedFunc(d.brokerConfigs, func(a, b brokerConfig) int { return ascending(a.broker, b.broker) }) &&
		slices.IsSortedFunc(d.features, func(a, b Feature) int { return ascending(a.Name, b.Name) }) &&
		slices.IsSorted(d.removedDirs) && orderedSettings(d.clusterConfigs)
	for _, c := range d.brokerConfigs {
		inOrder = inOrder && orderedSettings(c.settings)
	}
	if !inOrder {
		return fmt.Errorf("%w: a list of the snapshot is not sorted", ErrMalformed)
	}
	if len(d.brokers) == 1 && d.brokers[0].RaftID == 0 {
		d.brokers[0].RaftID = founderRaftID // written by a version without raft ids, whose clusters had only one broker
	}
	hosted := make(map[wire.BrokerID][]TopicNumber, len(d.brokers))
	names, ids := make([]nameRef, 0, len(topics)), make([]idRef, 0, len(topics))
	var collisions []nameRef
	var leaderless, reassigning []TopicNumber
	for _, t := range topics {
		names, ids = append(names, nameRef{t.name, t.number}), append(ids, idRef{t.id, t.number})
		if key, can := collisionKey(t.name); can {
			collisions = append(collisions, nameRef{key, t.number})
		}
		if t.leaderless > 0 {
			leaderless = append(leaderless, t.number)
		}
		if t.reassigning > 0 {
			reassigning = append(reassigning, t.number)
		}
		for _, id := range t.hosts() {
			hosted[id] = append(hosted[id], t.number)
		}
		d.partitions += int(t.partitions)
	}
	for _, b := range d.brokers {
		b.topics = sortedFrom(hosted[b.ID])
		delete(hosted, b.ID)
	}
	if len(hosted) > 0 {
		return fmt.Errorf("%w: a replica is on a broker that is not registered", ErrMalformed)
	}
	d.topics, d.leaderless, d.reassigning = sortedFrom(topics), sortedFrom(leaderless), sortedFrom(reassigning)
	for _, b := range d.brokers {
		for _, refs := range [][]PartitionRef{b.failed, b.damaged, b.refilling} {
			if !slices.IsSortedFunc(refs, PartitionRef.compare) || !d.hasReplicas(b, refs) {
				return fmt.Errorf("%w: the failed or damaged replicas of broker %d are not sorted, or one of them does not exist",
					ErrMalformed, b.ID)
			}
		}
	}
	var unique [3]bool
	d.names, unique[0] = sortedRefs(names, func(a, b nameRef) int { return cmp.Compare(a.name, b.name) })
	d.ids, unique[1] = sortedRefs(ids, func(a, b idRef) int { return atID(b.id)(a) })
	d.collisions, unique[2] = sortedRefs(collisions, func(a, b nameRef) int { return cmp.Compare(a.name, b.name) })
	if unique != [3]bool{true, true, true} {
		return fmt.Errorf("%w: two topics have the same name or id", ErrMalformed)
	}
	return nil
}

// ascending is a comparison for IsSortedFunc. With it, a list with duplicates does not count as sorted.
func ascending[T cmp.Ordered](later, earlier T) int {
	if later > earlier {
		return 1
	}
	return -1
}

func orderedSettings(list []Setting) bool {
	for i := 1; i < len(list); i++ {
		if list[i-1].Key >= list[i].Key {
			return false
		}
	}
	return true
}

func sortedRefs[T any](refs []T, compare func(a, b T) int) (s sorted[T], unique bool) {
	slices.SortFunc(refs, compare)
	for i := 1; i < len(refs); i++ {
		if compare(refs[i-1], refs[i]) == 0 {
			return s, false
		}
	}
	return sortedFrom(refs), true
}

// restoreReports validates the reports of log ends, which brokers sent for unclean elections.
func (d *draft) restoreReports(reports []report) error {
	for i, rep := range reports {
		if i > 0 && rep.position()(reports[i-1]) >= 0 || !d.awaitsReports(rep.PartitionRef) || d.broker(rep.broker) == nil {
			return fmt.Errorf("%w: the reports of log ends are not sorted, or one is from an unknown broker or for a partition that needs none", ErrMalformed)
		}
	}
	d.reports = sortedFrom(reports)
	return nil
}

// fields writes or reads all parts after the version. Topics and reports are lists here, while the image has them in
// sorted sets.
func (img *Image) fields(f *codec, topics *[]*topic, reports *[]report) {
	number(f, &img.index)
	f.structure(func(f *codec) {
		text(f, &img.clusterID)
		number(f, &img.recoveryEpoch)
	})
	f.structure(func(f *codec) {
		number(f, &img.nextBroker)
		number(f, &img.nextTopic)
		number(f, &img.nextProducerID)
	})
	list(f, &img.features, (*Feature).fields)
	list(f, &img.brokers, func(b **broker, f *codec) {
		if f.reads() {
			*b = new(broker)
		}
		(*b).fields(f)
	})
	texts(f, &img.removedDirs)
	list(f, topics, func(t **topic, f *codec) {
		if f.reads() {
			*t = readTopic(f)
		} else {
			(*t).write(f)
		}
	})
	f.settings(&img.clusterConfigs)
	list(f, &img.brokerConfigs, (*brokerConfig).fields)
	list(f, reports, (*report).fields)
	// The remaining parts are written up to the last one that has content.
	withLocations := len(img.locations()) > 0
	withSchemas := withLocations || len(img.schemas.Servers) > 0 || img.schemas.Owned != 0 || img.schemas.Seed != 0
	withClaim := withSchemas || img.claim != StoreClaim{}
	withMirrors := withClaim || len(img.mirrors) > 0 || img.producerIDs != ProducerIDsSkipped{}
	withTiers := withMirrors || img.tiers.heads.len()+img.tiers.dropped.len() > 0
	withBackups := withTiers || img.backups.Order.Number != 0 || img.restore.Number != 0
	withBalancing := withBackups || img.hasBalancing()
	withDeletions := withBalancing || img.deleted.len() > 0
	withEvents := withDeletions || len(img.events) > 0
	if f.includes(withEvents || img.secured()) {
		f.structure(img.securityFields)
	}
	if f.includes(withEvents) {
		list(f, &img.events, eventFields)
	}
	if f.includes(withDeletions) {
		img.deletionFields(f)
	}
	if f.includes(withBalancing) {
		f.structure(img.balancingFields)
	}
	if f.includes(withBackups) {
		f.structure(img.backups.fields)
		f.structure(img.restore.stateFields)
	}
	if f.includes(withTiers) {
		f.structure(img.tiers.fields)
	}
	if f.includes(withMirrors) {
		f.structure(img.mirrorFields)
	}
	if f.includes(withClaim) {
		f.structure(img.claim.fields)
	}
	if f.includes(withSchemas) {
		f.structure(img.schemas.fields)
	}
	if f.includes(withLocations) {
		img.locationFields(f)
	}
}

func (feature *Feature) fields(f *codec) {
	text(f, &feature.Name)
	number(f, &feature.Level)
}

func (c *brokerConfig) fields(f *codec) {
	number(f, &c.broker)
	f.settings(&c.settings)
}

func (b *broker) fields(f *codec) {
	number(f, &b.ID)
	number(f, &b.Epoch)
	number(f, &b.Incarnation)
	list(f, &b.Directories, func(dir *Directory, f *codec) {
		text(f, &dir.ID)
		f.bool(&dir.Offline, &dir.Slow)
	})
	text(f, &b.Host)
	number(f, &b.Port)
	text(f, &b.ClusterAddress, &b.Rack, &b.BootID)
	f.bool(&b.Fenced, &b.ShuttingDown)
	list(f, &b.failed, (*PartitionRef).fields)
	number(f, &b.RaftID)
	f.bool(&b.Draining)
	list(f, &b.damaged, (*PartitionRef).fields)
	list(f, &b.refilling, (*PartitionRef).fields)
	b.disks.fieldsAfter(f, &b.MetadataVersion, &b.Endpoints)
}

func (t *topic) head(f *codec) {
	number(f, &t.number)
	f.topicID(&t.id)
	text(f, &t.name)
	f.bool(&t.replicated)
	f.settings(&t.configs)
}

// tail writes or reads the fields after the partitions.
func (t *topic) tail(f *codec) {
	hasDefaults := !t.defaults.isZero()
	t.mirrorFields(f, hasDefaults)
	if f.includes(hasDefaults) {
		f.structure(t.defaults.fields)
	}
}

// write encodes a topic, one partition after the other. Unlike readTopic, it builds no list of all partitions: such a list would
// take as much memory as the image.
func (t *topic) write(f *codec) {
	t.head(f)
	f.w.array(int(t.partitions))
	written := f.written + 1
	for p := range t.all {
		f.structure(p.fields)
	}
	f.written = written
	t.tail(f)
}

func readTopic(f *codec) *topic {
	var t topic
	var partitions []partition
	t.head(f)
	list(f, &partitions, (*partition).fields)
	t.tail(f)
	if t.mirror.ReadOnly() && len(t.mirror.Partitions) != len(partitions) {
		f.r.fail("topic %q has %d partitions, but %d mirrored ones", t.name, len(partitions), len(t.mirror.Partitions))
	}
	if len(partitions) == 0 || !orderedSettings(t.configs) || !orderedSettings(t.defaults.Kept) {
		f.r.fail("topic %q has no partitions, or its configurations are not sorted", t.name)
	}
	if f.r.err != nil {
		return nil
	}
	return t.withPartitions(partitions)
}

// directoryBytes returns one byte for each replica, or nil if no directory is known.
func directoryBytes(dirs []directory) []byte {
	if !slices.ContainsFunc(dirs, func(dir directory) bool { return dir != 0 }) {
		return nil
	}
	return slices.Clone(dirs)
}

// replicaDirs returns the directories of n replicas from their bytes in a record or snapshot.
func replicaDirs(b []byte, n int) []directory {
	if len(b) == 0 {
		return make([]directory, n)
	}
	return slices.Clone(b)
}

func (p *partition) fields(f *codec) {
	numbers(f, &p.replicas)
	number(f, &p.leader)
	number(f, &p.leaderEpoch)
	number(f, &p.partitionEpoch)
	number(f, &p.isr, &p.elr, &p.lastKnownELR, &p.adding, &p.removing)
	f.bool(&p.unclean)
	if f.reads() {
		p.dirs = replicaDirs(f.r.bytes(), len(p.replicas))
	} else {
		f.w.bytes(directoryBytes(p.dirs))
		f.written++
	}
	if f.includes(p.awaiting || p.uncleanEpoch != 0) {
		f.bool(&p.awaiting)
	}
	if f.includes(p.uncleanEpoch != 0) {
		number(f, &p.uncleanEpoch)
	}
	if f.reads() {
		p.validate(f.r)
	}
}

// validate checks a decoded partition. If the partition is malformed, validate sets the error of r.
func (p *partition) validate(r *reader) {
	n := len(p.replicas)
	switch {
	case r.err != nil:
	case len(p.dirs) != n:
		r.fail("a partition has %d replicas, but directories for %d", n, len(p.dirs))
	case n == 0 || n > settings.MaxReplicas:
		r.fail("a partition cannot have %d replicas", n)
	case p.leader != noLeader && (p.leader < 0 || int(p.leader) >= n || !p.isr.has(int(p.leader))):
		r.fail("replica %d, which leads a partition, is not in its ISR", p.leader)
	case (p.isr|p.elr|p.lastKnownELR|p.adding|p.removing)&^p.all() != 0:
		r.fail("a replica set of a partition has a replica that does not exist")
	}
}
