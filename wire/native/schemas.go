package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

func (c *call) schemaRegistry(ctx context.Context, req *wire.RegistryRequest) wire.Message {
	serve := c.conn.s.cfg.SchemaRegistry
	if serve == nil {
		return &wire.Failure{Err: wire.Errorf(wire.UnsupportedVersion, "this listener has no schema registry")}
	}
	return serve(ctx, c.client, req)
}
