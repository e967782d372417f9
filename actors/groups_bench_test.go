package actors

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// startOnDisk starts a broker that runs alone, with a real disk and in real time.
func startOnDisk(b *testing.B, path string) (broker *Broker, stop func()) {
	b.Helper()
	lastIncarnation++
	cfg := DefaultConfig()
	cfg.ID, cfg.Incarnation, cfg.ClusterID = 1, lastIncarnation, "cluster"
	cfg.Static = map[string]string{"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
	dc := storage.DefaultDirConfig()
	dc.Now, dc.BootID, dc.ReserveBytes = time.Now, "boot", 0
	logger := slog.New(slog.DiscardHandler)
	dir, err := storage.OpenDir(disk.OSFS{}, path, dc, logger)
	if err != nil {
		b.Fatal(err)
	}
	cfg.Registration = metadata.RegisterBroker{
		ID: 1, Incarnation: lastIncarnation, Host: "localhost", Port: 9092,
		Directories:     []metadata.DirectoryID{metadata.DirectoryID(dir.Identity().DirectoryID)},
		MetadataVersion: metadata.LatestMetadataVersion,
	}
	broker, err = Start(b.Context(), cfg, Dependencies{Dirs: []*storage.Dir{dir}, RaftID: 1, Now: time.Now, Logger: logger})
	if err != nil {
		b.Fatal(err)
	}
	return broker, func() {
		if err := broker.Stop(b.Context()); err != nil {
			b.Error(err)
		}
		if err := dir.Close(); err != nil {
			b.Error(err)
		}
	}
}

// awaitGroup waits until the coordinator of a group answers.
func awaitGroup(b *testing.B, broker *Broker, id wire.GroupID) {
	b.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Millisecond) {
		if _, err := broker.AskGroup(b.Context(), &wire.GroupHistory{Group: id}); err == nil {
			return
		}
	}
	b.Fatalf("the coordinator of group %s did not answer within a minute", id)
}

// How many fsynced OffsetCommit requests per second does one partition of the offsets topic handle?
func BenchmarkOffsetCommits(b *testing.B) {
	for _, groups := range []int{1, 100} {
		for _, callers := range []int{16, 256} {
			b.Run(fmt.Sprintf("groups=%d/callers=%d", groups, callers), func(b *testing.B) {
				broker, stop := startOnDisk(b, b.TempDir())
				defer stop()
				created := broker.CreateTopics(b.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false)
				if created[0].Err != nil {
					b.Fatal(created[0].Err)
				}
				awaitGroup(b, broker, "g-0")
				b.ReportAllocs()
				b.ResetTimer()
				var done atomic.Int64
				var all sync.WaitGroup
				for n := range callers {
					q := commitOf(wire.GroupID(fmt.Sprint("g-", n%groups)), "orders", 1)
					all.Go(func() {
						for done.Add(1) <= int64(b.N) {
							if reply, err := broker.AskGroup(b.Context(), q); err != nil || reply.Failure() != nil {
								b.Error(err, reply)
								return
							}
						}
					})
				}
				all.Wait()
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commits/s")
			})
		}
	}
}

// How many transactions per second can commit offsets in one partition of the offsets topic? Each one takes two fsynced
// batches: the offsets and the marker. No transaction coordinator takes part in this benchmark.
func BenchmarkTransactionalOffsetCommits(b *testing.B) {
	for _, producers := range []int{1, 16, 256} {
		b.Run(fmt.Sprintf("producers=%d", producers), func(b *testing.B) {
			broker, stop := startOnDisk(b, b.TempDir())
			defer stop()
			new(answering).answerFor(broker)
			created := broker.CreateTopics(b.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false)
			if created[0].Err != nil {
				b.Fatal(created[0].Err)
			}
			awaitGroup(b, broker, "g")
			b.ResetTimer()
			var done atomic.Int64
			var all sync.WaitGroup
			for n := range producers {
				all.Go(func() {
					of := wire.ProducerIdentity{Producer: wire.ProducerID(4000 + n)}
					for ; done.Add(1) <= int64(b.N); of.Epoch++ {
						q := commitOf("g", "orders", 1)
						q.Transaction = &wire.TransactionalCommit{ID: "tx", Identity: of, Version: wire.TransactionV2}
						reply, err := broker.AskGroup(b.Context(), q)
						if err != nil || reply.Failure() != nil {
							b.Error(err, reply)
							return
						}
						next := of
						next.Epoch++
						ended := make(chan error, 1)
						broker.groups.WriteMarker(0, &wire.TransactionMarker{Identity: next, Commit: true, Version: wire.TransactionV2}, func(err error) { ended <- err })
						if err := <-ended; err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "transactions/s")
		})
	}
}

// How long does a coordinator take to load a million offsets?
func BenchmarkLoadAMillionOffsets(b *testing.B) {
	for _, groups := range []int{100, 100_000} {
		b.Run(fmt.Sprintf("groups=%d", groups), func(b *testing.B) {
			const offsets = 1_000_000
			path := b.TempDir()
			broker, stop := startOnDisk(b, path)
			defer stop()
			created := broker.CreateTopics(b.Context(), []wire.NewTopic{{Name: "orders", Partitions: 10_000, ReplicationFactor: 1}}, false)
			if created[0].Err != nil {
				b.Fatal(created[0].Err)
			}
			awaitGroup(b, broker, "g-0")
			each := offsets / groups
			var all sync.WaitGroup
			var next atomic.Int64
			for range 64 {
				all.Go(func() {
					for {
						n := next.Add(1) - 1
						if n >= int64(groups) {
							return
						}
						q := &wire.CommitOffsets{Group: wire.GroupID(fmt.Sprint("g-", n)), Generation: wire.NoGeneration}
						for p := range each {
							q.Offsets = append(q.Offsets, wire.OffsetCommit{Topic: "orders", Partition: int32(p), Offset: 1, LeaderEpoch: wire.NoEpoch})
						}
						for {
							reply, err := broker.AskGroup(b.Context(), q)
							if errors.Is(err, wire.CoordinatorNotAvailable) {
								continue // too many requests at the same time
							}
							if err != nil || reply.Failure() != nil {
								b.Error(err, reply)
								return
							}
							break
						}
					}
				})
			}
			all.Wait()
			b.ReportAllocs()
			for b.Loop() {
				shard, err := broker.groups.Shard("g-0")
				if err != nil {
					b.Fatal(err)
				}
				broker.sys.Stop(shard.PID)
				<-shard.Gone
				awaitGroup(b, broker, "g-0")
			}
			b.ReportMetric(offsets*float64(b.N)/b.Elapsed().Seconds(), "offsets/s")
		})
	}
}
