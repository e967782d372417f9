package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// Limits for the file of --from-file.
const (
	maxOffsetLines = 1_000_000
	maxOffsetBytes = 256 << 20
)

// readOffsets reads a CSV file with lines of topic,partition,offset. It also accepts what spreadsheets write: a header line, spaces
// around the fields, and semicolons or tabs instead of commas.
func readOffsets(std streams, path string) ([]client.GroupOffset, error) {
	in, err := openOffsets(std, path)
	if err != nil {
		return nil, &usageError{fmt.Errorf("--from-file: %w", err)}
	}
	defer func() { _ = in.Close() }() // the file was only read
	text, err := input.ReadText(in, maxOffsetBytes)
	if err != nil {
		return nil, fmt.Errorf("--from-file %s: %w", path, err)
	}
	offsets, err := parseOffsets(text)
	if err != nil {
		return nil, fmt.Errorf("--from-file %s: %w", path, err)
	}
	return offsets, nil
}

func parseOffsets(text string) (offsets []client.GroupOffset, err error) {
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comma, reader.Comment, reader.FieldsPerRecord, reader.TrimLeadingSpace, reader.ReuseRecord = separator(text), '#', -1, true, true
	seen := make(map[client.PartitionName]bool)
	for {
		fields, err := reader.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		for i := range fields {
			fields[i] = strings.TrimSpace(fields[i])
		}
		for len(fields) > 0 && fields[len(fields)-1] == "" { // empty columns of a spreadsheet
			fields = fields[:len(fields)-1]
		}
		if len(fields) == 0 || len(offsets) == 0 && strings.EqualFold(strings.Join(fields, ","), offsetsHeader) {
			continue
		}
		line, _ := reader.FieldPos(0)
		o, err := parseOffsetLine(fields)
		if err == nil && seen[o.name()] {
			err = fmt.Errorf("%v is listed twice", partitionRef{o.Topic, o.Partition})
		}
		if err == nil && len(offsets) == maxOffsetLines {
			err = errors.New("the file has too many lines")
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		seen[o.name()] = true
		offsets = append(offsets, o.GroupOffset)
	}
	if len(offsets) == 0 {
		return nil, errors.New("the file contains no offsets")
	}
	return offsets, nil
}

const offsetsHeader = "topic,partition,offset"

// separator returns the separator in the first line that contains one: a comma, a semicolon or a tab. Topic names contain none
// of them.
func separator(text string) rune {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		if at := strings.IndexAny(line, ",;\t"); at >= 0 {
			return rune(line[at])
		}
	}
	return ','
}

// openOffsets opens a file, or returns stdin for "-".
func openOffsets(std streams, path string) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(std.in), nil
	}
	path, err := input.Path(path, os.Getenv("HOME"))
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err == nil && info.IsDir() {
		_ = file.Close() // the file was only read
		return nil, fmt.Errorf("%s is a directory", path)
	}
	return file, nil
}

type offsetLine struct{ client.GroupOffset }

func (o offsetLine) name() client.PartitionName {
	return client.PartitionName{Topic: o.Topic, Partition: o.Partition}
}

func parseOffsetLine(fields []string) (offsetLine, error) {
	switch {
	case len(fields) == 1:
		return offsetLine{}, errors.New("there is 1 field; write topic,partition,offset")
	case len(fields) != 3:
		return offsetLine{}, fmt.Errorf("there are %d fields; write topic,partition,offset", len(fields))
	}
	if fields[0] == "" {
		return offsetLine{}, errors.New("the topic is missing; write topic,partition,offset")
	}
	partition, err := strconv.ParseInt(fields[1], 10, 32)
	if err != nil || partition < 0 {
		return offsetLine{}, fmt.Errorf("%q is not a partition number; write topic,partition,offset", fields[1])
	}
	offset, err := strconv.ParseInt(fields[2], 10, 64)
	if err != nil || offset < 0 {
		return offsetLine{}, fmt.Errorf("%q is not an offset; write topic,partition,offset", fields[2])
	}
	return offsetLine{client.GroupOffset{Topic: fields[0], Partition: int32(partition), Offset: wire.Offset(offset)}}, nil
}
