package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/volume"
)

// smallRun is the result of running the producers once. Its counts are sums over all brokers.
type smallRun struct {
	run
	latency        measure.Quantiles
	writes         volume.Writes
	journalAppends float64
	fetches        int64   // answers with records that the consumers got
	idlePercent    float64 // CPU time of the other contestants, in percent of all cores
}

const journalShareName = "appends to journals, % of records × replicas"

func (r smallRun) perRecord(total float64) float64 { return total / float64(r.records) }

func (r smallRun) journalShare() float64 { return 100 * r.perRecord(r.journalAppends) / smallBrokers }

func (r smallRun) diskMBPerSecond() float64 { return float64(r.writes.Bytes) / micros(r.cost.Elapsed) }

// percentOfCores returns the CPU time of the brokers, in percent of all cores.
func percentOfCores(c measure.Cost) float64 {
	return 100 * c.Broker.Seconds() / c.Elapsed.Seconds() / float64(runtime.NumCPU())
}

// warm runs the closed loop in steps, and notes whether the CPU time per record still falls. If one of the loads has consumers, so has the
// second half of each step, because a JVM compiles only the code that runs.
func (b *smallBed) warm(ctx context.Context, loads []smallLoad) error {
	if b.warmUp <= 0 {
		return nil
	}
	parts := []smallLoad{{}}
	if slices.ContainsFunc(loads, func(l smallLoad) bool { return l.consume }) {
		parts = append(parts, smallLoad{consume: true})
	}
	third := max(1, int(b.warmUp/warmUpStep/3))
	cpu := make([]float64, 3*third)
	for i := range cpu {
		if b.needsTopic() {
			if err := b.replaceTopic(ctx); err != nil {
				return err
			}
		}
		for _, l := range parts {
			r, err := b.runClients(ctx, l, b.warmUp/time.Duration(len(cpu)*len(parts)))
			if err != nil {
				return err
			}
			cpu[i] += r.cpuPerRecord() / float64(len(parts))
			b.show(fmt.Sprintf("warm-up %d of %d", i+1, len(cpu)), r)
		}
	}
	verdict := "has stopped falling"
	if isFalling(cpu) {
		verdict = "may still fall"
	}
	median := func(n int) float64 { return measure.NewSpread(cpu[n*third:][:third]).Median }
	b.report.note("%s: the CPU time per record %s: %.0f, %.0f and %.0f µs in the thirds of a warm-up of %s",
		b.name, verdict, median(0), median(1), median(2), b.warmUp)
	return nil
}

func (b *smallBed) measureLoad(ctx context.Context, l smallLoad) error {
	r, err := b.runOnce(ctx, l)
	if err != nil {
		return err
	}
	resident := 0.0
	for _, pid := range b.pids() {
		one, err := residentMiB(pid)
		if err != nil {
			return err
		}
		resident += one
	}
	add := b.report.adder(b.name, l.name)
	add("records/s", r.perSecond())
	add("p50, ms", millis(r.latency.P50))
	add("p99, ms", millis(r.latency.P99))
	add("disk writes per record", r.perRecord(float64(r.writes.Requests)))
	add("disk writes per second and volume", float64(r.writes.Requests)/r.cost.Elapsed.Seconds()/smallBrokers)
	add("KB written per record", r.perRecord(float64(r.writes.Bytes))/1000)
	add("broker CPU per record, µs", r.cpuPerRecord())
	if l.consume {
		add("producer and consumer CPU per record, µs", r.perRecord(micros(r.cost.Client)))
		add("records per fetch", float64(r.records)/float64(r.fetches))
	} else {
		add("producer CPU per record, µs", r.perRecord(micros(r.cost.Client)))
	}
	add("broker CPU : client CPU", float64(r.cost.Broker)/float64(r.cost.Client)) // the clients' work shows the present speed of the machine
	add("kernel threads, % of all cores", r.cost.Kernel)
	if len(b.all) > 1 {
		add("idle brokers of the others, % of all cores", r.idlePercent)
	}
	add(memory.name, resident)
	if b.kafka == nil {
		add(journalShareName, r.journalShare())
	}
	return nil
}

// runOnce runs a load between two syncs of the volumes, so that postponed writes count too.
func (b *smallBed) runOnce(ctx context.Context, l smallLoad) (r smallRun, err error) {
	writesBefore, appendsBefore, err := b.syncAndCount(ctx)
	const cachedPerSecond = 150e6 // bytes; about what the replicas add to the page cache and to the volumes
	cached := min(1e9, cachedPerSecond*b.flags.load.duration.Seconds())
	if err = errors.Join(err, measure.TouchMemory(int64(cached)), b.all.awaitQuiet(ctx)); err != nil {
		return r, err
	}
	if l.copy != nil {
		copying, cancel := context.WithTimeout(ctx, b.flags.load.duration+5*time.Minute)
		defer cancel()
		stop := repeatUntilStopped(0, func() error { return l.copy(b, copying) })
		defer func() { err = errors.Join(err, stop()) }()
	}
	work := func() (err error) {
		var profiling errgroup.Group
		profiling.Go(func() error { return b.profile(ctx, l.name) })
		r, err = b.runClients(ctx, l, b.flags.load.duration)
		return errors.Join(err, profiling.Wait())
	}
	if l.limited {
		err = b.withLimit(work)
	} else {
		err = work()
	}
	if err != nil {
		return r, err
	}
	b.show(l.name, r)
	if r.cost.Disturbed() {
		b.report.note("%s, %s: disturbed: %s", b.name, l.name, r.cost.Disturbance())
	}
	if r.perSecond() < 0.95*float64(l.rate) {
		b.report.note("%s, %s: the brokers fall behind, so the latency depends on the duration", b.name, l.name)
	}
	writes, appends, err := b.syncAndCount(ctx)
	r.writes = volume.Writes{Requests: writes.Requests - writesBefore.Requests, Bytes: writes.Bytes - writesBefore.Bytes}
	r.journalAppends = appends - appendsBefore
	return r, err
}

// runClients runs the producers, and the consumers if the load has some. The run ends with the last acknowledgement. The consumers may then
// still receive their last records.
func (b *smallBed) runClients(ctx context.Context, l smallLoad, duration time.Duration) (r smallRun, err error) {
	if !l.consume {
		return b.produce(ctx, l.rate, duration)
	}
	ctx, cancel := context.WithTimeout(ctx, duration+3*time.Minute)
	defer cancel()
	consumers, err := connectSmallConsumers(ctx, b.producers, b.workload(), b.flags.consumers)
	if err != nil {
		return r, err
	}
	defer consumers.close()
	got, err := consumers.consumeWhile(ctx, func() (err error) {
		r, err = b.produce(ctx, l.rate, duration)
		return err
	})
	if err == nil && got.records != r.records {
		err = fmt.Errorf("the consumers have received %d records, but %d were acknowledged", got.records, r.records)
	}
	r.fetches = got.fetches
	return r, err
}

// produce runs the producers at a rate, or with 0 in a closed loop.
func (b *smallBed) produce(ctx context.Context, rate int, duration time.Duration) (smallRun, error) {
	ctx, cancel := context.WithTimeout(ctx, duration+2*time.Minute)
	defer cancel()
	others, err := measure.Start(b.all.pidsExcept(b)...)
	if err != nil {
		return smallRun{}, err
	}
	var took []time.Duration
	cost, err := measureCost(b.pids(), nil, func() (err error) {
		if rate == 0 {
			took, err = b.producers.closedLoop(ctx, duration)
		} else {
			took, err = b.producers.openLoop(ctx, rate, duration)
		}
		return err
	})
	idle, idleErr := others.Stop()
	b.written += int64(len(took) * b.flags.load.valueBytes)
	b.produced = time.Now()
	r := smallRun{run: newRun(int64(len(took)), b.flags.load, cost), latency: measure.NewQuantiles(took), idlePercent: percentOfCores(idle)}
	return r, errors.Join(err, idleErr)
}

func (b *smallBed) syncAndCount(ctx context.Context) (writes volume.Writes, journalAppends float64, err error) {
	if writes, err = volume.Sync(b.volumes...); err != nil || b.kafka != nil {
		return writes, 0, err
	}
	for _, m := range b.cluster.Members {
		values, err := testbed.ReadMetrics(ctx, m.Admin(), "troupe_storage_journal_appends_total")
		if errors.Is(err, testbed.ErrNoMetric) { // a version without a journal
			continue
		}
		if err != nil {
			return writes, 0, err
		}
		journalAppends += values[0]
	}
	return writes, journalAppends, nil
}

// profile saves a CPU profile of the first broker, if the flags ask for one.
func (b *smallBed) profile(ctx context.Context, load string) error {
	if b.flags.profiles == "" || b.kafka != nil {
		return nil
	}
	file := filepath.Join(b.flags.profiles, b.name+"-"+load+".pprof")
	return saveCPUProfile(ctx, b.cluster.Members[0].Admin(), b.flags.load.duration, file)
}

func (b *smallBed) show(step string, r smallRun) {
	fmt.Fprintf(b.progress, "%s, %s: %s records/s, p99 %s, %.0f µs of broker CPU per record\n",
		b.name, step, number(r.perSecond()), short(r.latency.P99), r.cpuPerRecord())
}
