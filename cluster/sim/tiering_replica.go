package sim

import (
	"iter"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// tier returns the head in the broker's image, or false if the partition is not tiered.
func (r *replicaActor) tier() (tier.Head, bool) {
	return r.process.image.Tier(r.w.topicPartition(r.partition))
}

// yieldsToTier reports whether an elected replica must not lead yet. It replaces a log that does not continue the tier.
func (r *replicaActor) yieldsToTier() bool {
	head, tiered := r.tier()
	if !tiered || head.Doubted {
		return tiered
	}
	unclean := r.process.image.UncleanEpoch(r.w.topic, int32(r.partition))
	if r.w.mutant == OnlyOffsetsCompared {
		unclean = 0
	}
	if head.ContinuedBy(&r.log.cache, unclean) || r.w.mutant == UncleanLeaderWins {
		r.w.tiers.truths[r.partition].checkLeader(r, &head)
		return false
	}
	r.w.tiers.stats.Yields++
	r.failParked()
	r.leader, r.follower, r.imageChanged, r.watermark = nil, nil, true, min(r.watermark, head.End)
	r.truncate(&replica.Truncation{To: head.End, Reset: true, Below: wire.NoOffset})
	return true
}

// followTier removes the leader's records that the head has deleted, or that local retention can remove.
func (r *replicaActor) followTier() {
	if head, tiered := r.tier(); tiered {
		r.removeBelow(max(head.Start, r.expiredBelow(min(head.End, r.watermark), r.w.tiers.profile.Config.Local)))
	}
}

func (r *replicaActor) removeBelow(offset wire.Offset) {
	if offset > r.log.cache.start {
		r.note("local start %d", offset)
		r.log.cache.advanceStart(offset)
		r.perform(r.leader.StartMoved(offset))
	}
}

// prepareReset reports whether a message is a Reset in a tiered partition. If so, it sends it later, with the producers.
func (r *replicaActor) prepareReset(d replica.Directed) bool {
	m, ok := d.Message.(*wire.Truncate)
	if _, tiered := r.tier(); !ok || !m.Reset || !tiered || r.w.mutant == ResetWithoutProducers {
		return false
	}
	reset, leader := *m, r.leader
	reset.Producers = encodeProducers(r.log.cache.producersAt(m.To).Snapshot())
	r.w.At(r.w.syncTime(), &r.process.Process, func() {
		if r.leader == leader {
			r.w.tiers.stats.Resets++
			r.process.send(d.To, &reset, nil)
		}
	})
	return true
}

func (r *replicaActor) logStart() wire.Offset {
	head, _ := r.tier()
	return min(head.LogStart(r.log.cache.start), r.watermark)
}

func (r *replicaActor) lastStable() wire.Offset {
	return replica.LastStable(r.logStart(), r.watermark, r.producers.Unstable(r.watermark))
}

// segments yields the segments that end at or below an offset. Each broker ends its segments at other offsets.
func (r *replicaActor) segments(below wire.Offset) iter.Seq[tier.Entry] {
	return func(yield func(tier.Entry) bool) {
		c, size, shift := &r.log.cache, r.w.tiers.profile.Segment, 3*wire.Offset(r.machine().id)
		var s tier.Entry
		for _, b := range c.batches[:c.index(below)] {
			s.To, s.Bytes, s.Newest = b.next(), s.Bytes+int64(b.count)*recordBytes, max(s.Newest, b.time)
			if s.To == c.end || (b.base+shift)/size != (s.To+shift)/size {
				if !yield(s) {
					return
				}
				s = tier.Entry{}
			}
		}
	}
}

// sealedBelow returns the end of the segments below an offset that no longer grow.
func (r *replicaActor) sealedBelow(offset wire.Offset) wire.Offset {
	end := min(r.log.cache.start, offset)
	for s := range r.segments(min(offset, r.log.cache.end-1)) {
		end = s.To
	}
	return end
}

// expiredBelow returns the end of the segments below an offset that exceed a limit, or 0.
func (r *replicaActor) expiredBelow(offset wire.Offset, limit tier.Limit) (end wire.Offset) {
	size := sizeOf(r.log.cache.batches)
	for s := range r.segments(offset) {
		if !limit.Expires(s, size, r.w.tiers.now()) {
			break
		}
		end, size = s.To, size-s.Bytes
	}
	return end
}

// due returns the end of the records that have to be uploaded.
func (r *replicaActor) due(tierEnd, stable wire.Offset) wire.Offset {
	config := &r.w.tiers.profile.Config
	return config.Due(tier.Backlog{
		Stable: stable, Bytes: sizeOf(between(r.log.cache.batches, tierEnd, stable)), Sealed: r.sealedBelow(stable),
		Expired: r.expiredBelow(stable, config.Local), Lagged: r.expiredBelow(stable, config.Lag),
	})
}

func sizeOf(batches []batch) int64 {
	if len(batches) == 0 {
		return 0
	}
	return int64(batches[len(batches)-1].next()-batches[0].base) * recordBytes
}

// epochBefore returns the leader epoch of the record before an offset, or NoEpoch.
func (c *content) epochBefore(offset wire.Offset) wire.LeaderEpoch {
	if offset <= c.start || offset > c.end {
		return wire.NoEpoch
	}
	return c.batches[c.index(offset-1)].epoch
}

func (p *process) tierLeader(partition int, epoch wire.LeaderEpoch) metadata.TierLeader {
	return metadata.TierLeader{TopicPartition: p.machine.w.topicPartition(partition), Broker: p.machine.id, LeaderEpoch: epoch}
}

// commandTier sends a command about a tier, which may be delayed. It calls accepted if the controller answers without an error.
func (p *process) commandTier(c metadata.Command, accepted func()) {
	w, delay := p.machine.w, time.Duration(0)
	if w.FaultOccurs(w.profile.HoldProposals, 15) {
		delay = w.Between(0, 6*time.Second)
	}
	w.At(delay, nil, func() {
		p.command(w.tiers.mutateCommand(c), func(refusal any) {
			if refusal != nil {
				w.tiers.stats.Refusals++
				return
			}
			accepted()
		})
	})
}
