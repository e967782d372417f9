package kafka

import (
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"time"
)

func TestAnswersOfBurstShareOneWriteAndDoNotWaitForLaterBytes(t *testing.T) {
	for name, rest := range map[string][]byte{
		"nothing":         nil,
		"half a request":  {0, 0, 0, 99, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0},
		"an invalid size": {0, 0, 0, 2, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0},
		"an invalid body": {0, 0, 0, 10, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0},
	} {
		t.Run("followed by "+name, func(t *testing.T) {
			inBubble(t, func(s *Server, n net.Conn) {
				topic, _ := s.backend.View().Topic("orders")
				q, client, begun := produceOf(9, topic, -1, batchOf(1, 10)), &rawClient{t: t, net: n}, time.Now()
				client.write(slices.Concat(frameOf(q, 1), frameOf(q, 2), frameOf(q, 3), rest))
				written := make([]byte, 4096)
				got, err := n.Read(written) // a pipe returns one write
				if want := 3 * (frameSizeBytes + int(binary.BigEndian.Uint32(written))); got != want || err != nil || time.Since(begun) > 0 {
					t.Errorf("first write = %d bytes, %v, after %v; want three answers of %d bytes in all, at once", got, err, time.Since(begun), want)
				}
			})
		})
	}
}

func TestAnswerIsWrittenWhileLaterRequestOfBurstWaits(t *testing.T) {
	inBubble(t, func(s *Server, n net.Conn) {
		topic, _ := s.backend.View().Topic("orders")
		q, client := produceOf(9, topic, -1, batchOf(1, 1000)), &rawClient{t: t, net: n}
		client.write(slices.Concat(frameOf(q, 0), frameOf(q, 1), frameOf(q, 2)))
		for i := range int32(3) {
			begun := time.Now()
			if client.receive(q, i); time.Since(begun) > maxBurstWait {
				t.Errorf("answer %d came after %v, want at most %v", i, time.Since(begun), maxBurstWait)
			}
		}
	}, func(c *Config) { c.MaxConnectionBytes = 1000 }) // each request waits for the answer to the one before
}
