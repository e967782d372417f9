package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// start is the position at which "troupe consume" begins in each partition: an absolute offset, the first record at or after a
// timestamp, or a number of records before the end.
type start struct {
	timestamp int64 // milliseconds since 1970, client.Earliest or client.Latest
	back      int64 // number of offsets before the end; used only with client.Latest
	offset    int64 // used if the field "absolute" is true
	absolute  bool
}

// client converts the start position for package client, or returns false if that package has no such position.
func (s start) client() (client.Start, bool) {
	switch {
	case s.absolute:
		return client.AtOffset(wire.Offset(s.offset)), true
	case s.back > 0:
		return client.Start{}, false
	case s.timestamp == client.Earliest:
		return client.Beginning(), true
	case s.timestamp == client.Latest:
		return client.End(), true
	}
	return client.AtTime(time.UnixMilli(s.timestamp)), true
}

// offsetHelp explains --offset and --timestamp.
const offsetHelp = `An offset is a number, the word beginning or end, or -N for the last N records of each partition.
A timestamp is RFC 3339 (2026-01-31T09:00:00Z), a date (2026-01-31, local time), milliseconds since
1970 (@1769850000000), or a duration before now (-90m, -7d).`

// parseOffset parses --offset.
func parseOffset(s string) (start, error) {
	switch s {
	case "beginning":
		return start{timestamp: client.Earliest}, nil
	case "end":
		return start{timestamp: client.Latest}, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case err != nil:
		return start{}, usagef("--offset %s: write a number, beginning, end, or -N for the last N records", s)
	case n < 0:
		return start{timestamp: client.Latest, back: -n}, nil
	}
	return start{offset: n, absolute: true}, nil
}

// parseTimestamp parses --timestamp.
func parseTimestamp(s string, now time.Time) (start, error) {
	if text, found := strings.CutPrefix(s, "@"); found {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			return start{timestamp: n}, nil
		}
	} else if ago, err := amount.Duration(strings.TrimPrefix(s, "-")); err == nil && (ago == 0 || s[0] == '-') {
		return start{timestamp: now.Add(-ago).UnixMilli()}, nil
	} else {
		for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02"} {
			if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil && t.UnixMilli() >= 0 {
				return start{timestamp: t.UnixMilli()}, nil
			}
		}
	}
	return start{}, usagef("--timestamp %s: write 2026-01-31T09:00:00Z, 2026-01-31, @ and milliseconds since 1970, or a duration before now such as -90m", s)
}

// startFlags are the flags that select the start position. A user may give only one of them.
type startFlags struct {
	fromBeginning bool
	offset        string
	timestamp     string
}

// parse returns the start position. Without a flag, "troupe consume" starts at the end.
func (f startFlags) parse(now time.Time) (start, error) {
	given := 0
	for _, set := range []bool{f.fromBeginning, f.offset != "", f.timestamp != ""} {
		if set {
			given++
		}
	}
	switch {
	case given > 1:
		return start{}, &usageError{fmt.Errorf("--from-beginning, --offset and --timestamp exclude each other; give one of them")}
	case f.fromBeginning:
		return start{timestamp: client.Earliest}, nil
	case f.offset != "":
		return parseOffset(f.offset)
	case f.timestamp != "":
		return parseTimestamp(f.timestamp, now)
	}
	return start{timestamp: client.Latest}, nil
}
