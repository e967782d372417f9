package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// balanceInterval is the time between two requests of cluster balance --wait.
const balanceInterval = time.Second

// upgradeHint is the next step if the brokers are too old to balance.
const upgradeHint = "upgrade all brokers, and then run \"troupe cluster finish-upgrade\""

const balanceHelp = `The cluster moves replicas by itself: to a new broker, away from a lost broker, and away from a disk that fills.
Balance compares the bytes, replicas and preferred leaders of each broker with its share. It also shows the running
moves, the moves that would begin next and why, and what blocks them. It changes nothing.

The setting balance.mode says what the cluster may do: off, repair or full. Balance shows the next moves in every mode.

With --wait, balance waits until the cluster is even, and then exits with 0. It exits with 1 after --timeout, or as
soon as balance.mode forbids all remaining moves.`

func newClusterBalance(std streams, bootstrap *string) *cobra.Command {
	var (
		asJSON, wait bool
		timeout      time.Duration
	)
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Show the shares of the brokers, and the moves that even them",
		Long:  balanceHelp,
		Example: `  troupe cluster balance
  troupe cluster balance --wait --timeout 2h
  troupe cluster balance --json | jq '.running[]'
  troupe cluster balance release orders`,
		Annotations: map[string]string{runsAlone: "true"},
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the cluster is even")
	timeoutFlag(cmd.Flags(), &timeout, time.Hour)
	cmd.AddCommand(newBalanceRelease(bootstrap))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), adminTimeout)
			defer cancel()
			b, err := c.Balance(ctx)
			if err != nil {
				return explain(err, hintForBroker(err))
			}
			var unfinished error
			if wait {
				b, unfinished = awaitEven(cmd.Context(), std, c, b, timeout)
			}
			if asJSON {
				return errors.Join(writeJSON(cmd.OutOrStdout(), newBalanceJSON(b)), unfinished)
			}
			return errors.Join(printBalance(cmd.OutOrStdout(), b), unfinished)
		})
	}
	return cmd
}

// awaitEven waits until the cluster is even. It begins with the state b, and returns the last state, also with an error.
func awaitEven(ctx context.Context, std streams, c *client.Client, b *client.Balance, timeout time.Duration) (*client.Balance, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	state := newSharedText(waitingText(b))
	line := startProgress(std.err, state.get)
	defer line.end()
	ticker := time.NewTicker(balanceInterval)
	defer ticker.Stop()
	var reported alarms
	for !b.Even {
		allowed := func(m client.BalanceMove) bool { return b.Allows(m.Goal) }
		if len(b.Running) == 0 && len(b.Next) > 0 && !slices.ContainsFunc(b.Next, allowed) {
			return b, errors.New("the cluster will not become even: " + modeAdvice(b))
		}
		reported.report(ctx, b.Blockers)
		select {
		case <-ticker.C:
		case <-limited.Done():
			if ctx.Err() != nil {
				return b, errInterrupted
			}
			return b, fmt.Errorf("after %s the cluster is not even yet; \"troupe cluster balance\" shows what moves and what waits", timeout)
		}
		if next, err := c.Balance(limited); err == nil {
			b = next
			state.set(waitingText(b))
		} else {
			state.set("waiting: the cluster does not answer")
		}
	}
	return b, nil
}

// waitingText returns the progress line of --wait. The line is short, because a terminal cannot erase a line that wraps.
func waitingText(b *client.Balance) string {
	const width = 79
	if len(b.Running) == 0 && len(b.Blockers) > 0 {
		return cut("waiting: "+printable(b.Blockers[0].Why), width)
	}
	return "waiting: " + runningText(b)
}

// alarms has the kinds of blockers that a waiting command has reported.
type alarms []string

// report writes each kind of blocker that needs an operator to stderr, once. A script shows no progress line, so its log
// would otherwise not say why the command waits.
func (a *alarms) report(ctx context.Context, blockers []client.BalanceBlocker) {
	for _, b := range blockers {
		if b.Alarming && !slices.Contains(*a, b.Kind) {
			*a = append(*a, b.Kind)
			reportLine(notesWriter(ctx), waitingFor(printable(b.Why)))
		}
	}
}

func newBalanceRelease(bootstrap *string) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "release [TOPIC...]",
		Short: "Let the cluster balance pinned topics again",
		Long: `A topic is pinned once a client has placed its partitions: by a reassignment, or by creating the topic with an
assignment. The cluster moves a replica of a pinned topic only if its broker or disk is gone, or if its broker is being
removed. Release lets the cluster move the partitions of the topics for any reason again.`,
		Example: "  troupe cluster balance release orders clicks\n  troupe cluster balance release --all",

		ValidArgsFunction: completeNames(bootstrap, anyNumber, func(ctx context.Context, c *client.Client) ([]string, error) {
			b, err := c.Balance(ctx)
			if err != nil {
				return nil, err
			}
			return b.Pinned, nil
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "release all pinned topics")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if all == (len(names) > 0) {
			return usagef("give either the names of topics or --all; \"troupe cluster balance\" shows the pinned topics")
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) (err error) {
			var released []string
			if all {
				released, err = c.ReleaseAllTopics(ctx)
			} else {
				released, err = c.ReleaseTopics(ctx, names...)
			}
			switch {
			case errors.Is(err, wire.ResourceNotFound):
				return explain(err, "\"troupe topic list\" shows the topics")
			case err != nil:
				return explain(err, hintForBroker(err))
			case len(released) == 0:
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "nothing to release: none of the topics is pinned")
			default:
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "released "+printable(strings.Join(released, ", ")))
			}
			return err
		})
	}
	return cmd
}
