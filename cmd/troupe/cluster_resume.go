package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

func newClusterResumeDeletions(std streams, bootstrap *string) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "resume-deletions",
		Short: "Delete in the stores again, after a copy of the cluster has run",
		Long: `Two clusters with one id, such as an original and a started snapshot of its disks, notice each other through the store
of their tiers or backups. From then on, neither deletes anything there, and "troupe cluster health" says so.

Stop the copy for good, or give it its own id. Then run resume-deletions on the cluster that stays, and never on the
copy: the cluster deletes the objects that it does not need itself. The command takes about ten seconds, and fails if
the other cluster still answers.`,
		Example: "  troupe cluster resume-deletions\n  troupe cluster resume-deletions --yes",
		Args:    exactly(),
	}
	yesFlag(cmd.Flags(), &yes)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		const what = "This cluster will delete tiered records and backups again, also if another cluster with its id needs them."
		if err := confirm(cmd.Context(), std, yes, what); err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			if err := c.ResumeDeletions(ctx); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "no other cluster with this id has answered; deletions go on after store.delete.delay.ms")
			return err
		})
	}
	return cmd
}
