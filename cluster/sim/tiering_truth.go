package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// tierTruth checks the tier of one partition:
//
//   - the objects of the head exist, and have the committed batches and their epochs, without gap or overlap
//   - every committed record is in the tier, or on every replica that can be elected (truth.checkCandidate)
//   - an offset in the tier never gets another record, and the start and the end of the head never fall
//   - only retention, DeleteRecords and the end of tiering make records disappear
//   - a consumer gets the same records and aborts from either tier, or a retriable error (tiering_readers.go)
//   - a leader has the producers of the whole history, wherever its log began
//   - no object that the head or a backup needs is deleted; in the end, no other object remains
//
// After an unclean election or a recovery, the comparisons with the committed batches end. The other checks go on.
type tierTruth struct {
	*tiers
	partition int

	head       tier.Head   // newest committed head that is not doubted
	objects    []tier.Name // of that head
	batches    []batch     // of that head
	doubted    bool
	revived    bool // a recovery has brought back deleted records whose objects are gone
	gapped     bool // a leader of this tier has lacked the records after the tier end
	changedAt  time.Duration
	expendable wire.Offset // records below it may be gone
}

// committed checks a new entry of the metadata log.
func (t *tiers) committed(img *metadata.Image) {
	for _, truth := range t.truths {
		if log := t.w.truths[truth.partition]; log.lossy { // an unclean leader may have such a disk
			truth.expendable = max(truth.expendable, log.lostStart)
		}
		head, tiered := img.Tier(t.w.topicPartition(truth.partition))
		if !head.Doubted && (head != truth.head || truth.doubted) {
			t.w.note(nil, "controller: p%d has the head %+v", truth.partition, head)
			truth.checkHead(head, tiered)
		}
		truth.doubted = head.Doubted
	}
}

func (t *tierTruth) checkHead(head tier.Head, tiered bool) {
	w, log, old := t.w, t.w.truths[t.partition], t.head
	falls := head.Start < old.Start || head.End < old.End
	if t.doubted { // a recovery can lose deletions
		falls = max(head.End, t.expendable) < old.End
	}
	switch {
	case !tiered:
		t.expendable, t.gapped = max(t.expendable, old.End), false
	case falls:
		w.Violate("p%d: the head falls from %+v to %+v", t.partition, old, head)
	case head.Start > t.expendable:
		w.Violate("p%d: the log starts at %d, but only records below %d may be gone", t.partition, head.Start, t.expendable)
	}
	t.head, t.changedAt, log.start = head, w.Now(), max(log.start, head.End)
	before := t.batches
	err := t.readHead(head)
	if t.revived = errors.Is(err, errNotFound) && (t.doubted || t.revived); t.revived {
		err = t.readHead(head.Trim(t.expendable, wire.NoEpoch))
	}
	if err != nil {
		w.Violate("p%d: with the head %+v: %v", t.partition, head, err)
	}
	t.checkSame(before, "the previous head")
	if !log.lossy {
		if t.checkSame(log.committed, "the committed log"); head.End > log.end() {
			w.Violate("p%d: the tier ends at %d, but only records below %d are committed", t.partition, head.End, log.end())
		}
	}
	if r := log.leaders[w.controller.partition(t.partition).LeaderEpoch]; r != nil && r.leader != nil {
		t.checkContinued(r)
	}
}

// readHead collects the objects and batches of a head.
func (t *tierTruth) readHead(h tier.Head) error {
	f := t.bucket.folder(t.partition)
	t.objects, t.batches = append(t.objects[:0], h.Manifest), make([]batch, 0, len(t.batches)+32)
	m, err := f.manifest(h.Manifest)
	if err != nil {
		return err
	}
	collect := func(e tier.Entry) bool {
		t.objects = append(t.objects, e.Object)
		return true
	}
	next := h.Start
	for e, err := range m.Chunks(h.Start, h.End, f.pages, collect) {
		if err != nil {
			return err
		}
		from := max(e.From, h.Start)
		if from < next || from > max(next, t.expendable) {
			return fmt.Errorf("a chunk begins at %d, want %d", from, next)
		}
		c, err := f.chunk(e, from, h.End)
		if err != nil {
			return err
		}
		for _, b := range c.batches {
			if epoch := m.EpochAt(max(b.base, from)); epoch != b.epoch && !t.mixed() {
				return fmt.Errorf("the manifest has epoch %d for %+v", epoch, b)
			}
		}
		t.batches, next = append(t.batches, c.batches...), e.To
	}
	if max(next, t.expendable) < h.End {
		return fmt.Errorf("the records from %d on are lost", next)
	}
	return nil
}

// checkSame checks that some batches equal those of the tier, wherever both have an offset.
func (t *tierTruth) checkSame(batches []batch, owner string) {
	own := t.batches
	for _, b := range between(batches, t.head.Start, t.head.End) {
		for len(own) > 0 && own[0].next() <= b.base {
			own = own[1:]
		}
		if len(own) > 0 && max(own[0].base, b.base) < min(b.next(), t.head.End) && own[0] != b {
			t.w.Violate("p%d: the tier has %+v, but %s has %+v", t.partition, own[0], owner, b)
		}
	}
}

// mixed reports whether the tier may join the logs of two unclean leaders. No rule can compare them across a gap.
func (t *tierTruth) mixed() bool { return t.gapped && t.w.truths[t.partition].lossy }

func (t *tierTruth) checkContinued(leader *replicaActor) {
	c := &leader.log.cache
	if !t.mixed() {
		t.checkSame(between(c.batches, c.start, t.head.End), "the leader")
	}
	if c.end < t.head.End {
		t.w.Violate("p%d: the leader's log ends at %d, below the tier end %d", t.partition, c.end, t.head.End)
	}
}

// checkLeader checks a replica that begins to lead with a head.
func (t *tierTruth) checkLeader(r *replicaActor, head *tier.Head) {
	if *head == t.head {
		t.checkContinued(r)
	}
	log, c := t.w.truths[t.partition], &r.log.cache
	t.gapped = t.gapped || head.ID != 0 && c.start > head.End
	if log.lossy || t.profile.Switch { // without tiering, a Reset has no producers
		return
	}
	whole := content{batches: log.committed}
	if want := whole.producersAt(c.start).Snapshot(); !slices.Equal(c.producers, want) {
		t.w.Violate("p%d: the %d entries for producers of broker %d at offset %d differ from the %d of the whole log",
			t.partition, len(c.producers), r.machine().id, c.start, len(want))
	}
}

// allowExpiry notes which records exceed the retention, by the tier and the log of a leader.
func (t *tierTruth) allowExpiry(r *replicaActor) {
	limit, c := t.profile.Config.Total, &r.log.cache
	if limit.Bytes >= 0 {
		t.expendable = max(t.expendable, max(c.end, t.head.End)-wire.Offset(limit.Bytes/recordBytes))
	}
	for _, batches := range [][]batch{t.batches, c.batches} {
		for _, b := range batches[indexOf(batches, t.expendable):] {
			if limit.Age < 0 || b.base > t.expendable || b.time >= (t.w.Now()-limit.Age).Milliseconds() {
				break
			}
			t.expendable = b.next()
		}
	}
}

// checkTrimmed checks the answer to a DeleteRecords request: no later leader may have the records.
func (t *tierTruth) checkTrimmed(id tier.ID, before wire.Offset) {
	if t.stats.Trims++; id != 0 && t.head.ID == id && t.head.Start < before {
		t.w.Violate("p%d: the deletion below %d is acknowledged, but the tier starts at %d", t.partition, before, t.head.Start)
	}
}

func (t *tiers) needed(key objectKey) bool {
	return slices.Contains(t.truths[key.partition].objects, key.Name) || t.kept(key)
}

func (t *tiers) checkDeletion(key objectKey) {
	if t.needed(key) {
		t.w.Violate("%+v is deleted, although the head or a backup needs it", key)
	}
}

// unfinished returns the work that remains after the faults, or "".
func (t *tiers) unfinished() string {
	img := t.w.controller.committed()
	for _, key := range t.bucket.keys {
		if !t.needed(key) {
			return fmt.Sprintf("the orphan %+v remains", key)
		}
	}
	for _, m := range t.w.machines {
		if m.process == nil || m.process.image != img {
			return fmt.Sprintf("broker %d lacks the newest image", m.id)
		}
	}
	if img.HasDroppedTiers() {
		return "a dropped tier remains in the image"
	}
	for i, truth := range t.truths {
		if _, tiered := img.Tier(t.w.topicPartition(i)); !tiered {
			continue
		}
		r, end := t.w.anyLeader(i), truth.head.End
		if r == nil || truth.revived || r.due(end, r.lastStable()) > end || t.w.Now()-truth.changedAt < time.Second {
			return fmt.Sprintf("p%d: the uploads have not ended: %+v", i, truth.head)
		}
	}
	return ""
}
