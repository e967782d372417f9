package observer

import (
	"context"
	"sort"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// followInterval is the time between two requests to the other brokers for their newest samples of the traffic. If a broker dies,
// the others lack the samples that the dead broker took after their last request.
const followInterval = 20 * time.Second

// histories has the samples of the traffic of all brokers. The history of the cluster therefore includes the traffic
// of brokers that have died or restarted. Each sample is from one interval, and the intervals are numbered: see wire.Sample.
type histories struct {
	mu sync.Mutex
	of map[wire.BrokerID][]wire.Sample // readers may still use this memory, so samples are never overwritten
}

// join combines two lists of samples. Where they overlap, it uses the samples of the second list.
func join(earlier, later []wire.Sample) []wire.Sample {
	if len(later) == 0 {
		return earlier
	}
	before := sort.Search(len(earlier), func(i int) bool { return earlier[i].Interval >= later[0].Interval })
	if before == 0 {
		return later
	}
	joined := append(earlier[:before:before], later...)
	return joined[max(len(joined)-wire.MaxSamples, 0):]
}

// add adds the samples that a broker has reported about itself, and returns all known samples of this broker.
func (h *histories) add(id wire.BrokerID, reported []wire.Sample) []wire.Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := join(h.of[id], reported)
	if len(all) > 0 {
		h.of[id] = all
	}
	return all
}

// addOthers adds the samples that a broker has collected from other brokers. If h already has samples of one of these
// other brokers, addOthers adds only the samples that are older than the known ones.
func (h *histories) addOthers(others []wire.BrokerHistory) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, other := range others {
		if len(other.History) > 0 {
			h.of[other.Broker] = join(other.History, h.of[other.Broker])
		}
	}
}

// all returns the samples of all brokers. It first deletes the brokers whose newest sample is from before the given interval.
func (h *histories) all(since int64) (all []wire.BrokerHistory) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, samples := range h.of {
		if samples[len(samples)-1].Interval < since {
			delete(h.of, id)
			continue
		}
		all = append(all, wire.BrokerHistory{Broker: id, History: samples})
	}
	return all
}

// newest returns the interval of the newest known sample of a broker, or 0 if no sample is known. The next request
// asks for this interval again, and not just for later ones. The broker may have no later sample yet, and then since
// would return all its samples.
func (h *histories) newest(id wire.BrokerID) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if known := h.of[id]; len(known) > 0 {
		return known[len(known)-1].Interval
	}
	return 0
}

// since returns the samples of an interval and of all later intervals. If there are none, since assumes that the clock
// was set back, and returns all samples.
func since(interval int64, samples []wire.Sample) []wire.Sample {
	from := sort.Search(len(samples), func(i int) bool { return samples[i].Interval >= interval })
	if from == len(samples) {
		return samples
	}
	return samples[from:]
}

// followBrokers asks the other brokers for their newest samples every followInterval, until this broker stops.
func (o *Observer) followBrokers() {
	o.Sys.Every(followInterval, func() {
		ctx, cancel := context.WithTimeout(context.Background(), answerTime)
		// o.ask stores the samples. After an error, the next request asks for the same samples again.
		askAll(o.Sys.Image.Load().Brokers(), func(broker wire.Broker) (*wire.BrokerReport, error) {
			return o.ask(ctx, broker, wire.ReportRequest{OnlyHistory: true})
		})
		cancel()
	})
}
