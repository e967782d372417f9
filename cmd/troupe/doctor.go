package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// doctorJSON is the output of doctor --json and cluster upgrade --check --json.
type doctorJSON struct {
	NeedsMending bool                `json:"needs_mending"` // the exit code is 1
	Checked      []string            `json:"checked"`       // partMachine, partMachines, partCluster
	Findings     []doctorFindingJSON `json:"findings"`
	LastBackup   *backupJSON         `json:"last_backup,omitempty"`
	Store        string              `json:"remote_storage,omitempty"` // remote.storage.url, if it works for all running brokers

	now time.Time // for the age of LastBackup
}

type doctorFindingJSON struct {
	Subject string `json:"subject"`
	Problem string `json:"problem"`
	Mend    string `json:"mend"`   // the line that mends the problem; "" if it is unknown
	Where   string `json:"where"`  // where the line belongs; "" for a shell
	Advice  bool   `json:"advice"` // everything works without the change
}

// The parts that doctor checks.
const (
	partMachine  = "machine"  // this machine
	partMachines = "machines" // the machines of all running brokers, as the brokers describe them
	partCluster  = "cluster"
)

func newDoctor(std streams) *cobra.Command {
	var (
		bootstrap, configFile, only string
		data                        []string
		asJSON                      bool
	)
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check machines and a cluster, and show the line that mends each problem",
		Long: `Doctor checks the cluster, and whether clients on this machine can use the addresses that the brokers advertise. It also
checks the machines of the running brokers: open files, memory, the clock, and the disks with their file systems. The
brokers report the limits that they really have, whatever the limits of this shell are. Doctor also names the logs that
brokers have set aside, with their sizes, the settings that a broker objects to, and empty or overloaded brokers.
It names log directories and stores that the system cleans, such as those in /tmp.
It finds certificates and authorities that are missing, have expired, or expire soon.
It shows the age of the last good backup, and finds a schedule of backups that fails.
If the brokers have a remote.storage.url, each of them puts, gets, lists and deletes a small object there. This also
shows whether they all use the same store.

Each problem comes with a command, or with a line for a configuration. The exit code is 1 if something needs mending.
Advice does not change the exit code.

Doctor checks this machine for a new broker if no broker runs, or if you give --data, --config or --only machine. Then
it writes and removes a small file in each data directory.`,
		Example: `  troupe doctor
  troupe doctor --only machine --config server.properties    # before the first start of a broker
  troupe doctor --bootstrap host1:9092 --json | jq -r '.findings[].mend'`,
		GroupID: groupInspect,
		Args:    exactly(),
	}
	bootstrapFlag(cmd.Flags(), &bootstrap)
	jsonFlag(cmd, &asJSON)
	cmd.Flags().StringArrayVar(&data, "data", nil, "data `directory` of the broker on this machine; repeat for more disks")
	cmd.Flags().StringVar(&configFile, "config", "", "configuration `file` of the broker on this machine")
	cmd.Flags().StringVar(&only, "only", "", "check only one `part`: machine or cluster")
	completeFlag(cmd, "only", partMachine, partCluster)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		addresses, err := parseBootstrap(bootstrap)
		if err != nil {
			return err
		}
		host, _, _ := net.SplitHostPort(addresses[0]) // parseBootstrap has added a missing port
		inContainer, _ := cmd.Context().Value(inContainerKey{}).(bool)
		named := cmd.Flags().Changed(flagBootstrap) || os.Getenv(bootstrapVariable) != ""
		local := wire.IsLoopback(host) || inContainer && !named
		if only != "" && only != partMachine && only != partCluster {
			return usagef("--only %s: write machine or cluster", only)
		}
		var cluster *doctor.Cluster
		if only != partMachine {
			cluster, err = examineCluster(cmd.Context(), bootstrap, !local, std.now())
			switch {
			case err == nil:
				cluster.SetInContainer(inContainer)
			case only == "" && !named && !inContainer: // the broker of a container should answer
				note(cmd.Context(), "only the machine was checked: %v", err)
			default:
				return err
			}
		}
		var machine *doctor.Machine
		var settings []doctor.Finding
		reported := cluster != nil && cluster.Reports()
		if only == partMachine || only == "" && (len(data) > 0 || configFile != "" || local && !reported) {
			if machine, settings, err = examineMachine(data, configFile, std.now); err != nil {
				return err
			}
		}
		checked, found := diagnose(machine, cluster, only != partCluster)
		return reportFindings(cmd, asJSON, checked, append(settings, found...), cluster)
	}
	return cmd
}

// diagnose returns the checked parts and the findings. The parameters "machine" and "cluster" may be nil. If "remote" is true,
// diagnose also checks the machines of the brokers.
func diagnose(machine *doctor.Machine, cluster *doctor.Cluster, remote bool) (checked []string, found []doctor.Finding) {
	if machine != nil {
		machine.Tiered = machine.Tiered || cluster != nil && cluster.Tiered()
		checked, found = append(checked, partMachine), append(found, doctor.CheckMachine(machine)...)
	}
	if cluster != nil && remote && cluster.Reports() {
		checked, found = append(checked, partMachines), append(found, doctor.CheckMachines(cluster.Brokers)...)
	}
	if cluster != nil {
		checked, found = append(checked, partCluster), append(found, doctor.CheckCluster(cluster)...)
	}
	return checked, found
}

// reportFindings writes the findings. It returns errQuiet if something needs mending. The cluster may be nil.
func reportFindings(cmd *cobra.Command, asJSON bool, checked []string, found []doctor.Finding, cluster *doctor.Cluster) (err error) {
	result := doctorJSON{NeedsMending: doctor.NeedsMending(found), Checked: checked, Findings: []doctorFindingJSON{}}
	if cluster != nil && cluster.Backups != nil {
		result.LastBackup, result.now = newBackupStatusJSON(cluster.Backups).Last, cluster.Now
	}
	if cluster != nil {
		result.Store = cluster.WorkingStore()
	}
	for _, f := range found {
		result.Findings = append(result.Findings, doctorFindingJSON(f))
	}
	if asJSON {
		err = writeJSON(cmd.OutOrStdout(), result)
	} else {
		err = printFindings(cmd.OutOrStdout(), &result)
	}
	if err == nil && result.NeedsMending {
		err = errQuiet
	}
	return err
}

// printFindings writes the problems first, and the advice after them.
func printFindings(w io.Writer, result *doctorJSON) error {
	var out strings.Builder
	problems := 0
	for _, advice := range []bool{false, true} {
		for _, f := range result.Findings {
			if f.Advice != advice {
				continue
			}
			if advice {
				out.WriteString("advice: ")
			} else {
				problems++
			}
			fmt.Fprintf(&out, "%s: %s\n", printable(f.Subject), printable(f.Problem))
			if f.Where != "" {
				fmt.Fprintf(&out, "  in the %s:\n", printable(f.Where))
			}
			if f.Mend != "" {
				fmt.Fprintf(&out, "    %s\n", printable(f.Mend))
			}
		}
	}
	if b := result.LastBackup; b != nil {
		fmt.Fprintf(&out, "last good backup: %s, %s old\n", printable(b.ID), sinceText(b.Time, result.now))
	}
	if result.Store != "" {
		fmt.Fprintf(&out, "tiered storage: all running brokers can put, get, list and delete objects in %s\n", printable(result.Store))
	}
	checked := strings.Join(result.Checked, " and ")
	if problems == 0 {
		fmt.Fprintf(&out, "checked the %s: nothing needs mending\n", checked)
	} else {
		fmt.Fprintf(&out, "checked the %s: %s to mend\n", checked, plural(int64(problems), "problem"))
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// examineMachine collects the facts about this machine, and checks the settings of its broker. Without --data, it takes
// the data directories from the environment, the configuration file or the default.
func examineMachine(data []string, configFile string, now func() time.Time) (_ *doctor.Machine, settings []doctor.Finding, _ error) {
	var cfg config.Config
	if len(data) == 0 || configFile != "" {
		var err error
		if cfg, err = config.Load(config.Sources{Environ: os.Environ(), File: configFile}); err != nil {
			return nil, nil, &usageError{err}
		}
		if len(data) == 0 {
			data = cfg.Data
		}
		settings = doctor.CheckSettings(cmp.Or(configFile, "environment"), node.ForDoctor(cfg.Objections))
		settings = append(settings, doctor.CheckCertificates(cmp.Or(configFile, "environment"), cfg.CertificateConcerns(now))...)
	}
	memory, limited := node.MemoryLimit()
	machine := doctor.ReadMachine(data, disk.OpenFileLimit(), memory, limited, now)
	machine.InContainer = config.IsImage(os.Environ())
	cfg.Data = data
	machine.Temporary = cfg.TemporaryDirectories(config.FindTemporaryRoot)
	return machine, settings, nil
}

// examineCluster collects the facts about a cluster, and checks the addresses that its brokers advertise to clients.
func examineCluster(ctx context.Context, bootstrap string, remote bool, now time.Time) (found *doctor.Cluster, err error) {
	err = withClient(ctx, bootstrap, func(ctx context.Context, c *client.Client) error {
		if found, err = readCluster(ctx, c); err != nil {
			return err
		}
		found.Remote, found.Now = remote, now
		readMachines(ctx, c, found)
		var checks sync.WaitGroup
		for i := range found.Brokers {
			checks.Go(func() { checkAddress(ctx, c, &found.Brokers[i]) })
		}
		checks.Wait()
		if found.NoController != "" {
			note(ctx, "the versions, the shares of the brokers, the backups and tiered storage were not checked: the cluster has no controller")
			return nil
		}
		upgrade, err := upgradeProgress(ctx, c)
		if err != nil {
			note(ctx, "the versions were not checked: %v", err)
		}
		found.From, found.To = upgrade.From, upgrade.To
		if found.Balance, err = c.Balance(ctx); err != nil && !errors.Is(err, client.ErrUnsupportedVersion) {
			note(ctx, "the shares of the brokers were not checked: %v", err)
		}
		if found.Backups, err = c.BackupStatus(ctx); err != nil && !errors.Is(err, client.ErrUnsupportedVersion) {
			note(ctx, "the backups were not checked: %v", err)
		}
		if found.Probes, err = c.ProbeStore(ctx); err != nil && found.Tiered() {
			note(ctx, "the store of tiered topics was not checked: %v", err)
		}
		return nil
	})
	if err == nil {
		findTemporary(found)
	}
	return found, err
}

// findTemporary adds the log directories and stores that the system cleans to the machines of the running brokers.
func findTemporary(cluster *doctor.Cluster) {
	rootOf := config.FindTemporaryRoot
	if cluster.Remote { // the links and mounts of this machine do not matter
		rootOf = doctor.TemporaryRoot
	}
	stores := map[string]string{"remote.storage.url": cluster.WorkingStore()}
	if cluster.Backups != nil {
		stores["backup.url"] = cluster.Backups.URL
	}
	for i := range cluster.Brokers {
		machine := cluster.Brokers[i].Reported
		if machine == nil {
			continue
		}
		cfg := config.Config{Static: stores}
		for _, d := range machine.Disks {
			if strings.HasPrefix(d.Path, "/") { // the working directory of the broker is unknown
				cfg.Data = append(cfg.Data, d.Path)
			}
		}
		machine.Temporary = cfg.TemporaryDirectories(rootOf)
	}
}

// readMachines adds what the running brokers report about their machines.
func readMachines(ctx context.Context, c *client.Client, cluster *doctor.Cluster) {
	report, err := c.Report(ctx, 0, 0)
	if wire.Code(err) == wire.InvalidRequest {
		err = errors.New("they have an older version of Troupe")
	}
	if err != nil {
		note(ctx, "the machines of the brokers were not checked: %v", err)
		return
	}
	for i := range report.Brokers {
		r := &report.Brokers[i]
		at := slices.IndexFunc(cluster.Brokers, func(b doctor.Broker) bool { return b.ID == int32(r.Broker) })
		if at < 0 || r.Host.Files == 0 { // a broker with an older version reports nothing about its machine
			continue
		}
		machine := doctor.Machine{Files: r.Host.Files, Memory: r.Host.Memory, Limited: r.Host.Limited, Clock: r.Host.Clock, Strays: r.Strays}
		machine.Tiered = cluster.Tiered()
		for _, d := range r.Disks {
			if d.Err == nil { // a disk with an error is among the concerns of the broker already
				machine.Disks = append(machine.Disks, doctor.Disk{Path: d.Path, FileSystem: d.FileSystem, Total: d.Total, Free: d.Free, Sync: d.Sync})
			}
		}
		cluster.Brokers[at].Reported, cluster.Brokers[at].Ahead = &machine, r.Host.Ahead
	}
}

// readCluster returns the brokers and topics of a cluster. It does not check the addresses of the brokers.
func readCluster(ctx context.Context, c *client.Client) (*doctor.Cluster, error) {
	cluster, err := c.DescribeCluster(ctx)
	if err != nil {
		return nil, explain(err, "")
	}
	topics, err := examineTopics(ctx, c)
	if err != nil {
		return nil, explain(err, "")
	}
	found := &doctor.Cluster{Topics: topics, NoController: controllerProblem(newClusterJSON(&cluster))}
	previews, cancel := context.WithTimeout(ctx, adminTimeout/3) // leaves time for the other checks
	defer cancel()
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		one := doctor.Broker{
			ID: int32(b.ID), State: string(b.Standing), Online: b.Standing == wire.BrokerOnline, Host: b.Host, Port: b.Port,
			Endpoints: b.Endpoints, Concerns: b.Concerns,
		}
		if host, _, err := net.SplitHostPort(b.ClusterAddress); err == nil && !wire.IsLoopback(host) {
			one.Machine = host
		}
		if !one.Online && found.NoController == "" {
			_, one.Unremovable = c.PreviewRemoval(previews, one.ID)
		}
		found.Brokers = append(found.Brokers, one)
	}
	return found, nil
}

// checkAddress finds out whether a client on this machine can use the address that a broker advertises.
func checkAddress(ctx context.Context, c *client.Client, b *doctor.Broker) {
	if ip := net.ParseIP(b.Host); !b.Online || ip != nil && ip.IsUnspecified() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if _, b.Resolve = net.DefaultResolver.LookupHost(ctx, b.Host); b.Resolve != nil {
		return
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	if err != nil {
		b.Connect = rootCause(err)
		return
	}
	_ = conn.Close() // the connection was only a test of the address
	_, err = c.DescribeConfigs(ctx, client.BrokerConfigs(strconv.Itoa(int(b.ID))))
	switch {
	case wire.Code(err) == wire.InvalidRequest: // the broker at this address has another id
		b.Other = wire.Sentence(err)
	case errors.Is(err, client.ErrNotTroupe):
		b.Other = "it is no Troupe broker"
	}
}

func examineTopics(ctx context.Context, c *client.Client) (found []doctor.Topic, err error) {
	topics, err := c.DescribeTopics(ctx)
	if err != nil {
		return nil, err
	}
	resources := make([]client.ConfigResource, len(topics))
	for i := range topics {
		resources[i] = client.TopicConfigs(topics[i].Name)
	}
	configs, err := c.DescribeManyConfigs(ctx, resources...)
	if err != nil {
		return nil, err
	}
	for i, t := range topics {
		one := doctor.Topic{Name: t.Name, Tiered: strings.EqualFold(valueOf(configs[i].Entries, "remote.storage.enable"), "true")}
		for _, p := range t.Partitions {
			switch {
			case p.Unavailable:
				one.Offline = append(one.Offline, p.Partition)
			case p.UnderReplicated:
				one.UnderReplicated = append(one.UnderReplicated, p.Partition)
			}
		}
		if !t.Internal { // the brokers choose the replicas of internal topics
			one.Replicas = len(slices.MinFunc(t.Partitions, func(a, b client.PartitionInfo) int { return len(a.Replicas) - len(b.Replicas) }).Replicas)
			one.MinISR, _ = strconv.Atoi(valueOf(configs[i].Entries, "min.insync.replicas")) // 0 if it is unknown
			one.DefaultMinISR = slices.ContainsFunc(configs[i].Entries, func(e wire.ConfigEntry) bool {
				return e.Name == "min.insync.replicas" && e.Source == wire.SourceDefault
			})
		}
		found = append(found, one)
	}
	return found, nil
}
