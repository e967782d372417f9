package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// The methods in this file query many partitions with few requests. Any broker can answer these requests.

// AppendTime has the time at which a record was appended, and the log start offset and high watermark of its partition.
type AppendTime struct {
	Err            error         // why the time is unknown
	Appended       time.Time     // zero if the record does not exist yet, or its time is unknown
	Age            time.Duration // time since Appended, by the clock of the broker
	LogStartOffset Offset        // -1 if Err is set
	HighWatermark  Offset        // -1 if Err is set
	// Tier is set only for a tiered topic, and an offset below the local start or above the high watermark, such as math.MaxInt64.
	Tier *TierStatus
}

// TierStatus describes the local and the remote records of a tiered partition, and its upload. Problem and FetchProblem
// are only "failed" or empty. ExplainPartition shows the errors, and needs more permissions.
type TierStatus = wire.TierStatus

// AppendTimes returns when the records at these offsets were appended, by the clocks of the brokers. For a deleted record it returns the
// time of the first record that is left. The results are in the order of the arguments. For a partition without a leader it retries for a
// short time.
func (cl *Client) AppendTimes(ctx context.Context, at ...GroupOffset) ([]AppendTime, error) {
	times := make([]AppendTime, len(at))
	queries := make([]wire.AppendTimeQuery, len(at))
	err := cl.askMany(ctx, len(at),
		func(i int) string { return at[i].Topic },
		func(i int, id wire.TopicID, err error) {
			queries[i] = wire.AppendTimeQuery{Topic: id, Partition: at[i].Partition, Offset: at[i].Offset}
			times[i] = AppendTime{Err: err, LogStartOffset: wire.NoOffset, HighWatermark: wire.NoOffset}
		},
		func(part []int) ([]error, error) {
			var reply wire.AppendTimesReply
			err := cl.askWithRetries(ctx, wire.KindAppendTimes, &wire.AppendTimesRequest{Partitions: pick(queries, part)}, &reply)
			if err = checkCount(err, len(reply.Partitions), len(part)); err != nil {
				return nil, err
			}
			errs := make([]error, len(part))
			for n, i := range part {
				got := &reply.Partitions[n]
				times[i] = AppendTime{
					Err: got.Err, Appended: got.Appended, Age: got.Age, LogStartOffset: got.LogStartOffset, HighWatermark: got.HighWatermark,
					Tier: got.Tier,
				}
				errs[n] = got.Err
			}
			return errs, nil
		})
	if err != nil {
		return nil, fmt.Errorf("ask for append times: %w", err)
	}
	return times, nil
}

// OffsetQuery asks for the first record of a partition whose timestamp is at least Timestamp, in milliseconds since 1970. Timestamp may
// also be Latest, Earliest or MaxTimestamp.
type OffsetQuery struct {
	Topic     string
	Partition int32
	Timestamp int64
	// ReadUncommitted also finds records of open transactions. By default, the query finds only records before the oldest open transaction, and
	// Latest returns the offset at which that transaction begins.
	ReadUncommitted bool
}

// FoundOffset is the answer to an OffsetQuery.
type FoundOffset struct {
	Err       error  // why the offset is unknown
	Offset    Offset // -1 after an error, or if there is no such record
	Timestamp time.Time
}

// ListOffsets is ListOffset for many partitions. The results are in the order of the queries. For a partition without a leader it retries
// for a short time.
func (cl *Client) ListOffsets(ctx context.Context, queries ...OffsetQuery) ([]FoundOffset, error) {
	found := make([]FoundOffset, len(queries))
	asked := make([]wire.ListOffsets, len(queries))
	err := cl.askMany(ctx, len(queries),
		func(i int) string { return queries[i].Topic },
		func(i int, id wire.TopicID, err error) {
			asked[i] = wire.ListOffsets{
				Topic: id, Partition: queries[i].Partition, Timestamp: queries[i].Timestamp, CurrentEpoch: wire.NoEpoch,
				Isolation: isolation(queries[i].ReadUncommitted),
			}
			found[i] = FoundOffset{Err: err, Offset: wire.NoOffset}
		},
		func(part []int) ([]error, error) {
			var reply wire.ListOffsetsReply
			err := cl.askWithRetries(ctx, wire.KindListOffsets, &wire.ListOffsetsRequest{Partitions: pick(asked, part)}, &reply)
			if err = checkCount(err, len(reply.Partitions), len(part)); err != nil {
				return nil, err
			}
			errs := make([]error, len(part))
			for n, i := range part {
				got := &reply.Partitions[n]
				found[i] = FoundOffset{Err: got.Err, Offset: got.Offset, Timestamp: timeOf(got.Timestamp)}
				errs[n] = got.Err
			}
			return errs, nil
		})
	if err != nil {
		return nil, fmt.Errorf("list offsets: %w", err)
	}
	return found, nil
}

// timeOf returns the time of a timestamp in milliseconds. If the timestamp is negative, which means that there is none, timeOf
// returns the zero time.
func timeOf(timestamp int64) time.Time {
	if timestamp < 0 {
		return time.Time{}
	}
	return time.UnixMilli(timestamp)
}

// maxLeaderAttempts is the maximum number of requests for a partition without a leader.
const maxLeaderAttempts = 10

// askMany sends n queries, in requests of at most maxOffsetsAsked queries. It repeats a query if a new leader may be able to
// answer it. topicOf returns the topic of a query. resolve receives the id of this topic, or an error; after an error,
// askMany does not send the query. ask sends the queries with the given indexes, and returns an error or nil for each query.
func (cl *Client) askMany(ctx context.Context, n int,
	topicOf func(i int) string, resolve func(i int, id wire.TopicID, err error), ask func(part []int) ([]error, error),
) error {
	names := make([]string, n)
	for i := range names {
		names[i] = topicOf(i)
	}
	topics, err := cl.lookUp(ctx, names)
	if err != nil {
		return err
	}
	var open []int
	for i, name := range names {
		t := topics[name]
		resolve(i, t.ID, t.Err)
		if t.Err == nil {
			open = append(open, i)
		}
	}
	var last error // latest temporary failure
	for attempt := 1; len(open) > 0; attempt++ {
		var again []int
		for part := range slices.Chunk(open, maxOffsetsAsked) {
			errs, err := ask(part)
			if err != nil {
				return err
			}
			for k, err := range errs {
				if leaderless(err) {
					again, last = append(again, part[k]), err
				}
			}
		}
		if open = again; len(open) == 0 || attempt == maxLeaderAttempts {
			break
		}
		if err := cl.pause(ctx, attempt); err != nil {
			return withLastError(err, last)
		}
	}
	return nil
}

// leaderless reports whether a retry may succeed: perhaps the partition has no leader yet, or the new leader does not
// know its high watermark yet.
func leaderless(err error) bool {
	return staleMetadata(err) && wire.Code(err) != wire.UnknownTopicOrPartition || errors.Is(err, wire.OffsetNotAvailable)
}

// lookUp returns the metadata of topics by name. A topic that cannot be described contains an error.
func (cl *Client) lookUp(ctx context.Context, names []string) (map[string]*wire.TopicMetadata, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	topics := make(map[string]*wire.TopicMetadata, len(names))
	for part := range slices.Chunk(names, maxNamedTopics) {
		var reply wire.MetadataReply
		if err := cl.askWithRetries(ctx, wire.KindMetadata, &wire.MetadataRequest{Names: part}, &reply); err != nil {
			return nil, err
		}
		if len(reply.Topics) != len(part) {
			return nil, errAnswerCount
		}
		for i := range reply.Topics {
			t := &reply.Topics[i]
			if t.Err != nil {
				t.Err = fmt.Errorf("topic %s: %w", t.Name, t.Err)
			}
			topics[part[i]] = t
		}
	}
	return topics, nil
}

// pick returns the elements with the given indexes.
func pick[T any](list []T, numbers []int) []T {
	picked := make([]T, len(numbers))
	for n, i := range numbers {
		picked[n] = list[i]
	}
	return picked
}
