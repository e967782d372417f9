package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
)

const devHelp = `Dev starts brokers for development and tests on 127.0.0.1, with the console and the schema registry. Their data is
in memory, unless --data names a directory. They take no settings from environment variables.

Without a command, the brokers run until Ctrl-C. They take the first free ports from 9092 (clients), 9644 (console)
and 8081 (registry) upwards, and one line on stdout has the addresses:
  ready kafka=H:P,H:P console=URL registry=URL

With a command, the brokers take random free ports, the line goes to stderr, and the brokers end with the command.
Input, output, signals and the exit code are the command's. It finds the addresses in KAFKA_BOOTSTRAP_SERVERS,
SPRING_KAFKA_BOOTSTRAP_SERVERS, TROUPE_BOOTSTRAP and SCHEMA_REGISTRY_URL. It inherits no TROUPE_ variable
except TROUPE_CONFIRM.

--chaos kills and restarts one broker at a time, and lists each step on stderr. The same seed gives the same order
and the same pauses, but not exactly the same run. The registry's URL always leads to a running broker.`

// devSettings are the settings for quick tests. They loosen no limit, since a program must also work with a real cluster.
var devSettings = map[string]string{
	config.KeyAdmin:          anyLocalPort,
	config.KeyRegistryListen: anyLocalPort,

	"group.initial.rebalance.delay.ms":             "0",
	"group.streams.initial.rebalance.delay.ms":     "0",
	"group.consumer.heartbeat.interval.ms":         "500", // members get their partitions with a heartbeat
	"group.share.heartbeat.interval.ms":            "500",
	"group.streams.heartbeat.interval.ms":          "500",
	"offsets.topic.num.partitions":                 "1",
	"transaction.state.log.num.partitions":         "1",
	"share.coordinator.state.topic.num.partitions": "1",
	"log.journal.bytes":                            "0", // a journal would take 128 MB of memory for each broker
}

const (
	anyLocalPort  = "127.0.0.1:0"
	maxDevBrokers = 9
)

// devFlags are the flags of troupe dev.
type devFlags struct {
	brokers  int
	data     string
	topics   []string
	set      []string
	chaos    bool
	seed     uint64
	logLevel string
}

func newDev(std streams) *cobra.Command {
	var f devFlags
	cmd := &cobra.Command{
		Use:   "dev [flags] [-- COMMAND...]",
		Short: "Run temporary brokers, alone or for the time of a command",
		Long:  devHelp,
		Example: `  troupe dev
  troupe dev --brokers 3 --topic orders:6 --data dev-data
  troupe dev -- pytest
  troupe dev --brokers 3 --chaos -- mvn test`,
		GroupID: groupServe,
		Args:    cobra.ArbitraryArgs,
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd, args, std) },
	}
	set := cmd.Flags()
	set.SetInterspersed(false) // flags after the name of the command are the command's
	set.IntVar(&f.brokers, "brokers", 1, "`number` of brokers")
	set.StringVar(&f.data, "data", "", "`directory` that keeps the data for the next start (default: the data is in memory)")
	set.StringSliceVar(&f.topics, "topic", nil, "create a topic unless it exists, as `name[:partitions]`; may be repeated")
	set.StringArrayVar(&f.set, "set", nil, "a setting of all brokers, as `key=value`; may be repeated")
	set.BoolVar(&f.chaos, "chaos", false, "kill and restart one broker at a time; needs three brokers or more")
	set.Uint64Var(&f.seed, "seed", 0, "seed of --chaos (default: a random one, which is printed)")
	set.StringVar(&f.logLevel, "log-level", "error", "lowest `level` of the brokers' log: debug, info, warn or error")
	completeFlag(cmd, "log-level", "debug", "info", "warn", "error")
	return cmd
}

func (f *devFlags) run(cmd *cobra.Command, command []string, std streams) error {
	ctx := cmd.Context()
	if err := cmp.Or(checkSystem(runtime.GOOS), f.check(cmd, command)); err != nil {
		return err
	}
	cfg, err := f.config(ctx)
	if err != nil {
		return err
	}
	cfg.UsualPorts = len(command) == 0
	var balancer *registryBalancer
	if f.chaos && hasRegistry(cfg) {
		// The balancer comes first, since a broker would take the usual port.
		balancer, err = openRegistryBalancer(ctx, cfg.UsualPorts)
		if err != nil {
			return fmt.Errorf("open a port for the schema registry: %w", err)
		}
		defer balancer.close()
	}
	cluster, err := embedded.New(ctx, cfg)
	if err != nil {
		return refusalAsUsage(errors.Unwrap(err)) // without the name of the package
	}
	defer func() {
		if cfg.Dir == "" {
			cluster.Kill() // a controlled shutdown can take a second
		} else if err := cluster.Close(); err != nil {
			note(ctx, "stop the brokers: %v", err)
		}
	}()

	registry := cluster.Broker(1).RegistryAddr()
	if balancer != nil {
		go balancer.serve(ctx, cluster)
		registry = balancer.port.Address
	}
	given := cfg.BrokerSettings[1]
	addresses := devAddresses{
		kafka:    cluster.Bootstrap(),
		console:  urlOfPort(cluster.Broker(1).AdminAddr(), given[config.KeyAdmin]),
		registry: urlOfPort(registry, given[config.KeyRegistryListen]),
	}
	if len(command) > 0 {
		note(ctx, "%v", addresses)
	} else {
		if cluster.Broker(1).Addr() != defaultBootstrap {
			note(ctx, "another program has %s; for the other commands, run: export %s=%s", defaultBootstrap, bootstrapVariable, addresses.kafka)
		}
		fmt.Fprintln(std.out, addresses)
	}
	if f.chaos {
		chaos := devChaos{seed: cmp.Or(f.seed, uint64(rand.Uint32())), healthy: cluster.Healthy, now: std.now}
		for _, b := range cluster.Brokers() {
			chaos.brokers = append(chaos.brokers, b)
		}
		stop := chaos.start(ctx)
		defer stop()
	}
	if len(command) > 0 {
		return runCommand(ctx, command, addresses.environ(os.Environ()), std)
	}
	<-ctx.Done()
	return nil
}

// check finds mistakes in the command line before any broker starts.
func (f *devFlags) check(cmd *cobra.Command, command []string) error {
	switch {
	case f.brokers < 1 || f.brokers > maxDevBrokers:
		return usagef("--brokers %d: choose 1 to %d", f.brokers, maxDevBrokers)
	case f.chaos && f.brokers < 3:
		return usagef("--chaos needs a cluster that survives the failure of a broker: add --brokers 3")
	case cmd.Flags().Changed("seed") && !f.chaos:
		return usagef("--seed needs --chaos")
	case cmd.Flags().Changed("data") && f.data == "":
		return usagef("--data is empty: name a directory, or leave the flag out to keep the data in memory")
	case len(command) > 0:
		return findCommand(command[0])
	case cmd.ArgsLenAtDash() == 0:
		return usagef("the command after -- is missing, as in troupe dev -- pytest")
	}
	return nil
}

// config returns the cluster that the flags describe.
func (f *devFlags) config(ctx context.Context) (embedded.Config, error) {
	log, errLog := newLogger(notesWriter(ctx), "text", f.logLevel)
	dir, errDir := devDirectory(f.data)
	topics, errTopics := parseDevTopics(f.topics)
	given, errSettings := parseDevSettings(ctx, f.set, f.brokers)
	cfg := embedded.Config{
		Brokers: f.brokers, Dir: dir, Topics: topics, Logger: log.logger, Settings: devSettings, BrokerSettings: make(map[int]map[string]string),
	}
	for id := 1; id <= f.brokers; id++ {
		cfg.BrokerSettings[id] = given
	}
	return cfg, cmp.Or(errLog, errDir, errTopics, errSettings)
}

// hasRegistry reports whether --set has left the schema registry on.
func hasRegistry(cfg embedded.Config) bool {
	given := config.Config{Static: cfg.BrokerSettings[1]}
	_, isSet := given.Static[config.KeyRegistryListen]
	return !isSet || given.RegistryPort().Address != ""
}

// devDirectory returns the directory in --data. It refuses that of troupe broker, whose topics the new brokers would not have.
func devDirectory(data string) (string, error) {
	if data == "" {
		return "", nil
	}
	dir, err := input.Path(data, os.Getenv("HOME"))
	if err != nil {
		return "", usagef("--data: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "__cluster_metadata")); err == nil {
		return "", usagef("--data %s is the directory of a single broker: start it with troupe broker, or choose another directory", data)
	}
	return dir, nil
}

// parseDevTopics returns the number of partitions of each topic in --topic.
func parseDevTopics(entries []string) (map[string]int, error) {
	topics := make(map[string]int)
	for _, entry := range entries {
		name, number, hasNumber := strings.Cut(entry, ":")
		partitions, err := strconv.Atoi(number)
		if !wire.LooksLikeTopic(name) || hasNumber && (err != nil || partitions < 1) {
			return nil, usagef("--topic %s: write the name of a topic, or name:partitions, as in --topic orders:6", entry)
		}
		topics[name] = cmp.Or(partitions, -1) // -1 stands for num.partitions
	}
	return topics, nil
}

// parseDevSettings returns the settings in --set, after the same checks as for troupe broker.
func parseDevSettings(ctx context.Context, set []string, brokers int) (map[string]string, error) {
	settings, err := parseSetFlags(set)
	if err != nil {
		return nil, err
	}
	given := make(map[string]string)
	for _, s := range settings {
		switch s = s.Canonical(); s.Key {
		case config.KeyData:
			return nil, usagef("--set %s: give the directory with --data", s.Key)
		case config.KeyListen, config.KeyAdvertise, config.KeyCluster, config.KeyClusterAdvertise, config.KeyJoin, config.KeyNodeID:
			return nil, usagef("--set %s: troupe dev chooses the ids and addresses of its brokers; to choose them yourself, use troupe broker", s.Key)
		}
		if isPort := s.Key == config.KeyAdmin || s.Key == config.KeyRegistryListen; isPort && brokers > 1 && hasFixedPort(s.Value) {
			return nil, usagef("--set %s: %d brokers cannot share a port: leave the setting out, or give the port 0", s.Key, brokers)
		}
		given[s.Key] = s.Value
	}
	loaded, err := config.Load(config.Sources{Flags: settings})
	if len(loaded.Ignored) > 0 {
		note(ctx, "settings of Kafka without effect in Troupe: %s", strings.Join(loaded.Ignored, ", "))
	}
	return given, asUsage(err)
}

// hasFixedPort reports whether an address ends with a port other than 0.
func hasFixedPort(address string) bool {
	port, err := strconv.Atoi(address[strings.LastIndexByte(address, ':')+1:])
	return err == nil && port != 0
}

// devAddresses are the addresses of a running cluster.
type devAddresses struct {
	kafka             string // as in bootstrap.servers
	console, registry string // URLs; "" if --set has turned the port off
}

// urlOfPort returns the URL of the port that a setting has opened at an address, or "" without an address.
func urlOfPort(address, setting string) string {
	switch {
	case address == "":
		return ""
	case strings.HasPrefix(strings.ToLower(setting), "https://"):
		return "https://" + address
	}
	return "http://" + address
}

// String returns the line that announces the cluster.
func (a devAddresses) String() string {
	return fmt.Sprintf("ready kafka=%s console=%s registry=%s", a.kafka, cmp.Or(a.console, config.AdminOff), cmp.Or(a.registry, config.AdminOff))
}

// environ returns the environment of the command. It lacks the variables of Troupe, which have the logins and buckets of another cluster.
func (a devAddresses) environ(inherited []string) []string {
	var environ []string
	for _, variable := range inherited {
		if !strings.HasPrefix(variable, config.EnvironmentPrefix) || strings.HasPrefix(variable, "TROUPE_CONFIRM=") {
			environ = append(environ, variable)
		}
	}
	// Package exec passes on only the last value of each variable.
	return append(environ,
		"KAFKA_BOOTSTRAP_SERVERS="+a.kafka, "SPRING_KAFKA_BOOTSTRAP_SERVERS="+a.kafka, bootstrapVariable+"="+a.kafka, "SCHEMA_REGISTRY_URL="+a.registry)
}
