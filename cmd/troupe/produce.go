package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
)

// produceFlags are the flags of troupe produce.
type produceFlags struct {
	bootstrap    string
	key          string
	keySeparator string
	tombstones   bool
	files        []string
	partition    int32
	acks         string
	compression  string
	headers      []string

	json           bool
	keepPartitions bool
	schemas        schemaFlags
}

const produceHelp = `Produce reads stdin and writes each line to a topic as a record. A record does not include the LF that ends its
line, but it includes a CR. The last line needs no LF. With --file, each file is one record.

Plain lines are not converted. Files from Windows often have a CR in each line and a byte order mark at the
start, or they are in UTF-16. dos2unix removes CRs and byte order marks, and converts UTF-16 to UTF-8. Without
--file, produce refuses text that begins with the byte order mark of UTF-16.

A tombstone is a record without a value. It deletes its key from a compacted topic. With --tombstone, each
record with an empty value becomes a tombstone: an empty line, or a line with nothing after the separator.

With --json, produce reads the output of "troupe consume --json", and keeps keys, values, headers and timestamps.
It chooses the partitions by key, unless --keep-partitions is given. Only the field "value" is required.

With --schema-registry, produce encodes each value from JSON to Avro, Protobuf or JSON Schema. It uses the latest
schema of the subject TOPIC-value, unless a flag or an exported line names another. Keys are encoded only if a flag
or the line names their schema. With --value-schema, a record has no schema id unless --value-schema-id gives one.
` + registryHelp + `

At the end produce writes to stderr how many records were acknowledged. If a record is not acknowledged, produce
stops reading and exits with 1.`

func newProduce(std streams) *cobra.Command {
	var flags produceFlags
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write the lines of stdin, or whole files, to a topic as records",
		Long:  produceHelp,
		Example: `  troupe produce access-log < access.log
  dos2unix < orders.csv | troupe produce orders --key-separator ';'
  tail -F app.log | troupe produce app-log --compression zstd
  echo 'alice:hello' | troupe produce chat --key-separator :
  echo 'alice:' | troupe produce chat --key-separator : --tombstone
  troupe produce photos --key cat --file cat.jpg
  troupe produce orders --partition 0 --acks 1 --header source=import < orders.jsonl
  troupe produce orders --json --keep-partitions < export.jsonl
  echo '{"id": 7, "price": 9.5}' | troupe produce orders --schema-registry http://localhost:8081`,
		GroupID: groupUse,
		Args:    produceArgs,

		ValidArgsFunction: completeTopics(&flags.bootstrap, 1),
	}
	flags.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return flags.run(cmd, std, args[0]) }
	return cmd
}

func (f *produceFlags) run(cmd *cobra.Command, std streams, topic string) error {
	options, err := f.options()
	if err != nil {
		return err
	}
	headers, err := parseHeaders(f.headers)
	if err != nil {
		return err
	}
	encoder, err := f.encoder(cmd)
	if err != nil {
		return err
	}
	problems := newProblems(std)
	c, err := connectWith(cmd.Context(), f.bootstrap, client.Config{OnRetry: problems.retry, Software: "troupe-produce"})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the command has ended, so an error does not matter
	if err := checkPartition(cmd.Context(), c, topic, f.partition); err != nil && !errors.Is(err, wire.UnknownTopicOrPartition) {
		return explain(err, "")
	}
	maximum, exists, err := maxMessageBytes(cmd.Context(), c, topic)
	if err != nil {
		return explain(err, hintFor(err, topic))
	}
	source, err := f.input(cmd.Context(), std, c, topic, maximum, encoder)
	if err != nil {
		return explain(err, "")
	}
	producer, err := c.NewProducer(append(options, func(cfg *client.ProducerConfig) { cfg.BatchBytes = max(1, min(cfg.BatchBytes, maximum)) })...)
	if err != nil {
		return err
	}
	run := &production{
		producer: producer,
		input:    source,
		template: client.Record{Topic: topic, Partition: f.partition, Key: f.fixedKey(), Headers: headers},
		outcome:  "acknowledged",
		first:    make(chan struct{}),
	}
	// The length of JSON says little about the size of its record. With compression, only the broker can check the size.
	if (f.json || encoder.value.always) && f.compression == "none" && exists {
		run.maximum = maximum
	}
	if f.acks == "0" {
		run.outcome = "sent"
	}
	return run.runAndReport(cmd.Context(), std, c, problems, exists)
}

// produceArgs requires one argument, the topic. A second argument is probably a file, so the error shows how to produce the lines of a file.
func produceArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 2 {
		if _, err := os.Stat(args[1]); err == nil {
			return fmt.Errorf("%q is one argument too many: to write the lines of a file, use %s %s < %s", args[1], cmd.CommandPath(), args[0], args[1])
		}
	}
	return exactly("TOPIC")(cmd, args)
}

func (f *produceFlags) add(cmd *cobra.Command) {
	set := cmd.Flags()
	bootstrapFlag(set, &f.bootstrap)
	set.StringVarP(&f.key, "key", "k", "", "`key` of every record")
	set.StringVarP(&f.keySeparator, "key-separator", "K", "", "`text` between key and value; a line without it has no key")
	set.BoolVarP(&f.tombstones, "tombstone", "Z", false, "write a tombstone if the value is empty")
	set.StringArrayVar(&f.files, "file", nil, "write this `file` as one record instead of lines; - for stdin; may be repeated")
	set.Int32VarP(&f.partition, "partition", "p", client.Any, "`number` of the partition; -1 chooses by key")
	set.StringVar(&f.acks, "acks", "all", "wait for `all` in-sync replicas, 1 (the leader) or 0 (no replica)")
	set.StringVarP(&f.compression, "compression", "z", "none", "`codec`: none, gzip, snappy, lz4 or zstd")
	set.StringArrayVarP(&f.headers, "header", "H", nil, "header of every record, as `name=value`; may be repeated")
	set.BoolVarP(&f.json, "json", "J", false, "read records in the form that \"troupe consume --json\" writes")
	set.BoolVar(&f.keepPartitions, "keep-partitions", false, "with --json, write each record to the partition that its line names")
	f.schemas.addForProduce(set)
	completeFlag(cmd, "acks", "all", "1", "0")
	completeFlag(cmd, "compression", "none", "gzip", "snappy", "lz4", "zstd")
}

// runAndReport produces the records, with progress and retry messages on stderr, and returns the error of the command. If the
// topic did not exist before the command, runAndReport also reports its creation.
func (p *production) runAndReport(ctx context.Context, std streams, c *client.Client, problems *problems, exists bool) error {
	progressTo := std.err
	if _, files := p.input.(*fileInput); !files && isTerminal(std.in) {
		progressTo = io.Discard // progress would mix with the typed lines
		_, _ = fmt.Fprintf(std.err, "type the records of %s, one on each line; end with Ctrl-D\n", printable(p.template.Topic))
	}
	problems.progress, problems.cause = p.pending, clusterProblem(c)
	line, endWatch := startProgress(progressTo, p.progress), problems.watch()
	endReport := func() {}
	if !exists {
		endReport = p.reportNewTopic(ctx, c, std.err)
	}
	err := p.run(ctx)
	endReport()
	endWatch()
	line.end()
	return p.finish(std.err, err)
}

// input returns the source of the records. A record that has more bytes than the maximum is an error.
func (f *produceFlags) input(ctx context.Context, std streams, c *client.Client, topic string, maximum int, encoder *recordEncoder) (produceInput, error) {
	in := std.in
	if f.json || encoder.value.always {
		in, maximum = input.Stream(in), maxJSONBytes(maximum)
	}
	switch {
	case f.json:
		exported := &jsonInput{documents: jsonl.NewSplitter(in, maximum), encoder: encoder}
		exported.documents.Unwrap = true
		return exported, exported.inspect(ctx, c, topic, f.keepPartitions, std.now)
	case len(f.files) > 0:
		return &fileInput{paths: f.files, stdin: std.in, maximum: maximum, encoder: encoder}, nil
	case encoder.value.always && f.keySeparator == "" && !f.tombstones:
		return &documentInput{documents: jsonl.NewSplitter(in, maximum), encoder: encoder}, nil
	}
	return &lineInput{lines: newLineReader(in, maximum), separator: []byte(f.keySeparator), tombstones: f.tombstones, encoder: encoder}, nil
}

// fixedKey returns the value of --key, or nil without the flag.
func (f *produceFlags) fixedKey() []byte {
	if f.key == "" {
		return nil
	}
	return []byte(f.key)
}

// options returns the producer options for the flags.
func (f *produceFlags) options() ([]client.ProducerOption, error) {
	switch {
	case f.json && len(f.files) > 0:
		return nil, usagef("--json reads stdin: write < %s instead of --file", f.files[0])
	case f.json && (f.key != "" || f.keySeparator != "" || f.tombstones):
		return nil, usagef("with --json, each line has its key and its value; leave --key, --key-separator and --tombstone out")
	case f.keepPartitions && (!f.json || f.partition != client.Any):
		return nil, usagef("--keep-partitions needs --json, and excludes --partition")
	case f.key != "" && f.keySeparator != "":
		return nil, usagef("--key and --key-separator exclude each other; give one of them")
	case len(f.files) > 0 && (f.keySeparator != "" || f.tombstones):
		return nil, usagef("--file writes whole files; leave --key-separator and --tombstone out, and name the key with --key")
	}
	compression, err := client.ParseCompression(f.compression)
	if err != nil {
		return nil, usagef("--compression %s: write none, gzip, snappy, lz4 or zstd", f.compression)
	}
	options := []client.ProducerOption{client.WithCompression(compression)}
	switch f.acks {
	case "all", "-1":
		options = append(options, client.WithAcks(client.AcksAll))
	case "1":
		options = append(options, client.WithAcks(client.AcksLeader))
	case "0":
		options = append(options, client.WithAcks(client.AcksNone))
	default:
		return nil, usagef("--acks %s: write all, 1 or 0", f.acks)
	}
	switch {
	case f.partition < client.Any:
		return nil, usagef("--partition %d: write the number of a partition, or -1 to choose by key", f.partition)
	case f.partition != client.Any, f.keepPartitions:
		options = append(options, client.WithPartitioner(client.Explicit))
	}
	return options, nil
}

func parseHeaders(assignments []string) ([]client.Header, error) {
	var headers []client.Header
	for _, assignment := range assignments {
		name, value, found := strings.Cut(assignment, "=")
		if !found || name == "" {
			return nil, usagef("--header %s: write name=value", assignment)
		}
		headers = append(headers, client.Header{Key: name, Value: []byte(value)})
	}
	return headers, nil
}

// production is one run of troupe produce. One goroutine reads records and passes them to the producer, whose callbacks
// count the results.
type production struct {
	producer *client.Producer
	input    produceInput
	template client.Record
	maximum  int    // max.message.bytes; 0 if readInput does not check it
	outcome  string // meaning of a callback without an error: "acknowledged", or "sent" with --acks 0

	first        chan struct{} // closed at the first acknowledgement
	read         atomic.Int64  // number of records that were read
	acknowledged atomic.Int64
	bytes        atomic.Int64
	mu           sync.Mutex
	failed       int64
	firstErr     error
	stop         context.CancelCauseFunc
}

// run produces until the input ends, a record fails or ctx ends. Then it waits for the acknowledgements of the records that were
// sent.
func (p *production) run(ctx context.Context) error {
	reading, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.stop = stop

	// A read of stdin cannot be interrupted. If ctx ends during a read, the goroutine remains until the process ends.
	read := make(chan error, 1)
	go func() { read <- p.readInput(reading) }()
	var err error
	select {
	case err = <-read:
	case <-reading.Done():
		err = context.Cause(reading)
	}
	return errors.Join(err, p.flush(ctx))
}

// reportNewTopic reports on stderr that the cluster has created the topic. So the user can notice a misspelt name. The report comes
// after the first acknowledgement. The returned function waits for the report.
func (p *production) reportNewTopic(ctx context.Context, c *client.Client, stderr io.Writer) (end func()) {
	ended := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		select {
		case <-p.first:
		case <-ended:
			return
		}
		short, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		count, err := partitionCount(short, c, p.template.Topic)
		if err != nil {
			return // only the report is missing: the records were produced
		}
		reportLine(stderr, fmt.Sprintf("created topic %s (%s)", p.template.Topic, plural(int64(count), "partition")))
	})
	return func() {
		select {
		case <-p.first:
		default:
			close(ended)
		}
		reporting.Wait()
	}
}

func (p *production) progress() string {
	return fmt.Sprintf("%s records, %s %s", grouped(p.acknowledged.Load()), megabytes(p.bytes.Load()), p.outcome)
}

// pending returns the number of acknowledged records, and whether other records still wait for an acknowledgement.
func (p *production) pending() (done int64, more bool) {
	done = p.acknowledged.Load()
	return done, p.read.Load() > done
}

// flush waits until all records are acknowledged. After an interrupt it waits for stopTimeout at most.
func (p *production) flush(ctx context.Context) error {
	if ctx.Err() == nil {
		err := p.producer.Flush(ctx)
		if err == nil || ctx.Err() == nil {
			return err
		}
	}
	short, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if p.producer.Flush(short) != nil {
		return errFlushTimeout
	}
	return nil
}

var errFlushTimeout = fmt.Errorf("interrupted, and the last records were not acknowledged within %v: they may or may not be in the log", stopTimeout)

// readInput passes records from the input to the producer until the input ends.
func (p *production) readInput(ctx context.Context) error {
	var r client.Record
	done := p.done
	for {
		r = p.template
		err := p.input.next(ctx, &r)
		if errors.Is(err, errEndOfInput) {
			return nil
		}
		if err != nil {
			return err
		}
		if p.maximum > 0 && batchBytes(&r) > p.maximum {
			err = wire.Errorf(wire.MessageTooLarge, "the record needs %d bytes, and max.message.bytes is %d", batchBytes(&r), p.maximum)
			return atLine(p.input.line(), err)
		}
		p.read.Add(1)
		if err := p.producer.Produce(ctx, r, done); err != nil {
			return err
		}
	}
}

// batchBytes returns the size of an uncompressed batch with only this record.
func batchBytes(r *client.Record) int {
	headers := make([]record.RecordHeader, 0, 4)
	for _, header := range r.Headers {
		headers = append(headers, record.RecordHeader(header))
	}
	return record.HeaderBytes + new(record.Builder).RecordBytes(0, r.Key, r.Value, headers)
}

// done counts an acknowledged or failed record. The first failure stops readInput: later records would probably fail
// too, or would be in the topic without the failed record.
func (p *production) done(r client.Record, err error) {
	if err == nil {
		if p.acknowledged.Add(1) == 1 {
			close(p.first)
		}
		p.bytes.Add(int64(len(r.Key) + len(r.Value)))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed++; p.firstErr == nil {
		p.firstErr = err
		p.stop(errNotAcknowledged)
	}
}

var errNotAcknowledged = errors.New("a record was not acknowledged")

// finish writes the number of records to stderr. It returns the error of the command.
func (p *production) finish(stderr io.Writer, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, countErr := fmt.Fprintf(stderr, "%s %s\n", plural(p.acknowledged.Load(), "record"), p.outcome); countErr != nil {
		err = errors.Join(err, countErr)
	}
	var badLine *lineError
	switch {
	case p.failed > 0:
		hint := hintFor(p.firstErr, p.template.Topic)
		return explain(fmt.Errorf("%s not acknowledged: %w", plural(p.failed, "record"), p.firstErr), hint)
	case errors.Is(err, errFlushTimeout):
		return errFlushTimeout
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted before the end of the input")
	case errors.As(err, &badLine):
		// The cause is not wrapped, because explain would blame the cluster for a time-out of the registry.
		err = fmt.Errorf("%s (%s written before this line)", badLine.Error(), plural(p.acknowledged.Load(), "record"))
		return explain(err, hintFor(badLine, p.template.Topic))
	}
	return explain(err, hintFor(err, p.template.Topic))
}
