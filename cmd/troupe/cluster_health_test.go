package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

func TestHealthPrintsEachWarningOnce(t *testing.T) {
	var (
		out strings.Builder
		cmd cobra.Command
	)
	cmd.SetOut(&out)
	health := client.Health{Reasons: []string{"a disk is full", "a port is open"}, Warnings: []string{"a port is open"}}
	want := "not healthy\n  a disk is full\n  warning: a port is open\n"
	if err := printHealth(&cmd, &health); err != nil || out.String() != want {
		t.Errorf("printHealth wrote %q, %v; want %q", out.String(), err, want)
	}
}

func TestHealthSaysThatClusterSurvivesLossOfRack(t *testing.T) {
	var (
		out strings.Builder
		cmd cobra.Command
	)
	cmd.SetOut(&out)
	err := printHealth(&cmd, &client.Health{Healthy: true, MayLose: 1, MayLoseRack: true})
	if want := "\n  the cluster survives the loss of any one rack\n"; err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("printHealth wrote %q, %v; want it to end with %q", out.String(), err, want)
	}
}

func TestNewClusterIsAdvisedToWaitOnlyIfItCanSurviveFailure(t *testing.T) {
	t.Setenv(bootstrapVariable, "")
	for hosts, want := range map[string]string{"127.0.0.1,127.0.0.2": "health --command-config", "127.0.0.1,127.0.0.2,127.0.0.3": "health --wait"} {
		expectOutput(t, exitDone, want, "cluster", "secure", "--new-cluster", hosts, "--dir", t.TempDir()+"/new")
	}
}
