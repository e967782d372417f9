package main

import (
	"context"
	"fmt"
)

// consumePasses is the number of times that consume reads the whole topic. A single pass would be so short that the time to open the
// connections would change the result.
const consumePasses = 4

// consume measures how fast all records of the topic are read. It reads them consumePasses times, each time with a new
// consumer.
func consume(ctx context.Context, c client, s *system, w workload) (run, error) {
	var records int64
	cost, err := measureCost(s.pids(), nil, func() error {
		for range consumePasses {
			n, err := consumeOnce(ctx, c, s, w)
			if err != nil {
				return err
			}
			records += n
		}
		return nil
	})
	return newRun(records, w, cost), err
}

func consumeOnce(ctx context.Context, c client, s *system, w workload) (read int64, err error) {
	reader, err := c.newConsumer(s, w, false)
	if err != nil {
		return 0, err
	}
	defer reader.close()
	total := w.records + warmUp(w)
	wrong := 0
	for read < total {
		err := reader.poll(ctx, func(value []byte) {
			read++
			if len(value) != w.valueBytes {
				wrong++
			}
		})
		if err != nil {
			return read, fmt.Errorf("after %d of %d records: %w", read, total, err)
		}
	}
	if wrong > 0 {
		return read, fmt.Errorf("%d records do not have %d bytes", wrong, w.valueBytes)
	}
	return read, nil
}
