package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

func newBackupList(std streams, bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the backups",
		Long: `List shows the complete backups at the cluster's backup.url, also those of other clusters, the oldest first. SIZE is
what a restore reads. NEW is the part of it that no earlier backup had.

` + placeHelp,
		Example: "  troupe backup list\n  troupe backup list --url file:///mnt/backups\n  troupe backup list --json | jq -r '.[-1].id'",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	place := placeFlags(cmd, std, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return place.with(cmd, func(kept keptBackups) error {
			list, err := kept.ListBackups(cmd.Context())
			if err != nil {
				return place.explain(err)
			}
			noteTorn(cmd.Context(), list.Backups...)
			if asJSON {
				shown := make([]backupJSON, len(list.Backups))
				for i := range list.Backups {
					shown[i] = newBackupJSON(&list.Backups[i])
				}
				return writeJSON(cmd.OutOrStdout(), shown)
			}
			return printBackups(cmd.Context(), cmd.OutOrStdout(), list, std.now())
		})
	}
	return cmd
}

func printBackups(ctx context.Context, w io.Writer, list *client.BackupList, now time.Time) error {
	if len(list.Backups) == 0 {
		note(ctx, "there is no backup at %s", list.URL)
		return nil
	}
	var rows [][]string
	for i := range list.Backups {
		b := &list.Backups[i]
		figures := []string{
			grouped(int64(b.Topics)), grouped(int64(b.ExcludedTopics)), amount.Size(b.Bytes), amount.Size(b.CopiedBytes), grouped(int64(b.Users)),
		}
		switch {
		case b.Problem != "":
			note(ctx, "backup %s cannot be read: %s", b.ID, b.Problem)
			figures = []string{"-", "-", "-", "-", "-"}
		case b.UsersLeftOut > 0:
			figures[4] = "left out"
		}
		rows = append(rows, append([]string{b.ID, b.ClusterID, b.Time.In(now.Location()).Format(time.DateTime), sinceText(b.Time, now)}, figures...))
	}
	return writeTable(w, []string{"ID", "CLUSTER", "TIME", "AGE", "TOPICS", "EXCLUDED", "SIZE", "NEW", "USERS"}, rows)
}

// verifiedJSON is the output of backup verify --json.
type verifiedJSON struct {
	Backup   backupJSON `json:"backup"`
	Intact   bool       `json:"intact"` // the exit code is 0
	Problems []string   `json:"problems"`
}

func newBackupVerify(std streams, bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify [ID]",
		Short: "Read a backup, and name its missing or damaged objects",
		Long: `Verify reads all records of the newest backup, or of the backup ID, and checks their checksums. It names each missing
or damaged object, and then exits with 1. Backups share objects, so later backups have the same damage until you run
"troupe backup create --full".

Verify also fails if backup.key does not decrypt the users. It tries the key of the cluster, or without a cluster the
one in --broker-config or TROUPE_BACKUP_KEY.

` + placeHelp,
		Example: `  troupe backup verify
  troupe backup verify 20261227T103000.000Z-9f3a01c2 --url s3://backups/production --s3-region eu-west-1
  troupe backup verify --broker-config server.properties --json`,
		Args:              atMostOne,
		ValidArgsFunction: completeBackups(bootstrap, 1),
	}
	jsonFlag(cmd, &asJSON)
	place := placeFlags(cmd, std, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := refuseEmpty(cmd, args); err != nil {
			return err
		}
		return place.with(cmd, func(kept keptBackups) error {
			b, problems, unfinished := verifyBackup(cmd.Context(), std, kept, firstOf(args))
			noteTorn(cmd.Context(), b)
			if b.Users > 0 {
				place.noteUntriedKey(cmd.Context())
			}
			out := cmd.OutOrStdout()
			var err error
			switch {
			case asJSON && unfinished == nil:
				err = writeJSON(out, verifiedJSON{newBackupJSON(&b), len(problems) == 0, append([]string{}, problems...)})
			case asJSON:
			case len(problems) == 0 && unfinished == nil:
				_, err = fmt.Fprintf(out, "backup %s is intact: %s\n", printable(b.ID), backupContents(&b))
			default:
				for _, problem := range problems {
					_, err = fmt.Fprintln(out, printable(problem))
				}
			}
			return errors.Join(place.explain(unfinished), err, verdict(b.ID, problems))
		})
	}
	return cmd
}

// verdict says what to do about the problems of a backup. It returns nil if there are none.
func verdict(id string, problems []string) error {
	switch {
	case len(problems) == 0:
		return nil
	case slices.Equal(problems, []string{archive.ErrWrongKey.Error()}):
		return fmt.Errorf("a cluster with this backup.key cannot restore backup %s: find the right key, or restore without a key and without the users", id)
	}
	return fmt.Errorf("backup %s has %s, and cannot be restored completely; "+
		"\"troupe backup create --full\" makes a backup that needs none of its objects, except those of tiered topics",
		id, plural(int64(len(problems)), "problem"))
}

// verifyBackup verifies all parts of a backup. After an error it returns the problems that it has found until then.
func verifyBackup(ctx context.Context, std streams, kept keptBackups, id string) (b client.Backup, problems []string, _ error) {
	shown := startTransfer(std, "verifying", 0)
	defer shown.end()
	for after := ""; ; {
		part, err := kept.VerifyBackup(ctx, id, after)
		if err != nil {
			return b, problems, err
		}
		b, problems = part.Backup, append(problems, part.Problems...)
		if part.Next == "" {
			return b, problems, nil
		}
		id, after = b.ID, part.Next // a newer backup may be complete by now
		shown.set("verified " + shareText(part.Checked, b.Bytes))
	}
}

func newBackupDelete(std streams, bootstrap *string) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "delete ID...",
		Short: "Delete backups",
		Long: `Delete deletes backups, and the objects that no other backup needs. All other backups stay complete. It asks for
confirmation; scripts must give --yes.

` + placeHelp,
		Example:           "  troupe backup delete 20261227T103000.000Z-9f3a01c2\n  troupe backup delete --url file:///mnt/backups --yes $id",
		Args:              oneOrMore("ID"),
		ValidArgsFunction: completeBackups(bootstrap, anyNumber),
	}
	yesFlag(cmd.Flags(), &yes)
	place := placeFlags(cmd, std, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := refuseEmpty(cmd, ids); err != nil {
			return err
		}
		ctx := cmd.Context()
		if err := confirm(ctx, std, yes, deletionQuestion(ids)); err != nil {
			return err
		}
		return place.with(cmd, func(kept keptBackups) error {
			return forEach(ctx, ids, func(id string) error {
				deleted, err := kept.DeleteBackup(ctx, id)
				if err != nil {
					return place.explain(err)
				}
				if deleted.Postponed != "" {
					note(ctx, "some objects of backup %s stay for now: %s", id, deleted.Postponed)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "deleted backup %s, and freed %s\n", printable(id), amount.Size(deleted.FreedBytes))
				return err
			})
		})
	}
	return cmd
}

func deletionQuestion(ids []string) string {
	if len(ids) == 1 {
		return "Backup " + ids[0] + " will be deleted permanently."
	}
	return fmt.Sprintf("%d backups will be deleted permanently.", len(ids))
}

// completeBackups completes arguments with the ids of the backups at the cluster's backup.url.
func completeBackups(bootstrap *string, arguments int) cobra.CompletionFunc {
	complete := completeNames(bootstrap, arguments, func(ctx context.Context, c *client.Client) (ids []string, _ error) {
		list, err := c.ListBackups(ctx)
		if err != nil {
			return nil, err
		}
		for i := range list.Backups {
			ids = append(ids, list.Backups[i].ID)
		}
		return ids, nil
	})
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if cmd.Flags().Changed("url") || cmd.Flags().Changed("broker-config") { // the cluster may have another place
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, typed)
	}
}
