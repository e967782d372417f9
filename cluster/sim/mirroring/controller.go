package mirroring

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// broker is a broker of this cluster. Each has a replica of every partition.
type broker struct {
	id           wire.BrokerID
	image        *metadata.Local // can be older than the controller's
	stalledUntil time.Duration   // its followers get no batches until then
}

// partition is a partition of this cluster.
type partition struct {
	play.Process // dead after the deletion of the topic
	wire.TopicPartition
	truth
	number   metadata.TopicNumber
	source   *sourcePartition
	replicas [2]*localReplica // parallel to World.brokers
}

const (
	mirrorName           = "old"
	mirrorID   mirror.ID = 1
)

var settings = map[string]string{"default.replication.factor": "2"}

func (w *World) createCluster() {
	w.image = metadata.NewImage()
	found := metadata.FoundCluster{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg"}
	if !w.profile.Upgraded {
		found.Random = w.Random.Uint64()
	}
	for i := range w.brokers {
		w.brokers[i] = &broker{id: wire.BrokerID(i + 1), image: w.image.Local(wire.BrokerID(i+1), settings)}
	}
	w.decide(found)
	for _, b := range w.brokers {
		w.decide(metadata.RegisterBroker{
			ID: b.id, Incarnation: 1, Directories: []metadata.DirectoryID{metadata.DirectoryID(fmt.Sprint(b.id))},
			Host: "broker", Port: 9092, ClusterAddress: fmt.Sprint("broker:", b.id), MetadataVersion: metadata.LatestMetadataVersion,
		})
	}
	w.allocateIDs()
	config := wire.MirrorConfig{Name: mirrorName, Source: []string{"source:9092"}}
	w.decide(metadata.CreateMirror{Config: config, ClusterID: sourceCluster, ID: mirrorID})
}

// decide carries out a command with the rules of package metadata, and returns the reply.
func (w *World) decide(command metadata.Command) any {
	d := command.Decide(w.image, metadata.Env{Now: w.clock(), Self: 1, NewTopicID: w.newTopicID, Static: settings})
	if w.mutant == IDsFromZero {
		d.Records = slices.DeleteFunc(d.Records, func(r metadata.Record) bool { _, skips := r.(*metadata.ProducerIDsSkipped); return skips })
	}
	if len(d.Records) > 0 {
		w.Note("controller", "%T%+[1]v", command)
		w.apply(d.Records...)
	}
	return d.Reply
}

// apply commits an entry of the metadata log, and sends the image to the brokers.
func (w *World) apply(records ...metadata.Record) {
	before := w.image
	next, _, err := before.Apply(before.Index()+1, records)
	if err != nil {
		w.Violate("a decision of the controller does not fit its image: %v", err)
		return
	}
	w.image = next
	w.partitions = slices.DeleteFunc(w.partitions, func(p *partition) bool {
		if p.Dead = next.Mirrored(p.Topic) == nil; p.Dead {
			p.source.local, p.replicas[0].role.Dead, p.replicas[1].role.Dead = nil, true, true
		}
		return p.Dead
	})
	for _, r := range records {
		if changed, ok := r.(*metadata.TopicMirrored); ok {
			w.topicChanged(before, changed)
		}
	}
	for i := range w.brokers {
		w.At(w.delay(), nil, func() { w.follow(i, next) })
	}
	if m := next.Mirror(mirrorID); m != nil && (w.steward == nil || w.steward.mirror.Version != m.Version) {
		w.replaceSteward()
	}
}

// topicChanged adds the new partitions of a topic, and checks its promotion.
func (w *World) topicChanged(before *metadata.Image, r *metadata.TopicMirrored) {
	source := w.source.byID[r.State.SourceID]
	t, _ := w.image.Topic(source.name)
	for _, s := range source.partitions[:len(r.State.Partitions)] {
		if s.local != nil {
			continue
		}
		p := &partition{TopicPartition: wire.TopicPartition{Topic: t.ID, Partition: s.number}, number: r.Topic, source: s}
		for i, b := range w.brokers {
			p.replicas[i] = &localReplica{w: w, name: fmt.Sprintf("%s on %d", s.name, b.id), broker: b, partition: p, role: new(play.Process)}
		}
		s.local, w.partitions = p, append(w.partitions, p)
		w.startProducers(p)
	}
	if before.Mirrored(t.ID).ReadOnly() && !r.State.Promoted.IsZero() {
		w.stats.PlannedPromotions++
		w.checkPromotion(source, &r.State)
		w.source.quiet = w.source.quiet && (w.Calm || !w.profile.Stragglers)
	}
}

// follow gives a broker an image, unless it has a newer one.
func (w *World) follow(index int, image *metadata.Image) {
	if b := w.brokers[index]; image.Index() > b.image.Index() {
		b.image = image.Local(b.id, settings)
		for _, p := range w.partitions {
			p.replicas[index].follow()
		}
	}
}

// elect makes any replica the leader. Both replicas are always in the ISR.
func (w *World) elect(p *partition) {
	w.stats.LocalElections++
	state, _ := w.image.Partition(p.Topic, p.Partition)
	w.apply(&metadata.PartitionsChanged{Changes: []metadata.PartitionChange{{
		Topic: p.number, Partition: p.Partition, PartitionEpoch: state.PartitionEpoch + 1, LeaderEpoch: state.LeaderEpoch + 1,
		Leader: pick(w.Random, state.Replicas...), ISR: 0b11,
	}}})
}

func (w *World) allocateIDs() {
	w.nextID = w.decide(metadata.AllocateProducerIDs{Broker: 1}).(metadata.AllocatedProducerIDs).First
}

// newProducerID hands out an id as actors/controller does. No run uses up a block.
func (w *World) newProducerID() wire.ProducerID {
	if w.nextID < w.image.ProducerIDs().First && w.mutant != OldBlockKept {
		w.allocateIDs()
	}
	w.nextID++
	return w.nextID - 1
}
