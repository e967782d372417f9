package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/storage"
)

// Stop hands leadership over to other brokers, answers pending requests, disconnects the clients, and then closes the other
// parts. The admin server answers until the log directories are closed. Stop returns when all parts are closed, or when ctx ends.
func (n *Node) Stop(ctx context.Context) error {
	n.stopOnce.Do(func() { n.stopErr = n.stop(ctx) })
	return n.stopErr
}

// handOverTimeout limits the time for other brokers to take over leadership. This broker serves clients meanwhile.
const handOverTimeout = 5 * time.Second

func (n *Node) stop(ctx context.Context) error {
	var errs []error
	// If the cluster was recovered without this broker, there is no handover. A handover needs the controller to elect other
	// leaders, and this broker has no link to the new controller.
	if n.broker != nil && n.serving.Load() && n.left.reason() == nil {
		n.handOver(ctx)
	}
	n.serving.Store(false)
	n.stopClients(ctx)
	n.end()
	errs = append(errs, n.leaveCluster(ctx))
	if n.broker != nil {
		errs = append(errs, n.broker.Stop(ctx))
	}
	errs = append(errs, n.disconnect(ctx))
	errs = append(errs, n.yield())
	errs = append(errs, within(ctx, "close the log directories", func() error { return closeDirectories(n.dirs) }))
	if n.console != nil {
		errs = append(errs, n.console.Shutdown(ctx))
	}
	if n.endAudit != nil {
		n.endAudit()
	}
	for _, p := range n.clients {
		_ = p.socket.Close()
	}
	for _, l := range []io.Closer{n.cluster, n.controllers, n.packets, n.admin} {
		if l != nil {
			_ = l.Close()
		}
	}
	errs = append(errs, within(ctx, "wait until the tasks of the broker have ended", func() error {
		n.tasks.Wait()
		return nil
	}))
	return errors.Join(errs...)
}

// half returns a context with half of the time that is left. The early steps of Stop use this context, so that enough
// time remains to close the log directories.
func half(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// handOver lets other brokers take over leadership while this one still serves clients.
func (n *Node) handOver(ctx context.Context) {
	ctx, enough := half(ctx)
	defer enough()
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := n.broker.HandOver(ctx); err != nil && !errors.Is(err, controller.ErrRemoved) { // a removed broker has no partitions
		n.log.Warn("stopping before other brokers have taken over all partitions", "err", err)
	}
}

// disconnect closes the links and the cluster port.
func (n *Node) disconnect(ctx context.Context) error {
	ctx, cancel := half(ctx)
	defer cancel()
	var errs []error
	if n.links != nil {
		if err := n.links.Close(ctx); err != nil {
			errs = append(errs, fmt.Errorf("close the links: %w", err))
		}
	}
	for _, port := range n.ports {
		port.acceptor.close()
		if err := port.acceptor.wait(ctx); err != nil {
			errs = append(errs, fmt.Errorf("close the cluster port: %w", err))
		}
	}
	return errors.Join(errs...)
}

// closeDirectories closes and unlocks log directories. Each replica closes its own log. So a log is still open only if its replica
// has not stopped in time.
func closeDirectories(dirs []*storage.Dir) error {
	var errs []error
	for _, d := range dirs {
		errs = append(errs, d.CloseInUse())
	}
	return errors.Join(errs...)
}

// within calls f, but waits for it only until ctx ends, so that the process can end although a disk hangs.
func within(ctx context.Context, what string, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", what, ctx.Err())
	}
}

// stopClients sends the pending answers and disconnects the clients. Clients have half of the remaining time to read their
// answers.
func (n *Node) stopClients(ctx context.Context) {
	ctx, cancel := half(ctx)
	defer cancel()
	var ports []*mux
	for _, p := range n.clients {
		if p.mux != nil {
			p.mux.acceptor.close()
			ports = append(ports, p.mux)
		}
	}
	var servers sync.WaitGroup
	errs := make([]error, 2)
	if n.hasOpened() {
		servers.Go(func() { errs[0] = n.kafka.Shutdown(ctx) })
		servers.Go(func() { errs[1] = n.native.Shutdown(ctx) })
	}
	servers.Wait()
	for _, port := range ports {
		errs = append(errs, port.acceptor.wait(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		n.log.Warn("disconnected clients that did not read their answers", "err", err)
	}
}
