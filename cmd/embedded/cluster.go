package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// Config describes a cluster. The zero value describes one broker that keeps its data in memory.
type Config struct {
	// Brokers is the number of brokers, 1 to 9. Default: 1.
	Brokers int
	// Dir is the directory for the data of the brokers. A later cluster with the same Dir and the same number of brokers continues with
	// this data. Default: the data is in memory, and is lost when the cluster closes.
	Dir string
	// Settings are settings of all brokers, with the names that Kafka uses in server.properties.
	Settings map[string]string
	// Logger receives the log of the brokers. Default: a failed test shows the last lines of the log, and a cluster
	// from New has no log.
	Logger *slog.Logger
	// BrokerSettings are settings of single brokers, such as broker.rack, by broker id. They override Settings.
	BrokerSettings map[int]map[string]string
	// Topics has the number of partitions of each topic that the cluster creates at its start. A topic that exists in Dir stays as it is.
	Topics map[string]int
	// UsualPorts gives the brokers the first free ports from 9092 upwards. Consoles at "127.0.0.1:0" then begin at 9644, and schema
	// registries at 8081. Default: random free ports.
	UsualPorts bool
}

// maxBrokers limits the brokers of a cluster. More would only slow a test down.
const maxBrokers = 9

const keyNodeID = "node.id"

// owned has the settings that users cannot change, because this package sets them. Each has a hint for the error message.
var owned = map[string]string{
	config.KeyData:             "set Config.Dir instead",
	config.KeyListen:           "each broker listens at a free port, and Addrs returns the addresses",
	config.KeyAdvertise:        "each broker listens at a free port, and Addrs returns the addresses",
	config.KeyCluster:          "the brokers find each other without it",
	config.KeyClusterAdvertise: "the brokers find each other without it",
	config.KeyJoin:             "the brokers find each other without it",
	keyNodeID:                  "the brokers have the ids 1, 2, 3, ...",
}

// defaults has the settings whose defaults differ from those of the command "troupe broker".
var defaults = map[string]string{
	config.KeyAdmin:                    config.AdminOff,
	"group.initial.rebalance.delay.ms": "0", // a group in a test does not wait three seconds for more members
}

// Cluster is a cluster of brokers in this process. Many goroutines may use it.
type Cluster struct {
	brokers    []*Broker
	usualPorts bool
	t          TB // the test that uses the cluster; outside of tests, a value of the type program (testing.go)

	life       context.Context // ends when the cluster closes
	end        context.CancelFunc
	background sync.WaitGroup
	closing    sync.Once
}

// New starts a cluster outside of a test, and returns once clients can use it. The caller must call Close.
func New(ctx context.Context, cfg Config) (*Cluster, error) {
	c, err := newCluster(ctx, cfg, program{})
	if err != nil {
		return nil, fmt.Errorf("embedded: %w", err)
	}
	return c, nil
}

func newCluster(ctx context.Context, cfg Config, t TB) (*Cluster, error) {
	if cfg.Brokers == 0 {
		cfg.Brokers = 1
	}
	if cfg.Brokers < 0 || cfg.Brokers > maxBrokers {
		return nil, fmt.Errorf("a cluster cannot have %d brokers: choose 1 to %d", cfg.Brokers, maxBrokers)
	}
	for _, id := range slices.Sorted(maps.Keys(cfg.BrokerSettings)) {
		if id < 1 || id > cfg.Brokers {
			return nil, fmt.Errorf("there are settings for broker %d, but the brokers have the ids 1 to %d", id, cfg.Brokers)
		}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	saved, err := savedBrokers(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if saved > cfg.Brokers {
		return nil, fmt.Errorf("a cluster of %d cannot continue with %s, which has the data of %d brokers", cfg.Brokers, cfg.Dir, saved)
	}
	c := &Cluster{t: t, usualPorts: cfg.UsualPorts}
	c.life, c.end = context.WithCancel(context.WithoutCancel(ctx))
	for i := range cfg.Brokers {
		b, err := newBroker(ctx, c, i+1, cfg)
		if err != nil {
			c.Kill()
			return nil, err
		}
		b.joined = saved > 0
		c.brokers = append(c.brokers, b)
	}
	if saved == 0 {
		err = startAll(ctx, c.brokers[:1]) // broker 1 founds the cluster, and then the other brokers join it
	}
	if err == nil {
		err = startAll(ctx, c.brokers)
	}
	if err == nil {
		err = c.awaitVoters(ctx)
	}
	if err == nil {
		err = c.createMissing(ctx, cfg.Topics)
	}
	if err != nil {
		c.Kill()
		return nil, err
	}
	return c, nil
}

// startAll starts all given brokers that are down. They start at the same time.
func startAll(ctx context.Context, brokers []*Broker) error {
	var starts []*phase
	for _, b := range brokers {
		b.mu.Lock()
		if b.node == nil {
			starts = append(starts, b.launch(ctx))
		}
		b.mu.Unlock()
	}
	var errs []error
	for _, s := range starts {
		<-s.done
		errs = append(errs, s.err)
	}
	return errors.Join(errs...)
}

// pollInterval is the time between two checks of a broker's state. A broker does not report changes of its state.
const pollInterval = 2 * time.Millisecond

// awaitVoters waits until the metadata log is replicated, and all brokers are ready. From then on, the cluster survives the failure of a broker.
func (c *Cluster) awaitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err := poll(ctx, func() bool {
		n := c.brokers[0].serving()
		return n != nil && len(n.Broker().Quorum().Voters) > 2*c.expendable() && c.allReady()
	})
	if err != nil {
		return fmt.Errorf("wait until the metadata of the cluster is replicated: %w", err)
	}
	return nil
}

// allReady reports whether each broker serves clients, and lists all brokers.
func (c *Cluster) allReady() bool {
	return !slices.ContainsFunc(c.brokers, func(b *Broker) bool {
		n := b.serving()
		return n == nil || n.CheckReady() != nil || len(n.Broker().View().Brokers()) < len(c.brokers)
	})
}

// Healthy reports whether all brokers serve clients, and all replicas are in sync. After a fault, it shows when the cluster is ready
// for the next one.
func (c *Cluster) Healthy() bool {
	return c.allReady() && !slices.ContainsFunc(c.brokers, func(b *Broker) bool {
		n := b.serving()
		return n == nil || !n.Broker().ClusterHealth(c.life).Healthy
	})
}

func poll(ctx context.Context, holds func() bool) error {
	for tick := time.NewTicker(pollInterval); !holds(); {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// expendable returns how many brokers may fail at the same time. Even if all of them are voters of the metadata log, a majority of
// the voters remains.
func (c *Cluster) expendable() int {
	switch n := len(c.brokers); {
	case n >= 7:
		return 2
	case n >= 3:
		return 1
	}
	return 0
}

// hasMajority reports whether enough brokers are up for a majority of the voters of the metadata log, whichever brokers are voters.
func (c *Cluster) hasMajority() bool {
	down := 0
	for _, b := range c.brokers {
		if !b.isUp() {
			down++
		}
	}
	return down <= c.expendable()
}

// settingsOf returns the configuration of a broker, or an error that names the wrong settings.
func settingsOf(id int, cfg Config) (config.Config, error) {
	var settings []config.Setting
	for _, layer := range []map[string]string{defaults, cfg.Settings, cfg.BrokerSettings[id]} { // the last setting of a key counts
		for _, key := range slices.Sorted(maps.Keys(layer)) {
			settings = append(settings, config.Setting{Key: key, Value: layer[key], Origin: "setting " + key})
		}
	}
	loaded, err := config.Load(config.Sources{Flags: settings})
	if err != nil {
		return config.Config{}, err
	}
	for _, key := range slices.Sorted(maps.Keys(owned)) {
		if _, set := loaded.Static[key]; set {
			return config.Config{}, fmt.Errorf("setting %s cannot be changed: %s", key, owned[key])
		}
	}
	loaded.Static[keyNodeID] = strconv.Itoa(id)
	return loaded, nil
}

// directoryOf returns the directory for the data of a broker.
func directoryOf(id int, dir string) string {
	return filepath.Join(dir, "broker-"+strconv.Itoa(id))
}

// savedBrokers returns the highest id of a broker that has data in dir, or 0.
func savedBrokers(dir string) (saved int, err error) {
	if dir == "" {
		return 0, nil
	}
	for id := 1; id <= maxBrokers; id++ {
		switch _, err := os.Stat(directoryOf(id, dir)); {
		case err == nil:
			saved = id
		case !errors.Is(err, fs.ErrNotExist):
			return 0, err
		}
	}
	return saved, nil
}

// Addrs returns the addresses of all brokers for clients, as host:port, including the brokers that are down.
func (c *Cluster) Addrs() []string {
	addrs := make([]string, len(c.brokers))
	for i, b := range c.brokers {
		addrs[i] = b.Addr()
	}
	return addrs
}

// Bootstrap returns the same addresses as Addrs, separated by commas, as a client expects them in bootstrap.servers.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Addrs(), ",") }

// Broker returns the broker with an id. The ids begin with 1.
func (c *Cluster) Broker(id int) *Broker {
	c.t.Helper()
	if id < 1 || id > len(c.brokers) {
		c.fail("the cluster has no broker %d: the highest id is %d", id, len(c.brokers))
	}
	return c.brokers[id-1]
}

// Brokers returns all brokers, by id.
func (c *Cluster) Brokers() []*Broker { return slices.Clone(c.brokers) }

// CreateTopic creates a topic with up to three replicas, and returns once all brokers know it. Configs are settings of the topic, such as
// "cleanup.policy=compact". Topics that a client uses without CreateTopic are created automatically, with one partition.
func (c *Cluster) CreateTopic(name string, partitions int, configs ...string) {
	c.t.Helper()
	var values []wire.ConfigValue
	for _, setting := range configs {
		key, value, found := strings.Cut(setting, "=")
		if !found {
			c.fail("create topic %s: %q is not a setting: write KEY=VALUE", name, setting)
		}
		values = append(values, wire.ConfigValue{Name: key, Value: &value})
	}
	if err := c.createTopic(c.life, name, partitions, values); err != nil {
		c.fail("create topic %s: %v", name, err)
	}
}

// createMissing creates the topics of Config.Topics.
func (c *Cluster) createMissing(ctx context.Context, topics map[string]int) error {
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if err := c.createTopic(ctx, name, topics[name], nil); err != nil && !errors.Is(err, wire.TopicAlreadyExists) {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	return nil
}

func (c *Cluster) createTopic(ctx context.Context, name string, partitions int, configs []wire.ConfigValue) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	topic := wire.NewTopic{Name: name, Partitions: int32(min(partitions, 1<<30)), ReplicationFactor: -1, Configs: configs}
	for _, b := range c.brokers {
		if n := b.serving(); n != nil {
			if err := n.Broker().CreateTopics(ctx, []wire.NewTopic{topic}, false)[0].Err; err != nil {
				return err
			}
			return poll(ctx, func() bool { return c.knows(name) })
		}
	}
	return errors.New("no broker is up")
}

// patience is the time limit for changes of the cluster, such as a new topic. They usually take milliseconds, but the machine may be busy.
const patience = 30 * time.Second

func (c *Cluster) knows(topic string) bool {
	return !slices.ContainsFunc(c.brokers, func(b *Broker) bool {
		n := b.serving()
		if n == nil {
			return false
		}
		_, known := n.Broker().View().Topic(topic)
		return !known
	})
}

// await waits until holds returns true. The first argument describes this state of the cluster in the error message.
func (c *Cluster) await(what string, holds func() bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.life, patience)
	defer cancel()
	if err := poll(ctx, holds); err != nil {
		c.fail("wait until %s: %v", what, err)
	}
}

// Leader returns the leader of a partition. If the leader has failed, Leader waits until another broker has taken over.
func (c *Cluster) Leader(topic string, partition int) *Broker {
	c.t.Helper()
	var leader *Broker
	var mistake string
	begun := time.Now() //nolint:forbidigo // the brokers work in real time
	c.await(fmt.Sprintf("partition %d of topic %s has a leader", partition, topic), func() bool {
		newest, partitions := c.partition(topic, int32(partition))
		switch {
		case partitions == 0 && time.Since(begun) > newTopicDelay:
			mistake = fmt.Sprintf("topic %s does not exist: create it with CreateTopic, or produce to it", topic)
		case partitions > 0 && (partition < 0 || partition >= partitions):
			mistake = fmt.Sprintf("topic %s has no partition %d: the highest is %d", topic, partition, partitions-1)
		}
		if id := int(newest.Leader); id >= 1 && id <= len(c.brokers) && c.brokers[id-1].serving() != nil {
			leader = c.brokers[id-1]
		}
		return leader != nil || mistake != ""
	})
	if mistake != "" {
		c.fail("%s", mistake)
	}
	return leader
}

// newTopicDelay is how long Leader waits for a topic that no broker knows. A client may have just created this topic.
const newTopicDelay = time.Second

// partition returns a partition according to the broker with the newest metadata, and the number of partitions of the
// topic. The number is 0 if no broker knows the topic.
func (c *Cluster) partition(topic string, partition int32) (newest wire.Partition, partitions int) {
	newest.Leader = wire.NoBroker
	for _, b := range c.brokers {
		n := b.serving()
		if n == nil {
			continue
		}
		view := n.Broker().View()
		found, known := view.Topic(topic)
		if !known {
			continue
		}
		partitions = max(partitions, int(found.Partitions))
		if p, exists := view.Partition(found.ID, partition); exists && (newest.Replicas == nil || p.LeaderEpoch > newest.LeaderEpoch) {
			newest = p
		}
	}
	return newest, partitions
}

// CutPower ends the given brokers at the same time, like a power cut of their machines. It has the effect of Kill, and each
// broker also loses a random part of the data that it has not synced. rng chooses this part. Start restarts a broker.
// CutPower works only with data in memory, not with Config.Dir.
func (c *Cluster) CutPower(rng *rand.Rand, brokers ...*Broker) {
	c.t.Helper()
	if len(brokers) == 0 {
		c.fail("cannot call CutPower without brokers: pass one, or all from Brokers")
	}
	for _, b := range brokers {
		disk, inMemory := b.disk.(*memory)
		if !inMemory || c.life.Err() != nil {
			b.misused("CutPower", "its data is in a directory: call Kill, or leave Config.Dir empty")
			return
		}
		b.mu.Lock()
		b.settle(true)
		b.net.Load().kill()
		disk.cutPower(rng)
		b.mu.Unlock()
	}
	var ending sync.WaitGroup // ending takes time, so all brokers have lost their power before
	for _, b := range brokers {
		ending.Go(func() { b.kill() })
	}
	ending.Wait()
}

// Close stops all brokers. Clusters from Start and StartWith close automatically at the end of the test.
func (c *Cluster) Close() error {
	var err error
	c.close(func() {
		errs := make([]error, len(c.brokers))
		var stopping sync.WaitGroup // all brokers stop at the same time, because none has to take over partitions
		for i, b := range c.brokers {
			stopping.Go(func() {
				b.mu.Lock()
				if b.node == nil || b.net.Load().isDisturbed() {
					b.mu.Unlock()
					return // c.close() kills this broker afterwards
				}
				errs[i] = b.stop()
			})
		}
		stopping.Wait()
		err = errors.Join(errs...)
	})
	return err
}

// Kill is like Close, but ends all brokers at once, without a controlled shutdown.
func (c *Cluster) Kill() { c.close(func() {}) }

func (c *Cluster) close(stop func()) {
	c.closing.Do(func() {
		c.end()
		stop()
		var ending sync.WaitGroup
		for _, b := range c.brokers {
			ending.Go(func() {
				b.kill()
				b.ports.Load().release()
			})
		}
		ending.Wait()
		c.background.Wait()
	})
}

// isCutOff reports whether CutOff has disconnected the broker at an address from all other brokers.
func (c *Cluster) isCutOff(address string) bool {
	return slices.ContainsFunc(c.brokers, func(b *Broker) bool {
		return b.ports.Load().peers.Address == address && b.net.Load().isCut()
	})
}
