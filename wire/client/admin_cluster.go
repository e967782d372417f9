package client

import (
	"context"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Cluster describes the cluster and its metadata quorum.
type Cluster struct {
	ID         string
	Controller int32 // -1 if there is none
	Brokers    []Broker
	Voters     []Voter // brokers that vote on the metadata log
	Learners   []Voter // brokers that follow the metadata log and may become voters
}

// Broker describes a broker for operators.
type Broker = wire.ClusterBroker

// Voter describes a broker's copy of the metadata log.
type Voter = wire.QuorumMember

// Health describes the state of a cluster and how many failures it can survive.
type Health = wire.ClusterHealth

// PartitionName names a partition.
type PartitionName = wire.TopicNamePartition

// PartitionOutcome is the result of a request for one partition.
type PartitionOutcome = wire.PartitionOutcome

// Reassignment sets the replicas of a partition, preferred leader first. If Replicas is nil, it cancels the reassignment in progress.
type Reassignment = wire.Reassignment

// Removal describes the progress of removing a broker.
type Removal = wire.RemovedBroker

// Upgrade has the metadata versions before and after FinishUpgrade. Its field Behind lists the brokers that need a newer version of Troupe,
// because other brokers support a newer metadata version.
type Upgrade = wire.UpgradeProgress

// FinishUpgrade raises the metadata version of the cluster to the highest that every broker supports. Call it after all brokers have
// restarted with a new version of Troupe. Afterwards, brokers that do not support the new metadata version cannot join. With dryRun,
// FinishUpgrade only reports what it would do.
func (cl *Client) FinishUpgrade(ctx context.Context, dryRun bool) (Upgrade, error) {
	var reply wire.UpgradeProgress
	if err := cl.askWithRetries(ctx, wire.KindFinishUpgrade, &wire.FinishUpgrade{DryRun: dryRun}, &reply); err != nil {
		if dryRun {
			return Upgrade{}, fmt.Errorf("ask for the metadata versions: %w", err)
		}
		return Upgrade{}, fmt.Errorf("finish the upgrade: %w", err)
	}
	return reply, nil
}

// Reach returns an error if no broker answers.
func (cl *Client) Reach(ctx context.Context) error {
	return cl.askWithRetries(ctx, wire.KindMetadata, &wire.MetadataRequest{}, new(wire.MetadataReply))
}

// DescribeCluster describes the brokers and the metadata quorum.
func (cl *Client) DescribeCluster(ctx context.Context) (Cluster, error) {
	var reply wire.ClusterDescription
	if err := cl.askWithRetries(ctx, wire.KindDescribeCluster, &wire.Empty{}, &reply); err != nil {
		return Cluster{}, fmt.Errorf("describe the cluster: %w", err)
	}
	return Cluster{
		ID: reply.ClusterID, Controller: int32(reply.Quorum.Leader), Brokers: reply.Brokers,
		Voters: reply.Quorum.Voters, Learners: reply.Quorum.Learners,
	}, nil
}

// ClusterHealth returns the state of the cluster, and the number of broker failures that it survives.
func (cl *Client) ClusterHealth(ctx context.Context) (Health, error) {
	var reply wire.ClusterHealth
	if err := cl.askWithRetries(ctx, wire.KindClusterHealth, &wire.Empty{}, &reply); err != nil {
		return Health{}, fmt.Errorf("ask for the cluster's health: %w", err)
	}
	return reply, nil
}

// ElectLeaders makes the preferred replica of each partition its leader. The preferred replica is the first in the list of replicas. If
// unclean is true, ElectLeaders instead makes any live replica the leader of each partition that has no leader. Records that this replica
// does not have are lost. If no partitions are given, the call applies to all partitions. The result has an outcome for each partition.
func (cl *Client) ElectLeaders(ctx context.Context, unclean bool, partitions ...PartitionName) ([]PartitionOutcome, error) {
	var reply wire.PartitionOutcomes
	if err := cl.askForChange(ctx, wire.KindElectLeaders, &wire.ElectLeaders{Unclean: unclean, Partitions: partitions}, &reply); err != nil {
		return nil, fmt.Errorf("elect leaders: %w", err)
	}
	return reply.Partitions, nil
}

// Reassign starts or cancels reassignments. The outcomes are in the order of the arguments. A reassignment continues in the background.
// Reassignments lists the partitions whose reassignment has not ended.
func (cl *Client) Reassign(ctx context.Context, reassignments ...Reassignment) ([]PartitionOutcome, error) {
	var reply wire.PartitionOutcomes
	err := cl.askForChange(ctx, wire.KindAlterReassignments, &wire.AlterReassignments{Partitions: reassignments}, &reply)
	if err = checkCount(err, len(reply.Partitions), len(reassignments)); err != nil {
		return nil, fmt.Errorf("reassign partitions: %w", err)
	}
	return reply.Partitions, nil
}

// Reassignments returns the partitions whose reassignment has not ended, by topic.
func (cl *Client) Reassignments(ctx context.Context) (map[string][]PartitionInfo, error) {
	topics, err := cl.DescribeTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("list reassignments: %w", err)
	}
	underWay := make(map[string][]PartitionInfo)
	for i := range topics {
		for _, p := range topics[i].Partitions {
			if len(p.Adding)+len(p.Removing) > 0 {
				underWay[topics[i].Name] = append(underWay[topics[i].Name], p)
			}
		}
	}
	return underWay, nil
}

// RemoveBroker removes a broker permanently from the cluster. If Automatic is set in the result, the controller moves the
// broker's replicas and removes the broker by itself. Otherwise each call starts to move more replicas. In both cases
// the caller can repeat the call until Done is set in the result, or until the broker is no longer registered.
func (cl *Client) RemoveBroker(ctx context.Context, id int32) (Removal, error) {
	return cl.RemoveBrokerThrottled(ctx, id, 0)
}

// RemoveBrokerThrottled is like RemoveBroker, but limits the bytes per second that all moves of the removal copy
// together. A limit of 0 keeps that of an earlier call. The limit has no effect unless Automatic is set in the result.
func (cl *Client) RemoveBrokerThrottled(ctx context.Context, id int32, bytesPerSecond int64) (Removal, error) {
	return cl.removeBroker(ctx, &wire.RemoveBroker{Broker: wire.BrokerID(id), Rate: bytesPerSecond})
}

// KeepBroker cancels RemoveBroker. The controller cancels the copies that have not ended; before finish-upgrade, they continue.
func (cl *Client) KeepBroker(ctx context.Context, id int32) error {
	_, err := cl.removeBroker(ctx, &wire.RemoveBroker{Broker: wire.BrokerID(id), Cancel: true})
	return err
}

func (cl *Client) removeBroker(ctx context.Context, req *wire.RemoveBroker) (Removal, error) {
	var reply wire.RemovedBroker
	err := cl.askForChange(ctx, wire.KindRemoveBroker, req, &reply)
	switch {
	case err != nil && req.Cancel:
		return Removal{}, fmt.Errorf("cancel the removal of broker %d: %w", req.Broker, err)
	case err != nil:
		return Removal{}, fmt.Errorf("remove broker %d: %w", req.Broker, err)
	}
	return reply, nil
}

// Report describes the traffic, the health and the disks of a cluster, with its busiest topics and its groups that lag the most.
// Traffic is given as the number of records and bytes during an interval of ReportInterval, and not per second.
type Report = wire.ClusterReport

// ReportInterval is the time that each number in the history of a Report covers.
const ReportInterval = wire.SampleTime

// Report asks for a report with at most the given numbers of topics and groups. A broker collects a new report at most every two seconds.
func (cl *Client) Report(ctx context.Context, topics, groups int) (*Report, error) {
	reply := new(wire.ClusterReport)
	if err := cl.askWithRetries(ctx, wire.KindClusterReport, &wire.ClusterReportRequest{Topics: topics, Groups: groups}, reply); err != nil {
		return nil, fmt.Errorf("ask for a report about the cluster: %w", err)
	}
	return reply, nil
}

// StoreProbe is the result of a broker's test of its remote.storage.url.
type StoreProbe = wire.StoreProbe

// ProbeStore makes every broker put, get, list and delete a small object in the store of tiered topics. It returns a
// result for each broker, or none if the broker that gets the request is too old for tiered storage.
func (cl *Client) ProbeStore(ctx context.Context) ([]StoreProbe, error) {
	var reply wire.ClusterReport
	if err := cl.askWithRetries(ctx, wire.KindClusterReport, &wire.ClusterReportRequest{Probe: true}, &reply); err != nil {
		return nil, fmt.Errorf("test the store of tiered topics: %w", err)
	}
	return reply.Probes, nil
}

// Event is something that happened to a broker, to partitions or to a group, such as the loss of a broker.
type Event = wire.Event

// Events returns the last events of a cluster, the latest one first. The brokers keep about 200 events, and the last rebalances of each
// group.
func (cl *Client) Events(ctx context.Context) ([]Event, error) {
	var reply wire.ClusterReport
	if err := cl.askWithRetries(ctx, wire.KindClusterReport, &wire.ClusterReportRequest{Events: wire.MaxEvents}, &reply); err != nil {
		return nil, fmt.Errorf("ask for the last events of the cluster: %w", err)
	}
	return reply.Events, nil
}
