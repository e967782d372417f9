package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// task runs a request on a new goroutine and sends the result to the client. The result is a *wire.Failure if the whole
// request has failed. If MaxCalls tasks of the connection run already, task first waits until one of them ends. Meanwhile the
// connection reads no further requests.
func (c *conn) task(f wire.Frame, admitted int, run func(context.Context) wire.Message) {
	c.quota.Wait()
	select {
	case c.slots.calls <- struct{}{}:
	case <-c.ctx.Done():
		c.out.put(answer{admitted: admitted})
		return
	}
	correlation, kind := f.Correlation, f.Kind
	work := c.work.Move()
	c.tasks.Go(func() {
		defer func() { <-c.slots.calls }()
		defer work.Give()
		ctx, cancel := context.WithTimeout(c.ctx, c.s.cfg.CallTimeout)
		defer cancel()
		m := run(ctx)
		answerKind := kind
		if _, failed := m.(*wire.Failure); failed {
			answerKind = wire.KindFailed
		}
		c.clientErrors(kind, m)
		c.answer(correlation, admitted, answerKind, m)
	})
}

// clientErrors replaces the errors in an answer by those that the client gets: see clientError. It does not change answers whose
// errors always have a Kafka code, such as the replies of coordinators.
func (c *conn) clientErrors(kind wire.Kind, m wire.Message) {
	switch m := m.(type) {
	case *wire.Failure:
		m.Err = c.clientError(kind, m.Err)
	case *wire.CreateTopicsReply:
		for i := range m.Topics {
			m.Topics[i].Err = c.clientError(kind, m.Topics[i].Err)
		}
	case *wire.DeleteTopicsReply:
		for i := range m.Topics {
			m.Topics[i].Err = c.clientError(kind, m.Topics[i].Err)
		}
	case *wire.ListOffsetsReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.OffsetForEpochsReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.AppendTimesReply:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.PartitionOutcomes:
		for i := range m.Partitions {
			m.Partitions[i].Err = c.clientError(kind, m.Partitions[i].Err)
		}
	case *wire.GossipKeyList:
		for i := range m.Brokers {
			m.Brokers[i].Err = c.clientError(kind, m.Brokers[i].Err)
		}
	case *wire.GroupList:
		m.Err = c.clientError(kind, m.Err)
	case *wire.DeleteACLsReply:
		for i := range m.Results {
			m.Results[i].Err = c.clientError(kind, m.Results[i].Err)
		}
	case *wire.ErrorsReply:
		for i := range m.Errors {
			m.Errors[i] = c.clientError(kind, m.Errors[i])
		}
	}
}

// call serves a request that waits for the controller, a replica or a coordinator.
func (c *conn) call(f wire.Frame, admitted int) {
	run, err := c.prepare(f, c.client(f.Kind))
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	c.task(f, admitted, run)
}

// prepare decodes a request and returns the function that carries it out. That function runs later, and must not use the
// frame.
func (c *conn) prepare(f wire.Frame, client rights.Client) (func(context.Context) wire.Message, error) {
	backend := c.s.backend
	switch f.Kind {
	case wire.KindDeleteRecords:
		req := new(wire.DeleteRecords)
		return func(ctx context.Context) wire.Message {
			if err := client.CheckTopicID(req.Topic); err != nil {
				return &wire.Failure{Err: err}
			}
			start, err := c.s.forwarder.DeleteRecords(ctx, req)
			return orFailure(&wire.DeleteRecordsReply{LogStartOffset: start}, err)
		}, wire.Parse(f.Body, req)
	case wire.KindAppendTimes:
		req := new(wire.AppendTimesRequest)
		return func(ctx context.Context) wire.Message {
			return &wire.AppendTimesReply{Partitions: rights.EachTopic(client, req.Partitions,
				func(q *wire.AppendTimeQuery) wire.TopicID { return q.Topic },
				func(allowed []wire.AppendTimeQuery) []wire.AppendTime { return c.s.forwarder.AppendTimes(ctx, allowed) },
				func(err error) wire.AppendTime { return wire.AppendTime{Err: err} })}
		}, wire.Parse(f.Body, req)
	case wire.KindInitProducerID:
		req := new(wire.InitProducerID)
		return func(ctx context.Context) wire.Message {
			if err := client.CheckIdempotent(); err != nil {
				return &wire.Failure{Err: err}
			}
			identity, err := backend.InitProducerID(ctx, *req)
			return orFailure(&identity, err)
		}, wire.Parse(f.Body, req)
	case wire.KindCreateTopics:
		req, topics := new(wire.CreateTopicsRequest), c.changeTopics()
		return func(ctx context.Context) wire.Message {
			return &wire.CreateTopicsReply{Topics: client.CreateTopics(ctx, req.Topics, req.ValidateOnly, topics.CreateTopics)}
		}, wire.Parse(f.Body, req)
	case wire.KindDeleteTopics:
		req, topics := new(wire.DeleteTopicsRequest), c.changeTopics()
		return func(ctx context.Context) wire.Message {
			return &wire.DeleteTopicsReply{Topics: client.DeleteTopics(ctx, req.Topics, topics.DeleteTopics)}
		}, wire.Parse(f.Body, req)
	case wire.KindCreatePartitions:
		req, topics := new(wire.CreatePartitionsRequest), c.changeTopics()
		return func(ctx context.Context) wire.Message {
			return &wire.ErrorsReply{Errors: client.CreatePartitions(ctx, req.Topics, req.ValidateOnly, topics.CreatePartitions)}
		}, wire.Parse(f.Body, req)
	case wire.KindAlterConfigs:
		req := new(wire.AlterConfigsRequest)
		return func(ctx context.Context) wire.Message {
			return &wire.ErrorsReply{Errors: client.AlterConfigs(ctx, req.Changes, req.ValidateOnly, backend.AlterConfigs)}
		}, wire.Parse(f.Body, req)
	default:
		return c.prepareCluster(f, client)
	}
}

// changeTopics returns a TopicBackend that changes topics, and counts these changes against the client's quota.
func (c *conn) changeTopics() throttle.TopicBackend {
	client := c.quota // a copy for the goroutine that changes the topics
	return &throttle.Topics{TopicBackend: c.s.backend, Client: &client}
}

// prepareCluster decodes an operator's question about the cluster, and returns the function that answers it.
func (c *conn) prepareCluster(f wire.Frame, client rights.Client) (func(context.Context) wire.Message, error) {
	backend := c.s.backend
	switch f.Kind {
	case wire.KindDescribeCluster:
		return func(ctx context.Context) wire.Message {
			described := backend.DescribeCluster(ctx)
			// The client gets the address that each broker has for the client's listener. A broker without this listener keeps
			// the address of another listener.
			for i := range described.Brokers {
				b := &described.Brokers[i]
				if e, ok := b.Endpoint(c.caller.Listener); ok {
					b.Host, b.Port = e.Host, e.Port
				}
			}
			return &described
		}, nil
	case wire.KindClusterHealth:
		return func(ctx context.Context) wire.Message {
			health := backend.ClusterHealth(ctx)
			return &health
		}, nil
	case wire.KindClusterReport:
		req := new(wire.ClusterReportRequest)
		return func(ctx context.Context) wire.Message {
			report := backend.Observe(ctx).Top(req.Topics, req.Groups)
			if report.Events = nil; req.Events > 0 {
				report.Events = backend.Events(ctx)
				report.Events = report.Events[:min(req.Events, len(report.Events))]
			}
			return report
		}, wire.Parse(f.Body, req)
	case wire.KindListActors:
		req := new(wire.ListActors)
		return func(ctx context.Context) wire.Message { return backend.ListActors(ctx, req) }, wire.Parse(f.Body, req)
	case wire.KindListClients:
		req := new(wire.ListClients)
		return func(context.Context) wire.Message {
			clients := c.s.cfg.Connections.List(req, &c.about)
			clients.Broker = backend.Self()
			return clients
		}, wire.Parse(f.Body, req)
	default:
		return c.prepareChangeOfCluster(f, client)
	}
}

// prepareChangeOfCluster decodes a request with which an operator changes the cluster, and returns the function that carries it out.
func (c *conn) prepareChangeOfCluster(f wire.Frame, client rights.Client) (func(context.Context) wire.Message, error) {
	backend := c.s.backend
	switch f.Kind {
	case wire.KindElectLeaders:
		req := new(wire.ElectLeaders)
		return func(ctx context.Context) wire.Message {
			outcomes, err := backend.ElectLeaders(ctx, *req)
			return orFailure(&wire.PartitionOutcomes{Partitions: outcomes}, err)
		}, wire.Parse(f.Body, req)
	case wire.KindAlterReassignments:
		req := new(wire.AlterReassignments)
		return func(ctx context.Context) wire.Message {
			outcomes, err := backend.AlterReassignments(ctx, *req)
			return orFailure(&wire.PartitionOutcomes{Partitions: outcomes}, err)
		}, wire.Parse(f.Body, req)
	case wire.KindRemoveBroker:
		req := new(wire.RemoveBroker)
		return func(ctx context.Context) wire.Message {
			removed, err := backend.RemoveBroker(ctx, *req)
			return orFailure(&removed, err)
		}, wire.Parse(f.Body, req)
	case wire.KindFinishUpgrade:
		req := new(wire.FinishUpgrade)
		return func(ctx context.Context) wire.Message {
			progress, err := backend.FinishUpgrade(ctx, *req)
			return orFailure(&progress, err)
		}, wire.Parse(f.Body, req)
	case wire.KindGossipKeys:
		return func(ctx context.Context) wire.Message {
			return &wire.GossipKeyList{Brokers: backend.DescribeGossipKeys(ctx)}
		}, nil
	case wire.KindRotateGossipKey:
		req := new(wire.RotateGossipKey)
		return func(ctx context.Context) wire.Message {
			rings, err := backend.RotateGossipKey(ctx, *req)
			return orFailure(&wire.GossipKeyList{Brokers: rings}, err)
		}, wire.Parse(f.Body, req)
	default:
		return c.prepareGroups(f, client)
	}
}

// orFailure returns m, or a Failure if err is set.
func orFailure(m wire.Message, err error) wire.Message {
	if err != nil {
		return &wire.Failure{Err: err}
	}
	return m
}
