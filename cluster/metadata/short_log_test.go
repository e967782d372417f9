package metadata

import (
	"reflect"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// logAt returns the position of a broker's log whose entries are all committed. Broker n has the raft id 100+n.
func logAt(broker wire.BrokerID, term, index uint64, voters ...wire.BrokerID) wire.MetadataPosition {
	p := wire.MetadataPosition{RaftID: 100 + uint64(broker), Term: term, LastTerm: term, LastIndex: index, CommittedTerm: term, Committed: index}
	for _, id := range voters {
		p.Voters = append(p.Voters, wire.QuorumMember{Broker: id, RaftID: 100 + uint64(id)})
	}
	return p
}

// ownLogAt returns a log whose entries all have the term of its last entry.
func ownLogAt(p wire.MetadataPosition) OwnLog {
	return OwnLog{p, func(index uint64) (uint64, bool) { return p.LastTerm, index > 0 && index <= p.LastIndex }}
}

func TestLogWentBackOnlyIfRaftCannotHaveChangedItSo(t *testing.T) {
	at := func(raftID, term, lastTerm, lastIndex uint64) wire.MetadataPosition {
		return wire.MetadataPosition{RaftID: raftID, Term: term, LastTerm: lastTerm, LastIndex: lastIndex}
	}
	for name, c := range map[string]struct {
		log, confirmed wire.MetadataPosition
		want           bool
	}{
		"nothing is remembered":                  {at(1, 2, 2, 9), at(0, 0, 0, 0), false},
		"the same position":                      {at(1, 2, 2, 9), at(1, 2, 2, 9), false},
		"more entries":                           {at(1, 2, 2, 10), at(1, 2, 2, 9), false},
		"an entry is lost":                       {at(1, 2, 2, 8), at(1, 2, 2, 9), true},
		"a vote is lost":                         {at(1, 2, 2, 9), at(1, 3, 2, 9), true},
		"the log is lost":                        {at(1, 0, 0, 0), at(1, 2, 2, 9), true},
		"truncated in a later term":              {at(1, 3, 2, 7), at(1, 2, 2, 9), false},
		"entries of an earlier term truncated":   {at(1, 3, 2, 7), at(1, 3, 2, 9), false},
		"old entries instead of the term's own":  {at(1, 3, 2, 12), at(1, 3, 3, 9), true},
		"a blank log with a new raft id":         {at(2, 0, 0, 0), at(1, 2, 2, 9), false},
		"a filled log with a new raft id":        {at(2, 2, 2, 12), at(1, 5, 2, 9), false},
		"an older log with an older raft id":     {at(1, 2, 2, 9), at(2, 2, 2, 12), true},
		"an older raft id that was mended since": {at(1, 3, 2, 9), at(2, 2, 2, 12), false},
	} {
		if got := WentBack(c.log, c.confirmed); got != c.want {
			t.Errorf("%s: WentBack = %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyVoterIsOutdatedIfTheClusterHasGoneOn(t *testing.T) {
	for name, c := range map[string]struct {
		own, other wire.MetadataPosition
		want       bool
	}{
		"a learner lags":                         {logAt(1, 2, 9, 1), logAt(2, 2, 7, 1), false},
		"a broker is blank":                      {logAt(1, 2, 9, 1), logAt(2, 0, 0), false},
		"a removed voter lags":                   {logAt(1, 2, 9, 1), logAt(2, 2, 7, 1, 2, 3), false},
		"a learner has more":                     {logAt(1, 2, 9, 1), logAt(2, 2, 10, 1), true},
		"other voters have other entries":        {logAt(1, 3, 20, 1), logAt(2, 2, 12, 1, 2, 3), true},
		"a learner has fewer, but other entries": {logAt(1, 3, 20, 1), logAt(2, 2, 12, 1), false},
		"one of three voters lags":               {logAt(1, 2, 9, 1, 2, 3), logAt(2, 2, 12, 1, 2, 3), false},
	} {
		if got := ownLogAt(c.own).Outdated(c.other); got != c.want {
			t.Errorf("%s: Outdated = %t, want %t", name, got, c.want)
		}
	}
}

func TestShortLogIsReplacedByTheMostCompleteOneAfterAllVotersHaveAnswered(t *testing.T) {
	type logs = map[wire.BrokerID]wire.MetadataPosition
	of3 := func(broker wire.BrokerID, index uint64) wire.MetadataPosition {
		return logAt(broker, 2, index, 1, 2, 3)
	}
	formerID := of3(1, 5)
	formerID.RaftID = 7
	for name, c := range map[string]struct {
		own                 wire.MetadataPosition
		remembered, answers logs
		want                Mend
	}{
		"no answer":             {of3(1, 5), nil, nil, Mend{Missing: []wire.BrokerID{2, 3}}},
		"one voter is missing":  {of3(1, 5), nil, logs{2: of3(2, 8)}, Mend{Missing: []wire.BrokerID{3}}},
		"all voters answer":     {of3(1, 5), nil, logs{2: of3(2, 8), 3: of3(3, 9)}, Mend{Action: CopyLog, From: 3, Best: of3(3, 9)}},
		"a learner has most":    {of3(1, 5), nil, logs{2: of3(2, 5), 3: of3(3, 5), 4: of3(4, 9)}, Mend{Action: CopyLog, From: 4, Best: of3(4, 9)}},
		"a learner had most":    {of3(1, 5), logs{4: of3(4, 9)}, logs{2: of3(2, 5), 3: of3(3, 5)}, Mend{Missing: []wire.BrokerID{4}}},
		"no other log has more": {of3(1, 5), nil, logs{2: of3(2, 5), 3: of3(3, 4)}, Mend{Action: CopyLog, From: 1, Best: of3(1, 5)}},
		"a former raft id":      {formerID, nil, logs{2: of3(2, 8), 3: of3(3, 8)}, Mend{Action: AwaitController}},
		"the voters have changed": {
			of3(1, 5), nil, logs{2: logAt(2, 2, 9, 1, 2, 4), 3: of3(3, 6)}, Mend{Missing: []wire.BrokerID{4}},
		},
		"the founder remembers other voters": {logAt(1, 2, 5, 1), logs{1: of3(1, 9)}, nil, Mend{Missing: []wire.BrokerID{2, 3}}},
		"the founder has led alone": {
			logAt(1, 3, 20, 1), nil, logs{2: of3(2, 9), 3: of3(3, 9)}, Mend{Action: CopyLog, From: 2, Best: of3(2, 9)},
		},
		"the only broker": {logAt(1, 2, 5, 1), logs{1: logAt(1, 2, 9, 1)}, nil, Mend{Action: RefuseToStart}},
	} {
		s := ShortLog{Self: 1, Own: ownLogAt(c.own), Remembered: c.remembered, Answers: map[wire.BrokerID]LogAnswer{}}
		for id, p := range c.answers {
			s.Answers[id] = LogAnswer{Position: p}
		}
		if got := s.Next(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: Next = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCopyOfLogRaisesTheTermOnlyIfItLacksConfirmedEntries(t *testing.T) {
	for name, c := range map[string]struct {
		confirmed wire.MetadataPosition
		otherTerm uint64
		want      uint64
	}{
		"the copy has all entries":      {logAt(1, 2, 9), 2, 2},
		"another voter has a high term": {logAt(1, 2, 9), 4, 4},
		"the copy lacks an entry":       {logAt(1, 2, 10), 2, 3},
		"the copy lacks a whole term":   {logAt(1, 5, 10), 2, 6},
	} {
		copied := logAt(2, 2, 9)
		s := ShortLog{Self: 1, Own: ownLogAt(logAt(1, 1, 5)), Answers: map[wire.BrokerID]LogAnswer{
			2: {Position: copied}, 3: {Position: logAt(3, c.otherTerm, 3), Remembered: c.confirmed},
		}}
		if got := s.TermAfterCopy(copied); got != c.want {
			t.Errorf("%s: TermAfterCopy = %d, want %d", name, got, c.want)
		}
	}
}
