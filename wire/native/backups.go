package native

import (
	"context"
	"errors"

	"github.com/troupe-mq/troupe/wire"
)

func (c *call) backupStatus(ctx context.Context) wire.Message {
	status := c.backend.BackupStatus(ctx)
	return &status
}

func (c *call) createBackup(ctx context.Context, req *wire.CreateBackup) wire.Message {
	begun, err := c.backend.CreateBackup(ctx, *req)
	return orFailure(&begun, err)
}

func (c *call) listBackups(ctx context.Context) wire.Message {
	list, err := c.backend.ListBackups(ctx)
	return orFailure(&list, err)
}

func (c *call) verifyBackup(ctx context.Context, req *wire.VerifyBackup) wire.Message {
	verified, err := c.backend.VerifyBackup(ctx, *req)
	return orFailure(&verified, err)
}

func (c *call) deleteBackup(ctx context.Context, req *wire.BackupRef) wire.Message {
	deleted, err := c.backend.DeleteBackup(ctx, *req)
	return orFailure(&deleted, err)
}

func (c *call) resumeDeletions(ctx context.Context) wire.Message {
	return orFailure(&wire.Empty{}, c.backend.ResumeDeletions(ctx))
}

func (c *call) restoreBackup(ctx context.Context, req *wire.RestoreBackup) wire.Message {
	begun, err := c.backend.RestoreBackup(ctx, *req)
	if errors.Is(err, wire.UnknownTopicOrPartition) { // in a Failure, this error would make clients repeat the request
		err = wire.Errorf(wire.ResourceNotFound, "%s", wire.Sentence(err))
	}
	return orFailure(&begun, err)
}

func (c *call) endHolds(ctx context.Context) wire.Message {
	return orFailure(&wire.Empty{}, c.backend.EndHolds(ctx))
}
