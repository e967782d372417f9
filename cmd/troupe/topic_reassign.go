package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// reassignInterval is the time between two checks of the moving partitions.
	reassignInterval = 500 * time.Millisecond
	// reassignPatience limits the time of one check.
	reassignPatience = 10 * time.Second
)

// reassignFlags are the flags of troupe topic reassign.
type reassignFlags struct {
	brokers             string
	factor              int16
	assign              []string
	cancel, dryRun, yes bool
	atOnce              int
	throttle            int64
	timeout             time.Duration
}

const reassignHelp = `Reassign moves partitions to other brokers. --brokers spreads all partitions of the topics evenly over these brokers.
--assign sets the brokers of single partitions of one topic. A partition keeps its old replicas until the new ones are
in sync. To leave capacity for clients, at most --at-once partitions move at the same time. If the command is
interrupted, partitions that are moving continue to move, and the command does not start the others.

The cluster balances itself unless balance.mode says otherwise, so a new broker needs no reassignment. A reassignment
pins its topic: the cluster then only repairs the topic, until "troupe cluster balance release".

--throttle limits the bytes that each broker sends to new replicas in a second. It sets the configuration
leader.replication.throttled.rate of all brokers, and removes it when all partitions have moved. If the command is
interrupted, the limit stays until --cancel removes it.

--cancel cancels all open reassignments of the topics. The partitions keep their old replicas. If no client is
reassigning another topic, --cancel also removes the limit of --throttle.`

func newTopicReassign(std streams, bootstrap *string) *cobra.Command {
	var f reassignFlags
	cmd := &cobra.Command{
		Use:   "reassign NAME...",
		Short: "Move partitions to other brokers",
		Long:  reassignHelp,
		Example: `  troupe topic reassign orders --brokers 1,2,4
  troupe topic reassign orders --brokers 1,2,3 --replication-factor 3 --throttle 20000000 --yes
  troupe topic reassign orders --assign 0=2,3,1 --assign 1=3,1,2
  troupe topic reassign orders --cancel`,
		Args: oneOrMore("NAME"),

		ValidArgsFunction: completeTopics(bootstrap, anyNumber),
	}
	set := cmd.Flags()
	set.StringVar(&f.brokers, "brokers", "", "`ids` of the brokers to spread the partitions over, comma separated")
	set.Int16Var(&f.factor, "replication-factor", 0, "new `number` of replicas, with --brokers; 0 keeps the present number")
	set.StringArrayVar(&f.assign, "assign", nil, "one partition's brokers, preferred leader first, as `partition=ids`; may be repeated")
	set.BoolVar(&f.cancel, "cancel", false, "cancel the reassignments that have not ended")
	set.BoolVar(&f.dryRun, "dry-run", false, "show the plan, and move nothing")
	set.IntVar(&f.atOnce, "at-once", 10, "maximum `number` of partitions that move at the same time")
	throttleFlag(set, &f.throttle, "maximum `bytes` a second from each broker to new replicas, as in 20MB; 0 for no limit")
	yesFlag(set, &f.yes)
	timeoutFlag(set, &f.timeout, time.Hour)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if err := f.check(names); err != nil {
			return err
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error { return f.run(cmd, std, c, names) })
	}
	return cmd
}

// run plans the reassignments, shows them, asks for confirmation, and carries them out. With --cancel it cancels the
// open reassignments instead.
func (f *reassignFlags) run(cmd *cobra.Command, std streams, c *client.Client, names []string) error {
	if f.cancel {
		return cancelReassignments(cmd, c, names)
	}
	moves, before, err := f.plan(cmd.Context(), c, names)
	if err != nil {
		return err
	}
	if len(moves) == 0 {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "no partition needs to move")
		return err
	}
	what := plural(int64(len(moves)), "partition") + " will be moved."
	if err := requireTerminal(std, f.yes || f.dryRun, what+" --dry-run shows where."); err != nil {
		return err
	}
	if err := printPlan(cmd, moves, before); err != nil || f.dryRun {
		return err
	}
	if err := confirm(cmd.Context(), std, f.yes, what); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	defer cancel()
	if err := f.move(ctx, std, c, moves); err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "moved %s\n", plural(int64(len(moves)), "partition"))
	notePinned(ctx, c, names)
	return err
}

// notePinned tells the user if the cluster would balance some of the topics, but no longer does so.
func notePinned(ctx context.Context, c *client.Client, names []string) {
	ctx, cancel := context.WithTimeout(ctx, reassignPatience)
	defer cancel()
	b, err := c.Balance(ctx)
	if err != nil || !b.Allows(wire.GoalShares) { // the partitions have moved, so an error is no failure of the command
		return
	}
	pinned := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(b.Pinned, name) })
	if len(pinned) > 0 {
		note(ctx, "the partitions stay where they are now; \"troupe cluster balance release %s\" lets the cluster balance them again",
			strings.Join(pinned, " "))
	}
}

// move carries out the reassignments. With --throttle it limits the rate at which each broker sends records to new replicas, and removes
// the limit when all partitions have moved. After an error the limit stays.
func (f *reassignFlags) move(ctx context.Context, std streams, c *client.Client, moves []client.Reassignment) error {
	if f.throttle > 0 {
		if err := limitReassignments(ctx, c, client.Set(throttledRate, strconv.FormatInt(f.throttle, 10))); err != nil {
			return err
		}
	}
	if err := reassign(ctx, std, c, moves, f.atOnce); err != nil || f.throttle == 0 {
		return err
	}
	return limitReassignments(ctx, c, client.Unset(throttledRate))
}

// throttledRate is the Kafka setting for the bytes that a broker sends to new replicas in a second.
const throttledRate = "leader.replication.throttled.rate"

// limitReassignments sets or removes throttledRate on all brokers.
func limitReassignments(ctx context.Context, c *client.Client, change client.ConfigChange) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if err := c.AlterConfigs(ctx, client.BrokerConfigs(""), change); err != nil {
		return explain(err, "")
	}
	return nil
}

func (f *reassignFlags) check(names []string) error {
	given := 0
	for _, is := range []bool{f.brokers != "", len(f.assign) > 0, f.cancel} {
		if is {
			given++
		}
	}
	switch {
	case given != 1:
		return usagef("give one of --brokers 1,2,3 for all partitions, --assign 0=1,2,3 for a single partition, or --cancel")
	case len(f.assign) > 0 && len(names) > 1:
		return usagef("--assign is for one topic, not for %d", len(names))
	case f.factor < 0 || f.factor > 0 && f.brokers == "":
		return usagef("--replication-factor %d: write a number from 1 up, with --brokers", f.factor)
	case f.throttle < 0:
		return usagef("--throttle %d: write bytes a second, from 1 up, or 0 for no limit", f.throttle)
	case f.atOnce < 1:
		return usagef("--at-once %d: write a number from 1 up", f.atOnce)
	}
	return nil
}

// plan returns the reassignments, and the present state of the topics.
func (f *reassignFlags) plan(ctx context.Context, c *client.Client, names []string) ([]client.Reassignment, []client.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	topics, err := c.DescribeTopics(ctx, names...)
	if err != nil {
		return nil, nil, explain(err, hintFor(err, nameInError(err, names)))
	}
	if len(f.assign) > 0 {
		moves, err := parseAssignments(names[0], f.assign)
		return moves, topics, err
	}
	brokers, err := parseBrokers(f.brokers)
	if err != nil {
		return nil, nil, err
	}
	if int(f.factor) > len(brokers) {
		return nil, nil, usagef("--replication-factor %d needs at least as many --brokers", f.factor)
	}
	cluster, err := c.DescribeCluster(ctx)
	if err != nil {
		return nil, nil, explain(err, "")
	}
	racks := make(map[wire.BrokerID]string)
	for i := range cluster.Brokers {
		racks[cluster.Brokers[i].ID] = cluster.Brokers[i].Rack
	}
	for _, id := range brokers {
		if _, known := racks[id]; !known {
			return nil, nil, fmt.Errorf("there is no broker %d; \"troupe cluster describe\" shows the brokers", id)
		}
	}
	ctx, cancel = context.WithTimeout(ctx, reassignPatience)
	defer cancel()
	sizes, err := c.PartitionSizes(ctx)
	if err != nil {
		note(ctx, "the plan counts partitions of unknown size as empty: %v", err)
	}
	return spreadTopics(topics, plannerHosts(brokers, racks), int(f.factor), sizes), topics, nil
}

// printPlan writes the present and the planned replicas of each partition.
func printPlan(cmd *cobra.Command, moves []client.Reassignment, before []client.Topic) error {
	var rows [][]string
	for _, m := range moves {
		from := "-"
		for i := range before {
			if before[i].Name == m.Topic && int(m.Partition) < len(before[i].Partitions) {
				from = joinIDs(before[i].Partitions[m.Partition].Replicas)
			}
		}
		rows = append(rows, []string{partitionRef{m.Topic, m.Partition}.String(), from, joinIDs(m.Replicas)})
	}
	return writeTable(cmd.OutOrStdout(), []string{"PARTITION", "FROM", "TO"}, rows)
}

// openMoves contains the moving partitions.
type openMoves map[partitionRef]*move

type move struct {
	to         []wire.BrokerID
	idleChecks int // number of checks that found neither a reassignment nor the planned replicas
}

// maxIdleChecks limits move.idleChecks. A few checks can find no reassignment because a broker has old metadata. If more checks
// find none, the reassignment was canceled or replaced.
const maxIdleChecks = 10

// reassign moves partitions, at most atOnce at the same time, and waits until all have moved.
func reassign(ctx context.Context, std streams, c *client.Client, moves []client.Reassignment, atOnce int) error {
	state := newSharedText("asking the cluster to move the partitions")
	line := startProgress(std.err, state.get)
	defer line.end()
	ticker := time.NewTicker(reassignInterval)
	defer ticker.Stop()
	open := make(openMoves)
	next := 0
	for {
		batch := moves[next:][:min(atOnce-len(open), len(moves)-next)]
		if len(batch) > 0 {
			if err := beginMoves(ctx, c, batch); err != nil {
				return err
			}
			for _, m := range batch {
				open[partitionRef{m.Topic, m.Partition}] = &move{to: m.Replicas}
			}
			next += len(batch)
		}
		if len(open) == 0 {
			return nil
		}
		state.set(fmt.Sprintf("%d of %s moved, %d moving", next-len(open), plural(int64(len(moves)), "partition"), len(open)))
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("%s; the moving partitions continue to move; "+
				"run the command again for the others, or with --cancel to keep the old replicas", state.get())
		}
		if err := open.removeDone(ctx, c); err != nil {
			return err
		}
	}
}

// removeDone removes the partitions that have moved. A time-out is not an error.
func (moves openMoves) removeDone(ctx context.Context, c *client.Client) error {
	short, cancel := context.WithTimeout(ctx, reassignPatience)
	defer cancel()
	names := make(map[string]bool)
	for at := range moves {
		names[at.topic] = true
	}
	topics, err := c.DescribeTopics(short, slices.Sorted(maps.Keys(names))...)
	switch {
	case errors.Is(err, context.DeadlineExceeded), ctx.Err() != nil:
		return nil
	case err != nil:
		return explain(err, "")
	}
	for i := range topics {
		for _, p := range topics[i].Partitions {
			at := partitionRef{topics[i].Name, p.Partition}
			m := moves[at]
			switch {
			case m == nil || len(p.Adding)+len(p.Removing) > 0:
			case slices.Equal(brokerIDs(p.Replicas), m.to):
				delete(moves, at)
			default:
				if m.idleChecks++; m.idleChecks > maxIdleChecks {
					return fmt.Errorf("%v no longer moves to %s: the reassignment was canceled or replaced", at, joinIDs(m.to))
				}
			}
		}
	}
	return nil
}

// beginMoves starts reassignments. It returns the error of the first reassignment that fails.
func beginMoves(ctx context.Context, c *client.Client, batch []client.Reassignment) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	outcomes, err := c.Reassign(ctx, batch...)
	if err != nil {
		err = explain(err, "")
		if ctx.Err() != nil { // a broker may have the request, and pass it on when there is a controller again
			err = fmt.Errorf("%w; the move may still begin: check with \"troupe topic describe\"", err)
		}
		return err
	}
	for _, o := range outcomes {
		if o.Err != nil {
			hint := "\"troupe cluster describe\" shows the brokers"
			if errors.Is(o.Err, wire.UnknownTopicOrPartition) {
				hint = fmt.Sprintf("\"troupe topic describe %s\" shows the partitions", o.Topic)
			}
			return explain(fmt.Errorf("%v: %w", partitionRef{o.Topic, o.Partition}, o.Err), hint)
		}
	}
	return nil
}

// cancelReassignments cancels the open reassignments of the named topics.
func cancelReassignments(cmd *cobra.Command, c *client.Client, names []string) error {
	ctx, stop := context.WithTimeout(cmd.Context(), adminTimeout)
	defer stop()
	underWay, err := c.Reassignments(ctx)
	if err != nil {
		return explain(err, "")
	}
	var cancels []client.Reassignment
	for _, name := range names {
		for _, p := range underWay[name] {
			cancels = append(cancels, client.Reassignment{Topic: name, Partition: p.Partition})
		}
	}
	if len(cancels) > 0 {
		outcomes, err := c.Reassign(ctx, cancels...)
		if err != nil {
			return explain(err, "")
		}
		for _, o := range outcomes {
			if o.Err != nil && !errors.Is(o.Err, wire.NoReassignmentInProgress) { // the reassignment may have ended since the list was read
				return explain(fmt.Errorf("%v: %w", partitionRef{o.Topic, o.Partition}, o.Err), "")
			}
		}
	}
	removePlannerMoves(ctx, c, underWay)
	if onlyThese(underWay, names) { // if other topics move, another command that is still running may have set the rate limit
		if err := limitReassignments(ctx, c, client.Unset(throttledRate)); err != nil {
			return err
		}
	}
	if len(cancels) == 0 {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), "nothing to cancel: no partition of the given topics is being reassigned")
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "canceled the reassignment of %s: the old replicas stay\n", plural(int64(len(cancels)), "partition"))
	return err
}

// removePlannerMoves removes the moves that the cluster has begun by itself from a list of reassignments. If the cluster
// does not describe its moves, the list stays as it is.
func removePlannerMoves(ctx context.Context, c *client.Client, underWay map[string][]client.PartitionInfo) {
	b, err := c.Balance(ctx)
	if err != nil {
		return
	}
	for i := range b.Running {
		if m := &b.Running[i]; m.Goal != wire.GoalClient && m.ToDir == "" {
			underWay[m.Topic] = slices.DeleteFunc(underWay[m.Topic], func(p client.PartitionInfo) bool { return p.Partition == m.Partition })
		}
	}
}

// onlyThese reports whether all partitions that move belong to the named topics.
func onlyThese[P any](underWay map[string][]P, names []string) bool {
	for name, partitions := range underWay {
		if len(partitions) > 0 && !slices.Contains(names, name) {
			return false
		}
	}
	return true
}
