package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// joinReport shows how long brokers need to form a cluster.
type joinReport struct {
	Together measure.Quantiles `json:"together"` // time from the start of three new brokers until all are ready
	Joined   measure.Quantiles `json:"joined"`   // time from the start of another broker until all brokers list it

	limit time.Duration // limit for each of these times; 0 for none
}

func joinScenario() scenario {
	count, limit := 50, time.Duration(0)
	return scenario{
		name: "join", short: "Start three brokers, together and one by one, and check that they form one cluster",
		example: "join --count 50 --ready-within 2s",
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&count, "count", count, "number of clusters whose brokers start together, and of clusters whose brokers start one by one")
			set.DurationVar(&limit, "ready-within", 0, "fail if a broker needs longer than this to start or join (default: no limit)")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			var together, joined []time.Duration
			for i := range count {
				took, err := startTogether(ctx, b)
				if err != nil {
					return nil, fmt.Errorf("cluster %d, whose brokers started together: %w", i+1, err)
				}
				together = append(together, took)
				each, err := startOneByOne(ctx, b)
				if err != nil {
					return nil, fmt.Errorf("cluster %d, whose brokers started one by one: %w", i+1, err)
				}
				joined = append(joined, each...)
			}
			return &joinReport{measure.NewQuantiles(together), measure.NewQuantiles(joined), limit}, nil
		},
	}
}

func (r *joinReport) write(w io.Writer) {
	fmt.Fprintln(w, "three brokers\tmedian\tlargest\tsamples")
	fmt.Fprintf(w, "time from the simultaneous start of all three until all are ready\t%s\t%s\t%d\n",
		short(r.Together.P50), short(r.Together.Max), r.Together.N)
	fmt.Fprintf(w, "time from the start of one more broker until all list it\t%s\t%s\t%d\n", short(r.Joined.P50), short(r.Joined.Max), r.Joined.N)
}

func (r *joinReport) failure() error {
	if slowest := max(r.Together.Max, r.Joined.Max); r.limit > 0 && slowest > r.limit {
		return fmt.Errorf("a broker needed %s to start or join, longer than %s", short(slowest), r.limit)
	}
	return nil
}

// threeBrokers returns a cluster whose brokers are not started, and a function that removes it.
func threeBrokers(ctx context.Context, b *bench, together bool) (c *testbed.Cluster, remove func(), err error) {
	cfg, err := b.newCluster(ctx, 3)
	if err != nil {
		return nil, nil, err
	}
	cfg.Together = together
	if c, err = testbed.NewCluster(cfg); err != nil {
		return nil, nil, err
	}
	return c, func() {
		c.Close()
		os.RemoveAll(cfg.Dir) //nolint:errcheck // a temporary directory
	}, nil
}

// startTogether starts three new brokers at the same time, each with the addresses of all three.
func startTogether(ctx context.Context, b *bench) (time.Duration, error) {
	c, remove, err := threeBrokers(ctx, b, true)
	if err != nil {
		return 0, err
	}
	defer remove()
	begun := time.Now()
	if err := testbed.StartAll(ctx, c.Members...); err != nil {
		return 0, err
	}
	return time.Since(begun), expectOneCluster(ctx, c)
}

// startOneByOne starts three brokers, and returns how long the second and the third needed to join.
func startOneByOne(ctx context.Context, b *bench) (took []time.Duration, err error) {
	c, remove, err := threeBrokers(ctx, b, false)
	if err != nil {
		return nil, err
	}
	defer remove()
	for i, m := range c.Members {
		begun := time.Now()
		if err := m.Start(ctx); err != nil {
			return nil, err
		}
		if i == 0 {
			continue
		}
		if err := awaitListed(ctx, c.Members[:i+1]); err != nil {
			return nil, err
		}
		took = append(took, time.Since(begun))
	}
	return took, expectOneCluster(ctx, c)
}

// expectOneCluster returns an error unless all brokers have the same cluster id and list each other.
func expectOneCluster(ctx context.Context, c *testbed.Cluster) error {
	first := c.Members[0]
	for _, m := range c.Members {
		if got, want := m.Process().Ready("cluster_id"), first.Process().Ready("cluster_id"); got != want {
			return fmt.Errorf("broker %d is in cluster %s, but broker %d in %s", m.ID(), got, first.ID(), want)
		}
	}
	return awaitListed(ctx, c.Members)
}
