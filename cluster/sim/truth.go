package sim

import (
	"fmt"
	"sort"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// truth has all records that were ever committed in one partition. Only the checks read it; the simulated brokers do not.
type truth struct {
	w         *World
	number    int // of the partition
	committed []batch
	start     wire.Offset // highest log start offset of any leader; replicas may lack the records below it
	lostStart wire.Offset // highest offset below which a disk has lost the records
	// lossy is true after an unclean election. Committed records may then be lost, so most checks are skipped.
	lossy bool
	// mustRecover is set after an outage if one of the restarted brokers has all committed records. The partition must then get a
	// leader.
	mustRecover bool

	leaders    map[wire.LeaderEpoch]*replicaActor
	offsets    map[batchID]wire.Offset // by batch: offset at which it was committed
	acked      map[batchID]wire.Offset // by batch: offset in the acknowledgement
	candidates []*machine              // members of the ISR and the ELR, which can be elected

	newestEpoch    wire.LeaderEpoch // newest epoch with a leader
	elections      []election
	reachable      *replicaActor // the leader, while it can reach all replicas that could replace it; otherwise nil
	reachableSince time.Duration
	nextReachCheck time.Duration
}

// batchID identifies a batch of a producer. A batch keeps its id when the producer sends it again.
type batchID struct {
	producer wire.ProducerID
	sequence wire.Sequence
}

func newTruth(w *World) *truth {
	t := &truth{
		w: w, number: len(w.truths), leaders: make(map[wire.LeaderEpoch]*replicaActor),
		offsets: make(map[batchID]wire.Offset), acked: make(map[batchID]wire.Offset),
	}
	t.updateCandidates(w.controller.committed())
	return t
}

// end returns the offset after the last committed batch.
func (t *truth) end() wire.Offset {
	if len(t.committed) == 0 {
		return 0
	}
	return t.committed[len(t.committed)-1].next()
}

// addLeader checks that no replica has led in this epoch before.
func (t *truth) addLeader(r *replicaActor) {
	if before := t.leaders[r.epoch]; before != nil {
		t.w.Violate("p%d: broker %d leads in epoch %d, in which broker %d has led", t.number, r.machine().id, r.epoch, before.machine().id)
	}
	t.leaders[r.epoch] = r
	t.newestEpoch = max(t.newestEpoch, r.epoch)
	t.elections = append(t.elections, election{r.epoch, r.machine(), t.w.Now()})
}

// commit adds the batches below a leader's high watermark to the committed ones.
func (t *truth) commit(r *replicaActor) {
	c := &r.log.cache
	if t.lossy {
		return
	}
	for _, b := range c.batches[c.index(t.end()):] {
		if b.next() > r.watermark {
			break
		}
		if b.base != t.end() {
			t.w.Violate("p%d: broker %d commits %+v after offset %d", t.number, r.machine().id, b, t.end())
			return
		}
		id := batchID{b.producer, b.sequence}
		if first, twice := t.offsets[id]; twice && first >= t.start && b.producer >= 0 {
			t.w.Violate("p%d: %+v was committed before, at offset %d", t.number, b, first)
			return
		}
		t.offsets[id] = b.base
		t.committed = append(t.committed, b)
		t.w.stats.Commits++
	}
}

// acknowledged checks that a batch is committed at the offset in its acknowledgement.
func (t *truth) acknowledged(id batchID, at wire.Offset) {
	t.w.stats.Acknowledged++
	if t.lossy {
		return
	}
	if offset, ok := t.offsets[id]; !ok || offset != at && !t.wasCommittedAt(id, at) {
		t.w.Violate("p%d: %+v was acknowledged at offset %d; committed = %v, at offset %d", t.number, id, at, ok, offset)
	}
	t.acked[id] = at
}

// wasCommittedAt reports whether a batch was once committed at the given offset. A batch can be committed twice: if
// its records were deleted, a new leader does not know the producer, and accepts the batch again. Meanwhile, the
// previous leader may still acknowledge the offset of the first copy.
func (t *truth) wasCommittedAt(id batchID, at wire.Offset) bool {
	i := sort.Search(len(t.committed), func(i int) bool { return t.committed[i].base >= at })
	return i < len(t.committed) && t.committed[i].base == at && batchID{t.committed[i].producer, t.committed[i].sequence} == id
}

// checkEntry checks the partition after an entry of the metadata log was committed.
func (t *truth) checkEntry(before, img *metadata.Image) {
	was, _ := before.Partition(t.w.topic, int32(t.number))
	is, exists := img.Partition(t.w.topic, int32(t.number))
	if !exists || is.PartitionEpoch == was.PartitionEpoch {
		return
	}
	t.w.note(nil, "controller: %s", describePartition(t.number, &is))
	if is.LeaderEpoch != was.LeaderEpoch && is.Leader != wire.NoBroker {
		t.w.stats.Elections++
		if img.Unclean(t.w.topic, int32(t.number)) {
			t.w.stats.Unclean++
			if !t.w.profile.Unclean && !t.lossy {
				t.w.Violate("p%d: unclean election: %s", t.number, describePartition(t.number, &is))
			}
			t.lossy = true
		}
	}
	if is.LeaderEpoch == was.LeaderEpoch {
		switch {
		case len(is.ISR) > len(was.ISR):
			t.w.stats.Expansions++
		case len(is.ISR) < len(was.ISR):
			t.w.stats.Shrinks++
		}
	}
	for _, b := range is.ISR {
		if r, _ := img.Registration(b); r.Fenced {
			t.w.Violate("p%d: broker %d is in the ISR although it is fenced", t.number, b)
		}
		if contains(is.ELR, b) {
			t.w.Violate("p%d: broker %d is in both the ISR and the ELR", t.number, b)
		}
	}
	if is.Leader != wire.NoBroker && !contains(is.ISR, is.Leader) {
		t.w.Violate("p%d: leader %d is not in the ISR %v", t.number, is.Leader, is.ISR)
	}
	t.updateCandidates(img)
}

func (t *truth) updateCandidates(img *metadata.Image) {
	state, _ := img.Partition(t.w.topic, int32(t.number))
	t.candidates = t.candidates[:0]
	for _, m := range t.w.machines {
		if contains(state.ISR, m.id) || contains(state.ELR, m.id) {
			t.candidates = append(t.candidates, m)
		}
	}
}

// matches reports whether a log has exactly the committed batches from its start up to an offset.
func (t *truth) matches(c *content, upTo wire.Offset) bool {
	from := max(c.verified, c.start)
	if from >= upTo {
		return true
	}
	i, j := c.index(from), indexOf(t.committed, from)
	for from < upTo {
		if i >= len(c.batches) || j >= len(t.committed) || c.batches[i] != t.committed[j] {
			return false
		}
		from = c.batches[i].next()
		i, j = i+1, j+1
	}
	c.verified = from
	return true
}

// checkInvariants runs after every event.
func (w *World) checkInvariants() {
	for _, t := range w.truths {
		if t.lossy {
			continue
		}
		for _, m := range w.machines {
			if m.process != nil {
				t.checkCommitted(m)
				t.checkStaleLeader(m.process.replicas[t.number])
			}
		}
		t.checkReachableLeader()
		for _, m := range t.candidates {
			t.checkCandidate(m)
		}
	}
}

// checkCommitted checks that a running replica has exactly the committed batches below its high watermark. So an offset never
// has two committed values, and consumers read only committed records.
func (t *truth) checkCommitted(m *machine) {
	r := m.process.replicas[t.number]
	if r == nil {
		return
	}
	if r.watermark > t.end() && r.watermark > t.start {
		t.w.Violate("p%d: broker %d has high watermark %d, but only records below %d are committed", t.number, m.id, r.watermark, t.end())
		return
	}
	if c := &r.log.cache; !t.matches(c, r.watermark) {
		t.w.Violate("p%d: broker %d differs from the committed records below its high watermark %d: %s",
			t.number, m.id, r.watermark, t.firstDifference(c))
	}
}

// checkCandidate checks that the election of a replica would lose nothing: the replica has all committed records. With
// durability=fsync, it has them on disk.
func (t *truth) checkCandidate(m *machine) {
	if m.lostData {
		return // the machine lost records: its broker cannot lead before it registers, and the registration reports the loss
	}
	if m.unnoticed && contains(t.w.controller.partition(t.number).ELR, m.id) {
		return // the controller compares this log with another one before an election
	}
	c := &m.disks[t.number].cache
	if !t.w.profile.Replicated {
		c = &m.disks[t.number].durable
	}
	if c.start > t.start || c.end < t.end() || !t.matches(c, t.end()) {
		state := t.w.controller.partition(t.number)
		t.w.Violate("p%d: committed records lost: broker %d can be elected (%s), but does not have all records below %d: %s",
			t.number, m.id, describePartition(t.number, &state), t.end(), t.firstDifference(c))
	}
}

// firstDifference describes where a log first differs from the committed batches.
func (t *truth) firstDifference(c *content) string {
	for i, b := range c.batches {
		j := indexOf(t.committed, b.base)
		if j >= len(t.committed) {
			return fmt.Sprintf("the log has all committed records in [%d, %d)", c.start, c.end)
		}
		if b != t.committed[j] {
			return fmt.Sprintf("the log has %+v, but the committed batch is %+v", c.batches[i], t.committed[j])
		}
	}
	return fmt.Sprintf("the log has only the offsets [%d, %d)", c.start, c.end)
}
