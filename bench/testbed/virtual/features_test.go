//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// features is what a seed has chosen for the whole run.
type features struct {
	Size           int // brokers at the start
	Disks          int // of each broker
	FewestReplicas int // there is a topic for each number of replicas from this one to three
	JournalBlocks  int // size of the ring; 0: no journal

	Latency, SyncDelay time.Duration
	Budget             virtual.Budget // of each disk
	Bandwidth          int64          // bytes per second from each broker
	Files              int            // limit of open files; 0: the default of package virtual

	Transactions, Groups, Shares   bool
	Compaction, Retention, Tiering bool
	Backups, Standby, Balancing    bool
	Registry                       bool
	BackupsBesideTiers             bool // backup.url is the store of the tiers; no seed chooses this
	NewProtocols                   bool // KIP-848 for groups, and KIP-890 for transactions
}

func chooseFeatures(seed uint64) features {
	rng := rand.New(rand.NewPCG(seed, 0))
	on := func() bool { return rng.IntN(2) == 0 }
	f := features{
		Size: pick(rng, 3, 3, 3, 3, 4, 5), Disks: pick(rng, 1, 1, 2), FewestReplicas: pick(rng, 1, 2, 2, 3),
		Latency: time.Duration(pick(rng, 1, 1, 5, 20)) * time.Millisecond, SyncDelay: time.Duration(pick(rng, 1, 5, 30)) * time.Millisecond,
		Transactions: on(), Groups: on(), Shares: on(), Compaction: on(), Retention: on(), Tiering: on(),
		Backups: on(), Standby: on() && rng.IntN(2) == 0, Balancing: on(), NewProtocols: on(), JournalBlocks: pick(rng, 4, 8, 16, 64),
		Registry: on(), Budget: virtual.Budget{Operations: pick[int64](rng, 300, 3000), Bytes: 16 << 20},
		Bandwidth: pick[int64](rng, 1<<20, 100<<20),
	}
	if len(f.topics()) < 3 {
		f.Disks = 1 // only a disk with several logs gets a journal
	}
	return f
}

const (
	tierURL   = "file:///tier"
	backupURL = "file:///backups"
)

// settings returns the settings of the brokers. They make background work frequent, and leave the detection of failures as it is.
func (f features) settings() map[string]string {
	settings := map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"log.cleaner.backoff.ms": "3000", "log.cleaner.dedupe.buffer.size": "1048576", "log.retention.check.interval.ms": "3000",
		"group.initial.rebalance.delay.ms": "0", "group.consumer.min.session.timeout.ms": "10000", "group.consumer.session.timeout.ms": "10000",
		"group.consumer.min.heartbeat.interval.ms": "1000", "group.consumer.heartbeat.interval.ms": "2000",
		"group.share.min.heartbeat.interval.ms": "1000", "group.share.heartbeat.interval.ms": "2000",
		"group.share.delivery.count.limit": "10", "group.share.record.lock.duration.ms": "15000", "balance.mode": "off",
		"log.journal.bytes": fmt.Sprint(f.JournalBlocks * journal.BlockBytes),
	}
	if f.Tiering {
		settings["remote.storage.url"], settings["remote.log.storage.system.enable"] = tierURL, "true"
		settings["remote.log.manager.task.interval.ms"], settings["store.delete.delay.ms"] = "2000", "2000"
	}
	if f.Backups {
		settings["backup.url"] = backupURL
	}
	if f.BackupsBesideTiers {
		settings["backup.url"] = tierURL
	}
	if f.Balancing {
		settings["balance.mode"], settings["balance.settle.ms"], settings["balance.gone.ms"] = "full", "5000", "15000"
	}
	return settings
}

// The topics of the load.
const (
	eventsTopic   = "events" // also read by the group and the share group
	pairTopic     = "pair"   // two replicas
	singleTopic   = "single" // one replica
	tieredTopic   = "tiered"
	recentTopic   = "recent" // short retention
	keysTopic     = "keys"   // compacted
	ordersTopic   = "orders"
	accountsTopic = "accounts" // written in transactions
)

// retention is the retention.ms of recentTopic, and the delete.retention.ms of keysTopic.
const retention = 20 * time.Second

// topic describes a topic of the load.
type topic struct {
	name       string
	partitions int32
	replicas   int16
	content    history.Content // "" if package history cannot judge the topic
	configs    map[string]string
}

func (f features) topics() (topics []topic) {
	add := func(wanted bool, t topic) {
		if wanted {
			topics = append(topics, t)
		}
	}
	var tiering map[string]string
	if f.Tiering {
		tiering = map[string]string{"remote.storage.enable": "true", "local.retention.ms": "3000"}
	}
	retentionMs := fmt.Sprint(retention.Milliseconds())
	recent := map[string]string{"retention.ms": retentionMs}
	maps.Copy(recent, tiering)
	compacted := map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": retentionMs}

	add(true, topic{eventsTopic, 2, 3, history.Log, nil})
	add(f.FewestReplicas <= 2, topic{pairTopic, 1, 2, history.Log, nil})
	add(f.FewestReplicas == 1, topic{singleTopic, 1, 1, history.Log, nil})
	add(f.Tiering, topic{tieredTopic, 1, 3, history.Log, tiering})
	add(f.Retention, topic{recentTopic, 1, 3, "", recent})
	add(f.Compaction, topic{keysTopic, 1, 3, history.Latest, compacted})
	add(f.Transactions, topic{ordersTopic, 1, 3, history.Orders, nil})
	add(f.Transactions, topic{accountsTopic, 2, 3, history.Transfers, tiering})
	return topics
}

func (t topic) places() (places []history.Place) {
	for partition := range t.partitions {
		places = append(places, history.Place{Topic: t.name, Partition: partition})
	}
	return places
}

func (s *scenario) createTopics() {
	for _, t := range s.topics() {
		s.createTopic(t)
	}
	if s.FewestReplicas == 1 { // a reassignment pins the topic, so the balancer does not move the only copy to a disk that is lost next
		s.reassign(singleTopic, 0, 1)
	}
	if s.Shares {
		s.Await("configure the share group", func(ctx context.Context) error {
			return s.admin.AlterConfigs(ctx, client.GroupConfigs(shareGroup), client.Set("share.auto.offset.reset", "earliest"))
		})
	}
}

func (s *scenario) createTopic(t topic) {
	configs := map[string]string{"internal.segment.bytes": "3000"}
	maps.Copy(configs, t.configs)
	s.Await("create the topic "+t.name, func(ctx context.Context) error {
		err := s.admin.CreateTopic(ctx, client.NewTopic{Name: t.name, Partitions: t.partitions, ReplicationFactor: t.replicas, Configs: configs})
		return ignore(err, wire.TopicAlreadyExists)
	})
}

// ignore returns nil for the error with which a repeated request says that an earlier one has succeeded.
func ignore(err, repeated error) error {
	if errors.Is(err, repeated) {
		return nil
	}
	return err
}

// lastingTopics returns the topics that a standby follows and a restore is compared in. Records expire in none of them.
func (f features) lastingTopics() []topic {
	return slices.DeleteFunc(f.topics(), func(t topic) bool { return t.name == recentTopic })
}

// foundOther starts a cluster that gets a copy of the scenario's.
func (s *scenario) foundOther(c *virtual.Cluster) {
	for _, b := range c.Brokers {
		s.equip(b)
	}
	c.Found()
}

func (s *scenario) equip(b *virtual.Broker) {
	if s.Registry {
		b.Config.Static["schema.registry.listen"] = b.Host + ":" + registryPort
	}
}

func (s *scenario) startStandby() {
	s.standby = s.NewCluster(1, features{}.settings())
	s.foundOther(s.standby)
	mirror := wire.MirrorConfig{Name: "standby", Source: virtual.Addresses(s.members), Topics: namesOf(s.lastingTopics())}
	if s.Registry {
		mirror.Topics = append(mirror.Topics, wire.SchemasTopic)
	}
	s.Must("create the mirror", func(ctx context.Context) error {
		_, err := s.Connect(s.standby.Brokers...).CreateMirror(ctx, client.NewMirror{MirrorConfig: mirror})
		return err
	})
}
