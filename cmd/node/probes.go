package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire/console"
)

// catchUpLogInterval is the time between two log messages that say why /insyncz fails.
const catchUpLogInterval = 30 * time.Second

// newInSyncCheck returns the function that answers /insyncz. The function returns nil if the broker is ready, and has caught
// up since its start. It logs what the broker waits for, because Kubernetes shows only the status of a failed probe.
func (n *Node) newInSyncCheck() func(context.Context) error {
	var catchUp actors.CatchUp
	var logged atomic.Pointer[time.Time]
	return func(ctx context.Context) error {
		if err := n.CheckReady(); err != nil {
			return err
		}
		err := catchUp.Check(ctx, n.broker)
		last, now := logged.Load(), n.opts.Now()
		if err != nil && (last == nil || now.Sub(*last) >= catchUpLogInterval) && logged.CompareAndSwap(last, &now) {
			n.log.Info("broker serves clients, but has not caught up yet", "why", err)
		}
		return err
	}
}

// startProbes opens the port for probes, if it is configured.
func (n *Node) startProbes(ctx context.Context, cfg console.Config) error {
	if n.cfg.AdminSecurity.Probes == "" {
		return nil
	}
	socket, err := listenAt(ctx, config.KeyProbes, n.cfg.AdminSecurity.Probes)
	if err != nil {
		return err
	}
	n.log.Info("answering probes", "address", socket.Addr().String())
	server := console.NewProbeServer(source{n}, n.log, cfg)
	context.AfterFunc(n.life, func() { _ = server.Close() }) // a probe that gets no answer counts as failed
	n.run("probe server", func() error {
		if err := server.Serve(newBoundedListener(socket, "probe", n.files.admin, n.log)); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("%s: %w", config.KeyProbes, err)
		}
		return nil
	})
	return nil
}
