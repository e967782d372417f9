package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// shareGroup is the state of a share group (KIP-932). Its members do not own partitions: the leader of a partition gives
// each record to one of the members. So no member waits until another one has revoked a partition.
//
// A share coordinator stores the progress of the group in each partition (package share). This progress is called the state
// of the partition. Members do not get a partition before the partition has a state (shares_states.go).
//
//	a member joins, leaves or subscribes to other topics -> the group's epoch grows
//	a partition of a subscribed topic gets a state       -> the group's epoch grows, too
//	epoch > assignmentEpoch                              -> the next heartbeat of any member assigns the partitions again
//	a member has an older epoch                          -> the reply to its next heartbeat has all partitions assigned to it
type shareGroup struct {
	memberTable[*shareMember]

	// Persisted state: the group's records contain it.
	loggedTopicsHash uint64 // hash of shareGroup.topics at the start of the group's epoch
	states           shareStates

	// Derived state.
	subscribers map[string]int  // for each topic, the number of members that subscribe to it
	stale       bool            // shareGroup.topics must be computed again
	topics      []assignorTopic // subscribed topics that have partitions with states, sorted by id
	work        stateWork
}

// shareMember is a member of a share group.
type shareMember struct {
	id       wire.MemberID
	metadata shareMetadata
	logged   bool // the log has the member's metadata
	target   assignment
	currentShares
	session
}

// currentShares has the epoch and the partitions that the coordinator last sent to the member.
type currentShares struct {
	progress

	assigned assignment
}

// ids implements tableMember. Share groups have no static members.
func (m *shareMember) ids() (member wire.MemberID, instance string) { return m.id, "" }

func (m *shareMember) sessionTimeout(c *Config) time.Duration { return c.ShareSessionTimeout }

// rebalanceTimeout implements tableMember. A member of a share group never has to revoke partitions.
func (m *shareMember) rebalanceTimeout() time.Duration { return 0 }

const (
	shareProtocolType = "share"
	shareAssignor     = "simple"
)

func newShareGroup(g *Group) *shareGroup {
	return &shareGroup{
		memberTable: newMemberTable(g, func(id wire.MemberID) *shareMember { return &shareMember{id: id} }),
		states:      newShareStates(), subscribers: map[string]int{}, stale: true, work: newStateWork(),
	}
}

func errShareGroup(id wire.GroupID) error {
	return wire.Errorf(wire.GroupIDNotFound, "group %q is a share group, which has no committed offsets", id)
}

// groupState returns the state of the group. As in Kafka, a share group is never rebalancing.
func (c *shareGroup) groupState() wire.GroupState {
	if c.empty() {
		return wire.GroupEmpty
	}
	return wire.GroupStable
}

// describe adds the details of a share group to its description.
func (c *shareGroup) describe(t *turn, d *wire.GroupDescription) {
	d.Epoch, d.AssignmentEpoch, d.Protocol = c.epoch, c.assignmentEpoch, shareAssignor
	for _, m := range c.members {
		d.Members = append(d.Members, wire.DescribedMember{
			Member: m.id, ClientID: m.metadata.clientID, ClientHost: m.metadata.clientHost, Rack: m.metadata.rack, Epoch: m.epoch,
			SubscribedTopics: m.metadata.topics, Assigned: namedTopics(t.view, m.assigned), Target: namedTopics(t.view, m.target),
			Silent: c.isSilent(t, m),
		})
	}
}

// deadline returns when Tick must run next.
func (c *shareGroup) deadline() time.Time { return earlier(c.memberTable.deadline(), c.work.retryAt) }

// tick removes members that missed a deadline.
func (c *shareGroup) tick(t *turn) {
	if departing, _ := c.overdueMembers(t); len(departing) > 0 {
		c.removeMembers(t, departing...)
	}
}

// topicsChanged handles a new metadata image.
func (c *shareGroup) topicsChanged(t *turn) {
	c.stale, c.work.unsynced = true, true
	if c.states.removeDeleted(t.view) {
		c.emitStates(t)
	}
}

// currentTopics returns the subscribed topics that have partitions with states. Members can get only these partitions.
func (c *shareGroup) currentTopics(view wire.View) []assignorTopic {
	if !c.stale {
		return c.topics
	}
	c.stale, c.topics = false, nil
	for name := range c.subscribers {
		topic, there := view.Topic(name)
		if ready := c.states.ready[topic.ID]; there && len(ready.partitions) > 0 {
			c.topics = append(c.topics, assignorTopic{id: topic.ID, name: name, partitions: int32(len(ready.partitions))})
		}
	}
	slices.SortFunc(c.topics, func(a, b assignorTopic) int { return compareTopicIDs(a.id, b.id) })
	return c.topics
}

// computeTargets assigns the partitions for the group's epoch.
func (c *shareGroup) computeTargets(t *turn) {
	topics := c.currentTopics(t.view)
	in := make([]sharer, 0, len(c.members))
	for _, m := range c.members {
		s := sharer{had: m.target}
		for i := range topics {
			if _, subscribed := slices.BinarySearch(m.metadata.topics, topics[i].name); subscribed {
				s.topics = append(s.topics, topics[i].id)
			}
		}
		in = append(in, s)
	}
	for i, target := range assignShares(in, c.states.ready) {
		if m := c.members[i]; !target.equal(m.target) {
			m.target = target
			t.emit(newTargetRecord(shareTargetRecord, c.group.id, m.id, target))
		}
	}
	c.setAssignmentEpoch(t)
}

// setAssignmentEpoch records that the members have target assignments for the group's epoch.
func (c *shareGroup) setAssignmentEpoch(t *turn) {
	c.assignmentEpoch = c.epoch
	c.countUnreconciled()
	t.emit(newTargetEpochRecord(shareTargetEpochRecord, c.group.id, c.epoch))
}

func (c *shareGroup) bumpEpoch(t *turn) {
	c.epoch++
	c.loggedTopicsHash = hashTopics(c.currentTopics(t.view))
	t.emit(newShareEpochRecord(c.group.id, c.epoch, c.loggedTopicsHash))
}

// emitTombstones deletes a group without members from the log. The caller must discard c afterwards.
func (c *shareGroup) emitTombstones(t *turn) {
	t.emitTombstones(c.group.id, "", shareTargetEpochRecord, shareStatesRecord, shareEpochRecord)
}
