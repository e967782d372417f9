package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzMember is franz-go as a member of a group, or as a transactional producer.
type franzMember struct {
	franz
	client      *kgo.Client
	connections connections

	session       *kgo.GroupTransactSession // session of a member that commits its offsets in transactions
	inTransaction bool
}

// connections has the connections of a client that runs in this process. A test closes them to simulate the death of
// the client.
type connections struct {
	mu    sync.Mutex
	open  map[net.Conn]struct{}
	isCut bool
}

var errCut = errors.New("the test has closed the connections of this client")

func (l *connections) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	c, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCut {
		_ = c.Close()
		return nil, errCut
	}
	if l.open == nil {
		l.open = map[net.Conn]struct{}{}
	}
	l.open[c] = struct{}{}
	return c, nil
}

func (l *connections) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = true
	for c := range l.open {
		_ = c.Close()
	}
}

func openFranzMember(t *testing.T, bootstrap string) client {
	m := &franzMember{franz: franz{bootstrap}}
	t.Cleanup(m.die)
	return m
}

// die closes the connections of the member, so that it cannot leave its group.
func (m *franzMember) die() {
	m.connections.cut()
	if m.client != nil {
		m.client.Close()
	}
}

func (m *franzMember) do(ctx context.Context, r request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	if r.Op == "transact" {
		return m.transact(ctx, r)
	}
	return doAsMember(ctx, m, m.franz, r)
}

func (m *franzMember) join(r request) (err error) {
	balancer := map[string]kgo.GroupBalancer{
		"range": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(), "sticky": kgo.StickyBalancer(),
		"cooperative-sticky": kgo.CooperativeStickyBalancer(), "uniform": kgo.StickyBalancer(),
	}[r.Assignor]
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(m.bootstrap, ",")...), kgo.Dialer(m.connections.dial), kgo.ClientID("franz-go"),
		kgo.ConsumerGroup(r.Group), kgo.ConsumeTopics(r.Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.Balancers(balancer), kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(heartbeatInterval),
	}
	if r.Instance != "" {
		options = append(options, kgo.InstanceID(r.Instance))
	}
	if r.Protocol == modern {
		options = append(options, kgo.ServerSideBalancer())
	}
	if r.Pattern {
		options = append(options, kgo.ConsumeRegex())
	}
	if r.ID != "" {
		if m.session, err = kgo.NewGroupTransactSession(append(options, transactional(r.ID)...)...); err == nil {
			m.client = m.session.Client()
		}
		return err
	}
	m.client, err = kgo.NewClient(append(options, kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())...)
	return err
}

func (m *franzMember) leave(ctx context.Context) error {
	defer m.client.CloseAllowingRebalance()
	return m.client.LeaveGroupContext(ctx)
}

func (m *franzMember) poll(ctx context.Context, r request) (a answer, err error) {
	patience, cancel := context.WithTimeout(ctx, time.Duration(r.Millis)*time.Millisecond)
	defer cancel()
	defer m.client.AllowRebalance()
	fetches := m.client.PollRecords(patience, r.Count)
	for _, failed := range fetches.Errors() {
		if !errors.Is(failed.Err, context.DeadlineExceeded) {
			err = errors.Join(err, failed.Err)
		}
	}
	records := fetches.Records()
	for _, record := range records {
		a.Records = append(a.Records, fromFranz(record))
	}
	if len(records) > 0 {
		if failed := m.client.CommitRecords(ctx, records...); failed != nil && !isRebalance(failed) {
			err = errors.Join(err, fmt.Errorf("commit: %w", failed))
		}
	}
	return a, err
}

// isRebalance reports whether a commit failed because of a rebalance. Then the next owner of the partition reads the records again.
func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.StaleMemberEpoch)
}
