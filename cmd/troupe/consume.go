package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// outputBytes is the size of the buffer for stdout.
const outputBytes = 256 << 10

// consumeFlags are the flags of troupe consume.
type consumeFlags struct {
	bootstrap       string
	start           startFlags
	partition       int32
	maxMessages     int64
	exitAtEnd       bool
	format          string
	json            bool
	group           string
	instance        string
	readUncommitted bool
	until           string
	where           []string
	schemas         schemaFlags
}

const consumeHelp = `Consume reads a topic and writes the value of each record and a line feed to stdout, until it is interrupted.
It begins at the end of the topic and writes only new records. Other start positions need a flag.

With --group, all consumers with the same group name share the partitions, and the group continues at its
committed offsets. --from-beginning and --timestamp then apply only to partitions without a committed offset. In
such a partition, consume commits the start position immediately, so that another consumer that takes over skips no
record. Later it commits the records that it has written to stdout: once a second, before a partition moves to
another consumer, and at the end. So the consumers write every record at least once. They repeat a record only if it
was not committed, for example after a crash. With --exit-at-end a consumer ends when it has reached the end of its
partitions.

Consume writes the records of a transaction after the commit, and leaves out records of aborted transactions. With
--read-uncommitted it writes all records.

With --json, each record is an object with topic, partition, offset, timestamp_ms, key, value and headers.
Bytes that are not UTF-8 become {"base64": "..."}. A missing key or value is null. "troupe produce --json"
imports these lines.

With --schema-registry, --value-schema or --key-schema, consume turns Avro, Protobuf and JSON Schema into JSON. It
writes a record that it cannot decode as bytes, names the cause on stderr, and continues.
` + registryHelp + `

--where compares a field of the value with = != < <= > or >=, as in customer.id=7 or 'items.0.price<0'. A record must
meet all conditions, and --max-messages counts only such records. Numbers, durations (took>5s) and times (at>-1h,
at>=2026-01-31T09:00:00Z; UTC without a zone) are compared by their meaning, and a value in quotes as text. Stderr
counts the values that cannot be compared.

--until ends each partition before an offset, or before its first record at or after a time. It implies
--exit-at-end, and also --from-beginning unless another start is given.

` + offsetHelp + `

` + formatHelp

func newConsume(std streams) *cobra.Command {
	var flags consumeFlags
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Write the records of a topic to stdout",
		Long:  consumeHelp,
		Example: `  troupe consume access-log --from-beginning --exit-at-end > access.log
  troupe consume access-log --offset -10 --exit-at-end
  troupe consume orders --timestamp -1h --format '%p %o %k: %s\n'
  troupe consume orders --partition 0 --from-beginning --max-messages 1 --json | jq .
  troupe consume orders --group billing --from-beginning
  troupe consume orders --until end --schema-registry http://localhost:8081 --where 'price<0' --json
  troupe consume orders --until 2026-01-31 --json > orders.jsonl`,
		GroupID: groupUse,
		Args:    exactly("TOPIC"),

		ValidArgsFunction: completeTopics(&flags.bootstrap, 1),
	}
	flags.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		until, err := flags.parseUntil(cmd, std.now())
		if err != nil {
			return err
		}
		output, err := flags.renderer(cmd, std)
		if err != nil {
			return err
		}
		from, err := flags.start.parse(std.now())
		if err != nil {
			return err
		}
		if err := flags.check(cmd.Flags().Changed("group"), from); err != nil {
			return err
		}
		problems := newProblems(std)
		c, err := connectWith(cmd.Context(), flags.bootstrap, client.Config{OnRetry: problems.retry, Software: "troupe-consume"})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // the command has ended, so an error does not matter
		flags.schemas.cluster.use(c)
		run := &consumption{
			client: c, topic: args[0], from: from, until: until, output: output, readUncommitted: flags.readUncommitted,
			limit: flags.maxMessages, exitAtEnd: flags.exitAtEnd, hintAtStart: flags.start == (startFlags{}) && flags.group == "" && !flags.exitAtEnd,
			problems: problems, failed: make(map[int32]error),
			out: bufio.NewWriterSize(std.out, outputBytes),
		}
		if err := checkPartition(cmd.Context(), c, args[0], flags.partition); err != nil {
			return explain(err, hintFor(err, args[0]))
		}
		if flags.group != "" {
			if err := checkTopic(cmd.Context(), c, args[0]); err != nil {
				return explain(err, hintFor(err, args[0]))
			}
			member := &groupRun{consumption: run, group: flags.group, instance: flags.instance, std: std}
			return run.runAndReport(cmd.Context(), std, member.run)
		}
		return run.runAndReport(cmd.Context(), std, func(ctx context.Context) error { return run.run(ctx, flags.partition) })
	}
	return cmd
}

// add adds the flags to the command.
func (f *consumeFlags) add(cmd *cobra.Command) {
	set := cmd.Flags()
	bootstrapFlag(set, &f.bootstrap)
	set.BoolVar(&f.start.fromBeginning, "from-beginning", false, "begin with the oldest record")
	set.StringVarP(&f.start.offset, "offset", "o", "", "begin at an `offset`")
	set.StringVar(&f.start.timestamp, "timestamp", "", "begin with the first record at or after a `time`")
	set.Int32VarP(&f.partition, "partition", "p", -1, "`number` of the only partition to read; -1 for all")
	set.Int64VarP(&f.maxMessages, "max-messages", "c", 0, "end after this number of `records`; 0 for no limit")
	set.VarPF(set.Lookup("max-messages").Value, "num", "n", "").Hidden = true // the name of this flag in rpk, the command line of Redpanda
	set.BoolVarP(&f.exitAtEnd, "exit-at-end", "e", false, "end after the last record that exists now")
	set.StringVarP(&f.format, "format", "f", "", "write each record in this `format`")
	set.BoolVarP(&f.json, "json", "J", false, "write each record as a JSON object on one line")
	set.StringVarP(&f.group, "group", "g", "", "join a consumer `group`, and continue at its committed offsets")
	set.StringVar(&f.instance, "instance", "", "`name` of a static member, whose partitions the group keeps during a restart")
	set.BoolVar(&f.readUncommitted, "read-uncommitted", false, "also write records of open and aborted transactions")
	set.StringVar(&f.until, "until", "", "end before this `offset` or time")
	set.StringArrayVar(&f.where, "where", nil, "write only records whose value meets this `condition`; may be repeated")
	f.schemas.addForConsume(cmd)
	completeFlagWith(cmd, "group", ofFlag(completeGroups(&f.bootstrap, anyNumber)))
}

// runAndReport runs a consumer with progress and retry messages on stderr, and returns the error of the command.
func (c *consumption) runAndReport(ctx context.Context, std streams, run func(context.Context) error) error {
	progressTo := std.err
	if isTerminal(std.out) {
		progressTo = io.Discard // the records themselves show progress
	}
	c.problems.cause = clusterProblem(c.client)
	line, endWatch := startProgress(progressTo, c.progress), c.problems.watch()
	if c.hintAtStart && isTerminal(std.err) {
		_, _ = fmt.Fprintf(std.err, "waiting for new records of %s; --from-beginning also reads the existing ones\n", printable(c.topic))
	}
	err := run(ctx)
	endWatch()
	line.end()
	c.output.summarize()
	if len(c.failed) > 0 && err == nil {
		return c.failures()
	}
	if errors.Is(err, context.Canceled) && !c.exitAtEnd && c.limit == 0 {
		err = nil // an interrupt is the normal end
	}
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted before the last record was read")
	}
	return explain(err, hintFor(err, c.topic))
}

// parseUntil returns the boundary of --until, or nil without that flag. It sets the flags that --until implies.
func (f *consumeFlags) parseUntil(cmd *cobra.Command, now time.Time) (*boundary, error) {
	if !cmd.Flags().Changed("until") {
		return nil, nil
	}
	f.exitAtEnd = true
	if f.start == (startFlags{}) {
		f.start.fromBeginning = true
	}
	until, err := parseBoundary(cmd.Context(), "until", f.until, now)
	if err == nil && until.timestamp > now.UnixMilli() {
		note(cmd.Context(), "--until %s is in the future; consume reads the records that exist now, and does not wait", f.until)
	}
	return until, err
}

// consumption is one run of troupe consume.
type consumption struct {
	client          *client.Client
	topic           string
	from            start
	until           *boundary // nil without --until
	output          *renderer
	limit           int64 // maximum number of records; 0 for no limit
	exitAtEnd       bool
	readUncommitted bool // also writes records of open and aborted transactions
	hintAtStart     bool // explain to the user that only new records will appear
	out             *bufio.Writer
	problems        *problems

	written atomic.Int64
	skipped atomic.Int64          // number of records that --where has left out
	pending map[int32]wire.Offset // end offsets of the partitions that the run has not read to their end
	line    []byte

	mu     sync.Mutex      // guards consumption.failed and consumption.pending while plan requests the end offsets
	failed map[int32]error // errors of partitions that could not be read to their end
}

const (
	// leaderTimeout is how long a run with --exit-at-end waits for a partition that cannot be read, for example because it has no
	// leader. If the partition's broker cannot be reached, the run waits for brokerTimeout instead.
	leaderTimeout = 10 * time.Second
	brokerTimeout = 30 * time.Second
)

// fail stores the error of a partition. The consumer then stops waiting for records of this partition.
func (c *consumption) fail(partition int32, err error) {
	if hint := hintFor(err, c.topic); hint != "" {
		err = fmt.Errorf("%w; %s", err, hint)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failed[partition] = err
	delete(c.pending, partition)
}

// failLasting calls fail for each partition that has been unreadable for leaderTimeout or brokerTimeout.
func (c *consumption) failLasting() {
	for partition := range c.pending {
		lasting, err := c.problems.failure(c.topic, partition)
		if lasting >= brokerTimeout || (lasting >= leaderTimeout && !errors.Is(err, client.ErrConnection)) {
			c.fail(partition, fmt.Errorf("%v: %w", partitionRef{c.topic, partition}, err))
		}
	}
}

// failures returns the errors of all failed partitions.
func (c *consumption) failures() error {
	var all []error
	for _, partition := range slices.Sorted(maps.Keys(c.failed)) {
		all = append(all, c.failed[partition])
	}
	return errors.Join(all...)
}

// run consumes one partition, or all partitions if partition is -1, and flushes the output.
func (c *consumption) run(ctx context.Context, partition int32) error {
	options, err := c.plan(ctx, partition)
	if err != nil {
		return err
	}
	if c.exitAtEnd && len(c.pending) == 0 {
		return nil
	}
	if c.readUncommitted {
		options = append(options, client.ReadUncommitted())
	}
	consumer, err := c.client.NewConsumer(options...)
	if err != nil {
		return err
	}
	defer func() { _ = consumer.Close() }() // the command has ended, so an error does not matter
	err = c.poll(ctx, consumer)
	if flushErr := c.out.Flush(); err == nil { // after a failed write, Flush returns the same error
		err = flushErr
	}
	return err
}

func (c *consumption) progress() string {
	if skipped := c.skipped.Load(); skipped > 0 {
		return fmt.Sprintf("%s of %s records match", grouped(c.written.Load()), grouped(c.written.Load()+skipped))
	}
	return grouped(c.written.Load()) + " records"
}

// pollInterval is how long a run with --exit-at-end waits for records before it checks whether it has reached the ends of
// the partitions. The last offsets may belong to transaction markers, for which no record arrives.
const pollInterval = 250 * time.Millisecond

func (c *consumption) poll(ctx context.Context, consumer *client.Consumer) error {
	for {
		wait, cancel := ctx, context.CancelFunc(func() {})
		if c.exitAtEnd {
			wait, cancel = context.WithTimeout(ctx, pollInterval)
		}
		records, err := consumer.Poll(wait)
		cancel()
		var unreadable *client.PartitionError
		switch {
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, context.DeadlineExceeded):
			for _, position := range consumer.Positions() {
				c.reached(position.Partition, position.Next)
			}
			c.failLasting()
		case c.exitAtEnd && errors.As(err, &unreadable):
			if _, pending := c.pending[unreadable.Partition]; pending {
				c.fail(unreadable.Partition, err)
			}
		case err != nil:
			return err
		}
		if done, err := c.writeAll(ctx, consumer, records); done || err != nil {
			return err
		}
		// Flush after each Poll, so that a reader of stdout gets all records that have arrived.
		if err := c.out.Flush(); err != nil {
			return err
		}
	}
}

// writeAll writes records. It returns true if the run is complete.
func (c *consumption) writeAll(ctx context.Context, consumer *client.Consumer, records []client.Record) (done bool, err error) {
	for i := range records {
		r := &records[i]
		if c.exitAtEnd {
			end, pending := c.pending[r.Partition]
			if !pending || r.Offset >= end {
				c.reached(r.Partition, r.Offset)
				_ = consumer.Pause(c.topic, r.Partition) // a pause only saves fetches
				continue
			}
		}
		if full, err := c.write(ctx, r); full || err != nil {
			return full, err
		}
		c.reached(r.Partition, r.Offset+1)
	}
	return c.exitAtEnd && len(c.pending) == 0, nil
}

// write writes a record, unless --where leaves it out. It returns true at the limit of --max-messages.
func (c *consumption) write(ctx context.Context, r *client.Record) (full bool, err error) {
	var matches bool
	c.line, matches = c.output.render(ctx, c.line[:0], r)
	if err := ctx.Err(); err != nil {
		return false, err // an interrupted request for the schema does not make the record undecodable
	}
	if !matches {
		c.skipped.Add(1)
		return false, nil
	}
	if _, err := c.out.Write(c.line); err != nil {
		return false, err
	}
	return c.written.Add(1) == c.limit, nil // never true for the limit 0
}

// reached removes a partition from consumption.pending if the run has read it to its end. The parameter "next" is the offset
// of the next record to read.
func (c *consumption) reached(partition int32, next wire.Offset) {
	if end, pending := c.pending[partition]; pending && next >= end {
		delete(c.pending, partition)
	}
}

// plan returns the partitions to read and their start offsets. With --exit-at-end or --offset -N, plan first requests the offsets of
// these partitions, and the run does not read partitions that are added later.
func (c *consumption) plan(ctx context.Context, partition int32) ([]client.ConsumerOption, error) {
	if from, ok := c.from.client(); ok && !c.exitAtEnd {
		if partition >= 0 {
			return []client.ConsumerOption{client.Partition(c.topic, partition, from)}, nil
		}
		return []client.ConsumerOption{client.Topics(c.topic), client.From(from)}, nil
	}
	interrupted := ctx
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	numbers, err := partitionNumbers(ctx, c.client, c.topic, partition)
	if err != nil {
		return nil, err
	}
	if c.exitAtEnd && c.until == nil && !c.readUncommitted {
		defer c.noteOpenTransactions(ctx, numbers)
	}
	c.pending = make(map[int32]wire.Offset)
	var options []client.ConsumerOption
	asks, ctx := errgroup.WithContext(ctx)
	asks.SetLimit(maxRequests)
	for _, number := range numbers {
		asks.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
			defer cancel()
			first, end, err := c.ends(ctx, number)
			if err == nil && first < end {
				end, err = c.stopOffset(ctx, number, end)
				end = max(first, end)
			}
			if err != nil && c.exitAtEnd && interrupted.Err() == nil && !errors.Is(err, wire.UnknownTopicOrPartition) {
				c.fail(number, err)
				return nil
			}
			if err != nil {
				return err
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			options = append(options, client.Partition(c.topic, number, client.AtOffset(first)))
			if c.exitAtEnd && first != end {
				c.pending[number] = end
			}
			return nil
		})
	}
	err = asks.Wait() // a separate statement: a return statement could read the variable "options" before the goroutines have appended to it
	return options, err
}

// noteOpenTransactions names the partitions in which the run ends before the last record.
func (c *consumption) noteOpenTransactions(ctx context.Context, partitions []int32) {
	partitions = slices.DeleteFunc(slices.Clone(partitions), func(number int32) bool { return c.failed[number] != nil })
	ends := func(uncommitted bool) []client.FoundOffset {
		queries := make([]client.OffsetQuery, len(partitions))
		for i, number := range partitions {
			queries[i] = client.OffsetQuery{Topic: c.topic, Partition: number, Timestamp: client.Latest, ReadUncommitted: uncommitted}
		}
		found, _ := c.client.ListOffsets(ctx, queries...) // the run reports the partitions that it cannot read
		return found
	}
	var open []client.PartitionName
	written, stable := ends(true), ends(false) // in this order, new records do not look like an open transaction
	for i := range min(len(written), len(stable)) {
		if stable[i].Err == nil && stable[i].Offset < written[i].Offset {
			open = append(open, client.PartitionName{Topic: c.topic, Partition: partitions[i]})
		}
	}
	if len(open) > 0 {
		note(ctx, "an open transaction hides the last records of %s; --read-uncommitted also reads these", ranges(c.topic, open))
	}
}

// offset returns the first offset at or after a timestamp. For client.Latest it returns the end of the records that
// the run can read: the last stable offset or, with --read-uncommitted, the high watermark.
func (c *consumption) offset(ctx context.Context, partition int32, timestamp int64) (wire.Offset, error) {
	if !c.readUncommitted {
		found, _, err := c.client.ListOffset(ctx, c.topic, partition, timestamp)
		return found, err
	}
	found, err := c.client.ListOffsets(ctx, client.OffsetQuery{Topic: c.topic, Partition: partition, Timestamp: timestamp, ReadUncommitted: true})
	if err != nil {
		return wire.NoOffset, err
	}
	return found[0].Offset, found[0].Err
}

// stopOffset returns the offset before which the run stops in a partition with the given end.
func (c *consumption) stopOffset(ctx context.Context, partition int32, end wire.Offset) (wire.Offset, error) {
	switch {
	case c.until == nil:
		return end, nil
	case c.until.byTime():
		found, err := c.offset(ctx, partition, c.until.timestamp)
		return limitTo(end, found), err
	}
	return limitTo(end, c.until.offset), nil
}

// ends returns the offset at which the run begins to read a partition, and the end of the partition.
func (c *consumption) ends(ctx context.Context, number int32) (first, end wire.Offset, err error) {
	end, err = c.offset(ctx, number, client.Latest)
	if err != nil {
		return 0, 0, err
	}
	if c.from.absolute {
		return wire.Offset(c.from.offset), end, nil // if the log does not have this offset, the first fetch returns an error
	}
	if c.from.timestamp == client.Latest && c.from.back == 0 {
		return end, end, nil
	}
	oldest, err := c.offset(ctx, number, client.Earliest)
	if err != nil || c.from.timestamp == client.Earliest {
		return oldest, end, err
	}
	if c.from.timestamp == client.Latest {
		return max(oldest, end-wire.Offset(c.from.back)), end, nil
	}
	first, err = c.offset(ctx, number, c.from.timestamp)
	if err != nil {
		return 0, 0, err
	}
	if first == wire.NoOffset { // no record has this timestamp or a later one
		return end, end, nil
	}
	return first, max(first, end), nil
}
