package metadata

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
)

// Quorum chooses the voters of the metadata log. Their number follows from the number of registered brokers, so the
// failure of a broker never changes it. Up to two more brokers are learners, which have a current copy of the log and can
// replace a voter. While the cluster has too few voters, it has one more learner for each missing voter.
//
//	registered brokers  1-2   3-6   7 or more
//	voters               1     3     5
//
// If metadata.voters is 5, five brokers are enough for five voters. If it is 3, there are never more than three.
//
// The number of voters changes by two in one joint change of raft. So there is no step with two voters, in which the failure
// of either voter would stop the metadata log. The first growth, from one voter to three, begins as soon as the learners have
// the log. Until then, a failure of the only voter stops all changes of metadata.
//
// A learner replaces a voter that has been dead, or unable to store entries, for deadAfter. It replaces a voter at once if
// the voter's broker is being removed, or if the voter's raft id belongs to no broker any more. If brokers were removed from
// the cluster, there may be more voters than the table above says. Only then are voters removed without a replacement.
//
// The voters are spread over the racks as evenly as the available brokers allow (quorum_racks.go).
//
// Raft knows only raft ids; the registrations say which broker has which id.
//
// A new controller begins with an empty Quorum. Only one goroutine may use it.
type Quorum struct {
	healthy map[uint64]time.Time // by raft id: since when a learner has kept up
}

const (
	standbys       = 2                // learners that are kept to replace dead voters
	stableAfter    = 10 * time.Second // how long a learner must normally have kept up before it becomes a voter
	deadAfter      = 30 * time.Second // how long a voter must have been silent or stalled before it is replaced
	stalledAfter   = 10 * time.Second // a member that has stored no entry for this time is not alive
	recently       = time.Second      // a member that responded within this time is alive
	maxCaughtUpLag = 250              // largest distance to the commit index, in entries, of a member that has caught up
)

// RaftMember is one voter or learner as the leader of the metadata log sees it.
type RaftMember struct {
	ID      uint64
	Learner bool
	Match   uint64        // index up to which its log matches that of the leader
	Silent  time.Duration // time since its last response; 0 for the leader itself
	Stalled time.Duration // time in which its broker has run, but it has stored no entry: see MemberProgress
}

// RaftState is the state of the raft group as the leader of the metadata log sees it.
type RaftState struct {
	Self     uint64 // raft id of the leader
	Commit   uint64 // commit index
	Changing bool   // a change of the members is in progress, or the group is in a joint configuration
	Members  []RaftMember
}

// VoterChange tells the leader of the metadata log either to hand over the leadership, or to change the members of the
// raft group. The listed members change in one step. Only a learner can become a voter. A removed voter does not become
// a learner.
type VoterChange struct {
	TransferTo     uint64 // the next leader; 0 for none
	AddVoters      []uint64
	RemoveVoters   []uint64
	AddLearners    []uint64
	RemoveLearners []uint64
}

// Next returns the next change, or nil if there is nothing to change or the change has to wait.
func (q *Quorum) Next(img *Image, s RaftState, live *Liveness, now time.Time) *VoterChange {
	g := group{img: img, state: s, live: live, now: now, target: img.wantedVoters(len(img.brokers))}
	for _, m := range s.Members {
		if m.Learner {
			g.learners = append(g.learners, m)
		} else {
			g.voters = append(g.voters, m)
		}
	}
	q.watch(&g)
	if s.Changing {
		return nil
	}
	for _, next := range []func(*group) *VoterChange{q.handOverIfRemoved, q.resize, q.replace, q.respread, q.standby} {
		if change := next(&g); change != nil {
			return change
		}
	}
	return nil
}

// wantedVoters returns how many voters the cluster should have if it has the given number of brokers.
func (img *Image) wantedVoters(brokers int) int {
	asked, _ := setting(img.clusterConfigs, settings.KeyVoters)
	switch {
	case brokers < 3:
		return 1
	case asked == "5" && brokers >= 5, asked != "3" && brokers >= 7:
		return 5
	}
	return 3
}

// watch updates q.healthy: for each learner, the time since which it has kept up with the log.
func (q *Quorum) watch(g *group) {
	healthy := make(map[uint64]time.Time, len(g.learners))
	for _, m := range g.learners {
		since, before := q.healthy[m.ID]
		if !before {
			since = g.now
		}
		if g.keepsUp(m) {
			healthy[m.ID] = since
		}
	}
	q.healthy = healthy
}

// group holds the inputs of one decision.
type group struct {
	img    *Image
	state  RaftState
	live   *Liveness
	now    time.Time
	target int // number of voters that the cluster should have

	voters, learners []RaftMember
}

// fit reports whether a member can be a voter or a learner: its broker is available and stays in the cluster.
func (g *group) fit(id uint64) bool {
	b := g.img.brokerByRaftID(id)
	return b != nil && !b.Fenced && !b.ShuttingDown && !b.Draining
}

// keepsUp reports whether a member has caught up with the log, and can vote. A learner with Match 0 may never have
// responded. So it has not caught up, even if the log is short.
func (g *group) keepsUp(m RaftMember) bool {
	caughtUp := m.Match > 0 && m.Match+maxCaughtUpLag >= g.state.Commit
	return g.alive(m) && caughtUp && g.fit(m.ID)
}

// alive reports whether a member responds and stores entries.
func (g *group) alive(m RaftMember) bool {
	return (m.ID == g.state.Self || m.Silent < recently) && m.Stalled < stalledAfter
}

// leaves reports whether a member leaves permanently: its broker is being removed, or no broker has its raft id.
func (g *group) leaves(m RaftMember) bool {
	b := g.img.brokerByRaftID(m.ID)
	return b == nil || b.Draining
}

// dead reports whether a member has to be replaced: it leaves, it has been stalled for deadAfter, or its broker has been
// silent and fenced for that time.
func (g *group) dead(m RaftMember) bool {
	if g.leaves(m) || m.Stalled >= deadAfter {
		return true
	}
	silent := m.ID != g.state.Self && m.Silent >= deadAfter
	return silent && g.live.FencedFor(g.img.brokerByRaftID(m.ID).ID, g.now) >= deadAfter
}

// candidates returns the learners that can become voters, in the order of spread. They have kept up with the log for at
// least the given time.
func (q *Quorum) candidates(g *group, wait time.Duration, voters []RaftMember) []uint64 {
	var ids []uint64
	for _, m := range g.learners {
		if since, ok := q.healthy[m.ID]; ok && g.now.Sub(since) >= wait {
			ids = append(ids, m.ID)
		}
	}
	return g.spread(ids, voters)
}

// spread sorts raft ids so that the first ones are in the racks with the fewest members. The count of a rack includes the given
// members, and the brokers that are already in the result. If two racks have the same count, the broker with replicas of fewer
// topics comes first.
func (g *group) spread(ids []uint64, present []RaftMember) []uint64 {
	racks := g.countByRack(present)
	ordered := make([]uint64, 0, len(ids))
	for rest := slices.Clone(ids); len(rest) > 0; {
		best := slices.MinFunc(rest, func(x, y uint64) int {
			a, b := g.img.brokerByRaftID(x), g.img.brokerByRaftID(y)
			return cmp.Or(cmp.Compare(racks[a.Rack], racks[b.Rack]), cmp.Compare(a.topics.len(), b.topics.len()), cmp.Compare(a.ID, b.ID))
		})
		racks[g.img.brokerByRaftID(best).Rack]++
		ordered = append(ordered, best)
		rest = slices.DeleteFunc(rest, func(id uint64) bool { return id == best })
	}
	return ordered
}

// handOverIfRemoved hands over the leadership if the leader's broker is being removed. Only another controller can complete
// the removal. handOverIfRemoved does not wait until a learner has replaced this broker as a voter, because there may be no
// such learner.
func (q *Quorum) handOverIfRemoved(g *group) *VoterChange {
	if b := g.img.brokerByRaftID(g.state.Self); b != nil && !b.Draining {
		return nil
	}
	return g.handOver(nil)
}

// resize changes the number of voters towards the target.
func (q *Quorum) resize(g *group) *VoterChange {
	n := len(g.voters)
	switch {
	case n < g.target:
		wait := stableAfter
		if n == 1 {
			wait = 0
		}
		added := 2 - (n+1)%2 // up to the next odd number of voters
		candidates := q.candidates(g, wait, g.voters)
		if len(candidates) < added {
			return nil
		}
		change := &VoterChange{AddVoters: candidates[:added]}
		if !g.safe(change) {
			return nil
		}
		return change
	case n > g.target: // brokers were removed
		surplus := slices.Clone(g.voters)
		slices.SortStableFunc(surplus, func(a, b RaftMember) int {
			return cmp.Or(first(g.dead(a), g.dead(b)), first(!g.fit(a.ID), !g.fit(b.ID)),
				first(a.ID != g.state.Self, b.ID != g.state.Self), cmp.Compare(b.Silent, a.Silent))
		})
		change := &VoterChange{}
		for _, m := range surplus[:min(2-(n+1)%2, n-g.target)] {
			change.RemoveVoters = append(change.RemoveVoters, m.ID)
		}
		return g.changeOrHandOver(change)
	}
	return nil
}

// first compares two members for sorting: members that meet a condition come first. The caller passes whether each of the
// two meets the condition.
func first(a, b bool) int {
	switch {
	case a && !b:
		return -1
	case b && !a:
		return 1
	}
	return 0
}

// replace replaces one dead voter with a learner. A voter that leaves is replaced first. Even a learner that has only just
// caught up can replace it, because this voter will not return.
func (q *Quorum) replace(g *group) *VoterChange {
	i := slices.IndexFunc(g.voters, g.leaves)
	if i < 0 {
		i = slices.IndexFunc(g.voters, g.dead)
	}
	if i < 0 || len(g.voters) > g.target {
		return nil
	}
	others := slices.Delete(slices.Clone(g.voters), i, i+1)
	candidates := q.candidates(g, stableAfter, others)
	if len(candidates) == 0 && g.leaves(g.voters[i]) {
		candidates = q.candidates(g, 0, others)
	}
	if len(candidates) == 0 {
		return nil
	}
	return g.changeOrHandOver(&VoterChange{AddVoters: candidates[:1], RemoveVoters: []uint64{g.voters[i].ID}})
}

// changeOrHandOver returns the change, or nil if it is not safe. If the change would remove the leader, changeOrHandOver returns
// a transfer of the leadership instead.
func (g *group) changeOrHandOver(change *VoterChange) *VoterChange {
	if !g.safe(change) {
		return nil
	}
	if !slices.Contains(change.RemoveVoters, g.state.Self) {
		return change
	}
	if len(g.voters) == 1 {
		return change // there is no other voter; the leader steps down after the change
	}
	return g.handOver(change.RemoveVoters)
}

// handOver returns a transfer of the leadership to a voter that keeps up and is not in the given list. It returns nil if there is no such voter.
func (g *group) handOver(leaving []uint64) *VoterChange {
	for _, m := range g.voters {
		if m.ID != g.state.Self && !slices.Contains(leaving, m.ID) && g.keepsUp(m) {
			return &VoterChange{TransferTo: m.ID}
		}
	}
	return nil
}

// safe reports whether the living members are a majority of the voters both before and after the change.
func (g *group) safe(change *VoterChange) bool {
	alive, before := 0, len(g.voters)
	removed, removedAlive := 0, 0
	for _, m := range g.voters {
		lives, leaves := g.alive(m), slices.Contains(change.RemoveVoters, m.ID)
		if lives {
			alive++
		}
		if leaves {
			removed++
		}
		if lives && leaves {
			removedAlive++
		}
	}
	after := before - removed + len(change.AddVoters)
	return alive > before/2 && alive-removedAlive+len(change.AddVoters) > after/2
}

// standby adds and removes learners. It keeps one learner for each voter that is still missing, and two further learners
// (standbys). If a broker could improve the spread of the voters, and no learner can, that broker takes the place of a learner.
func (q *Quorum) standby(g *group) *VoterChange {
	wanted := standbys + max(0, g.target-len(g.voters))
	change := &VoterChange{}
	var kept []RaftMember
	var newcomers []uint64
	for _, b := range g.img.brokers {
		if b.RaftID != 0 && g.fit(b.RaftID) && !slices.ContainsFunc(g.state.Members, func(m RaftMember) bool { return m.ID == b.RaftID }) {
			newcomers = append(newcomers, b.RaftID)
		}
	}
	newcomers = g.spread(newcomers, g.state.Members)
	for _, m := range g.learners {
		switch {
		case g.leaves(m), g.dead(m) && len(newcomers) > 0:
			change.RemoveLearners = append(change.RemoveLearners, m.ID)
		default:
			kept = append(kept, m)
		}
	}
	room := wanted
	helps := func(m RaftMember) bool { return g.improvesSpread(m.ID) }
	if i := slices.IndexFunc(newcomers, g.improvesSpread); i >= 0 && !slices.ContainsFunc(kept, helps) {
		newcomers[0], newcomers[i] = newcomers[i], newcomers[0]
		room--
	}
	for len(kept) > room {
		last := slices.IndexFunc(kept, func(m RaftMember) bool { return !g.keepsUp(m) })
		if last < 0 {
			last = len(kept) - 1
		}
		change.RemoveLearners = append(change.RemoveLearners, kept[last].ID)
		kept = slices.Delete(kept, last, last+1)
	}
	change.AddLearners = newcomers[:min(len(newcomers), wanted-len(kept))]
	if len(change.AddLearners) == 0 && len(change.RemoveLearners) == 0 {
		return nil
	}
	return change
}
