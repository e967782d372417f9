package virtual

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/objects"
)

// process is one run of "troupe broker". Goroutines cannot be killed, so a killed process stops as usual. Meanwhile it reaches no
// disk, socket, store or log.
type process struct {
	world   *World
	cfg     config.Config
	options node.Options
	faults  *faultfs.FS
	sockets *endpoint

	life    context.Context // ends with a signal
	signal  context.CancelFunc
	reach   context.Context // ends when the process is dead
	die     context.CancelFunc
	running atomic.Pointer[node.Node] // nil while the broker starts or stops
	exited  chan struct{}
	err     error // valid once run has returned
}

func newProcess(b *Broker) *process {
	p := &process{
		world: b.world, cfg: b.Config, faults: faultfs.New(b.disk),
		sockets: &endpoint{network: b.world.Network, host: b.Host}, exited: make(chan struct{}),
	}
	p.life, p.signal = context.WithCancel(context.Background())
	p.reach, p.die = context.WithCancel(context.Background())
	p.faults.Slow("/", b.SyncDelay)
	p.options = node.Options{
		FS: p.faults, Logger: b.world.Log.logger(b.Host, p), BootID: fmt.Sprint("boot-", b.boots), Files: b.Files, Memory: 1 << 30,
		Dialer: p.sockets, SourceDialer: p.sockets.DialContext,
		Listen: func(address string) (net.Listener, error) { return p.sockets.listen(address), nil },
		OpenStore: func(url string, _ objects.Access) (objects.Store, error) {
			return storeClient{b, url, p.reach}, nil
		},
	}
	if b.WrapFS != nil {
		p.options.FS = b.WrapFS(p.faults)
	}
	if b.Devices != nil {
		p.options.FS = deviceFS{FS: p.options.FS, devices: b.Devices, faults: p.faults, disk: b.disk}
	}
	return p
}

func (p *process) run() {
	p.err = node.RunWithRestarts(p.life, p.cfg, p.options.Logger, p.serve)
	if p.life.Err() == nil {
		p.options.Logger.Error("the process has ended", "err", p.err)
	}
	p.die()
	p.sockets.end(false)
}

func (p *process) serve(cfg config.Config) error {
	time.Sleep(time.Millisecond) // endless restarts must not stop the clock
	options := p.options
	options.Cluster, options.ClusterPackets = p.sockets.listen(cfg.Cluster), p.sockets.listenPackets(cfg.Cluster)
	n, err := node.Start(p.life, cfg, options)
	if err != nil {
		return err
	}
	p.world.addTailCounter(n.StorageMetrics().TailAppends)
	p.running.Store(n)
	select {
	case <-p.life.Done():
	case err = <-n.Ended():
	}
	p.running.Store(nil)
	return errors.Join(err, n.Stop(context.Background()))
}

// kill calls takeDisk before the process begins its stop, which would write what a real kill loses.
func (p *process) kill(powerless bool, takeDisk func()) {
	p.die()
	p.sockets.end(powerless)
	takeDisk()
	p.signal()
}

// Level implements slog.Leveler.
func (p *process) Level() slog.Level {
	if p.reach.Err() != nil {
		return slog.LevelError + 1
	}
	return slog.LevelInfo
}
