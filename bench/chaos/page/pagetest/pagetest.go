// Package pagetest invents results of chaos runs, for tests of the page that shows them.
package pagetest

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

const (
	partitions = 6
	warmUp     = 2 * time.Second
	begun      = 1300 * time.Millisecond
)

// clients are the client libraries, each with its usual latency.
var clients = map[string]time.Duration{"franz-go": 3 * time.Millisecond, "wire/client": 2 * time.Millisecond}

// Valid returns the result of a run without violations. All random choices are the same each time.
func Valid(duration time.Duration, faults int) *chaos.Result {
	random := rand.New(rand.NewPCG(1, 2))
	r := &chaos.Result{
		Verdict: history.Valid, Seed: 42, Duration: duration, Faults: faults, Load: &history.History{},
		Clients: map[string]string{}, Errors: map[string]int64{},
		Transactions: chaos.Transactions{Committed: 2114, Aborted: 240, Abandoned: 61, Transfers: 5980},
	}
	each := (duration - warmUp) / time.Duration(max(faults, 1))
	for i := range faults {
		r.Timeline = append(r.Timeline, fault(random, begun+warmUp+time.Duration(i)*each, each))
		if r.Timeline[i].Effective() {
			r.FaultsEffective++
		}
	}
	for _, name := range []string{"franz-go", "wire/client"} {
		r.Clients[name] = "idempotent, acks=all"
		write(r, random, name)
	}
	r.Sent, r.Acked, r.Failed = r.Load.Counts()
	return r
}

// fault invents a fault that is over before the next one.
func fault(random *rand.Rand, at, limit time.Duration) *chaos.Fault {
	kind := chaos.Faults[random.IntN(len(chaos.Faults))]
	gap := min(time.Duration(float64(150*time.Millisecond)*(1+random.ExpFloat64()*3)), limit*3/4)
	f := &chaos.Fault{
		Kind: kind, Text: fmt.Sprintf("broker %d, which leads %d partitions", random.IntN(3), random.IntN(4)), Begun: at, Ended: at + limit/4,
		Seen: true, Effect: []string{"epoch", "isr"}, Gaps: map[string]time.Duration{"franz-go": gap, "wire/client": gap * 2 / 3},
	}
	if random.IntN(5) > 0 {
		f.Healed = f.Ended + min(limit/2, time.Duration(random.Int64N(int64(2*time.Second))))
	}
	return f
}

// write invents the records of a client. During a fault, half of the partitions acknowledge nothing.
func write(r *chaos.Result, random *rand.Rand, client string) {
	const interval = 20 * time.Millisecond // between two records to a partition
	for partition := range int32(partitions) {
		w := r.Load.NewWriter(client, history.Place{Topic: "chaos", Partition: partition})
		next := 0 // index of the first fault that has not ended yet
		for at := begun; at < begun+r.Duration; at += interval {
			for next < len(r.Timeline) && r.Timeline[next].Begun+r.Timeline[next].Gaps[client] < at {
				next++
			}
			done := at + time.Duration(float64(clients[client])*(0.5+random.ExpFloat64()))
			if next < len(r.Timeline) && r.Timeline[next].Begun <= at && (int(partition)+next)%2 == 0 {
				done = r.Timeline[next].Begun + r.Timeline[next].Gaps[client]
			}
			number := w.Sending(at)
			w.Acknowledge(number, number, done)
		}
	}
}

// Invalid returns the result of a run that has found violations. The parameter "text" is inserted into all texts that
// come from clients and brokers.
func Invalid(duration time.Duration, faults int, text string) *chaos.Result {
	r := Valid(duration, faults)
	r.Verdict, r.Lost, r.Inconsistent, r.Diverged = history.Invalid, 1214, 3, 1
	for i := range 12 {
		r.Witnesses = append(r.Witnesses, history.Finding{
			Kind: history.Lost, Place: fmt.Sprintf("chaos/%d", i%partitions), At: duration / 2,
			Around: []string{
				fmt.Sprintf("record %d:%d of franz-go, sent at 30.1000 s, acknowledged at 30.1034 s with offset %d",
					i%partitions, 1710+i, 9120+i),
				"first fault afterwards: kill at 30.5 s, broker 2" + text,
			},
			Text: fmt.Sprintf("record %d of writer %d is missing; "+
				"it was acknowledged at offset %d, 3.4ms after it was sent %s", 1710+i, i%partitions, 9120+i, text),
		})
	}
	r.Witnesses = append(r.Witnesses,
		history.Finding{
			Kind: history.Inconsistent, Place: "chaos/3",
			Text: "offset 9122: record 7 of writer 3 according to franz-go at the end, " +
				"record 9 of writer 9 according to wire/client during the run",
		},
		history.Finding{
			Kind: history.Diverged, Place: "chaos/0",
			Text: "the replica of broker 2 ends at offset 9100, but records below offset 9130 were read" + text,
		})
	r.Errors["franz-go: "+text] = 17
	for _, f := range r.Timeline {
		f.Text += text
	}
	return r
}

// Unknown returns the result of a run that proves too little.
func Unknown(duration time.Duration) *chaos.Result {
	r := Valid(duration, 1)
	r.Verdict, r.Reason = history.Undecidable, "1 faults had an effect, but a run of 1m0s needs 6"
	return r
}
