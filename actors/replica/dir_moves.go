package replica

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// DirMoves moves replicas between the log directories of this broker, for clients and for the planner. It copies one log at a
// time, in the order of the requests. A restart of the broker drops the moves that are not decided yet. All methods may be called
// from any goroutine, and none waits for a move.
//
//	dir_moves.go       requests and their queue
//	dir_moves_run.go   the steps of one move
//	host_moves.go      what the Host knows of moves, and the recovery after a crash
//	topic_move.go      stops the replica for the last steps
type DirMoves struct {
	partitions *Partitions
	controller Controller
	dirs       []*storage.Dir
	host       atomic.Pointer[actor.PID] // the broker actor

	mu     sync.Mutex
	queue  []*dirMove                              // the first move is running; canceled moves stay until their turn
	moves  map[wire.TopicPartition]*dirMove        // the moves in the queue that are not canceled
	wishes map[wire.TopicID]map[int32]*storage.Dir // targets that clients have named for replicas that are not here yet
}

// dirMove is a move in the queue.
type dirMove struct {
	part     *Partition
	to       *storage.Dir
	byClient bool
	rate     atomic.Int64                 // bytes per second
	copy     atomic.Pointer[storage.Move] // nil until the copy begins
	ctx      context.Context              // ends when the move is canceled
	cancel   context.CancelFunc
}

// DirMove describes a running or waiting move between two log directories.
type DirMove struct {
	TP       wire.TopicPartition
	Topic    string
	From, To *storage.Dir
	Bytes    int64 // size of the log
	Copied   int64 // bytes in the copy
	Lag      int64 // estimated number of offsets that the copy lacks
	Rate     int64 // the planner's limit in bytes per second; metadata.Unthrottled for the move of a client
	ByClient bool
}

// NewDirMoves returns a DirMoves without moves. It moves logs only after a Host has started with it.
func NewDirMoves(partitions *Partitions, controller Controller, dirs []*storage.Dir) *DirMoves {
	return &DirMoves{
		partitions: partitions, controller: controller, dirs: dirs,
		moves: make(map[wire.TopicPartition]*dirMove), wishes: make(map[wire.TopicID]map[int32]*storage.Dir),
	}
}

// ErrNeedsUpgrade refuses moves between log directories, and cordons, while a broker may return to an older version.
var ErrNeedsUpgrade = wire.Errorf(wire.UnsupportedVersion, "the cluster does not support moves between log directories, or "+
	"cordoned directories, yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"")

// Move requests a move for the planner. A repeated request changes only the rate. A request for the replica's present directory
// cancels the planner's move. Move never changes the move of a client.
func (m *DirMoves) Move(tp wire.TopicPartition, to metadata.DirectoryID, bytesPerSecond int64) error {
	dir := findDir(m.dirs, to)
	if dir == nil {
		return wire.Errorf(wire.LogDirNotFound, "this broker has no log directory with id %.300q", to)
	}
	return m.request(tp, dir, max(1, bytesPerSecond), false)
}

// MoveForClient requests a move that replaces any other move of the replica. If the replica is not on this broker,
// MoveForClient returns REPLICA_NOT_AVAILABLE, and the move begins when the replica arrives.
func (m *DirMoves) MoveForClient(tp wire.TopicPartition, to *storage.Dir) error {
	return m.request(tp, to, metadata.Unthrottled, true)
}

func (m *DirMoves) request(tp wire.TopicPartition, to *storage.Dir, rate int64, byClient bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	part, before := m.partitions.Find(tp.Topic, tp.Partition), m.moves[tp]
	switch {
	case before != nil && before.byClient && !byClient:
		return wire.Errorf(wire.ReassignmentInProgress, "a client is moving the replica to %s", before.to.Path())
	case before != nil && before.to == to && before.part == part:
		before.byClient = byClient
		before.rate.Store(rate)
		return nil
	}
	stays := part != nil && m.dirOf(part) == to
	if stays && before == nil {
		return nil
	}
	if !stays {
		if err := m.validate(tp, part, to); err != nil {
			return err
		}
	}
	if part == nil {
		if byClient {
			m.wish(tp, to)
		}
		return wire.ReplicaNotAvailable
	}
	if before != nil {
		before.cancel() // if that is too late, the new move brings the log back
	}
	delete(m.wishes[tp.Topic], tp.Partition)
	move := &dirMove{part: part, to: to, byClient: byClient}
	move.rate.Store(rate)
	m.enqueue(move)
	return nil
}

// validate returns an error if a replica cannot move to a directory. The partition is nil if the replica is not here.
func (m *DirMoves) validate(tp wire.TopicPartition, part *Partition, to *storage.Dir) error {
	image := m.partitions.Sys.Image.Load()
	if _, exists := image.Partition(tp.Topic, tp.Partition); !exists {
		return wire.UnknownTopicOrPartition
	}
	if !image.SupportsDirMoves() {
		return ErrNeedsUpgrade
	}
	if m.Cordoned(to) {
		return wire.Errorf(wire.InvalidReplicaAssignment, "log directory %s is cordoned", to.Path())
	}
	var size int64
	if part != nil {
		if from := m.dirOf(part); from == nil || from.Err() != nil {
			return wire.Errorf(wire.KafkaStorageError, "the log directory of the replica is offline")
		}
		if log := part.Log(); log != nil {
			size = log.Size()
		}
	}
	return to.CheckRoomFor(size)
}

// dirOf returns the directory of a replica's log, or nil if the directory is missing.
func (m *DirMoves) dirOf(part *Partition) *storage.Dir {
	if log := part.Log(); log != nil {
		return log.Dir()
	}
	return m.homeOf(part.TP)
}

// homeOf returns the directory that the metadata image names for a replica, or nil. An image from before the registration of this
// process may be outdated, so it names none.
func (m *DirMoves) homeOf(tp wire.TopicPartition) *storage.Dir {
	sys := m.partitions.Sys
	image := sys.Image.Load()
	if self, _ := image.Registration(sys.Self); self.Incarnation != sys.Incarnation {
		return nil
	}
	id, _ := image.Directory(tp.Topic, tp.Partition, sys.Self)
	return findDir(m.dirs, id)
}

// enqueue adds a move to the queue. The caller holds the mutex.
func (m *DirMoves) enqueue(move *dirMove) {
	move.ctx, move.cancel = context.WithCancel(context.Background())
	m.moves[move.part.TP] = move
	if len(m.queue) > 2*len(m.moves) { // requests that replace each other must not fill the memory
		waiting := slices.DeleteFunc(m.queue[1:], func(other *dirMove) bool { return other.ctx.Err() != nil })
		m.queue = m.queue[:1+len(waiting)]
	}
	if m.queue = append(m.queue, move); len(m.queue) == 1 {
		m.partitions.Sys.Go(func() { m.work(move) })
	}
}

// finish removes the running move from the queue, and returns the next one, or nil.
func (m *DirMoves) finish(move *dirMove) *dirMove {
	m.mu.Lock()
	defer m.mu.Unlock()
	move.cancel()
	if m.moves[move.part.TP] == move {
		delete(m.moves, move.part.TP)
	}
	m.queue[0] = nil
	if m.queue = m.queue[1:]; len(m.queue) == 0 {
		return nil
	}
	return m.queue[0]
}

// wish remembers the target for a replica that is not here yet. The caller holds the mutex.
func (m *DirMoves) wish(tp wire.TopicPartition, to *storage.Dir) {
	if m.wishes[tp.Topic] == nil {
		m.wishes[tp.Topic] = make(map[int32]*storage.Dir)
	}
	m.wishes[tp.Topic][tp.Partition] = to
}

// replicaArrived begins the move that a client has requested before this broker had the replica.
func (m *DirMoves) replicaArrived(tp wire.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	to, part := m.wishes[tp.Topic][tp.Partition], m.partitions.Find(tp.Topic, tp.Partition)
	if to == nil || part == nil {
		return
	}
	delete(m.wishes[tp.Topic], tp.Partition)
	if m.moves[tp] == nil || m.moves[tp].part != part {
		move := &dirMove{part: part, to: to, byClient: true}
		move.rate.Store(metadata.Unthrottled)
		m.enqueue(move)
	}
}

// topicDeleted drops the wishes for a topic.
func (m *DirMoves) topicDeleted(id wire.TopicID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.wishes, id)
}

// Moves returns the running move, and then the waiting ones.
func (m *DirMoves) Moves() (moves []DirMove) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, move := range m.queue {
		part := move.part
		d := DirMove{TP: part.TP, Topic: part.Topic, From: m.dirOf(part), To: move.to, Rate: move.rate.Load(), ByClient: move.byClient}
		if c := move.copy.Load(); c != nil {
			d.From, d.Copied = c.From(), c.Copied()
		}
		d.Bytes = d.Copied
		if log := part.Log(); log != nil {
			d.Bytes = log.Size()
			d.Copied = min(d.Copied, d.Bytes)
			d.Lag = int64(float64(log.EndOffset()-log.StartOffset()) * float64(d.Bytes-d.Copied) / float64(max(d.Bytes, 1)))
		}
		if m.moves[part.TP] == move && d.From != nil && d.From != d.To {
			moves = append(moves, d)
		}
	}
	return moves
}

// Cordoned returns whether cordoned.log.dirs names a directory.
func (m *DirMoves) Cordoned(d *storage.Dir) bool { return isCordoned(m.partitions.Sys.Image.Load(), d) }

func isCordoned(image *metadata.Local, d *storage.Dir) bool {
	return slices.ContainsFunc(image.CordonedDirs(), func(item string) bool { return NamesDir(item, d.Path()) })
}

// NamesDir returns whether an item of cordoned.log.dirs names the log directory with a path. As in log.dirs, a relative path
// begins at the working directory of the broker.
func NamesDir(item, path string) bool {
	absolute, err := filepath.Abs(item)
	return item == "*" || item != "" && err == nil && absolute == path
}
