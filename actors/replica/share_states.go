package replica

import (
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// This file reads and writes the states of share groups. The coordinators of __share_group_state keep them (actors/share).
// An answer comes back to the replica actor as a message. A window has the records that a group is processing in the
// partition.

// shareLoaded has the state of a share group.
type shareLoaded struct {
	window *shareWindow
	state  *wire.ShareState
	reset  wire.Offset // where the group begins, if no leader has chosen the start offset yet
	err    error
}

// shareWritten is the outcome of a write.
type shareWritten struct {
	window *shareWindow
	err    error
}

// shareChecked has the present state of a share group. The window uses this message to detect that its own copy of the
// state is out of date. This happens, for example, when an operator changes the group's offsets.
type shareChecked struct {
	window *shareWindow
	state  *wire.ShareState
}

// open adds the window of a group, and reads its state.
func (s *shareGroups) open(key wire.ShareKey) *shareWindow {
	image := s.sys.Image.Load()
	w := &shareWindow{key: key, image: image, config: shareConfigOf(image, key.Group), calls: make(map[share.Call]shareCall)}
	w.deadline = system.Alarm{Sys: s.sys, Actor: s.self, Message: &shareTick{window: w}}
	if s.windows == nil {
		s.windows = make(map[wire.GroupID]*shareWindow)
	}
	s.windows[key.Group] = w
	ps, self, reset, now := s.partitions, s.self, w.config.reset, s.sys.Now()
	q := &wire.ReadShareState{ShareKey: key, LeaderEpoch: s.epoch, Ends: s.epochEnds()}
	answered := func(state *wire.ShareState) {
		loaded := &shareLoaded{window: w, state: state, err: state.Err}
		if loaded.err != nil || state.StartOffset != wire.NoOffset {
			ps.Sys.Send(self, loaded)
			return
		}
		ps.Sys.Go(func() {
			loaded.reset, loaded.err = ps.firstShared(key.TopicPartition, reset.Timestamp(now))
			ps.Sys.Send(self, loaded)
		})
	}
	if s.partition.Tier() == nil || image.UncleanEpoch(key.Topic, key.Partition) == 0 {
		ps.AskShareState(q, answered)
		return w
	}
	h := ps.history(s.partition, s.log)
	ps.Sys.Go(func() {
		var err error
		if q.Ends, err = h.withTieredEpochs(q.Ends); err != nil {
			answered(&wire.ShareState{Err: err})
			return
		}
		ps.AskShareState(q, answered)
	})
	return w
}

// epochEnds returns the value of wire.ReadShareState.Ends.
func (s *shareGroups) epochEnds() (ends []wire.EpochEnd) {
	for _, e := range s.log.Epochs() {
		ends = append(ends, wire.EpochEnd{LeaderEpoch: e.LeaderEpoch - 1, EndOffset: e.StartOffset})
	}
	if s.log.LastEpoch() < s.epoch {
		ends = append(ends, wire.EpochEnd{LeaderEpoch: s.epoch - 1, EndOffset: s.log.EndOffset()})
	}
	return ends
}

// firstShared returns the offset at which a new group begins to read: that of the first record with the given timestamp
// or a later one. If all records are older, it returns the end of the log.
func (ps *Partitions) firstShared(tp wire.TopicPartition, timestamp int64) (wire.Offset, error) {
	q := wire.ListOffsets{Topic: tp.Topic, Partition: tp.Partition, CurrentEpoch: wire.NoEpoch, Timestamp: timestamp}
	listed := ps.awaitOffsets(ps.Sys.Lost(), []wire.ListOffsets{q}, nil)[0]
	if listed.Err == nil && listed.Offset == wire.NoOffset {
		q.Timestamp = wire.LatestTimestamp
		listed = ps.ListOffsets(&q)
	}
	return listed.Offset, listed.Err
}

func (s *shareGroups) onLoaded(msg *shareLoaded) {
	w := msg.window
	if !s.has(w) {
		return
	}
	if msg.err != nil {
		s.logger.Warn("state of a share group cannot be read", "group", w.key.Group, "err", msg.err)
		s.remove(w)
		for _, f := range w.queue {
			f.reply <- wire.ShareFetched{Err: shareError(msg.err), Leader: wire.NoHint}
		}
		return
	}
	w.rules = recordWindow(s.sys.Recordings, share.Open(w.key, s.epoch, msg.state, msg.reset, w.config.Config), s.sys.Now())
	w.rules.DropBelow(s.logStart())
	s.perform(w)
}

// reopen reads the state of a group again, because it was replaced or belongs to another leader now.
func (s *shareGroups) reopen(w *shareWindow) {
	s.logger.Info("state of a share group was changed, and is read again", "group", w.key.Group)
	s.remove(w)
	if len(w.queue) > 0 {
		next := s.open(w.key)
		next.queue, next.used = w.queue, w.used
	}
}

func (s *shareGroups) writeState(w *shareWindow, q *wire.WriteShareState) {
	self, send := s.self, s.sys.Send
	s.partitions.AskShareState(q, func(state *wire.ShareState) { send(self, &shareWritten{window: w, err: state.Err}) })
}

func (s *shareGroups) checkState(w *shareWindow, q *wire.SummarizeShareState) {
	self, send := s.self, s.sys.Send
	s.partitions.AskShareState(q, func(state *wire.ShareState) { send(self, &shareChecked{window: w, state: state}) })
}

// shareError returns the error for a member whose group has no state at the moment. Members look for the leader again after this error, and
// retry. They do not expect the errors of coordinators.
func shareError(err error) error {
	if code := wire.Code(err); code == wire.UnknownTopicOrPartition || code == wire.UnknownTopicID {
		return err
	}
	return wire.Errorf(wire.NotLeaderOrFollower, "the state of the share group is not available: %v", err)
}
