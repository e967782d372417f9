package metadata

import (
	"iter"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// BalanceLeaders gives leaderships back to the preferred leaders, a limited number at a time. The controller sends this
// command regularly. It changes nothing if the controller has auto.leader.rebalance.enable=false. The reply is the number of
// leaderships moved.
type BalanceLeaders struct {
	// To lists the brokers that have been available for a while. Only these brokers get leaderships: a broker that fails often would
	// soon lose its leaderships again.
	To    []wire.BrokerID
	Limit int32 // largest number of leaderships to move; 0 means BalanceBatch
}

// BalanceBatch is the default of BalanceLeaders.Limit. Each move costs the clients of the partition a retry.
const BalanceBatch = 500

// Decide implements Command.
func (c BalanceLeaders) Decide(img *Image, env Env) Decision {
	if enabled, valid := settings.ParseBool(env.Static[settings.KeyAutoRebalance]); valid && !enabled {
		return Decision{Reply: 0}
	}
	limit := int(c.Limit)
	if limit <= 0 || limit > settings.MaxPartitionsPerRequest {
		limit = BalanceBatch
	}
	to := make(map[wire.BrokerID]bool, len(c.To))
	for _, id := range c.To {
		to[id] = img.usable(id) && !img.broker(id).Draining && !img.hasStaleName(id)
	}
	var changes []PartitionChange
	for t, p := range img.ledByOthers() {
		if !to[p.replicas[0]] || img.slow(&p).has(0) {
			continue
		}
		if r := img.rulesOf(t, env, img.availability); r.electPreferred(&p) {
			changes = append(changes, p.change())
		}
		if len(changes) == limit {
			break
		}
	}
	return Decision{Records: partitionsChanged(changes), Reply: len(changes)}
}

// ledByOthers yields the partitions whose leader is not the preferred one. To be fast, it reads only the leader field of the other
// partitions.
func (img *Image) ledByOthers() iter.Seq2[*topic, partition] {
	return func(yield func(*topic, partition) bool) {
		for t := range img.topics.all() {
			for i, c := range t.chunks {
				for j := range c.states {
					if c.states[j].leader > 0 && !yield(t, c.partition(t, int32(i*chunkPartitions+j))) {
						return
					}
				}
			}
		}
	}
}
