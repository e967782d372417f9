package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

// statusShows ends a message about work that goes on in the cluster after the command has ended.
const statusShows = "\"troupe backup status\" shows its progress"

func newBackup(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Make, verify and restore backups",
		Long: `A backup has the whole cluster at one moment: records with their offsets, topics, settings, the offsets of groups and
share groups, ACLs, quotas and users. Each transaction is whole or absent, except in mirrored topics. No group is ahead
of its records.

The broker setting backup.url names the place: file:///DIRECTORY, which all brokers must see, or s3://BUCKET/PREFIX.
The settings backup.interval.ms and backup.retention.ms make and expire backups on a schedule.`,
		Example: `  troupe backup create
  troupe backup list
  troupe backup restore --topic orders --as orders-restored
  troupe backup restore --url s3://backups/production --bootstrap new-cluster:9092`,
		GroupID: groupServe,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(
		newBackupCreate(std, &bootstrap), newBackupStatus(std, &bootstrap), newBackupRestore(std, &bootstrap),
		newBackupList(std, &bootstrap), newBackupVerify(std, &bootstrap), newBackupDelete(std, &bootstrap), newBackupEndHold(std, &bootstrap),
	)
	return cmd
}

func newBackupCreate(std streams, bootstrap *string) *cobra.Command {
	var (
		asked  client.NewBackup
		asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Make a backup of the cluster, and wait until it is complete",
		Long: `Create makes a backup while clients work, and ends when the backup is complete. The brokers copy only the records that
the previous backup lacks. If another backup runs, create waits for its end, and then makes a new one.

The brokers do the work, so the backup goes on after Ctrl-C, and while a broker restarts. Without the broker setting
backup.key, the backup has no users. An excluded topic keeps its settings and offsets, but none of its records.`,
		Example: "  troupe backup create\n  troupe backup create --exclude 'logs-*,metrics'\n  troupe backup create --full --json | jq -r .id",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().StringSliceVar(&asked.Exclude, "exclude", nil, "leave out the records of these `topics`; * stands for any characters")
	cmd.Flags().BoolVar(&asked.Full, "full", false, "copy all records, also those that an earlier backup has")
	completeFlagWith(cmd, "exclude", ofFlag(completeTopics(bootstrap, anyNumber)))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			b, err := createBackup(cmd.Context(), std, c, asked)
			if err != nil {
				return err
			}
			if b.UsersLeftOut > 0 {
				note(cmd.Context(), "the backup lacks %s, because the brokers have no backup.key to encrypt their credentials",
					plural(int64(b.UsersLeftOut), "user"))
			}
			noteTorn(cmd.Context(), b)
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), newBackupJSON(&b))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "backup %s is complete: %s\n", printable(b.ID), backupContents(&b))
			return err
		})
	}
	return cmd
}

func createBackup(ctx context.Context, std streams, c *client.Client, asked client.NewBackup) (client.Backup, error) {
	shown := startTransfer(std, "beginning the backup", pollSilence)
	defer shown.end()
	number, err := beginBackup(ctx, c, asked, shown)
	switch {
	case err != nil && ctx.Err() != nil:
		return client.Backup{}, errors.New("interrupted; \"troupe backup status\" shows whether a backup runs")
	case err != nil:
		return client.Backup{}, explain(err, "")
	}
	b, err := c.AwaitBackup(ctx, number, func(r client.RunningBackup) {
		shown.set(copiedText(r.Copied, r.Total))
		shown.warn("still trying", r.Problem)
	})
	switch {
	case errors.Is(err, client.ErrBackupFailed):
		return b, fmt.Errorf("%w; earlier backups are unharmed", err)
	case err != nil:
		return b, fmt.Errorf("%w; the backup goes on, and %s", interruptedOr(ctx, err), statusShows)
	}
	return b, nil
}

// beginBackup begins a backup as soon as no other one runs.
func beginBackup(ctx context.Context, c *client.Client, asked client.NewBackup, shown *transfer) (int64, error) {
	ticker := time.NewTicker(progressInterval) // a broker with old metadata may refuse the backup, and yet show none that runs
	defer ticker.Stop()
	for {
		number, err := c.BeginBackup(ctx, asked)
		if !errors.Is(err, client.ErrBackupRuns) {
			return number, err
		}
		shown.warn("waiting", "another backup runs")
		status, err := c.BackupStatus(ctx)
		if err == nil {
			_, err = c.AwaitBackup(ctx, status.Running.Number, func(r client.RunningBackup) {
				shown.set("waiting for another backup: " + copiedText(r.Copied, r.Total))
			})
		}
		if err != nil && !errors.Is(err, client.ErrBackupFailed) {
			return 0, err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// interruptedOr returns errInterrupted if a signal has ended ctx, and otherwise err.
func interruptedOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errInterrupted
	}
	return err
}

func newBackupStatus(std streams, bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the schedule, the last backup, and a backup or restore that runs",
		Long: `Status shows the place and the schedule of the cluster's backups, the age of the last good one, why a later one has
failed, the progress of a backup or a restore, and the holds after restores. It does not contact the store.`,
		Example: "  troupe backup status\n  troupe backup status --json | jq -r .last.time",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			status, err := c.BackupStatus(ctx)
			switch {
			case err != nil:
				return explain(err, "")
			case asJSON:
				return writeJSON(cmd.OutOrStdout(), newBackupStatusJSON(status))
			}
			return writeTable(cmd.OutOrStdout(), nil, backupFacts(status, std.now()))
		})
	}
	return cmd
}
