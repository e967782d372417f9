// Package observer describes what this broker and the whole cluster do, for the console and for troupe top.
//
//	every 5 seconds:  counters of partitions and clients ──> wire.Sample ──> history of the last hour
//
//	Observer.Cluster ──> KindBrokerReport ──> each other broker: its wire.BrokerReport
//	       ^                                          |
//	       '─── merge: one wire.ClusterReport <───────'
//
// A broker collects the reports of all brokers at most every two seconds, however many browsers ask for them. If another broker
// does not answer in time, the merged report lacks the data of that broker, and gives the reason. While no browser asks, the
// brokers only take samples. trends.go has the histories of single topics and groups.
//
// Start with Observer.Cluster.
package observer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// staleTime is the age up to which Cluster returns the latest report at once. If the report is older, callers wait for a new one.
	staleTime = 10 * time.Second
	// answerTime limits how long Cluster waits for the other brokers.
	answerTime = time.Second
	// groupsTime limits how long a broker collects reports about the groups that it coordinates.
	groupsTime = answerTime / 2
	// maxTimes limits the number of partitions for which a report measures a group's lag as a duration (measureAges).
	maxTimes = 1_000
)

// Config lists what an Observer needs.
type Config struct {
	Sys        *system.System
	Partitions *replica.Partitions
	Tiers      Tiers
	Dirs       []*storage.Dir
	Offline    []string // paths of the log directories whose disks are not mounted
	Clients    *wire.ClientActivity
	// Connections lists the connections of this broker's clients.
	Connections func(*wire.ListClients) *wire.ClientList
	Groups      func(context.Context) (reports []wire.GroupReport, leftOut int) // of the groups that this broker coordinates
	// Shares returns how far a share group has come in each partition that it reads.
	Shares func(context.Context, wire.GroupID) ([]wire.SharedPartition, error)
	// State describes the cluster and its health.
	State  func(context.Context) (wire.ClusterDescription, wire.ClusterHealth)
	Quorum func() wire.Quorum // the voters of the metadata log, as far as this broker knows them
	Chaos  bool               // whether operators may kill actors of this broker
	// UncleanElections returns the number of unclean elections in the cluster, since this process has started.
	UncleanElections func() int64
	Host             func() wire.HostReport // describes the machine; the observer adds the time
}

// Observer reports what this broker and the cluster do.
type Observer struct {
	Config

	started time.Time
	history history                // of this broker, since it started
	brokers histories              // of all brokers
	traffic timeline[wire.Traffic] // of the topics at this broker
	lags    timeline[int64]        // of the groups that this broker coordinates
	uses    diskUses
	actors  actorLists
	groups  *system.Recent[groupFigures]

	cluster cached[wire.ClusterReport]
	clients cached[wire.ConnectedClients]
}

// New returns an Observer, and registers its handler for requests of other brokers.
func New(cfg Config) *Observer {
	o := &Observer{Config: cfg, started: cfg.Sys.Now()}
	o.groups = system.NewRecent(cfg.Sys, o.describeGroups)
	o.cluster.sys, o.cluster.collect = cfg.Sys, o.Collect
	o.clients.sys, o.clients.collect = cfg.Sys, o.collectClients
	o.brokers.of, o.uses.of = make(map[wire.BrokerID][]wire.Sample), make(map[string][]diskUse)
	cfg.Sys.Forwards.Handle(wire.KindBrokerReport, system.Answering(func(ctx context.Context, q *wire.ReportRequest) (wire.Message, error) {
		return o.Broker(ctx, q), nil
	}))
	cfg.Sys.Forwards.Handle(wire.KindListActors, system.Answering(func(_ context.Context, q *wire.ListActors) (wire.Message, error) {
		return &wire.ActorList{Brokers: []wire.BrokerActors{o.actorsHere(q)}}, nil
	}))
	cfg.Sys.Forwards.Handle(wire.KindListClients, system.Answering(func(_ context.Context, q *wire.ListClients) (wire.Message, error) {
		return o.Connections(q), nil
	}))
	cfg.Sys.Forwards.Handle(wire.KindProbeStore, system.Answering(func(ctx context.Context, q *wire.ProbeStore) (wire.Message, error) {
		return o.Tiers.Probe(ctx, q), nil
	}))
	cfg.Sys.Forwards.Handle(wire.KindTrend, system.Answering(func(_ context.Context, q *wire.TrendRequest) (wire.Message, error) {
		return o.trendHere(q), nil
	}))
	return o
}

// Broker describes this broker.
func (o *Observer) Broker(ctx context.Context, q *wire.ReportRequest) *wire.BrokerReport {
	ctx, cancel := context.WithTimeout(ctx, groupsTime)
	defer cancel()
	r := &wire.BrokerReport{Broker: o.Sys.Self, Started: o.started, History: since(q.Since, o.history.all())}
	if q.Since == 0 {
		r.Others = o.brokers.all(intervalAt(o.Sys.Now()) - int64(wire.MaxSamples))
	}
	if q.OnlyHistory {
		return r
	}
	r.Sizes, r.Held = o.Partitions.Sizes(q.Moving), o.Partitions.HeldBack()
	r.Topics, r.TopicsLeftOut = o.Partitions.Topics()
	r.Groups, r.GroupsLeftOut = o.Groups(ctx)
	keepLatestRebalances(r.Groups)
	for i, partitions := range o.shareProgress(ctx, r.Groups) {
		if r.Groups[i].Share != nil {
			totals := wire.NewShareTotals(partitions)
			r.Groups[i].Share = &totals
		}
	}
	r.Disks = o.disks()
	for i := range r.Disks {
		if space := &r.Disks[i]; space.Total >= 0 {
			space.Growth = o.uses.add(space, o.Sys.Now(), false)
			space.FileSystem = disk.FileSystemType(space.Path)
		}
	}
	for _, dir := range o.Dirs {
		if _, hangs := dir.Overdue(); dir.Err() == nil && !hangs {
			r.Strays = append(r.Strays, dir.Strays()...)
		}
	}
	r.Host = o.Host()
	r.Host.Now = o.Sys.Now()
	return r
}

// disks describes the log directories of this broker.
func (o *Observer) disks() (disks []wire.Disk) {
	sizes := o.Partitions.LogBytesByDir()
	for _, dir := range o.Dirs {
		disk := wire.Disk{Path: dir.Path(), Err: dir.Err(), Logs: sizes[dir], Total: -1, Free: -1}
		if _, hangs := dir.Overdue(); !hangs {
			disk.Total, disk.Free = dir.Usage()
		}
		disk.Sync, _ = dir.SyncTime()
		disks = append(disks, disk)
	}
	for _, path := range o.Offline {
		disks = append(disks, wire.Disk{Path: path, Err: ErrNotMounted, Total: -1, Free: -1})
	}
	return disks
}

// ErrNotMounted is the error of a log directory whose disk is not mounted.
var ErrNotMounted = wire.Errorf(wire.KafkaStorageError, "the disk is not mounted")

// Cluster describes the whole cluster. The report is a few seconds old at most. Callers share the report, so they must not
// change it.
func (o *Observer) Cluster(ctx context.Context) *wire.ClusterReport {
	return cmp.Or(o.cluster.get(ctx), &wire.ClusterReport{})
}

// Collect asks all brokers for their reports, and merges them.
func (o *Observer) Collect(ctx context.Context) *wire.ClusterReport {
	var (
		merged wire.ClusterReport
		state  sync.WaitGroup
	)
	state.Go(func() { merged.Cluster, merged.Health = o.State(ctx) })
	image := o.Sys.Image.Load()
	moving := survey(&merged, image)
	reports, missing := askAll(image.Brokers(), func(broker wire.Broker) (*wire.BrokerReport, error) {
		return o.ask(ctx, broker, wire.ReportRequest{Moving: moving})
	})
	state.Wait()
	merged.Missing = missing
	reports = slices.DeleteFunc(reports, func(r *wire.BrokerReport) bool { return r == nil })
	merged.Events = lastEvents(image.Events(), reports)
	late := merge(&merged, reports, o.brokers.all(intervalAt(o.Sys.Now())-int64(wire.MaxSamples)))
	o.measureAges(ctx, merged.Groups, late)
	slices.SortFunc(merged.Groups, func(a, b wire.GroupReport) int { return cmp.Compare(a.Group, b.Group) })
	return &merged
}

// measureAges asks the leaders of partitions for the age of the oldest record that a group has not committed, and sets the
// LagTime of each group.
func (o *Observer) measureAges(ctx context.Context, groups []wire.GroupReport, late []lagging) {
	if len(late) > maxTimes {
		slices.SortFunc(late, func(a, b lagging) int { return cmp.Compare(b.lag, a.lag) })
		late = late[:maxTimes]
	}
	image := o.Sys.Image.Load()
	queries := make([]wire.AppendTimeQuery, len(late))
	for i := range late {
		topic, _ := image.Topic(late[i].topic)
		queries[i] = wire.AppendTimeQuery{Topic: topic.ID, Partition: late[i].partition, Offset: late[i].committed}
	}
	if len(queries) == 0 {
		return
	}
	for i, t := range replica.NewForwarder(o.Partitions).AppendTimes(ctx, queries) {
		if g := &groups[late[i].group]; t.Err == nil && !t.Appended.IsZero() {
			g.LagTime = max(g.LagTime, t.Age)
		}
	}
}

var errFenced = errors.New("it is fenced")

// ask returns the report of a broker, with all known samples of that broker, including those from earlier reports.
func (o *Observer) ask(ctx context.Context, broker wire.Broker, q wire.ReportRequest) (report *wire.BrokerReport, err error) {
	if broker.ID == o.Sys.Self {
		q.Since = 1 // with 0, the report would also have the samples of other brokers, which this broker has already
		if report, err = o.askSelf(ctx, &q); err != nil {
			return nil, err
		}
	} else {
		q.Since, report = o.brokers.newest(broker.ID), new(wire.BrokerReport)
		asked := o.Sys.Now()
		if err := o.call(ctx, broker, wire.KindBrokerReport, &q, report); err != nil {
			return nil, err
		}
		report.Host.Ahead = ahead(report.Host.Now, asked, o.Sys.Now())
		report.Broker = broker.ID
		o.brokers.addOthers(report.Others)
	}
	report.History, report.Others = o.brokers.add(broker.ID, report.History), nil
	return report, nil
}

// askSelf is like Broker, but returns when ctx ends. A disk that hangs must not block the report that names this disk.
func (o *Observer) askSelf(ctx context.Context, q *wire.ReportRequest) (*wire.BrokerReport, error) {
	done := make(chan *wire.BrokerReport, 1)
	o.Sys.Go(func() { done <- o.Broker(ctx, q) })
	select {
	case report := <-done:
		return report, nil
	case <-ctx.Done():
		return nil, wire.RequestTimedOut
	}
}

// ahead returns how far the clock of another broker is ahead of this broker's clock. It assumes that the other broker has read its
// clock halfway between the request and the answer. The result is 0 if the other broker has an older version, and sends no time.
func ahead(other, asked, answered time.Time) time.Duration {
	if other.IsZero() {
		return 0
	}
	return other.Sub(asked.Add(answered.Sub(asked) / 2))
}

// askAll calls ask for all given brokers at the same time. It returns one answer for each broker, in the same order, and the
// brokers for which ask has returned an error.
func askAll[T any](brokers []wire.Broker, ask func(wire.Broker) (T, error)) (answers []T, missing []wire.MissingReport) {
	answers = make([]T, len(brokers))
	errs := make([]error, len(brokers))
	var asks sync.WaitGroup
	for i, broker := range brokers {
		asks.Go(func() { answers[i], errs[i] = ask(broker) })
	}
	asks.Wait()
	for i, err := range errs {
		if err != nil {
			missing = append(missing, wire.MissingReport{Broker: brokers[i].ID, Reason: reason(err)})
		}
	}
	return answers, missing
}

// call sends a request to another broker, unless that broker is fenced, and waits for the answer.
func (o *Observer) call(ctx context.Context, broker wire.Broker, kind wire.Kind, q, answer wire.Message) error {
	if broker.Fenced {
		return errFenced
	}
	to, _ := o.Sys.Peer(broker.ID)
	return o.Sys.Forwards.Call(ctx, to, kind, q, answer)
}

// reason returns why a broker has sent no report, in words for operators.
func reason(err error) string {
	switch {
	case errors.Is(err, errFenced):
		return errFenced.Error()
	case errors.Is(err, wire.InvalidRequest): // the broker does not know this kind of request
		return "it runs an older version of Troupe"
	case errors.Is(err, wire.RequestTimedOut):
		return "it has not answered in time"
	case errors.Is(err, wire.LeaderNotAvailable):
		return "it cannot be reached"
	}
	return wire.Sentence(err)
}
