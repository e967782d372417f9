package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos/inject"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
)

// brokerFlags are the flags of troupe broker that are not in settingFlags.
type brokerFlags struct {
	config    string
	set       []string
	logFormat string
	logLevel  string
	isReady   bool
	check     bool
}

const brokerHelp = `Broker runs a broker until it gets Ctrl-C or SIGTERM. It needs no configuration: with an empty data directory
it starts a new cluster of one broker. With --join it joins the cluster of other brokers; give the --cluster
address of one or more of them. The cluster assigns an id to the broker. The data directory stores this id and the
addresses of the other brokers. So later starts need no --join, as long as one of these addresses is still right.

To start several brokers as one new cluster, give all of them the same --join list with all their addresses.
The broker whose address is the first in alphabetical order creates the cluster. If brokers start with
server.properties files of Kafka, the controllers in these files are the --join list. A broker that lost its disk gets
its old id back if it starts with --join and the same --cluster address. If it has a new address, add its old id with
--node-id.

With --first-user and --first-user-password-file, a new cluster begins with a user who may do everything. So all
listeners can require authentication from the start. Existing clusters ignore both flags.

When a broker stops, other brokers first take over the partitions that it leads.

When "troupe cluster rotate-gossip-key" replaces the gossip key, each broker writes the new key to its
--cluster-key-file.

Settings have the names of Kafka's server.properties. Flags override environment variables, which override the
file, which overrides the defaults. The environment variable of a setting is TROUPE_ and its name in upper
case with _ for each dot: TROUPE_LOG_DIRS. The variables of Kafka's container images (KAFKA_LOG_DIRS) work
too; TROUPE_ variables override them. A variable such as TROUPE_DEFAULT_LOG_DIRS only changes a default. Times and
sizes may have a unit: log.retention.ms=7d, log.segment.bytes=1GB. If there are several data directories, the first
contains the metadata (__cluster_metadata) and must stay the first. The order of the others does not matter.

As soon as the broker serves clients, it writes one line with its addresses to stdout. If the controller has not
unfenced the broker yet, the line waits up to 3 seconds for that:
  ready kafka=H:P cluster=H:P admin=H:P data=DIR,DIR cluster_id=ID broker_id=N
With schema.registry.listen, registry=H:P follows.
If there are several listeners, the line ends with listeners=NAME://H:P,NAME://H:P. The log goes to stderr.`

func newBroker(environ []string) *cobra.Command {
	var flags brokerFlags
	cmd := &cobra.Command{
		Use:   "broker",
		Short: "Run a broker",
		Long:  brokerHelp,
		Example: `  troupe broker
  troupe broker --data /var/lib/troupe --listen 0.0.0.0:9092 --advertise broker1.example.com:9092
  troupe broker --listen PLAINTEXT://:9092,PLAINTEXT_HOST://:29092 --advertise PLAINTEXT://broker1:9092
  troupe broker --config server.properties --set num.partitions=6
  troupe broker --config server.properties --check
  troupe broker --config server.properties --first-user admin --first-user-password-file admin.password
  troupe broker --data /disk1 --data /disk2 --admin off
  troupe broker --data b --listen 127.0.0.1:9192 --cluster 127.0.0.1:8946 --admin 127.0.0.1:9744 --join 127.0.0.1:7946
  troupe broker --listen 0.0.0.0:9092 --cluster 0.0.0.0:7946 --join host1:7946,host2:7946,host3:7946 --rack r1
  troupe broker --data /new/disk --join host2:7946 --node-id 1
  TROUPE_LOG_RETENTION_HOURS=24 troupe broker`,
		GroupID: groupServe,
		Args:    exactly(),
	}
	flags.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkSystem(runtime.GOOS); err != nil {
			return err
		}
		log, err := newLogger(cmd.ErrOrStderr(), flags.logFormat, flags.logLevel)
		if err != nil {
			return err
		}
		cfg, err := flags.load(cmd, environ)
		if err != nil {
			return err
		}
		if flags.isReady && flags.check {
			return usagef("give --check or --is-ready, not both")
		}
		if flags.isReady {
			return askReady(cmd.Context(), cfg)
		}
		for _, o := range cfg.Overridden {
			log.logger.Info("setting is overridden", "key", o.Key, "origin", o.Origin, "by", o.By)
		}
		log.warnOfSettings(cfg)
		if flags.check {
			return checkStart(cfg, log.logger, cmd.OutOrStdout())
		}
		return refusalAsUsage(serve(cmd.Context(), cfg, log, serviceManager{os.Getenv(managerSocket), log.logger}, cmd.OutOrStdout()))
	}
	return cmd
}

// checkSystem returns an error if the broker cannot run on the operating system, which is named as in GOOS. The broker needs file
// locks, and files that can be renamed while they are open.
func checkSystem(system string) error {
	if system == "windows" {
		return errors.New("the broker does not run on Windows: run it on Linux; the other commands also run on Windows, and reach the broker with --bootstrap")
	}
	return nil
}

func (f *brokerFlags) add(cmd *cobra.Command) {
	defaults := config.Default()
	set := cmd.Flags()
	set.StringArray("data", defaults.Data, "`directory` for the log ("+config.KeyData+"); repeat for more disks")
	set.String("listen", defaults.Listeners[0].Address, "`address` to serve clients on ("+config.KeyListen+")")
	set.String("advertise", "", "`address` for clients, if it differs from --listen ("+config.KeyAdvertise+")")
	set.String("cluster", defaults.Cluster, "`address` for other brokers ("+config.KeyCluster+")")
	set.StringSlice("join", nil, "--cluster `addresses` of brokers in the cluster to join ("+config.KeyJoin+")")
	set.String("cluster-advertise", "", "`address` that other brokers use, if it differs from --cluster ("+config.KeyClusterAdvertise+")")
	set.String("node-id", "", "`id` of the broker, for example to replace a dead one (node.id)")
	set.String("rack", "", "`rack` of the broker; replicas are spread over racks (broker.rack)")
	set.String("cluster-key-file", "", "`file` with a gossip key on each line; the broker updates it ("+config.KeyClusterKeyFile+")")
	set.String("cluster-tls-cert", "", "`file` with this broker's certificate for other brokers, in PEM ("+config.KeyClusterTLSCert+")")
	set.String("cluster-tls-key", "", "`file` with the key of --cluster-tls-cert ("+config.KeyClusterTLSKey+")")
	set.String("cluster-tls-ca", "", "`file` with the certificate of the brokers' certificate authority ("+config.KeyClusterTLSCA+")")
	set.String("first-user", "", "`name` of a user for a new cluster, who may do everything ("+config.KeyFirstUser+")")
	set.String("first-user-password-file", "", "`file` with the password of --first-user ("+config.KeyFirstUserPassword+")")
	set.String("admin", defaults.Admin, "`address` of console and metrics ("+config.KeyAdmin+")")
	set.String("chaos-token-file", "", "`file` with the token for injecting faults by the admin port ("+config.KeyChaosTokenFile+")")
	set.StringVar(&f.config, "config", "", "`file` with settings: YAML, or a server.properties")
	set.StringArrayVar(&f.set, "set", nil, "any setting, as `key=value`; may be repeated")
	set.StringVar(&f.logFormat, "log-format", "text", "`format` of the log: text or json")
	set.StringVar(&f.logLevel, "log-level", "info", "lowest `level` of the log: debug, info, warn or error")
	set.BoolVar(&f.isReady, "is-ready", false, "start no broker; exit with 0 if the running broker with these settings is ready")
	set.BoolVar(&f.check, "check", false, "start no broker; exit with 2 if a broker cannot restart with these settings")
	completeFlag(cmd, "log-format", "text", "json")
	completeFlag(cmd, "log-level", "debug", "info", "warn", "error")
}

// load returns the configuration from the parsed flags of cmd, the environment and the file.
func (f *brokerFlags) load(cmd *cobra.Command, environ []string) (config.Config, error) {
	settings, err := flagSettings(cmd, f.set)
	if err != nil {
		return config.Config{}, err
	}
	cfg, err := config.Load(config.Sources{Flags: settings, Environ: environ, File: f.config})
	if err != nil {
		return config.Config{}, &usageError{err}
	}
	return cfg, nil
}

// settingFlags are the flags that stand for a setting of the broker.
var settingFlags = []string{
	"data", "listen", "advertise", "cluster", "admin", "join", "cluster-advertise", "node-id", "rack",
	"cluster-key-file", "cluster-tls-cert", "cluster-tls-key", "cluster-tls-ca", "chaos-token-file",
	"first-user", "first-user-password-file",
}

// parseSetFlags returns the settings in --set.
func parseSetFlags(set []string) ([]config.Setting, error) {
	var settings []config.Setting
	for _, assignment := range set {
		key, value, found := strings.Cut(assignment, "=")
		if !found || key == "" {
			// The error leaves out the value, which can be a password.
			return nil, usagef("%s: write key=value, as in --set num.partitions=6", strings.TrimSpace("--set "+key))
		}
		settings = append(settings, config.Setting{Key: key, Value: value, Origin: "--set"})
	}
	return settings, nil
}

// flagSettings returns the settings from flags. The settings of flags such as --listen come last, so they override --set.
func flagSettings(cmd *cobra.Command, set []string) ([]config.Setting, error) {
	settings, err := parseSetFlags(set)
	if err != nil {
		return nil, err
	}
	for _, name := range settingFlags {
		flag := cmd.Flags().Lookup(name)
		if !flag.Changed {
			continue
		}
		value := flag.Value.String()
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		settings = append(settings, config.Setting{Key: name, Value: value, Origin: "--" + name})
	}
	return settings, nil
}

// ballastBytes is the size of a block of memory that the broker allocates at its start and never uses. The block takes
// no physical memory, but the garbage collector counts it, and therefore runs less often. Without the block, a broker
// with a small heap would collect garbage many times per second while clients log in. Each collection would delay some
// requests of other clients.
const ballastBytes = 32 << 20

// newBallast allocates the block in pieces. The runtime clears a whole allocation if any of its pages has been used before, and
// so makes it resident.
func newBallast(bytes int64) [][]byte {
	const pieceBytes = 1 << 20
	pieces := make([][]byte, bytes/pieceBytes)
	for i := range pieces {
		pieces[i] = make([]byte, pieceBytes)
	}
	return pieces
}

// serve runs a broker until a signal cancels ctx, or until the broker ends by itself.
func serve(ctx context.Context, cfg config.Config, log brokerLog, manager serviceManager, stdout io.Writer) error {
	// If the process that reads the broker's output ends, the next write causes SIGPIPE. This signal must not end the broker.
	signal.Ignore(syscall.SIGPIPE)
	memory, imposed := node.MemoryLimit()
	if imposed && debug.SetMemoryLimit(-1) == math.MaxInt64 { // GOMEMLIMIT is not set
		debug.SetMemoryLimit(memory / 10 * 9)
	}
	ballast := newBallast(min(ballastBytes, memory/32))
	defer runtime.KeepAlive(ballast)
	go returnSpareMemory(ctx)
	return node.RunWithRestarts(ctx, cfg, log.logger, func(cfg config.Config) error {
		return serveOnce(ctx, cfg, memory, log, manager, stdout)
	})
}

func serveOnce(ctx context.Context, cfg config.Config, memory int64, log brokerLog, manager serviceManager, stdout io.Writer) error {
	manager.starting()
	build := readBuildInfo()
	options := node.Options{Logger: log.logger, LogLevels: log.levels, Version: build.Version, Commit: build.Commit, Memory: memory}
	options.StopProgressed = manager.extendTimeout
	serves := func(node.Ready) {}
	if cfg.ChaosTokenFile != "" {
		var err error
		if serves, err = allowFaults(cfg, &options); err != nil {
			return err
		}
	}
	broker, err := node.Start(ctx, cfg, options)
	if err != nil {
		if ctx.Err() != nil {
			return nil //nolint:nilerr // a signal has interrupted the start, which is no failure
		}
		return err
	}
	ready := broker.Ready()
	serves(ready)
	ended := awaitEnd(ctx, broker.Ended(), broker.CheckReady, func() {
		_, _ = fmt.Fprintln(stdout, formatReady(&ready))
		manager.ready("serving clients at " + ready.Kafka)
	})
	if ctx.Err() != nil {
		log.logger.Info("stopping")
		manager.stopping()
	}
	if err := errors.Join(ended, broker.Stop(context.WithoutCancel(ctx))); err != nil {
		return err
	}
	log.logger.Info("stopped")
	return nil
}

// unfencingWait limits how long the line "ready" waits for the controller. A broker that stays fenced still answers diagnoses, so
// the operator needs its addresses.
const unfencingWait = 3 * time.Second

// awaitEnd waits until ctx ends, or until the broker ends by itself, and then returns the broker's error. Meanwhile it calls announce
// once, when check returns nil or after unfencingWait. A broker of a cluster starts fenced. After an earlier announcement, a script
// could neither elect this broker nor place a replica on it.
func awaitEnd(ctx context.Context, ended <-chan error, check func() error, announce func()) error {
	const interval = 5 * time.Millisecond
	poll := time.NewTicker(interval)
	defer poll.Stop()
	for waited := time.Duration(0); ; waited += interval {
		if waited >= unfencingWait || check() == nil {
			poll.Stop()
			announce()
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return nil
		case err := <-ended:
			return err
		}
	}
}

func formatReady(ready *node.Ready) string {
	line := fmt.Sprintf("ready kafka=%s cluster=%s admin=%s data=%s cluster_id=%s broker_id=%d",
		ready.Kafka, ready.Cluster, ready.Admin, ready.Data, ready.ClusterID, ready.BrokerID)
	if ready.Registry != "" {
		line += " registry=" + ready.Registry
	}
	if len(ready.Listeners) > 1 {
		line += " listeners=" + strings.Join(ready.Listeners, ",")
	}
	return line
}

// allowFaults lets clients with the chaos token inject faults into the disks, the links and the clock of a broker. It returns a
// function that must be called when the broker is ready.
func allowFaults(cfg config.Config, options *node.Options) (serves func(node.Ready), err error) {
	injector, err := inject.New(cfg.Data[0])
	if err != nil {
		return nil, err
	}
	options.FS, options.Dialer, options.Packets = injector.FS(), injector.Dialer(), injector.Packets
	options.Now, options.BootID, options.Faults = injector.Now, injector.BootID(), injector
	return func(r node.Ready) { injector.Serves(int32(r.BrokerID), r.Kafka, r.Cluster) }, nil
}
