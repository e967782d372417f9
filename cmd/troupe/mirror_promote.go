package main

import (
	"cmp"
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

const (
	// promotionPoll is the time between two requests for the status during a promotion.
	promotionPoll = 200 * time.Millisecond
	// stalePatience is how long a broker may show topics as following, because it does not know of the hold yet.
	stalePatience = 5 * time.Second
)

var errPromotionCancelled = errors.New("the promotion was cancelled: the topics follow the source again")

// promotion has the arguments of mirror promote.
type promotion struct {
	std     streams
	name    string
	topics  []string // empty for all
	timeout time.Duration
	yes     bool
}

func newMirrorPromote(std streams, bootstrap *string) *cobra.Command {
	p := promotion{std: std}
	var force, cancel bool
	cmd := &cobra.Command{
		Use:   "promote NAME [TOPIC...]",
		Short: "Make mirrored topics writable, once everything is copied",
		Long: `Promote makes some or all topics of a mirror ordinary topics. This cannot be undone. First the topics hold: producers
that have moved here wait and retry. When the command says "ready", stop the producers at the source, or move them. Once
the source has been quiet for 4 seconds and everything is copied, the topics become writable together, without a loss.

The brokers do the work, so the hold goes on after Ctrl-C and after --timeout. --cancel ends it. After a promotion
without TOPIC, the mirror adds no more topics.

--force is for a source that is gone. It shows what may be lost, asks for confirmation, and promotes at once.`,
		Example: `  troupe mirror promote old
  troupe mirror promote old orders payments
  troupe mirror promote old --cancel
  troupe mirror promote primary --force`,
		Args: oneOrMore("NAME"),

		ValidArgsFunction: completeMirrorAndTopics(bootstrap),
	}
	cmd.Flags().BoolVar(&force, "force", false, "promote without the source, and lose what is not copied")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "end the hold, so that the topics follow again")
	timeoutFlag(cmd.Flags(), &p.timeout, 10*time.Minute)
	yesFlag(cmd.Flags(), &p.yes)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p.name, p.topics = args[0], args[1:]
		do := p.planned
		switch {
		case force && cancel:
			return usagef("--force and --cancel exclude each other")
		case force:
			do = p.force
		case cancel:
			do = p.cancel
		}
		return withMirror(cmd.Context(), *bootstrap, args, func(c *client.Client, m *client.MirrorStatus) error {
			if p.done(m) && !cancel {
				_, err := fmt.Fprintln(std.out, "the topics are promoted already")
				return err
			}
			return do(cmd.Context(), c, m)
		})
	}
	return cmd
}

func (p *promotion) change(ctx context.Context, c *client.Client, action wire.MirrorAction) error {
	return explainMirror(c.ChangeMirror(ctx, client.MirrorChange{Name: p.name, Action: action, Topics: p.topics}))
}

func (p *promotion) done(m *client.MirrorStatus) bool {
	return len(readOnlyTopics(m, p.topics)) == 0 && (len(p.topics) > 0 || m.Finished)
}

// obstacle returns an error if the promotion cannot end without an operator. All holding topics are promoted together,
// so it also looks at those of an earlier command.
func (p *promotion) obstacle(m *client.MirrorStatus) error {
	if m.Paused {
		return fmt.Errorf("mirror %s is paused: resume it, or promote it with --force", p.name)
	}
	together := slices.DeleteFunc(readOnlyTopics(m, nil), func(t wire.MirroredTopic) bool {
		return len(p.topics) > 0 && !slices.Contains(p.topics, t.Name) && !isHolding(t)
	})
	var stops []error
	for _, line := range partitionProblems(together, true) {
		stops = append(stops, fmt.Errorf("stopped: %s", printable(line)))
	}
	return errors.Join(stops...)
}

func (p *promotion) planned(ctx context.Context, c *client.Client, m *client.MirrorStatus) error {
	if err := p.obstacle(m); err != nil {
		return errors.Join(err, errors.New("nothing was changed"))
	}
	// The status forgets the problems of ACLs with the hold, and the unverified offsets with the promotion.
	for _, line := range slices.Concat(m.Problems, unverifiedOffsets(readOnlyTopics(m, p.topics))) {
		note(ctx, "before the promotion: %s", line)
	}
	if err := p.change(ctx, c, wire.MirrorPromote); err != nil {
		return fmt.Errorf("%w; \"troupe mirror status\" shows whether the topics hold", err)
	}
	note(ctx, "the topics hold")
	err := p.await(ctx, func(ctx context.Context) (*client.MirrorStatus, error) {
		return describeMirror(ctx, c, p.name, p.topics)
	})
	switch {
	case err == nil:
		return p.printPromoted(m)
	case errors.Is(err, errPromotionCancelled), errors.Is(err, wire.ResourceNotFound):
		return err
	}
	command := strings.Join(append([]string{"troupe mirror promote", p.name}, p.topics...), " ")
	return errors.Join(interruptedOr(ctx, err),
		fmt.Errorf("the hold goes on, and the cluster promotes the topics as soon as it can: %q waits again, and --cancel ends the hold", command))
}

// await asks for the status until the topics are promoted. It goes on while the cluster does not answer.
func (p *promotion) await(ctx context.Context, status func(context.Context) (*client.MirrorStatus, error)) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	waiting, held, ready := "the source is not checked yet", p.std.now(), false
	shown := startTransfer(p.std, "waiting: "+waiting, pollSilence)
	defer shown.end()
	ticker := time.NewTicker(promotionPoll)
	defer ticker.Stop()
	for {
		switch m, err := status(ctx); {
		case errors.Is(err, context.DeadlineExceeded):
			held = p.std.now()
		case err != nil:
			return err
		case p.done(m):
			return nil
		default:
			if err := p.obstacle(m); err != nil {
				return err
			}
			if left := readOnlyTopics(m, p.topics); len(left) == 0 || slices.ContainsFunc(left, isHolding) {
				held = p.std.now()
			} else if p.std.now().Sub(held) > stalePatience {
				return errPromotionCancelled
			}
			waiting = printable(cmp.Or(m.Waiting, waiting))
			shown.set(cut("waiting: "+waiting, terminalWidth(p.std.err)-1))
			shown.warn("problem", m.Problems...)
			if m.Waiting != "" && !m.Hindered && !ready {
				ready = true
				shown.report("ready: stop the producers at the source, or move them here")
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("not promoted within %s: %s", p.timeout, waiting)
		}
	}
}

// printPromoted takes the status from before the promotion.
func (p *promotion) printPromoted(m *client.MirrorStatus) error {
	_, err := fmt.Fprintf(p.std.out, "promoted %s of mirror %s\n", mirroredNames(readOnlyTopics(m, p.topics)), p.name)
	return err
}

func (p *promotion) cancel(ctx context.Context, c *client.Client, before *client.MirrorStatus) error {
	if err := p.change(ctx, c, wire.MirrorCancel); err != nil {
		return err
	}
	after, err := describeMirror(ctx, c, p.name, p.topics) // the promotion may have been faster
	if err != nil {
		return explainMirror(err)
	}
	following := readOnlyTopics(after, p.topics)
	if p.done(after) || len(following) < len(readOnlyTopics(before, p.topics)) {
		return errors.New(`topics are promoted already, which cannot be undone; "troupe mirror status" shows them`)
	}
	_, err = fmt.Fprintf(p.std.out, "mirror %s follows %s\n", p.name, mirroredNames(following))
	return err
}

// force shows what may be lost, also with --yes or without a terminal. After the promotion, the cluster no longer knows it.
func (p *promotion) force(ctx context.Context, c *client.Client, m *client.MirrorStatus) error {
	topics := readOnlyTopics(m, p.topics)
	losses := table{header: []string{"TOPIC", "LAST KNOWN LAG", "BEHIND", "OPEN TRANSACTIONS"}}
	remarks := labelled("lost", "the records in the lag, and all that the source has got in the time behind")
	var unfinished []string
	var open []client.PartitionName
	for _, t := range topics {
		sum := t.Totals()
		losses.rows = append(losses.rows, []string{t.Name, mirrorLag(sum), behindText(sum), fmt.Sprint(sum.OpenTransactions)})
		if sum.FirstCopy > 0 {
			unfinished = append(unfinished, t.Name)
		}
		for number, partition := range t.Partitions {
			if partition.OpenTransactions > 0 {
				open = append(open, client.PartitionName{Topic: t.Name, Partition: int32(number)})
			}
		}
	}
	if len(open) > 0 {
		aborted := "the open transactions in " + rangesByTopic(open) + ", even if other partitions have their commits"
		remarks = append(remarks, []string{"aborted", aborted})
	}
	if slices.ContainsFunc(m.Mirrored, func(t wire.MirroredTopic) bool { return t.Name == wire.SchemasTopic }) {
		remarks = append(remarks, []string{"may lack schemas", "the newest records, if they were copied before their schemas in _schemas"})
	}
	remarks = slices.Concat(remarks, labelled("first copy not done", joinNames(unfinished)),
		labelled("group offsets", offsetsAge(m, p.std.now())+"; groups repeat what they have read after the copied offsets"),
		labelled("may skip records", uncopiedGroups(m)...), labelled("unverified", unverifiedOffsets(topics)...),
		labelled("stopped", partitionProblems(topics, true)...), labelled("retrying", partitionProblems(topics, false)...),
		labelled("problem", m.Problems...))
	if err := writeTables(p.std.out, losses, table{rows: remarks}); err != nil {
		return err
	}
	question := fmt.Sprintf("This promotes %s without the source, and cannot be undone.", mirroredNames(topics))
	if err := confirm(ctx, p.std, p.yes, question); err != nil {
		return err
	}
	if err := p.change(ctx, c, wire.MirrorForce); err != nil {
		return err
	}
	return p.printPromoted(m)
}

// uncopiedGroups describes the groups whose offsets at the source a forced promotion may leave behind.
func uncopiedGroups(m *client.MirrorStatus) (lines []string) {
	if len(m.Uncopied) > 0 {
		lines = append(lines, "groups with an offset that is not copied: "+strings.Join(m.Uncopied, ", "))
	}
	unknown := "a group whose first commit for a partition is newer than the copied offsets"
	if m.OffsetsCopied.IsZero() {
		unknown = "any group, since no complete copy of the offsets is known"
	}
	return append(lines, unknown+`: without a copied offset it begins at auto.offset.reset, so check it with "troupe group describe"`)
}
