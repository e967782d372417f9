package console

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// merged has the records of several partitions, in one list.
type merged struct {
	Records []recordRow
	Gaps    []gap // partitions that could not be read
	Next    []wire.BrowseRange
	Seen    int64 // number of offsets that this page covers
	Left    int64 // number of offsets for the next pages
}

// recordRow is a record with its partition.
type recordRow struct {
	Partition int32
	wire.BrowsedRecord

	KeyContent, ValueContent content // see decoder.show
}

// gap is a partition that could not be read.
type gap struct {
	Partition int32
	Err       error
}

// merge combines the records that the leaders of several partitions have returned for the given ranges of offsets. It orders the
// records by time, but never changes the order within a partition. The field Next of the result has the ranges for the next page. Each
// range continues after the last record of its partition on this page.
func merge(ranges []wire.BrowseRange, browsed []wire.BrowsedPartition, backwards bool, limit int) merged {
	var m merged
	rest := make([][]wire.BrowsedRecord, len(browsed)) // records that are not on the page yet, the next one first
	for i := range browsed {
		rest[i] = browsed[i].Records
		if backwards {
			slices.Reverse(rest[i])
		}
	}
	for len(m.Records) < limit {
		next := -1
		for i := range rest {
			if len(rest[i]) > 0 && (next < 0 || isBefore(&rest[i][0], &rest[next][0], backwards)) {
				next = i
			}
		}
		if next < 0 {
			break
		}
		m.Records = append(m.Records, recordRow{Partition: ranges[next].Partition, BrowsedRecord: rest[next][0]})
		rest[next] = rest[next][1:]
	}
	for i := range browsed {
		p, left := &browsed[i], ranges[i]
		if p.Err != nil {
			m.Gaps = append(m.Gaps, gap{left.Partition, p.Err})
			m.Next = append(m.Next, left) // the next page tries again
			continue
		}
		var count wire.Offset
		if backwards {
			left.Before = p.From
			if len(rest[i]) > 0 {
				left.Before = rest[i][0].Offset + 1
			}
			m.Seen += int64(p.Before - left.Before)
			count = left.Before - p.LogStartOffset
		} else {
			left.From = p.Before
			if len(rest[i]) > 0 {
				left.From = rest[i][0].Offset
			}
			m.Seen += int64(left.From - p.From)
			count = p.HighWatermark - left.From
		}
		if count > 0 {
			m.Left += int64(count)
			m.Next = append(m.Next, left)
		}
	}
	return m
}

// interleave adds the records of a page to those that the previous pages of the search have found. It orders them by time, but
// never changes the order within a partition.
func interleave(found, added []recordRow, backwards bool) []recordRow {
	if len(found) == 0 {
		return added
	}
	var all []recordRow
	for len(found) > 0 && len(added) > 0 {
		next := &added[0]
		waits := slices.ContainsFunc(found, func(r recordRow) bool { return r.Partition == next.Partition })
		if !waits && isBefore(&next.BrowsedRecord, &found[0].BrowsedRecord, backwards) {
			all, added = append(all, *next), added[1:]
		} else {
			all, found = append(all, found[0]), found[1:]
		}
	}
	return slices.Concat(all, found, added)
}

func isBefore(a, b *wire.BrowsedRecord, backwards bool) bool {
	if backwards {
		return a.Timestamp > b.Timestamp
	}
	return a.Timestamp < b.Timestamp
}
