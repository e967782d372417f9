package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/troupe-mq/troupe/wire"
)

// A producer snapshot holds the state of the partition's idempotent producers at the offset in the file name. FORMAT.md
// describes its bytes, and how it differs from Kafka's.
const (
	snapshotVersion     = 1
	snapshotHeaderBytes = 2 + 4 + 4
	snapshotEntryBytes  = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8
	maxSnapshotBytes    = 512 << 20
)

var errSnapshot = errors.New("malformed producer snapshot")

// castagnoli is the CRC-32C table for all checksums in this package.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// addTimeEntries returns the entries of a snapshot file. Kafka's format has no field for the append time of a producer. So an entry
// without an epoch and a sequence has this time, and precedes the producer's other entries. A reader that does not know such
// entries replaces their content by that of the next entry.
func addTimeEntries(producers []wire.ProducerBatch) []wire.ProducerBatch {
	entries := make([]wire.ProducerBatch, 0, 2*len(producers))
	for i, p := range producers {
		if first := i == 0 || producers[i-1].Producer != p.Producer; first && p.AppendedAt != 0 {
			entries = append(entries, wire.ProducerBatch{
				Producer: p.Producer, Epoch: -1, LastSequence: -1, Timestamp: p.AppendedAt, CoordinatorEpoch: -1, CurrentTxnStart: wire.NoOffset,
				LastOffset: p.LastOffset, // with NoOffset, the compaction of older versions would keep the producer's last marker
			})
		}
		entries = append(entries, p)
	}
	return entries
}

// applyTimeEntries is the reverse of addTimeEntries. It reuses the memory of the entries.
func applyTimeEntries(entries []wire.ProducerBatch) []wire.ProducerBatch {
	producers := entries[:0]
	var timed wire.ProducerBatch // latest entry with a time
	for i, e := range entries {
		if followed := i+1 < len(entries) && entries[i+1].Producer == e.Producer; followed && e.Epoch == -1 && e.LastSequence == -1 {
			timed = e
			continue
		}
		if e.Producer == timed.Producer {
			e.AppendedAt = timed.Timestamp
		}
		producers = append(producers, e)
	}
	return producers
}

// encodeProducers returns a file with the given entries, without their field AppendedAt.
func encodeProducers(batches []wire.ProducerBatch) []byte {
	b := make([]byte, 6, snapshotHeaderBytes+snapshotEntryBytes*len(batches))
	binary.BigEndian.PutUint16(b, snapshotVersion)
	b = binary.BigEndian.AppendUint32(b, uint32(len(batches)))
	for i := range batches {
		p := &batches[i]
		b = binary.BigEndian.AppendUint64(b, uint64(p.Producer))
		b = binary.BigEndian.AppendUint16(b, uint16(p.Epoch))
		b = binary.BigEndian.AppendUint32(b, uint32(p.LastSequence))
		b = binary.BigEndian.AppendUint64(b, uint64(p.LastOffset))
		b = binary.BigEndian.AppendUint32(b, uint32(p.OffsetDelta))
		b = binary.BigEndian.AppendUint64(b, uint64(p.Timestamp))
		b = binary.BigEndian.AppendUint32(b, uint32(p.CoordinatorEpoch))
		b = binary.BigEndian.AppendUint64(b, uint64(p.CurrentTxnStart))
	}
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[6:], castagnoli))
	return b
}

func parseProducers(b []byte) ([]wire.ProducerBatch, error) {
	if len(b) < snapshotHeaderBytes {
		return nil, fmt.Errorf("%w: %d bytes", errSnapshot, len(b))
	}
	if version := binary.BigEndian.Uint16(b); version != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d", errSnapshot, version)
	}
	if crc32.Checksum(b[6:], castagnoli) != binary.BigEndian.Uint32(b[2:]) {
		return nil, fmt.Errorf("%w: wrong checksum", errSnapshot)
	}
	count, entries := int64(int32(binary.BigEndian.Uint32(b[6:]))), b[snapshotHeaderBytes:]
	if count < 0 || count*snapshotEntryBytes != int64(len(entries)) {
		return nil, fmt.Errorf("%w: %d entries in %d bytes", errSnapshot, count, len(entries))
	}
	batches := make([]wire.ProducerBatch, count)
	for i := range batches {
		e := entries[i*snapshotEntryBytes:][:snapshotEntryBytes]
		batches[i] = wire.ProducerBatch{
			Producer:         wire.ProducerID(binary.BigEndian.Uint64(e)),
			Epoch:            wire.ProducerEpoch(binary.BigEndian.Uint16(e[8:])),
			LastSequence:     wire.Sequence(binary.BigEndian.Uint32(e[10:])),
			LastOffset:       wire.Offset(binary.BigEndian.Uint64(e[14:])),
			OffsetDelta:      int32(binary.BigEndian.Uint32(e[22:])),
			Timestamp:        int64(binary.BigEndian.Uint64(e[26:])),
			CoordinatorEpoch: int32(binary.BigEndian.Uint32(e[34:])),
			CurrentTxnStart:  wire.Offset(binary.BigEndian.Uint64(e[38:])),
		}
	}
	return batches, nil
}
