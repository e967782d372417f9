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
// It needs no deadline: it goes on while it makes progress, and otherwise returns an error that says what hangs.
func (n *Node) Stop(ctx context.Context) error {
	n.stopOnce.Do(func() { n.stopErr = n.stop(ctx) })
	return n.stopErr
}

const (
	// handOverPatience limits the time in which other brokers take over no partition. This broker serves clients meanwhile.
	handOverPatience = 5 * time.Second
	// networkTimeout limits each step of a stop that waits for clients or other brokers. It does not depend on the partitions.
	networkTimeout = 4 * time.Second
	// closePatience limits the time in which no log is closed. A disk operation that hangs is overdue by then.
	closePatience = storage.OverdueAfter + 2*progressInterval
)

func (n *Node) stop(ctx context.Context) error {
	// If the cluster was recovered without this broker, there is no handover. A handover needs the controller to elect other
	// leaders, and this broker has no link to the new controller.
	if n.broker != nil && n.serving.Load() && n.left.reason() == nil {
		n.handOver(ctx)
	}
	n.serving.Store(false)
	n.stopClients(ctx)
	n.end()
	return errors.Join(n.leaveCluster(ctx), n.closeWhileProgressing(ctx))
}

// closeWhileProgressing calls closeParts, and cancels it if the log directories make no progress.
func (n *Node) closeWhileProgressing(ctx context.Context) error {
	ctx, cancel := whileProgressing(ctx, closePatience, n.storageProgress, n.opts.StopProgressed)
	defer cancel()
	err := n.closeParts(ctx)
	if err == nil || !errors.Is(context.Cause(ctx), errNoProgress) {
		return err
	}
	cause := context.Cause(ctx)
	for _, d := range n.dirs {
		if op, overdue := d.Overdue(); overdue {
			cause = fmt.Errorf("%w: %s", cause, op.Complaint())
		}
	}
	return errors.Join(fmt.Errorf("the stop has made %w", cause), err)
}

// storageProgress returns the sum of storage.Dir.Progress over all log directories.
func (n *Node) storageProgress() (sum int64) {
	for _, d := range n.dirs {
		d.Overdue() // starts the clock of new operations, which the heartbeats no longer do
		sum += d.Progress()
	}
	return sum
}

// closeParts stops the actors, and closes the links, the log directories and the ports.
func (n *Node) closeParts(ctx context.Context) error {
	var errs []error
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
	for _, l := range []io.Closer{n.cluster, n.controllers, n.packets, n.admin, n.schemas.socket} {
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

// half returns a context with half of the time that is left, if ctx has a deadline.
// The early steps of Stop use this context, so that enough time remains to close the log directories.
func half(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// networkStep returns the context for a step that waits for clients or other brokers.
func networkStep(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := networkTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// handOver lets other brokers take over leadership while this one still serves clients.
func (n *Node) handOver(ctx context.Context) {
	ctx, enough := half(ctx)
	defer enough()
	ctx, cancel := whileProgressing(ctx, handOverPatience, func() int64 { return -n.countLed() }, n.opts.StopProgressed)
	defer cancel()
	if err := n.broker.HandOver(ctx); err != nil && !errors.Is(err, controller.ErrRemoved) { // a removed broker has no partitions
		n.log.Warn("stopping before other brokers have taken over all partitions", "err", err)
	}
}

// countLed returns the number of partitions that this broker leads.
func (n *Node) countLed() (led int64) {
	view := n.broker.View()
	for _, name := range view.TopicNames() {
		topic, _ := view.Topic(name)
		for number := range topic.Partitions {
			if p, ok := view.Partition(topic.ID, number); ok && p.Leader == n.broker.Self() {
				led++
			}
		}
	}
	return led
}

// disconnect closes the links and the cluster port.
func (n *Node) disconnect(ctx context.Context) error {
	ctx, cancel := networkStep(ctx)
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
		return fmt.Errorf("%s: %w", what, context.Cause(ctx))
	}
}

// stopClients sends the pending answers and disconnects the clients. Clients have networkTimeout to read their answers.
func (n *Node) stopClients(ctx context.Context) {
	ctx, cancel := networkStep(ctx)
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
	servers.Go(func() { n.schemas.shutdown(ctx) })
	servers.Wait()
	for _, port := range ports {
		errs = append(errs, port.acceptor.wait(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		n.log.Warn("disconnected clients that did not read their answers", "err", err)
	}
}
