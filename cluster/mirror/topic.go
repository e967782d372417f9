package mirror

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Topic is the state of a topic that is or was mirrored. A Topic in an image never changes. The methods accept nil,
// which stands for an ordinary topic.
type Topic struct {
	Mirror     ID
	MirrorName string
	SourceID   wire.TopicID // differs from the local id only if this cluster has had that id before
	State      wire.MirrorState
	Promoted   time.Time   // time of a planned promotion; zero after a forced one
	Partitions []Partition // lacks the partitions that were added after the promotion

	// These times tell the offsets of groups apart (offsets.go). They are zero before metadata version 8.
	TakenOver time.Time // when a reverse mirror made the topic read-only; or zero
	Forced    time.Time // time of a forced promotion; or zero
}

// Partition is the state of a mirrored partition.
type Partition struct {
	// A restart empties the partition at an offset, in a new leader epoch. A new partition begins with one.
	RestartEpoch  wire.LeaderEpoch
	RestartOffset wire.Offset
	Began         time.Time // of the last restart, or when a reverse mirror took the partition over
	Skipped       int64     // offsets that the source has deleted before they were copied

	OwnBelow      wire.LeaderEpoch // batches of lower epochs were not copied by this mirror, which is a reverse one
	CopiedBelow   wire.LeaderEpoch // batches of lower epochs agreed with the source of the mirror before that one
	PromotedEpoch wire.LeaderEpoch // begins at the promotion offset; 0 before the promotion
	CaughtUp      Mark             // noted from time to time, and at a planned promotion
	Inherited     Mark             // of the mirror before a reverse one, as in a drill; or zero
	Stop          Stop
	Unverified    wire.OffsetRange // offsets that the copy has passed, although they could not be compared
	Replaced      Replacement

	// Overdue means that the source may have removed deletions which are not copied, whatever delete.retention.ms is by
	// now. It ends when the partition has caught up.
	Overdue bool
}

// AgreedBelow returns CopiedBelow for a reverse mirror that takes the partition over.
func (p *Partition) AgreedBelow() wire.LeaderEpoch {
	switch {
	case p.Stop.Differs:
		return 0
	case p.OwnBelow > 0 && p.CaughtUp.At.IsZero(): // promoted again, perhaps before a comparison
		return p.CopiedBelow
	}
	return p.PromotedEpoch
}

// LastMark returns the mark that a reverse mirror inherits from the partition, or zero. Any cluster has written the later
// records after the time of this mark.
func (p *Partition) LastMark() Mark {
	switch {
	case p.Overdue || p.Stop.Why != "":
		return Mark{}
	case !p.CaughtUp.At.IsZero():
		return p.CaughtUp
	}
	return Mark{At: p.Inherited.since(p.Began), End: p.Inherited.End}
}

// Mark says that a log which reaches an offset has all that the source had at a time. It is zero during the first copy.
type Mark struct {
	At  time.Time
	End wire.Offset
}

// Stop says why a partition is not copied until an operator acts. It is zero while the partition runs.
type Stop struct {
	Why     string
	Differs bool        // the source may have other records at some offsets of the log
	From    wire.Offset // with Differs: no lower offset differs
	// Unreadable means that a batch could not be copied, which another leader of the source may mend. No other stop ends
	// without a restart, since compaction and retention remove the evidence for it.
	Unreadable bool
}

// ReadOnly reports whether only the mirror may change the topic.
func (t *Topic) ReadOnly() bool { return t != nil && t.State != wire.MirrorPromoted }

// Partition returns the state of a partition. It is zero if the partition was never mirrored.
func (t *Topic) Partition(number int32) Partition {
	if t == nil || int(number) >= len(t.Partitions) {
		return Partition{}
	}
	return t.Partitions[number]
}

// watchTime is how long after a planned promotion the mirror still looks at the source.
const watchTime = 24 * time.Hour

// Watched reports whether the topic had a planned promotion a short time ago. A consumer cannot fence the source, so the
// mirror warns of later records there. It also copies the offsets of the groups that still read there.
func (t *Topic) Watched(now time.Time) bool { return t != nil && now.Sub(t.Promoted) < watchTime }

// Refusal returns the error for a client that wants to change a topic, or nil if the client may do so.
func (t *Topic) Refusal(name string) error {
	if !t.ReadOnly() {
		return nil
	}
	return wire.Errorf(wire.PolicyViolation,
		"topic %s is read-only, because mirror %s copies it from another cluster: use that cluster until \"troupe mirror promote %[2]s\"",
		name, t.MirrorName)
}

// Admit returns the error for a client's batch, or nil. Both this cluster and a source may have handed out the producer
// ids below sharedBelow, so the partition could take a new batch with such an id for a duplicate.
func (t *Topic) Admit(name string, producer, sharedBelow wire.ProducerID) error {
	switch {
	case t == nil:
		return nil
	case t.State == wire.MirrorHolding:
		return wire.Errorf(wire.NotEnoughReplicas, "mirror %s is promoting topic %s: try again", t.MirrorName, name)
	case t.State == wire.MirrorPromoted && 0 <= producer && producer < sharedBelow:
		return wire.Errorf(wire.PolicyViolation,
			"topic %s was mirrored, and producer id %d may belong to a producer of either cluster: restart the producer", name, producer)
	}
	return t.Refusal(name)
}

// NeedsReset reports whether a replica must empty its log at RestartOffset before it leads in an epoch. Followers need no
// rule: the restart counts as an unclean election, so the leader resets their logs.
func (p *Partition) NeedsReset(lastEpoch wire.LeaderEpoch, end wire.Offset, leads wire.LeaderEpoch) bool {
	switch {
	case p.RestartEpoch == 0:
		return false
	case lastEpoch != wire.NoEpoch:
		return lastEpoch < p.RestartEpoch
	}
	// In a later epoch, an empty log can have followed its leader's start.
	return end < p.RestartOffset || end > p.RestartOffset && leads == p.RestartEpoch
}

// EpochToLookUp returns the leader epoch of the log whose end answers a client's question for the end of an epoch. A client
// may bring an epoch of the source. So every epoch before the promotion ends at the promotion offset, and until then
// at the log end. The answer repeats the client's epoch. The result is false if the ordinary rule applies.
func (t *Topic) EpochToLookUp(partition int32, asked, present wire.LeaderEpoch) (wire.LeaderEpoch, bool) {
	switch promoted := t.Partition(partition).PromotedEpoch; {
	case asked >= 0 && t.ReadOnly():
		return present, true
	case asked >= 0 && asked < promoted:
		return promoted - 1, true
	}
	return asked, false
}

const (
	// EpochLead is how far a local leader epoch is set above the source's. Clients ignore metadata with a lower epoch
	// than they have seen.
	EpochLead wire.LeaderEpoch = 1000
	// MaxSourceEpoch is the highest leader epoch of a source that is followed. It leaves room for elections here.
	MaxSourceEpoch wire.LeaderEpoch = 1 << 30
)

// RaisedEpoch returns the leader epoch that a partition should have. It is a new one once half of the lead is gone.
func RaisedEpoch(local, source wire.LeaderEpoch) wire.LeaderEpoch {
	if source = max(source, 0); local-source < EpochLead/2 {
		return source + EpochLead
	}
	return local
}

// Orphans returns the producers whose transactions a leader aborts before it accepts records: those that are open from
// before the promotion offset. No coordinator knows them. The epochs are those for the markers, and fence the producers.
func Orphans(producers []wire.ProducerState, promotionOffset wire.Offset) (orphans []wire.ProducerIdentity) {
	for _, p := range producers {
		if p.CurrentTxnStart != wire.NoOffset && p.CurrentTxnStart < promotionOffset {
			next := max(p.Epoch, p.Epoch+1) // the largest epoch has no successor
			orphans = append(orphans, wire.ProducerIdentity{Producer: p.Producer, Epoch: next})
		}
	}
	return orphans
}
