package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/troupe-mq/troupe/cmd/config"
)

// RunWithRestarts calls run, which starts a broker and returns once the broker has stopped. It calls run again if the broker has
// ended to join another cluster (YieldedError, LeftBehindError), to use a disk that is mounted again (DirectoryBackError), or to
// copy the metadata of its cluster (ErrOutdatedMetadata). It returns any other result, and each result after the end of ctx.
func RunWithRestarts(ctx context.Context, cfg config.Config, log *slog.Logger, run func(config.Config) error) error {
	for {
		err := run(cfg)
		var left *LeftBehindError
		switch {
		case ctx.Err() != nil:
			return err
		case errors.As(err, new(*YieldedError)): // the data directory has the addresses of the cluster to join
		case errors.As(err, new(*DirectoryBackError)), errors.Is(err, ErrOutdatedMetadata):
		case errors.As(err, &left):
			cfg.Join = append(slices.Clone(cfg.Join), left.Join)
		default:
			return err
		}
		log.Warn("restarting broker", "reason", err)
	}
}
