package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// recoveryJSON is the output of cluster recover --json: what a stopped broker knows of its cluster.
type recoveryJSON struct {
	ClusterID     string               `json:"cluster_id"`
	BrokerID      int32                `json:"broker_id"`
	RecoveryEpoch uint32               `json:"recovery_epoch"` // number of recoveries of the cluster so far
	LastTerm      uint64               `json:"last_term"`      // term of the last entry in the metadata log
	LastIndex     uint64               `json:"last_index"`
	Committed     uint64               `json:"committed_index"` // last index that this broker knew to be committed
	Voters        []int32              `json:"voters"`          // -1 for a voter that was removed, or lost its metadata log
	Learners      []int32              `json:"learners"`        // brokers that get a copy of the log and may become voters
	Topics        int                  `json:"topics"`
	Partitions    int                  `json:"partitions"`
	Brokers       []recoveryBrokerJSON `json:"brokers"`
	Interrupted   bool                 `json:"interrupted"` // an earlier recovery on this broker did not finish
	Damage        string               `json:"damage"`      // damage of the metadata log; "" without any
	Recovered     bool                 `json:"recovered"`   // this run has recovered the cluster
	KeptAs        string               `json:"kept_as"`     // directory with the old metadata, after a recovery
	// LeftBehind has the uploaded bytes of each tiered topic, with --new-cluster.
	LeftBehind map[string]int64 `json:"left_behind,omitempty"`
}

type recoveryBrokerJSON struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	Port int32  `json:"port"`
	Rack string `json:"rack"`
}

const recoverHelp = `Recover is the last resort when the disks of most voters are lost permanently. Voters are the brokers that vote on
the metadata; learners only get a copy of it. As long as most voters can be started again, start them instead. Recover
asks the other brokers first, and refuses while most voters answer.

Recover makes the metadata of one remaining broker the metadata of the cluster, and this broker the only voter.
Stop the broker first, and run the command on one broker only. If several voters remain, compare them with
--dry-run: choose the one whose last entry has the highest term and, if terms are equal, the highest index.

You may lose:
- the last changes of metadata, if this broker had not received them. The newest topics may disappear; brokers that
  have data of such a topic rename its directories to names that end in -stray.
- records. The metadata no longer say which replicas have all acknowledged records. So a partition has no leader at
  first. It waits for its replicas to return, and then the replica with the most complete log becomes leader.
  Acknowledged records that this replica lacks are lost.
The recovered metadata may include changes that were never committed. If they are from before a topic was tiered, the
brokers find its history in the store, and turn tiering on again with unlimited retention: set the retention again.

Afterwards start this broker, and then the others. A broker with a new disk needs the flag --join. Brokers with old
disks keep their partitions, and move their old metadata to a directory whose name ends in -set-aside. Half a
minute after the start of this broker, partitions stop waiting for missing replicas. To end this wait earlier, run
"troupe topic elect-leaders --unclean".

Brokers that had a quorum at the time of the recovery do not join it. They raise an alarm, and you decide which
side stays: see "troupe cluster yield --help".

For a drill or a test, run recover with --new-cluster on a copy of a broker's directories. The copy gets a new cluster
id and keeps no address of the original, so it can run beside the original. "troupe cluster yield --to-cluster" adds
copies of further brokers. The uploaded records of tiered topics stay with the original.

Recover also repairs the only voter of a cluster if its metadata log is damaged. It keeps the log up to the
damage.`

func newClusterRecover(std streams) *cobra.Command {
	var (
		data                            []string
		yes, dryRun, asJSON, newCluster bool
	)
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster from one broker after most voters are lost permanently",
		Long:  recoverHelp,
		Example: `  troupe cluster recover --data /var/lib/troupe --dry-run
  troupe cluster recover --data /var/lib/troupe
  troupe cluster recover --data /disk1 --data /disk2 --yes --json
  troupe cluster recover --data /restored/copy --new-cluster`,
		Args: exactly(),
	}
	cmd.Flags().StringArrayVar(&data, "data", nil, "`directory` of the broker; repeat for more disks, in the same order as for troupe broker")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the metadata, and change nothing")
	cmd.Flags().BoolVar(&newCluster, "new-cluster", false, "make a copy of the directories a separate cluster with a new id")
	yesFlag(cmd.Flags(), &yes)
	hideBootstrap(cmd)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := expandStoppedData(cmd, data); err != nil {
			return err
		}
		recovery, err := node.PrepareRecovery(data, node.Options{Version: readBuildInfo().Version})
		if err != nil {
			return err
		}
		recovery.NewCluster = newCluster
		return errors.Join(recoverCluster(cmd.Context(), std, recovery, yes, dryRun, asJSON), recovery.Close())
	}
	return cmd
}

// expandStoppedData checks the flags of a command that works on all directories of a stopped broker, and expands the paths.
func expandStoppedData(cmd *cobra.Command, data []string) error {
	switch {
	case len(data) == 0:
		return usagef("--data is missing: give the directories that the broker is started with; see %s --help", cmd.CommandPath())
	case cmd.Flags().Changed("bootstrap"):
		return usagef("%s works on the directories of a broker that does not run: leave --bootstrap out; see %s --help", cmd.Name(), cmd.CommandPath())
	}
	for i := range data {
		var err error
		if data[i], err = input.Path(data[i], os.Getenv("HOME")); err != nil {
			return &usageError{fmt.Errorf("--data %w", err)}
		}
	}
	return nil
}

// recoverCluster shows the metadata, asks for confirmation, and recovers.
func recoverCluster(ctx context.Context, std streams, recovery *node.Recovery, yes, dryRun, asJSON bool) error {
	shown := newRecoveryJSON(recovery)
	if !asJSON {
		if err := printRecovery(std.out, &shown); err != nil {
			return err
		}
	}
	switch {
	case dryRun && asJSON:
		return writeJSON(std.out, shown)
	case dryRun:
		_, err := fmt.Fprintln(std.out, "\nNothing was done. If several voters remain, "+
			"run recover on the one whose last entry has the highest term. If terms are equal, choose the highest index.")
		return err
	}
	if err := recovery.Check(ctx); err != nil {
		return err
	}
	what := fmt.Sprintf("Broker %d becomes the only voter of cluster %s. Metadata and records that only other brokers have may be lost. "+
		"This cannot be undone after the next start of the broker.", shown.BrokerID, shown.ClusterID)
	if recovery.NewCluster {
		what = fmt.Sprintf("Broker %d leaves cluster %s and becomes the only voter of a new cluster. Do this only with a copy of the directories. "+
			"This cannot be undone.", shown.BrokerID, shown.ClusterID)
	}
	if len(shown.LeftBehind) > 0 {
		what += " Of its tiered topics, the new cluster has only the records on the disks."
	}
	if err := confirm(ctx, std, yes, what); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	kept, err := recovery.Run()
	if err != nil {
		return fmt.Errorf("%w; run the command again to continue", err)
	}
	if asJSON {
		done := newRecoveryJSON(recovery)
		done.Recovered, done.KeptAs, done.LeftBehind = true, kept, shown.LeftBehind
		return writeJSON(std.out, done)
	}
	if id := recovery.Found.ClusterID; id != shown.ClusterID {
		_, err = fmt.Fprintf(std.out, "\nBroker %d is the only voter of the new cluster %s. The old metadata are kept in\n  %s\n"+
			"Start this broker without --join. To add the copy of another broker, run\n  troupe cluster yield --data DIR --to-cluster=%[2]s\n"+
			"and start it with --join and the --cluster address of this broker.\n", shown.BrokerID, id, kept)
		return err
	}
	_, err = fmt.Fprintf(std.out, "\nBroker %d is the only voter now (recovery epoch %d). The old metadata are kept in\n  %s\n"+
		"Start this broker, then the others; \"troupe cluster health\" shows which brokers and replicas are still missing.\n",
		shown.BrokerID, recovery.Found.RecoveryEpoch, kept)
	return err
}

func newRecoveryJSON(recovery *node.Recovery) recoveryJSON {
	found := &recovery.Found
	shown := recoveryJSON{
		ClusterID: found.ClusterID, BrokerID: int32(found.Broker), RecoveryEpoch: found.RecoveryEpoch,
		LastTerm: found.Term, LastIndex: found.Index, Committed: found.Committed, Voters: []int32{}, Learners: []int32{},
		Topics: found.Topics, Partitions: found.Partitions, Brokers: []recoveryBrokerJSON{}, Interrupted: recovery.Interrupted,
	}
	if recovery.NewCluster {
		shown.LeftBehind = found.Uploaded
	}
	var damage *wal.DamageError
	if errors.As(recovery.Damage, &damage) {
		shown.Damage = fmt.Sprintf("%s at byte %d: %s", damage.File, damage.Position, damage.Reason)
	}
	for _, id := range found.Voters {
		shown.Voters = append(shown.Voters, int32(id))
	}
	for _, id := range found.Learners {
		shown.Learners = append(shown.Learners, int32(id))
	}
	for _, b := range found.Brokers {
		shown.Brokers = append(shown.Brokers, recoveryBrokerJSON{int32(b.ID), b.Host, b.Port, b.Rack})
	}
	return shown
}

// brokersText returns broker ids as text.
func brokersText(ids []int32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
		if id == int32(wire.NoBroker) {
			names[i] = "a removed broker"
		}
	}
	return strings.Join(names, ", ")
}

// printRecovery writes the content of the metadata log as text and a table.
func printRecovery(out io.Writer, shown *recoveryJSON) error {
	broker := strconv.Itoa(int(shown.BrokerID))
	switch {
	case slices.Contains(shown.Voters, shown.BrokerID):
	case slices.Contains(shown.Learners, shown.BrokerID):
		broker += ", a learner"
	default:
		broker += ", neither voter nor learner: its metadata may be very old"
	}
	facts := [][]string{
		{"cluster", shown.ClusterID},
		{"broker", broker},
		{"voters", brokersText(shown.Voters)},
		{"learners", cmp.Or(brokersText(shown.Learners), "none")},
		{"last entry", fmt.Sprintf("term %d, index %d", shown.LastTerm, shown.LastIndex)},
		{"committed", fmt.Sprintf("at least up to index %d", shown.Committed)},
		{"topics", fmt.Sprintf("%d, with %s", shown.Topics, plural(int64(shown.Partitions), "partition"))},
		{"recovered", fmt.Sprintf("%s before", plural(int64(shown.RecoveryEpoch), "time"))},
	}
	if shown.Damage != "" {
		facts = append(facts, []string{"damaged", "yes; only the entries before the damage are shown: " + shown.Damage})
	}
	if shown.Interrupted {
		facts = append(facts, []string{"interrupted", "an earlier recovery did not finish; without --dry-run, recover continues it"})
	}
	for _, topic := range slices.Sorted(maps.Keys(shown.LeftBehind)) {
		facts = append(facts, []string{"left behind", fmt.Sprintf("the history of %s in tiered storage (%s); only the records on the disks come along",
			topic, amount.Size(shown.LeftBehind[topic]))})
	}
	var rows [][]string
	for _, b := range shown.Brokers {
		rows = append(rows, []string{strconv.Itoa(int(b.ID)), fmt.Sprintf("%s:%d", b.Host, b.Port), b.Rack})
	}
	return writeFacts(out, facts, []string{"BROKER", "ADDRESS FOR CLIENTS", "RACK"}, rows)
}
