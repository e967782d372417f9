package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// removalInterval is the time between two requests that continue a removal.
const removalInterval = time.Second

func newClusterRemoveBroker(std streams, bootstrap *string) *cobra.Command {
	var (
		yes, cancel bool
		timeout     time.Duration
	)
	cmd := &cobra.Command{
		Use:   "remove-broker ID",
		Short: "Move all replicas away from a broker, and remove it from the cluster",
		Long: `Remove-broker permanently removes a running or dead broker from the cluster. It moves the broker's replicas to other
brokers, a few at a time, and then removes the broker. Afterwards no broker can join the cluster with the data
directories of the removed broker. If the command is interrupted, run it again to continue, or with --cancel to keep
the broker.`,
		Example: `  troupe cluster remove-broker 3
  troupe cluster remove-broker 3 --yes --timeout 2h
  troupe cluster remove-broker 3 --cancel`,
		Args: exactly("ID"),
	}
	yesFlag(cmd.Flags(), &yes)
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel a removal, and keep the broker")
	timeoutFlag(cmd.Flags(), &timeout, time.Hour)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		number, err := strconv.ParseInt(args[0], 10, 32)
		if err != nil || number < 0 {
			return usagef("%s is not a broker id; \"troupe cluster describe\" shows the ids", args[0])
		}
		id := int32(number)
		if !cancel {
			what := fmt.Sprintf("Broker %d will be removed permanently, after its replicas have moved to other brokers.", id)
			if err := confirm(cmd.Context(), std, yes, what); err != nil {
				return err
			}
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			ctx, stop := context.WithTimeout(cmd.Context(), timeout)
			defer stop()
			if cancel {
				if err := c.KeepBroker(ctx, id); err != nil {
					return explain(err, hintForBroker(err))
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "broker %d stays in the cluster; partitions that are moving to other brokers continue to move\n", id)
				return err
			}
			if err := removeBroker(ctx, std, c, id); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(),
				"broker %d is removed; if its process does not stop by itself, stop it; its data are not needed any more\n", id)
			return err
		})
	}
	return cmd
}

// removeBroker repeats the request to remove a broker until the removal is complete.
func removeBroker(ctx context.Context, std streams, c *client.Client, id int32) error {
	state := newSharedText("asking the cluster to remove the broker")
	line := startProgress(std.err, state.get)
	defer line.end()
	ticker := time.NewTicker(removalInterval)
	defer ticker.Stop()
	for began := false; ; began = true {
		removal, err := c.RemoveBroker(ctx, id)
		switch {
		case began && errors.Is(err, wire.BrokerIDNotRegistered):
			return nil // the broker is removed, but the answer to the last request was lost
		case ctx.Err() != nil && began:
			return fmt.Errorf("broker %d is not removed yet: %s; run the command again to continue, or with --cancel to keep the broker", id, state.get())
		case err != nil:
			return explain(err, hintForBroker(err))
		case removal.Done:
			return nil
		}
		state.set(fmt.Sprintf("%s still on the broker, %d of them moving", plural(int64(removal.Left), "replica"), removal.Moving))
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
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
	default:
		return ""
	}
}
