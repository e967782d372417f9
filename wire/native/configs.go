package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

func (c *conn) describeConfigs(f wire.Frame, admitted int) {
	var req wire.DescribeConfigsRequest
	err := wire.Parse(f.Body, &req)
	if n := len(req.Resources); err == nil && n > maxNamedResources {
		err = wire.Errorf(wire.InvalidRequest, "the request names %d resources, at most %d are allowed: send several requests", n, maxNamedResources)
	}
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	reply := wire.DescribeConfigsReply{Resources: make([]wire.DescribedConfigs, len(req.Resources))}
	client := c.client(f.Kind)
	for i, resource := range req.Resources {
		var entries []wire.ConfigEntry
		err := client.CheckConfigs(resource)
		if err == nil {
			entries, err = c.s.backend.DescribeConfigs(resource)
		}
		reply.Resources[i] = wire.DescribedConfigs{Err: c.clientError(f.Kind, err), Entries: entries}
	}
	c.answer(f.Correlation, admitted, wire.KindDescribeConfigs, &reply)
}

func (c *call) alterConfigs(ctx context.Context, req *wire.AlterConfigsRequest) wire.Message {
	return &wire.ErrorsReply{Errors: c.client.AlterConfigs(ctx, req.Changes, req.ValidateOnly, c.backend.AlterConfigs)}
}
