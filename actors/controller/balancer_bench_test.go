package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// BenchmarkBalanceMillionPartitions measures a round in which an empty broker has joined 999 others. It compares the time of the
// balancer, from the image and the reports to the commands, with the time that the controller actor spends on these commands.
func BenchmarkBalanceMillionPartitions(b *testing.B) {
	const brokers, topics = 1000, 100
	disk := crashfs.New()
	if err := disk.MkdirAll("/data", 0o755); err != nil {
		b.Fatal(err)
	}
	cfg := controllerTestConfig(disk)
	cfg.wal, cfg.snapshotBytes, cfg.static = wal.DefaultConfig(), 1<<30, map[string]string{"balance.settle.ms": "0"}
	r := startController(b, cfg)
	defer r.stop()
	do := func(command metadata.Command) {
		if _, err := r.ask(command); err != nil {
			b.Fatal(err)
		}
	}
	join := func(id wire.BrokerID) {
		do(metadata.RegisterBroker{
			ID: id, Incarnation: 1, Directories: []metadata.DirectoryID{metadata.DirectoryID(fmt.Sprint(id))}, Host: "localhost", Port: 9092,
			MetadataVersion: metadata.LatestMetadataVersion,
		})
		registration, _ := r.image.Load().Registration(id)
		do(metadata.ChangeBrokers{Brokers: []metadata.BrokerState{{ID: id, Epoch: registration.Epoch}}})
	}
	do(metadata.FoundCluster{ClusterID: "cluster"})
	for id := range wire.BrokerID(brokers - 1) {
		join(id + 1)
	}
	for n := range topics {
		do(metadata.CreateTopics{Topics: []wire.NewTopic{{Name: fmt.Sprint("t", n), Partitions: settings.MaxPartitionsPerRequest, ReplicationFactor: 3}}})
	}
	join(brokers)
	rules := reportedBalancer(r.image.Load(), cfg.now())

	var planning, controlling time.Duration
	for b.Loop() {
		began := time.Now()
		round := rules.Round(r.image.Load(), cfg.now())
		round.Status()
		planning += time.Since(began)
		before := r.busy.Load()
		for _, command := range round.Commands {
			do(command)
		}
		controlling += time.Duration(r.busy.Load() - before)

		b.StopTimer()
		image := r.image.Load()
		if image.MoveCount() == 0 {
			b.Fatalf("no move has begun, and the blockers are %+v; want moves to the new broker", round.Plan.Blockers)
		}
		undo := metadata.ChangeMoves{Index: image.Index()}
		for _, m := range round.Plan.Begin {
			undo.Cancel = append(undo.Cancel, balance.Cancel{TopicPartition: m.TopicPartition, Epoch: m.Epoch + 1})
		}
		do(undo)
		b.StartTimer()
	}
	b.ReportMetric(planning.Seconds()*1000/float64(b.N), "balancer-ms/op")
	b.ReportMetric(controlling.Seconds()*1000/float64(b.N), "controller-ms/op")
}

// reportedBalancer returns a Balancer to which each broker has reported one disk of 8 TiB, with logs of 16 to 1600 MiB.
func reportedBalancer(image *metadata.Image, now time.Time) *metadata.Balancer {
	logs := make(map[wire.BrokerID][]wire.LogSize)
	for _, name := range image.TopicNames() {
		topic, _ := image.Topic(name)
		for n := range topic.Partitions {
			p, _ := image.Partition(topic.ID, n)
			for _, id := range p.Replicas {
				logs[id] = append(logs[id], wire.LogSize{TopicPartition: wire.TopicPartition{Topic: topic.ID, Partition: n}, Bytes: int64(1+n%100) << 24})
			}
		}
	}
	rules := new(metadata.Balancer)
	for _, broker := range image.Brokers() {
		dir := wire.DirSizes{ID: fmt.Sprint(broker.ID), Size: 1 << 43, Free: 1 << 43, Logs: logs[broker.ID]}
		for _, log := range dir.Logs {
			dir.Free -= log.Bytes
		}
		rules.Report(broker.ID, 1, &wire.SizeReport{Dirs: []wire.DirSizes{dir}}, now)
	}
	return rules
}
