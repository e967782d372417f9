package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// This file has the suites for share groups (KIP-932).

func franzGoShares() suite {
	return suite{
		name:  "franz-go-shares",
		short: "Run the tests of franz-go for share groups",
		long: `Run the tests of franz-go for share groups.

Consumers of two groups copy records from topic to topic, while members join, leave, and release records. The tests fail if a record is
lost, or delivered again after it was accepted.`,
		example: "franz-go-shares",

		// Some consumers release every record that they get. With the default limit of five deliveries, the group would now and then
		// archive a record before another consumer has accepted it, and the test would call it lost.
		brokers: 3, killEvery: 4 * time.Second, settings: []string{"group.share.delivery.count.limit=10"},
	}.withFranzGo("^TestShareGroup", 20_000)
}

func librdkafkaShares() suite {
	sources, tests := "", ""
	return suite{
		name:  "librdkafka-shares",
		short: "Run the tests 0170 to 0185 of librdkafka",
		long: `Run the tests 0170 to 0185 of librdkafka, which are about share consumers.

The tests must be in the folder tests/ of the sources. They also need libzstd (Debian's package libzstd-dev).

` + aboutSources,
		example: "librdkafka-shares --sources librdkafka",

		// librdkafka's own script starts Apache Kafka with the first two settings. The first permits short locks of records,
		// because some tests wait until a lock expires. The second is for topics that tests create by writing to them. The
		// third is for the timeouts of the tests: they assume that Kafka acknowledges records before the fsync.
		brokers: 3, settings: []string{"group.share.min.record.lock.duration.ms=1000", "num.partitions=4", "log.durability=replicated"},
		flags: func(set *pflag.FlagSet) {
			addSources(set, &sources)
			set.StringVar(&tests, "tests", "0170,0171,0172,0173,0174,0175,0176,0177,0178,0179,0180,0181,0182,0183,0184,0185",
				"`numbers` of the tests, separated by commas")
		},
		prepare: func(ctx context.Context, b *bed) (err error) {
			sources, err = b.buildLibrdkafka(ctx, sources)
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			return b.runLibrdkafka(ctx, sources, "4.4.0", strings.Split(tests, ",")...)
		},
	}
}

func shareConsumers() suite {
	java, records := "", 0
	return suite{
		name:  "share-consumers",
		short: "Share records between consumers with Kafka's verifiable share consumer",
		long: `Share records between consumers with Kafka's verifiable share consumer, while brokers and consumers are killed.

The suite fails if a record is lost, or delivered again after its acknowledgement was confirmed. It needs Java 17 and Maven, which downloads Apache Kafka.`,
		example: "share-consumers",

		brokers: 3, killEvery: 2 * time.Second,
		// The killed consumer keeps its partitions until its session expires. groupSettings explains why the timeout must be short.
		settings: []string{"group.share.heartbeat.interval.ms=500", "group.share.session.timeout.ms=6000"},
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&records, "records", 200_000, "`number` of records")
		},
		prepare: func(ctx context.Context, _ *bed) (err error) {
			java, err = testbed.BuildJava(ctx)
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			return b.runOnlyTest(ctx, "share consumers process each record", func() error { return b.shareRecords(ctx, java, records) })
		},
	}
}

// sharedTopic is the topic of the suite share-consumers, and the name of its group.
const sharedTopic = "shared"

// deliveries collects what the consumers print.
type deliveries struct {
	mu       sync.Mutex
	got      map[string]bool // records that a consumer has got, as "partition/offset"
	accepted map[string]bool // records whose acknowledgement was confirmed
	wrong    error
	news     chan struct{} // gets a value from add to wake await; of capacity 1
}

// event is a line that the verifiable share consumer prints.
type event struct {
	Name       string
	Success    bool
	Partitions []struct {
		Partition int
		Offsets   []int64
	}
}

func (d *deliveries) add(e *event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range e.Partitions {
		for _, offset := range p.Offsets {
			record := fmt.Sprint(p.Partition, "/", offset)
			switch {
			case e.Name == "records_consumed":
				d.got[record] = true
			case e.Name == "offsets_acknowledged" && e.Success:
				// Each consumer accepts all records that it gets. So a delivery after a confirmed acknowledgement leads to a second
				// one. The order of the printed lines proves nothing: a consumer may print records of a former leader late.
				if d.accepted[record] && d.wrong == nil {
					d.wrong = fmt.Errorf("record %s was accepted twice, so it was delivered again after a consumer had accepted it", record)
				}
				d.accepted[record] = true
			}
		}
	}
	select {
	case d.news <- struct{}{}:
	default:
	}
}

// await waits until the consumers have got a number of different records.
func (d *deliveries) await(ctx context.Context, records int) error {
	for {
		d.mu.Lock()
		got, wrong := len(d.got), d.wrong
		d.mu.Unlock()
		if wrong != nil || got >= records {
			return wrong
		}
		select {
		case <-d.news:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), fmt.Errorf("the consumers got %d records, want %d", got, records))
		}
	}
}

// shareRecords writes a third of the records, and kills a consumer that has got some of them. Then it writes the other records while
// three more consumers process them.
func (b *bed) shareRecords(ctx context.Context, java string, records int) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	topic := numbers{b.bootstrap(), sharedTopic}
	c, err := topic.client()
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(ctx, 4, -1, nil, sharedTopic); err != nil {
		return err
	}
	d := &deliveries{got: make(map[string]bool), accepted: make(map[string]bool), news: make(chan struct{}, 1)}
	third := (records + 2) / 3
	if err := topic.write(ctx, 0, third); err != nil {
		return err
	}
	if err := b.killBusySharer(ctx, java, d, min(1, third)); err != nil {
		return err
	}
	for range 3 {
		kill, err := b.startSharer(ctx, java, d, func() {})
		if err != nil {
			return err
		}
		defer kill()
	}
	if err := topic.write(ctx, third, records); err != nil {
		return err
	}
	if err := d.await(ctx, records); err != nil {
		return err
	}
	for { // the last acknowledgements may still be on their way
		described, err := admin.DescribeShareGroupOffsets(ctx, sharedTopic)
		lag := int64(-1)
		if err == nil && described.Error() == nil {
			lag = 0
			described[sharedTopic].Offsets.Each(func(o kadm.ShareOffset) {
				if lag += o.Lag; o.Lag < 0 {
					lag = math.MinInt32 // unknown
				}
			})
		}
		if lag == 0 {
			return d.await(ctx, records)
		}
		if err := testbed.Sleep(ctx, time.Second); err != nil {
			return fmt.Errorf("the group has not processed all records: lag %d, %w", lag, err)
		}
	}
}

// killBusySharer starts a consumer, and kills it as soon as it has got a number of records. The topic must have these records already, and
// the group must have no other member, which could take them all.
func (b *bed) killBusySharer(ctx context.Context, java string, d *deliveries, records int) error {
	running, ended := context.WithCancel(ctx)
	defer ended()
	kill, err := b.startSharer(ctx, java, d, ended)
	if err != nil {
		return err
	}
	defer kill()
	if err := d.await(running, records); err != nil {
		return fmt.Errorf("wait until the first consumer has got records: %w", err)
	}
	b.note("killing a consumer that has got records")
	return nil
}

// startSharer starts a consumer, and returns a function that kills it. It calls ended after the last output of the consumer.
func (b *bed) startSharer(ctx context.Context, java string, d *deliveries, ended func()) (kill func(), err error) {
	cmd := exec.CommandContext(ctx, "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx256m", "-cp", filepath.Join(java, "lib", "*"),
		"org.apache.kafka.tools.VerifiableShareConsumer", "--bootstrap-server", b.bootstrap(), "--topic", sharedTopic, "--group-id", sharedTopic,
		"--acknowledgement-mode", "sync", "--offset-reset-strategy", "earliest")
	cmd.Stderr = b.output
	testbed.EndWithChildren(cmd)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		defer ended()
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			var e event
			if json.Unmarshal(lines.Bytes(), &e) == nil {
				d.add(&e)
			}
		}
	})
	return sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended
		reading.Wait()
		_ = cmd.Wait()
	}), nil
}
