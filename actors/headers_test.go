package actors

import (
	"bytes"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A forwarding broker of an earlier version does not correct the header.
func TestLeaderCorrectsForwardedBatchWithoutLargestTimestamp(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		now := time.Now().UnixMilli()
		var b record.Builder
		b.Reset(record.Gzip, 0, false)
		b.Append(now-10, nil, []byte("first"), nil)
		b.Append(now, nil, []byte("second"), nil)
		batch := b.Finish(wire.NoProducer, -1, -1)
		copy(batch[record.MaxTimestampAt:], bytes.Repeat([]byte{0xff}, 8))
		record.SetProducer(batch, wire.NoProducer, -1, -1) // updates the checksum
		var r replies
		produceTo(other, &r, 0, topic, batch)
		if reply := r.one(t, 0); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		got := leader.ListOffsets(&wire.ListOffsets{Topic: topic, Timestamp: now - 5, CurrentEpoch: wire.NoEpoch})
		if got.Err != nil || got.Offset != 1 || got.Timestamp != now {
			t.Errorf("search by time = %+v, want offset 1 with the timestamp %d", got, now)
		}
	})
}
