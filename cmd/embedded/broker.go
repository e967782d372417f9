package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/localport"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
)

// Broker is a broker of a Cluster. After a restart, it has the same id and data, and the same address unless Move has changed it.
type Broker struct {
	cluster *Cluster
	id      int
	cfg     config.Config
	log     *slog.Logger
	ports   atomic.Pointer[ports]
	disk    brokerDisk
	net     atomic.Pointer[network] // connections since the last start

	mu       sync.Mutex
	starting *phase     // nil unless the broker is starting
	stopping *phase     // nil unless the broker is stopping
	node     *node.Node // nil unless the broker runs
	joined   bool       // whether the broker may already belong to a cluster
}

// phase is the start or the stop of a broker, which takes some time. A starting broker waits until enough
// brokers run for the cluster to have a controller.
type phase struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
}

// startTimeout limits the start of one broker. It is long, because the machine may be busy.
const startTimeout = time.Minute

func newBroker(ctx context.Context, c *Cluster, id int, cfg Config) (*Broker, error) {
	b := &Broker{cluster: c, id: id, log: cfg.Logger.With("broker", id)}
	b.net.Store(newNetwork())
	var err error
	if b.cfg, err = settingsOf(id, cfg); err != nil {
		return nil, err
	}
	b.cfg.Data, b.disk = []string{"/data"}, &memory{fs: crashfs.New()}
	if cfg.Dir != "" {
		b.cfg.Data, b.disk = []string{directoryOf(id, cfg.Dir)}, &directory{kernelBootID: disk.BootID()}
	}
	if err := b.assignPorts(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

const anyLocalPort = "127.0.0.1:0"

// assignPorts reserves new ports for the next start of the broker.
func (b *Broker) assignPorts(ctx context.Context) (err error) {
	reserve := func(usual int) (reserved *localport.Port) {
		if !b.cluster.usualPorts {
			usual = 0
		}
		if err == nil {
			reserved, err = localport.Reserve(ctx, usual)
		}
		return reserved
	}
	next := &ports{clients: reserve(localport.UsualClients), peers: reserve(0)}
	// These two conditions hold only the first time, so the console and the registry keep their addresses.
	if b.cfg.Admin == anyLocalPort {
		next.admin = reserve(localport.UsualAdmin)
	}
	if b.cfg.RegistryPort().Address == anyLocalPort {
		next.registry = reserve(localport.UsualRegistry)
	}
	if err != nil {
		next.release()
		return err
	}
	next.former = b.ports.Load()
	b.ports.Store(next)
	b.cfg.Listeners = config.ListenAt(next.clients.Address)
	b.cfg.Cluster = next.peers.Address
	if next.admin != nil {
		b.cfg.Admin = next.admin.Address
	}
	if next.registry != nil {
		b.cfg.Static[config.KeyRegistryListen] = strings.Replace(b.cfg.Static[config.KeyRegistryListen], anyLocalPort, next.registry.Address, 1)
	}
	return nil
}

// ID returns the id of the broker, as clients see it.
func (b *Broker) ID() int { return b.id }

// Addr returns the address for clients, as host:port.
func (b *Broker) Addr() string { return b.ports.Load().clients.Address }

// AdminAddr returns the address of the web console and the metrics, as host:port, or "" if the broker does not run.
// It also returns "" unless the setting admin.listener turns them on. With the value "127.0.0.1:0", each broker gets a free port,
// and keeps it across restarts.
func (b *Broker) AdminAddr() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil || b.cfg.Admin == config.AdminOff {
		return ""
	}
	return b.node.Ready().Admin
}

// RegistryAddr is like AdminAddr, for the schema registry and the setting schema.registry.listen.
func (b *Broker) RegistryAddr() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return ""
	}
	return b.node.Ready().Registry
}

// String returns a name for messages, such as "broker 2".
func (b *Broker) String() string { return "broker " + strconv.Itoa(b.id) }

// launch starts the broker in the background. The caller has locked b.mu.
func (b *Broker) launch(ctx context.Context) *phase {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	s := &phase{cancel: cancel, done: make(chan struct{})}
	traffic := newNetwork() // a started broker is neither paused nor cut off
	b.starting = s
	b.net.Store(traffic)
	b.cfg.Join = b.joinList()
	go func() {
		defer close(s.done)
		defer cancel()
		n, err := b.run(ctx, traffic)
		b.mu.Lock()
		defer b.mu.Unlock()
		b.starting, b.node = nil, n
		if err != nil {
			traffic.kill()
			b.disk.kill()
			s.err = fmt.Errorf("start %v: %w", b, err)
			return
		}
		b.joined = true
	}()
	return s
}

func (b *Broker) run(ctx context.Context, traffic *network) (*node.Node, error) {
	tcp, udp, err := b.ports.Load().peers.Listen(ctx)
	if err != nil {
		return nil, err
	}
	return node.Start(ctx, b.cfg, node.Options{
		FS: b.disk.open(), BootID: b.disk.bootID(), Logger: slog.New(untilKilled{b.log.Handler(), traffic}), Version: "embedded",
		Cluster: listener{tcp, traffic}, ClusterPackets: &packets{PacketConn: udp, network: traffic, closed: make(chan struct{})},
		Dialer: dialer{traffic, b.cluster}, ClientConn: traffic.client,
	})
}

// joinList returns the addresses at which the broker looks for its cluster. At the first start of a new cluster, broker 1 founds the
// cluster without a search, and the other brokers ask only broker 1. That is faster than if all brokers ask each other.
func (b *Broker) joinList() []string {
	brokers := b.cluster.brokers
	switch {
	case len(brokers) == 1 || b.id == 1 && !b.joined:
		return nil
	case !b.joined:
		brokers = brokers[:1]
	}
	list := make([]string, len(brokers))
	for i, other := range brokers {
		list[i] = other.ports.Load().peers.Address
	}
	return list
}

// Start starts the broker again after Kill, Stop or CutPower, and returns once clients can use it. If so many brokers are down
// that the cluster may have no controller, Start returns at once, and the broker is ready after enough others have started.
func (b *Broker) Start() {
	b.cluster.t.Helper()
	if !b.lockIfDown("Start") {
		return
	}
	s := b.launch(b.cluster.life)
	b.mu.Unlock()
	if !b.cluster.hasMajority() {
		b.cluster.background.Go(func() {
			if <-s.done; s.err != nil && !errors.Is(s.err, context.Canceled) {
				b.cluster.t.Errorf("embedded: %v", s.err)
			}
		})
		return
	}
	if <-s.done; s.err != nil {
		b.cluster.fail("%v", s.err)
	}
}

// lockIfDown locks b.mu and returns true if the broker is down. Otherwise it reports a misuse of the given method.
func (b *Broker) lockIfDown(method string) bool {
	b.cluster.t.Helper()
	b.mu.Lock()
	for b.stopping != nil { // another goroutine has called Stop
		b.await(b.stopping)
	}
	if b.node != nil || b.starting != nil || b.cluster.life.Err() != nil {
		b.mu.Unlock()
		b.misused(method, "it is running: call Kill or Stop first")
		return false
	}
	return true
}

// Kill ends the broker like SIGKILL: its connections break, and its data stays as it is. Start restarts the broker.
func (b *Broker) Kill() {
	b.cluster.t.Helper()
	if !b.kill() {
		b.misused("Kill", "it is down already")
	}
}

// kill ends the broker. It returns false if the broker was down already.
func (b *Broker) kill() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasUp := b.starting != nil || b.stopping != nil
	b.settle(true)
	if b.node == nil {
		return wasUp
	}
	b.net.Load().kill() // first the network, so that no client gets an answer about data that did not reach the disk
	b.disk.kill()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = b.node.Stop(ctx) // the errors only say that the network and the disk are closed
	b.node = nil
	return true
}

// settle waits until a start or a stop of the broker has ended. If the parameter "abort" is true, settle aborts the
// start or stop. The caller has locked b.mu, and settle unlocks it during the wait.
func (b *Broker) settle(abort bool) {
	for b.starting != nil || b.stopping != nil {
		p := cmp.Or(b.starting, b.stopping)
		if abort {
			p.cancel()
		}
		b.await(p)
	}
}

// await waits until a phase has ended. The caller has locked b.mu, and await unlocks it during the wait.
func (b *Broker) await(p *phase) {
	b.mu.Unlock()
	<-p.done
	b.mu.Lock()
}

// Stop ends the broker like SIGTERM: other brokers take over its partitions, and clients get their answers. Start restarts the broker.
func (b *Broker) Stop() {
	b.cluster.t.Helper()
	b.mu.Lock()
	b.settle(false)
	switch {
	case b.node == nil:
		b.mu.Unlock()
		b.misused("Stop", "it is down already")
	case b.net.Load().isPaused():
		b.mu.Unlock()
		b.misused("Stop", "it is paused: call Resume first, or call Kill")
	default:
		if err := b.stop(); err != nil {
			b.cluster.fail("stop %v: %v", b, err)
		}
	}
}

// stop ends the running broker like SIGTERM. The caller has locked b.mu, and stop unlocks it.
func (b *Broker) stop() error {
	ctx, cancel := context.WithCancel(context.Background())
	n, s := b.node, &phase{cancel: cancel, done: make(chan struct{})}
	b.node, b.stopping = nil, s
	b.mu.Unlock()
	err := n.Stop(ctx)
	if errors.Is(ctx.Err(), context.Canceled) { // by Kill, or by the end of the test
		err = nil
	}
	cancel()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.net.Load().kill()
	b.disk.kill()
	b.stopping = nil
	close(s.done)
	return err
}

// Move gives a broker that is down a new address, like that of a container on another machine. The broker keeps its data.
func (b *Broker) Move() {
	b.cluster.t.Helper()
	if !b.lockIfDown("Move") {
		return
	}
	err := b.assignPorts(b.cluster.life)
	b.mu.Unlock()
	if err != nil {
		b.cluster.fail("move %v: %v", b, err)
	}
}

// Pause suspends the broker like SIGSTOP, until Resume: its connections stay open, but it sends and receives nothing. Other brokers soon
// take over its partitions.
func (b *Broker) Pause() {
	b.cluster.t.Helper()
	b.change("Pause", func(n *network) string {
		if n.isPaused() {
			return "it is paused already"
		}
		n.pause()
		return ""
	})
}

// Resume ends a Pause.
func (b *Broker) Resume() {
	b.cluster.t.Helper()
	b.change("Resume", func(n *network) string {
		if !n.isPaused() {
			return "it is not paused"
		}
		n.resume()
		return ""
	})
}

// CutOff breaks the connections between this broker and all others, until Reconnect. Clients still reach the broker, but other brokers
// soon take over its partitions.
func (b *Broker) CutOff() {
	b.cluster.t.Helper()
	b.change("CutOff", func(n *network) string {
		switch {
		case len(b.cluster.brokers) == 1:
			return "the cluster has no other broker"
		case n.isCut():
			return "it is cut off already"
		}
		n.cutOff()
		return ""
	})
}

// Reconnect ends a CutOff.
func (b *Broker) Reconnect() {
	b.cluster.t.Helper()
	b.change("Reconnect", func(n *network) string {
		if !n.isCut() {
			return "it is not cut off"
		}
		n.reconnect()
		return ""
	})
}

// change calls apply with the network of the running broker. apply begins or ends a fault, and returns "". If the
// broker is in the wrong state for this, apply returns the reason, and change reports a misuse of the given method.
func (b *Broker) change(method string, apply func(*network) string) {
	b.cluster.t.Helper()
	b.mu.Lock()
	b.settle(false)
	why := "it is down: call Start first"
	if b.node != nil {
		why = apply(b.net.Load())
	}
	b.mu.Unlock()
	if why != "" {
		b.misused(method, why)
	}
}

func (b *Broker) misused(method, why string) {
	b.cluster.t.Helper()
	if b.cluster.life.Err() != nil {
		why = "the cluster is closed"
	}
	b.cluster.fail("cannot call %s for %v: %s", method, b, why)
}

// isUp reports whether the broker runs or starts, and can reach other brokers.
func (b *Broker) isUp() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return (b.node != nil || b.starting != nil) && !b.net.Load().isDisturbed()
}

// serving returns the running broker, or nil if the broker does not run, is paused or is cut off.
func (b *Broker) serving() *node.Node {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.net.Load().isDisturbed() {
		return nil
	}
	return b.node
}
