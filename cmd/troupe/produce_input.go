package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/jsonl"
)

// produceInput is a source of records.
type produceInput interface {
	// next completes a record that has the values of the flags. It returns errEndOfInput after the last record.
	next(ctx context.Context, r *client.Record) error
	// line returns the number of the line at which the last record began, or 0 if the input has no lines.
	line() int64
}

// errEndOfInput differs from io.EOF, because the errors of a parser or of a registry may wrap io.EOF.
var errEndOfInput = errors.New("end of the input")

// lineError reports a line of the input that cannot become a record.
type lineError struct {
	line int64
	err  error
}

func (e *lineError) Error() string {
	return fmt.Sprintf("line %d: %s", e.line, printable(e.err.Error()))
}
func (e *lineError) Unwrap() error { return e.err }

// atLine adds the number of a line to an error, if there are both.
func atLine(line int64, err error) error {
	if err == nil || line == 0 {
		return err
	}
	return &lineError{line, err}
}

// lineInput returns each line as a record.
type lineInput struct {
	lines      *lineReader
	separator  []byte // between key and value; empty if the lines have no keys
	tombstones bool   // an empty value becomes a tombstone
	encoder    *recordEncoder
}

func (l *lineInput) line() int64 { return l.lines.number }

func (l *lineInput) next(ctx context.Context, r *client.Record) error {
	isJSON := l.encoder.value.always
	value, err := l.lines.next()
	for err == nil && isJSON && len(l.separator) > 0 && len(bytes.TrimSpace(value)) == 0 {
		value, err = l.lines.next()
	}
	if errors.Is(err, io.EOF) {
		return errEndOfInput
	} else if err != nil {
		return fmt.Errorf("read stdin: %w", err)
	}
	if len(l.separator) > 0 {
		if before, after, found := bytes.Cut(value, l.separator); found {
			r.Key, value = before[:len(before):len(before)], after
		}
	}
	if empty := len(value) == 0 || isJSON && len(bytes.TrimSpace(value)) == 0; !empty || !l.tombstones {
		r.Value = value
	}
	return atLine(l.line(), l.encoder.encodeText(ctx, r))
}

// documentInput encodes each JSON document as the value of a record.
type documentInput struct {
	documents *jsonl.Splitter
	encoder   *recordEncoder
	number    int64
}

func (d *documentInput) line() int64 { return d.number }

func (d *documentInput) next(ctx context.Context, r *client.Record) (err error) {
	if r.Value, d.number, err = d.documents.Next(); err == nil {
		err = d.encoder.encodeText(ctx, r)
	} else if errors.Is(err, io.EOF) {
		return errEndOfInput
	}
	return atLine(d.number, err)
}

// fileInput returns each file as a record.
type fileInput struct {
	paths   []string // remaining files; "-" is stdin
	stdin   io.Reader
	maximum int // maximum size of a record, in bytes
	encoder *recordEncoder
}

func (f *fileInput) line() int64 { return 0 }

func (f *fileInput) next(ctx context.Context, r *client.Record) (err error) {
	if len(f.paths) == 0 {
		return errEndOfInput
	}
	path := f.paths[0]
	f.paths = f.paths[1:]
	file := f.stdin
	if path != "-" {
		path, err := input.Path(path, os.Getenv("HOME"))
		if err != nil {
			return err
		}
		opened, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = opened.Close() }() // the file was only read
		file = opened
	}
	if f.encoder.value.always {
		file = input.Stream(file)
	}
	r.Value, err = io.ReadAll(io.LimitReader(file, int64(f.maximum)+1))
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", path, err)
	case len(r.Value) > f.maximum:
		return fmt.Errorf("%s has more than the %d bytes of max.message.bytes; "+
			"allow more with: troupe topic alter TOPIC --config max.message.bytes=N", path, f.maximum)
	}
	if err := f.encoder.encodeText(ctx, r); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
