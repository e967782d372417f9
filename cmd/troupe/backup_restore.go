package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const restoreHelp = `Restore fills a new, empty cluster of any size from the newest backup, or from the backup ID. Offsets stay the same.
The cluster keeps its own id, and never contacts the original. With --topic, restore brings only that topic back into a
running cluster, with a new topic id.

The brokers read the backup, so --url must be valid on their machines. They use their own settings backup.s3.* and
backup.key. If several clusters have backups at the URL, give an ID.

For a day after the restore (backup.restore.hold.ms), no restored record, tombstone or offset of a group expires by
time. The command says what expires afterwards. --config retention.ms=-1 keeps the records for good.

The restore goes on after Ctrl-C, and after a crash of a broker. Repeat the command to watch it again. If an object of
the backup is missing or damaged, the command names it and exits with 1. If the restore has begun by then, the
partitions that need this object stay without a leader until the object is back.`

func newBackupRestore(std streams, bootstrap *string) *cobra.Command {
	var (
		asked           client.NewRestore
		topics, configs []string
		asJSON          bool
	)
	cmd := &cobra.Command{
		Use:   "restore [ID]",
		Short: "Fill a new cluster from a backup, or bring one topic back",
		Long:  restoreHelp,
		Example: `  troupe backup restore --url s3://backups/production --bootstrap new-cluster:9092
  troupe backup restore --url file:///mnt/backups 20261227T103000.000Z-9f3a01c2
  troupe backup restore --topic orders --as orders-restored --config retention.ms=-1`,
		Args:              atMostOne,
		ValidArgsFunction: completeBackups(bootstrap, 1),
	}
	jsonFlag(cmd, &asJSON)
	set := cmd.Flags()
	set.StringVar(&asked.URL, "url", "", "`URL` of the backups, if it is not the cluster's backup.url")
	set.StringArrayVar(&topics, "topic", nil, "restore only the topic with this `name`")
	set.StringVar(&asked.As, "as", "", "new `name` of the topic")
	set.StringArrayVar(&configs, "config", nil, "configuration of the restored topics, as `key=value`; may be repeated")
	completeFlagWith(cmd, "topic", ofFlag(completeTopics(bootstrap, anyNumber)))
	completeConfigs(cmd, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := refuseEmpty(cmd, args, "url", "as"); err != nil {
			return err
		}
		switch asked.Topic = firstOf(topics); {
		case len(topics) > 1:
			return usagef("--topic is given %d times: restore one topic after the other", len(topics))
		case len(topics) == 1 && asked.Topic == "":
			return usagef("--topic is empty; see %s --help", cmd.CommandPath())
		case asked.As != "" && asked.Topic == "":
			return usagef("--as needs --topic, as in --topic orders --as orders-restored")
		}
		if asked.URL != "" { // a URL with a password must not leave this machine
			if asked.URL, err = objects.ParseURL(asked.URL); err != nil {
				return usagef("--url: %w", err)
			}
		}
		if asked.Configs, err = parseConfigs(configs); err != nil {
			return err
		}
		asked.Backup = firstOf(args)
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			r, notes, err := restoreBackup(cmd.Context(), std, c, asked)
			switch {
			case err != nil:
				return err
			case asJSON:
				shown := newRestoreJSON(&r)
				shown.Notes = notes
				err = writeJSON(cmd.OutOrStdout(), shown)
			case restoreError(&r) == nil:
				_, err = fmt.Fprintln(cmd.OutOrStdout(), printable("restored "+restoreSubject(&r)))
			}
			return errors.Join(err, restoreError(&r))
		})
	}
	return cmd
}

// restoreBackup begins a restore, writes its notes, and waits until it has ended or stopped.
func restoreBackup(ctx context.Context, std streams, c *client.Client, asked client.NewRestore) (_ client.Restore, notes []string, _ error) {
	before, _ := c.BackupStatus(ctx) // the next request reports an error
	begun, err := c.BeginRestore(ctx, asked)
	switch {
	case err != nil && ctx.Err() != nil:
		return client.Restore{}, nil, errors.New("interrupted; \"troupe backup status\" shows whether the restore runs")
	case errors.Is(err, wire.TopicAlreadyExists) && asked.Topic != "":
		return client.Restore{}, nil, explain(err, "use --as")
	case errors.Is(err, wire.InvalidConfig) && asked.URL == "" && strings.Contains(err.Error(), "backup.url"):
		return client.Restore{}, nil, explain(err, "or name the place with --url")
	case err != nil:
		return client.Restore{}, nil, explain(err, "")
	}
	if b, now := &begun.Backup, std.now(); !b.Time.IsZero() {
		note(ctx, "restoring backup %s of %s (%s ago)", b.ID, b.Time.In(now.Location()).Format(time.DateTime), sinceText(b.Time, now))
	}
	for _, text := range begun.Notes {
		note(ctx, "%s", text)
	}
	shown := startTransfer(std, "beginning the restore", pollSilence)
	defer shown.end()
	if before != nil && before.Restore.Number == begun.Number && before.Restore.Stopped {
		awaitRetry(ctx, c, shown)
	}
	r, err := c.AwaitRestore(ctx, begun.Number, func(r client.Restore) {
		shown.set(restoreProgress(&r))
		if !r.Stopped { // otherwise the error of the command has the problems
			shown.warn("still trying", r.Problems...)
		}
	})
	if err != nil {
		err = fmt.Errorf("%w; the restore goes on, and %s", interruptedOr(ctx, err), statusShows)
	}
	return r, begun.Notes, err
}

// awaitRetry waits until a restore is no longer stopped, or until each broker must have tried again. The operator may just have
// mended the cause.
func awaitRetry(ctx context.Context, c *client.Client, shown *transfer) {
	ctx, cancel := context.WithTimeout(ctx, 12*time.Second)
	defer cancel()
	poll := time.NewTicker(250 * time.Millisecond)
	defer poll.Stop()
	for range poll.C {
		shown.set("waiting for the brokers to try again")
		if s, err := c.BackupStatus(ctx); err != nil || !s.Restore.Stopped {
			return
		}
	}
}

// restoreError returns why a restore has not succeeded, with a line for each problem. It returns nil after a success.
func restoreError(r *client.Restore) error {
	switch {
	case r.Failure != "":
		return fmt.Errorf("the restore has failed: %s", r.Failure)
	case !r.Stopped:
		return nil
	}
	var lines []error
	for _, problem := range r.Problems {
		lines = append(lines, errors.New(problem))
	}
	giveUp := "begin again with a new cluster, or delete the topics that have partitions without a leader"
	if r.Topic != "" {
		giveUp = fmt.Sprintf("run \"troupe topic delete %s\"", cmp.Or(r.As, r.Topic))
	}
	return errors.Join(append(lines,
		errors.New("the restore has stopped; the partitions that it does not concern are still being restored"),
		errors.New("to go on, put the objects back or mend the access to the store; then repeat this command"),
		errors.New("to give up, "+giveUp),
	)...)
}

// refuseEmpty returns an error for an argument or a flag that is given, but empty. That is usually an unset variable of a
// script, and the default would stand for another backup, for another place, or for all topics. It also refuses a URL in place of an ID.
func refuseEmpty(cmd *cobra.Command, args []string, flags ...string) error {
	for _, arg := range args {
		if arg == "" {
			return usagef("the ID is empty; \"troupe backup list\" shows the backups")
		}
		if strings.Contains(arg, "/") {
			return usagef("the argument must be the ID of a backup; a place needs --url")
		}
	}
	for _, name := range flags {
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return usagef("--%s is empty; see %s --help", name, cmd.CommandPath())
		}
	}
	return nil
}

// atMostOne allows one optional argument.
func atMostOne(_ *cobra.Command, args []string) error {
	if len(args) > 1 {
		return fmt.Errorf("%q is one argument too many", args[1])
	}
	return nil
}

// firstOf returns the first argument, or "".
func firstOf(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
