package node_test

import (
	"context"
	"io/fs"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire/client"
)

// A client that requests much data and does not read it must not delay the stop.
func TestStopReturnsDespiteClientThatDoesNotRead(t *testing.T) {
	cfg := config.Default()
	cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = []string{t.TempDir()}, config.ListenAt("127.0.0.1:0"), "127.0.0.1:0", config.AdminOff
	n, err := node.Start(t.Context(), cfg, node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	address := n.Ready().Kafka
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	for range 24 {
		record := &kgo.Record{Topic: "events", Value: make([]byte, 900<<10)}
		if err := producer.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	producer.Close()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MaxBytes = 4, 50<<20
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 50 << 20
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.Partitions = "events", append(topic.Partitions, partition)
	fetch.Topics = append(fetch.Topics, topic)
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil { // the broker has started to answer
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		t.Fatalf("Stop while a client does not read its answer = %v, want no error within 3 s", err)
	}
}

// isSnapshot matches the file that a log with records writes when it is closed.
var isSnapshot = faultfs.Base("*.snapshot.tmp")

// slowSnapshots is a disk on which a log needs five seconds to close.
type slowSnapshots struct{ disk.FS }

func (s slowSnapshots) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if isSnapshot(name) {
		time.Sleep(5 * time.Second)
	}
	return s.FS.OpenFile(name, flag, perm)
}

// writeToNewTopic creates the topic "events", and writes a record to each of its partitions.
func writeToNewTopic(w *virtual.World, b *virtual.Broker, partitions int32) {
	cl := w.Connect(b)
	w.Must("create a topic", func(ctx context.Context) error {
		return cl.CreateTopic(ctx, client.NewTopic{Name: "events", Partitions: partitions})
	})
	w.Must("produce", func(ctx context.Context) error {
		producer, err := cl.NewProducer(client.WithPartitioner(client.Explicit))
		if err != nil {
			return err
		}
		w.CloseAtEnd(producer)
		var records []client.Record
		for partition := range partitions {
			records = append(records, client.Record{Topic: "events", Partition: partition})
		}
		_, err = producer.ProduceSync(ctx, records...)
		return err
	})
}

// stopAndWait stops a broker, and returns the duration of the stop and the error of the process.
func stopAndWait(b *virtual.Broker) (time.Duration, error) {
	began := time.Now()
	b.Stop()
	_, err := b.Exited()
	return time.Since(began), err
}

func TestStopGoesOnWhileLogsAreBeingClosed(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := w.NewCluster(1, map[string]string{})
		b := c.Brokers[0]
		b.WrapFS = func(fsys disk.FS) disk.FS { return slowSnapshots{fsys} }
		c.Found()
		writeToNewTopic(w, b, 200)
		if took, err := stopAndWait(b); err != nil || took < time.Minute {
			w.T.Errorf("stop on a slow disk = %v after %v, want no error after more than a minute", err, took)
		}
	})
}

func TestStopEndsAndNamesDiskOperationThatHangs(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := w.NewCluster(1, map[string]string{})
		c.Found()
		b := c.Brokers[0]
		writeToNewTopic(w, b, 20)
		hangs := func(name string) bool { return isSnapshot(name) && strings.Contains(name, "/events-7/") }
		defer b.Faults().HoldCalls(hangs, faultfs.Write).Release()
		took, err := stopAndWait(b)
		if err == nil || !strings.Contains(err.Error(), "/events-7/") || took > 15*time.Second {
			w.T.Errorf("stop while a write hangs = %v after %v, want an error with the file of events-7 within 15s", err, took)
		}
	})
}
