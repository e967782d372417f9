package clients

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Settings of group members. The drivers repeat them in their own code. 6 s is the shortest session timeout that brokers
// allow.
const (
	sessionTimeout    = 6 * time.Second
	heartbeatInterval = 500 * time.Millisecond
)

// settleLimit is the longest time that a test waits for a condition, for example until the members have committed all records. It is enough for slow
// clients, and for the session of a dead member to expire.
const settleLimit = 90 * time.Second

// testGroup is a consumer group with members that a test controls.
type testGroup struct {
	t            *testing.T
	bootstrap    string
	topic, group string
	partitions   int32
	produced     []int64 // end offset by partition
	admin        *kadm.Client
	// If forgiving is true, members continue after an error. Some clients expect the application to retry when a broker fails.
	forgiving bool

	mu   sync.Mutex
	seen map[place]string // last reader of each record
}

// place is the position of a record.
type place struct {
	partition int32
	offset    int64
}

// testMember is a member that polls and commits in the background until it leaves or dies.
type testMember struct {
	name   string
	client client
	group  *testGroup
	stop   context.CancelFunc
	done   chan struct{}

	mu    sync.Mutex
	read  map[place]bool
	fault error // error of the last poll
}

// member is a group member that uses franz-go or kcat. For these two clients, this package implements join, poll and
// leave. For other clients, the driver's program implements them.
type member interface {
	join(r request) error
	poll(ctx context.Context, r request) (answer, error)
	leave(ctx context.Context) error
}

// doAsMember passes join, poll and leave to the member, and all other requests to the client.
func doAsMember(ctx context.Context, m member, c client, r request) (answer, error) {
	switch r.Op {
	case "join":
		return answer{}, m.join(r)
	case "poll":
		return m.poll(ctx, r)
	case "leave":
		return answer{}, m.leave(ctx)
	}
	return c.do(ctx, r)
}

// newTestGroup creates a topic, and a group with the same name.
func newTestGroup(t *testing.T, partitions int32) *testGroup {
	t.Helper()
	return newTestGroupAt(t, bootstrap, partitions, 1)
}

func newTestGroupAt(t *testing.T, bootstrap string, partitions int32, replicas int16) *testGroup {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	c := &testGroup{
		t: t, bootstrap: bootstrap, topic: topicName(t), partitions: partitions, produced: make([]int64, partitions),
		admin: kadm.NewClient(client), seen: map[place]string{},
	}
	c.group = c.topic
	if _, err := c.admin.CreateTopic(t.Context(), partitions, replicas, nil, c.topic); err != nil {
		t.Fatal(err)
	}
	return c
}

// join starts a client, which joins the group and then polls in the background.
func (c *testGroup) join(k kind, how request) *testMember {
	c.t.Helper()
	h := &testMember{name: k.name, client: k.member(c.t, c.bootstrap), group: c, done: make(chan struct{}), read: map[place]bool{}}
	how.Op, how.Group = "join", c.group
	if how.Topic == "" {
		how.Topic = c.topic
	}
	if _, err := h.client.do(c.t.Context(), how); err != nil {
		c.t.Fatalf("join of a member with %s = %v, want no error", k.name, err)
	}
	ctx, stop := context.WithCancel(c.t.Context())
	h.stop = stop
	go h.work(ctx)
	c.t.Cleanup(func() { h.stop(); <-h.done })
	return h
}

func (h *testMember) work(ctx context.Context) {
	defer close(h.done)
	for ctx.Err() == nil {
		// The request must complete. Otherwise the next request would get the answer to this one.
		a, err := h.client.do(context.WithoutCancel(ctx), request{Op: "poll", Count: 1000, Millis: 200})
		if err != nil && h.group.forgiving && ctx.Err() == nil {
			h.group.t.Logf("%s continues after: %v", h.name, err)
			err = nil
			time.Sleep(heartbeatInterval)
		}
		h.mu.Lock()
		h.fault = err
		h.group.mu.Lock()
		for _, r := range a.Records {
			at := place{r.Partition, r.Offset}
			h.read[at], h.group.seen[at] = true, h.name
		}
		h.group.mu.Unlock()
		h.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// count returns how many records the member has read.
func (h *testMember) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.read)
}

// err returns the error that ended the member.
func (h *testMember) err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.fault
}

// partitions returns each partition p of which the member has read a record at or after the offset since[p].
func (h *testMember) partitions(since []int64) map[int32]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	found := map[int32]bool{}
	for at := range h.read {
		if at.offset >= since[at.partition] {
			found[at.partition] = true
		}
	}
	return found
}

// leave stops the polls of the member, and makes it leave the group.
func (h *testMember) leave() {
	h.group.t.Helper()
	h.stop()
	<-h.done
	if _, err := h.client.do(h.group.t.Context(), request{Op: "leave"}); err != nil {
		h.group.t.Fatalf("leave of %s = %v, want no error", h.name, err)
	}
}

// die kills the member before it can leave the group.
func (h *testMember) die() {
	h.group.t.Helper()
	h.stop()
	mortal, ok := h.client.(interface{ die() })
	if !ok {
		h.group.t.Fatalf("%s cannot be killed", h.name)
	}
	mortal.die()
	<-h.done
}

// produce writes n records to each partition.
func (c *testGroup) produce(n int) {
	c.t.Helper()
	var all []record
	for partition := range c.partitions {
		for i := range n {
			value := fmt.Appendf(nil, "%d/%d", partition, c.produced[partition]+int64(i))
			all = append(all, record{Partition: partition, Timestamp: firstTimestamp, Value: &value})
		}
		c.produced[partition] += int64(n)
	}
	produce(c.t, franz{c.bootstrap}, request{Topic: c.topic, Codec: "none", Acks: "all", Idempotent: true, Records: all})
}

// awaitCommitted waits until all records are read and committed. If a commit failed during a rebalance, the member commits again only after it has
// read further records. So if all records are read, but some are not committed after three seconds, awaitCommitted produces further records.
func (c *testGroup) awaitCommitted(members ...*testMember) {
	c.t.Helper()
	var missing string
	const patience = 3 * time.Second
	nudge := time.Now().Add(patience)
	for deadline := time.Now().Add(settleLimit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		for _, h := range members {
			if err := h.err(); err != nil {
				c.t.Fatalf("error of member %s = %v, want none", h.name, err)
			}
		}
		if missing = c.unread(); missing != "" {
			nudge = time.Now().Add(patience)
			continue
		}
		if missing = c.uncommitted(); missing == "" {
			return
		}
		if time.Now().After(nudge) {
			c.produce(1)
			nudge = time.Now().Add(patience)
		}
	}
	for _, h := range members {
		c.t.Logf("%s has read %d records", h.name, h.count())
	}
	c.t.Fatalf("after %s: %s; want all records read and committed", settleLimit, missing)
}

func (c *testGroup) unread() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for partition, end := range c.produced {
		for offset := range end {
			if _, ok := c.seen[place{int32(partition), offset}]; !ok {
				return fmt.Sprintf("no member has read offset %d of partition %d", offset, partition)
			}
		}
	}
	return ""
}

// offsets returns the committed offsets. It uses a new client, because an old client may keep sending requests to a dead
// coordinator.
func (c *testGroup) offsets() (kadm.OffsetResponses, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), answerLimit)
	defer cancel()
	return kadm.NewClient(client).FetchOffsets(ctx, c.group)
}

func (c *testGroup) uncommitted() string {
	offsets, err := c.offsets()
	if err != nil {
		return fmt.Sprintf("read the committed offsets: %v", err)
	}
	for partition, end := range c.produced {
		if got, ok := offsets.Lookup(c.topic, int32(partition)); !ok || got.Err != nil || got.At != end {
			return fmt.Sprintf("committed offset of partition %d = %d (%v), want %d", partition, got.At, got.Err, end)
		}
	}
	return ""
}

// awaitShared produces records until the members share the partitions: each member has read some of the new records, and no two members
// have read new records of the same partition.
func (c *testGroup) awaitShared(members ...*testMember) {
	c.t.Helper()
	var shares []map[int32]bool
	for deadline := time.Now().Add(settleLimit); time.Now().Before(deadline); {
		since := append([]int64{}, c.produced...)
		c.produce(3)
		c.awaitCommitted(members...)
		owners, all := map[int32]int{}, true
		shares = shares[:0]
		for _, h := range members {
			share := h.partitions(since)
			shares = append(shares, share)
			all = all && len(share) > 0
			for partition := range share {
				owners[partition]++
			}
		}
		if all && len(owners) == int(c.partitions) && maxOf(owners) == 1 {
			return
		}
	}
	for i, h := range members {
		c.t.Logf("%s has read records of partitions %v", h.name, shares[i])
	}
	c.t.Fatalf("after %s, %d members do not share the %d partitions, want each partition read by one member", settleLimit, len(members), c.partitions)
}

func maxOf(counts map[int32]int) int {
	most := 0
	for n := range maps.Values(counts) {
		most = max(most, n)
	}
	return most
}

// expectNothingBefore fails if the member has read a record below the given offsets. The group committed these offsets before the member joined.
func (h *testMember) expectNothingBefore(committed []int64) {
	h.group.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for at := range h.read {
		if at.offset < committed[at.partition] {
			h.group.t.Fatalf("%s has read offset %d of partition %d again, want only offsets from the committed offset %d on", h.name, at.offset, at.partition, committed[at.partition])
		}
	}
}
