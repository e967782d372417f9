package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkastreams"
	"github.com/troupe-mq/troupe/wire/client"
)

func kafkaStreams() suite {
	records, limit, chosen, java := 0, time.Duration(0), "", ""
	var pattern *regexp.Regexp
	return suite{
		name:  "kafka-streams",
		short: "Run Kafka Streams applications, and the smoke test of Kafka Streams",
		long: `Run Kafka Streams applications, and the smoke test of Kafka Streams.

Each test runs with the classic protocol or with group.protocol=streams, and with at_least_once or exactly_once_v2.

The application counts words in windows, joins them with a table, and answers interactive queries. While it runs, it grows from one instance to three,
one process is killed, and the application shrinks to one instance. At the end the word counts must be exact. With at_least_once, they may be too large.

The command needs Java and Maven.`,
		example: "kafka-streams\n  go run ./bench/suites kafka-streams --records 1000000 --limit 1h --run 'word count'",

		brokers: 3, killEvery: 15 * time.Second,
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&records, "records", 20_000, "`number` of lines that each application counts")
			set.StringVar(&chosen, "run", "", "run only the tests whose names match this regular `expression`")
			set.DurationVar(&limit, "limit", 5*time.Minute, "`time` limit: a test fails if it takes longer")
		},
		prepare: func(ctx context.Context, _ *bed) (err error) {
			if pattern, err = regexp.Compile(chosen); err != nil {
				return err
			}
			java, err = testbed.BuildJava(ctx)
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			type test struct {
				name string
				run  func(context.Context) error
			}
			tests := []test{
				{"smoke test: classic, exactly_once_v2", func(ctx context.Context) error { return b.smokeTest(ctx, java) }},
				{"word count: streams, exactly_once_v2", func(ctx context.Context) error {
					return b.countWords(ctx, java, "streams", kafkastreams.ExactlyOnce, records)
				}},
				{"word count: classic, exactly_once_v2", func(ctx context.Context) error {
					return b.countWords(ctx, java, "classic", kafkastreams.ExactlyOnce, records)
				}},
				{"word count: streams, at_least_once", func(ctx context.Context) error {
					return b.countWords(ctx, java, "streams", kafkastreams.AtLeastOnce, records)
				}},
			}
			tests = slices.DeleteFunc(tests, func(t test) bool { return !pattern.MatchString(t.name) })
			results := make([]result, len(tests))
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			var all sync.WaitGroup
			for i, test := range tests {
				all.Go(func() { results[i] = b.runTest(test.name, func() error { return test.run(ctx) }) })
			}
			all.Wait()
			return results, nil
		},
	}
}

// java returns a kafkastreams.Java for the programs in dir, which testbed.BuildJava has returned. Their errors go to the output of the
// tests.
func (b *bed) java(dir string) kafkastreams.Java {
	return kafkastreams.Java{Dir: dir, Work: b.work, Errors: b.output}
}

// smokeTest creates the topics that the smoke test of Kafka Streams requires, and runs this test.
func (b *bed) smokeTest(ctx context.Context, java string) error {
	for _, name := range []string{
		"data", "fk", "echo", "max", "min", "min-suppressed", "min-raw", "dif", "sum", "sws-raw", "sws-suppressed", "cnt", "avg", "tagg",
	} {
		if err := b.client.CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 2, ReplicationFactor: 3}); err != nil {
			return err
		}
	}
	const seconds = "20" // time during which the test writes its data
	args := append([]string{b.bootstrap(), "classic", kafkastreams.ExactlyOnce, seconds, "replication.factor=3"}, classicSession...)
	test := b.java(java).Command(ctx, "SmokeTest", args...)
	test.Stdout = b.output
	return test.Run()
}

// application is a Kafka Streams application whose instances run in processes of the program WordCount.java.
type application struct {
	kafkastreams.Application

	bed     *bed
	java    string
	started int // number of processes
}

func (b *bed) newApplication(ctx context.Context, java, protocol, guarantee string) (*application, error) {
	name := "words-" + protocol + "-" + guarantee
	a := &application{bed: b, java: java, Application: kafkastreams.Application{
		Bootstrap: b.bootstrap(), Name: name, Lines: name + ".lines", Categories: name + ".categories", Output: name + ".sums",
		Settings: []string{
			"group.protocol=" + protocol, "processing.guarantee=" + guarantee, "replication.factor=3",
			"commit.interval.ms=200", "statestore.cache.max.bytes=0", "topic.segment.bytes=1048576", "topic.min.cleanable.dirty.ratio=0.1",
		},
	}}
	if protocol == "classic" { // with group.protocol=streams, the brokers have these settings instead
		a.Settings = append(append(a.Settings, "num.standby.replicas=1"), classicSession...)
	}
	for _, topic := range []string{a.Lines, a.Categories, a.Output} {
		if err := b.client.CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: 4, ReplicationFactor: 3}); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// start starts a process that runs no instance of the application yet.
func (a *application) start(ctx context.Context) (*kafkastreams.WordCount, error) {
	a.started++
	return a.Start(ctx, a.bed.java(a.java), filepath.Join(a.bed.work, fmt.Sprint(a.Name, "-", a.started)))
}

// countWords writes lines while an application counts their words, and compares the word counts with the expected ones.
func (b *bed) countWords(ctx context.Context, java, protocol, guarantee string, records int) error {
	app, err := b.newApplication(ctx, java, protocol, guarantee)
	if err != nil {
		return err
	}
	sums := kafkastreams.NewSums()
	if err := app.Write(ctx, app.Categories, sums.Categories()); err != nil {
		return err
	}
	first, err := app.start(ctx)
	if err != nil {
		return err
	}
	defer first.Kill()
	second, err := app.start(ctx)
	if err != nil {
		return err
	}
	defer second.Kill()
	for _, step := range []struct {
		process  *kafkastreams.WordCount
		commands []string
		then     func() error
	}{
		{first, []string{"start"}, nil},
		{second, []string{"start", "start"}, nil},
		{first, nil, func() error {
			b.note("%s: killing a process of the application", app.Name)
			first.Kill()
			return nil
		}},
		{second, nil, func() error { return sums.Await(ctx, second, guarantee == kafkastreams.ExactlyOnce) }},
		{second, []string{"stop"}, nil},
	} {
		if _, err := step.process.Do(step.commands...); err != nil {
			return err
		}
		if step.then != nil {
			if err := step.then(); err != nil {
				return err
			}
		}
		if err := app.Write(ctx, app.Lines, sums.Lines(records/5)); err != nil {
			return err
		}
	}
	if err := sums.Await(ctx, second, guarantee == kafkastreams.ExactlyOnce); err != nil {
		return err
	}
	return b.restore(ctx, app, second, sums, guarantee == kafkastreams.ExactlyOnce)
}

// restore stops the last instance, and starts a new one with an empty state directory. The new instance must restore all word counts
// from the changelog topics.
func (b *bed) restore(ctx context.Context, app *application, last *kafkastreams.WordCount, sums *kafkastreams.Sums, exact bool) error {
	if _, err := last.Do("stop"); err != nil {
		return err
	}
	for {
		updates, left, err := b.countRecords(ctx, app.Name+"-by-word-changelog")
		if err != nil {
			return err
		}
		b.note("%s: the changelog has had %d records, and has %d now", app.Name, updates, left)
		if updates < compactedFrom || left < updates/2 {
			break
		}
		if err := testbed.Sleep(ctx, 2*time.Second); err != nil {
			return fmt.Errorf("compaction has left %d of %d records in the changelog, want less than half: %w", left, updates, err)
		}
	}
	fresh, err := app.start(ctx)
	if err != nil {
		return err
	}
	defer fresh.Kill()
	if _, err := fresh.Do("start"); err != nil {
		return err
	}
	return sums.Await(ctx, fresh, exact)
}

// If a changelog has had at least compactedFrom records, restore waits for the compaction of the changelog before it starts the new
// instance. With fewer records, a partition may have only its active segment, which the cleaner does not compact.
const compactedFrom = 250_000

// countRecords returns the sum of the end offsets of a topic, and the number of records that consumers can still read.
func (b *bed) countRecords(ctx context.Context, topic string) (written, left int64, err error) {
	topics, err := b.client.DescribeTopics(ctx, topic)
	if err != nil {
		return 0, 0, err
	}
	for n := range topics[0].Partitions {
		end, _, err := b.client.ListOffset(ctx, topic, int32(n), client.Latest)
		if err != nil {
			return 0, 0, err
		}
		written += int64(end)
	}
	read := exec.CommandContext(ctx, b.binary, "consume", topic, "--from-beginning", "--exit-at-end", "--format", ".", "--bootstrap", b.bootstrap())
	read.Stderr = b.output
	out, err := read.Output()
	return written, int64(len(out)), err // the command prints one byte for each record
}
