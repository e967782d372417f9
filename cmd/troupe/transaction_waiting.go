package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// This file extends the output of topic describe and group describe: it adds the open transactions for which consumers wait.

// openTransactionJSON is a transaction that is open in a partition.
type openTransactionJSON struct {
	Partition       int32   `json:"partition"`
	FirstOffset     int64   `json:"first_offset"`     // offset at which consumers wait
	TransactionalID string  `json:"transactional_id"` // "" if the transaction hangs
	ProducerID      int64   `json:"producer_id"`
	AgeSeconds      float64 `json:"age_seconds"` // since the transaction began; if it hangs, since its last write; -1 if unknown
	Hanging         bool    `json:"hanging"`     // no coordinator will end the transaction
	// WaitingGroups are the groups that have read everything before the transaction. The command looks for them only if an open transaction
	// is at least waitingAfter seconds old. Otherwise the list is empty.
	WaitingGroups []string `json:"waiting_groups"`
}

func newOpenTransactionJSON(o *client.OpenTransaction, now time.Time) openTransactionJSON {
	shown := openTransactionJSON{
		Partition: o.Partition, FirstOffset: int64(o.FirstOffset), ProducerID: int64(o.Producer.Producer), AgeSeconds: age(now, o.LastWrite),
		Hanging: o.Hanging, WaitingGroups: []string{},
	}
	if o.Transaction != nil {
		shown.TransactionalID, shown.AgeSeconds = string(o.Transaction.ID), age(now, o.Transaction.Started)
	}
	return shown
}

// waitingAfter is an age in seconds. The command looks for waiting groups only if an open transaction is at least this old. Programs that
// consume, transform and produce almost always have an open transaction, but that transaction is usually younger.
const waitingAfter = 5

// fetchTransactions adds the open transactions to the given topics, with the groups that wait for each transaction. If a broker does
// not answer within offsetTimeout, the transactions or some of the groups are missing, and there is no error.
func fetchTransactions(ctx context.Context, c *client.Client, topics []topicJSON, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, offsetTimeout)
	defer cancel()
	var names []string
	for i := range topics {
		names = append(names, topics[i].Name)
	}
	if len(names) == 0 {
		return nil
	}
	open, err := c.OpenTransactions(ctx, names...)
	old := false
	for i := range open {
		at := slices.Index(names, open[i].Topic)
		shown := newOpenTransactionJSON(&open[i], now)
		old = old || shown.AgeSeconds >= waitingAfter
		topics[at].OpenTransactions = append(topics[at].OpenTransactions, shown)
	}
	if err == nil && old {
		err = fetchWaitingGroups(ctx, c, topics)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// fetchWaitingGroups adds the groups that wait for open transactions.
func fetchWaitingGroups(ctx context.Context, c *client.Client, topics []topicJSON) error {
	groups, err := consumerGroups.list(ctx, c) // share groups have no committed offsets
	if err != nil {
		return err
	}
	var mu sync.Mutex
	asks, ctx := errgroup.WithContext(ctx)
	asks.SetLimit(maxRequests)
	for _, g := range groups {
		asks.Go(func() error {
			offsets, err := c.FetchOffsets(ctx, string(g.Group))
			mu.Lock()
			defer mu.Unlock()
			for _, o := range offsets {
				at := slices.IndexFunc(topics, func(t topicJSON) bool { return t.Name == o.Topic })
				if at < 0 {
					continue
				}
				if t := blocking(topics[at].OpenTransactions, o.Partition, int64(o.Offset)); t != nil {
					t.WaitingGroups = append(t.WaitingGroups, string(g.Group))
					slices.Sort(t.WaitingGroups)
				}
			}
			return err
		})
	}
	return asks.Wait()
}

// blocking returns the transaction for which a consumer at this offset waits, or nil.
func blocking(open []openTransactionJSON, partition int32, offset int64) *openTransactionJSON {
	var first *openTransactionJSON
	for i := range open {
		if o := &open[i]; o.Partition == partition && (first == nil || o.FirstOffset < first.FirstOffset) {
			first = o
		}
	}
	if first == nil || offset < first.FirstOffset {
		return nil
	}
	return first
}

// printOpenTransactions writes the open transactions of a topic, if there are any.
func printOpenTransactions(cmd *cobra.Command, open []openTransactionJSON) error {
	if len(open) == 0 {
		return nil
	}
	_, _ = fmt.Fprintln(cmd.OutOrStdout(), "\nopen transactions") // the next write returns the same error
	var rows [][]string
	for _, t := range open {
		state := "open"
		if t.Hanging {
			state = "hanging"
		}
		rows = append(rows, []string{
			strconv.Itoa(int(t.Partition)), strconv.FormatInt(t.FirstOffset, 10), orDash(t.TransactionalID), strconv.FormatInt(t.ProducerID, 10),
			ageText(t.AgeSeconds), state, orDash(joinNames(t.WaitingGroups)),
		})
	}
	return writeTable(cmd.OutOrStdout(), []string{"PARTITION", "FIRST OFFSET", "TRANSACTIONAL-ID", "PRODUCER-ID", "AGE", "STATE", "WAITING GROUPS"}, rows)
}

// shownGroups is the maximum number of groups that a cell of a table names.
const shownGroups = 3

func joinNames(names []string) string {
	text := ""
	for i, name := range names {
		if i == shownGroups {
			return text + fmt.Sprintf(" and %d more", len(names)-i)
		}
		if i > 0 {
			text += ", "
		}
		text += name
	}
	return text
}

// fetchWaits adds the transactions for which groups wait. If a leader does not answer, it adds nothing and returns no error.
func fetchWaits(ctx context.Context, c *client.Client, groups []groupJSON, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, offsetTimeout)
	defer cancel()
	var topics []string
	for i := range groups {
		for _, p := range groups[i].Partitions {
			if p.Lag > 0 && !slices.Contains(topics, p.Topic) {
				topics = append(topics, p.Topic)
			}
		}
	}
	if len(topics) == 0 {
		return nil
	}
	found, err := c.OpenTransactions(ctx, topics...)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, wire.UnknownTopicOrPartition) { // a topic may have been deleted after its lag was read
		return nil
	}
	byTopic := make(map[string][]openTransactionJSON)
	for i := range found {
		byTopic[found[i].Topic] = append(byTopic[found[i].Topic], newOpenTransactionJSON(&found[i], now))
	}
	for i := range groups {
		for n := range groups[i].Partitions {
			if p := &groups[i].Partitions[n]; p.Lag > 0 {
				p.WaitsFor = blocking(byTopic[p.Topic], p.Partition, p.CurrentOffset)
			}
		}
	}
	return err
}

// noteWaits notes on stderr which transactions a group waits for.
func noteWaits(out io.Writer, group *groupJSON) {
	var longest *groupPartitionJSON
	waiting, pending := 0, 0
	for i := range group.Partitions {
		p := &group.Partitions[i]
		if p.OffsetPending {
			pending++
		}
		if p.WaitsFor == nil {
			continue
		}
		if waiting++; longest == nil || p.WaitsFor.AgeSeconds > longest.WaitsFor.AgeSeconds {
			longest = p
		}
	}
	if longest != nil {
		t := longest.WaitsFor
		of := fmt.Sprintf("producer %d", t.ProducerID)
		if t.TransactionalID != "" {
			of = t.TransactionalID
		}
		state, since := "open", ", begun "+ageText(t.AgeSeconds)+" ago"
		if t.Hanging {
			state, since = "hanging", ", whose last write was "+ageText(t.AgeSeconds)+" ago"
		}
		if t.AgeSeconds < 0 {
			since = "" // unknown
		}
		_, _ = fmt.Fprintf(out, "group %s waits for the end of transactions in %s; "+
			"the oldest is the %s transaction of %s in %s/%d%s: see \"troupe transaction list\"\n",
			printable(group.Group), plural(int64(waiting), "partition"), state,
			printable(of), printable(longest.Topic), longest.Partition, since) // ignore errors of the terminal
	}
	if pending > 0 {
		_, _ = fmt.Fprintf(out, "group %s: offsets of %s are pending until a transaction ends\n",
			printable(group.Group), plural(int64(pending), "partition")) // ignore errors of the terminal
	}
}
