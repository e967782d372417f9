package metadata

import (
	"slices"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

// anyCommand draws a random command. The choices are such that the image accepts many of these commands.
func anyCommand(t *rapid.T, img *Image) Command {
	name := rapid.SampledFrom([]string{"a", "b", "c", "a.b", "a_b", "orders", "payments", "no way"})
	broker := rapid.Custom(func(t *rapid.T) wire.BrokerID { return wire.BrokerID(rapid.IntRange(1, 5).Draw(t, "broker")) })
	configs := rapid.SampledFrom([][2]string{
		{"retention.ms", "1000"},
		{"retention.ms", "-2"},
		{"min.insync.replicas", "2"},
		{"min.insync.replicas", "1"},
		{"nonsense", "1"},
		{"durability", "replicated"},
		{"unclean.leader.election.enable", "true"},
		{"cleanup.policy", "delete"},
	})
	switch rapid.IntRange(0, 13).Draw(t, "command") {
	case 0, 1:
		var topics []wire.NewTopic
		for range rapid.IntRange(1, 3).Draw(t, "topics") {
			n := wire.NewTopic{
				Name:              name.Draw(t, "name"),
				Partitions:        rapid.SampledFrom([]int32{-1, 0, 1, 2, 3, 64, 65, 140}).Draw(t, "partitions"),
				ReplicationFactor: rapid.SampledFrom([]int16{-1, 1, 2, 3, 4}).Draw(t, "factor"),
			}
			if rapid.IntRange(0, 3).Draw(t, "configured") == 0 {
				kv := configs.Draw(t, "config")
				n.Configs = []wire.ConfigValue{{Name: kv[0], Value: &kv[1]}}
			}
			topics = append(topics, n)
		}
		return CreateTopics{Topics: topics}
	case 2:
		return DeleteTopics{Topics: []wire.TopicRef{{Name: name.Draw(t, "name")}}}
	case 3:
		return CreatePartitions{Topics: []wire.MorePartitions{{
			Topic: name.Draw(t, "name"), Count: int32(rapid.IntRange(0, 200).Draw(t, "count")),
		}}}
	case 4:
		kv := configs.Draw(t, "config")
		res := wire.ConfigResource{Type: wire.ConfigTopic, Name: name.Draw(t, "name")}
		if rapid.Bool().Draw(t, "of brokers") {
			res = wire.ConfigResource{Type: wire.ConfigBroker, Name: rapid.SampledFrom([]string{"", "1", "9"}).Draw(t, "broker")}
		}
		op := wire.ConfigOp(rapid.IntRange(0, 4).Draw(t, "op"))
		return AlterConfigs{Changes: []wire.AlterConfigs{{
			Resource: res, Replace: rapid.Bool().Draw(t, "replace"), Changes: []wire.ConfigChange{{Name: kv[0], Op: op, Value: &kv[1]}},
		}}}
	case 5:
		r := registration(broker.Draw(t, "broker"), wire.Incarnation(rapid.IntRange(1, 1000).Draw(t, "incarnation")))
		r.RaftID = rapid.SampledFrom([]uint64{0, 1, 2, 3}).Draw(t, "raft id")
		r.BootID = rapid.SampledFrom([]string{"boot-1", "boot-2", ""}).Draw(t, "boot")
		r.Fenced = rapid.Bool().Draw(t, "fenced")
		r.Directories = someDirectories(t, r.ID)
		r.Endpoints = someEndpoints()[:rapid.IntRange(0, 2).Draw(t, "listeners")]
		return r
	case 6:
		var states []BrokerState
		for range rapid.IntRange(1, 3).Draw(t, "brokers") {
			id := broker.Draw(t, "broker")
			b, _ := img.Registration(id)
			states = append(states, BrokerState{
				ID: id, Epoch: b.Epoch, Fenced: rapid.Bool().Draw(t, "fenced"), ShuttingDown: rapid.IntRange(0, 3).Draw(t, "shutdown") == 0,
			})
		}
		return ChangeBrokers{Brokers: states}
	case 7:
		return AllocateProducerIDs{Broker: broker.Draw(t, "broker")}
	case 8:
		id := broker.Draw(t, "broker")
		b, _ := img.Registration(id)
		if rapid.Bool().Draw(t, "incomplete") {
			return CompleteRegistration{Broker: id, Incarnation: b.Incarnation, MetadataVersion: LatestMetadataVersion, Endpoints: someEndpoints()}
		}
		if rapid.Bool().Draw(t, "slow") {
			return ReportSlowDisks{Broker: id, Incarnation: b.Incarnation, Directories: someDirectories(t, id), Hung: someDirectories(t, id)}
		}
		return FailDirectories{Broker: id, Incarnation: b.Incarnation, Directories: someDirectories(t, id)}
	}
	return anyPartitionCommand(t, img)
}

// anyOperatorCommand draws one of the commands that an operator or the controller sends. Some of them concern the given
// partition.
func anyOperatorCommand(t *rapid.T, topic wire.Topic, n int32) Command {
	broker := rapid.Custom(func(t *rapid.T) wire.BrokerID { return wire.BrokerID(rapid.IntRange(1, 5).Draw(t, "broker")) })
	switch rapid.IntRange(0, 8).Draw(t, "operator command") {
	case 0:
		c := ElectLeaders{Unclean: rapid.Bool().Draw(t, "unclean")}
		if rapid.Bool().Draw(t, "one partition") {
			c.Partitions = []wire.TopicNamePartition{{Topic: topic.Name, Partition: n}}
		}
		return c
	case 1:
		return BalanceLeaders{To: []wire.BrokerID{broker.Draw(t, "to"), broker.Draw(t, "to")}}
	case 2:
		return RemoveBroker{Broker: broker.Draw(t, "broker"), Cancel: rapid.IntRange(0, 3).Draw(t, "cancel") == 0}
	case 3:
		return CompleteReassignments{}
	case 4:
		if rapid.IntRange(0, 3).Draw(t, "recovered") == 0 {
			return Recover{RaftID: 1}
		}
		return ElectReported{}
	}
	return AlterReassignments{Partitions: []wire.Reassignment{
		{Topic: topic.Name, Partition: n, Replicas: rapid.SliceOfN(broker, 0, 4).Draw(t, "target")},
		{Topic: topic.Name, Replicas: rapid.SliceOfN(broker, 1, 3).Draw(t, "target")},
	}}
}

// anyPlan draws a plan that begins or cancels a move of the given partition.
func anyPlan(t *rapid.T, img *Image, tp wire.TopicPartition, p *wire.Partition) Command {
	if len(p.Adding) > 0 {
		return ChangeMoves{Index: img.Index(), Cancel: []balance.Cancel{{TopicPartition: tp, Epoch: p.PartitionEpoch}}}
	}
	at := rapid.IntRange(0, len(p.Replicas)-1).Draw(t, "replica")
	m := balance.Move{
		TopicPartition: tp, Epoch: p.PartitionEpoch, Target: slices.Clone(p.Replicas), From: p.Replicas[at], Goal: balance.Shares,
		To: wire.BrokerID(rapid.IntRange(1, 5).Draw(t, "to")), Directory: uint8(rapid.IntRange(0, 1).Draw(t, "directory")),
	}
	if m.Target[at] = m.To; img.broker(m.From).Draining {
		m.Goal = balance.Drain
	}
	return ChangeMoves{Index: img.Index(), Begin: []balance.Move{m}}
}

// someDirectories draws some of the directories that a broker can have.
func someDirectories(t *rapid.T, id wire.BrokerID) (dirs []DirectoryID) {
	own := registration(id, 1).Directories[0]
	for _, dir := range []DirectoryID{own, own + "-2", own + "-3"} {
		if rapid.Bool().Draw(t, "directory") {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// anyPartitionCommand draws a command about a partition, mostly one that its leader sends.
func anyPartitionCommand(t *rapid.T, img *Image) Command {
	names := img.TopicNames()
	if len(names) == 0 {
		return DeleteTopics{}
	}
	topic, _ := img.Topic(rapid.SampledFrom(names).Draw(t, "topic"))
	n := int32(rapid.IntRange(0, int(topic.Partitions)-1).Draw(t, "partition"))
	p, _ := img.Partition(topic.ID, n)
	leader, _ := img.Registration(p.Leader)
	if rapid.IntRange(0, 3).Draw(t, "moved") == 0 {
		b, _ := img.Registration(rapid.SampledFrom(p.Replicas).Draw(t, "replica"))
		dir := rapid.SampledFrom(b.Directories).Draw(t, "directory")
		return MoveReplica{
			Topic: topic.ID, Partition: n, Broker: b.ID, Incarnation: b.Incarnation, Directory: dir.ID, Empty: rapid.Bool().Draw(t, "empty"),
		}
	}
	if rapid.IntRange(0, 3).Draw(t, "failed") == 0 {
		b, _ := img.Registration(rapid.SampledFrom(p.Replicas).Draw(t, "replica"))
		return FailReplicas{Broker: b.ID, Incarnation: b.Incarnation, Replicas: []wire.TopicPartition{
			{Topic: topic.ID, Partition: n}, {Topic: topic.ID, Partition: 0},
		}}
	}
	if rapid.IntRange(0, 3).Draw(t, "damaged") == 0 {
		b, _ := img.Registration(rapid.SampledFrom(p.Replicas).Draw(t, "replica"))
		return ReportDamage{
			Broker: b.ID, Incarnation: b.Incarnation, Condition: ReplicaCondition(rapid.IntRange(0, 3).Draw(t, "condition")),
			Replicas: []wire.TopicPartition{{Topic: topic.ID, Partition: n}, {Topic: topic.ID, Partition: 0}},
		}
	}
	if img.awaitsReportOf(topic.ID, n, p.Replicas[0]) && rapid.Bool().Draw(t, "reported") {
		b, _ := img.Registration(rapid.SampledFrom(p.Replicas).Draw(t, "replica"))
		reported := ReportedReplica{Topic: topic.ID, Partition: n, End: wire.Offset(rapid.IntRange(0, 9).Draw(t, "end"))}
		return ReportReplicas{Broker: b.ID, Incarnation: b.Incarnation, Replicas: []ReportedReplica{reported}}
	}
	if rapid.IntRange(0, 2).Draw(t, "planned") == 0 {
		return anyPlan(t, img, wire.TopicPartition{Topic: topic.ID, Partition: n}, &p)
	}
	if rapid.Bool().Draw(t, "by an operator") {
		return anyOperatorCommand(t, topic, n)
	}
	if rapid.Bool().Draw(t, "restarted") {
		return ReplicaRestarted{
			Topic: topic.ID, Partition: n, Broker: p.Leader, Incarnation: leader.Incarnation,
			LeaderEpoch: p.LeaderEpoch - wire.LeaderEpoch(rapid.IntRange(-1, 1).Draw(t, "epoch difference")),
		}
	}
	proposal := ISRProposal{Topic: topic.ID, Partition: n, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, id := range p.Replicas {
		if id == p.Leader || rapid.Bool().Draw(t, "member") {
			b, _ := img.Registration(id)
			proposal.ISR = append(proposal.ISR, ISRMember{id, b.Incarnation})
		}
	}
	if rapid.IntRange(0, 4).Draw(t, "stale") == 0 {
		proposal.PartitionEpoch--
	}
	return AlterPartitions{Broker: p.Leader, Incarnation: leader.Incarnation, Proposals: []ISRProposal{proposal}}
}
