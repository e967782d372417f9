package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"
)

// longestP99 is the latency up to which brokers sustain a rate. It applies to acknowledgements and to consumers.
const longestP99 = 200 * time.Millisecond

// sampleManyClients offers w.rate records per second from many clients. It returns the CPU time of the brokers and the latency.
func sampleManyClients(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	clients, err := startManyClients(ctx, s, w)
	if err != nil {
		return sample{}, err
	}
	defer clients.close()
	return clients.sample(ctx, s, float64(w.rate), w.duration)
}

func (m *manyClients) sample(ctx context.Context, s *system, rate float64, duration time.Duration) (sample, error) {
	var l *latencies
	cost, err := measureCost(s.pids(), nil, func() (err error) {
		l, err = m.offer(ctx, rate, duration)
		return err
	})
	if err != nil {
		return sample{}, err
	}
	l.cost = cost
	return l.sample(), nil
}

// sampleHighestRate searches for the highest rate of many clients that the brokers sustain for w.duration. It begins at w.rate.
func sampleHighestRate(ctx context.Context, _ client, s *system, w workload) (found sample, err error) {
	clients, err := startManyClients(ctx, s, w)
	if err != nil {
		return sample{}, err
	}
	defer clients.close()
	if _, err := clients.offer(ctx, float64(w.rate)/2, w.duration); err != nil {
		return sample{}, fmt.Errorf("warm up: %w", err)
	}
	rate, err := searchRate(float64(w.rate), func(rate float64) (bool, error) {
		step, err := clients.sample(ctx, s, rate, w.duration)
		found.disturbance = cmp.Or(found.disturbance, step.disturbance)
		return max(step.values[ackP99], step.values[consumeP99]) < micros(longestP99), err
	})
	found.values = map[quantity]float64{highestRate: rate}
	return found, err
}

// searchRate returns the highest rate that is sustained, to within 10 %. It doubles or halves the first rate until the result
// changes, and then bisects. It returns 0 if not even an eighth of the first rate is sustained.
func searchRate(first float64, sustains func(rate float64) (bool, error)) (float64, error) {
	good, bad := 0.0, math.Inf(1)
	for rate := first; bad > 1.1*good && rate >= first/8; {
		sustained, err := sustains(rate)
		if err == nil && !sustained { // otherwise one pause of the machine would limit the whole search
			sustained, err = sustains(rate)
		}
		switch {
		case err != nil:
			return 0, fmt.Errorf("at %s records/s: %w", number(rate), err)
		case sustained:
			good = rate
		default:
			bad = rate
		}
		switch {
		case good == 0:
			rate /= 2
		case math.IsInf(bad, 1):
			rate *= 2
		default:
			rate = math.Sqrt(good * bad)
		}
	}
	return good, nil
}
