package replica

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// hangingReplica is a replica actor whose appends wait until the channel is closed.
type hangingReplica chan struct{}

func (h hangingReplica) Receive(ctx actor.Context) {
	if _, ok := ctx.Message().(*produceMsg); ok {
		<-h
	}
}

func TestHangingDiskHoldsUpAtMostOneConnection(t *testing.T) {
	for requestBytes, want := range map[int]int32{maxHereBytes: 1, maxHereBytes + 1: 0} {
		synctest.Test(t, func(t *testing.T) {
			ps, disk := new(Partitions), make(hangingReplica)
			defer close(disk)
			ps.Sys = system.New(system.Config{Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
			parts := make([]*Partition, 3)
			for i := range parts {
				parts[i] = newPartition("orders", wire.TopicPartition{Partition: int32(i)}, 1<<20, nil)
				parts[i].admission.open(ps.Sys.Root.Spawn(system.ChildProps(func() actor.Actor { return disk })))
			}
			ps.routes.set(wire.TopicID{}, parts)
			synctest.Wait()

			var waiting atomic.Int32
			for i := range parts {
				waiting.Add(1)
				go func() {
					request := wire.NewBuffer(requestBytes)
					ps.ProduceHere(&wire.Produce{Partition: int32(i), Batches: request.Bytes[:100], Buffer: request})
					waiting.Add(-1)
				}()
			}
			synctest.Wait()
			if got := waiting.Load(); got != want {
				t.Errorf("connections that wait with requests of %d bytes = %d, want %d", requestBytes, got, want)
			}
		})
	}
}

// sharingLeader is a leader with a share group, whose reads of the log wait until the channel is closed.
type sharingLeader struct {
	*replicaActor
	disk    chan struct{}
	reports atomic.Int32
}

func (l *sharingLeader) Receive(ctx actor.Context) {
	msg, ok := ctx.Message().(*logSynced)
	switch {
	case !ok:
	case msg.lent:
		l.leading(ctx) // panics if it goes on to the rules, which this leader lacks
	default:
		<-l.disk
		l.reports.Add(1)
	}
}

func TestLeaderWithShareGroupHandlesReportOutsideCommitter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := system.New(system.Config{Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		l := &sharingLeader{replicaActor: newReplica(replicaConfig{sys: sys}), disk: make(chan struct{})}
		l.shares.windows = map[wire.GroupID]*shareWindow{"workers": nil}
		l.self = sys.Root.Spawn(system.ChildProps(func() actor.Actor { return l }))
		synctest.Wait()

		l.reportSynced(storage.Synced{UpTo: 1, Lent: true})
		close(l.disk)
		synctest.Wait()
		if got := l.reports.Load(); got != 1 {
			t.Errorf("reports that the leader has got through its mailbox = %d, want 1", got)
		}
	})
}
