package metadata

import "github.com/troupe-mq/troupe/wire"

// MinISR returns how many replicas of a partition must be in sync to commit a record: min.insync.replicas, or the number of
// replicas if that is lower. Replicas that a reassignment is adding do not count.
func (img *Image) MinISR(id wire.TopicID, number int32) int {
	t, p, ok := img.partition(id, number)
	if !ok {
		return 0
	}
	return p.requiredISR(img.minISR(t))
}

// requiredISR returns the size of the smallest ISR that can commit, given min.insync.replicas. Replicas that a reassignment
// is adding do not count. Otherwise a partition with one replica would accept no records while it gets a second one.
func (p *partition) requiredISR(minISR int) int {
	return min(minISR, p.settled())
}

// minISR returns min.insync.replicas of a topic. The value comes from the metadata log alone, since all brokers must agree on
// it.
func (img *Image) minISR(t *topic) int {
	return img.defaults.with(t).MinISR
}
