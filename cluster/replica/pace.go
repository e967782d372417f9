package replica

import "github.com/troupe-mq/troupe/wire"

// Pace decides how many bytes a leader must get from its throttles before it sends a piece of its log to a throttled follower.
//
// A throttle limits the copy, not new records: for each byte that producers append, the leader may send one byte without
// the throttles. So the follower gains on the log end by the rate of the throttles, however fast the log grows. The leader
// sends the records in their order, so the free bytes are spent on older records at first.
//
// The zero value is the pace of a follower that has just begun to copy.
//
// Kafka: new records count, too. A follower never catches up with a log that grows faster than the rate.
type Pace struct {
	credit      int64 // bytes that the leader may send without the throttles
	interrupted bool  // the leader has sent nothing since the last call of Interrupted
}

// Appended applies the size of the batches that the leader has appended to its log.
func (p *Pace) Appended(bytes int64) { p.credit += bytes }

// Price returns the bytes that the throttles must still grant before the leader may send a piece of the given size.
func (p *Pace) Price(pieceBytes int64) int64 { return max(0, pieceBytes-p.credit) }

// Granted applies bytes that the throttles have granted.
func (p *Pace) Granted(bytes int64) { p.credit += bytes }

// Sent applies the size of the batches that the leader has sent to the follower.
func (p *Pace) Sent(bytes int64) { p.credit, p.interrupted = max(0, p.credit-bytes), false }

// Interrupted is called when the leader probes or truncates the follower, and when the link changes. A single probe changes
// nothing, because a slow fsync can cause it. After a second interruption without a piece in between, the follower counts as
// absent. The records that it misses are then part of the copy, so it does not get them all at once when it returns.
func (p *Pace) Interrupted() {
	if p.interrupted {
		p.credit = 0
	}
	p.interrupted = true
}

// Intake is a Pace on the side of the follower. A follower does not know the size of the leader's new records, but the high
// watermark shows their number. So an Intake counts offsets. The zero value is ready for the first Append.
type Intake struct {
	offsets   Pace
	watermark wire.Offset // highest high watermark so far; 0 before the first Append
}

// Price returns how many bytes of an Append count as a copy. The parameter "end" is the end of its batches, exclusive.
func (in *Intake) Price(m *wire.Append, end wire.Offset) (bytes int64) {
	if in.watermark > 0 {
		in.offsets.Appended(int64(max(0, m.HighWatermark-in.watermark)))
	}
	in.watermark = max(in.watermark, m.HighWatermark)
	written := int64(end - m.PrevOffset)
	share := float64(in.offsets.Price(written)) / float64(written)
	in.offsets.Sent(written)
	return int64(share * float64(len(m.Batches)))
}
