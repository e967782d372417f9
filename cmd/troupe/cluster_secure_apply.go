package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// rollout restarts brokers one after the other with the settings of one step.
type rollout struct {
	command string // restarts one broker; the shell runs it
	closing bool   // whether this is the step that closes the open ports
	timeout time.Duration
	yes     bool
}

// run restarts the brokers that do not have the settings of the step yet.
func (r *rollout) run(cmd *cobra.Command, std streams, bootstrap string, s *securing) error {
	var left []*securedBroker
	var names []string
	for i := range s.brokers {
		b := &s.brokers[i]
		if r.closing && !b.plan.Done(false) {
			return fmt.Errorf("broker %d is not ready for this step: run the command without --close first, and move the clients", b.ID)
		}
		if !b.plan.Done(r.closing) {
			left, names = append(left, b), append(names, fmt.Sprint(b.ID))
		}
	}
	if len(left) == 0 {
		done := "All brokers have their new settings. " + s.afterFirstStep()
		if s.done() {
			done = "The open ports of all brokers are closed."
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", done)
		return err
	}
	ctx := cmd.Context()
	c, err := connect(ctx, bootstrap)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the command has ended, so an error does not matter
	interrupts, err := r.awaitReady(ctx, std, c, len(s.brokers))
	if err != nil {
		return err
	}
	question := "Brokers " + strings.Join(names, ", ") + " will be restarted, one after the other."
	if len(names) == 1 {
		question = "Broker " + names[0] + " will be restarted."
	}
	if interrupts != "" {
		question += " Clients have to wait for a moment, because " + interrupts + "."
	}
	if open := s.onOpenListeners(); r.closing && len(open) > 0 {
		question += " These clients will be disconnected permanently: " + strings.Join(open, ", ") + "."
	}
	if r.yes {
		note(ctx, "%s", question)
	}
	if err := confirm(ctx, std, r.yes, question); err != nil {
		return err
	}
	for _, b := range left {
		if err := r.restart(ctx, std, c, s, b); err != nil {
			return fmt.Errorf("broker %d: %w; once this is fixed, run the command again to continue", b.ID, err)
		}
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "broker %d: restarted with %s\n", b.ID, r.settingsFile()); err != nil {
			return err
		}
		if err := r.await(ctx, std, c, interrupts == ""); err != nil {
			return fmt.Errorf("after the restart of broker %d: %w; once this is fixed, run the command again to continue",
				b.ID, err)
		}
	}
	next := s.afterFirstStep()
	switch {
	case r.closing && s.ownUsers:
		next = "The open ports are closed."
	case r.closing:
		next = "The open ports are closed. From now on, add to each command of troupe:\n  " + s.loginHint(s.brokers[0].plan.Address)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), next)
	return err
}

// afterFirstStep says what the operator does after the first step.
func (s *securing) afterFirstStep() string {
	if s.closesListeners() {
		return "Next, move the clients to the new listener. Then run the command again with --close."
	}
	return "Next, run the command again with --close."
}

func (r *rollout) settingsFile() string {
	if r.closing {
		return closedFile
	}
	return bothFile
}

// minTolerantBrokers is the size of the smallest cluster that has a majority while one broker restarts.
const minTolerantBrokers = 3

// survivalTimeout limits how long awaitReady waits until the cluster could survive the failure of a broker.
const survivalTimeout = time.Minute

// awaitReady waits until the cluster is ready for the first restart. If a restart will make clients wait, awaitReady
// returns the reason: for example, there is only one broker. Otherwise it returns "".
func (r *rollout) awaitReady(ctx context.Context, std streams, c *client.Client, brokers int) (interrupts string, err error) {
	if brokers >= minTolerantBrokers {
		timeout := min(survivalTimeout, r.timeout)
		health, ready, err := askHealth(ctx, std, c, announcedSurvival(std, timeout), timeout)
		if err != nil || ready {
			return "", explain(err, "")
		}
		if health.Healthy {
			return firstReason(&health), nil
		}
	}
	if err := r.await(ctx, std, c, false); err != nil {
		return "", err
	}
	health, err := c.ClusterHealth(ctx)
	return firstReason(&health), explain(err, "")
}

func firstReason(h *client.Health) string {
	return strings.TrimSuffix(cmp.Or(slices.Concat(h.Reasons, []string{"the cluster does not survive the failure of a broker"})...), ".")
}

// await waits until the cluster is healthy. If the parameter "survives" is true, the cluster must also be able to survive the
// failure of any one broker.
func (r *rollout) await(ctx context.Context, std streams, c *client.Client, survives bool) error {
	enough := func(h *client.Health) bool { return h.Healthy }
	if survives {
		enough = survivesFailure
	}
	health, ready, err := askHealth(ctx, std, c, enough, r.timeout)
	switch {
	case err != nil:
		return explain(err, "")
	case !ready:
		return fmt.Errorf("the cluster is still not healthy after %s: %s", r.timeout, firstReason(&health))
	}
	return nil
}

// restart runs the command for one broker, and waits until the broker has registered again with its new listeners.
func (r *rollout) restart(ctx context.Context, std streams, c *client.Client, s *securing, b *securedBroker) error {
	dir, err := filepath.Abs(s.directory(b))
	if err != nil {
		return err
	}
	settings := filepath.Join(dir, r.settingsFile())
	if !exists(settings) {
		return fmt.Errorf("%s is missing: delete the directory %s, so that the command creates its files again", settings, dir)
	}
	command := exec.CommandContext(ctx, "sh", "-c", r.command)
	command.Env = append(os.Environ(), fmt.Sprint("BROKER_ID=", b.ID), "BROKER_HOST="+b.Host, "BROKER_DIR="+dir, "BROKER_SETTINGS="+settings)
	command.Stdout, command.Stderr = std.err, std.err
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.WaitDelay = time.Second // a broker that the command has started may keep the command's stdout and stderr open
	if err := command.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			return errInterrupted
		}
		return fmt.Errorf("the command failed: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	line := startProgress(std.err, func() string { return fmt.Sprintf("waiting for broker %d", b.ID) })
	defer line.end()
	ticker := time.NewTicker(healthInterval)
	defer ticker.Stop()
	for {
		if cluster, err := c.DescribeCluster(ctx); err == nil {
			at := slices.IndexFunc(cluster.Brokers, func(other client.Broker) bool { return other.ID == b.ID })
			if at >= 0 && cluster.Brokers[at].Incarnation != b.Incarnation && cluster.Brokers[at].Standing == wire.BrokerOnline {
				if now, err := askBroker(ctx, &cluster.Brokers[at]); err == nil {
					return r.check(s, &now)
				} // the port for clients may open a moment later
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("the command has ended, but the broker has not registered again after %s: see its log",
					r.timeout)
			}
			return errInterrupted
		}
	}
}

// check returns an error if a restarted broker does not have the settings of the step.
func (r *rollout) check(s *securing, now *securedBroker) error {
	if err := s.planFor(now); err != nil || now.plan.Done(r.closing) {
		return err
	}
	return errors.New("the broker has restarted, but without its new settings: " +
		"the command must append $BROKER_SETTINGS to the configuration file of the broker, " +
		"and the broker must have no --listen or --advertise on its command line")
}
