package replica

import (
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// shareDelays finds the records that a share group must not get yet. A header of such a record has the time from which the group
// may get the record.
type shareDelays struct {
	header string      // name of the header; "" if the group has no delayed records
	known  wire.Offset // the delays of all records below this offset are known already
	now    time.Time
	memory *wire.Budget
}

// maxShareDelay is the longest delay. If a header names a later time, the record is delayed by maxShareDelay.
const maxShareDelay = 30 * 24 * time.Hour

// find adds the delayed records to the list read.delayed. It may wait for the disk. If a batch cannot be read, find adds no
// delayed records for it: the member gets the batch, and finds the error.
func (d *shareDelays) find(read *shareRead) {
	if d.header == "" || read.err != nil {
		return
	}
	for i, b := range read.batches {
		if !b.Skip && b.Last >= d.known {
			read.withBatch(i, d.memory, func(batch []byte) { d.findIn(read, batch) })
		}
	}
}

// findIn searches one batch.
func (d *shareDelays) findIn(read *shareRead, batch []byte) {
	var reader record.Reader
	defer reader.Close()
	if reader.Reset(batch, record.DefaultMaxDecompressed) != nil || !reader.Contains([]byte(d.header)) {
		return
	}
	for rec := (record.Record{}); reader.Next(&rec); {
		until, delayed := d.due(rec.Headers)
		if !delayed {
			continue
		}
		if n := len(read.delayed) - 1; n >= 0 && read.delayed[n].Last+1 == rec.Offset && read.delayed[n].Until.Equal(until) {
			read.delayed[n].Last = rec.Offset
			continue
		}
		read.delayed = append(read.delayed, share.Delay{First: rec.Offset, Last: rec.Offset, Until: until})
	}
}

// due returns the time in the header of a record. It returns false if the group can get the record now. A header that is not a number
// delays nothing.
func (d *shareDelays) due(headers []record.RecordHeader) (until time.Time, delayed bool) {
	for i := range headers {
		if headers[i].Key != d.header {
			continue
		}
		millis, err := strconv.ParseInt(string(headers[i].Value), 10, 64)
		if err != nil || millis <= d.now.UnixMilli() {
			return time.Time{}, false
		}
		return time.UnixMilli(min(millis, d.now.Add(maxShareDelay).UnixMilli())), true
	}
	return time.Time{}, false
}
