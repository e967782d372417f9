package sim

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// In a world with tiered storage, leaders upload their simulated logs with the rules of package tier.
//
//	tiering_bucket.go      the bucket, and the jobs that wait for it
//	tiering_visit.go       uploads and retention, in the order of package actors/tier
//	tiering_sweep.go       the sweepers, and the backups whose objects they spare
//	tiering_replica.go     the part of a replica; segments
//	tiering_producers.go   transactions, and the producers of a log without its oldest batches
//	tiering_readers.go     consumers of both tiers
//	tiering_faults.go      deletions, tiering off and on, recoveries of the cluster
//	tiering_truth.go       the invariants
//	tiering_mutants.go     the deliberate bugs

// The sizes are so small that a tier has pages within seconds.
const (
	recordBytes = tier.ObjectBytes / 32
	pageChunks  = 6
)

var storeSettings = map[string]string{settings.KeyTierURL: "file:///bucket"}

// TieringProfile describes the cluster and the faults of one seed of RunTiering.
type TieringProfile struct {
	Profile
	Config       tier.Config
	Segment      wire.Offset // records in a segment
	Transactions bool
	Backups      bool
	DeleteTopic  bool // the topic is deleted when the faults end

	BadCalls int // percentage of the calls to the bucket that fail, hang or take effect late

	// Kinds of faults that are enabled. See tiers.fault().
	BucketOutage, Trim, Switch, Recover bool
}

// TieringStats counts the events of each kind. The tests check that each kind happens with at least one seed.
type TieringStats struct {
	Commits, Uploads, Pages, Refusals, Expiries, Trims, Skips int64
	FailedCalls, LostAnswers, HungCalls, CallsOfDead          int64
	Deletions, Spared, Backups, ForgottenTiers, DeletedTopics int64
	LocalReads, RemoteReads, FailedReads, AbortedReads        int64
	Resets, Yields, Recoveries, Adoptions                     int64 // in a yield, the tier has won over a leader
}

// tiers has what only the worlds with tiered storage need.
type tiers struct {
	w       *World
	profile TieringProfile
	stats   TieringStats

	bucket       bucket
	jobs         []*job
	backups      []*backup // complete and not expired
	truths       []*tierTruth
	ids          uint64 // number of random ids so far
	topicDeleted bool
}

// RunTiering simulates a cluster with a tiered topic. The parameters are those of Run.
func RunTiering(seed uint64, focus, mutant Mutant, trace io.Writer) play.Result[TieringProfile, TieringStats] {
	w := &World{Stage: play.New(seed, 0x7469_6572, trace, nameWidth), mutant: mutant}
	t := &tiers{w: w, profile: drawTieringProfile(w.Random, focus)}
	defer t.stopJobs()
	w.profile, w.tiers = t.profile.Profile, t
	w.note(nil, "profile %+v", t.profile)
	w.Guard(t.create)
	w.Until(w.profile.Faults)
	w.Guard(w.heal)
	if t.profile.DeleteTopic {
		w.Guard(t.deleteTopic)
	}
	w.Until(w.profile.Faults + w.profile.Calm)
	w.awaitRefills()
	w.Await(time.Minute, t.unfinished)
	if !t.topicDeleted {
		w.Guard(w.checkHealed)
	}
	t.stats.Commits = w.stats.Commits
	return play.Result[TieringProfile, TieringStats]{Outcome: w.Outcome(), Profile: t.profile, Stats: t.stats}
}

func drawTieringProfile(random *rand.Rand, focus Mutant) TieringProfile {
	half := func() bool { return random.IntN(2) == 0 }
	seldom := func() bool { return random.IntN(4) == 0 }
	limit := func(seconds int64) tier.Limit {
		return []tier.Limit{
			{Age: time.Duration(seconds) * time.Second, Bytes: -1}, {Age: -1, Bytes: 20 * seconds * recordBytes},
		}[random.IntN(2)]
	}
	p := TieringProfile{
		Profile: drawProfile(random, play.None),
		Config:  tier.Config{Total: tier.Limit{Age: -1, Bytes: -1}, Local: limit(random.Int64N(4))},
		Segment: []wire.Offset{8, 20, 60}[random.IntN(3)], BadCalls: []int{0, 3, 15}[random.IntN(3)],

		Transactions: half(), Backups: seldom(), DeleteTopic: seldom(),
		BucketOutage: seldom(), Trim: seldom(), Switch: seldom(), Recover: seldom(),
	}
	p.Unclean, p.Outage, p.DeleteRecords = seldom(), false, false
	if half() {
		p.Config.Total = limit(4 + random.Int64N(8))
	}
	if seldom() {
		p.Config.Lag = limit(1)
	}
	if p.Switch {
		p.Transactions = false // without tiering, a new follower does not learn of transactions below the log start
	}
	TieringMutants.Focus(focus, &p)
	p.Unclean = p.Unclean || p.Recover // after a recovery, the only disk in the ISR may fail
	return p
}

func (t *tiers) create() {
	w := t.w
	t.bucket.objects = make(map[objectKey]*object)
	for i := range w.profile.Partitions {
		t.truths = append(t.truths, &tierTruth{tiers: t, partition: i})
	}
	w.create()
	t.repeat(nil, 500*time.Millisecond, (&droppedSweeper{}).sweep)
	t.repeat(nil, 200*time.Millisecond, (*job).consume)
	t.repeat(nil, 3*time.Second, (*job).repeatDeletions)
	if t.profile.Backups {
		t.repeat(nil, 4*time.Second, (*job).backUp)
	}
	w.Faults(3*time.Second, t.fault)
}

// newID returns the id of a topic or tier.
func (t *tiers) newID() (id wire.TopicID) {
	if t.w.mutant != SameKeysAgain {
		t.ids++
	}
	binary.BigEndian.PutUint64(id[:], t.ids+1)
	return id
}

// now returns the time by which retention judges the age of batches.
func (t *tiers) now() time.Time { return time.UnixMilli(t.w.Now().Milliseconds()) }

func (w *World) topicPartition(number int) wire.TopicPartition {
	return wire.TopicPartition{Topic: w.topic, Partition: int32(number)}
}

// anyLeader returns a replica that answers clients as the leader of a partition, or nil. It may have been replaced.
func (w *World) anyLeader(partition int) *replicaActor {
	for _, i := range w.Random.Perm(len(w.machines)) {
		if m := w.machines[i]; m.running() {
			if r := m.process.replicas[partition]; r != nil && r.leader != nil && r.serves() {
				return r
			}
		}
	}
	return nil
}
