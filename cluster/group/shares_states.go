package group

import (
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// For each partition that a share group reads, a share coordinator stores the progress of the group: the state of the
// partition. The group coordinator creates, replaces and deletes these states by sending requests to the share coordinators. For each
// event on the left, the group coordinator takes the steps on the right:
//
//	members subscribe to a topic            -> it creates the missing states; then the members get the partitions
//	an operator deletes a topic's offsets   -> it logs that the deletion has begun, deletes the states, and logs the end of the deletion
//	an operator deletes the group           -> it does this for all topics, and then deletes the group
//	an operator moves offsets               -> it replaces the states
//
// The requests are idempotent, so a new group coordinator can repeat them after a failure.

// shareStates lists the partitions that have a state. A record of the group in __consumer_offsets has the same list.
type shareStates struct {
	ready    map[wire.TopicID]shareTopic
	deleting map[wire.TopicID]string // names of topics whose states are being deleted
}

// shareTopic lists the partitions of a topic that have a state.
type shareTopic struct {
	name       string
	partitions []int32 // sorted
}

func newShareStates() shareStates {
	return shareStates{ready: map[wire.TopicID]shareTopic{}, deleting: map[wire.TopicID]string{}}
}

func (s *shareStates) add(topic wire.TopicID, name string, partition int32) {
	at := s.ready[topic]
	if i, found := slices.BinarySearch(at.partitions, partition); !found {
		s.ready[topic] = shareTopic{name, slices.Insert(slices.Clone(at.partitions), i, partition)}
	}
}

// removeDeleted removes topics that no longer exist, and reports whether there were any. The share coordinators themselves
// delete the states of these topics.
func (s *shareStates) removeDeleted(view wire.View) bool {
	before := len(s.ready) + len(s.deleting)
	exists := func(id wire.TopicID) bool {
		_, there := view.TopicByID(id)
		return there
	}
	maps.DeleteFunc(s.ready, func(id wire.TopicID, _ shareTopic) bool { return !exists(id) })
	maps.DeleteFunc(s.deleting, func(id wire.TopicID, _ string) bool { return !exists(id) })
	return len(s.ready)+len(s.deleting) < before
}

// stateWork tracks the unanswered requests that the group has sent to the share coordinators.
type stateWork struct {
	asks     map[uint64]*stateAsk
	last     uint64
	creating map[wire.TopicID]bool
	deleting map[wire.TopicID]bool
	unsynced bool      // syncStates must look for missing states and for deletions that have not ended
	retryAt  time.Time // when the group repeats requests that have failed; zero if there are none
	epoch    int32     // last state epoch that the group has used; share coordinators refuse lower ones
}

// stateAsk has the function that handles the answers to one list of requests (StateRequests).
type stateAsk struct {
	to   Call // call that done answers; 0 if there is none
	done func(t *turn, to Call, answers []*wire.ShareState)
}

func newStateWork() stateWork {
	return stateWork{asks: map[uint64]*stateAsk{}, creating: map[wire.TopicID]bool{}, deleting: map[wire.TopicID]bool{}, unsynced: true}
}

// stateRetryPause is the time after which the group sends failed requests to the share coordinators again.
const stateRetryPause = time.Second

// StatesAnswered handles the answers to the StateRequests with the given number. The list has one answer for each request,
// in the same order. For a request without an answer, the caller passes a ShareState with an error.
func (g *Group) StatesAnswered(number uint64, answers []*wire.ShareState, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	if g.shares != nil {
		if ask := g.shares.work.asks[number]; ask != nil {
			delete(g.shares.work.asks, number)
			ask.done(t, ask.to, answers)
		}
	}
	return g.effects(t)
}

func (c *shareGroup) ask(t *turn, to Call, requests []wire.ShareStateRequest, done func(*turn, Call, []*wire.ShareState)) {
	if len(requests) == 0 {
		done(t, to, nil)
		return
	}
	c.work.last++
	c.work.asks[c.work.last] = &stateAsk{to: to, done: done}
	t.states = append(t.states, StateRequests{Number: c.work.last, Requests: requests})
}

// cancel removes a call whose client no longer waits for the answer. The requests to the share coordinators continue.
func (c *shareGroup) cancel(call Call) {
	for _, ask := range c.work.asks {
		if ask.to == call {
			ask.to = 0
		}
	}
}

func (c *shareGroup) emitStates(t *turn) { t.emit(newShareStatesRecord(c.group.id, &c.states)) }

func (c *shareGroup) key(topic wire.TopicID, partition int32) wire.ShareKey {
	return wire.ShareKey{Group: c.group.id, TopicPartition: wire.TopicPartition{Topic: topic, Partition: partition}}
}

// epochBase is the Unix time from which state epochs count the seconds.
const epochBase = 1_600_000_000

// nextEpoch returns the state epoch for requests that create, replace or delete states. State epochs follow the clock, so
// that they also grow when a group is deleted and created again.
func (w *stateWork) nextEpoch(now time.Time) int32 {
	w.epoch = max(w.epoch, int32(now.Unix()-epochBase)) + 1
	return w.epoch
}

// raiseEpoch reports whether a share coordinator has refused a request because of its low state epoch. This happens if the
// clock of the group's previous coordinator was ahead. nextEpoch then returns an epoch that is high enough.
func (w *stateWork) raiseEpoch(a *wire.ShareState) bool {
	if wire.Code(a.Err) != wire.FencedStateEpoch || a.StateEpoch < w.epoch {
		return false
	}
	w.epoch = a.StateEpoch
	return true
}

// syncStates creates missing states, and continues deletions that have not ended.
func (c *shareGroup) syncStates(t *turn) {
	if !c.work.unsynced && !reached(c.work.retryAt, t.now) || t.view == nil {
		return
	}
	c.work.unsynced, c.work.retryAt = false, time.Time{}
	room := c.group.config.MaxRecordBytes/2 - len(newShareStatesRecord(c.group.id, &c.states).Value)
	for _, name := range slices.Sorted(maps.Keys(c.subscribers)) {
		topic, there := t.view.Topic(name)
		if !there || c.work.creating[topic.ID] || has(c.states.deleting, topic.ID) {
			continue
		}
		if room -= len(name) + 32 + 4*int(topic.Partitions); room < 0 {
			return // the members do not get the remaining topics, because the record would be too large
		}
		c.createStates(t, topic)
	}
	for _, id := range slices.SortedFunc(maps.Keys(c.states.deleting), compareTopicIDs) {
		if !c.work.deleting[id] {
			c.drop(t, 0, []wire.TopicID{id}, func(*turn, Call, []error) {})
		}
	}
}

// createStates creates the missing states of a topic.
func (c *shareGroup) createStates(t *turn, topic wire.Topic) {
	known := c.states.ready[topic.ID].partitions
	if len(known) == int(topic.Partitions) {
		return
	}
	start := wire.NoOffset
	if len(known) > 0 {
		start = 0 // the group reads this topic already, so it must read the new partitions from their beginning
	}
	var partitions []int32
	var requests []wire.ShareStateRequest
	epoch := c.work.nextEpoch(t.now)
	for p := range topic.Partitions {
		if _, found := slices.BinarySearch(known, p); !found {
			partitions = append(partitions, p)
			requests = append(requests, &wire.InitializeShareState{ShareKey: c.key(topic.ID, p), StateEpoch: epoch, StartOffset: start, Keep: true})
		}
	}
	c.work.creating[topic.ID] = true
	c.ask(t, 0, requests, func(t *turn, _ Call, answers []*wire.ShareState) {
		delete(c.work.creating, topic.ID)
		c.work.unsynced = true // the topic may have got more partitions since the requests were sent
		_, there := t.view.TopicByID(topic.ID)
		if !there || has(c.states.deleting, topic.ID) {
			return
		}
		for i, a := range answers {
			if a.Err != nil {
				c.retryStates(t)
				continue
			}
			c.states.add(topic.ID, topic.Name, partitions[i])
			c.stale = true
		}
		c.emitStates(t)
	})
}

// retryStates schedules the next run of syncStates after a request has failed.
func (c *shareGroup) retryStates(t *turn) {
	c.work.unsynced, c.work.retryAt = false, t.now.Add(stateRetryPause)
}

// drop deletes all states of the given topics. Then it calls done with one result for each topic: an error or nil.
func (c *shareGroup) drop(t *turn, to Call, topics []wire.TopicID, done func(*turn, Call, []error)) {
	var requests []wire.ShareStateRequest
	var of []int // for each request, the index of its topic
	epoch := c.work.nextEpoch(t.now)
	for i, id := range topics {
		topic, _ := t.view.TopicByID(id)
		for p := range topic.Partitions {
			of = append(of, i)
			requests = append(requests, &wire.DeleteShareState{ShareKey: c.key(id, p), StateEpoch: epoch})
		}
		if ready, known := c.states.ready[id]; known {
			delete(c.states.ready, id)
			c.states.deleting[id] = ready.name
			c.stale = true
		}
		c.work.deleting[id] = true
	}
	if len(topics) > 0 {
		c.emitStates(t)
	}
	c.ask(t, to, requests, func(t *turn, to Call, answers []*wire.ShareState) {
		errs := make([]error, len(topics))
		for i, a := range answers {
			if c.work.raiseEpoch(a) {
				c.drop(t, to, topics, done)
				return
			}
			if a.Err != nil {
				errs[of[i]] = a.Err
			}
		}
		for i, id := range topics {
			delete(c.work.deleting, id)
			if errs[i] == nil {
				delete(c.states.deleting, id)
				c.work.unsynced = true // members may have subscribed to the topic again
			} else {
				c.retryStates(t)
			}
		}
		c.emitStates(t)
		done(t, to, errs)
	})
}

// delete deletes a group without members, and all of its states.
func (c *shareGroup) delete(t *turn, call Call) {
	topics := slices.AppendSeq(slices.Collect(maps.Keys(c.states.ready)), maps.Keys(c.states.deleting))
	slices.SortFunc(topics, compareTopicIDs)
	c.drop(t, call, topics, func(t *turn, to Call, errs []error) {
		reply := &wire.DeletedGroup{}
		for _, err := range errs {
			if err != nil {
				reply.Err = wire.Errorf(wire.CoordinatorNotAvailable, "group %q still has states at share coordinators: retry: %v", c.group.id, err)
			}
		}
		switch {
		case reply.Err != nil:
		case !c.empty():
			reply.Err = wire.Errorf(wire.NonEmptyGroup, "a member has joined group %q", c.group.id)
		case c.group.shares == c:
			c.emitTombstones(t)
			c.group.shares = nil
		}
		t.answer(to, reply)
	})
}
