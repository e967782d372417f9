package virtual

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire/client"
)

// World has the clusters, stores and clients of one test.
type World struct {
	T        *testing.T
	Network  *Network
	Log      *Log
	Patience time.Duration // limit of Await and Must

	clients   *endpoint
	clusters  []*Cluster
	processes sync.WaitGroup // includes killed brokers whose goroutines have not ended yet

	mu     sync.Mutex
	stores map[string]*objectstest.Memory // by URL
	open   []io.Closer                    // clients, in the order of their creation
	tails  []prometheus.Counter           // one for each start of a broker
}

// Run calls f with an empty world in virtual time, and then stops all brokers. If the test fails, Run saves their log in a file.
func Run(t *testing.T, f func(*World)) {
	t.Helper()
	log := &Log{}
	watch := watchClock(t, log)
	defer watch.end()
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Network: newNetwork(), Log: log, Patience: time.Minute, stores: map[string]*objectstest.Memory{}}
		w.clients = &endpoint{network: w.Network, host: ClientHost}
		go watch.countSeconds(t.Context())
		defer w.end()
		f(w)
	})
}

func (w *World) end() {
	if w.Network.flooded() {
		w.T.Errorf("the brokers have flooded the network with more than %d bytes", w.Network.FloodBytes)
	}
	if w.T.Failed() {
		w.T.Log(w.Log.save())
	}
	for _, c := range w.clusters {
		c.StopAtOnce()
	}
	for _, c := range slices.Backward(w.open) {
		_ = c.Close()
	}
	w.processes.Wait()
	time.Sleep(time.Hour) // goroutines of libraries end after their timers
}

// CloseAtEnd closes a client once the brokers have stopped.
func (w *World) CloseAtEnd(c io.Closer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open = append(w.open, c)
}

// Store returns the store that all brokers find at a URL.
func (w *World) Store(url string) *objectstest.Memory {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stores[url] == nil {
		w.stores[url] = objectstest.NewMemory()
	}
	return w.stores[url]
}

func (w *World) addTailCounter(c prometheus.Counter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tails = append(w.tails, c)
}

// TailAppends returns the sum of troupe_storage_tail_appends_total over all processes so far.
func (w *World) TailAppends() (sum int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.tails {
		var m dto.Metric
		_ = c.Write(&m) // a counter returns no error
		sum += int(m.GetCounter().GetValue())
	}
	return sum
}

// Dial opens a connection from ClientHost.
func (w *World) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return w.clients.DialContext(ctx, network, address)
}

// Connect returns a new client, which the world closes at its end.
func (w *World) Connect(brokers ...*Broker) *client.Client {
	c, err := client.NewWith(client.Config{Addrs: Addresses(brokers), NoAutoCreate: true, Dial: w.Dial})
	if err != nil {
		w.T.Fatal(err)
	}
	w.CloseAtEnd(c)
	return c
}

// Await calls f until it returns nil, and ends the test if that takes too long.
func (w *World) Await(what string, f func(context.Context) error) {
	w.T.Helper()
	ctx, cancel := context.WithTimeout(w.T.Context(), w.Patience)
	defer cancel()
	var last error
	for pause := 20 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		err := f(ctx)
		if err == nil {
			return
		}
		if w.Network.flooded() {
			w.T.Fatalf("%s: %v", what, err)
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		time.Sleep(pause)
	}
	w.T.Fatalf("%s: not within %v: %v", what, w.Patience, last)
}

// Must calls f once, and ends the test if f fails.
func (w *World) Must(what string, f func(context.Context) error) {
	w.T.Helper()
	ctx, cancel := context.WithTimeout(w.T.Context(), w.Patience)
	defer cancel()
	if err := f(ctx); err != nil {
		w.T.Fatalf("%s: %v", what, err)
	}
}
