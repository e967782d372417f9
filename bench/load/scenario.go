package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// scenario is a command that measures or checks brokers.
type scenario struct {
	name, short, long, example string

	flags func(*pflag.FlagSet) // adds the flags of this scenario; nil if there are none
	run   func(ctx context.Context, b *bench) (report, error)
}

// report is the result of a scenario. With --json, it is printed as the field "result" of a JSON document.
type report interface {
	write(w io.Writer) // prints a table whose cells end in tabs
	failure() error    // returns an error if a figure is beyond its limit, or if a check has failed
}

// bench is the environment of a scenario.
type bench struct {
	binary   string    // path of the binary troupe; "" until it is built
	work     string    // temporary directory, removed at the end
	progress io.Writer // messages for the user during the run
}

func (s scenario) command() *cobra.Command {
	b := &bench{}
	asJSON := false
	cmd := &cobra.Command{Use: s.name, Short: s.short, Long: s.long, Example: "  go run ./bench/load " + s.example, Args: cobra.NoArgs}
	cmd.Flags().StringVar(&b.binary, "binary", "", "troupe binary to start (default: built from this module)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document instead of a table")
	if s.flags != nil {
		s.flags(cmd.Flags())
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var err error
		if b.work, err = os.MkdirTemp("", "load-"); err != nil {
			return err
		}
		defer os.RemoveAll(b.work) //nolint:errcheck // a temporary directory
		b.progress = cmd.ErrOrStderr()
		r, err := s.run(cmd.Context(), b)
		if err != nil {
			return err
		}
		if err := printReport(cmd.OutOrStdout(), r, asJSON); err != nil {
			return err
		}
		return r.failure()
	}
	return cmd
}

// troupe returns the path of the binary, which it builds if none was given.
func (b *bench) troupe(ctx context.Context) (string, error) {
	var err error
	b.binary, err = testbed.FindTroupe(ctx, b.binary, b.work)
	return b.binary, err
}

// newCluster returns the configuration of a cluster of new brokers.
func (b *bench) newCluster(ctx context.Context, brokers int) (cfg testbed.ClusterConfig, err error) {
	cfg.Brokers = brokers
	if cfg.Binary, err = b.troupe(ctx); err == nil {
		cfg.Dir, err = os.MkdirTemp(b.work, "cluster-")
	}
	return cfg, err
}

// withCluster starts a new cluster, and waits until the metadata log has all its voters. Then it calls measure, and removes the cluster.
func (b *bench) withCluster(ctx context.Context, brokers int, measure func(c *testbed.Cluster) error, flags ...string) error {
	cfg, err := b.newCluster(ctx, brokers)
	if err != nil {
		return err
	}
	defer os.RemoveAll(cfg.Dir) //nolint:errcheck // a temporary directory
	cfg.Flags = flags
	c, err := testbed.StartCluster(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	voting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := c.AwaitVoters(voting); err != nil {
		return err
	}
	return measure(c)
}

// openStage starts new brokers and a load. At the end, the caller checks the records of the load with finishStage.
func (b *bench) openStage(ctx context.Context, brokers int, load chaos.LoadConfig) (*chaos.Stage, error) {
	cfg, err := b.newCluster(ctx, brokers)
	if err != nil {
		return nil, err
	}
	return chaos.Open(ctx, chaos.StageConfig{Cluster: cfg, Load: load})
}

// finishStage stops the load, reads back all records, and compares the replicas. It returns the first few violations of each kind in each
// partition.
func finishStage(ctx context.Context, stage *chaos.Stage) (problems []string, err error) {
	if err := stage.Finish(ctx, func(string, ...any) {}); err != nil {
		return nil, err
	}
	problems = []string{}
	for _, finding := range stage.Found.Witnesses {
		problems = append(problems, finding.String())
	}
	return problems, nil
}

// printReport prints a report with the machine that it was measured on.
func printReport(out io.Writer, r report, asJSON bool) error {
	if asJSON {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(struct {
			Machine machine `json:"machine"`
			Result  any     `json:"result"`
		}{thisMachine(), r})
	}
	aligned := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	r.write(aligned)
	if err := aligned.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "\n%s\n", thisMachine())
	return err
}
