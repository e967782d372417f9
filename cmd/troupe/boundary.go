package main

import (
	"context"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// boundary is the exclusive end of a range of records in each partition. "consume --until" reads the same records that
// "topic trim --before" deletes.
type boundary struct {
	offset    wire.Offset // wire.NoOffset if the timestamp applies
	timestamp int64       // milliseconds since 1970, or client.Latest
}

// timestampLike is the smallest number that is more likely a timestamp than an offset: September 2001, in milliseconds.
const timestampLike = 1_000_000_000_000

// parseBoundary parses the value of a flag: an offset, a time, or the word "end". It notes an offset that looks like a time.
func parseBoundary(ctx context.Context, flag, text string, now time.Time) (*boundary, error) {
	if text == "end" {
		return &boundary{offset: wire.NoOffset, timestamp: client.Latest}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if n >= timestampLike {
			note(ctx, "--%[1]s %[2]d is taken as an offset; for milliseconds since 1970, write --%[1]s @%[2]d", flag, n)
		}
		if n >= 0 {
			return &boundary{offset: wire.Offset(n)}, nil
		}
	} else if at, err := parseTimestamp(text, now); err == nil && text != "" {
		return &boundary{offset: wire.NoOffset, timestamp: max(at.timestamp, 0)}, nil
	}
	return nil, usagef("--%s %s: write an offset, the word end, or a time such as 2026-01-31T09:00:00Z, 2026-01-31, @1769850000000 or -7d", flag, text)
}

// byTime reports whether the offset has to be looked up by a timestamp.
func (b *boundary) byTime() bool { return b.offset == wire.NoOffset && b.timestamp != client.Latest }

// limitTo returns the offset, but at most the end of the partition. It returns the end for wire.NoOffset.
func limitTo(end, offset wire.Offset) wire.Offset {
	if offset == wire.NoOffset {
		return end
	}
	return min(offset, end)
}
