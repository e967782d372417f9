package actors

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// KnownMirrors returns the state of the mirrors a few seconds ago. It never waits. Only the controller's broker knows any.
func (b *Broker) KnownMirrors() wire.MirrorList { return b.mirrors.Known() }

// DescribeMirrors returns the state of mirrors.
func (b *Broker) DescribeMirrors(ctx context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	return b.mirrors.Describe(ctx, q)
}

// CreateMirror creates a mirror, or only says what it would copy.
func (b *Broker) CreateMirror(ctx context.Context, q wire.CreateMirror) (wire.MirrorPlan, error) {
	return b.mirrors.Create(ctx, q)
}

// ChangeMirror changes the state of a mirror or of its topics.
func (b *Broker) ChangeMirror(ctx context.Context, q wire.ChangeMirror) error {
	return b.mirrors.Change(ctx, q)
}
