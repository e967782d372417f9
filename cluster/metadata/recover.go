package metadata

import (
	"math"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// Recover continues the cluster with one voter, after the majority of voters was lost permanently. Without a majority
// there is no controller that could decide this command. So `troupe cluster recover` calls Decide itself, with the image of the
// remaining voter's metadata log. It then replaces this log with a snapshot of the result. The reply is an error or nil.
type Recover struct {
	RaftID uint64 // raft id of the remaining voter
}

// A recovery skips this many epochs and ids, since the lost voters may have used some that the remaining log does not
// show.
const (
	recoveredEpochs      = wire.RecoveredEpochs // leader epochs
	recoveredProducerIDs = 1_000_000_000        // producer ids
)

// Decide implements Command.
func (c Recover) Decide(img *Image, _ Env) Decision {
	switch {
	case img.clusterID == "":
		return refused(wire.Errorf(wire.InvalidRequest, "the metadata log belongs to no cluster yet: use the directory of another broker"))
	case img.recoveryEpoch >= 1<<(64-epochIndexBits)-1:
		return refused(wire.Errorf(wire.InvalidRequest, "the cluster was recovered %d times, which is the limit", img.recoveryEpoch))
	}
	return Decision{Records: []Record{&ClusterRecovered{RecoveryEpoch: img.recoveryEpoch + 1, RaftID: c.RaftID}}}
}

func (r *ClusterRecovered) apply(d *draft) error {
	if d.clusterID == "" || r.RecoveryEpoch != d.recoveryEpoch+1 {
		return mismatch("the record begins recovery epoch %d, but the cluster is in recovery epoch %d", r.RecoveryEpoch, d.recoveryEpoch)
	}
	d.recoveryEpoch = r.RecoveryEpoch
	d.nextProducerID += recoveredProducerIDs
	d.reports = sorted[report]{}
	d.doubtTiers()
	d.claim = StoreClaim{Twin: d.claim.Twin}                                 // a lost controller may have disputed the token
	d.mirrors = d.changedMirrors(func(m *mirror.Mirror) { m.Paused = true }) // the lost entries may have promoted their topics
	for _, old := range d.brokers {
		b := *old
		b.Fenced, b.ShuttingDown = true, false
		if b.RaftID != r.RaftID {
			b.RaftID = 0
		}
		d.setBroker(&b)
	}
	var changed []*topic
	for t := range d.topics.all() {
		numbers := make([]int32, t.partitions)
		for i := range numbers {
			numbers[i] = int32(i)
		}
		overflow := false
		t = t.withStates(numbers, func(_ int, st *state) {
			overflow = overflow || st.leaderEpoch > math.MaxInt32-recoveredEpochs
			st.leaderEpoch += recoveredEpochs
			st.partitionEpoch++
			st.leader, st.isr, st.elr, st.lastKnownELR, st.unclean, st.awaiting = noLeader, 0, 0, 0, false, true
		})
		if overflow {
			return mismatch("topic %s has no leader epochs left", t.name)
		}
		changed = append(changed, t)
	}
	d.topics = d.topics.replaced(changed, func(a, b *topic) int { return int(a.number) - int(b.number) })
	for _, t := range changed {
		d.updateLists(t)
	}
	return nil
}

// AsNewCluster returns the image with another cluster id, and without any address of a broker. It is for a copy of a
// cluster, whose brokers and clients must never contact the original. No record has this change: the result becomes
// the snapshot of a new metadata log.
func (img *Image) AsNewCluster(clusterID string) *Image {
	d := &draft{Image: *img}
	d.clusterID, d.claim = clusterID, StoreClaim{}
	d.tiers = tiers{} // their objects belong to the original
	for _, old := range img.brokers {
		b := *old
		b.Host, b.Port, b.ClusterAddress, b.Endpoints = "", 0, "", nil
		d.setBroker(&b)
	}
	return &d.Image
}
