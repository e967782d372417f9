package kafka

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func brokerIDs(ids []wire.BrokerID) []int32 {
	numbers := make([]int32, len(ids))
	for i, id := range ids {
		numbers[i] = int32(id)
	}
	return numbers
}

func replicas(numbers []int32) []wire.BrokerID {
	ids := make([]wire.BrokerID, len(numbers))
	for i, n := range numbers {
		ids[i] = wire.BrokerID(n)
	}
	return ids
}

// millis converts milliseconds from a request to a duration. A negative number counts as 0.
func millis(n int32) time.Duration { return time.Duration(max(n, 0)) * time.Millisecond }

// durationOf converts milliseconds from a request to a duration, at most the longest possible one. A negative number counts as 0.
func durationOf(n int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(n, 0), most)) * time.Millisecond
}

// textOf returns an optional string, or "" if it is null.
func textOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
