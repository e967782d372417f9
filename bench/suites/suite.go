package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/secured"
	"github.com/troupe-mq/troupe/wire/client"
)

// suite is a command that runs the tests of a Kafka client, such as sarama, against brokers of Troupe.
type suite struct {
	name, short, long, example string

	brokers   int
	settings  []string      // further settings of the brokers, of the form KEY=VALUE
	ports     []int         // ports at which clients connect to the brokers; nil for free ports
	killEvery time.Duration // default of --kill-every

	awaitKill    func(context.Context, *client.Client) error // waits for the right moment to kill a broker; nil for any moment
	sparesGroups bool                                        // the broker that coordinates consumer groups is never killed

	flags   func(*pflag.FlagSet)                                // adds the flags of this suite; nil if there are none
	prepare func(ctx context.Context, b *bed) error             // gets and compiles the tests before the brokers start
	run     func(ctx context.Context, b *bed) ([]result, error) // runs the tests

	// runSecured runs the tests with one broker that requires encryption and authentication, and that is not killed. A suite sets either
	// this field or the field "run".
	runSecured func(ctx context.Context, b *bed, broker *secured.Broker) ([]result, error)
}

// result is the result of one test.
type result struct {
	test    string
	outcome string // pass, fail or skip
	took    time.Duration
}

// Outcomes of a test, as in the output of go test.
const (
	pass = "pass"
	fail = "fail"
	skip = "skip"
)

// runTest runs a test, and returns its result. If the test fails, runTest writes the error to the output of the tests.
func (b *bed) runTest(name string, run func() error) result {
	begun, outcome := time.Now(), pass
	if err := run(); err != nil {
		b.note("%s: %v", name, err)
		outcome = fail
	}
	return result{name, outcome, time.Since(begun)}
}

// runOnlyTest runs the only test of a suite. If ctx ends during the test, runOnlyTest returns the error of ctx instead of a result.
func (b *bed) runOnlyTest(ctx context.Context, name string, run func() error) ([]result, error) {
	r := b.runTest(name, run)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return []result{r}, nil
}

func (s suite) command() *cobra.Command {
	b := &bed{brokers: s.brokers, settings: s.settings, ports: s.ports, awaitKill: s.awaitKill, sparesGroups: s.sparesGroups}
	cmd := &cobra.Command{Use: s.name, Short: s.short, Long: s.long, Example: "  go run ./bench/suites " + s.example, Args: cobra.NoArgs}
	set := cmd.Flags()
	set.StringVar(&b.binary, "binary", "", "troupe `binary` to start (default: built from this module)")
	if s.run != nil {
		set.DurationVar(&b.killEvery, "kill-every", s.killEvery, "`time` between kills of a random broker, which restarts; 0 for no kills")
		set.DurationVar(&b.breakEvery, "break-every", 0, "reset all connections to a random broker each time this `time` has passed; 0 for never")
	}
	if s.flags != nil {
		s.flags(set)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		b.progress = cmd.ErrOrStderr()
		results, err := s.execute(cmd.Context(), b)
		if writeErr := write(cmd.OutOrStdout(), results); writeErr != nil {
			return writeErr
		}
		if err == nil {
			err = failure(results)
		}
		if err == nil || cmd.Context().Err() != nil {
			return errors.Join(err, os.RemoveAll(b.work))
		}
		if showErr := b.showLogs(cmd.ErrOrStderr()); showErr != nil {
			return errors.Join(err, showErr)
		}
		return fmt.Errorf("%w: the output of the tests, and the logs and data of the brokers, are in %s", err, b.work)
	}
	return cmd
}

func (s suite) execute(ctx context.Context, b *bed) (results []result, err error) {
	if b.work, err = os.MkdirTemp("", "suites-"); err != nil {
		return nil, err
	}
	if b.output, err = os.Create(filepath.Join(b.work, "output.log")); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.output.Close()) }()
	if err := s.prepare(ctx, b); err != nil {
		return nil, err
	}
	if b.binary, err = testbed.FindTroupe(ctx, b.binary, b.work); err != nil {
		return nil, err
	}
	if s.runSecured != nil {
		return b.withSecured(ctx, s.runSecured)
	}
	if err := b.start(ctx); err != nil {
		return nil, err
	}
	defer b.close()
	fmt.Fprintf(b.progress, "running the tests; their output is in %s\n", b.output.Name())
	return b.withFaults(ctx, func(ctx context.Context) ([]result, error) { return s.run(ctx, b) })
}

// failure returns an error unless all tests have passed. A skipped test is a failure too, because it has checked nothing.
func failure(results []result) error {
	passed := 0
	for _, r := range results {
		if r.outcome == pass {
			passed++
		}
	}
	switch {
	case len(results) == 0:
		return errors.New("no test has run")
	case passed < len(results):
		return fmt.Errorf("%d of %d tests did not pass", len(results)-passed, len(results))
	}
	return nil
}

// write prints a table with the result of each test.
func write(out io.Writer, results []result) error {
	aligned := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, r := range results {
		fmt.Fprintf(aligned, "%s\t%.1f s\t%s\n", r.outcome, r.took.Seconds(), r.test)
	}
	return aligned.Flush()
}

// showLogs prints the end of the tests' output and of each broker's log.
func (b *bed) showLogs(out io.Writer) error {
	logs, err := filepath.Glob(filepath.Join(b.work, "*.log"))
	if err != nil {
		return err
	}
	for _, name := range logs {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		const most = 16 << 10
		if len(text) > most {
			_, text, _ = bytes.Cut(text[len(text)-most:], []byte("\n"))
		}
		fmt.Fprintf(out, "\nend of %s:\n%s", name, text)
	}
	return nil
}
