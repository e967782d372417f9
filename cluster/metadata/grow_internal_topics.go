package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// GrowInternalTopics adds replicas to internal topics that were created when the cluster had too few brokers for their
// replication factor. Once all partitions of a topic have three replicas, the topic gets the min.insync.replicas of one
// that is created with three replicas. The controller sends this command regularly. The reply is the number of
// partitions that the command reassigns.
type GrowInternalTopics struct {
	Factor int32 // replication factor; 0 for the configured replication factor of each topic
}

// Decide implements Command.
func (c GrowInternalTopics) Decide(img *Image, env Env) Decision {
	src := img.sources(env.Static)
	takers := img.hostsBesides(wire.NoBroker)
	var changes []PartitionChange
	var load map[wire.BrokerID]int
	for _, name := range img.growingTopics() {
		t := img.topicByName(name)
		if t == nil {
			continue
		}
		factor := min(cmp.Or(int(c.Factor), int(brokerNumber(internalTopicKeys[name].factor, src))), settings.MaxReplicas)
		r := img.rulesOf(t, env, img.availability)
		for p := range t.all {
			if len(changes) < removalBatch && img.abandonGoneTargets(&r, &p, factor) {
				changes = append(changes, r.next(&p))
				continue
			}
			if len(changes) >= removalBatch || p.adding|p.removing != 0 || len(p.replicas) >= factor {
				continue
			}
			if !slices.ContainsFunc(takers, func(h balance.Host) bool { return h.Usable && p.member(h.ID) == 0 }) {
				continue
			}
			if load == nil {
				load = img.replicaLoad()
			}
			target := slices.Clone(p.replicas)
			for len(target) < factor {
				to := img.chooseHost(takers, target, load)
				if to == wire.NoBroker {
					break
				}
				load[to]++
				target = append(target, to)
			}
			if len(target) > len(p.replicas) {
				img.reassign(&p, target)
				changes = append(changes, r.next(&p))
			}
		}
	}
	if len(changes) == 0 {
		return Decision{Records: img.secureInternalTopics(env), Reply: 0}
	}
	return Decision{Records: img.replicasChanged(changes), Reply: len(changes)}
}

// growingTopics returns the names of the internal topics, and of _schemas while the built-in registry owns it.
func (img *Image) growingTopics() []string {
	if img.schemas.Owned == 0 {
		return internalTopics
	}
	return append(slices.Clip(internalTopics), wire.SchemasTopic)
}

// abandonGoneTargets takes the new replicas that are gone out of the target of a growing partition, and reports whether there were
// any. Otherwise the reassignment would never end, and the planner repairs no partition during a reassignment. The
// reassignments of a pinned topic may be a client's, so they stay as they are.
func (img *Image) abandonGoneTargets(r *rules, p *partition, factor int) bool {
	if p.adding == 0 || p.removing&^p.adding != 0 || len(p.target()) > factor || img.pinned(p.topic) {
		return false
	}
	var gone ReplicaSet
	for i, id := range p.replicas {
		if b := img.broker(id); (p.adding &^ p.removing).has(i) && (b.Gone || b.directoryGone(p.dirs[i])) {
			gone |= 1 << i
		}
	}
	if gone == 0 {
		return false
	}
	img.reassign(p, p.brokers(p.all()&^p.removing&^gone))
	img.completeReassignment(r, p)
	return true
}

// secureInternalTopics raises min.insync.replicas of the internal topics that have three replicas now, unless the topic or
// the cluster has a value already. A topic gets a setting only where its default cannot give it the value.
func (img *Image) secureInternalTopics(env Env) []Record {
	src := img.sources(env.Static)
	alter := AlterConfigs{}
	var rising []*topic
	for _, name := range img.growingTopics() {
		t := img.topicByName(name)
		if t == nil || setsMinISR(t.configs, img.clusterConfigs) {
			continue
		}
		whole, replicas := true, settings.MaxReplicas
		for p := range t.all {
			replicas = min(replicas, len(p.replicas))
			whole = whole && len(p.replicas) >= replicasForTwo && p.adding|p.removing == 0 && p.isr.size() >= 2
		}
		own := internalTopicKeys[name].minISRSetting(replicas, src)
		if !img.hasTopicDefaults() {
			own = img.withOwnMinISR(own)
		}
		switch {
		case !whole:
		case len(own) > 0:
			alter.Changes = append(alter.Changes, wire.AlterConfigs{
				Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: name},
				Changes:  []wire.ConfigChange{{Name: own[0].Key, Value: &own[0].Value}},
			})
		case t.defaults.MinISR != MinISRTwo: // the topic has grown before the upgrade was finished
			rising = append(rising, t)
		}
	}
	return append(alter.Decide(img, env).Records, minISRRaised(rising)...)
}
