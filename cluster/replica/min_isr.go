package replica

import "github.com/troupe-mq/troupe/wire"

// This file applies min.insync.replicas on the leader.

// Admit returns an error if a batch with these acks must not be appended. acks=all needs min.insync.replicas in-sync
// replicas, or all replicas if the partition has fewer.
func (l *Leader) Admit(acks wire.Acks) error {
	if acks == wire.AcksAll && !l.canCommit() {
		return wire.Errorf(wire.NotEnoughReplicas, "%d replicas are in sync, %d are needed", len(l.leadership.ISR), l.minISR())
	}
	return nil
}

// AnswersAfterFlush reports whether a batch is acknowledged only after the whole ISR has flushed it. Any other batch must survive a kill
// as soon as a replica has appended it.
func (l *Leader) AnswersAfterFlush(acks wire.Acks) bool {
	return acks == wire.AcksAll && l.leadership.Fsync
}

// AwaitsFlush reports whether the answer to a batch with acks=1 waits for the leader's fsync. The argument "end" is the offset
// after the batch.
//
// A leader that is alone in a sufficient ISR commits with its own fsync. Kafka's high watermark then has the batch before the
// answer, and clients rely on that. The answer never waits for the high watermark itself, because the ISR may change meanwhile.
func (l *Leader) AwaitsFlush(acks wire.Acks, end wire.Offset) bool {
	commitsAlone := len(l.leadership.ISR) == 1 && l.canCommit()
	return acks == wire.AcksLeader && commitsAlone && end > max(l.highWatermark, safeEnd(l.leadership.Fsync, l.end, l.flushed))
}

// minISR returns how many in-sync replicas a commit needs.
func (l *Leader) minISR() int { return min(max(l.leadership.MinISR, 1), len(l.leadership.Replicas)) }

func (l *Leader) canCommit() bool { return len(l.leadership.ISR) >= l.minISR() }
