package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// restartBytes is the size of the logs in measureRestart.
const restartBytes = 20_000_000_000

// measureRestart measures the restart of a broker with 20 GB of records after kill -9.
func measureRestart(ctx context.Context, b *bench) ([]figure, error) {
	return restartWith(ctx, b, restartBytes, 16, 5)
}

// restartWith fills a topic. Then it repeatedly kills the broker while producers write, and restarts the broker. For each restart, it measures
// the time until the broker answers a request, and the time until the broker has recovered all partitions.
func restartWith(ctx context.Context, b *bench, bytes int64, partitions int32, times int) ([]figure, error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	data, err := os.MkdirTemp(b.work, "restart-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(data) //nolint:errcheck // the parent directory is removed at the end of the run
	command := testbed.Command{Binary: binary, Args: testbed.BrokerArgs(data)}
	w := defaultWorkload()
	w.valueBytes, w.partitions, w.producers = 1000, partitions, 2
	w.records = bytes / int64(w.valueBytes)
	p, err := command.Start(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { p.Kill() }()
	if _, err := sendBatches(ctx, newSystem("", nil, p), w); err != nil {
		return nil, fmt.Errorf("write %d GB: %w", bytes/1e9, err)
	}
	var answered, recovered []time.Duration
	for range times {
		if err := killWhileWriting(ctx, p, w); err != nil {
			return nil, err
		}
		next, took, err := startAnswering(ctx, command)
		if err != nil {
			return nil, err
		}
		p, answered = next, append(answered, took)
		if err := awaitLogEnds(ctx, newSystem("", nil, p), w); err != nil {
			return nil, err
		}
		recovered = append(recovered, time.Since(p.Begun()))
	}
	name := fmt.Sprintf("restart after kill -9 with %.3g GB on the disk", float64(bytes)/1e9)
	return []figure{medianOf(name+", until a request is answered", answered), medianOf(name+", until all partitions are recovered", recovered)}, nil
}

// killWhileWriting kills a broker a second after producers have begun to write.
func killWhileWriting(ctx context.Context, p *testbed.Process, w workload) error {
	all, err := startBatchSenders(ctx, newSystem("", nil, p), w)
	if err != nil {
		return err
	}
	defer all.close()
	ended := make(chan error, 1)
	go func() { ended <- all.send(ctx, 1<<40) }()
	select {
	case err := <-ended:
		return errors.Join(errors.New("the producers have ended before the kill"), err)
	case <-time.After(time.Second):
	}
	p.Kill()
	<-ended //nolint:errcheck // the producers have lost their connections
	return ctx.Err()
}

// awaitLogEnds waits until the broker knows the log end offset of every partition.
func awaitLogEnds(ctx context.Context, s *system, w workload) error {
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, w.topic)
		if err = errors.Join(err, ends.Error()); err == nil && len(ends[w.topic]) == int(w.partitions) {
			return nil
		}
		if sleepErr := testbed.Sleep(ctx, time.Millisecond); sleepErr != nil {
			return errors.Join(sleepErr, err)
		}
	}
}
