package controller

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// balancer is the actor that repairs and balances the cluster. It runs on the controller's broker, but beside the controller actor,
// because a round over a million partitions takes longer than that actor may pause. The controller actor sees only the commands.
// The rules are in metadata.Balancer. One round runs at a time:
//
//	balanceTick ──> ask brokers for size reports ──> reportsCollected ──> plan ──> send commands and orders ──> roundEnded
//	                (goroutines)                                                   (a goroutine)
//
// Brokers send no report unless the balancer asks, and it asks no broker of an older version.
type balancer struct {
	cfg    *BalancingConfig
	ending system.Ending
	alarms atomic.Pointer[[]string] // published blockers about which an operator has to act

	rules    metadata.Balancer
	alarm    system.Alarm
	busy     bool      // a round has begun and not ended
	again    bool      // the image has changed during the round
	earliest time.Time // no round begins before this time
	waiting  []*describeBalance

	status      *wire.Balance // of the last round
	statusIndex uint64        // index of that round's image
	statusAt    time.Time
}

// balanceTick makes the balancer begin a round.
type balanceTick struct{}

// imageChanged brings an image in which brokers or their configuration have changed, or a move has ended.
type imageChanged struct{ image *metadata.Image }

// reportsCollected has the size reports that have arrived in time.
type reportsCollected struct {
	of      *balancer // an earlier actor had the same name
	reports []collectedReport
}

type collectedReport struct {
	from   system.Peer
	report *wire.SizeReport // nil after an error
}

// roundEnded reports that the orders of a round are sent, and that the image shows the outcome of its commands.
type roundEnded struct{ of *balancer }

// describeBalance asks for the status, or for the dry run of removing some brokers.
type describeBalance struct {
	without []wire.BrokerID
	reply   chan<- balanceDescribed // of capacity 1
}

type balanceDescribed struct {
	status wire.Balance
	err    error
}

const (
	// Between two rounds, the balancer pauses for minRoundPause, or for restFactor times as long as it has planned.
	minRoundPause = 100 * time.Millisecond
	restFactor    = 3
	// reportTimeout limits the wait for size reports. After retryPause, the balancer asks again.
	reportTimeout = 2 * time.Second
	retryPause    = time.Second
	// While operators watch, the status and the reports are at most freshTime old. In a large cluster, the reports may be older,
	// by freshTimePerBroker for each broker.
	freshTime          = time.Second
	freshTimePerBroker = 30 * time.Millisecond
)

// Receive implements actor.Actor.
func (b *balancer) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		b.alarm = system.Alarm{Sys: b.cfg.Sys, Actor: ctx.Self(), Message: &balanceTick{}}
		b.onImageChanged(b.image())
	case *balanceTick:
		b.onTick(ctx)
	case *imageChanged:
		b.onImageChanged(msg.image)
	case *reportsCollected:
		if msg.of == b {
			b.onReportsCollected(ctx, msg)
		}
	case *roundEnded:
		if msg.of == b {
			b.onRoundEnded()
		}
	case *describeBalance:
		b.onDescribe(msg)
	case *actor.Stopping:
		b.alarm.Stop()
		b.cfg.Metrics.show(nil, 0)
	}
}

func (b *balancer) image() *metadata.Image { return b.cfg.Sys.Image.Load().Image }

func (b *balancer) onImageChanged(image *metadata.Image) {
	b.rules.Observe(image, b.cfg.Sys.Now())
	b.hurry()
}

// hurry makes the next round begin as soon as it may.
func (b *balancer) hurry() {
	if b.again = b.busy; !b.busy {
		b.schedule(0)
	}
}

func (b *balancer) schedule(after time.Duration) {
	due := b.cfg.Sys.Now().Add(after)
	if due.Before(b.earliest) {
		due = b.earliest
	}
	b.alarm.Set(due)
}

// onTick begins a round: it asks for the size reports that are due.
func (b *balancer) onTick(ctx actor.Context) {
	b.alarm.Rang()
	if b.busy {
		return
	}
	b.busy = true
	image, self := b.image(), ctx.Self()
	_, age := image.BalanceIntervals()
	if len(b.waiting) > 0 {
		age = min(age, max(freshTime, time.Duration(len(image.Brokers()))*freshTimePerBroker))
	}
	var from []system.Peer
	for _, id := range b.rules.ReportsDue(image, b.cfg.Sys.Now(), age) {
		registration, _ := image.Registration(id)
		from = append(from, system.Peer{Broker: id, Incarnation: registration.Incarnation})
	}
	b.cfg.Sys.Go(func() { b.cfg.Sys.Send(self, &reportsCollected{of: b, reports: b.cfg.collect(from)}) })
}

// onReportsCollected plans, and carries out the plan.
func (b *balancer) onReportsCollected(ctx actor.Context, msg *reportsCollected) {
	sys := b.cfg.Sys
	began, image, self := sys.Now(), b.image(), ctx.Self()
	for _, r := range msg.reports {
		b.rules.Report(r.from.Broker, r.from.Incarnation, r.report, began)
	}
	b.again = false // this round has the newest image
	round := b.rules.Round(image, began)
	status := round.Status()
	b.status, b.statusIndex, b.statusAt = &status, image.Index(), sys.Now()
	took := b.statusAt.Sub(began)
	b.earliest = b.statusAt.Add(max(minRoundPause, restFactor*took))
	for _, q := range b.waiting {
		q.reply <- balanceDescribed{status: status}
	}
	b.waiting = nil
	b.publish(&status)
	b.cfg.Metrics.show(round, took)
	commands, orders := round.Commands, round.Orders
	sys.Go(func() {
		b.cfg.carryOut(commands, orders)
		sys.Send(self, &roundEnded{of: b})
	})
}

// publish publishes the blockers about which an operator has to act, and logs when the first one appears.
func (b *balancer) publish(status *wire.Balance) {
	var alarms []string
	for _, blocker := range status.Blockers {
		if blocker.Alarming && len(alarms) < maxTroubles {
			alarms = append(alarms, blocker.Why)
		}
	}
	if before := b.alarms.Swap(&alarms); len(alarms) > 0 && (before == nil || len(*before) == 0) {
		b.cfg.Sys.Logger.Warn("replicas cannot move", "reason", alarms[0])
	}
}

func (b *balancer) onRoundEnded() {
	image := b.image()
	pause, age := image.BalanceIntervals()
	switch {
	case b.again:
		pause = 0
	case len(b.rules.ReportsDue(image, b.cfg.Sys.Now(), age)) > 0:
		pause = min(pause, retryPause)
	}
	b.busy, b.again = false, false
	b.schedule(pause)
}

// onDescribe answers with the status of the last round if that is up to date, and otherwise after the next round.
func (b *balancer) onDescribe(msg *describeBalance) {
	image, now := b.image(), b.cfg.Sys.Now()
	switch {
	case len(msg.without) > 0:
		status, err := b.rules.Preview(image, msg.without, now)
		msg.reply <- balanceDescribed{status: status, err: err}
	case b.status != nil && b.statusIndex == image.Index() && now.Sub(b.statusAt) < freshTime:
		msg.reply <- balanceDescribed{status: *b.status}
	default:
		b.waiting = append(b.waiting, msg)
		b.hurry()
	}
}

// collect asks brokers for their size reports, all at the same time. It returns the reports that arrive within reportTimeout.
func (cfg *BalancingConfig) collect(from []system.Peer) (reports []collectedReport) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	answers := make(chan collectedReport, len(from))
	for _, peer := range from {
		cfg.Sys.Go(func() { answers <- collectedReport{peer, cfg.askForReport(ctx, peer)} })
	}
	for range from {
		select {
		case answer := <-answers:
			reports = append(reports, answer)
		case <-ctx.Done(): // also ends the wait for a disk of this broker that hangs
		}
	}
	return slices.DeleteFunc(reports, func(r collectedReport) bool { return r.report == nil })
}

func (cfg *BalancingConfig) askForReport(ctx context.Context, peer system.Peer) *wire.SizeReport {
	var err error
	report := new(wire.SizeReport)
	if peer.Broker == cfg.Sys.Self {
		report, err = cfg.Sizes()
	} else {
		err = cfg.Sys.Forwards.Call(ctx, peer, wire.KindSizeReport, new(wire.Empty), report)
	}
	if err != nil {
		cfg.Sys.Logger.Debug("broker has sent no size report", "peer", peer.Broker, "err", err)
		return nil
	}
	return report
}

// carryOut sends the commands and orders of a round. It never retries, because the next round plans again. The commands go only to
// the controller actor of this broker: another controller has a balancer with other clocks.
func (cfg *BalancingConfig) carryOut(commands []metadata.Command, orders []metadata.Order) {
	ctx, cancel := context.WithTimeout(context.Background(), controllerTimeout)
	defer cancel()
	for _, command := range commands {
		if p := cfg.Client.askLocal(ctx, command); p.err != nil {
			cfg.Sys.Logger.Debug("controller has not accepted a plan", "err", p.err)
			return
		}
	}
	for i := range orders {
		cfg.Sys.Go(func() { cfg.order(&orders[i]) }) // a broker that hangs must not delay the next round
	}
}

func (cfg *BalancingConfig) order(o *metadata.Order) {
	var err error
	if o.Broker == cfg.Sys.Self {
		err = cfg.MoveLog(&o.Move)
	} else {
		to := system.Peer{Broker: o.Broker, Incarnation: o.Incarnation}
		err = cfg.Sys.Forwards.Call(context.Background(), to, wire.KindMoveLog, &o.Move, new(wire.Empty))
	}
	if err != nil {
		cfg.Sys.Logger.Warn("broker cannot move a log to another directory", "peer", o.Broker, "err", err)
	}
}
