package main

import (
	"context"
	"fmt"
)

// smallBed has the brokers of one contestant, with their volumes and producers.
type smallBed struct {
	volumeBed
	flags *smallFlags

	producers smallProducers
	topics    int   // number of topics that the producers have had
	written   int64 // bytes of values in their present topic
	hasBulk   bool  // whether bulkTopic exists
}

// prepareTopic starts the producers. It replaces their topic once that fills a quarter of a volume, so that a long run fits into memory.
func (b *smallBed) prepareTopic(ctx context.Context) (err error) {
	if b.producers != nil {
		if b.written < b.flags.volumeGB*1e9/4 {
			return nil
		}
		b.producers.close()
		if err := deleteTopics(ctx, b.system); err != nil {
			return err
		}
	}
	b.topics, b.written, b.hasBulk = b.topics+1, 0, false
	w := b.flags.load
	w.topic += fmt.Sprint(b.topics)
	if b.producers, err = startSmallProducers(ctx, b.system, w); err != nil || b.topics == 1 {
		return err
	}
	_, err = b.produce(ctx, 0, min(b.warmUp, warmUpStep)) // new partitions cause extra work at first
	return err
}

func (b *smallBed) close() error {
	b.producers.close()
	return b.volumeBed.close()
}
