package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

func (c *call) describeMirrors(ctx context.Context, req *wire.DescribeMirrors) wire.Message {
	list, err := c.backend.DescribeMirrors(ctx, *req)
	return orFailure(&list, err)
}

func (c *call) createMirror(ctx context.Context, req *wire.CreateMirror) wire.Message {
	plan, err := c.backend.CreateMirror(ctx, *req)
	return orFailure(&plan, err)
}

func (c *call) changeMirror(ctx context.Context, req *wire.ChangeMirror) wire.Message {
	return orFailure(&wire.Empty{}, c.backend.ChangeMirror(ctx, *req))
}
