package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/network"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// bed runs the brokers for the tests. Clients connect to each broker through a proxy:
//
//	test ──── proxy ──── broker
//
// While a broker is down, its proxy still accepts connections, and closes them at once. If the connections were refused,
// tests of franz-go would fail, because franz-go does not look for a coordinator again after a refused connection.
type bed struct {
	brokers               int
	settings              []string // further settings of the brokers, of the form KEY=VALUE
	ports                 []int    // ports of the proxies; nil for free ports
	binary                string
	killEvery, breakEvery time.Duration // 0 for never
	// awaitKill waits for the right moment to kill a broker. It returns an error if ctx ends earlier. awaitKill is nil if
	// any moment is right.
	awaitKill func(context.Context, *client.Client) error
	// sparesGroups makes one broker coordinate all consumer groups, and this broker is never killed. Some tests need this,
	// because they fail if the coordinator of their group dies.
	sparesGroups bool

	work     string    // temporary directory, which is kept if a test fails
	output   *os.File  // output of the tests, with a line for each kill of a broker
	progress io.Writer // messages for the user

	proxies []*network.Proxy
	cluster *testbed.Cluster
	client  *client.Client
	mu      sync.Mutex // held by a goroutine that stops or starts a broker
}

// groupSettings shorten the delay before the first rebalance of a group, and the heartbeat interval and session timeout of KIP-848 groups. When a new
// coordinator has loaded a group, the session timeouts of all members start again. So with a long timeout and frequent kills of brokers, a dead member
// could keep its partitions for minutes.
var groupSettings = []string{
	"--set", "group.initial.rebalance.delay.ms=500",
	"--set", "group.consumer.heartbeat.interval.ms=500", "--set", "group.consumer.session.timeout.ms=6000",
	"--set", "group.streams.heartbeat.interval.ms=500", "--set", "group.streams.session.timeout.ms=6000",
	"--set", "group.streams.initial.rebalance.delay.ms=500", "--set", "group.streams.num.standby.replicas=1",
}

// classicSession has the heartbeat interval and session timeout of Kafka Streams applications with the classic protocol. In
// that protocol, the client sets them, and not the broker. A stopped application remains in its group until the session
// timeout.
var classicSession = []string{"consumer.session.timeout.ms=6000", "consumer.heartbeat.interval.ms=500"}

// start starts the brokers.
func (b *bed) start(ctx context.Context) (err error) {
	flags := slices.Clone(groupSettings)
	for _, setting := range b.settings {
		flags = append(flags, "--set", setting)
	}
	if b.sparesGroups {
		flags = append(flags, "--set", "offsets.topic.num.partitions=1")
	}
	cfg := testbed.ClusterConfig{Binary: b.binary, Dir: b.work, Brokers: b.brokers, Flags: flags, ClientFront: b.front}
	if b.cluster, err = testbed.StartCluster(ctx, cfg); err != nil {
		b.close()
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err = b.cluster.AwaitVoters(ctx)
	if err == nil {
		b.client, err = client.New(b.cluster.Addresses()...)
	}
	if err != nil {
		b.close()
	}
	return err
}

// front starts the proxy of a broker.
func (b *bed) front(member int, address string) (string, error) {
	port := 0
	if b.ports != nil {
		port = b.ports[member]
	}
	p, err := network.NewProxyAt(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), address)
	if err != nil {
		return "", err
	}
	b.proxies = append(b.proxies, p)
	return p.Address(), nil
}

// bootstrap returns the addresses for clients, separated by commas.
func (b *bed) bootstrap() string {
	var addresses []string
	for _, p := range b.proxies {
		addresses = append(addresses, p.Address())
	}
	return strings.Join(addresses, ",")
}

func (b *bed) close() {
	if b.client != nil {
		_ = b.client.Close() // an error does not matter: this client has produced no records
	}
	if b.cluster != nil {
		b.cluster.Close()
	}
	for _, p := range b.proxies {
		p.Close()
	}
}

// withFaults calls run, and meanwhile kills brokers and breaks connections. It returns an error if killEvery is set, but
// no broker was killed. It also returns an error if a broker is down at the end, because it failed or could not restart.
func (b *bed) withFaults(ctx context.Context, run func(context.Context) ([]result, error)) ([]result, error) {
	running, end := context.WithCancelCause(ctx)
	var faults sync.WaitGroup
	faults.Go(func() {
		repeat(running, b.breakEvery, func() { b.proxies[rand.IntN(len(b.proxies))].Break() })
	})
	kills := 0
	faults.Go(func() {
		repeat(running, b.killEvery, func() {
			m, err := b.victim(running)
			if err != nil {
				return // a broker is down, or the tests have ended
			}
			killed, err := b.kill(ctx, m)
			if err != nil {
				end(err)
			}
			if killed {
				kills++
			}
		})
	})
	results, err := run(running)
	if cause := context.Cause(running); cause != nil {
		err = cause
	}
	end(nil)
	faults.Wait()
	fmt.Fprintf(b.progress, "brokers killed during the tests: %d\n", kills)
	if err == nil && b.killEvery > 0 && kills == 0 {
		err = fmt.Errorf("no broker was killed during the tests: use a --kill-every shorter than %v, or 0 for no kills", b.killEvery)
	}
	for _, m := range b.cluster.Members {
		if !m.Alive() {
			err = errors.Join(err, fmt.Errorf("broker %d does not run at the end of the tests", m.ID()))
		}
	}
	return results, err
}

// victim waits for the right moment, and returns the broker to kill.
func (b *bed) victim(ctx context.Context) (*testbed.Member, error) {
	if b.awaitKill != nil {
		if err := b.awaitKill(ctx, b.client); err != nil {
			return nil, err
		}
	}
	found := slices.Clone(b.cluster.Members)
	if b.sparesGroups {
		// Until the tests create a group, the offsets topic does not exist, and any broker may be killed.
		topics, err := b.client.DescribeTopics(ctx, wire.OffsetsTopic)
		switch {
		case err == nil:
			coordinator := topics[0].Partitions[0].Replicas[0] // the preferred leader, which leads because it is never killed
			found = slices.DeleteFunc(found, func(m *testbed.Member) bool { return m.ID() == coordinator })
		case !errors.Is(err, wire.UnknownTopicOrPartition):
			return nil, err
		}
	}
	return found[rand.IntN(len(found))], nil
}

// repeat calls f again and again until ctx ends, with a pause before each call. It does nothing if the pause is 0.
func repeat(ctx context.Context, every time.Duration, f func()) {
	if every <= 0 {
		return
	}
	for testbed.Sleep(ctx, every) == nil {
		f()
	}
}

// kill kills a broker with SIGKILL, and starts it again after up to 2 s. It does nothing and returns false if the broker is
// down.
func (b *bed) kill(ctx context.Context, m *testbed.Member) (killed bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !m.Alive() {
		return false, nil
	}
	b.note("killing broker %d", m.ID())
	m.Process().Kill()
	if err := testbed.Sleep(ctx, rand.N(2*time.Second)); err != nil {
		return true, err
	}
	if err := m.Start(ctx); err != nil {
		return true, fmt.Errorf("restart broker %d: %w", m.ID(), err)
	}
	b.note("broker %d runs again", m.ID())
	return true, nil
}

// note writes a line with the time to the output of the tests.
func (b *bed) note(format string, args ...any) {
	// An error does not matter: no test needs this line.
	_, _ = fmt.Fprintf(b.output, "%s suites: %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
