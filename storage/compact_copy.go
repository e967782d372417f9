package storage

import (
	"context"
	"errors"
	"io"
	"math"
	"os"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// output is the new segment that compaction writes for a group of segments. Its file has a temporary name until it
// replaces the files of the group.
type output struct {
	log     *Log
	name    string
	file    disk.File
	segment *segment
	next    wire.Offset // end of its offsets, exclusive
}

// copy creates a new file with the records that stay, and syncs it. The result "changed" is false if the group has only one
// segment and the new file would equal this segment.
func (c *compaction) copy(group []source, marked []marks, top, keyedFrom wire.Offset) (o *output, changed bool, err error) {
	first, last := group[0], group[len(group)-1]
	if err := c.log.dir.checkRoom(group); err != nil {
		return nil, false, err
	}
	o = &output{log: c.log, name: c.log.file(first.base, logSuffix) + cleanedSuffix, segment: newSegment(first.base), next: last.next}
	if o.file, err = c.log.dir.fsys.OpenFile(o.name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm); err != nil {
		return nil, false, err
	}
	changed, c.buffer = len(group) > 1, c.buffer[:0]
	for i, s := range group {
		o.segment.modified = max(o.segment.modified, c.log.modifiedMillis(s.segment))
		thinned, err := c.copySegment(o, s, &marked[i], top, keyedFrom, i == len(group)-1)
		if err != nil {
			return o, false, err
		}
		changed = changed || thinned
	}
	var before int64
	for _, s := range group {
		before += s.size
	}
	c.log.dir.metrics.CompactedBytes.Add(float64(before))
	c.log.dir.metrics.KeptBytes.Add(float64(o.segment.size))
	if !changed {
		return o, false, nil
	}
	if err = c.flush(o); err == nil {
		o.segment.indexes.addTime()
		err = c.fatal(o.file.Sync())
	}
	return o, true, err
}

// checkRoom returns an error if the volume does not have enough space for the output of a group. Compaction must not
// fill a disk that still accepts appends: at least ReserveBytes stay free. If the directory already refuses appends, only a
// quarter of ReserveBytes must stay free, since compaction will free space.
func (d *Dir) checkRoom(group []source) error {
	if d.cfg.ReserveBytes == 0 {
		return nil
	}
	_, free, err := d.fsys.Space(d.path) // if Space fails, assume that there is space, as appends do
	for _, s := range group {
		free -= s.size
	}
	least := d.cfg.ReserveBytes / 4
	if d.Writable() {
		least = d.cfg.ReserveBytes
	}
	if err == nil && free < least {
		return errNoRoom
	}
	return nil
}

// copySegment copies those records of one segment that stay. It returns true if the copy differs from the segment.
func (c *compaction) copySegment(o *output, s source, marked *marks, top, keyedFrom wire.Offset, lastOne bool) (changed bool, err error) {
	f, err := c.log.openSegment(s.segment)
	if err != nil {
		return false, err
	}
	defer f.Release()
	w := c.log.walk(f, s.segment, s.size, scanWindow)
	defer w.close()
	for first := int64(0); ; {
		h, err := w.header()
		if errors.Is(err, io.EOF) {
			if w.next != s.next {
				return false, c.log.corruption(s.segment, w.pos, w.next, errEnds)
			}
			return changed, nil
		}
		if err != nil {
			return false, c.log.damageError(s.segment, w, err)
		}
		if err := c.expect(&s, &h); err != nil {
			return false, err
		}
		must := lastOne && w.pos+int64(h.Size()) == s.size
		thinned, err := c.copyBatch(o, f, s.segment, &locatedBatch{h, w.pos, first}, &keepRule{marked, top, keyedFrom, must})
		if err != nil {
			return false, err
		}
		changed = changed || thinned
		first += int64(h.Count)
		w.advance(&h)
	}
}

// copyBatch writes a batch with the records that stay. If all of them stay, the batch is unchanged.
func (c *compaction) copyBatch(o *output, f *openFile, s *segment, b *locatedBatch, rule *keepRule) (changed bool, err error) {
	batch, err := c.log.readBatch(f, s, b.position, &b.Header)
	if err != nil {
		return false, err
	}
	defer batch.Release()
	c.read += int64(b.Size())
	if err := c.pace(int64(b.Size())); err != nil {
		return false, err
	}
	switch {
	case b.Count == 0:
		if rule.must || c.needed(&b.Header) {
			return false, c.put(o, &b.Header, batch.Bytes)
		}
		return true, nil
	case b.Control():
		return c.copyMarker(o, batch.Bytes, b, rule.must)
	case c.outcomes.hasAborted(&b.Header):
		return true, c.putEmptied(o, b, rule)
	}
	work, err := c.open(batch.Bytes, b)
	if err != nil {
		return false, err
	}
	defer work.Give()
	defer c.reader.Close()
	kept, tombstones := c.countKept(b, rule)
	if err := c.reader.Err(); err != nil {
		return false, c.log.invalidRecords(b.BaseOffset, err)
	}
	if kept == 0 {
		c.emptied = c.emptied || b.Transactional()
		return true, c.putEmptied(o, b, rule)
	}
	horizon := record.NoTimestamp
	switch {
	case tombstones && !b.HasDeleteHorizon():
		horizon = c.deleteHorizon()
		c.horizon = max(c.horizon, horizon)
	case tombstones:
		c.horizon = max(c.horizon, b.BaseTimestamp)
	}
	if kept == b.Count && horizon == record.NoTimestamp {
		return false, c.put(o, &b.Header, batch.Bytes)
	}
	c.rewrite(b, rule, horizon)
	return true, c.putRewritten(o, c.rewriter.Finish())
}

// putEmptied handles a batch that has lost all its records. It writes the header alone if the log still needs this header, for
// example for the last sequence number of a producer.
func (c *compaction) putEmptied(o *output, b *locatedBatch, rule *keepRule) error {
	if !rule.must && !c.needed(&b.Header) {
		return nil
	}
	c.rewriter.Reset(b.Header, record.NoTimestamp)
	return c.putRewritten(o, c.rewriter.Finish())
}

// putRewritten adds to the output a batch whose header has changed.
func (c *compaction) putRewritten(o *output, batch []byte) error {
	h, err := record.ParseHeader(batch)
	if err != nil {
		return err
	}
	return c.put(o, &h, batch)
}

// rewrite builds a new batch from the one in c.reader, with only the records that stay.
func (c *compaction) rewrite(b *locatedBatch, rule *keepRule, horizon int64) {
	c.rewriter.Reset(b.Header, horizon)
	c.reader.Rewind()
	for index := b.first; c.reader.Next(&c.record); index++ {
		if c.keeps(b, rule, index) {
			c.rewriter.Keep(&c.record)
		}
	}
}

// put adds a batch to the output.
func (c *compaction) put(o *output, h *record.Header, batch []byte) error {
	s := o.segment
	if s.size+int64(len(batch)) > math.MaxInt32 {
		return errTooMany
	}
	s.indexes.add(h, s.base, s.size, c.cfg.IndexIntervalBytes)
	if ofTransaction(h) && s.aborted == nil {
		s.aborted = &abortedIndex{checked: true, stale: true}
	}
	s.size += int64(len(batch))
	c.buffer = append(c.buffer, batch...)
	if len(c.buffer) < disk.PieceBytes {
		return nil
	}
	return c.flush(o)
}

// flush writes the buffer to the new file.
func (c *compaction) flush(o *output) error {
	n := int64(len(c.buffer))
	if n == 0 {
		return nil
	}
	if err := c.pace(n); err != nil {
		return err
	}
	c.log.dir.GiveWay(context.Background(), n) // only for writes: reads must keep up with the producers
	err := writePiece(o.file, c.buffer, o.segment.size-n)
	c.buffer = c.buffer[:0]
	c.written += n
	return c.fatal(err)
}

// fatal takes the directory offline after a failed write or sync, unless the error is temporary.
func (c *compaction) fatal(err error) error {
	if err == nil || isTemporary(err) || c.log.closed.Load() {
		return err
	}
	return c.offline(err)
}

// offline takes the directory offline, unless the log was deleted meanwhile.
func (c *compaction) offline(err error) error {
	if err == nil || c.log.closed.Load() {
		return err
	}
	err = c.log.wrap("compact", c.log.StartOffset(), err)
	c.log.dir.fail(err)
	return err
}

// discard removes the new file if it has not replaced the group.
func (o *output) discard() {
	if o.file == nil {
		return
	}
	_ = o.file.Close()
	if err := o.log.dir.fsys.Remove(o.name); err != nil && !disk.IsMissing(err) && o.log.dir.Err() == nil {
		o.log.dir.log.Warn("file cannot be removed", "file", o.name, "err", err)
	}
}
