package main

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/volume"
)

// smallBed has the brokers of one contestant, with their volumes and producers.
type smallBed struct {
	volumeBed
	flags *smallFlags
	all   smallBeds // includes this bed

	producers smallProducers
	produced  time.Time // when the producers last ran, or connected
	topics    int       // number of topics that the producers have had
	written   int64     // bytes of values in their present topic
	hasBulk   bool      // whether bulkTopic exists
}

// longestIdleTime is half of the time after which brokers close an idle connection.
const longestIdleTime = 5 * time.Minute

// needsTopic reports whether the producers need a new topic and new connections. The contestants share a quarter of the size of a volume,
// so that a long run fits into memory.
func (b *smallBed) needsTopic() bool {
	full := b.written >= b.flags.volumeGB*1e9/4/int64(len(b.all))
	return b.producers == nil || full || time.Since(b.produced) > longestIdleTime
}

// replaceTopic deletes all topics, and starts the producers with a new one.
func (b *smallBed) replaceTopic(ctx context.Context) (err error) {
	if b.producers != nil {
		b.producers.close()
		if err := deleteTopics(ctx, b.system); err != nil {
			return err
		}
		if err := volume.Discard(b.volumes...); err != nil {
			return err
		}
	}
	b.topics++
	b.written = 0
	b.hasBulk = false
	b.produced = time.Now()
	if b.producers, err = startSmallProducers(ctx, b.system, b.workload()); err != nil || b.topics == 1 {
		return err
	}
	_, err = b.produce(ctx, 0, min(b.flags.warmUp, warmUpStep)) // new partitions cause extra work at first
	return err
}

// workload returns the workload with the present topic.
func (b *smallBed) workload() workload {
	w := b.flags.load
	w.topic += fmt.Sprint(b.topics)
	return w
}

func (b *smallBed) close() error {
	b.producers.close()
	return b.volumeBed.close()
}
