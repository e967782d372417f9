package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

func brokerScenario() scenario {
	return figuresScenario("broker", "Measure the start, memory and allocations of one broker", []measurement{
		{"start", "time from the start of the binary to an answered request; memory of the idle broker", measureStart},
		{"idle", "memory, CPU and restart time with 10,000 partitions of one record each", measureIdleBroker},
		{"partitions", "memory for each of 50,000 idle partitions of one record each", measureIdlePartitions},
		{"restart", "restart after kill -9 with 20 GB of records; needs 30 GB of free space in TMPDIR", measureRestart},
		{"allocations", "heap allocations for each produce request of 16 KB", measureAllocations},
	})
}

// measureStart starts 20 brokers one after the other, each on an empty directory.
func measureStart(ctx context.Context, b *bench) ([]figure, error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	var took []time.Duration
	var resident []float64
	for range 20 {
		data, err := os.MkdirTemp(b.work, "start-")
		if err != nil {
			return nil, err
		}
		p, answered, err := startAnswering(ctx, testbed.Command{Binary: binary, Args: testbed.BrokerArgs(data)})
		if err != nil {
			return nil, err
		}
		bytes, err := measure.ResidentBytes(p.PID())
		p.Kill()
		if err != nil {
			return nil, err
		}
		took, resident = append(took, answered), append(resident, float64(bytes)/(1<<20))
	}
	return []figure{
		medianOf("time from the start to an answered request", took),
		{Name: "memory of the idle broker", Value: measure.NewSpread(resident).Median, Unit: "MiB"},
	}, nil
}

// startAnswering starts a broker and returns the time until it has answered a request.
func startAnswering(ctx context.Context, c testbed.Command) (*testbed.Process, time.Duration, error) {
	p, err := c.Start(ctx)
	if err != nil {
		return nil, 0, err
	}
	if err := requestMetadata(ctx, p.Kafka()); err != nil {
		p.Kill()
		return nil, 0, err
	}
	return p, time.Since(p.Begun()), nil
}

// requestMetadata asks for all topics and waits for the answer. It uses no client library, because the start of the library would add to
// the measured time.
func requestMetadata(ctx context.Context, address string) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // the answer was read
	if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{Version: 1}, 1)); err != nil {
		return err
	}
	_, err = readAnswer(c, nil)
	return err
}

// measureIdleBroker creates many partitions, and measures the memory and the CPU time of the idle broker. Then it measures the restart after a
// clean stop and after kill -9. The limit on open files is lower than the number of partitions, so the broker cannot keep the files of all
// partitions open.
func measureIdleBroker(ctx context.Context, b *bench) (found []figure, err error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	data, err := os.MkdirTemp(b.work, "idle-")
	if err != nil {
		return nil, err
	}
	command := testbed.Command{Binary: binary, Args: testbed.BrokerArgs(data), Inside: []string{"/bin/sh", "-c", `ulimit -n 4096 && exec "$0" "$@"`}}
	p, _, err := startAnswering(ctx, command)
	if err != nil {
		return nil, err
	}
	defer func() { p.Kill() }()
	w := defaultWorkload()
	w.partitions = manyPartitions
	s := newSystem("", nil, p)
	if err := createTopic(ctx, s, w); err != nil {
		return nil, s.explain(err)
	}
	if err := writeToEach(ctx, s, w); err != nil {
		return nil, s.explain(err)
	}
	if err := testbed.Sleep(ctx, time.Minute); err != nil { // the broker first writes the file of leader epochs of each partition
		return nil, err
	}
	cpu, err := idleCPU(ctx, p, 20*time.Second)
	if err != nil {
		return nil, err
	}
	bytes, err := measure.ResidentBytes(p.PID())
	if err != nil {
		return nil, err
	}
	found = []figure{
		{Name: fmt.Sprintf("memory with %d idle partitions", w.partitions), Value: float64(bytes) / (1 << 20), Unit: "MiB"},
		{Name: fmt.Sprintf("CPU with %d idle partitions", w.partitions), Value: cpu, Unit: "% of a core"},
	}
	stop := func() error { return p.Stop() }
	kill := func() error { p.Kill(); return nil }
	for _, restart := range []struct {
		name string
		end  func() error
	}{{"restart after a clean stop", stop}, {"restart after kill -9", kill}} {
		if err := restart.end(); err != nil {
			return nil, err
		}
		again, took, err := startAnswering(ctx, command)
		if err != nil {
			return nil, err
		}
		p = again
		found = append(found, figure{Name: restart.name, Value: millis(took), Unit: "ms"})
	}
	return found, nil
}

// measureIdlePartitions returns by how much each partition increases the resident memory of a broker. It watches the idle broker for
// longer than the 2 minutes after which Go forces a garbage collection.
func measureIdlePartitions(ctx context.Context, b *bench) (found []figure, err error) {
	const topics = 5
	err = b.withCluster(ctx, 1, func(c *testbed.Cluster) error {
		s, w := systemOf(c, true), defaultWorkload()
		empty, err := measure.ResidentBytes(s.pids()[0])
		for i := 0; i < topics && err == nil; i++ {
			w.topic, w.partitions = fmt.Sprint("idle", i), manyPartitions
			if err = createTopic(ctx, s, w); err == nil {
				err = writeToEach(ctx, s, w)
			}
		}
		if err == nil {
			err = awaitIdle(ctx, s)
		}
		var each []float64
		for len(each) < 30 && err == nil {
			var bytes int64
			if err = testbed.Sleep(ctx, 5*time.Second); err == nil {
				bytes, err = measure.ResidentBytes(s.pids()[0])
			}
			each = append(each, float64(bytes-empty)/1000/topics/manyPartitions)
		}
		found = []figure{{
			Name: "memory for each idle partition", Value: measure.NewSpread(each).Median, Unit: "KB",
			Note: fmt.Sprint("median and range of 150 s: ", measure.NewSpread(each)),
		}}
		return s.explain(err)
	})
	return found, err
}

// manyPartitions is the number of partitions in all measurements that need many partitions.
const manyPartitions = 10_000

// idleCPU watches a process for the given time, and returns its CPU usage in percent of a core.
func idleCPU(ctx context.Context, p *testbed.Process, watch time.Duration) (percent float64, err error) {
	cost, err := measureCost([]int{p.PID()}, nil, func() error { return testbed.Sleep(ctx, watch) })
	return 100 * cost.Broker.Seconds() / cost.Elapsed.Seconds(), err
}

// measureAllocations compares the broker's metrics before and after many produce requests.
func measureAllocations(ctx context.Context, b *bench) (found []figure, err error) {
	err = b.withCluster(ctx, 1, func(c *testbed.Cluster) error {
		w := defaultWorkload()
		w.batchBytes, w.records = 16<<10, 4_000_000 // so many requests that the allocations for reading the metrics do not matter
		p, err := startProducers(ctx, franz{}, systemOf(c, true), w)
		if err != nil {
			return err
		}
		defer p.close()
		names := []string{"go_memstats_mallocs_total", "go_memstats_alloc_bytes_total"}
		requests := p.batches()
		before, err := testbed.ReadMetrics(ctx, c.Members[0].Admin(), names...)
		if err != nil {
			return err
		}
		if err := p.send(ctx, w.records); err != nil {
			return err
		}
		after, err := testbed.ReadMetrics(ctx, c.Members[0].Admin(), names...)
		if err != nil {
			return err
		}
		each := float64(p.batches() - requests)
		found = []figure{
			{Name: "allocations for each produce request of 16 KB", Value: (after[0] - before[0]) / each},
			{Name: "bytes allocated for each produce request of 16 KB", Value: (after[1] - before[1]) / each, Unit: "B"},
		}
		return nil
	})
	return found, err
}
