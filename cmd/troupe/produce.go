package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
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
Without --schema-registry, --value-subject and --key-subject imply --schema-registry builtin.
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
	f.schemas.cluster.use(c)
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
		needsKey: exists && strings.Contains(valueOf(visibleSettings(cmd.Context(), c, topic), "cleanup.policy"), "compact"),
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
		if err := exported.inspect(ctx, c, topic, f.keepPartitions, std.now); err != nil || !f.keepPartitions {
			return exported, err
		}
		return exported, exported.checkPartitions(ctx, std.in, topic, maximum)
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
