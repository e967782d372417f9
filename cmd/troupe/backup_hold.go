package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

func newBackupEndHold(std streams, bootstrap *string) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "end-hold",
		Short: "Let restored records expire again",
		Long: `For a day after a restore (backup.restore.hold.ms), no restored record, tombstone or offset of a group expires by time.
End-hold ends all holds that "troupe backup status" shows. A later restore gets its own hold.`,
		Example: "  troupe backup end-hold\n  troupe backup end-hold --yes",
		Args:    exactly(),
	}
	yesFlag(cmd.Flags(), &yes)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := confirm(cmd.Context(), std, yes, "Restored records and offsets that are older than their retention will be deleted."); err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			if err := c.EndHolds(ctx); err != nil {
				return explain(err, "")
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "no topic is under a hold now")
			return err
		})
	}
	return cmd
}
