package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/record"
)

// production is one run of troupe produce. One goroutine reads records and passes them to the producer, whose callbacks
// count the results.
type production struct {
	producer *client.Producer
	input    produceInput
	template client.Record
	maximum  int    // max.message.bytes; 0 if readInput does not check it
	needsKey bool   // the topic is known to be compacted
	outcome  string // meaning of a callback without an error: "acknowledged", or "sent" with --acks 0

	first        chan struct{} // closed at the first acknowledgement
	read         atomic.Int64  // number of records that were read
	acknowledged atomic.Int64
	bytes        atomic.Int64
	mu           sync.Mutex
	failed       int64
	firstErr     error      // error of the earliest failed record in the input
	firstFailed  inputPlace // place of that record
	stop         context.CancelCauseFunc
}

// inputPlace is the place of a record in the input.
type inputPlace struct {
	line   int64 // 0 if the input has no lines
	before int64 // number of records before it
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

const flushTimeout = 9 * time.Second

// flush waits until all records are acknowledged. After an interrupt it waits for flushTimeout at most.
func (p *production) flush(ctx context.Context) error {
	if ctx.Err() == nil {
		err := p.producer.Flush(ctx)
		if err == nil || ctx.Err() == nil {
			return err
		}
	}
	short, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	if p.producer.Flush(short) != nil {
		return errFlushTimeout
	}
	return nil
}

var errFlushTimeout = fmt.Errorf("interrupted, and the last records were not acknowledged within %v: they may or may not be in the log", flushTimeout)

// readInput passes records from the input to the producer until the input ends.
func (p *production) readInput(ctx context.Context) error {
	var r client.Record
	for {
		r = p.template
		err := p.input.next(ctx, &r)
		if errors.Is(err, errEndOfInput) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := p.check(&r); err != nil {
			return atLine(p.input.line(), err)
		}
		place := inputPlace{line: p.input.line(), before: p.read.Add(1) - 1}
		err = p.producer.Produce(ctx, r, func(r client.Record, err error) { p.done(place, &r, err) })
		if errors.Is(err, wire.MessageTooLarge) {
			return atLine(place.line, err)
		} else if err != nil {
			return err
		}
	}
}

// check rejects a record for which the broker would reject a whole batch, including its valid records.
func (p *production) check(r *client.Record) error {
	switch {
	case p.needsKey && r.Key == nil:
		return wire.Errorf(wire.InvalidRecord, "the record has no key, which the compacted topic %s requires", r.Topic)
	case p.maximum > 0 && batchBytes(r) > p.maximum:
		return wire.Errorf(wire.MessageTooLarge, "the record needs %d bytes, and max.message.bytes is %d", batchBytes(r), p.maximum)
	}
	return nil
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
func (p *production) done(place inputPlace, r *client.Record, err error) {
	if err == nil {
		if p.acknowledged.Add(1) == 1 {
			close(p.first)
		}
		p.bytes.Add(int64(len(r.Key) + len(r.Value)))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed++; p.firstErr == nil || place.before < p.firstFailed.before {
		p.firstErr, p.firstFailed = err, place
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
		failure := fmt.Errorf("%s not acknowledged: %w", plural(p.failed, "record"), p.firstErr)
		if first := p.firstFailed; first.line > 0 && !errors.Is(err, errFlushTimeout) { // after that timeout, earlier records have no result
			failure = fmt.Errorf("%w (the first is in line %d; %s written before this line, and perhaps some after it)",
				failure, first.line, plural(first.before, "record"))
		}
		return explain(failure, hintFor(p.firstErr, p.template.Topic))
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
