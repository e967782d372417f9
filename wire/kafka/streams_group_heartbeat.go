package kafka

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

var (
	taskIDsField        = list(str(), listOf(bytesOf(4))) // subtopology, partitions
	taskOffsetsField    = list(str(), bytesOf(4), bytesOf(8))
	keyValuesField      = list(str(), str())
	internalTopicsField = list(str(), bytesOf(4), bytesOf(2), keyValuesField) // name, partitions, replication factor, configs
)

var streamsGroupHeartbeatShape = shape{
	flexible: 0,
	fields: []field{
		str(),
		str(),         // member
		bytesOf(4),    // member epoch
		bytesOf(4),    // endpoint information epoch
		nullableStr(), // instance
		nullableStr(), // rack
		bytesOf(4),    // rebalance timeout
		maybe( // topology
			bytesOf(4), // epoch
			list( // subtopologies
				str(),
				listOf(str()), // source topics
				listOf(str()), // source topic patterns
				internalTopicsField,
				listOf(str()), // repartition topics that the subtopology writes
				internalTopicsField,
				list(listOf(bytesOf(2)), listOf(bytesOf(2)), listOf(bytesOf(2))), // copartition groups
			),
		),
		taskIDsField, taskIDsField, taskIDsField, // active, standby and warm-up tasks
		nullableStr(),            // process
		maybe(str(), bytesOf(2)), // endpoint
		keyValuesField,           // client tags
		taskOffsetsField, taskOffsetsField,
		bytesOf(1), // shutdown of the application
	},
}

// Every answer to a heartbeat tells the member these two settings.
//
// Kafka: takes the values from internal settings. In Troupe, they are constants with Kafka's defaults.
const (
	taskOffsetInterval    = time.Minute
	acceptableRecoveryLag = 10_000
)

// streamsGroupHeartbeat answers the request with which a member of a streams group joins, stays in the group and gets its tasks
// (KIP-1071). If internal topics of the application are missing, this function creates them with the rights of the client, and
// asks the coordinator again.
//
// Kafka: creates the topics later, and the member waits for its next heartbeat.
func (c *conn) streamsGroupHeartbeat(q *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	ctx, cancel := c.context(groupMillis)
	defer cancel()
	asked := c.streamsHeartbeat(q)
	reply, err := &wire.StreamsHeartbeatReply{}, checkStreamsHeartbeat(q, asked.Topology)
	if err == nil {
		reply, err = askCoordinator[wire.StreamsHeartbeatReply](ctx, c, asked)
		if err == nil && len(reply.MissingTopics) > 0 {
			if problem := c.createInternalTopics(ctx, reply.MissingTopics); problem != "" {
				explainMissingTopics(reply, problem)
			} else {
				reply, err = askCoordinator[wire.StreamsHeartbeatReply](ctx, c, asked)
			}
		}
	}
	a := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	a.ErrorCode, a.ErrorMessage = c.codeAndMessage(err)
	if err != nil {
		return a
	}
	a.MemberID, a.MemberEpoch = string(reply.Member), reply.MemberEpoch
	a.HeartbeatIntervalMillis = int32(reply.HeartbeatInterval / time.Millisecond)
	a.TaskOffsetIntervalMillis, a.AcceptableRecoveryLag = int32(taskOffsetInterval/time.Millisecond), acceptableRecoveryLag
	a.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	for _, from := range reply.Statuses {
		s := kmsg.NewStreamsGroupHeartbeatResponseStatus()
		s.StatusCode, s.StatusDetail = int8(from.Code), from.Detail
		a.Status = append(a.Status, s)
	}
	if reply.Assigned {
		a.ActiveTasks, a.StandbyTasks, a.WarmupTasks = taskIDs(reply.Tasks.Active), taskIDs(reply.Tasks.Standby), taskIDs(reply.Tasks.Warmup)
	}
	a.EndpointInformationEpoch = reply.EndpointEpoch
	if reply.EndpointsTold {
		a.PartitionsByUserEndpoint = endpointPartitions(reply.Endpoints)
	}
	return a
}

func endpointPartitions(all []wire.EndpointPartitions) []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	list := []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{} // null would mean that nothing has changed
	for i := range all {
		e := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpoint()
		e.UserEndpoint.Host, e.UserEndpoint.Port = all[i].Host, all[i].Port
		for _, t := range all[i].Active {
			p := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition()
			p.Topic, p.Partitions = t.Topic, t.Partitions
			e.ActivePartitions = append(e.ActivePartitions, p)
		}
		for _, t := range all[i].Standby {
			p := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition()
			p.Topic, p.Partitions = t.Topic, t.Partitions
			e.StandbyPartitions = append(e.StandbyPartitions, p)
		}
		list = append(list, e)
	}
	return list
}

// createInternalTopics creates topics, and returns a description of the problem if it cannot create all of them.
func (c *conn) createInternalTopics(ctx context.Context, topics []wire.NewTopic) (problem string) {
	var failed []string
	client := c.client().As(rights.CreateTopics)
	for _, created := range client.CreateTopics(ctx, topics, false, c.changeTopics(0).CreateTopics) {
		if created.Err != nil && wire.Code(created.Err) != wire.TopicAlreadyExists { // another member may have created the topic at the same time
			failed = append(failed, created.Name+" ("+wire.Sentence(created.Err)+")")
		}
	}
	return strings.Join(failed[:min(len(failed), maxExplained)], ", ")
}

// maxExplained is the largest number of topics in the description of a problem.
const maxExplained = 3

// explainMissingTopics adds a problem to the status about missing internal topics.
func explainMissingTopics(reply *wire.StreamsHeartbeatReply, problem string) {
	for i := range reply.Statuses {
		if s := &reply.Statuses[i]; s.Code == wire.StreamsMissingInternalTopics {
			s.Detail += "; Creation failed: " + problem + "."
		}
	}
}

// checkStreamsHeartbeat makes the checks that the coordinator leaves out. The coordinator cannot distinguish null from an empty
// value, and does not check the names of topics.
func checkStreamsHeartbeat(q *kmsg.StreamsGroupHeartbeatRequest, topology *wire.StreamsTopology) error {
	empty := func(s *string) bool { return s != nil && *s == "" }
	told := q.ActiveTasks != nil
	switch {
	case q.Group == "":
		return wire.Errorf(wire.InvalidRequest, "GroupId can't be empty.")
	case empty(q.InstanceID):
		return wire.Errorf(wire.InvalidRequest, "InstanceId can't be empty.")
	case empty(q.RackID):
		return wire.Errorf(wire.InvalidRequest, "RackId can't be empty.")
	case told != (q.StandbyTasks != nil) || told != (q.WarmupTasks != nil):
		return wire.Errorf(wire.InvalidRequest, "If one task-type is non-null, all must be non-null.")
	case topology == nil:
		return nil
	}
	for _, name := range topology.Topics() {
		if wire.IsInternalTopic(name) {
			return wire.Errorf(wire.StreamsInvalidTopology, "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", name)
		}
		if !validTopicName(name) {
			return wire.Errorf(wire.StreamsInvalidTopology, "Topic names %.300s are not valid topic names.", name)
		}
	}
	return nil
}

func (c *conn) streamsHeartbeat(q *kmsg.StreamsGroupHeartbeatRequest) *wire.StreamsHeartbeat {
	asked := &wire.StreamsHeartbeat{
		Group: wire.GroupID(q.Group), Member: wire.MemberID(q.MemberID), MemberEpoch: q.MemberEpoch, EndpointEpoch: q.EndpointInformationEpoch,
		Instance: textOf(q.InstanceID), Rack: textOf(q.RackID), ClientID: string(c.request.clientID), ClientHost: wire.ClientHost(c.net.RemoteAddr()),
		Process: textOf(q.ProcessID), TagsTold: q.ClientTags != nil, Shutdown: q.ShutdownApplication, OwnedTold: q.ActiveTasks != nil,
		Owned: wire.StreamsTasks{Active: tasksOf(q.ActiveTasks), Standby: tasksOf(q.StandbyTasks), Warmup: tasksOf(q.WarmupTasks)},
	}
	if q.RebalanceTimeoutMillis >= 0 {
		asked.RebalanceTimeout = max(millis(q.RebalanceTimeoutMillis), time.Millisecond) // for the coordinator, 0 means that the timeout has not changed
	}
	if q.Topology != nil {
		asked.Topology = topologyOf(q.Topology)
	}
	if q.UserEndpoint != nil {
		asked.Endpoint = &wire.StreamsEndpoint{Host: q.UserEndpoint.Host, Port: q.UserEndpoint.Port}
	}
	for _, tag := range q.ClientTags {
		asked.Tags = append(asked.Tags, wire.StreamsSetting{Key: tag.Key, Value: tag.Value})
	}
	return asked
}

func tasksOf(all []kmsg.TaskIDs) []wire.TaskIDs {
	var tasks []wire.TaskIDs
	for i := range all {
		tasks = append(tasks, wire.TaskIDs{Subtopology: all[i].SubtopologyID, Partitions: all[i].Partitions})
	}
	return tasks
}

// taskIDs never returns nil, which would mean that the tasks have not changed.
func taskIDs(all []wire.TaskIDs) []kmsg.TaskIDs {
	tasks := make([]kmsg.TaskIDs, 0, len(all))
	for _, from := range all {
		t := kmsg.NewTaskIDs()
		t.SubtopologyID, t.Partitions = from.Subtopology, from.Partitions
		tasks = append(tasks, t)
	}
	return tasks
}

func topologyOf(q *kmsg.StreamsGroupHeartbeatRequestTopology) *wire.StreamsTopology {
	t := &wire.StreamsTopology{Epoch: q.Epoch}
	for i := range q.Subtopologies {
		from := &q.Subtopologies[i]
		s := wire.Subtopology{
			ID: from.SubtopologyID, Sources: from.SourceTopics, Patterns: from.SourceTopicRegex, Sinks: from.RepartitionSinkTopics,
			Changelogs: internalTopicsOf(from.StateChangelogTopics), Repartitions: internalTopicsOf(from.RepartitionSourceTopics),
		}
		for _, g := range from.CopartitionGroups {
			s.Copartitions = append(s.Copartitions, wire.Copartition{
				Sources: g.SourceTopics, Patterns: g.SourceTopicRegex, Repartitions: g.RepartitionSourceTopics,
			})
		}
		t.Subtopologies = append(t.Subtopologies, s)
	}
	return t
}

func internalTopicsOf(all []kmsg.TopicInfo) []wire.InternalTopic {
	var topics []wire.InternalTopic
	for i := range all {
		t := wire.InternalTopic{Name: all[i].Topic, Partitions: all[i].NumPartitions, ReplicationFactor: all[i].ReplicationFactor}
		for _, config := range all[i].Configs {
			t.Configs = append(t.Configs, wire.StreamsSetting{Key: config.Key, Value: config.Value})
		}
		topics = append(topics, t)
	}
	return topics
}
