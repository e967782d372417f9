package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// clusterJSON is the output of cluster describe --json.
type clusterJSON struct {
	ClusterID    string       `json:"cluster_id"`
	ControllerID int32        `json:"controller_id"` // -1 if there is none
	Voters       []int32      `json:"voters"`        // ids of the brokers that vote on the metadata
	Brokers      []brokerJSON `json:"brokers"`
}

type brokerJSON struct {
	ID             int32  `json:"id"`
	Host           string `json:"host"`
	Port           int32  `json:"port"`
	ClusterAddress string `json:"cluster_address"`
	Rack           string `json:"rack"`
	Epoch          uint64 `json:"epoch"`
	State          string `json:"state"` // online, fenced, unreachable, shutting down or draining
}

// healthJSON is the output of cluster health --json.
type healthJSON struct {
	Healthy           bool     `json:"healthy"`
	OfflinePartitions int      `json:"offline_partitions"`
	UnderReplicated   int      `json:"under_replicated"`
	MayLose           int      `json:"may_lose"`      // number of broker failures that the cluster survives, whichever brokers fail
	Reasons           []string `json:"reasons"`       // sentences for people, most important first
	Warnings          []string `json:"warnings"`      // findings that change neither healthy nor may_lose
	MayLoseRack       bool     `json:"may_lose_rack"` // the brokers are in several racks, and the cluster survives the loss of any one
}

func newCluster(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Describe, check, change and recover a cluster",
		Long: `Cluster has the commands that show the brokers, the health and the balance of a cluster, remove a broker, and
recover a cluster from a single broker.`,
		Example: `  troupe cluster describe
  troupe cluster health --wait
  troupe cluster balance
  troupe cluster remove-broker 3`,
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(
		newClusterDescribe(&bootstrap), newClusterHealth(std, &bootstrap), newClusterEvents(std, &bootstrap), newClusterRemoveBroker(std, &bootstrap),
		newClusterUpgrade(&bootstrap), newClusterFinishUpgrade(std, &bootstrap), newClusterConfig(std, &bootstrap), newClusterSecure(std, &bootstrap),
		newClusterBalance(std, &bootstrap), newClusterRecover(std), newClusterYield(std), newClusterReplaceDirectory(std),
		newClusterGossipKeys(&bootstrap), newClusterRotateGossipKey(&bootstrap), newClusterResumeDeletions(std, &bootstrap),
	)
	return cmd
}

func newClusterDescribe(bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show the brokers, and how a new broker can join them",
		Long: `Describe shows every broker of the cluster: its state, its address for clients, and the --join flag with which you
can start a new broker of this cluster. Voters are the brokers that vote on the metadata; one of them is the
controller.`,
		Example: "  troupe cluster describe\n  troupe cluster describe --json | jq '.brokers[] | select(.state != \"online\")'",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			cluster, err := c.DescribeCluster(ctx)
			if err != nil {
				return explain(err, "")
			}
			shown := newClusterJSON(&cluster)
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), shown)
			}
			return printCluster(cmd, &shown)
		})
	}
	return cmd
}

func newClusterJSON(cluster *client.Cluster) clusterJSON {
	shown := clusterJSON{ClusterID: cluster.ID, ControllerID: cluster.Controller, Voters: []int32{}, Brokers: []brokerJSON{}}
	for _, v := range cluster.Voters {
		if v.Broker != wire.NoBroker {
			shown.Voters = append(shown.Voters, int32(v.Broker))
		}
	}
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		shown.Brokers = append(shown.Brokers, brokerJSON{
			ID: int32(b.ID), Host: b.Host, Port: b.Port, ClusterAddress: b.ClusterAddress, Rack: b.Rack, Epoch: b.Epoch, State: string(b.Standing),
		})
	}
	slices.Sort(shown.Voters)
	return shown
}

// printCluster writes the cluster as text and a table.
func printCluster(cmd *cobra.Command, cluster *clusterJSON) error {
	controller := "none is known"
	if cluster.ControllerID != int32(wire.NoBroker) {
		controller = "broker " + strconv.Itoa(int(cluster.ControllerID))
	}
	facts := [][]string{{"cluster", cluster.ClusterID}, {"controller", controller}, {"voters", listIDs(cluster.Voters)}}
	var rows [][]string
	for _, b := range cluster.Brokers {
		rack, join := cmp.Or(b.Rack, "none"), "unknown"
		if b.ClusterAddress != "" {
			join = "--join " + b.ClusterAddress
		}
		rows = append(rows, []string{
			strconv.Itoa(int(b.ID)), b.State, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), rack, strconv.FormatUint(b.Epoch, 10), join,
		})
	}
	return writeFacts(cmd.OutOrStdout(), facts, []string{"BROKER", "STATE", "ADDRESS FOR CLIENTS", "RACK", "EPOCH", "FLAG FOR NEW BROKERS"}, rows)
}

// timeoutFlag adds --timeout to a command that may take long.
func timeoutFlag(set *pflag.FlagSet, timeout *time.Duration, preset time.Duration) {
	durationFlag(set, timeout, "timeout", preset, "maximum `time` to wait, as in 90s or 10m")
}

// healthInterval is the time between two requests of cluster health --wait.
const healthInterval = 250 * time.Millisecond

func newClusterHealth(std streams, bootstrap *string) *cobra.Command {
	var (
		asJSON, wait bool
		timeout      time.Duration
	)
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Show whether the cluster is healthy, and how many broker failures it survives",
		Long: `Health shows whether every partition has a leader and all its replicas in sync, and how many broker failures the
cluster survives without an interruption, whichever brokers fail. The exit code is 0 if the cluster is healthy
and 1 if not. With --wait, health waits until the cluster is healthy and survives the failure of any one broker,
and then exits with 0. Health also lists warnings, for example of ports that any program in the network can use
without authentication. If the brokers are in several racks, health says whether the cluster survives the loss of
a rack. Warnings change neither the exit code nor what --wait waits for.`,
		Example: "  troupe cluster health\n  troupe cluster health --wait --timeout 2m\n  troupe cluster health --json",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the cluster survives the failure of any one broker")
	timeoutFlag(cmd.Flags(), &timeout, time.Minute)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := connect(cmd.Context(), *bootstrap)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // the command has ended, so an error does not matter
		var enough func(*client.Health) bool
		if wait {
			enough = announcedSurvival(std, timeout)
		}
		health, ready, err := askHealth(cmd.Context(), std, c, enough, timeout)
		if err != nil {
			return explain(err, "")
		}
		if asJSON {
			err = writeJSON(cmd.OutOrStdout(), healthJSON{
				health.Healthy, health.Offline, health.UnderReplicated, health.MayLose,
				append([]string{}, health.Reasons...), append([]string{}, health.Warnings...), health.MayLoseRack,
			})
		} else {
			err = printHealth(cmd, &health)
		}
		switch {
		case err != nil:
			return err
		case wait && !ready && !asJSON:
			return fmt.Errorf("after %s the cluster is not healthy yet, or the failure of one broker can still interrupt it; "+
				"the lines above say why", timeout)
		case wait && !ready, !health.Healthy:
			return errQuiet
		}
		return nil
	}
	return cmd
}

func survivesFailure(h *client.Health) bool { return h.Healthy && h.MayLose > 0 }

// announcedSurvival returns a condition like survivesFailure that says on stderr what the command waits for. It does so once
// for an unhealthy cluster, and once with advice for a healthy one, where waiting alone rarely helps.
func announcedSurvival(std streams, timeout time.Duration) func(*client.Health) bool {
	announced := make(map[bool]bool) // by Health.Healthy
	return func(h *client.Health) bool {
		if !survivesFailure(h) && !announced[h.Healthy] {
			announced[h.Healthy] = true
			reportLine(std.err, fmt.Sprintf("waiting up to %s for a healthy, fault-tolerant cluster; now, %s", timeout, printable(firstReason(h))))
			if h.Healthy && h.Advice != "" {
				reportLine(std.err, "if this lasts: "+printable(h.Advice))
			}
		}
		return survivesFailure(h)
	}
}

// askHealth returns the health of the cluster. If the function enough is nil, askHealth asks once, and the second result
// says whether the cluster is healthy. Otherwise askHealth repeats the request until enough returns true or the timeout has
// passed. The second result is then the last result of enough.
func askHealth(ctx context.Context, std streams, c *client.Client, enough func(*client.Health) bool, timeout time.Duration) (client.Health, bool, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	health, err := c.ClusterHealth(limited)
	if enough == nil {
		return health, health.Healthy, err
	}
	reason := newSharedText("asking the cluster for its health")
	line := startProgress(std.err, func() string { return "waiting: " + reason.get() })
	defer line.end()
	ticker := time.NewTicker(healthInterval)
	defer ticker.Stop()
	for {
		if err != nil || enough(&health) {
			return health, err == nil, err
		}
		if len(health.Reasons) > 0 {
			reason.set(health.Reasons[0])
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return health, false, errInterrupted
		case <-limited.Done():
			return health, false, nil
		}
		if next, err := c.ClusterHealth(limited); err == nil {
			health = next
		}
	}
}

// printHealth writes the health as text.
func printHealth(cmd *cobra.Command, health *client.Health) error {
	var out strings.Builder
	switch {
	case health.Healthy && health.MayLose > 0:
		fmt.Fprintf(&out, "healthy; survives the failure of any %s\n", plural(int64(health.MayLose), "broker"))
	case health.Healthy:
		out.WriteString("healthy, but not fault-tolerant\n") // the first reason says what that means
	case health.Offline == 0 && health.UnderReplicated == 0:
		out.WriteString("not healthy\n") // the reasons concern brokers, not partitions
	default:
		fmt.Fprintf(&out, "not healthy: %s offline, %d under-replicated\n", plural(int64(health.Offline), "partition"), health.UnderReplicated)
	}
	if health.MayLoseRack {
		out.WriteString("  the cluster survives the loss of any one rack\n")
	}
	for _, reason := range health.Problems() {
		fmt.Fprintf(&out, "  %s\n", reason)
	}
	for _, warning := range health.Warnings {
		fmt.Fprintf(&out, "  warning: %s\n", warning)
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), out.String())
	return err
}
