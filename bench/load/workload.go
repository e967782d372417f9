package main

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

// workload describes the load that clients put on a topic. Producers wait for all in-sync replicas (acks=all)
// and do not compress.
type workload struct {
	topic      string
	partitions int32
	replicas   int16
	records    int64
	valueBytes int
	batchBytes int32         // size of the largest batch
	linger     time.Duration // how long a producer waits for further records of a batch
	buffered   int           // largest number of records that franz-go holds at the same time
	producers  int           // number of producers, each with its own connection
	idempotent bool
	rate       int           // records per second, if records are sent at a fixed rate
	duration   time.Duration // duration of a load at a fixed rate
	oldBytes   int64         // total size of the records that sampleOldRecords writes before it measures

	valuePrefix string // first bytes of each value that sendBatches writes
}

func defaultWorkload() workload {
	return workload{
		topic: "load", partitions: 1, replicas: 1, records: 1_000_000, valueBytes: 100, batchBytes: 1_000_000, linger: 5 * time.Millisecond,
		buffered: 200_000, producers: 1,
	}
}

// client is a client library.
type client interface {
	newProducer(ctx context.Context, s *system, w workload) (producer, error)
	newConsumer(s *system, w workload, fromEnd bool) (consumer, error)
}

type producer interface {
	// produce passes a record to the client, and blocks while the client's buffer is full. The client calls done once, on any
	// goroutine, when the record is acknowledged or has failed.
	produce(ctx context.Context, value []byte, done func(error))
	flush(ctx context.Context) error
	batches() int64 // returns the number of batches sent so far, or 0 if the client does not count them
	close()
}

type consumer interface {
	// poll waits for records, and passes the value of each record to the given function.
	poll(ctx context.Context, each func(value []byte)) error
	close()
}

// run is the measured result of producing or consuming records.
type run struct {
	records   int64
	batches   int64 // 0 if unknown
	megabytes float64
	cost      measure.Cost
}

func newRun(records int64, w workload, cost measure.Cost) run {
	return run{records: records, megabytes: float64(records) * float64(w.valueBytes) / 1e6, cost: cost}
}

func (r run) perSecond() float64 { return float64(r.records) / r.cost.Elapsed.Seconds() }

// These functions return the CPU time of the brokers, in µs.
func (r run) cpuPerRecord() float64 { return micros(r.cost.Broker) / float64(r.records) }
func (r run) cpuPerMB() float64     { return micros(r.cost.Broker) / r.megabytes }
func (r run) cpuPerBatch() float64  { return micros(r.cost.Broker) / float64(r.batches) }

// durability names the point at which a record is acknowledged. A group fsync is one fsync for many batches.
func durability(durable bool) string {
	if durable {
		return "group fsync"
	}
	return "page cache"
}

// records returns the size of the records and the number of partitions, as a part of a comparison's name.
func records(bytes int, partitions int32) string {
	size, noun := fmt.Sprintf("%d B", bytes), "partitions"
	if bytes >= 1000 {
		size = fmt.Sprintf("%d KB", bytes/1000)
	}
	if partitions == 1 {
		noun = "partition"
	}
	return fmt.Sprintf("records of %s, %d %s", size, partitions, noun)
}

// touchMemory prepares the memory that the page cache needs for all replicas of the records, up to 2 GB.
func (w workload) touchMemory() error {
	return measure.TouchMemory(min(w.records*int64(w.valueBytes)*int64(w.replicas)*3/2, 2e9))
}
