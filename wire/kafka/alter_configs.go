package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var alterConfigsShape = shape{
	flexible: 2,
	fields: []field{
		list(bytesOf(1), str(), list(str(), nullableStr())), // type, name, configs
		bytesOf(1), // validate only
	},
}

// alterConfigsMillis is the time limit of AlterConfigs and IncrementalAlterConfigs, since these requests do not have a field for it.
const alterConfigsMillis = 30_000

func (c *conn) alterConfigs(q *kmsg.AlterConfigsRequest) kmsg.Response {
	changes := make([]wire.AlterConfigs, len(q.Resources))
	for i := range q.Resources {
		r := &q.Resources[i]
		changes[i].Replace = true
		changes[i].Resource = wire.ConfigResource{Type: wire.ConfigResourceType(r.ResourceType), Name: r.ResourceName}
		for _, config := range r.Configs {
			changes[i].Changes = append(changes[i].Changes, wire.ConfigChange{Name: config.Name, Op: wire.OpSet, Value: config.Value})
		}
	}
	a := kmsg.NewPtrAlterConfigsResponse()
	for i, err := range c.applyConfigs(changes, q.ValidateOnly) {
		r := kmsg.NewAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName = q.Resources[i].ResourceType, q.Resources[i].ResourceName
		r.ErrorCode, r.ErrorMessage = c.codeAndMessage(err)
		a.Resources = append(a.Resources, r)
	}
	return a
}

// applyConfigs carries out the changes that the client may make, and returns one error or nil for each change.
func (c *conn) applyConfigs(changes []wire.AlterConfigs, validateOnly bool) []error {
	ctx, cancel := c.context(alterConfigsMillis)
	defer cancel()
	return c.client().AlterConfigs(ctx, changes, validateOnly, c.alterValidConfigs)
}

// alterValidConfigs passes the valid changes to the Backend.
func (c *conn) alterValidConfigs(ctx context.Context, changes []wire.AlterConfigs, validateOnly bool) []error {
	seen := make(map[wire.ConfigResource]int, len(changes))
	for i := range changes {
		seen[changes[i].Resource]++
	}
	errs := make([]error, len(changes))
	var asked []wire.AlterConfigs
	var positions []int // errs[positions[i]] is the result for asked[i]
	for i := range changes {
		errs[i] = c.checkChanges(&changes[i])
		if seen[changes[i].Resource] > 1 {
			errs[i] = wire.Errorf(wire.InvalidRequest, "the request names a resource twice: send one entry for each resource")
		}
		if errs[i] == nil {
			asked, positions = append(asked, changes[i]), append(positions, i)
		}
	}
	if len(asked) > 0 {
		for i, err := range c.server.backend.AlterConfigs(ctx, asked, validateOnly) {
			errs[positions[i]] = err
		}
	}
	return errs
}

func (c *conn) checkChanges(change *wire.AlterConfigs) error {
	if err := c.checkResource(change.Resource); err != nil {
		return err
	}
	if change.Resource.Type == wire.ConfigClientMetrics {
		// Kafka: stores the subscription. Troupe refuses it, since an operator would wait in vain for the metrics.
		return wire.Errorf(wire.InvalidRequest, "Troupe does not collect the metrics of clients (KIP-714), so it has no subscriptions for them")
	}
	seen := make(map[string]bool, len(change.Changes))
	for _, config := range change.Changes {
		switch {
		case seen[config.Name]:
			return wire.Errorf(wire.InvalidRequest, "the request names config %q twice", config.Name)
		case config.Op < wire.OpSet || config.Op > wire.OpSubtract:
			return wire.Errorf(wire.InvalidRequest, "operation %d on config %q is not known", config.Op, config.Name)
		case config.Value == nil && config.Op != wire.OpDelete:
			return wire.Errorf(wire.InvalidRequest, "config %q has no value: set one, or delete the config", config.Name)
		}
		seen[config.Name] = true
	}
	return nil
}
