package record

import "github.com/troupe-mq/troupe/wire"

// This file keeps the remnants of compaction from consumers. Replicas need them, but some libraries cannot read past them:
//
//	an answer with only empty batches         kafkajs repeats its fetch for ever, and kafka-go goes back to offset 1
//	two empty batches in a row                kafka-go takes the next header for a record
//	an aborted transaction without records    kafkajs may miss its end, and skip the next transaction of the producer
//
// Kafka: sends its remnants, but keeps fewer.

// Remnant reports whether compaction has removed all records of the batch, or of the transaction that its marker ends.
func (h *Header) Remnant() bool { return h.Count == 0 || h.Control() && h.HasDeleteHorizon() }

// ReadFunc lends the batches of a log from an offset on, with their aborted transactions.
type ReadFunc func(offset wire.Offset, maxBytes int) (wire.Records, []wire.AbortedTransaction, error)

// skipBytes is the least size of a read that looks for the end of a series of empty batches.
const skipBytes = 64 << 10

// ReadFiltered lends the batches for a fetch, without empty batches and without aborted transactions that have no records.
// If only empty batches are left below upTo, it lends the last one, so that the consumer's position can reach upTo.
func ReadFiltered(f *wire.Fetch, upTo wire.Offset, read ReadFunc) (wire.Records, []wire.AbortedTransaction, error) {
	records, aborted, err := read(f.FetchOffset, f.MaxBytes)
	if !records.Remnants {
		return records, aborted, err
	}
	for offset := f.FetchOffset; err == nil && records.Length > 0; {
		var s selection
		switch err := s.choose(f, &records, NewAborted(aborted)); {
		case err != nil:
			return records, aborted, nil //nolint:nilerr // as in any fetch, the sender or the client finds the damage and reports it
		case s.count > 0:
			kept := s.batches.records()
			kept.Count, kept.Omitted = s.count, max(min(records.Available(), f.MaxBytes)-kept.Length, 0)
			return kept, s.aborted, nil
		case s.full || s.emptyEnd <= offset:
			records.Release()
			return wire.Records{}, nil, nil
		case s.emptyEnd >= upTo:
			return s.empty, nil, nil
		}
		records.Release()
		offset = s.emptyEnd
		records, aborted, err = read(offset, max(f.MaxBytes, skipBytes))
	}
	return wire.Records{}, nil, err
}

// selection is the part of one read that a consumer gets.
type selection struct {
	batches excerpt
	count   int                       // number of records in the batches
	aborted []wire.AbortedTransaction // each with the offset of its first selected batch
	full    bool                      // the next batch exceeds the size limit

	empty    wire.Records // the last empty batch
	emptyEnd wire.Offset  // end of its offsets, exclusive; 0 if there is none
}

// choose selects the batches of r that have records, up to the size limit of the fetch.
func (s *selection) choose(f *wire.Fetch, r *wire.Records, transactions Aborted) error {
	s.batches.RecordFile = r.File
	listed := make(map[wire.ProducerID]bool) // producers whose present transaction is in s.aborted
	return EachHeader(r, func(at int, h Header) bool {
		position, aborted := r.Position+int64(at), transactions.Contains(&h)
		switch {
		case h.Count <= 0:
			s.empty, s.emptyEnd = wire.Records{File: r.File, Position: position, Length: h.Size()}, h.NextOffset()
			return true
		case int(s.batches.size)+h.Size() > f.MaxBytes && (s.count > 0 || !f.AtLeastOne):
			s.full = true
			return false
		case h.Control():
			delete(listed, h.Producer)
		case aborted && !listed[h.Producer]:
			listed[h.Producer] = true
			s.aborted = append(s.aborted, wire.AbortedTransaction{Producer: h.Producer, FirstOffset: h.BaseOffset})
		}
		s.batches.add(position, h.Size())
		s.count += int(h.Count)
		return true
	})
}
