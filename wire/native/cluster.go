package native

import (
	"context"
	"errors"

	"github.com/troupe-mq/troupe/wire"
)

func (c *conn) describeLogDirs(f wire.Frame, admitted int) {
	c.answer(f.Correlation, admitted, f.Kind, &wire.DescribeLogDirsReply{Dirs: c.s.backend.LogDirs()})
}

func (c *call) describeCluster(ctx context.Context) wire.Message {
	described := c.backend.DescribeCluster(ctx)
	// The client gets the address that each broker has for the client's listener. A broker without this listener keeps
	// the address of another listener.
	for i := range described.Brokers {
		b := &described.Brokers[i]
		if e, ok := b.Endpoint(c.conn.caller.Listener); ok {
			b.Host, b.Port = e.Host, e.Port
		}
	}
	return &described
}

func (c *call) clusterHealth(ctx context.Context) wire.Message {
	health := c.backend.ClusterHealth(ctx)
	return &health
}

func (c *call) clusterReport(ctx context.Context, req *wire.ClusterReportRequest) wire.Message {
	report := c.backend.Observe(ctx).Top(req.Topics, req.Groups)
	if report.Events = nil; req.Events > 0 {
		report.Events = c.backend.Events(ctx)
		report.Events = report.Events[:min(req.Events, len(report.Events))]
	}
	if req.Probe {
		report.Probes = c.backend.ProbeStore(ctx)
	}
	return report
}

func (c *call) explain(ctx context.Context, req *wire.ExplainRequest) wire.Message {
	d, err := c.client.Explain(ctx, req, c.forwarder.Explain)
	if errors.Is(err, wire.UnknownTopicOrPartition) { // in a Failure, this error would make clients repeat the request
		d.Err, err = err, nil
	}
	return orFailure(&d, err)
}

func (c *call) listActors(ctx context.Context, req *wire.ListActors) wire.Message {
	return c.backend.ListActors(ctx, req)
}

func (c *call) listClients(_ context.Context, req *wire.ListClients) wire.Message {
	clients := c.conn.s.cfg.Connections.List(req, &c.conn.about)
	clients.Broker = c.backend.Self()
	return clients
}

func (c *call) electLeaders(ctx context.Context, req *wire.ElectLeaders) wire.Message {
	outcomes, err := c.backend.ElectLeaders(ctx, *req)
	return orFailure(&wire.PartitionOutcomes{Partitions: outcomes}, err)
}

func (c *call) alterReassignments(ctx context.Context, req *wire.AlterReassignments) wire.Message {
	outcomes, err := c.backend.AlterReassignments(ctx, *req)
	return orFailure(&wire.PartitionOutcomes{Partitions: outcomes}, err)
}

func (c *call) removeBroker(ctx context.Context, req *wire.RemoveBroker) wire.Message {
	removed, err := c.backend.RemoveBroker(ctx, *req)
	return orFailure(&removed, err)
}

func (c *call) balance(ctx context.Context, req *wire.BalanceRequest) wire.Message {
	balance, err := c.backend.Balance(ctx, *req)
	return orFailure(&balance, err)
}

func (c *call) releaseTopics(ctx context.Context, req *wire.ReleaseTopics) wire.Message {
	released, err := c.backend.ReleaseTopics(ctx, *req)
	if errors.Is(err, wire.UnknownTopicOrPartition) { // in a Failure, this error would make clients repeat the request
		err = wire.Errorf(wire.ResourceNotFound, "%s", wire.Sentence(err))
	}
	return orFailure(&released, err)
}

func (c *call) finishUpgrade(ctx context.Context, req *wire.FinishUpgrade) wire.Message {
	progress, err := c.backend.FinishUpgrade(ctx, *req)
	return orFailure(&progress, err)
}

func (c *call) gossipKeys(ctx context.Context) wire.Message {
	return &wire.GossipKeyList{Brokers: c.backend.DescribeGossipKeys(ctx)}
}

func (c *call) rotateGossipKey(ctx context.Context, req *wire.RotateGossipKey) wire.Message {
	rings, err := c.backend.RotateGossipKey(ctx, *req)
	return orFailure(&wire.GossipKeyList{Brokers: rings}, err)
}
