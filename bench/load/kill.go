package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// killReport shows whether acknowledged records were lost while a broker was killed under load.
type killReport struct {
	Kills        int               `json:"kills"`
	Acknowledged int64             `json:"acknowledged"`
	Consumed     int64             `json:"consumed"`    // records that were read back at the end
	StartAgain   measure.Quantiles `json:"start_again"` // time from the start of the binary to an answered request
	Unanswered   measure.Quantiles `json:"unanswered"`  // longest time in which a partition acknowledged no record, for each kill
	Restores     int               `json:"restores"`    // kills that lost tails, whose records the replay of the journal restored
	Problems     []string          `json:"problems"`    // the first few violations of each kind in each partition
}

type killFlags struct {
	kills, brokers int
	older          string // binary with which the brokers begin, or ""
	alternate      string // the same, for a version with the journal
}

func killScenario() scenario {
	f := killFlags{kills: 10, brokers: 1}
	return scenario{
		name: "kill", short: "Kill a broker under load, and check that no acknowledged record is lost",
		long: `An idempotent producer writes 20,000 records per second with acks=all, while the broker is killed with SIGKILL and restarted again and again.
At the end, the log must have each acknowledged record exactly once, in order, at the acknowledged offset. Every second kill waits
until the broker uses its journal, and keeps the tails of segments in memory. If no replay has restored such a tail, further kills follow.

With --upgrade-from, the brokers first change between a version without the journal and this one, each time after a kill. After finish-upgrade,
the older version must refuse the directory.

With --alternate-with, a version with the journal must first restore the tails that a kill of this version has lost.`,
		example: "kill --kills 100",
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&f.kills, "kills", f.kills, "number of kills")
			set.IntVar(&f.brokers, "brokers", f.brokers, "number of brokers, which are killed in turn")
			set.StringVar(&f.older, "upgrade-from", "", "binary of a version with data format 1, with which the brokers begin")
			set.StringVar(&f.alternate, "alternate-with", "", "binary of a version with data format 2, with which the brokers begin")
		},
		run: func(ctx context.Context, b *bench) (report, error) { return killUnderLoad(ctx, b, f) },
	}
}

func (r *killReport) write(w io.Writer) {
	fmt.Fprintf(w, "kill -9 under load\t%d times\n", r.Kills)
	fmt.Fprintf(w, "replays that restored lost tails\t%d\n", r.Restores)
	fmt.Fprintf(w, "acknowledged\t%d records\n", r.Acknowledged)
	fmt.Fprintf(w, "read back\t%d records\n", r.Consumed)
	fmt.Fprintf(w, "time from a restart to an answered request\tmedian %s, largest %s\n", short(r.StartAgain.P50), short(r.StartAgain.Max))
	fmt.Fprintf(w, "longest time without an acknowledgement after a kill\tmedian %s, largest %s\n", short(r.Unanswered.P50), short(r.Unanswered.Max))
	fmt.Fprintf(w, "lost, duplicated, out of order or at a wrong offset\t%d\n", len(r.Problems))
	for _, problem := range r.Problems {
		fmt.Fprintf(w, "\t%s\n", problem)
	}
}

func (r *killReport) failure() error {
	if len(r.Problems) > 0 {
		return fmt.Errorf("acknowledged records were damaged: %s", r.Problems[0])
	}
	return nil
}

const (
	killTopic    = "killed"
	killRate     = 20_000           // records per second
	killPatience = 30 * time.Second // time limit for the first acknowledgements after a restart
	maxTailKills = 20               // attempts to kill a broker while it has tails
)

var restoredTails = regexp.MustCompile(`journal replayed.* restored_bytes=[1-9]`)

func killUnderLoad(ctx context.Context, b *bench, f killFlags) (*killReport, error) {
	if f.brokers < 1 {
		return nil, fmt.Errorf("--brokers is %d, want at least 1", f.brokers)
	}
	if f.older != "" && f.alternate != "" {
		return nil, errors.New("--upgrade-from and --alternate-with exclude each other")
	}
	cluster, err := b.newCluster(ctx, f.brokers)
	if err != nil {
		return nil, err
	}
	partitions := int32(4)
	cluster.First = cmp.Or(f.older, f.alternate)
	if f.older == "" {
		cluster.Environment = []string{testbed.SmallJournal}
	} else {
		partitions = 32 // enough appends for a journal of the default size, since the older version refuses the setting
	}
	stage, err := chaos.Open(ctx, chaos.StageConfig{Cluster: cluster, Load: chaos.LoadConfig{
		Topic: killTopic, Partitions: partitions, Libraries: []chaos.Library{chaos.Kafka{RetryBackoff: 20 * time.Millisecond}}, Rate: killRate, Size: 100,
	}})
	if err != nil {
		return nil, err
	}
	defer stage.Close()
	switch {
	case f.older != "":
		err = upgradeWithKills(ctx, stage, f.older, cluster.Binary)
	case f.alternate != "":
		err = alternateWithKills(ctx, stage, f.alternate, cluster.Binary)
	}
	if err != nil {
		return nil, err
	}
	r, err := killInTurn(ctx, stage, f.kills)
	if err != nil {
		return nil, err
	}
	if r.Problems, err = finishStage(ctx, stage); err != nil {
		return nil, err
	}
	sent, acknowledged, failed := stage.Load.History.Counts()
	if failed > 0 {
		return nil, fmt.Errorf("the client reported %d of %d records as failed", failed, sent)
	}
	r.Acknowledged = acknowledged
	r.Consumed = stage.Report.Evidence.Read
	return r, nil
}

// killInTurn kills and restarts one broker after the other. Once it has seen tails, it goes on until a replay has restored some.
func killInTurn(ctx context.Context, stage *chaos.Stage, kills int) (*killReport, error) {
	r := &killReport{}
	var startAgain, unanswered []time.Duration
	for hasTails := false; r.Kills < kills || hasTails && r.Restores == 0; r.Kills++ {
		if r.Kills == kills+maxTailKills {
			return nil, fmt.Errorf("no replay has restored records after %d kills", r.Kills)
		}
		broker := stage.Cluster.Members[r.Kills%len(stage.Cluster.Members)]
		if r.Kills%2 == 1 {
			if err := awaitCount(ctx, broker, journalMetric); err != nil {
				return nil, err
			}
			err := awaitCount(ctx, broker, tailMetric)
			if err != nil && !errors.Is(err, testbed.ErrNoMetric) { // an older version has no tails
				return nil, err
			}
			hasTails = err == nil
		}
		if err := pauseBeforeKill(ctx); err != nil {
			return nil, err
		}
		killed := stage.Now()
		broker.Process().Kill()
		err := broker.Start(ctx)
		if err == nil {
			err = requestMetadata(ctx, broker.Kafka())
		}
		if err != nil {
			return nil, fmt.Errorf("restart after kill %d: %w", r.Kills+1, err)
		}
		startAgain = append(startAgain, time.Since(broker.Process().Begun()))
		if err := stage.Load.AwaitAcknowledged(ctx, nil, stage.Now(), killPatience); err != nil {
			return nil, fmt.Errorf("kill %d: %w\n%s", r.Kills+1, err, broker.Process().Log())
		}
		unanswered = append(unanswered, stage.Load.History.LongestSilence("", killTopic, stage.Observer.Led(-1), killed, stage.Now()))
		if restoredTails.MatchString(broker.Process().Log()) {
			r.Restores++
		}
	}
	r.StartAgain = measure.NewQuantiles(startAgain)
	r.Unanswered = measure.NewQuantiles(unanswered)
	return r, nil
}

func pauseBeforeKill(ctx context.Context) error {
	return testbed.Sleep(ctx, time.Duration(50+rand.IntN(450))*time.Millisecond)
}

// Metrics which show that a broker uses its journal, and tails.
const (
	journalMetric = "troupe_storage_journal_appends_total"
	tailMetric    = "troupe_storage_tail_appends_total"
)

// awaitCount waits until a counter of a broker is above 0.
func awaitCount(ctx context.Context, broker *testbed.Member, metric string) error {
	ctx, cancel := testbed.Within(ctx, killPatience)
	defer cancel()
	for {
		counts, err := testbed.ReadMetrics(ctx, broker.Admin(), metric)
		if err == nil && counts[0] > 0 {
			return nil
		}
		if err = cmp.Or(err, testbed.Sleep(ctx, 50*time.Millisecond)); err != nil {
			return fmt.Errorf("wait for %s of broker %d to rise: %w", metric, broker.ID(), err)
		}
	}
}
