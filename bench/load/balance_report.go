package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Limits of the scenario "balance".
const (
	maxDistance = 0.1 // from a share, as a part of the share
	maxCopied   = 1.2 // as a multiple of the necessary bytes
)

// balanceReport shows how a cluster has given a new broker its share.
type balanceReport struct {
	Partitions int           `json:"partitions"`
	Brokers    []brokerShare `json:"brokers"` // after the join

	Moves     int           `json:"moves"`           // replicas that partitions got during the join
	Copied    int64         `json:"copied_bytes"`    // size of these replicas before the join
	Necessary int64         `json:"necessary_bytes"` // the new broker's share of the bytes before the join
	Took      time.Duration `json:"took_ns"`         // from the first change of a partition to the last one

	LeftISR   int             `json:"left_isr"` // during the join
	Latencies []clientLatency `json:"latencies"`
	Sent      int64           `json:"sent"`
	Failed    int64           `json:"failed"`   // reported as failed by a client
	Problems  []string        `json:"problems"` // the first few violations of each kind in each partition

	MovedSteady  int `json:"moved_steady"`  // partitions that moved under steady load, before or after the join
	MovedRestart int `json:"moved_restart"` // partitions that moved during or after the rolling restart
}

// brokerShare has what a broker has. All brokers have the same disk, so each share is the mean.
type brokerShare struct {
	Broker   int32  `json:"broker"`
	Bytes    amount `json:"bytes"`
	Replicas amount `json:"replicas"`
	Leaders  amount `json:"leaders"` // partitions that the broker leads now
}

// amount is what a broker has of one thing, beside its share.
type amount struct {
	Has   int64   `json:"has"`
	Share float64 `json:"share"`
}

// distance returns how much the broker has above its share, as a part of the share.
func (a amount) distance() float64 { return float64(a.Has)/a.Share - 1 }

// clientLatency has the 99th percentile of the time to an acknowledgement, before the join, during its moves, and afterwards.
type clientLatency struct {
	Client string        `json:"client"`
	Before time.Duration `json:"p99_before_ns"`
	During time.Duration `json:"p99_during_ns"`
	After  time.Duration `json:"p99_after_ns"`
}

// ratio compares the time during the moves with the better one of the calm phases. The disk may still be busy with the filling
// of the topics in the first phase, which would flatter the moves.
func (l clientLatency) ratio() float64 { return float64(l.During) / float64(min(l.Before, l.After)) }

func sharesOf(c *testbed.Cluster, placed placement, sizes logSizes) []brokerShare {
	shares := make([]brokerShare, len(c.Members))
	var bytes, replicas, leaders int64
	for i, m := range c.Members {
		s := &shares[i]
		s.Broker = m.ID()
		for place, p := range placed {
			if slices.Contains(p.Replicas, s.Broker) {
				s.Bytes.Has += sizes[place][s.Broker]
				s.Replicas.Has++
			}
			if p.Leader == s.Broker {
				s.Leaders.Has++
			}
		}
		bytes, replicas, leaders = bytes+s.Bytes.Has, replicas+s.Replicas.Has, leaders+s.Leaders.Has
	}
	for i, n := 0, float64(len(shares)); i < len(shares); i++ {
		shares[i].Bytes.Share, shares[i].Replicas.Share, shares[i].Leaders.Share = float64(bytes)/n, float64(replicas)/n, float64(leaders)/n
	}
	return shares
}

func (r *balanceReport) write(w io.Writer) {
	fmt.Fprintf(w, "%d partitions; distance from the share\tMB\treplicas\tleaders\n", r.Partitions)
	for _, s := range r.Brokers {
		fmt.Fprintf(w, "broker %d\t%d (%+.1f %%)\t%d (%+.1f %%)\t%d (%+.1f %%)\n", s.Broker, s.Bytes.Has/1e6, 100*s.Bytes.distance(),
			s.Replicas.Has, 100*s.Replicas.distance(), s.Leaders.Has, 100*s.Leaders.distance())
	}
	fmt.Fprintf(w, "\ncopied\t%d MB in %d moves and %s: %.2f times the necessary %d MB\n",
		r.Copied/1e6, r.Moves, short(r.Took), float64(r.Copied)/float64(r.Necessary), r.Necessary/1e6)
	fmt.Fprintf(w, "replicas that left an ISR during the moves\t%d\n", r.LeftISR)
	for _, l := range r.Latencies {
		fmt.Fprintf(w, "p99 of produce with %s\t%s before, %s after, %s during the moves: %.2f times the lower one\n",
			l.Client, short(l.Before), short(l.After), short(l.During), l.ratio())
	}
	fmt.Fprintf(w, "failed records\t%d of %d\n", r.Failed, r.Sent)
	fmt.Fprintf(w, "partitions that moved under steady load\t%d\n", r.MovedSteady)
	fmt.Fprintf(w, "partitions that moved with a rolling restart\t%d\n", r.MovedRestart)
	fmt.Fprintf(w, "violations (only the first few of each kind in a partition)\t%d\n", len(r.Problems))
	for _, problem := range r.Problems {
		fmt.Fprintf(w, "\t%s\n", problem)
	}
}

func (r *balanceReport) failure() error {
	var missed []error
	check := func(holds bool, format string, args ...any) {
		if !holds {
			missed = append(missed, fmt.Errorf(format, args...))
		}
	}
	check(len(r.Problems) == 0, "the run found %d violations", len(r.Problems))
	check(r.Failed == 0, "clients reported %d records as failed", r.Failed)
	for _, s := range r.Brokers {
		for i, a := range []amount{s.Bytes, s.Replicas, s.Leaders} {
			check(math.Abs(a.distance()) <= maxDistance, "broker %d is %+.1f %% from its share of %s: the limit is %.0f %%",
				s.Broker, 100*a.distance(), []string{"bytes", "replicas", "leaders"}[i], 100*maxDistance)
		}
	}
	check(float64(r.Copied) <= maxCopied*float64(r.Necessary), "%d bytes were copied: the limit is %.1f times %d", r.Copied, maxCopied, r.Necessary)
	check(r.LeftISR == 0, "%d replicas left an ISR during the moves", r.LeftISR)
	check(r.MovedSteady == 0, "%d partitions moved under steady load", r.MovedSteady)
	check(r.MovedRestart == 0, "%d partitions moved with the rolling restart", r.MovedRestart)
	return errors.Join(missed...)
}
