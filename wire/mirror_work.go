package wire

import "time"

// AskMirrorProgress asks a broker for its part in a mirror. The answer is a MirrorProgress.
type AskMirrorProgress struct{ Mirror uint64 }

// MirrorProgress is the part of one broker in a mirror.
type MirrorProgress struct {
	Partitions []PulledPartition // those that the broker leads

	// Only the controller's broker sets these fields; see MirrorStatus.
	Problems      []string
	Waiting       string
	OffsetsCopied time.Time
	Hindered      bool
	Uncopied      []string
}

// PulledPartition is what the leader of a mirrored partition reports.
type PulledPartition struct {
	TopicPartition
	MirroredPartition
	LeaderEpoch LeaderEpoch
	LastStable  Offset
	// Compared is the source's leader epoch in which the log was last found to agree with the source, or NoEpoch.
	Compared LeaderEpoch
}

// CopyOffsets gives the coordinator of a group the offsets that the group has at the source of a mirror. The answer is
// a MirroredGroup.
type CopyOffsets struct {
	Group   GroupID
	Offsets []OffsetCommit
	ReadAt  time.Time // when the mirror began to read the offsets; a late request does not replace newer ones
	Since   time.Time // when the mirror began to follow the topics; only later commits in this cluster are kept
	Compare bool      // nothing is written
	Missing bool      // partitions without an offset get one, but no offset grows
	Renew   time.Time // copies from before this time are written again, even if they are equal
}

// Of implements GroupRequest.
func (q *CopyOffsets) Of() GroupID { return q.Group }

// Failure implements GroupReply. A CopyOffsets does not fail as a whole.
func (*MirroredGroup) Failure() error { return nil }
