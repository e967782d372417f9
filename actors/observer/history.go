package observer

import (
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// history has the samples of the last hour.
type history struct {
	mu      sync.Mutex
	samples []wire.Sample // oldest first; a reader may still use this memory, so samples are never overwritten
}

func (h *history) all() []wire.Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.samples
}

// add appends a sample. If the clock was set back, it first removes the samples that are now in the future.
func (h *history) add(s wire.Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if later := slices.IndexFunc(h.samples, func(known wire.Sample) bool { return known.Interval >= s.Interval }); later >= 0 {
		h.samples = slices.Clone(h.samples[:later])
	}
	h.samples = append(h.samples, s)
	h.samples = h.samples[max(len(h.samples)-wire.MaxSamples, 0):]
}

// Sample takes a sample at the end of each interval, until the broker stops.
func (o *Observer) Sample() {
	last := o.Sys.Now()
	counted := o.Clients.Produced.Counts()
	timer := time.NewTimer(untilInterval(last))
	defer timer.Stop()
	o.Sys.Go(o.followDisks)
	o.Sys.Go(o.followBrokers)
	o.Sys.Go(func() { o.Sys.Every(lagInterval, o.sampleLags) })
	for first := true; ; first = false { // the first interval is incomplete, so it gets no sample
		select {
		case <-timer.C:
		case <-o.Sys.Ending():
			return
		}
		now, latencies := o.Sys.Now(), o.Clients.Produced.Counts()
		traffic := o.Partitions.Measure(max(now.Sub(last), time.Millisecond))
		if !first {
			during, connections := latencies.Since(&counted), 0
			if o.Clients.Connections != nil {
				connections = o.Clients.Connections()
			}
			interval := intervalAt(now.Round(wire.SampleTime)) - 1
			o.sampleTopics(interval)
			o.history.add(wire.Sample{
				Interval: interval, Traffic: traffic,
				Typical: during.Quantile(0.5), Slow: during.Quantile(0.99), Connections: connections,
			})
		}
		last, counted = now, latencies
		timer.Reset(untilInterval(now))
	}
}

// intervalAt returns the number of the interval that contains a time.
func intervalAt(t time.Time) int64 { return t.UnixNano() / int64(wire.SampleTime) }

// untilInterval returns the time until the present interval ends. If the end is very near, the last timer has fired slightly
// too early. Then the function returns the time until the end of the next interval.
func untilInterval(now time.Time) time.Duration {
	left := now.Truncate(wire.SampleTime).Add(wire.SampleTime).Sub(now)
	if left < wire.SampleTime/10 {
		left += wire.SampleTime
	}
	return left
}
