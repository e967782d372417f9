package sim

import (
	"errors"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// consume reads from a random offset with read_committed, and checks the answer.
func (j *job) consume() error {
	w, t := j.w, j.truths[j.w.Random.IntN(len(j.truths))]
	r := w.anyLeader(t.partition)
	if r == nil || r.lastStable() == 0 {
		return nil
	}
	offset := wire.Offset(w.Random.Int64N(int64(r.lastStable())))
	got, err := j.fetch(r, offset)
	skips := errors.Is(err, wire.OffsetOutOfRange) || len(got.batches) > 0 && got.batches[0].base > offset
	if skips && offset >= t.expendable {
		w.Violate("p%d: a consumer skips offset %d, but only records below %d may be gone", t.partition, offset, t.expendable)
	}
	if !w.truths[t.partition].lossy {
		t.checkFetched(got)
	}
	return err
}

// fetch answers a consumer, and prefers the disk.
func (j *job) fetch(r *replicaActor, offset wire.Offset) (chunk, error) {
	switch c := &r.log.cache; {
	case offset >= c.start:
		j.stats.LocalReads++
		to := min(offset+10, r.lastStable())
		return chunk{between(c.batches, offset, to), c.abortedIn(offset, to)}, nil
	case offset < r.logStart():
		return chunk{}, wire.OffsetOutOfRange
	}
	got, err := j.download(r, offset)
	if err == nil {
		j.stats.RemoteReads++
		return got, nil
	}
	if j.stats.FailedReads++; j.w.mutant == FailedDownloadOutOfRange {
		return chunk{}, wire.OffsetOutOfRange
	}
	return chunk{}, wire.KafkaStorageError
}

func (j *job) download(r *replicaActor, offset wire.Offset) (chunk, error) {
	head, _ := r.tier()
	f, stable := j.downloads(r.partition), r.lastStable()
	m, err := f.manifest(head.Manifest)
	if err != nil {
		return chunk{}, err
	}
	for e, err := range m.Chunks(offset, head.End, f.pages, nil) {
		if err != nil {
			return chunk{}, err
		}
		return f.chunk(e, offset, min(head.End, stable))
	}
	return chunk{}, errNotFound
}

// checkFetched checks that a consumer has got committed batches, and that it drops exactly the aborted ones.
func (t *tierTruth) checkFetched(got chunk) {
	committed := t.w.truths[t.partition].committed
	for _, b := range got.batches {
		later := committed[indexOf(committed, b.base):]
		if len(later) == 0 || later[0] != b {
			t.w.Violate("p%d: a consumer gets %+v, which is not committed", t.partition, b)
		}
		if b.kind != transactional {
			continue
		}
		marker := slices.IndexFunc(later, func(m batch) bool { return m.producer == b.producer && m.kind >= commitMarker })
		dropped := slices.ContainsFunc(got.aborted, func(a abortedTransaction) bool {
			return a.producer == b.producer && a.first <= b.base && b.base < a.marker
		})
		if marker < 0 || dropped != (later[marker].kind == abortMarker) {
			t.w.Violate("p%d: a consumer takes %+v for aborted = %v, but no committed marker says so", t.partition, b, dropped)
		}
		if dropped {
			t.stats.AbortedReads++
		}
	}
}
