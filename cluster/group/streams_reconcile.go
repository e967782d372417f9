package group

import (
	"maps"
	"time"
)

// reconcile brings a member one step closer to its target, as in a consumer group:
//
//	it has tasks outside its target              -> it must revoke them, and receives no new active task: UNREVOKED_TASKS
//	it has revoked them                          -> it gets the group's epoch and the free tasks of its target
//	some tasks of its target are not free        -> UNRELEASED_TASKS; a later heartbeat assigns them
//	it has its whole target                      -> STABLE
//
// The members of a process share one directory for the state of a task, so a task is free only if no other member of the
// process has the task. For an active task, there is a second condition: the task must not be active in another process.
//
// The target can change the role of a task that the member already has. The member then keeps the task's data on its disk:
// an active task becomes a standby task at once, and a standby task becomes active once it is free.
func (c *streamsGroup) reconcile(t *turn, m *streamsMember, owned roles, reported bool) {
	if c.isReconciled(m) {
		return
	}
	if m.state == memberUnrevokedPartitions && (!reported || owned.overlaps(m.revoking)) {
		return // the member has not stopped all tasks that it must revoke
	}
	c.setCurrent(t, m, c.nextTasks(m, owned, reported))
	c.setRevokeDeadline(t, m, m.state == memberUnrevokedPartitions)
}

// nextTasks returns the next tasks of a member that has stopped all tasks that it was asked to revoke.
func (c *streamsGroup) nextTasks(m *streamsMember, owned roles, reported bool) currentTasks {
	has, target := m.assigned, m.target
	revoke := roles{has.active.minus(target.active), has.standby.minus(target.standby).minus(target.active)}
	keep := roles{has.active.common(target.active), has.standby.minus(revoke.standby)}
	keep.standby = keep.standby.plus(revoke.active.common(target.standby))
	if !revoke.empty() && (!reported || owned.overlaps(revoke)) {
		return currentTasks{progress{m.epoch, m.previousEpoch, memberUnrevokedPartitions}, keep, revoke.plus(m.revoking), m.since}
	}
	active := target.active.minus(has.active)
	free := active.filter(func(t task) bool {
		return (c.owners[t] == nil || c.owners[t] == m) && !c.heldByOthers(m, t)
	})
	standby := target.standby.minus(keep.standby)
	freeStandby := standby.filter(func(t task) bool { return !c.heldByOthers(m, t) })
	next := currentTasks{
		progress: m.inEpoch(c.assignmentEpoch),
		assigned: roles{keep.active.plus(free), keep.standby.minus(free).plus(freeStandby)}, since: maps.Clone(m.since),
	}
	if len(free) < len(active) || len(freeStandby) < len(standby) {
		next.state = memberUnreleasedPartitions
	}
	if next.since == nil {
		next.since = map[task]int32{}
	}
	maps.DeleteFunc(next.since, func(t task, _ int32) bool { return !next.assigned.active.has(t) })
	for _, t := range free {
		next.since[t] = c.assignmentEpoch
	}
	return next
}

// heldByOthers reports whether another member of the same process has the task in any role.
func (c *streamsGroup) heldByOthers(m *streamsMember, t task) bool {
	holder := c.holders[processTask{m.metadata.process, t}]
	return holder != nil && holder != m
}

// setCurrent changes and persists the current tasks of a member.
func (c *streamsGroup) setCurrent(t *turn, m *streamsMember, next currentTasks) {
	if m.equal(&next) {
		return
	}
	was := c.isReconciled(m)
	before := m.assigned.active.plus(m.revoking.active)
	c.release(m)
	m.currentTasks = next
	c.hold(m)
	t.emit(newStreamsCurrentRecord(c.group.id, m.id, &m.currentTasks))
	c.noteMoves(t, m, before, t.now)
	c.noteProgress(t, m, was)
}

func (s *currentTasks) equal(o *currentTasks) bool {
	return s.progress == o.progress && s.assigned.equal(o.assigned) && s.revoking.equal(o.revoking) && maps.Equal(s.since, o.since)
}

// hold adds a member to the indexes of its tasks.
func (c *streamsGroup) hold(m *streamsMember) {
	has := m.assigned.plus(m.revoking)
	for _, t := range has.active {
		if c.owners[t] == nil {
			c.owners[t] = m
		}
	}
	for _, t := range has.active.plus(has.standby) {
		if at := (processTask{m.metadata.process, t}); c.holders[at] == nil {
			c.holders[at] = m
		}
	}
}

// release removes a member from the indexes of its tasks.
func (c *streamsGroup) release(m *streamsMember) {
	has := m.assigned.plus(m.revoking)
	for _, t := range has.active {
		if c.owners[t] == m {
			delete(c.owners, t)
		}
	}
	for _, t := range has.active.plus(has.standby) {
		if at := (processTask{m.metadata.process, t}); c.holders[at] == m {
			delete(c.holders, at)
		}
	}
}

// noteMoves adds to the history which partitions a member has lost or received with its active tasks. Until the given time,
// the member had the active tasks in the set "before".
func (c *streamsGroup) noteMoves(t *turn, m *streamsMember, before taskSet, until time.Time) {
	h, has := &c.group.history, m.assigned.active.plus(m.revoking.active)
	c.eachSource(t, before.minus(has), func(topic string, partition int32) {
		h.owned(topic, partition, m.id)
		h.departed(topic, partition, m.id, until)
	})
	c.eachSource(t, has.minus(before), func(topic string, partition int32) { h.assigned(topic, partition, m.id, t.now) })
}

// eachSource calls f for each partition that the given tasks read.
func (c *streamsGroup) eachSource(t *turn, tasks taskSet, f func(topic string, partition int32)) {
	if len(tasks) == 0 || t.view == nil {
		return
	}
	for _, n := range c.sources(t.view, tasks) {
		for _, p := range n.Partitions {
			f(n.Topic, p)
		}
	}
}
