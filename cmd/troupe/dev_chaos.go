package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/cmd/localport"
)

// Before each kill and each restart, troupe dev --chaos pauses for a random time in this range. It is short, since many tests
// take only seconds.
const (
	shortestChaosPause = 500 * time.Millisecond
	longestChaosPause  = 2 * time.Second
)

// chaosHealthInterval is the time between two checks whether the cluster is ready for the next kill.
const chaosHealthInterval = 100 * time.Millisecond

// victim is the part of embedded.Broker that devChaos needs. Its methods panic if they fail.
type victim interface {
	fmt.Stringer
	Kill()
	Start()
}

// devChaos kills and restarts one broker at a time.
type devChaos struct {
	seed    uint64
	brokers []victim
	healthy func() bool
	now     func() time.Time

	kills int64
}

// start causes faults in the background until ctx ends, or until stop is called. stop also writes the summary.
func (c *devChaos) start(ctx context.Context) (stop func()) {
	note(ctx, "chaos: seed %d", c.seed)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	return func() {
		cancel()
		running.Wait()
		if c.kills == 0 {
			note(ctx, "chaos: no broker was killed, so no failover was tested: let the command run for some seconds")
			return
		}
		note(ctx, "chaos: %s; repeat with --seed %d", plural(c.kills, "kill"), c.seed)
	}
}

// run kills each broker once in each round, so that every leader and coordinator fails early.
func (c *devChaos) run(ctx context.Context) {
	defer func() {
		if failure := recover(); failure != nil {
			note(ctx, "chaos: no more brokers are killed: %v", failure)
		}
	}()
	rng := rand.New(rand.NewPCG(c.seed, 0))
	pause := func() bool {
		return elapses(ctx, shortestChaosPause+time.Duration(rng.Int64N(int64(longestChaosPause-shortestChaosPause))))
	}
	report := func(what string, b victim) { note(ctx, "chaos: %s %s %v", c.now().Format("15:04:05.000"), what, b) }
	for {
		for _, i := range rng.Perm(len(c.brokers)) {
			if !pause() || !c.awaitHealth(ctx) {
				return
			}
			c.brokers[i].Kill()
			c.kills++
			report("killed", c.brokers[i])
			if !pause() {
				return
			}
			c.brokers[i].Start()
			report("restarted", c.brokers[i])
		}
	}
}

// awaitHealth waits until the last victim has caught up. It returns false if ctx ends first.
func (c *devChaos) awaitHealth(ctx context.Context) bool {
	for !c.healthy() {
		if !elapses(ctx, chaosHealthInterval) {
			return false
		}
	}
	return true
}

// elapses waits for a time. It returns false if ctx ends first.
func elapses(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.NewTimer(d).C:
		return true
	case <-ctx.Done():
		return false
	}
}

// registryBalancer is a port that leads to the schema registry of a running broker. Many clients take only one URL, and could
// not survive the failure of its broker.
type registryBalancer struct {
	port     *localport.Port
	listener net.Listener
}

// openRegistryBalancer takes the registry's usual port or the next free one, or else a random port.
func openRegistryBalancer(ctx context.Context, usualPort bool) (*registryBalancer, error) {
	first := 0
	if usualPort {
		first = localport.UsualRegistry
	}
	port, err := localport.Reserve(ctx, first) // skips the ports of brokers that another troupe dev has just killed
	if err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", port.Address)
	if err != nil {
		port.Release()
		return nil, err
	}
	return &registryBalancer{port, listener}, nil
}

// serve relays connections until close is called.
func (b *registryBalancer) serve(ctx context.Context, cluster *embedded.Cluster) {
	for {
		client, err := b.listener.Accept()
		if err != nil {
			return
		}
		go relayToRegistry(context.WithoutCancel(ctx), client, cluster) // the command may go on after a signal
	}
}

func (b *registryBalancer) close() {
	_ = b.listener.Close() // the brokers end too
	b.port.Release()
}

// relayToRegistry connects a client with the first broker that runs, until one of the two closes its connection.
func relayToRegistry(ctx context.Context, client net.Conn, cluster *embedded.Cluster) {
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the other side sees an error as a closed connection
		_ = to.Close()
	}
	for _, b := range cluster.Brokers() {
		if registry, err := new(net.Dialer).DialContext(ctx, "tcp", b.RegistryAddr()); err == nil {
			go relay(registry, client)
			relay(client, registry)
			return
		}
	}
	_ = client.Close()
}
