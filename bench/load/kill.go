package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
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
	Problems     []string          `json:"problems"`    // the first few violations of each kind in each partition
}

type killFlags struct {
	kills, brokers int
	older          string // binary with which the brokers begin, or ""
}

func killScenario() scenario {
	f := killFlags{kills: 10, brokers: 1}
	return scenario{
		name: "kill", short: "Kill a broker under load, and check that no acknowledged record is lost",
		long: `An idempotent producer writes 20,000 records per second with acks=all, while the broker is killed with SIGKILL and restarted again and again.
At the end, the log must have each acknowledged record exactly once, in order, at the acknowledged offset. Every second kill waits
until the broker uses its journal.

With --upgrade-from, the brokers first change between a version without the journal and this one, each time after a kill. After finish-upgrade,
the older version must refuse the directory.`,
		example: "kill --kills 100",
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&f.kills, "kills", f.kills, "number of kills")
			set.IntVar(&f.brokers, "brokers", f.brokers, "number of brokers, which are killed in turn")
			set.StringVar(&f.older, "upgrade-from", "", "binary of a version with data format 1, with which the brokers begin")
		},
		run: func(ctx context.Context, b *bench) (report, error) { return killUnderLoad(ctx, b, f) },
	}
}

func (r *killReport) write(w io.Writer) {
	fmt.Fprintf(w, "kill -9 under load\t%d times\n", r.Kills)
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
)

func killUnderLoad(ctx context.Context, b *bench, f killFlags) (*killReport, error) {
	if f.brokers < 1 {
		return nil, fmt.Errorf("--brokers is %d, want at least 1", f.brokers)
	}
	cluster, err := b.newCluster(ctx, f.brokers)
	if err != nil {
		return nil, err
	}
	partitions := int32(4)
	if cluster.First = f.older; f.older == "" {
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
	if f.older != "" {
		if err := upgradeWithKills(ctx, stage, f.older, cluster.Binary); err != nil {
			return nil, err
		}
	}
	var startAgain, unanswered []time.Duration
	for i := range f.kills {
		broker := stage.Cluster.Members[i%f.brokers]
		if i%2 == 1 {
			if err := awaitJournal(ctx, broker); err != nil {
				return nil, err
			}
		}
		if err := testbed.Sleep(ctx, time.Duration(50+rand.IntN(450))*time.Millisecond); err != nil {
			return nil, err
		}
		killed := stage.Now()
		broker.Process().Kill()
		err := broker.Start(ctx)
		if err == nil {
			err = requestMetadata(ctx, broker.Kafka())
		}
		if err != nil {
			return nil, fmt.Errorf("restart after kill %d: %w", i+1, err)
		}
		startAgain = append(startAgain, time.Since(broker.Process().Begun()))
		if err := stage.Load.AwaitAcknowledged(ctx, nil, stage.Now(), killPatience); err != nil {
			return nil, fmt.Errorf("kill %d: %w\n%s", i+1, err, broker.Process().Log())
		}
		unanswered = append(unanswered, stage.Load.History.LongestSilence("", killTopic, stage.Observer.Led(-1), killed, stage.Now()))
	}
	problems, err := finishStage(ctx, stage)
	if err != nil {
		return nil, err
	}
	r := &killReport{
		Kills: f.kills, Consumed: stage.Report.Evidence.Read, StartAgain: measure.NewQuantiles(startAgain), Unanswered: measure.NewQuantiles(unanswered),
		Problems: problems,
	}
	sent, acknowledged, failed := stage.Load.History.Counts()
	if failed > 0 {
		return nil, fmt.Errorf("the client reported %d of %d records as failed", failed, sent)
	}
	r.Acknowledged = acknowledged
	return r, nil
}

// awaitJournal waits until the journal of a broker has made an append durable.
func awaitJournal(ctx context.Context, broker *testbed.Member) error {
	ctx, cancel := testbed.Within(ctx, killPatience)
	defer cancel()
	for {
		appends, err := testbed.ReadMetrics(ctx, broker.Admin(), "troupe_storage_journal_appends_total")
		if err == nil && appends[0] > 0 {
			return nil
		}
		if err = cmp.Or(err, testbed.Sleep(ctx, 50*time.Millisecond)); err != nil {
			return fmt.Errorf("broker %d does not use its journal: %w", broker.ID(), err)
		}
	}
}
