package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// restartBed has the brokers of one contestant of the scenario "restart".
type restartBed struct {
	volumeBed
	flags *restartFlags
}

// restartRun is a load on the brokers of a restartBed.
type restartRun struct {
	*restartBed
	watch   *topicWatch
	clients *restartClients
	victim  int // index of the broker that restarts
}

// underLoad limits the volumes, and runs the clients while work runs. With the rate 0, the producers run in a closed loop.
func (b *restartBed) underLoad(ctx context.Context, rate int, work func(context.Context, *restartRun) error) error {
	w := b.flags.load
	b.configs = map[string]*string{"min.insync.replicas": new("2")} // Troupe's default, and the usual choice with Kafka
	if err := createTopic(ctx, b.system, w); err != nil {
		return err
	}
	watch, err := startTopicWatch(ctx, b.system, w.topic)
	if err != nil {
		return err
	}
	defer watch.close()
	r := &restartRun{restartBed: b, watch: watch}
	for i, address := range b.addresses { // takes the last, because the command of the first broker names no other broker
		if address != watch.asked.Kafka() {
			r.victim = i
		}
	}
	if err := r.awaitInSync(ctx); err != nil {
		return fmt.Errorf("before the load: %w", err)
	}
	if r.clients, err = connectRestartClients(ctx, b.system, w, b.flags.consumers, watch); err != nil {
		return err
	}
	defer r.clients.close()
	return b.withLimit(func() error {
		return r.clients.runWhile(ctx, rate, func(ctx context.Context) error { return work(ctx, r) })
	})
}

// warmAndFindCapacity returns the records per second of the closed loop after the warm-up, or 0 if the flags have a rate.
func (b *restartBed) warmAndFindCapacity(ctx context.Context) (capacity float64, err error) {
	err = b.underLoad(ctx, 0, func(ctx context.Context, r *restartRun) (err error) {
		for left := b.warmUp; left > 0; left -= 2 * warmUpStep {
			if _, err := r.observe(ctx, "warm-up", min(left, 2*warmUpStep)); err != nil {
				return err
			}
		}
		if b.flags.load.rate == 0 {
			capacity, err = r.observe(ctx, "capacity", b.flags.load.duration)
			b.report.adder(b.name, "closed loop")("capacity, records/s", capacity)
		}
		return err
	})
	return capacity, err
}

// observe waits, and returns the acknowledged records per second of that time.
func (r *restartRun) observe(ctx context.Context, step string, duration time.Duration) (float64, error) {
	before := r.clients.acknowledged.Load()
	cost, err := measureCost(r.pids(), nil, func() error { return testbed.Sleep(ctx, duration) })
	if err != nil {
		return 0, err
	}
	measured := newRun(r.clients.acknowledged.Load()-before, r.flags.load, cost)
	if measured.records == 0 {
		return 0, fmt.Errorf("%s: no record was acknowledged in %s", step, duration)
	}
	fmt.Fprintf(r.progress, "%s, %s: %s records/s, %.0f µs of broker CPU per record\n",
		r.name, step, number(measured.perSecond()), measured.cpuPerRecord())
	if cost.Disturbed() && step != "warm-up" {
		r.report.note("%s, %s: disturbed: %s", r.name, step, cost.Disturbance())
	}
	return measured.perSecond(), nil
}

// moment has the counters at one time of a run.
type moment struct {
	time.Time
	acknowledged int64           // records
	traffic      measure.Traffic // of the two brokers that stay
}

// restartMoments are the borders between the steps of a restart.
type restartMoments struct {
	begun, signalled moment
	failedOver       moment // middle of the absence
	started, serving moment
	inSync, ended    moment
}

func (b *restartBed) measureRestart(ctx context.Context, rate int) error {
	var finished *restartRun
	var at restartMoments
	err := b.underLoad(ctx, rate, func(ctx context.Context, r *restartRun) error {
		finished = r
		return r.restart(ctx, &at)
	})
	if err == nil {
		finished.addFigures(rate, at)
	}
	return err
}

// restart performs the steps, and notes the moment at which each has ended.
func (r *restartRun) restart(ctx context.Context, at *restartMoments) error {
	duration := r.flags.load.duration
	var profiling errgroup.Group
	for _, step := range []struct {
		perform func() error
		end     *moment
	}{
		{func() error { return testbed.Sleep(ctx, duration/3) }, &at.begun}, // new clients cause extra work at first
		{func() error { return r.observeOnly(ctx, "before") }, &at.signalled},
		{func() error { return r.stopVictim(ctx, at.signalled.Add(r.flags.away/2)) }, &at.failedOver},
		{func() error { return r.stayAway(ctx, at.signalled.Add(r.flags.away)) }, &at.started},
		{func() error { return r.startVictim(ctx, &profiling) }, &at.serving},
		{func() error { return r.awaitInSync(ctx) }, &at.inSync},
		{func() error { return r.observeOnly(ctx, "after") }, &at.ended},
	} {
		err := step.perform()
		if err == nil {
			*step.end, err = r.now()
		}
		if err != nil {
			return err
		}
	}
	return profiling.Wait()
}

func (r *restartRun) observeOnly(ctx context.Context, step string) error {
	_, err := r.observe(ctx, step, r.flags.load.duration)
	return err
}

func (r *restartRun) now() (moment, error) {
	traffic, err := measure.TrafficOf(slices.Delete(r.pids(), r.victim, r.victim+1)...)
	return moment{time.Now(), r.clients.acknowledged.Load(), traffic}, err
}

// stopVictim ends the broker, and waits until the given time.
func (r *restartRun) stopVictim(ctx context.Context, until time.Time) error {
	r.watch.excuse(r.addresses[r.victim])
	p := r.processes[r.victim]
	if r.flags.fault == faultKill {
		p.Kill()
	} else if err := p.Stop(); err != nil {
		return err
	}
	fmt.Fprintf(r.progress, "%s, away: the broker has ended\n", r.name)
	return testbed.Sleep(ctx, time.Until(until))
}

func (r *restartRun) stayAway(ctx context.Context, until time.Time) error {
	if err := testbed.Sleep(ctx, time.Until(until)); err != nil {
		return err
	}
	if r.watch.wholePartitions() > 0 {
		return errors.New("the absent broker is still in an ISR: use a longer --away")
	}
	return nil
}

// startVictim returns when the broker serves clients. It then starts the CPU profiles, if the flags ask for them.
func (r *restartRun) startVictim(ctx context.Context, profiling *errgroup.Group) error {
	p, err := r.processes[r.victim].StartAgainInside(ctx, r.cgroup.Inside())
	if err != nil {
		return err
	}
	r.processes[r.victim] = p
	if r.flags.profiles == "" || r.kafka != nil {
		return nil
	}
	for i, m := range r.cluster.Members {
		role := fmt.Sprint("staying-", i+1)
		if i == r.victim {
			role = "returning"
		}
		file := filepath.Join(r.flags.profiles, r.name+"-"+role+".pprof")
		profiling.Go(func() error { return saveCPUProfile(ctx, m.Admin(), r.flags.load.duration, file) })
	}
	return nil
}

func (r *restartRun) awaitInSync(ctx context.Context) error {
	begun := time.Now()
	shown := time.Now()
	for {
		whole := r.watch.wholePartitions()
		all := int(r.flags.load.partitions)
		if whole == all {
			return nil
		}
		if time.Since(begun) > r.flags.patience {
			return fmt.Errorf("after %s, only %d of %d partitions have all replicas in sync", r.flags.patience, whole, all)
		}
		if time.Since(shown) > warmUpStep {
			shown = time.Now()
			fmt.Fprintf(r.progress, "%s, catching up: %d of %d partitions have all replicas in sync\n", r.name, whole, all)
		}
		if err := testbed.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// addFigures needs the clients to have ended.
func (r *restartRun) addFigures(rate int, at restartMoments) {
	addStep := func(step string, from, to moment) (p99 float64) {
		add := r.report.adder(r.name, step)
		add("records/s", float64(to.acknowledged-from.acknowledged)/to.Sub(from.Time).Seconds())
		p99 = millis(r.clients.latency(from.Time, to.Time).P99)
		add("p99, ms", p99)
		return p99
	}
	before := addStep("before", at.begun, at.signalled)
	addStep("away", at.signalled, at.started)
	meanwhile := addStep("catching up", at.started, at.inSync)

	add := r.report.adder(r.name, "catching up")
	add("p99 : before", meanwhile/max(before, 0.001))
	add("time until the broker serves clients, s", at.serving.Sub(at.started.Time).Seconds())
	add("time until all replicas are in sync, s", at.inSync.Sub(at.started.Time).Seconds())
	missing := float64(max(1, at.inSync.acknowledged-at.signalled.acknowledged)) * float64(r.clients.batchBytes)
	add("missing, MB", missing/1e6)
	add("bytes read : missing", at.extra(func(m moment) int64 { return m.traffic.Read })/missing)
	add("bytes sent : missing", at.extra(func(m moment) int64 { return m.traffic.Written })/missing)
	addStep("after", at.inSync, at.ended)

	add = r.report.adder(r.name, "all steps")
	add("offered records/s", float64(rate))
	add("records consumed : acknowledged", float64(r.clients.consumed.Load())/float64(r.clients.acknowledged.Load()))
	unrest := r.watch.unrest()
	add("further elections", float64(unrest.elections))
	add("further exits from an ISR", float64(unrest.exits))
	add("leaders that have returned", float64(unrest.returns))
}

// extra returns by how much a counter has grown during the catch-up, beyond what as many records added in the second half of the absence.
func (at restartMoments) extra(counter func(moment) int64) float64 {
	perRecord := float64(counter(at.started)-counter(at.failedOver)) / float64(max(1, at.started.acknowledged-at.failedOver.acknowledged))
	return max(0, float64(counter(at.inSync)-counter(at.started))-perRecord*float64(at.inSync.acknowledged-at.started.acknowledged))
}
