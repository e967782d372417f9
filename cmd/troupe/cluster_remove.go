package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// removalInterval is the time between two requests that continue or watch a removal.
const removalInterval = time.Second

// removeFlags are the flags of troupe cluster remove-broker.
type removeFlags struct {
	yes, cancel, dryRun bool
	asJSON              bool
	throttle            int64
	timeout             time.Duration
}

const removeHelp = `Remove-broker permanently removes a running or dead broker from the cluster. The controller moves the broker's replicas
to other brokers, a few at a time, and then removes the broker. Afterwards no broker can join the cluster with the data
directories of the removed broker.

The command only watches the removal, which continues if the command ends. Run the command again to watch it, or to
change --throttle. With --cancel, the broker stays. Between an upgrade and "troupe cluster finish-upgrade", a removal
may advance only while the command runs; the command then says so.`

func newClusterRemoveBroker(std streams, bootstrap *string) *cobra.Command {
	var f removeFlags
	cmd := &cobra.Command{
		Use:   "remove-broker ID",
		Short: "Move all replicas away from a broker, and remove it from the cluster",
		Long:  removeHelp,
		Example: `  troupe cluster remove-broker 3 --dry-run
  troupe cluster remove-broker 3
  troupe cluster remove-broker 3 --yes --throttle 20MB --timeout 2h
  troupe cluster remove-broker 3 --cancel`,
		Args: exactly("ID"),
	}
	set := cmd.Flags()
	yesFlag(set, &f.yes)
	set.BoolVar(&f.cancel, "cancel", false, "cancel a removal, and keep the broker")
	set.BoolVar(&f.dryRun, "dry-run", false, "show what would move where, and change nothing")
	set.BoolVar(&f.asJSON, "json", false, "with --dry-run, write JSON as \"troupe cluster balance --json\" does")
	throttleFlag(set, &f.throttle, "maximum `bytes` a second that the whole removal copies, as in 20MB")
	timeoutFlag(set, &f.timeout, time.Hour)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		number, err := strconv.ParseInt(args[0], 10, 32)
		switch {
		case err != nil || number < 0:
			return usagef("%s is not a broker id; \"troupe cluster describe\" shows the ids", args[0])
		case f.cancel && (f.dryRun || f.throttle != 0):
			return usagef("--cancel works without --dry-run and --throttle")
		case f.asJSON && !f.dryRun:
			return usagef("--json works only with --dry-run")
		case f.throttle < 0:
			return usagef("--throttle %d: write bytes a second, from 1 up", f.throttle)
		}
		id := int32(number)
		if !f.cancel && !f.dryRun {
			what := fmt.Sprintf("Broker %d will be removed permanently, after its replicas have moved to other brokers.", id)
			if err := confirm(cmd.Context(), std, f.yes, what); err != nil {
				return err
			}
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			ctx, stop := context.WithTimeout(cmd.Context(), f.timeout)
			defer stop()
			return f.run(ctx, std, cmd.OutOrStdout(), c, id)
		})
	}
	return cmd
}

func (f *removeFlags) run(ctx context.Context, std streams, out io.Writer, c *client.Client, id int32) error {
	switch {
	case f.cancel:
		if err := c.KeepBroker(ctx, id); err != nil {
			return explain(err, hintForBroker(err))
		}
		_, err := fmt.Fprintf(out, "broker %d stays in the cluster; replicas that have moved to other brokers stay there\n", id)
		return err
	case f.dryRun:
		preview, err := c.PreviewRemoval(ctx, id)
		if err != nil {
			return explain(err, hintForBroker(err))
		}
		if f.asJSON {
			return writeJSON(out, newBalanceJSON(preview))
		}
		return printRemoval(out, preview, id, f.throttle)
	case f.throttle > 0:
		if err := checkThrottle(ctx, c); err != nil {
			return err
		}
	}
	r := &removal{c: c, id: id, throttle: f.throttle, state: newSharedText("asking the cluster to remove the broker")}
	if err := r.run(ctx, std); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "broker %d is removed; if its process does not stop by itself, stop it; its data are not needed any more\n", id)
	return err
}

// checkThrottle returns an error if the cluster would ignore --throttle, and copy at full speed.
func checkThrottle(ctx context.Context, c *client.Client) error {
	b, err := c.Balance(ctx)
	if errors.Is(err, client.ErrUnsupportedVersion) || err == nil && b.NeedsUpgrade {
		return fmt.Errorf("--throttle needs the newest version on all brokers, and \"troupe cluster finish-upgrade\"; "+
			"until then, limit what each broker sends with \"troupe cluster config set %s=20MB\"", throttledRate)
	}
	return explain(err, "")
}

// printRemoval writes the result of --dry-run.
func printRemoval(w io.Writer, preview *client.Balance, id int32, throttle int64) error {
	var has client.BrokerLoad
	if b := shareOf(preview, id); b != nil {
		has = b.Has
	}
	text := fmt.Sprintf("the removal of broker %d would move %s with %s", id, plural(int64(has.Replicas), "replica"), amount.Size(has.Bytes))
	paced := has.Bytes
	for i := range preview.Next {
		paced = max(paced, balance.Slots*preview.Next[i].Bytes) // a move gets at most the rate of one slot
	}
	if least, known := (&client.BalanceMove{Left: paced, Rate: throttle}).TimeLeft(); known {
		text += ", and take at least " + timeText(least)
	}
	if _, err := fmt.Fprintln(w, text+blockerLines(preview.Blockers)); err != nil {
		return err
	}
	return printNextMoves(w, preview, wire.MaxListedMoves)
}

// shareOf returns the description of a broker, or nil if the cluster has no such broker.
func shareOf(b *client.Balance, id int32) *client.BrokerShare {
	if i := slices.IndexFunc(b.Brokers, func(s client.BrokerShare) bool { return s.Broker == wire.BrokerID(id) }); i >= 0 {
		return &b.Brokers[i]
	}
	return nil
}

// removal is the state of a command that removes a broker.
type removal struct {
	c        *client.Client
	id       int32
	throttle int64
	state    *sharedText

	began     bool // the cluster has accepted the removal
	automatic bool // the controller finishes the removal, so the command only watches
	doubts    int  // checks in a row that have failed, or that have found the broker not draining
	alarms    alarms
}

// maxDoubts limits removal.doubts. A few checks can go wrong while the controller changes, or while the removed broker stops.
const maxDoubts = 4

// run begins the removal, and returns when the broker is removed.
func (r *removal) run(ctx context.Context, std streams) error {
	line := startProgress(std.err, r.state.get)
	defer line.end()
	ticker := time.NewTicker(removalInterval)
	defer ticker.Stop()
	for {
		step := r.request
		if r.automatic {
			step = r.watch
		}
		done, err := step(ctx)
		switch {
		case done:
			return nil
		case ctx.Err() != nil && r.automatic:
			return fmt.Errorf("broker %d is not removed yet: %s; the removal continues; "+
				"run the command again to watch it, or with --cancel to keep the broker", r.id, r.state.get())
		case ctx.Err() != nil && r.began:
			return fmt.Errorf("broker %d is not removed yet: %s; run the command again to continue, or with --cancel to keep the broker",
				r.id, r.state.get())
		case err != nil:
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// request begins the removal. In a cluster that does not drain brokers by itself, each request also moves more replicas.
func (r *removal) request(ctx context.Context) (done bool, err error) {
	progress, err := r.c.RemoveBrokerThrottled(ctx, r.id, r.throttle)
	switch {
	case r.began && errors.Is(err, wire.BrokerIDNotRegistered):
		return true, nil // the broker is removed, but the answer to the last request was lost
	case err != nil:
		return false, explain(err, hintForBroker(err))
	case !r.began && !progress.Automatic && !progress.Done:
		reportLine(notesWriter(ctx), "troupe: this cluster does not drain brokers by itself yet, so the removal advances only while this command runs")
	}
	r.began, r.automatic = true, progress.Automatic
	r.state.set(fmt.Sprintf("%s still on the broker, %d of them moving", plural(int64(progress.Left), "replica"), progress.Moving))
	return progress.Done, nil
}

// watch checks a removal that the controller carries out. It does not repeat the request while replicas move, because
// that would begin the removal again after another operator has canceled it.
func (r *removal) watch(ctx context.Context) (done bool, err error) {
	b, err := r.c.Balance(ctx)
	if err != nil {
		return false, r.doubt(fmt.Errorf("the removal of broker %d continues, but cannot be watched: %w", r.id, explain(err, "")))
	}
	broker := shareOf(b, r.id)
	switch {
	case broker == nil:
		return true, nil
	case !broker.Draining:
		return false, r.doubt(fmt.Errorf("broker %d stays in the cluster: its removal was canceled", r.id))
	case broker.Has.Replicas == 0: // the controller removes an empty broker after a pause, but a request does so at once
		return r.request(ctx)
	}
	r.doubts = 0
	r.alarms.report(ctx, b.Blockers)
	moving := 0
	for i := range b.Running {
		if slices.Contains(b.Running[i].From, broker.Broker) {
			moving++
		}
	}
	r.state.set(fmt.Sprintf("%s with %s still on the broker, %d of them moving",
		plural(int64(broker.Has.Replicas), "replica"), amount.Size(broker.Has.Bytes), moving))
	return false, nil
}

// doubt returns err if too many checks in a row have gone wrong, and otherwise nil.
func (r *removal) doubt(err error) error {
	if r.doubts++; r.doubts > maxDoubts {
		return err
	}
	return nil
}

// hintForBroker returns the next step after an error about a broker.
func hintForBroker(err error) string {
	switch wire.Code(err) {
	case wire.BrokerIDNotRegistered:
		return "\"troupe cluster describe\" shows the brokers"
	case wire.InvalidReplicationFactor:
		return "start another broker first, or give the topic fewer replicas with \"troupe topic reassign\""
	case wire.InvalidReplicaAssignment:
		return "start another broker, or wait until all brokers are online"
	case wire.UnsupportedVersion:
		return upgradeHint
	default:
		return ""
	}
}
