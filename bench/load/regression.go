package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/pflag"
)

// regressionScenario compares the broker's CPU time per record with that of another version. Both brokers run at the same time and get the same
// small loads in turns, so that other work on the machine affects both.
func regressionScenario() scenario {
	before, rounds, limit := "", 70, 1.25 // the limit is well above the noise, which --before shows for the same binary
	return scenario{
		name: "regression", short: "Compare the CPU time of a broker with that of another version",
		long:    "The command fails if this version needs more CPU time per record than the limit allows.",
		example: "regression --before .ci/cache/troupe-2002bb9",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&before, "before", "", "troupe binary of the other version")
			set.IntVar(&rounds, "rounds", rounds, "number of loads for each broker")
			set.Float64Var(&limit, "limit", limit, "highest ratio of the CPU times that is accepted")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			if before == "" {
				return nil, errors.New("the flag --before is missing: it names the binary of the other version")
			}
			binary, err := b.troupe(ctx)
			if err != nil {
				return nil, err
			}
			r := regressed{limit: limit}
			for _, load := range []versionLoad{usualBatches, smallRequests, threeReplicas} {
				found, err := compareVersions(ctx, b.work, before, binary, load, 4, rounds)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", load.name, err)
				}
				r.Ratios = append(r.Ratios, found...)
			}
			return r, nil
		},
	}
}

// versionLoad is a load under which two versions are compared.
type versionLoad struct {
	name       string
	brokers    int   // each has a replica
	batchBytes int32 // 0 for one record in each batch
	batches    int64 // in each round
	fetchBytes int32 // limit of each fetch; 1 for one batch
	passes     int64 // how often the records of a round are consumed
}

var (
	usualBatches  = versionLoad{name: "batches of 16 KB", brokers: 1, batchBytes: 16 << 10, batches: 500, fetchBytes: 1 << 20, passes: 10}
	smallRequests = versionLoad{name: "one record in each request", brokers: 1, batches: 1000, fetchBytes: 1, passes: 1}
	threeReplicas = versionLoad{name: "three replicas", brokers: 3, batchBytes: 16 << 10, batches: 500, fetchBytes: 1 << 20, passes: 10}
)

// regressed is the report of the scenario "regression". The scenario fails if a ratio is above the limit.
type regressed struct {
	Ratios ratios `json:"ratios"`
	limit  float64
}

func (r regressed) write(w io.Writer) { r.Ratios.write(w) }

func (r regressed) failure() error {
	var errs []error
	for _, one := range r.Ratios {
		if one.Ratio.N == 0 || one.Ratio.Median > r.limit {
			errs = append(errs, fmt.Errorf("%s, %s: the ratio to the other version is %s, want at most %.2f", one.Load, one.Quantity, one.Ratio, r.limit))
		}
	}
	return errors.Join(errs...)
}

var (
	producedCPU  = quantity{"broker CPU per record produced, ns", false}
	consumedCPU  = quantity{"broker CPU per record consumed, ns", false}
	loadedMemory = quantity{"broker memory under load, MiB", false}
)

// roundsPerStart is the number of rounds after which new brokers start. By chance, one of two processes may need 40 % more CPU time in
// most of its rounds. With several starts, such a process hardly changes the median.
const roundsPerStart = 10

// compareVersions returns the ratios of the CPU times of two binaries, and those of further quantities.
func compareVersions(ctx context.Context, work, before, now string, load versionLoad, warmUp, rounds int, further ...quantity) (ratios, error) {
	c := comparison{
		name: load.name, base: side{name: "before"}, tests: []side{{name: "now"}},
		quantities: append([]quantity{producedCPU, consumedCPU}, further...),
	}
	var all []round
	for len(all) < rounds {
		more, err := measureVersions(ctx, work, before, now, load, warmUp, min(roundsPerStart, rounds-len(all)))
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return c.ratios(all, all, rounds), nil
}

// measureVersions starts brokers with each binary. In each round, both versions get the same load. The warm-up rounds come
// first and do not count, because the memory of the brokers still grows.
func measureVersions(ctx context.Context, work, before, now string, load versionLoad, warmUp, rounds int) ([]round, error) {
	var versions [2]*version
	for i, binary := range []string{before, now} {
		v, err := startVersion(ctx, binary, work, load)
		if err != nil {
			return nil, err
		}
		defer v.close()
		versions[i] = v
	}
	var all []round
	for i := range warmUp + rounds {
		var samples [2]sample
		for j := range versions {
			j = (i + j) % 2
			var err error
			if samples[j], err = versions[j].sample(ctx); err != nil {
				return nil, versions[j].explain(err)
			}
		}
		if i >= warmUp {
			all = append(all, round{samples[0], samples[1:]})
		}
	}
	return all, nil
}

// version has the brokers of one version, and their clients.
type version struct {
	*system
	load    versionLoad
	senders *batchSenders
	reader  *fetcher
}

// startVersion starts the brokers, and creates their topic with one partition.
func startVersion(ctx context.Context, binary, work string, load versionLoad) (*version, error) {
	s, err := startTroupe(ctx, binary, work, load.brokers, false)
	if err != nil {
		return nil, err
	}
	w := defaultWorkload()
	w.batchBytes, w.replicas = load.batchBytes, int16(load.brokers)
	v := &version{system: s, load: load}
	err = createTopic(ctx, s, w)
	if err == nil {
		err = writeToEach(ctx, s, w) // waits until the leader accepts records
	}
	if err == nil {
		s.addresses, err = leaderAddresses(ctx, s, w)
	}
	if err == nil {
		v.senders, err = startBatchSenders(ctx, s, w)
	}
	if err == nil {
		v.reader, err = newFetcher(ctx, s.addresses[0], w.topic)
	}
	if err != nil {
		v.close()
		return nil, s.explain(err)
	}
	v.reader.next, v.reader.maxBytes = 1, load.fetchBytes
	return v, nil
}

func (v *version) close() {
	if v.senders != nil {
		v.senders.close()
	}
	if v.reader != nil {
		v.reader.close()
	}
	v.system.close()
}

// sample produces some records and consumes them several times.
func (v *version) sample(ctx context.Context) (sample, error) {
	batches, passes := v.load.batches, v.load.passes
	begin := v.reader.next
	produced, err := v.cpu(func() error { return v.senders.send(ctx, batches) })
	if err != nil {
		return sample{}, err
	}
	records := batches * int64(v.senders.records)
	consumed, err := v.cpu(func() error {
		for range passes {
			for v.reader.next = begin; v.reader.next < begin+records; {
				if _, err := v.reader.fetch(); err != nil {
					return err
				}
			}
		}
		return nil
	})
	memory, memoryErr := residentMiB(v.pids()[0])
	return sample{values: map[quantity]float64{
		producedCPU: produced / float64(records), consumedCPU: consumed / float64(records*passes), loadedMemory: memory,
	}}, errors.Join(err, memoryErr)
}

// cpu returns the CPU time of the broker while work runs, in ns.
func (v *version) cpu(work func() error) (float64, error) {
	cost, err := measureCost(v.pids(), nil, work)
	return float64(cost.Broker), err
}
