package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// virtualPatience is the longest wait for an expected state, in virtual time.
	virtualPatience = time.Minute
	// virtualData is the data directory of each broker of a virtualCluster.
	virtualData = "/data"
)

// virtualCluster has three whole brokers that run in virtual time (testing/synctest), with disks and a network in memory.
type virtualCluster struct {
	t       *testing.T
	network *memoryNetwork
	brokers []*virtualBroker // brokers 1, 2 and 3; broker 1 is the founder
	clients []io.Closer      // in the order of their creation
	log     virtualLog
}

// virtualBroker stands for a machine on which "troupe broker" runs.
type virtualBroker struct {
	cluster   *virtualCluster
	id        wire.BrokerID
	cfg       node.Config
	disk      *crashfs.FS
	openDelay time.Duration             // time that the process needs to list the files of a partition while it starts
	running   atomic.Pointer[node.Node] // nil unless the broker has started
	signal    context.CancelFunc        // asks the process to stop
	exited    chan struct{}             // closed when the process has ended
	err       error                     // error with which the process has ended; valid once exited is closed
}

// inVirtualCluster calls f with a cluster whose brokers have empty disks, and are not started yet.
func inVirtualCluster(t *testing.T, settings map[string]string, f func(*virtualCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &virtualCluster{t: t, network: newMemoryNetwork()}
		for id := range wire.BrokerID(3) {
			b := &virtualBroker{cluster: c, id: id + 1, cfg: localConfig(virtualData), disk: crashfs.New()}
			b.cfg.Listeners, b.cfg.Cluster = node.ListenAt(fmt.Sprintf("127.0.0.%d:9092", b.id)), fmt.Sprintf("127.0.0.%d:7946", b.id)
			b.cfg.Static = settings
			if id > 0 {
				b.cfg.Join = []string{c.brokers[0].cfg.Cluster}
			}
			c.brokers = append(c.brokers, b)
		}
		defer c.end()
		f(c)
	})
}

func (c *virtualCluster) end() {
	if c.network.flooded() {
		c.t.Errorf("the brokers have flooded the network with more than %d bytes", floodBytes)
	}
	if c.t.Failed() {
		c.t.Logf("warnings and errors of the brokers (TROUPE_TEST_LOG=1 prints their whole logs):\n%s", c.log.summary())
	}
	c.stopAtOnce()
	for _, closer := range slices.Backward(c.clients) {
		_ = closer.Close()
	}
	time.Sleep(time.Hour) // goroutines of libraries end after their timers
}

// stopAtOnce stops all brokers cleanly. They cannot reach each other meanwhile, so all leaders and ISRs stay as they are.
func (c *virtualCluster) stopAtOnce() {
	c.network.setDown(true)
	defer c.network.setDown(false)
	var stopping sync.WaitGroup
	for _, b := range c.brokers {
		stopping.Go(b.stop)
	}
	stopping.Wait()
}

// connect returns a new client, which the cluster closes at its end.
func (c *virtualCluster) connect(brokers ...*virtualBroker) *client.Client {
	cfg := client.Config{
		NoAutoCreate: true,
		Dial:         func(ctx context.Context, _, address string) (net.Conn, error) { return c.network.Dial(ctx, address) },
	}
	for _, b := range brokers {
		cfg.Addrs = append(cfg.Addrs, b.cfg.Listeners[0].Address)
	}
	cl, err := client.NewWith(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.clients = append(c.clients, cl)
	return cl
}

// await calls f until it returns nil.
func (c *virtualCluster) await(what string, f func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), virtualPatience)
	defer cancel()
	var last error
	for pause := 20 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		err := f(ctx)
		if err == nil {
			return
		}
		if c.network.flooded() {
			c.t.Fatalf("%s: %v", what, err)
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		time.Sleep(pause)
	}
	c.t.Fatalf("%s: not within %v: %v", what, virtualPatience, last)
}

// must calls f once, and ends the test if f fails.
func (c *virtualCluster) must(what string, f func(context.Context) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), virtualPatience)
	defer cancel()
	if err := f(ctx); err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

// start starts the process of the broker, and does not wait for it. If the process ends with an error, start calls
// mend, unless mend is nil. If mend returns true, the process starts again.
func (b *virtualBroker) start(mend func(error) bool) {
	ctx, signal := context.WithCancel(context.Background())
	b.signal, b.exited = signal, make(chan struct{})
	go func() {
		defer close(b.exited)
		for {
			b.err = b.serve(ctx)
			if ctx.Err() != nil {
				return
			}
			b.logger().Error("the process has ended", "err", b.err)
			if mend == nil || !mend(b.err) {
				return
			}
		}
	}()
}

// serve runs the broker as "troupe broker" does, which starts it again after some errors.
func (b *virtualBroker) serve(ctx context.Context) error {
	for cfg := b.cfg; ; time.Sleep(memoryLatency) {
		err := b.serveOnce(ctx, cfg)
		var left *node.LeftBehindError
		switch {
		case ctx.Err() != nil:
			return err
		case errors.As(err, new(*node.YieldedError)), errors.As(err, new(*node.DirectoryBackError)), errors.Is(err, node.ErrOutdatedMetadata):
		case errors.As(err, &left):
			cfg.Join = append(slices.Clone(cfg.Join), left.Join)
		default:
			return err
		}
	}
}

func (b *virtualBroker) serveOnce(ctx context.Context, cfg node.Config) (err error) {
	network := b.cluster.network
	n, err := node.Start(ctx, cfg, node.Options{
		FS: slowStart{b.disk, b.openDelay, &b.running}, Logger: b.logger(), BootID: "boot", Files: 4096, Memory: 1 << 30, Dialer: network,
		Cluster: network.listen(cfg.Cluster), ClusterPackets: network.listenPackets(cfg.Cluster),
		Listen: func(address string) (net.Listener, error) { return network.listen(address), nil },
	})
	if err != nil {
		return err
	}
	b.running.Store(n)
	select {
	case <-ctx.Done():
	case err = <-n.Ended():
	}
	b.running.Store(nil)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	return errors.Join(err, n.Stop(ctx))
}

// slowStart is a disk with the openDelay of a broker.
type slowStart struct {
	*crashfs.FS

	delay   time.Duration
	running *atomic.Pointer[node.Node]
}

func (s slowStart) ReadDir(name string) ([]fs.DirEntry, error) {
	if s.running.Load() == nil && strings.HasSuffix(name, "-0") {
		time.Sleep(s.delay)
	}
	return s.FS.ReadDir(name)
}

// stop stops the broker as SIGTERM does, and waits for the end of its process.
func (b *virtualBroker) stop() {
	if b.signal != nil {
		b.signal()
		<-b.exited
	}
}

// ready returns nil if the broker serves clients. It ends the test if the process of the broker has ended.
func (b *virtualBroker) ready(context.Context) error {
	select {
	case <-b.exited:
		b.cluster.t.Fatalf("broker %d has ended, and names no known remedy: %v", b.id, b.err)
	default:
	}
	n := b.running.Load()
	if n == nil {
		return fmt.Errorf("broker %d is starting", b.id)
	}
	if err := n.CheckReady(); err != nil {
		return fmt.Errorf("broker %d: %w", b.id, err)
	}
	return nil
}

func (b *virtualBroker) logger() *slog.Logger {
	if os.Getenv("TROUPE_TEST_LOG") != "" {
		return logTo(b.cluster.t, fmt.Sprint(b.id))
	}
	return slog.New(slog.NewTextHandler(&b.cluster.log, &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", b.id)
}

// virtualLog keeps the first line of each broker with each message.
type virtualLog struct {
	mu    sync.Mutex
	seen  map[string]bool
	lines []string
}

func (l *virtualLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	line := strings.TrimSpace(string(p))
	_, untimed, _ := strings.Cut(line, " ")
	message, rest, _ := strings.Cut(untimed, " on=")
	if key := message + rest[:1]; !l.seen[key] {
		if l.seen == nil {
			l.seen = map[string]bool{}
		}
		l.seen[key], l.lines = true, append(l.lines, fmt.Sprintf("%.600s", line))
	}
	return len(p), nil
}

func (l *virtualLog) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen, l.lines = nil, nil
}

func (l *virtualLog) summary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// diskCopy has the files of a data directory, by their paths in it. A path that ends with a slash is a directory.
type diskCopy map[string][]byte

// copyDisk returns the files of the broker. If the broker runs, they are all from one moment, as in a snapshot of its machine.
func (b *virtualBroker) copyDisk() diskCopy {
	t := b.cluster.t
	synctest.Wait()
	files := diskCopy{}
	for dirs := []string{""}; len(dirs) > 0; dirs = dirs[1:] {
		files[dirs[0]] = nil
		entries, err := b.disk.ReadDir(path.Join(virtualData, dirs[0]))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			name := dirs[0] + e.Name()
			if e.IsDir() {
				dirs = append(dirs, name+"/")
				continue
			}
			f, err := b.disk.OpenFile(path.Join(virtualData, name), os.O_RDONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			files[name], err = io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
			if err := errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return files
}

// isDirectory reports whether a path of a diskCopy is a directory. The empty path is the data directory.
func isDirectory(name string) bool { return name == "" || strings.HasSuffix(name, "/") }

// restoreDisk gives a stopped broker a disk with exactly the given files.
func (b *virtualBroker) restoreDisk(files diskCopy) {
	t := b.cluster.t
	b.disk = crashfs.New()
	for name, content := range files {
		dir, _ := path.Split(name)
		if err := b.disk.MkdirAll(path.Join(virtualData, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if isDirectory(name) {
			continue
		}
		f, err := b.disk.OpenFile(path.Join(virtualData, name), os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt(content, 0)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// wipe gives a stopped broker an empty disk.
func (b *virtualBroker) wipe() { b.disk = crashfs.New() }
