package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/jsonl"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/schema"
)

const (
	// maxDownloads is the number of downloads that a console serves at the same time. Each holds one piece in memory.
	maxDownloads = 4
	// downloadPatience is how long a download waits for a leader, or for the end of a transaction.
	downloadPatience = 20 * time.Second
	downloadPause    = 100 * time.Millisecond // between two attempts

	// A download may be of any size, so each record adds to the budget. The JSON of ordinary records is far smaller.
	workPerRecord = 16 << 10
	workPerByte   = 32
)

var (
	errNoProgress      = wire.Errorf(wire.RequestTimedOut, "the leader returns no records: try again later")
	errOpenTransaction = wire.Errorf(wire.RequestTimedOut, "a transaction is still open: try again later, or abort it on the page Brokers")
	errOvertaken       = wire.Errorf(wire.OffsetOutOfRange, "the next records were deleted during the download")
	errManyDownloads   = wire.Errorf(wire.ThrottlingQuotaExceeded, "this broker serves %d downloads already: try again later", maxDownloads)
)

// download writes the result of a query as the lines of "troupe consume --json": one partition after the other, each from its
// oldest record up to the end that it had when the download began.
type download struct {
	*scan

	topic   string
	filters bool // whether the query has a field
	decodes bool // whether the lines have JSON instead of the bytes of keys and values with a schema
	w       http.ResponseWriter
	out     *bufio.Writer
	line    []byte
	written int64 // bytes of all lines
}

// downloadRecords serves a download. If it fails after the first bytes, it ends the file with the cause and breaks the
// connection, so that neither a browser nor an import takes the file for complete.
func (c *Console) downloadRecords(w http.ResponseWriter, r *http.Request) {
	d := download{topic: r.PathValue("name"), decodes: r.URL.Query().Has("decoded"), w: w, out: bufio.NewWriterSize(w, 64<<10)}
	ranges, err := d.prepare(c, r)
	if err == nil {
		err = d.run(r, ranges)
	}
	switch {
	case err == nil:
	case d.written == int64(d.out.Buffered()):
		w.Header().Del("Content-Disposition")
		writeText(w, statusOf(err), problem(err))
	default:
		fmt.Fprintf(d.out, "This download is incomplete. %s\n", problem(err))
		_, _ = d.out.Flush(), http.NewResponseController(w).Flush() // an error means that the client has disconnected
		panic(http.ErrAbortHandler)
	}
}

// prepare checks the request, and returns the ranges to read.
func (d *download) prepare(c *Console, r *http.Request) ([]wire.BrowseRange, error) {
	q, topics := newRecordsQuery(r.URL.Query()).Whole(), c.source.Topics()
	if topics == nil {
		return nil, errStarting
	}
	if err := c.checkRead(r, d.topic); err != nil {
		return nil, err
	}
	topic, err := c.client(r, rights.Fetch).Topic(d.topic)
	if err != nil {
		return nil, err
	}
	if d.scan, err = c.newScan(r, topics, topic.ID, q); err != nil {
		return nil, err
	}
	d.ask.Backwards, d.filters = false, q.Field != ""
	ranges, err := c.ranges(r, topics, &topic, q)
	if err != nil {
		return nil, err
	}
	for i, p := range topics.Browse(r.Context(), &wire.Browse{Topic: topic.ID, Ranges: ranges}) {
		if p.Err != nil {
			return nil, rangeError(ranges[i], c.unread(&topic, ranges[i].Partition, p.Err))
		}
		ranges[i].Before = p.HighWatermark
	}
	return ranges, nil
}

func rangeError(r wire.BrowseRange, err error) error {
	return wire.Errorf(wire.Code(err), "partition %d cannot be read from offset %d on: %s",
		r.Partition, max(r.From, 0), cmp.Or(wire.Sentence(err), err.Error()))
}

func (d *download) run(r *http.Request, ranges []wire.BrowseRange) error {
	select {
	case d.console.downloading <- struct{}{}:
		defer func() { <-d.console.downloading }()
	default:
		return errManyDownloads
	}
	d.w.Header().Set("Content-Type", "application/jsonl")
	d.w.Header().Set("Content-Disposition", `attachment; filename="`+d.topic+`.jsonl"`)
	if r.Method == http.MethodHead {
		return nil
	}
	for _, left := range ranges {
		if err := d.partition(r.Context(), &left); err != nil {
			return rangeError(left, err)
		}
	}
	return d.out.Flush()
}

// partition writes the records of a range, and advances the start of the range. It repeats a piece after a temporary error.
func (d *download) partition(ctx context.Context, left *wire.BrowseRange) error {
	config := &d.console.config
	for start, advanced := left.From, config.Now(); max(left.From, 0) < left.Before; {
		// The time limit applies to each piece. Without the new deadline, a write fails, and the download with it.
		_ = http.NewResponseController(d.w).SetWriteDeadline(config.Now().Add(config.WriteTimeout))
		from, p := left.From, d.piece(ctx, *left)
		if p.Err == nil && from != start && p.From > from {
			return errOvertaken
		}
		err := cmp.Or(ctx.Err(), p.Err)
		if err == nil {
			err = d.writePiece(ctx, left, &p)
		}
		switch {
		case err != nil && statusOf(err) != http.StatusServiceUnavailable:
			return err
		case left.From > from:
			advanced = config.Now()
		case config.Now().Sub(advanced) > downloadPatience:
			return cmp.Or(err, errNoProgress)
		default:
			pause, cancel := context.WithTimeout(ctx, downloadPause)
			<-pause.Done()
			cancel()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// writePiece writes the committed records of a piece, and advances the start of the range.
func (d *download) writePiece(ctx context.Context, left *wire.BrowseRange, p *wire.BrowsedPartition) error {
	for i := range p.Records {
		r := &p.Records[i]
		left.From = r.Offset
		if isMarker(r) || r.State == wire.RecordAborted {
			continue
		}
		if r.State == wire.RecordPending && r.Producer != wire.NoProducer {
			return errOpenTransaction
		}
		rec, err := wholeRecord(ctx, d.topics, d.ask.Topic, left.Partition, r)
		if err == nil {
			err = d.writeRecord(ctx, left.Partition, &rec)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	left.From = max(left.From, p.Before)
	return nil
}

// writeRecord writes a record unless the filter excludes it. A value that cannot be compared may match, so it is written with the cause.
func (d *download) writeRecord(ctx context.Context, partition int32, rec *record.Record) error {
	line := jsonl.Line{
		Topic: d.topic, Partition: partition, Offset: int64(rec.Offset), Timestamp: rec.Timestamp,
		Key: jsonl.Part{Bytes: rec.Key}, Value: jsonl.Part{Bytes: rec.Value}, Headers: rec.Headers,
	}
	d.budget = min(max(d.budget, 0)+workPerRecord+workPerByte*storedBytes(rec), requestWork)
	d.maxJSONBytes = min(d.budget, wholeBytes)
	var value schema.Decoded
	if d.filters || d.decodes {
		value = d.decodeValue(ctx, rec)
	}
	if d.filters {
		if match, cause := d.matches(rec.Value, value); cause != nil && !errors.Is(cause, errNotJSON) {
			line.Value.Error = cause.Error()
		} else if !match {
			return nil
		}
	}
	if d.decodes {
		line.Key = jsonl.NewPart(rec.Key, d.decode(ctx, nil, schema.Key, rec.Key, rec.Headers))
	}
	if d.decodes && line.Value.Error == "" {
		line.Value = jsonl.NewPart(rec.Value, value)
	}
	d.line = line.Append(d.line[:0])
	d.written += int64(len(d.line))
	_, err := d.out.Write(d.line)
	return err
}
