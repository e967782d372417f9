package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// streamsGroup is the state of a group that uses the protocol of KIP-1071. Its members are the threads of a Kafka Streams
// application. The first member sends the topology of the application. The topology and the partition counts of its topics
// determine the internal topics and the tasks (streams_topology.go). The coordinator assigns the tasks (streams_assign.go),
// and each member reaches its target assignment (its target) by heartbeats, as in a consumer group.
//
//	a member joins or leaves                            -> the group's epoch grows
//	a topic of the topology or a setting changes        -> the group's epoch grows, too
//	topics are missing, or have wrong partition counts  -> NotReady: the members get no tasks, and heartbeats say what is wrong
//	epoch > assignmentEpoch                             -> the next heartbeat of any member computes new targets (Assigning)
//	a member has not reached its target                 -> each of its heartbeats brings it one step closer (Reconciling)
//	all members have reached their targets              -> Stable
//
// At most one member processes the records of a task. The members of a process share one directory for the state of a task.
// So only one member of a process can have the task, in the active role or in the standby role (see the type roles).
type streamsGroup struct {
	memberTable[*streamsMember]

	// Persisted state: the group's records contain it.
	logged   streamsEpochValue // content of the latest epoch record, without the group's epoch
	topology *wire.StreamsTopology

	// Derived state.
	owners       map[task]*streamsMember        // for each active task, the member that runs it or must still revoke it
	holders      map[processTask]*streamsMember // for each task in each process, the member that has the task in any role
	plan         topologyPlan                   // for the topics in the metadata image
	stale        bool                           // the fields "plan" and topicsHash must be computed again
	topicsHash   uint64                         // hash of the existing topics of the topology
	delayedUntil time.Time                      // end of the initial delay; zero after it
	shutdownBy   wire.MemberID                  // member that asked all members to stop
	// endpointEpoch is the version of the list that endpoints returns. A new coordinator starts with the present time in
	// seconds, so that its epochs are greater than those of the previous coordinator.
	endpointEpoch int32
}

// processTask is a task in a process.
type processTask struct {
	process string
	task    task
}

// streamsMember is a member of a Streams group.
type streamsMember struct {
	id       wire.MemberID
	metadata streamsMetadata
	logged   bool // the log has the member's metadata
	target   roles
	currentTasks
	session

	// unconfirmed is true if the coordinator has sent tasks that the member has not yet listed as owned.
	unconfirmed bool
}

// currentTasks is the member's progress towards its target.
type currentTasks struct {
	progress

	assigned roles          // tasks that the member may run
	revoking roles          // tasks that the member must stop and has not confirmed as stopped
	since    map[task]int32 // epochs in which the member got its active tasks; immutable
}

func (m *streamsMember) ids() (member wire.MemberID, instance string) {
	return m.id, m.metadata.instance
}

func (m *streamsMember) sessionTimeout(c *Config) time.Duration { return c.StreamsSessionTimeout }

func (m *streamsMember) rebalanceTimeout() time.Duration {
	return time.Duration(m.metadata.rebalanceTimeout) * time.Millisecond
}

func newStreamsGroup(g *Group) *streamsGroup {
	return &streamsGroup{
		memberTable: newMemberTable(g, func(id wire.MemberID) *streamsMember { return &streamsMember{id: id} }),
		logged:      streamsEpochValue{validatedEpoch: -1}, stale: true,
		owners: map[task]*streamsMember{}, holders: map[processTask]*streamsMember{},
	}
}

func (c *streamsGroup) groupState() wire.GroupState {
	if !c.empty() && (c.topology == nil || c.logged.validatedEpoch != c.topology.Epoch) {
		return wire.GroupNotReady
	}
	return c.memberTable.groupState()
}

// replan updates the plan for the present topics, and the hash of these topics.
func (c *streamsGroup) replan(view wire.View) error {
	if !c.stale {
		return nil
	}
	plan, err := planTopology(c.topology, view)
	if err != nil {
		return err
	}
	c.plan, c.topicsHash, c.stale = plan, hashTopics(requiredTopics(c.topology, view)), false
	return nil
}

// requiredTopics returns the existing topics of a topology, sorted by id.
func requiredTopics(t *wire.StreamsTopology, view wire.View) []assignorTopic {
	var topics []assignorTopic
	for _, name := range t.Topics() {
		if topic, there := view.Topic(name); there {
			topics = append(topics, assignorTopic{id: topic.ID, name: name, partitions: topic.Partitions})
		}
	}
	slices.SortFunc(topics, func(a, b assignorTopic) int { return compareTopicIDs(a.id, b.id) })
	return topics
}

// sources returns the partitions of the source topics that a member reads for its tasks.
func (c *streamsGroup) sources(view wire.View, tasks taskSet) []wire.NamedPartitions {
	byTopic := map[string][]int32{}
	for _, of := range tasks.ids() {
		for _, name := range c.sourceTopics(of.Subtopology) {
			topic, _ := view.Topic(name)
			for _, p := range of.Partitions {
				if p < topic.Partitions { // the topic may have fewer partitions than the subtopology has tasks
					byTopic[name] = append(byTopic[name], p)
				}
			}
		}
	}
	all := make([]topicPartitions, 0, len(byTopic))
	for name, partitions := range byTopic {
		all = append(all, topicPartitions{name, partitions})
	}
	return namedInOrder(view, all)
}

// sourceTopics returns the topics that a subtopology reads.
func (c *streamsGroup) sourceTopics(subtopology string) []string {
	for i := range c.topology.Subtopologies {
		if s := &c.topology.Subtopologies[i]; s.ID == subtopology {
			names := slices.Clone(s.Sources)
			for j := range s.Repartitions {
				names = append(names, s.Repartitions[j].Name)
			}
			return names
		}
	}
	return nil
}
