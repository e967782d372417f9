package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/troupe-mq/troupe/cmd/input"
)

// lineReader splits a stream into lines, as kcat does: a line does not include its LF but may include a CR, and the last line needs no LF.
// It copies each line, because the producer still holds the records when the next read overwrites the buffer.
type lineReader struct {
	in      *bufio.Reader
	maximum int // maximum length of a line, in bytes
	number  int64
	chunk   []byte // memory for the next short lines, so that they share an allocation
}

// Sizes of the read buffer and of a chunk, in bytes.
const (
	readBytes  = 1 << 20
	chunkBytes = 256 << 10
)

func newLineReader(in io.Reader, maximum int) *lineReader {
	return &lineReader{in: bufio.NewReaderSize(in, readBytes), maximum: maximum}
}

// lineTooLongError reports a line with more bytes than max.message.bytes.
type lineTooLongError struct {
	line    int64
	maximum int
}

func (e *lineTooLongError) Error() string {
	return fmt.Sprintf("line %d has more than the %d bytes of max.message.bytes; "+
		"allow more with: troupe topic alter TOPIC --config max.message.bytes=N", e.line, e.maximum)
}

// errUTF16 is the error for text in UTF-16. In this encoding an LF has two bytes, but lineReader splits at a single byte. So it
// would split characters, and consumers could not read the records.
var errUTF16 = errors.New("the text is in UTF-16, and its lines would become unreadable records; convert it first, with: iconv -f UTF-16 -t UTF-8")

// next returns the next line, or io.EOF after the last. Later calls do not change the line.
func (l *lineReader) next() ([]byte, error) {
	l.number++
	part, err := l.in.ReadSlice('\n')
	if l.number == 1 && input.BeginsWithUTF16Mark(part) {
		return nil, errUTF16
	}
	if err == nil || (errors.Is(err, io.EOF) && len(part) > 0) {
		return l.copy(bytes.TrimSuffix(part, []byte("\n")))
	}
	if !errors.Is(err, bufio.ErrBufferFull) {
		return nil, err
	}
	// The line is longer than the buffer: join its parts, up to the maximum.
	var line []byte
	for errors.Is(err, bufio.ErrBufferFull) {
		if line = append(line, part...); len(line) > l.maximum {
			return nil, &lineTooLongError{l.number, l.maximum}
		}
		part, err = l.in.ReadSlice('\n')
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	line = append(line, bytes.TrimSuffix(part, []byte("\n"))...)
	if len(line) > l.maximum {
		return nil, &lineTooLongError{l.number, l.maximum}
	}
	return line, nil
}

// copy copies a line from the read buffer.
func (l *lineReader) copy(line []byte) ([]byte, error) {
	if len(line) > l.maximum {
		return nil, &lineTooLongError{l.number, l.maximum}
	}
	if len(line) > chunkBytes/8 {
		return bytes.Clone(line), nil
	}
	if l.chunk == nil || len(line) > cap(l.chunk)-len(l.chunk) { // without a chunk, an empty line would become nil, and its record a tombstone
		l.chunk = make([]byte, 0, chunkBytes)
	}
	start := len(l.chunk)
	l.chunk = append(l.chunk, line...)
	return l.chunk[start:len(l.chunk):len(l.chunk)], nil
}
