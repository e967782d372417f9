package actors

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// rackLosses collects the partitions that the loss of each rack would interrupt. The brokers without a rack count as one
// rack.
type rackLosses struct {
	rackOf map[wire.BrokerID]string
	losses map[string]*rackLoss // for each rack of the cluster
}

// rackLoss has the number of partitions that depend on one rack, and the first of them.
type rackLoss struct {
	partitions int
	topic      string
	partition  int32
}

func newRackLosses(brokers []wire.Broker) *rackLosses {
	r := &rackLosses{rackOf: make(map[wire.BrokerID]string), losses: make(map[string]*rackLoss)}
	for _, b := range brokers {
		r.rackOf[b.ID], r.losses[b.Rack] = b.Rack, &rackLoss{}
	}
	return r
}

// addPartition counts a partition for each rack without which it has fewer than the needed replicas in sync.
func (r *rackLosses) addPartition(topic string, number int32, p *wire.Partition, needed int) {
	if len(r.losses) < 2 {
		return
	}
	needed = min(needed, len(p.Replicas))
	for rack, loss := range r.losses {
		inRack := 0
		for _, id := range p.ISR {
			if r.rackOf[id] == rack && !slices.Contains(p.Offline, id) {
				inRack++
			}
		}
		if inRack == 0 || p.InSync()-inRack >= needed {
			continue
		}
		if loss.partitions++; loss.partitions == 1 {
			loss.topic, loss.partition = topic, number
		}
	}
}

// checkRacks sets MayLoseRack, and warns of each rack that the metadata log or a partition depends on.
func (h *health) checkRacks(r *rackLosses, q *wire.Quorum) {
	if len(r.losses) < 2 {
		return
	}
	answering, inRack := 0, make(map[string]int)
	for _, v := range q.Voters {
		if v.Answers() && !slices.Contains(h.unreachable, v.Broker) {
			answering++
			inRack[r.rackOf[v.Broker]]++
		}
	}
	advice := "the controller spreads the voters by itself once the brokers of all racks run"
	if len(r.losses) == 2 {
		advice = "run brokers in a third rack"
	}
	h.MayLoseRack = h.Offline == 0 && answering > len(q.Voters)/2
	for _, rack := range slices.Sorted(maps.Keys(r.losses)) {
		name := "rack " + rack
		if rack == "" {
			name = "the brokers without a rack"
		}
		if left := answering - inRack[rack]; inRack[rack] > 0 && left <= len(q.Voters)/2 {
			h.MayLoseRack = false
			h.warn("the loss of %s would stop the metadata log, because only %d of %d voters would be left: %s", name, left, len(q.Voters), advice)
		}
		if loss := r.losses[rack]; loss.partitions > 0 {
			h.MayLoseRack = false
			h.warn("the loss of %s would interrupt %d %s, such as %s/%d: "+
				"they need more replicas in sync in other racks; see troupe topic reassign --help",
				name, loss.partitions, nounFor(loss.partitions, "partition", "partitions"), loss.topic, loss.partition)
		}
	}
}
