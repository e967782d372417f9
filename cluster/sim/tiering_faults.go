package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects one of the faults that only worlds with tiered storage have.
func (t *tiers) fault() {
	p, w := &t.profile, t.w
	w.InjectOne(
		play.If(p.BucketOutage, func() { t.bucket.downUntil = w.Now() + w.Between(0, 4*time.Second) }),
		play.If(p.Trim, t.trim),
		play.If(p.Switch, t.switchTiering),
		play.If(p.Recover && t.stats.Recoveries == 0 && w.Now() > p.Faults/2, t.recoverCluster),
	)
}

// trim deletes the records below a random offset.
func (t *tiers) trim() {
	w, truth := t.w, t.truths[t.w.Random.IntN(len(t.truths))]
	r := w.anyLeader(truth.partition)
	if r == nil {
		return
	}
	head, _ := r.tier()
	before := r.logStart() + wire.Offset(w.Random.Int64N(int64(r.watermark-r.logStart())+1))
	if w.Chance(20) {
		before = min(head.End, r.watermark)
	}
	truth.expendable = max(truth.expendable, before)
	t.deleteRecords(r, before)
}

// repeatDeletions is the operator who deletes the records again that a recovery has revived without their objects.
func (j *job) repeatDeletions() error {
	for _, truth := range j.truths {
		if r := j.w.anyLeader(truth.partition); r != nil && truth.revived {
			j.deleteRecords(r, min(truth.expendable, r.watermark))
		}
	}
	return nil
}

// deleteRecords handles a DeleteRecords request.
func (t *tiers) deleteRecords(r *replicaActor, before wire.Offset) {
	head, tiered := r.tier()
	if !tiered {
		r.deleteRecords(before)
		return
	}
	answer := func() { t.truths[r.partition].checkTrimmed(head.ID, before) }
	r.process.commandTier(metadata.TrimTier{
		TierLeader: r.process.tierLeader(r.partition, r.epoch), Before: before, LastEpoch: r.log.cache.epochBefore(before),
	}, answer)
	if t.w.mutant == TrimAnswersEarly {
		answer()
	}
}

// switchTiering turns tiering on, or off for a while.
func (t *tiers) switchTiering() {
	set := func(on bool) {
		value := strconv.FormatBool(on)
		t.w.note(nil, "remote.storage.enable becomes %s", value)
		t.w.controller.decide(metadata.AlterConfigs{Changes: []wire.AlterConfigs{{
			Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"},
			Changes:  []wire.ConfigChange{{Name: "remote.storage.enable", Op: wire.OpSet, Value: &value}},
		}}}, func(any) {})
	}
	if set(t.w.Chance(50)); t.w.Chance(70) {
		t.w.At(t.w.Between(0, 300*time.Millisecond), nil, func() { set(true) })
	}
}

func (t *tiers) deleteTopic() {
	t.stats.DeletedTopics++
	t.topicDeleted = true
	for _, p := range t.w.producers {
		p.current = nil
	}
	for _, truth := range t.w.truths {
		truth.lossy = true
	}
	t.w.controller.decide(metadata.DeleteTopics{Topics: []wire.TopicRef{{Name: "orders"}}}, func(any) {})
}

// recoverCluster stops all brokers, and continues with an older metadata log, as "troupe cluster recover" can. That log
// has the present replicas and IDs of the tiers: no rule finds a replica or a tier that the metadata has never known.
func (t *tiers) recoverCluster() {
	w, c := t.w, t.w.controller
	c.failOver(w.Between(100*time.Millisecond, 2*time.Second))
	for _, m := range w.machines {
		m.stop("is stopped for a recovery")
		w.scheduleRestart(m)
	}
	for lost := w.Random.IntN(20); lost > 0 && t.samePlaces(c.images[len(c.images)-2], c.committed()); lost-- {
		c.images = c.images[:len(c.images)-1]
	}
	c.speculative = c.committed()
	c.decideAtOnce(metadata.Recover{RaftID: w.machines[0].registration().RaftID})
	t.stats.Recoveries++
	for _, truth := range w.truths {
		truth.lossy = true
	}
	t.committed(c.committed())
}

func (t *tiers) samePlaces(a, b *metadata.Image) bool {
	for i := range t.truths {
		tp := t.w.topicPartition(i)
		headA, _ := a.Tier(tp)
		headB, _ := b.Tier(tp)
		stateA, _ := a.Partition(tp.Topic, tp.Partition)
		stateB, _ := b.Partition(tp.Topic, tp.Partition)
		if headA.ID == 0 || headA.ID != headB.ID || !slices.Equal(stateA.Replicas, stateB.Replicas) {
			return false
		}
	}
	return true
}
