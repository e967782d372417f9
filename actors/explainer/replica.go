package explainer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/observer"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// stateTime limits how long the explainer waits until the brokers have described their replicas of a partition.
const stateTime = time.Second

// replicaState describes this broker's replica of a partition, the disk of the replica, and the connections to the brokers of
// the other replicas.
func (e *Explainer) replicaState(q *wire.ReplicaQuery) *wire.ReplicaState {
	image := e.Sys.Image.Load()
	s := &wire.ReplicaState{Broker: e.Sys.Self, End: wire.NoOffset, Tier: e.Replicas.TierStatus(q.Topic, q.Partition)}
	if p := e.Replicas.Find(q.Topic, q.Partition); p != nil {
		if log := p.Log(); log != nil {
			s.End = log.EndOffset()
		}
	}
	if id, known := image.Directory(q.Topic, q.Partition, e.Sys.Self); known {
		e.describeDisk(s, id)
	}
	state, _ := image.Partition(q.Topic, q.Partition)
	for _, id := range state.Replicas {
		if other, ok := image.Registration(id); ok && id != e.Sys.Self && e.Sys.Peers != nil {
			if !e.Sys.Peers.Linked(id, other.Incarnation) {
				s.Unlinked = append(s.Unlinked, id)
			} else if queued, limit := e.Sys.Remotes.Links.Queued(id); queued >= limit/2 {
				s.Congested = append(s.Congested, id)
			}
		}
	}
	return s
}

// describeDisk adds the path of a log directory, and the state of its disk, to the description of a replica.
func (e *Explainer) describeDisk(s *wire.ReplicaState, id metadata.DirectoryID) {
	at := slices.IndexFunc(e.Dirs, func(d *storage.Dir) bool { return metadata.DirectoryID(d.Identity().DirectoryID) == id })
	if at < 0 {
		s.Disk, s.Problem = wire.DiskOffline, observer.ErrNotMounted
		if len(e.Offline) == 1 {
			s.Directory = e.Offline[0]
		}
		return
	}
	dir, slow := e.Dirs[at], false
	s.Directory = dir.Path()
	s.Sync, slow = dir.SyncTime()
	overdue, hangs := dir.Overdue()
	switch {
	case dir.Err() != nil:
		s.Disk, s.Problem = wire.DiskOffline, wire.Errorf(wire.KafkaStorageError, "%.200v", dir.Err())
	case hangs:
		s.Disk, s.Problem = wire.DiskSlow, wire.Errorf(wire.KafkaStorageError, "%s", overdue.Complaint())
	case !dir.Writable():
		s.Disk = wire.DiskFull
	case slow:
		s.Disk = wire.DiskSlow
	}
}

// replicaStates asks brokers to describe their replicas of a partition. The result lacks brokers that do not answer in time.
func (e *Explainer) replicaStates(ctx context.Context, q *wire.ReplicaQuery, brokers []wire.BrokerID) (states []wire.ReplicaState) {
	ctx, cancel := context.WithTimeout(ctx, stateTime)
	defer cancel()
	var (
		asks sync.WaitGroup
		mu   sync.Mutex
	)
	for _, id := range brokers {
		asks.Go(func() {
			state := new(wire.ReplicaState)
			if id == e.Sys.Self {
				state = e.replicaState(q)
			} else if to, linked := e.Sys.Peer(id); !linked || e.Sys.Forwards.Call(ctx, to, wire.KindReplicaState, q, state) != nil {
				return // no connection, no answer in time, or an older version of Troupe
			}
			state.Broker = id
			mu.Lock()
			defer mu.Unlock()
			states = append(states, *state)
		})
	}
	asks.Wait()
	return states
}
