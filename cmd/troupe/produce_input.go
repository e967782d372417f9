package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/troupe-mq/troupe/cmd/input"
)

// produceInput is a source of records.
type produceInput interface {
	// next returns the next record, or io.EOF after the last. If key is nil, the record gets the key of the flag --key; without that
	// flag, it has no key. If value is nil, the record is a tombstone.
	next() (key, value []byte, err error)
}

// lineInput returns each line as a record.
type lineInput struct {
	lines      *lineReader
	separator  []byte // between key and value; empty if the lines have no keys
	tombstones bool   // an empty value becomes a tombstone
}

func (l *lineInput) next() (key, value []byte, err error) {
	value, err = l.lines.next()
	if err != nil {
		if !errors.Is(err, io.EOF) {
			err = fmt.Errorf("read stdin: %w", err)
		}
		return nil, nil, err
	}
	if len(l.separator) > 0 {
		if before, after, found := bytes.Cut(value, l.separator); found {
			key, value = before[:len(before):len(before)], after
		}
	}
	if l.tombstones && len(value) == 0 {
		value = nil
	}
	return key, value, nil
}

// fileInput returns each file as a record.
type fileInput struct {
	paths   []string // remaining files; "-" is stdin
	stdin   io.Reader
	maximum int // maximum size of a record, in bytes
}

func (f *fileInput) next() (key, value []byte, err error) {
	if len(f.paths) == 0 {
		return nil, nil, io.EOF
	}
	path := f.paths[0]
	f.paths = f.paths[1:]
	file := f.stdin
	if path != "-" {
		path, err := input.Path(path, os.Getenv("HOME"))
		if err != nil {
			return nil, nil, err
		}
		opened, err := os.Open(path)
		if err != nil {
			return nil, nil, err
		}
		defer func() { _ = opened.Close() }() // the file was only read
		file = opened
	}
	value, err = io.ReadAll(io.LimitReader(file, int64(f.maximum)+1))
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("read %s: %w", path, err)
	case len(value) > f.maximum:
		return nil, nil, fmt.Errorf("%s has more than the %d bytes of max.message.bytes; "+
			"allow more with: troupe topic alter TOPIC --config max.message.bytes=N", path, f.maximum)
	}
	return nil, value, nil
}
