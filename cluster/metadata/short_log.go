package metadata

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Raft relies on each voter to keep its entries and votes. A metadata log is short if it has lost some of them, for
// example because an operator has restored the disk from an older copy. The rules in this file detect a short log, and
// decide how its broker gets a complete one.

// WentBack reports whether a metadata log has lost entries or votes since its broker reported the position confirmed.
// The term of a log never falls, and a log never loses entries of its current term. A new leader may truncate other
// entries, so these prove nothing.
//
// A broker gets a new raft id together with a blank log, which it fills from the leader. So a log with another raft id
// than confirmed is from an earlier time if it is neither blank nor more complete.
func WentBack(log, confirmed wire.MetadataPosition) bool {
	switch {
	case log.RaftID != confirmed.RaftID:
		return log.LastIndex > 0 && log.Term <= confirmed.Term && CompareLogs(log, confirmed) < 0
	case log.Term != confirmed.Term:
		return log.Term < confirmed.Term
	}
	return confirmed.LastTerm == confirmed.Term && CompareLogs(log, confirmed) < 0
}

// CompareLogs orders metadata logs as an election does. The more complete log is the greater one.
func CompareLogs(a, b wire.MetadataPosition) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex))
}

// OwnLog is the metadata log of this broker.
type OwnLog struct {
	wire.MetadataPosition

	// TermOf returns the term of an entry, or false if the log does not have the entry or a snapshot has replaced it.
	TermOf func(index uint64) (uint64, bool)
}

// onlyVoter reports whether the log names this broker as the only voter.
func (l OwnLog) onlyVoter() bool { return len(l.Voters) == 1 && l.Voters[0].RaftID == l.RaftID }

// Outdated reports whether the log names this broker as the only voter, although the log of another broker shows that
// the cluster has gone on. An only voter has every committed entry, and no other voter can be added without it.
//
// The broker may have led with the outdated log. Then the log has entries that the cluster never had, and it can seem
// more complete than all others.
func (l OwnLog) Outdated(other wire.MetadataPosition) bool {
	if !l.onlyVoter() {
		return false
	}
	term, known := l.TermOf(other.Committed)
	otherVoters := slices.ContainsFunc(other.Voters, func(v wire.QuorumMember) bool { return v.RaftID != l.RaftID })
	behind := other.Committed > l.LastIndex
	diverged := otherVoters && known && term != other.CommittedTerm
	return behind || diverged
}

// LogAnswer is what another broker has said since this broker stopped voting.
type LogAnswer struct {
	Position   wire.MetadataPosition // of that broker's log
	Remembered wire.MetadataPosition // what that broker remembers of this broker's log
	Short      bool                  // the log of that broker is short, too
}

// ShortLog has what a broker with a short metadata log knows.
type ShortLog struct {
	Self       wire.BrokerID
	Own        OwnLog
	Remembered map[wire.BrokerID]wire.MetadataPosition // earlier positions of all logs, including this broker's
	Answers    map[wire.BrokerID]LogAnswer
}

// MendAction is the next step of a broker with a short metadata log.
type MendAction int

// The steps. During the first two, a controller that was elected without this broker ends the wait: the broker then
// joins with a blank log and a new raft id.
const (
	AwaitAnswers    MendAction = iota // a broker that has not answered may have a more complete log
	AwaitController                   // the raft id of this broker is not that of a voter, so no election needs it
	CopyLog                           // replace the log by that of Mend.From, and vote again
	RefuseToStart                     // this broker is the only voter, and no other broker has more entries
)

// Mend is the next step of a broker with a short metadata log.
type Mend struct {
	Action  MendAction
	Missing []wire.BrokerID       // for AwaitAnswers: brokers that have not answered, ascending
	From    wire.BrokerID         // for CopyLog: broker with the most complete log, which may be this broker
	Best    wire.MetadataPosition // for CopyLog: position of that log
}

// Position returns the position that this broker reports to other brokers. An outdated log counts as blank, so that no
// broker copies it.
func (s *ShortLog) Position() wire.MetadataPosition {
	for _, a := range s.Answers {
		if s.Own.Outdated(a.Position) {
			return wire.MetadataPosition{RaftID: s.Own.RaftID, Term: s.Own.Term}
		}
	}
	return s.Own.MetadataPosition
}

// Next returns the next step. A committed entry may have been on the disks of this broker and of any other voter. So
// the broker copies a log only after all voters have answered. The most complete of their logs then has every committed
// entry that still exists.
func (s *ShortLog) Next() Mend {
	from, best := s.Self, s.Position()
	for _, id := range slices.Sorted(maps.Keys(s.Answers)) {
		a := s.Answers[id]
		order := CompareLogs(a.Position, best)
		winsTie := order == 0 && s.Answers[from].Short && !a.Short
		if order > 0 || winsTie {
			from, best = id, a.Position
		}
	}
	if missing := s.missing(best); len(missing) > 0 {
		return Mend{Action: AwaitAnswers, Missing: missing}
	}
	voter := slices.ContainsFunc(best.Voters, func(v wire.QuorumMember) bool { return v.RaftID == s.Own.RaftID })
	switch {
	case from == s.Self && (s.Own.onlyVoter() || best.LastIndex == 0):
		return Mend{Action: RefuseToStart}
	case from != s.Self && !voter:
		return Mend{Action: AwaitController}
	}
	return Mend{Action: CopyLog, From: from, Best: best}
}

// missing returns the brokers that have not answered, and whose logs may be more complete than best. These are the
// voters according to best. If a log once reached further than best, they are also its broker and its voters.
func (s *ShortLog) missing(best wire.MetadataPosition) []wire.BrokerID {
	var ids []wire.BrokerID
	addVoters := func(p wire.MetadataPosition) {
		for _, v := range p.Voters {
			ids = append(ids, v.Broker)
		}
	}
	addVoters(best)
	for id, p := range s.Remembered {
		if p.Committed > best.LastIndex || id != s.Self && s.Own.Outdated(p) {
			ids = append(ids, id)
			addVoters(p)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id wire.BrokerID) bool {
		_, answered := s.Answers[id]
		return answered || id == s.Self || id == wire.NoBroker
	})
}

// TermAfterCopy returns the term in which this broker continues with the copy of a log. The broker must not vote in this
// term, because it may have done so before. The term is the highest that any broker has reported. If the copy lacks
// entries that this broker had confirmed, the term is higher still, so that the copy does not count as short.
func (s *ShortLog) TermAfterCopy(copied wire.MetadataPosition) uint64 {
	confirmed := []wire.MetadataPosition{s.Remembered[s.Self], s.Own.MetadataPosition}
	copied.RaftID, copied.Term = s.Own.RaftID, max(copied.Term, copied.LastTerm, s.Own.Term)
	for _, a := range s.Answers {
		copied.Term = max(copied.Term, a.Position.Term)
		confirmed = append(confirmed, a.Remembered)
	}
	for _, p := range confirmed {
		copied.Term = max(copied.Term, p.Term)
	}
	if slices.ContainsFunc(confirmed, func(p wire.MetadataPosition) bool { return WentBack(copied, p) }) {
		return copied.Term + 1
	}
	return copied.Term
}
