package peer

// On a quiet link, waking the writer goroutine costs about as much as the write, and no other message would share that write. So
// the sender writes a small message itself, without waiting. On a busy link the writer goroutine is cheaper, since it combines messages.

const (
	// smallWriteBytes is the size of the largest write whose pieces are copied together, and of the largest message that a sender writes.
	smallWriteBytes = 16 << 10
	// directFrames is the number of messages that senders may write before the writer goroutine measures the traffic again.
	directFrames = 15
	// busyFrames is the mean number of messages for each wake-up of the writer goroutine from which a link is busy.
	busyFrames = 2
)

// traffic decides whether senders write their messages themselves.
type traffic struct {
	mean   float64 // messages for each of the recent wake-ups of the writer goroutine
	direct int     // number of messages that senders may still write
}

// noteWakeUp records how many messages the writer goroutine has taken until it found the queue empty.
func (t *traffic) noteWakeUp(frames int) {
	const counted = 32 // so that one burst does not make the link busy for long
	t.mean += (float64(min(frames, counted)) - t.mean) / 8
	t.direct = 0
	if t.mean < busyFrames {
		t.direct = directFrames
	}
}

// takeDirect returns whether the sender may write the next message, and counts that message.
func (t *traffic) takeDirect() bool {
	if t.direct == 0 {
		return false
	}
	t.direct--
	return true
}
