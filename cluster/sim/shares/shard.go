package shares

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// stateLog simulates the partition of __share_group_state: its committed records, and the share coordinator on the broker that leads it.
type stateLog struct {
	w       *World
	records []share.Record
	start   int // position of the first record that is not deleted
	epoch   int
	shard   *shard
	commits uint64 // number of committed batches
}

// shard is a share coordinator. It takes the place of the actor in package actors/share.
type shard struct {
	*stateLog
	broker  *broker
	process *play.Process
	epoch   int
	rules   *share.Coordinator // nil until the records are loaded
	queue   []*stateBatch
	busy    bool // the first batch of the queue is being appended
	mark    int  // position of the first record of the latest checkpoint: a series of records with a snapshot of every state
}

// stateBatch has records that are committed together, and the functions that run after the commit.
type stateBatch struct {
	records      []share.Record
	begins, ends bool                  // the records begin or end a checkpoint
	committed    []func()              // callbacks that inform the ledger, which checks the invariants
	answers      []func(commit uint64) // callbacks that answer the requests
}

// elect makes a broker the coordinator.
func (s *stateLog) elect() {
	s.epoch++
	b := s.w.alive()
	s.shard = &shard{stateLog: s, broker: b, process: b.process, epoch: s.epoch}
	s.w.Note(b.name, "coordinates the states in epoch %d", s.epoch)
	s.w.At(s.w.Between(time.Millisecond, 100*time.Millisecond), b.process, s.shard.load)
}

func (s *shard) load() {
	if s.epoch != s.stateLog.epoch {
		return
	}
	s.rules = share.NewCoordinator()
	s.rules.Configure(share.CoordinatorConfig{UpdatesPerSnapshot: 5, CheckpointRecords: 40})
	for _, r := range s.records[s.start:] {
		if err := s.rules.Replay(r); err != nil {
			s.w.Violate("a record of the state topic cannot be read: %v", err)
		}
	}
}

// ask sends a request to the share coordinator, and calls answered with the answer, and with the number of the last
// commit on which the answer depends. If no answer arrives, answered gets nil.
func (s *stateLog) ask(from *play.Process, q wire.ShareStateRequest, answered func(s *wire.ShareState, commit uint64)) {
	type answer struct {
		state  *wire.ShareState
		commit uint64
	}
	to := s.shard
	call(s.w, from, to.process, func(reply func(answer)) {
		if to.rules == nil || to.epoch != s.epoch {
			reply(answer{state: &wire.ShareState{Err: wire.NotCoordinator}})
			return
		}
		to.handle(q, func(state *wire.ShareState, commit uint64) { reply(answer{state, commit}) })
	}, func(a answer, _ bool) { answered(a.state, a.commit) })
}

func (s *shard) handle(q wire.ShareStateRequest, answer func(*wire.ShareState, uint64)) {
	e := s.rules.Handle(q, image{}, s.broker.now())
	if e.Begins {
		s.w.stats.Checkpoints++
	}
	if len(e.Records) == 0 && len(s.queue) == 0 {
		s.w.observe(q, e.Answer)
		answer(e.Answer, s.commits)
		return
	}
	if s.w.mutant == AnswersBeforeCommit {
		answer(e.Answer, s.commits)
		answer = func(*wire.ShareState, uint64) {}
	}
	if len(s.queue) == 0 || s.busy && len(s.queue) == 1 {
		s.queue = append(s.queue, &stateBatch{})
	}
	b := s.queue[len(s.queue)-1]
	b.records = append(b.records, e.Records...)
	b.begins, b.ends = b.begins || e.Begins, b.ends || e.Ends
	b.committed = append(b.committed, func() { s.w.observe(q, e.Answer) })
	b.answers = append(b.answers, func(commit uint64) { answer(e.Answer, commit) })
	s.flush()
}

// flush appends the first batch of the queue. The batch can be committed even if the coordinator dies before it learns of the
// commit.
func (s *shard) flush() {
	if s.busy || len(s.queue) == 0 {
		return
	}
	s.busy = true
	b := s.queue[0]
	commit := uint64(0)
	s.w.At(s.w.delay(), nil, func() {
		if s.epoch == s.stateLog.epoch {
			commit = s.commit(b)
		}
	})
	s.w.At(s.w.delay()+3*time.Millisecond, s.process, func() { s.appended(b, &commit) })
}

func (s *shard) appended(b *stateBatch, commit *uint64) {
	if s.epoch != s.stateLog.epoch {
		return
	}
	if *commit == 0 {
		s.w.At(time.Millisecond, s.process, func() { s.appended(b, commit) })
		return
	}
	s.queue, s.busy = s.queue[1:], false
	for _, answer := range b.answers {
		answer(*commit)
	}
	s.flush()
}

func (s *shard) commit(b *stateBatch) uint64 {
	if b.begins {
		s.mark = len(s.records)
	}
	s.records = append(s.records, b.records...)
	if b.ends {
		s.start = s.mark
		if s.w.mutant == CheckpointSkipsStates {
			s.start = len(s.records)
		}
	}
	s.commits++
	for _, tell := range b.committed {
		tell()
	}
	return s.commits
}

// image is a metadata image in which all topics exist.
type image struct{ wire.View }

// Partition implements wire.View.
func (image) Partition(wire.TopicID, int32) (wire.Partition, bool) { return wire.Partition{}, true }
