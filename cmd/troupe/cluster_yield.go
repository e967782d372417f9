package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/node"
)

func newClusterYield(std streams) *cobra.Command {
	var (
		data      []string
		toCluster string
		yes       bool
	)
	cmd := &cobra.Command{
		Use:   "yield",
		Short: "Make a stopped broker give up its metadata and join a recovered cluster",
		Long: `Brokers that had a quorum when "troupe cluster recover" ran do not join the recovered cluster. Two clusters then run
with the same id, and both warn in their logs and in "troupe cluster health". Decide which one stays:

To keep the original cluster, stop the brokers of the recovered one. Delete their directories if they are copies, or
keep them as a separate cluster with "troupe cluster recover --new-cluster". A broker that the original cluster still
needs returns to it with an empty directory and the flags --join and --node-id.

To keep the recovered cluster, stop each broker of the original one, run yield on its directories, and start it. The
broker keeps its partitions, and moves its metadata to a directory whose name ends in -set-aside. Changes that only the
original cluster has are lost: its newer topics, users and settings, and its newer records in partitions that have a
leader in the recovered cluster. If a recovered broker runs on a copy, leave its original stopped.

With --to-cluster, yield adds the copy of a broker to a cluster that "troupe cluster recover --new-cluster" has made
from the copy of another broker. Afterwards start the broker with --join and an address of the new cluster.`,
		Example: `  troupe cluster yield --data /var/lib/troupe
  troupe cluster yield --data /restored/copy2 --to-cluster IaXBTR2jSYq6kGh0X4v9Dg --yes`,
		Args: exactly(),
	}
	cmd.Flags().StringArrayVar(&data, "data", nil, "`directory` of the broker; repeat for more disks, in the same order as for troupe broker")
	cmd.Flags().StringVar(&toCluster, "to-cluster", "", "`id` of the new cluster that this copy of a broker joins")
	yesFlag(cmd.Flags(), &yes)
	hideBootstrap(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := expandStoppedData(cmd, data); err != nil {
			return err
		}
		yielding, err := node.PrepareYielding(data, toCluster, node.Options{Version: readBuildInfo().Version})
		if err != nil {
			return err
		}
		target, next := "the recovered cluster at "+yielding.Join, "start the broker"
		if toCluster != "" {
			target, next = "cluster "+toCluster, "start the broker with --join and the --cluster address of a broker in that cluster"
		}
		what := fmt.Sprintf("Broker %d gives up its metadata and joins %s. Topics and records that this cluster lacks may be lost. "+
			"This cannot be undone.", yielding.Broker, target)
		if err = confirm(cmd.Context(), std, yes, what); err == nil {
			err = yielding.Run()
		}
		if err := errors.Join(err, yielding.Close()); err != nil {
			return err
		}
		_, err = fmt.Fprintf(std.out, "broker %d joins %s at its next start; %s\n", yielding.Broker, target, next)
		return err
	}
	return cmd
}
