package client

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// GroupConsumer is a member of a consumer group. The members share the partitions of their topics: each partition belongs to one
// member at a time, and its next owner continues at the committed offset.
//
//	heartbeats, on a goroutine --> coordinator --> target: the partitions that this member should own
//	                                                  v
//	Poll --> advance: gives partitions back, then adds new ones
//	  |                                               v
//	  '----> records of owned partitions <-- Consumer, which reads ahead
//
// Partitions are added and removed only inside Poll and Close, so a program needs no lock for its own data about partitions. With
// AutoCommit, each call of Poll means that the program has processed all records that it got earlier. Before a partition goes to
// another member, this member commits the offsets of these records. Meanwhile it continues to read its other partitions. Only one
// goroutine should call Poll. Many goroutines may call the other methods at the same time.
type GroupConsumer struct {
	client *Client
	cfg    GroupConfig
	group  wire.GroupID
	reader *Consumer // reads the owned partitions; a signal on reader.ready also wakes Poll when the group has changed
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	polling             chan struct{}  // full while Poll or Close runs; capacity 1
	pollCallbacks       callbackCalls  // calls of OnAssigned, OnRevoked and OnLost
	closing             chan struct{}  // closed when Close begins, so that Poll returns
	closeDone           chan struct{}  // closed when Close has ended
	closeOnce           sync.Once      // selects the first call of Close
	stopOnce            sync.Once      // for the cleanup in stop, which Close and abandon may both call
	wakeHeartbeats      chan struct{}  // wakes runHeartbeats; capacity 1
	heartbeatsDone      chan struct{}  // closed after the last heartbeat
	commitCallbacks     callbacks      // callbacks of CommitAsync
	commitCallbacksDone sync.WaitGroup // the goroutine of commitCallbacks

	mu       sync.Mutex
	closed   bool
	inPoll   bool
	lastPoll time.Time // end of the last Poll
	membership
	assignment
	commits
}

// NewGroupConsumer joins a group and starts to read the partitions that the group assigns. The options name the topics:
//
//	g, err := c.NewGroupConsumer("billing", client.Topics("orders"))
func (cl *Client) NewGroupConsumer(group string, options ...GroupOption) (*GroupConsumer, error) {
	cfg := DefaultGroupConfig()
	for _, option := range options {
		option.applyToGroup(&cfg)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if group == "" {
		return nil, errors.New("group consumer: the group has no name")
	}
	orDefault(&cfg.ClientID, cl.cfg.Software)
	reading := cfg.Consumer
	reading.Topics, reading.Pattern = nil, nil // the group assigns single partitions, not whole topics
	reader, err := cl.newConsumer(reading)
	if err != nil {
		return nil, err
	}
	g := &GroupConsumer{
		client: cl, cfg: cfg, group: wire.GroupID(group), reader: reader,
		polling: make(chan struct{}, 1), closing: make(chan struct{}), closeDone: make(chan struct{}),
		wakeHeartbeats: make(chan struct{}, 1), heartbeatsDone: make(chan struct{}), lastPoll: now(),
	}
	g.commitCallbacks.init()
	g.memberID = newMemberID()
	g.owned = make(map[partitionID]PartitionName)
	g.revoked = make(map[partitionID]PartitionName)
	g.last = make(map[PartitionName]Offset)
	g.uncommitted = make(map[PartitionName]bool)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	if err := cl.subscribe(g); err != nil {
		g.cancel()
		return nil, errors.Join(err, reader.Close())
	}
	for _, name := range cfg.Consumer.Topics {
		cl.refresh.want(name, false)
	}
	if cfg.Consumer.Pattern != nil {
		cl.refresh.wantAll(1)
	}
	cl.refresh.request()
	g.commitCallbacksDone.Go(g.commitCallbacks.run)
	g.tasks.Go(g.runHeartbeats)
	return g, nil
}

// newMemberID returns a random member id in the format of Kafka's clients.
func newMemberID() wire.MemberID {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return wire.MemberID(base64.RawURLEncoding.EncodeToString(b[:]))
}

// Poll waits for records of the member's partitions. It returns the records of each partition in the order of their offsets.
// Partitions are added and removed during Poll: see GroupConfig.OnAssigned. With AutoCommit, the records that earlier calls have
// returned count as processed.
//
// Poll returns one of these errors:
//   - a *PartitionError if a partition cannot be read any further; the partition then stops until Seek
//   - ctx's error if ctx ends first, with the latest temporary problem, such as a missing topic
//   - the coordinator's error, in each call, if the group rejects the member; errors.As finds its Kafka ErrorCode
//   - ErrInCallback if a callback of this consumer calls Poll
//   - ErrClosed if the consumer or its client is closed
func (g *GroupConsumer) Poll(ctx context.Context) ([]Record, error) {
	if g.pollCallbacks.areCallers() || g.commitCallbacks.inCallback() {
		return nil, ErrInCallback
	}
	select {
	case g.polling <- struct{}{}:
		defer func() { <-g.polling }()
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-g.closing:
		return nil, ErrClosed
	}
	if err := g.enterPoll(); err != nil {
		return nil, err
	}
	defer g.leavePoll()
	if err := g.awaitTransactions(ctx); err != nil {
		return nil, err
	}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		if err := g.advance(); err != nil {
			return nil, err
		}
		timer.Reset(g.autoCommit(now()))
		records, err := g.reader.next()
		if len(records) > 0 || err != nil {
			return records, err
		}
		select {
		case <-g.reader.ready:
		case <-timer.C:
		case <-ctx.Done():
			return nil, pollError(ctx.Err(), g.problem())
		case <-g.closing:
			return nil, ErrClosed
		case <-g.ctx.Done():
			return nil, ErrClosed
		}
	}
}

func (g *GroupConsumer) enterPoll() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return ErrClosed
	}
	g.inPoll = true
	if g.state != joined {
		signal(g.wakeHeartbeats) // after MaxPollInterval without a Poll, the member stops trying to join, so it must try again now
	}
	return nil
}

func (g *GroupConsumer) leavePoll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inPoll, g.lastPoll = false, now()
}

// problem returns a temporary problem, or nil. If there are several, it prefers a problem of the member in its group, then a
// problem of g.reader, then the error of a topic.
func (g *GroupConsumer) problem() error {
	of := g.reader.problem()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lastProblem != nil {
		return g.lastProblem
	}
	m := g.client.meta.Load()
	for _, name := range g.cfg.Consumer.Topics {
		if t := m.topics[name]; of == nil && t != nil && t.err != nil {
			of = fmt.Errorf("topic %s: %w", name, t.err)
		}
	}
	return of
}

// Owned returns the partitions that the member owns, sorted.
func (g *GroupConsumer) Owned() []PartitionName {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ownedNames()
}

// MemberID returns the member's id in the group.
func (g *GroupConsumer) MemberID() string { return string(g.memberID) }

// Pause stops Poll from returning records of a partition. The pause lasts until the program calls Resume, or until the member gives the partition back.
func (g *GroupConsumer) Pause(topic string, partition int32) error {
	return g.reader.Pause(topic, partition)
}

// Resume ends a Pause.
func (g *GroupConsumer) Resume(topic string, partition int32) error {
	return g.reader.Resume(topic, partition)
}

// Seek continues to read a partition at another position. It does not commit.
func (g *GroupConsumer) Seek(topic string, partition int32, to Start) error {
	return g.reader.Seek(topic, partition, to)
}

// Positions returns the position in each of the member's partitions, sorted.
func (g *GroupConsumer) Positions() []Position { return g.reader.Positions() }

// clusterChanged implements subscriber: Poll looks for new topics in the metadata.
func (g *GroupConsumer) clusterChanged() { signal(g.reader.ready) }

// closeTimeout limits the time for the last commit and for leaving the group.
const closeTimeout = 10 * time.Second

// firstOffsetsTimeout limits how long Close waits for the first offsets: the offsets at which this member began to read its
// partitions. Close must commit them: see firstOffsets. This time is a part of closeTimeout.
const firstOffsetsTimeout = 3 * time.Second

// Close gives all partitions back and leaves the group, so that other members take over at once. But the group keeps the
// partitions of a static member until its session ends: see GroupConfig.Instance. With AutoCommit, Close commits all records that
// Poll has returned, and returns an error if that fails.
//
// Close waits for Poll and for running callbacks. But if a callback of CommitAsync calls Close, Close does not wait for this callback.
func (g *GroupConsumer) Close() error {
	if g.pollCallbacks.areCallers() {
		return ErrInCallback
	}
	var err error
	first := false
	g.closeOnce.Do(func() { first = true })
	switch {
	case first:
		close(g.closing)
		err = g.close()
		close(g.closeDone)
	case !g.commitCallbacks.inCallback(): // a callback must not wait for the first call of Close, which waits for the callback
		<-g.closeDone
	}
	return err
}

func (g *GroupConsumer) close() error {
	g.polling <- struct{}{}
	defer func() { <-g.polling }()
	g.mu.Lock()
	abandoned := g.closed
	g.closed, g.inPoll = true, true
	g.mu.Unlock()
	if abandoned {
		return nil
	}
	ctx, cancel := context.WithTimeout(g.ctx, closeTimeout)
	defer cancel()
	err := g.leaveGroup(ctx)
	g.client.unsubscribe(g)
	g.stop()
	return errors.Join(err, g.reader.Close())
}

// abandon implements subscriber: it ends the consumer without leaving the group, since the client has no connections any
// more.
func (g *GroupConsumer) abandon() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.stop()
}

func (g *GroupConsumer) stop() {
	g.mu.Lock()
	g.cancel() // no new task starts after this call
	g.mu.Unlock()
	g.tasks.Wait()
	g.commitCallbacks.close()
	if !g.commitCallbacks.inCallback() {
		g.commitCallbacksDone.Wait()
	}
	g.stopOnce.Do(func() {
		if g.cfg.Consumer.Pattern != nil {
			g.client.refresh.wantAll(-1)
		}
	})
}

// leaveGroup commits, gives the partitions back and leaves the group. Heartbeats continue until the commits have ended, because
// the commits need the member epoch from the latest heartbeat answer.
func (g *GroupConsumer) leaveGroup(ctx context.Context) error {
	var err error
	if g.joined() {
		err = g.releaseAll(ctx)
	} else {
		g.reportLost()
	}
	g.stopHeartbeats(ctx)
	g.mu.Lock()
	isMember, leave := g.state == joined, g.newHeartbeat(g.leavingEpoch())
	maybeJoined := g.state == joining && !g.lastSent.IsZero() // the group may have accepted the member although no answer has arrived
	g.mu.Unlock()
	if !isMember && !maybeJoined {
		return err
	}
	if maybeJoined {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lateAfter)
		defer cancel()
	}
	if _, leaveErr := g.client.askGroup(ctx, leave); leaveErr != nil && isMember && g.ctx.Err() == nil {
		err = errors.Join(err, fmt.Errorf("leave group %s: %w", g.group, leaveErr))
	}
	return err
}

// releaseAll commits the positions and gives all partitions back.
func (g *GroupConsumer) releaseAll(ctx context.Context) error {
	names := g.Owned() // without the partitions that were already passed to OnRevoked
	g.reader.withhold(names)
	g.awaitFirstOffsets(ctx, names)
	var err error
	if g.cfg.AutoCommit {
		err = g.CommitSync(ctx)
	} else if offsets := g.lockedFirstOffsets(names); len(offsets) > 0 {
		err = g.CommitSync(ctx, offsets...)
	}
	if !g.joined() {
		g.reportLost()
		return err
	}
	g.callback(g.cfg.OnRevoked, names)
	g.barrier(ctx)
	g.stopReading(names)
	return err
}

// awaitFirstOffsets waits until the member knows the offsets at which it began to read the partitions. It skips partitions whose
// first offset needs no commit. The comment of firstOffsets has the reason for these commits.
func (g *GroupConsumer) awaitFirstOffsets(ctx context.Context, names []PartitionName) {
	ctx, cancel := context.WithTimeout(ctx, firstOffsetsTimeout)
	defer cancel()
	g.mu.Lock()
	names = g.withoutCommit(names)
	g.mu.Unlock()
	g.reader.awaitFirstOffsets(ctx, names)
}

// reportLost removes the member's partitions and calls OnLost.
func (g *GroupConsumer) reportLost() {
	names := g.Owned()
	g.stopReading(names)
	g.callback(g.cfg.OnLost, names)
}

func (g *GroupConsumer) joined() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state == joined
}

// callback calls f with the given partitions, unless there are none.
func (g *GroupConsumer) callback(f func([]PartitionName), names []PartitionName) {
	if f == nil || len(names) == 0 {
		return
	}
	g.pollCallbacks.call(func() { f(slices.Clone(names)) })
}
