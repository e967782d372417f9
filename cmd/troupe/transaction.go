package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newTransaction(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "transaction",
		Short: "List, describe and abort transactions",
		Long: `Transaction has the commands for open transactions. Consumers that read committed records wait for the end of each
transaction, so a transaction that hangs stops them.`,
		Example: `  troupe transaction list
  troupe transaction describe billing-1
  troupe transaction abort billing-1`,
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(newTransactionList(std, &bootstrap), newTransactionDescribe(std, &bootstrap), newTransactionAbort(std, &bootstrap))
	return cmd
}

// transactionJSON is the output of transaction list --json and transaction describe --json for a transaction. Unknown numbers are -1.
type transactionJSON struct {
	TransactionalID string                     `json:"transactional_id"` // "" if the transaction hangs
	ProducerID      int64                      `json:"producer_id"`
	ProducerEpoch   int16                      `json:"producer_epoch"`
	State           string                     `json:"state"`       // Kafka's name, or Hanging
	AgeSeconds      float64                    `json:"age_seconds"` // -1 if no transaction is open
	TimeoutSeconds  float64                    `json:"timeout_seconds"`
	Coordinator     int32                      `json:"coordinator"`
	ClientID        string                     `json:"client_id"` // client that last initialized the producer; "" if unknown
	Host            string                     `json:"host"`
	Partitions      []transactionPartitionJSON `json:"partitions"`
}

type transactionPartitionJSON struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// FirstOffset is the offset at which consumers of committed records wait. It is -1 if the transaction has no record in the partition yet.
	FirstOffset int64 `json:"first_offset"`
}

// stateHanging is the state of a transaction that no coordinator will end.
const stateHanging = "Hanging"

var transactionStates = []string{
	string(wire.TransactionOngoing), string(wire.TransactionPrepareCommit), string(wire.TransactionPrepareAbort),
	string(wire.TransactionCompleteCommit), string(wire.TransactionCompleteAbort), string(wire.TransactionEmpty),
}

func newTransactionList(std streams, bootstrap *string) *cobra.Command {
	var (
		asJSON, all bool
		states      []string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the open transactions",
		Long: `List shows the open transactions, oldest first, with the client and the partitions of each. The state Hanging means that
no coordinator will end the transaction, so consumers wait until "troupe transaction abort --hanging" ends it.

With --all it shows every transactional id, also those without an open transaction. The states are
` + strings.Join(transactionStates[:4], ", ") + `,
` + strings.Join(transactionStates[4:], ", ") + " and " + stateHanging + ".",
		Example: `  troupe transaction list
  troupe transaction list --state Hanging
  troupe transaction list --json | jq '.[] | select(.age_seconds > 60)'`,
		Args: exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&all, "all", false, "also show transactional ids without an open transaction")
	cmd.Flags().StringSliceVar(&states, "state", nil, "only transactions in one of these `states`, comma separated")
	known := append(slices.Clone(transactionStates), stateHanging)
	completeList(cmd, "state", known...)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkStates(states, known); err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			found, err := findTransactions(ctx, c, std.now(), all || len(states) > 0)
			if err != nil {
				return explain(err, hintForTransaction(err))
			}
			found = slices.DeleteFunc(found, func(t transactionJSON) bool {
				return len(states) > 0 && !containsFold(states, t.State)
			})
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), found)
			}
			return printTransactions(cmd, found)
		})
	}
	return cmd
}

// findTransactions returns the open transactions, oldest first. If the parameter "all" is true, transactional ids without
// an open transaction follow.
func findTransactions(ctx context.Context, c *client.Client, now time.Time, all bool) ([]transactionJSON, error) {
	open, err := c.OpenTransactions(ctx)
	if err != nil {
		return nil, err
	}
	var states []string
	if !all {
		states = transactionStates[:3]
	}
	listed, err := c.ListTransactions(ctx, states...)
	if err != nil {
		return nil, err
	}
	described, err := c.DescribeTransactions(ctx, listed)
	if err != nil {
		return nil, err
	}
	found := []transactionJSON{}
	for _, t := range described {
		if t.State != "" {
			found = append(found, newTransactionJSON(t, open, now))
		}
	}
	found = append(found, hangingTransactions(open, now)...)
	slices.SortStableFunc(found, func(a, b transactionJSON) int { return cmp.Compare(b.AgeSeconds, a.AgeSeconds) })
	return found, nil
}

// newTransactionJSON returns the description of a transactional id. It takes the first offset in each partition from the list of
// open transactions.
func newTransactionJSON(t *client.TransactionDescription, open []client.OpenTransaction, now time.Time) transactionJSON {
	shown := transactionJSON{
		TransactionalID: string(t.ID), ProducerID: int64(t.Identity.Producer), ProducerEpoch: int16(t.Identity.Epoch), State: string(t.State),
		AgeSeconds: age(now, t.Started), TimeoutSeconds: t.Timeout.Seconds(), Coordinator: int32(t.Coordinator), ClientID: t.ClientID, Host: t.ClientHost,
		Partitions: []transactionPartitionJSON{},
	}
	for _, p := range t.Partitions {
		at := transactionPartitionJSON{p.Topic, p.Partition, unknownOffset}
		for i := range open {
			if o := &open[i]; !o.Hanging && o.Topic == p.Topic && o.Partition == p.Partition && o.Producer.Producer == t.Identity.Producer {
				at.FirstOffset = int64(o.FirstOffset)
			}
		}
		shown.Partitions = append(shown.Partitions, at)
	}
	return shown
}

// hangingTransactions returns the hanging transactions, one for each producer. The age of a transaction is the time since its
// last write to a partition. If it hangs in several partitions, the longest of these times counts.
func hangingTransactions(open []client.OpenTransaction, now time.Time) (found []transactionJSON) {
	for i := range open {
		o := &open[i]
		if !o.Hanging {
			continue
		}
		at := slices.IndexFunc(found, func(t transactionJSON) bool { return t.ProducerID == int64(o.Producer.Producer) })
		if at < 0 {
			at = len(found)
			found = append(found, transactionJSON{
				ProducerID: int64(o.Producer.Producer), ProducerEpoch: int16(o.Producer.Epoch), State: stateHanging,
				AgeSeconds: age(now, o.LastWrite), TimeoutSeconds: -1, Coordinator: int32(wire.NoBroker),
			})
		}
		found[at].AgeSeconds = max(found[at].AgeSeconds, age(now, o.LastWrite))
		found[at].Partitions = append(found[at].Partitions, transactionPartitionJSON{o.Topic, o.Partition, int64(o.FirstOffset)})
	}
	return found
}

// age returns the seconds since a time, or -1 for the zero time. For a time in the future it returns 0, because the clock of a broker
// may be ahead of the clock of this machine.
func age(now, since time.Time) float64 {
	if since.IsZero() {
		return -1
	}
	return max(now.Sub(since).Round(time.Millisecond).Seconds(), 0)
}

func printTransactions(cmd *cobra.Command, found []transactionJSON) error {
	var rows [][]string
	for _, t := range found {
		rows = append(rows, []string{
			orDash(t.TransactionalID), strconv.FormatInt(t.ProducerID, 10), t.State, ageText(t.AgeSeconds), offsetOrDash(int64(t.Coordinator)),
			orDash(t.ClientID), orDash(t.Host), partitionsText(t.Partitions),
		})
	}
	header := []string{"TRANSACTIONAL-ID", "PRODUCER-ID", "STATE", "AGE", "COORDINATOR", "CLIENT-ID", "HOST", "PARTITIONS"}
	return writeTable(cmd.OutOrStdout(), header, rows)
}

// ageText returns an age in whole seconds, as in 1m30s, or a dash.
func ageText(seconds float64) string {
	if seconds < 0 {
		return "-"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// partitionsText returns partitions as text in the form of Kafka's tool: orders:0,1;clicks:3.
func partitionsText(partitions []transactionPartitionJSON) string {
	var topics []topicPartitionJSON
	for _, p := range partitions {
		at := slices.IndexFunc(topics, func(t topicPartitionJSON) bool { return t.Topic == p.Topic })
		if at < 0 {
			at = len(topics)
			topics = append(topics, topicPartitionJSON{Topic: p.Topic})
		}
		topics[at].Partitions = append(topics[at].Partitions, p.Partition)
	}
	for i := range topics {
		slices.Sort(topics[i].Partitions)
	}
	return assignmentText(topics)
}

func newTransactionDescribe(std streams, bootstrap *string) *cobra.Command {
	var asJSON, hanging bool
	cmd := &cobra.Command{
		Use:   "describe ID... | --hanging",
		Short: "Show the last transaction of transactional ids",
		Long: `Describe shows the last transaction of a transactional id: its state, its age, and its client. While the
transaction is open, describe also shows its partitions, with the offsets at which consumers wait for its end.

With --hanging it shows all hanging transactions, whose transactional ids are unknown: see "troupe transaction list".`,
		Example: `  troupe transaction describe billing-1
  troupe transaction describe billing-1 --json
  troupe transaction describe --hanging`,

		ValidArgsFunction: completeTransactions(bootstrap),
	}
	cmd.Args = idsOrHanging(&hanging)
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&hanging, "hanging", false, "show all hanging transactions")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			found := []transactionJSON{}
			if hanging {
				open, err := c.OpenTransactions(ctx)
				if err != nil {
					return explain(err, "")
				}
				found = append(found, hangingTransactions(open, std.now())...)
				if len(found) == 0 && !asJSON {
					_, err := fmt.Fprintln(cmd.OutOrStdout(), noneHangs)
					return err
				}
			}
			missing := forEach(ctx, ids, func(id string) error {
				t, err := c.DescribeTransaction(ctx, id)
				if err != nil {
					return explain(err, hintForTransaction(err))
				}
				open, err := openIn(ctx, c, t)
				found = append(found, newTransactionJSON(t, open, std.now()))
				return explain(err, "")
			})
			if asJSON && (hanging || len(found) > 0) {
				return cmp.Or(writeJSON(cmd.OutOrStdout(), found), missing)
			}
			for i := range found {
				if i > 0 {
					_, _ = fmt.Fprintln(cmd.OutOrStdout()) // the next write returns the same error
				}
				if err := printTransaction(cmd, &found[i]); err != nil {
					return err
				}
			}
			return missing
		})
	}
	return cmd
}

// noneHangs is printed instead of hanging transactions.
const noneHangs = "no transaction hangs"

// idsOrHanging requires transactional ids as arguments, or the flag --hanging instead of them.
func idsOrHanging(hanging *bool) cobra.PositionalArgs {
	return func(cmd *cobra.Command, ids []string) error {
		switch {
		case *hanging && len(ids) > 0:
			return fmt.Errorf("--hanging and transactional ids exclude each other; give one of them")
		case *hanging:
			return nil
		}
		return oneOrMore("ID")(cmd, ids)
	}
}

// openIn returns the open transactions of all producers in the topics of the transaction t.
func openIn(ctx context.Context, c *client.Client, t *client.TransactionDescription) ([]client.OpenTransaction, error) {
	var topics []string
	for _, p := range t.Partitions {
		if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	if len(topics) == 0 {
		return nil, nil
	}
	return c.OpenTransactions(ctx, topics...)
}

func printTransaction(cmd *cobra.Command, t *transactionJSON) error {
	facts := [][]string{
		{"transactional id", orDash(t.TransactionalID)},
		{"state", t.State},
		{"age", ageText(t.AgeSeconds)},
		{"timeout", ageText(t.TimeoutSeconds)},
		{"producer id", strconv.FormatInt(t.ProducerID, 10)},
		{"producer epoch", strconv.Itoa(int(t.ProducerEpoch))},
		{"coordinator", offsetOrDash(int64(t.Coordinator))},
		{"client id", orDash(t.ClientID)},
		{"host", orDash(t.Host)},
	}
	if len(t.Partitions) == 0 {
		return writeTable(cmd.OutOrStdout(), nil, facts)
	}
	var rows [][]string
	for _, p := range t.Partitions {
		rows = append(rows, []string{p.Topic, strconv.Itoa(int(p.Partition)), offsetOrDash(p.FirstOffset)})
	}
	return writeFacts(cmd.OutOrStdout(), facts, []string{"TOPIC", "PARTITION", "FIRST OFFSET"}, rows)
}

func hintForTransaction(err error) string {
	switch {
	case errors.Is(err, client.ErrUnknownTransactionalID):
		return "\"troupe transaction list --all\" shows the transactional ids"
	case errors.Is(err, wire.InvalidRequest):
		return "brokers of older versions do not support this command: restart all brokers with the newest version"
	}
	return ""
}

// completeTransactions completes arguments with the transactional ids of open transactions.
func completeTransactions(bootstrap *string) cobra.CompletionFunc {
	return completeNames(bootstrap, anyNumber, func(ctx context.Context, c *client.Client) (ids []string, err error) {
		listed, err := c.ListTransactions(ctx, transactionStates[:3]...)
		for _, t := range listed {
			ids = append(ids, string(t.ID))
		}
		return ids, err
	})
}
