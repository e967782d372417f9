package remote

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Source has the records to upload. *storage.Log implements it.
type Source interface {
	AppendStable(b []byte, offset, upTo wire.Offset, maxBytes int) ([]byte, []wire.AbortedTransaction, error)
}

// Object is a data object before its upload. The lists of aborted transactions follow the last chunk of batches, so
// that a backup can refer to all these chunks as one piece.
type Object struct {
	tier.Upload
	Content []byte
}

// Fill reads the next records of a partition from [from, upTo), until the object is full. It reuses the memory of Content.
func (o *Object) Fill(tp wire.TopicPartition, log Source, from, upTo wire.Offset, now time.Time) error {
	o.Content = append(o.Content[:0], chunks.Magic...)
	var lists [][]wire.AbortedTransaction
	for from < upTo && len(o.Content) <= tier.ObjectBytes-tier.ChunkBytes+len(chunks.Magic) {
		at := len(o.Content)
		if at > tier.ChunkBytes/2 { // the object is not one of the small ones, so let it grow only once
			o.Content = slices.Grow(o.Content, len(chunks.Magic)+tier.ObjectBytes-at)
		}
		content, aborted, err := log.AppendStable(withHead(o.Content), from, upTo, tier.ChunkBytes-chunks.HeadBytes)
		if err != nil {
			return err
		}
		if len(content) == at+chunks.HeadBytes { // compaction has removed the rest, before the topic was tiered
			break
		}
		e := tier.Entry{Object: o.Name, From: from, Position: uint32(at), MaxTimestamp: record.NoTimestamp}
		if err := o.describe(&e, content[at+chunks.HeadBytes:], now); err != nil {
			return err
		}
		chunks.Seal(content[at:], tp, e.From, e.To)
		o.Content, o.Chunks, lists, from = content, append(o.Chunks, e), append(lists, aborted), e.To
	}
	for i, aborted := range lists {
		if e := &o.Chunks[i]; len(aborted) > 0 {
			e.AbortedAt, e.Aborted = uint32(len(o.Content)), uint32(len(aborted))
			o.Content = appendFixed(withHead(o.Content), aborted)
			chunks.Seal(o.Content[e.AbortedAt:], tp, e.From, e.To)
		}
	}
	if n := len(o.Chunks); n > 0 {
		o.Chunks[n-1].Objects = 1
	}
	return nil
}

func withHead(b []byte) []byte { return append(b, make([]byte, chunks.HeadBytes)...) }

// describe completes the entry of a chunk, and adds the epochs of its batches to the object.
func (o *Object) describe(e *tier.Entry, batches []byte, now time.Time) error {
	e.Bytes = int64(len(batches))
	for len(batches) > 0 {
		h, _, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		if n := len(o.Epochs); n == 0 || h.LeaderEpoch > o.Epochs[n-1].Epoch {
			o.Epochs = append(o.Epochs, tier.EpochStart{Epoch: h.LeaderEpoch, Start: max(h.BaseOffset, e.From)})
		}
		e.To, e.MaxTimestamp, e.Newest = h.NextOffset(), max(e.MaxTimestamp, h.MaxTimestamp), max(e.Newest, h.MaxTimestamp)
		if h.MaxTimestamp < 0 || h.UnderstatesTime() { // the header does not tell the age of the records
			e.Newest = max(e.Newest, now.UnixMilli())
		}
		batches = rest
	}
	return nil
}
