package chaos

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/inprocess"
	"github.com/troupe-mq/troupe/wire/slow"
)

// patience is the longest wait of a test for an expected state. It is long, because the machine may be busy.
const patience = 60 * time.Second

// loaded is a cluster of three brokers in this process. A Kafka client and Troupe's own client write to the cluster
// at a fixed rate.
type loaded struct {
	t     *testing.T
	bed   *inprocess.Bed
	cfg   LoadConfig
	load  *Load
	begun time.Time
	rng   *rand.Rand
}

func startLoaded(t *testing.T, seed uint64) *loaded {
	t.Helper()
	t.Logf("seed %d", seed)
	l := &loaded{t: t, bed: inprocess.Start(t, 3), begun: time.Now(), rng: rand.New(rand.NewPCG(seed, 0))}
	l.cfg = LoadConfig{
		Addresses: l.bed.Addrs(), Topic: topic, Partitions: 3, Libraries: []Library{Kafka{}, Native{}}, Rate: 150, Size: 100, Tail: true,
	}
	if err := CreateTopic(t.Context(), l.cfg.Addresses, topic, l.cfg.Partitions, 3, ""); err != nil {
		t.Fatal(err)
	}
	var err error
	if l.cfg.Recorder, err = history.Create(historyOf(t), history.NewHeader(seed, 0)); err != nil {
		t.Fatal(err)
	}
	if l.load, err = StartLoad(t.Context(), l.cfg, l.begun); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.load.close)
	return l
}

func historyOf(t *testing.T) string { return filepath.Join(work, t.Name()+".jsonl") }

func (l *loaded) startAll() {
	l.t.Helper()
	for _, b := range l.bed.Brokers() {
		b.Start()
	}
}

// goesOn waits until every writer has got an acknowledgement after the given time. This time is measured from the start of the load.
func (l *loaded) goesOn(since time.Duration) {
	l.t.Helper()
	for _, w := range l.load.History.Writers {
		l.bed.Eventually(w.Client+" writes to "+w.Place.String(), func() bool { return w.LastAcknowledged() > since })
	}
}

// check stops the load, reads all records, and reports each violation as a test error.
func (l *loaded) check() {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	if err := l.load.Stop(ctx); err != nil {
		l.t.Fatalf("the last records that were sent got no answer: %v", err)
	}
	l.readBack(ctx)
}

// readBack reads all records, and reports each violation as a test error.
func (l *loaded) readBack(ctx context.Context) {
	l.t.Helper()
	if err := readAll(ctx, &l.cfg, l.begun); err != nil {
		l.t.Fatalf("read all records: %v", err)
	}
	l.cfg.Recorder.Finish(l.load.now())
	if err := l.cfg.Recorder.Close(); err != nil {
		l.t.Fatal(err)
	}
	report, err := history.CheckFile(historyOf(l.t))
	if err != nil {
		l.t.Fatal(err)
	}
	for _, witness := range report.Found.Witnesses {
		l.t.Error(witness.Explained())
	}
	if report.Evidence.Acknowledged == 0 || report.Evidence.Final != int(l.cfg.Partitions) {
		l.t.Errorf("evidence = %+v, want acknowledged records and %d partitions that were read to their end", report.Evidence, l.cfg.Partitions)
	}
}

func TestAcknowledgedRecordsSurvivePowerCutOfAllBrokers(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	l := startLoaded(t, rand.Uint64())
	l.goesOn(0)
	for range 3 {
		l.bed.CutPower(l.rng, l.bed.Brokers()...)
		l.startAll()
		l.goesOn(l.load.now())
	}
	l.check()
}

func TestClusterFormsAgainWhenAllBrokersRestartAtOtherAddresses(t *testing.T) {
	t.Parallel()
	l := startLoaded(t, 1)
	l.goesOn(0)
	l.bed.CutPower(l.rng, l.bed.Brokers()...)
	for _, b := range l.bed.Brokers() {
		b.Move()
	}
	l.startAll()
	l.cfg.Addresses = l.bed.Addrs()
	// The running clients know only the old addresses. So endOffsets waits for the cluster with a new client.
	if _, err := endOffsets(t.Context(), &l.cfg); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_ = l.load.Stop(ended) // returns an error, because the last records cannot reach the new addresses
	reading, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	l.readBack(reading)
}

func TestPowerCutOfOneBrokerLosesNoAcknowledgedRecord(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	l := startLoaded(t, rand.Uint64())
	l.goesOn(0)
	for _, broker := range l.bed.Brokers() {
		l.bed.CutPower(l.rng, broker)
		l.goesOn(l.load.now())
		broker.Start()
		l.bed.AwaitMetadata(broker, "all brokers are registered and not fenced", func(m *kmsg.MetadataResponse) bool {
			return len(m.Brokers) == 3
		})
	}
	l.check()
}
