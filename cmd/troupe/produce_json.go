package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
)

// maxJSONBytes returns the limit for the JSON of a record. An escaped byte takes up to 6 bytes. The rest is for
// indentation, the names of fields, and records that fit only with compression.
func maxJSONBytes(maxRecordBytes int) int { return 6*maxRecordBytes + 16<<20 }

// jsonInput returns the records in the output of troupe consume --json.
type jsonInput struct {
	documents  *jsonl.Splitter
	encoder    *recordEncoder
	partitions int32 // with --keep-partitions, the number of partitions of the topic; otherwise 0
	timestamps timestampRules
	number     int64
}

func (j *jsonInput) line() int64 { return j.number }

func (j *jsonInput) next(ctx context.Context, r *client.Record) (err error) {
	var text []byte
	if text, j.number, err = j.documents.Next(); err == nil {
		err = j.parse(ctx, text, r)
	} else if errors.Is(err, io.EOF) {
		return errEndOfInput
	}
	return atLine(j.number, err)
}

func (j *jsonInput) parse(ctx context.Context, text []byte, r *client.Record) error {
	line, err := jsonl.Parse(text)
	if errors.Is(err, jsonl.ErrNotRecord) {
		return fmt.Errorf("%w; to write each line as a value, leave --json out", err)
	} else if err != nil {
		return err
	}
	switch {
	case j.partitions == 0:
	case line.Partition < 0:
		return errors.New(`--keep-partitions needs the number of a partition in the field "partition"`)
	case line.Partition >= j.partitions:
		return j.missingPartition(r.Topic, line.Partition)
	default:
		r.Partition = line.Partition
	}
	if line.Timestamp != jsonl.TimestampMissing {
		if err := j.timestamps.check(ctx, r.Topic, line.Timestamp); err != nil {
			return err
		}
		r.Timestamp = time.UnixMilli(line.Timestamp)
	}
	headers := slices.Grow([]client.Header(nil), len(line.Headers)+len(r.Headers))
	for _, header := range line.Headers {
		headers = append(headers, client.Header(header))
	}
	r.Headers = append(headers, r.Headers...)
	return j.encoder.encodeLine(ctx, r, &line)
}

// checkPartitions reads a regular file in advance, so that too few partitions end an import before its first record. It
// does nothing for a pipe, and leaves all other errors to the import.
func (j *jsonInput) checkPartitions(ctx context.Context, stdin io.Reader, topic string, maxBytes int) error {
	documents := jsonl.NewSplitter(input.Stream(unreadPart(stdin)), maxBytes)
	documents.Unwrap = true
	highest, at := j.partitions-1, int64(0)
	for text, line, err := documents.Next(); err == nil && ctx.Err() == nil; text, line, err = documents.Next() {
		if partition := jsonl.PartitionOf(text); partition > highest {
			highest, at = partition, line
		}
	}
	if at == 0 {
		return nil
	}
	return fmt.Errorf("nothing was written: %w", atLine(at, j.missingPartition(topic, highest)))
}

// unreadPart returns a second reader for the rest of a regular file. For other input, the reader is empty.
func unreadPart(in io.Reader) io.Reader {
	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			if start, err := file.Seek(0, io.SeekCurrent); err == nil {
				return io.NewSectionReader(file, start, info.Size()-start)
			}
		}
	}
	return strings.NewReader("")
}

func (j *jsonInput) missingPartition(topic string, partition int32) error {
	return fmt.Errorf("the record is from partition %d, but %s has only %s; give it as many as the exported topic has, at least "+
		"\"troupe topic alter %[2]s --partitions %[4]d\", or leave --keep-partitions out",
		partition, topic, plural(int64(j.partitions), "partition"), int64(partition)+1)
}

// timestampRules say what a topic does with the timestamps of imported records.
type timestampRules struct {
	now      func() time.Time
	replaced bool // the topic has LogAppendTime
	warned   bool

	retention, before, after int64 // milliseconds; -1 for no limit
}

func newTimestampRules(settings []client.ConfigEntry, now func() time.Time) timestampRules {
	limit := func(key string) int64 {
		if n, err := strconv.ParseInt(valueOf(settings, key), 10, 64); err == nil {
			return n
		}
		return -1
	}
	rules := timestampRules{
		now: now, replaced: valueOf(settings, "message.timestamp.type") == "LogAppendTime",
		retention: -1, before: limit("message.timestamp.before.max.ms"), after: limit("message.timestamp.after.max.ms"),
	}
	if strings.Contains(valueOf(settings, "cleanup.policy"), "delete") {
		rules.retention = limit("retention.ms")
	}
	return rules
}

// check rejects a timestamp for which the broker would reject a whole batch. It warns once if the topic will not keep
// a timestamp or its record.
func (t *timestampRules) check(ctx context.Context, topic string, timestamp int64) error {
	warning := ""
	switch age := t.now().UnixMilli() - timestamp; {
	case timestamp < record.NoTimestamp:
		return fmt.Errorf("timestamp_ms %d is before 1970", timestamp)
	case t.replaced:
		warning = "%s has message.timestamp.type=LogAppendTime, so the records get new timestamps"
	case timestamp == record.NoTimestamp:
	case t.after >= 0 && -age > t.after:
		return fmt.Errorf("timestamp_ms %d is further in the future than message.timestamp.after.max.ms of %s allows", timestamp, topic)
	case t.before >= 0 && age > t.before:
		return fmt.Errorf("timestamp_ms %d is older than message.timestamp.before.max.ms of %s allows", timestamp, topic)
	case t.retention >= 0 && age > t.retention:
		warning = "some records are older than the retention of %[1]s, and may be deleted at any moment; " +
			"to keep them, run \"troupe topic alter %[1]s --config retention.ms=-1\" before the import"
	}
	if warning != "" && !t.warned {
		t.warned = true
		note(ctx, warning, topic)
	}
	return nil
}

// inspect reads what the input needs to know about the topic.
func (j *jsonInput) inspect(ctx context.Context, c *client.Client, topic string, keepPartitions bool, now func() time.Time) (err error) {
	j.timestamps = newTimestampRules(visibleSettings(ctx, c, topic), now)
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	count, err := partitionCount(ctx, c, topic)
	switch {
	case errors.Is(err, wire.UnknownTopicOrPartition) && keepPartitions:
		return fmt.Errorf("--keep-partitions needs a topic with as many partitions as the exported one: \"troupe topic create %s --partitions N\"", topic)
	case errors.Is(err, wire.UnknownTopicOrPartition):
		note(ctx, "topic %s does not exist yet; with the default retention, a new topic may delete records with old timestamps at once", topic)
		return nil
	case keepPartitions:
		j.partitions = count
	}
	return err
}
