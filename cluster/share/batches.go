package share

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Source says which transaction a batch belongs to.
type Source struct {
	Producer      wire.ProducerID
	Transactional bool
	Marker        bool // the batch ends the producer's transaction
}

// SkipAborted sets Skip in the batches of aborted transactions, and in all markers. The list "sources" has one element for each
// batch. The list "aborted" has the aborted transactions that a read_committed fetch of these batches returns. It is
// empty if the group reads with read_uncommitted.
func SkipAborted(batches []Batch, sources []Source, aborted []wire.AbortedTransaction) {
	aborted = slices.Clone(aborted)
	slices.SortFunc(aborted, func(a, b wire.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	open := map[wire.ProducerID]bool{}
	for i := range batches {
		for len(aborted) > 0 && aborted[0].FirstOffset <= batches[i].Last {
			open[aborted[0].Producer] = true
			aborted = aborted[1:]
		}
		if sources[i].Marker {
			delete(open, sources[i].Producer)
		}
		batches[i].Skip = batches[i].Skip || sources[i].Marker || sources[i].Transactional && open[sources[i].Producer]
	}
}
