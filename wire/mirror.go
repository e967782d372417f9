package wire

import (
	"fmt"
	"time"
)

// This file has what operators see of mirrors. mirror_work.go has what the brokers tell each other.

// MirrorClientID is the client id with which a mirror fetches. A source of Troupe sends this client the empty batches too,
// since the mirror compares logs and rebuilds the state of producers from them.
const MirrorClientID = "troupe-mirror"

// MirrorConfig says what a mirror follows. It has no secrets.
type MirrorConfig struct {
	Name   string
	Source []string // addresses of the source's brokers, as host:port

	// In these patterns, * stands for any characters. Empty Topics or Groups select all. A topic whose name begins with
	// two underscores needs a pattern that begins with them too.
	Topics, ExcludeTopics []string
	Groups, ExcludeGroups []string

	ACLs, Quotas   bool  // whether these are copied
	BytesPerSecond int64 // limit for each broker of this cluster; 0: none

	// Reverse lets the mirror take over a local topic that has the name and the id of a topic at the source. That is how
	// a cluster follows its former standby.
	Reverse bool
}

// MirrorLogin says how the brokers connect to a source. No answer contains it.
type MirrorLogin struct {
	TLS         bool
	Authorities string // trusted certificates as PEM; "" for those of the system
	AnyHost     bool   // the source's certificates need not name their hosts
	Certificate string // the client's chain as PEM, or ""
	Key         Secret // its private key as PEM, not encrypted

	Mechanism string // "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", or "" without SASL
	User      string
	Password  Secret
}

// CreateMirror creates a mirror. The answer is a MirrorPlan. It is no error if the same mirror exists already.
type CreateMirror struct {
	MirrorConfig
	Login   MirrorLogin
	Replace bool // an existing mirror of this name and source cluster gets the new configuration and login
	DryRun  bool // nothing changes, and missing permissions are no error
}

// MirrorPlan says what a mirror copies. Each text begins in lower case, and has no full stop at its end.
type MirrorPlan struct {
	ClusterID    string // of the source
	Topics       []PlannedTopic
	Groups       []string
	ACLs, Quotas int
	Missing      []string // permissions that the login lacks at the source, such as "Read on topic orders"
	Notes        []string // what cannot be copied, and what else the operator should know
}

// PlannedTopic is a topic of the source that a mirror selects.
type PlannedTopic struct {
	Name       string
	Partitions int32
	Records    int64  // number of offsets between the starts and the ends
	Existing   bool   // a local topic becomes read-only; see MirrorConfig.Reverse
	Problem    string // why the topic cannot be mirrored, or ""
}

// MirrorAction is what a ChangeMirror does.
type MirrorAction string

// The actions. A repeated action changes nothing.
const (
	MirrorPause  MirrorAction = "pause"
	MirrorResume MirrorAction = "resume" // also fetches a batch again that a stopped partition could not read
	// MirrorPromote makes topics hold. The cluster promotes all holding topics of a mirror together, once the source is
	// quiet and everything is copied.
	MirrorPromote MirrorAction = "promote"
	MirrorCancel  MirrorAction = "cancel"  // makes holding topics follow again
	MirrorForce   MirrorAction = "force"   // promotes at once, without the source
	MirrorRestart MirrorAction = "restart" // deletes the records of stopped partitions, and copies them again
	MirrorDelete  MirrorAction = "delete"  // needs DeleteTopics unless all topics are promoted
)

// ChangeMirror changes the state of a mirror or of its topics. The answer is an Empty.
type ChangeMirror struct {
	Name   string
	Action MirrorAction
	// Topics has names for promote, cancel, force and restart. Empty means all. After the promotion of all topics, a
	// mirror adds no more.
	Topics       []string
	Partitions   []int32 // for restart; empty means all that are stopped
	Offset       Offset  // for restart: the first offset to copy, if the source still has it
	DeleteTopics bool    // for delete: also deletes the topics that are not promoted
}

// DescribeMirrors asks for the state of mirrors. The answer is a MirrorList.
type DescribeMirrors struct {
	Name   string // "" for all
	Groups bool   // also asks the source for the offsets of its groups, and compares them; takes up to five seconds
}

// MirrorList has mirrors, sorted by name.
type MirrorList struct{ Mirrors []MirrorStatus }

// MirrorStatus is the state of a mirror.
type MirrorStatus struct {
	MirrorConfig
	ClusterID string // of the source
	Created   time.Time
	Paused    bool
	Finished  bool // all topics were promoted together, so the mirror adds no more

	Problems      []string        // what an operator has to look at, besides the problems of partitions
	Waiting       string          // why the holding topics are not promoted yet
	OffsetsCopied time.Time       // when the offsets of groups that were copied last had been read; zero if unknown
	Mirrored      []MirroredTopic // sorted by name
	Offsets       []MirroredGroup // sorted by name; only with DescribeMirrors.Groups

	// Hindered means that the promotion waits for more than the producers at the source. They should not move yet.
	Hindered bool
	// Uncopied names groups that were last seen at the source with an offset for a partition, and may have none here.
	Uncopied []string
}

// MirrorState is the state of a mirrored topic.
type MirrorState string

// The states of a mirrored topic.
const (
	MirrorFollowing MirrorState = "following" // producers get POLICY_VIOLATION
	MirrorHolding   MirrorState = "holding"   // a promotion has begun; producers get NOT_ENOUGH_REPLICAS, and retry
	MirrorPromoted  MirrorState = "promoted"  // an ordinary topic
)

// MirroredTopic is the state of a topic of a mirror.
type MirroredTopic struct {
	Name       string
	State      MirrorState
	Partitions []MirroredPartition // by number; none after the promotion
}

// MirroredPartition is the progress of one partition.
type MirroredPartition struct {
	Start, End Offset // log start offset and high watermark here; NoOffset if the leader has not answered
	SourceEnd  Offset // last known high watermark of the source; NoOffset if unknown

	// Behind is the time since the last moment of the source that is completely copied, or since the first copy began.
	// Unlike the lag in records, it also grows while the source does not answer.
	Behind    time.Duration
	FirstCopy bool // the partition has not caught up yet

	OpenTransactions int32 // a forced promotion aborts them
	Skipped          int64 // offsets that the source has deleted before they were copied

	Problem     string // why nothing is copied at the moment, or ""
	Stopped     bool   // the problem lasts until an operator acts
	Restartable bool   // MirrorRestart ends the stop

	// Unverified has the offsets that may differ from the source, although the copy goes on. Retention or compaction had
	// removed the records to compare.
	Unverified OffsetRange
}

// OffsetRange is a range of offsets. End is exclusive.
type OffsetRange struct{ Start, End Offset }

// Empty reports whether the range has no offset.
func (r OffsetRange) Empty() bool { return r.Start >= r.End }

// Cover returns the smallest range that has the offsets of both ranges.
func (r OffsetRange) Cover(other OffsetRange) OffsetRange {
	switch {
	case other.Empty():
		return r
	case r.Empty():
		return other
	}
	return OffsetRange{min(r.Start, other.Start), max(r.End, other.End)}
}

// String names the first and the last offset, as in "offsets 5 to 9".
func (r OffsetRange) String() string { return fmt.Sprintf("offsets %d to %d", r.Start, r.End-1) }

// Lag returns the number of offsets that are not copied yet, or false if that is unknown.
func (p *MirroredPartition) Lag() (int64, bool) {
	if p.End == NoOffset || p.SourceEnd == NoOffset {
		return 0, false
	}
	return int64(max(p.SourceEnd-p.End, 0)), true
}

// MirrorTotals sums up the partitions of a topic.
type MirrorTotals struct {
	Copied, Lag, Skipped int64         // offsets
	Behind               time.Duration // largest one
	OpenTransactions     int

	Unknown, FirstCopy, Stopped int // numbers of partitions; Unknown counts those without a known lag
}

// Totals sums up the partitions.
func (t *MirroredTopic) Totals() (sum MirrorTotals) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		lag, known := p.Lag()
		sum.Copied += int64(p.End - p.Start)
		sum.Lag += lag
		sum.Skipped += p.Skipped
		sum.Behind = max(sum.Behind, p.Behind)
		sum.OpenTransactions += int(p.OpenTransactions)
		if !known {
			sum.Unknown++
		}
		if p.FirstCopy {
			sum.FirstCopy++
		}
		if p.Stopped {
			sum.Stopped++
		}
	}
	return sum
}

// MirroredGroup compares the offsets of a group at the source with those here. It counts partitions.
type MirroredGroup struct {
	Group   GroupID
	Copied  int32  // both clusters have the same offset
	Pending int32  // the source has an offset that is not copied yet
	Moved   int32  // the group has committed here, so the mirror leaves the offset alone
	Problem string // why offsets cannot be read or written, or ""
}

// ErrMirrorsNeedUpgrade refuses a mirror while the metadata version is too low for it.
var ErrMirrorsNeedUpgrade = Errorf(UnsupportedVersion,
	"the cluster cannot have mirrors yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")
