package virtual

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// Broker is a machine on which "troupe broker" runs. A change of its fields applies to the next process.
type Broker struct {
	ID        int32 // broker id, if the brokers have joined in their order
	Host      string
	Config    config.Config
	SyncDelay time.Duration         // time for each sync
	WrapFS    func(disk.FS) disk.FS // adds faults that faultfs lacks; may be nil
	Files     int                   // limit of open files
	Devices   *Devices              // nil: the disks have no budget, and no syncfs

	world  *World
	mounts sync.Map // objects.Store by URL

	mu      sync.Mutex
	disk    *crashfs.FS // all data directories
	boots   int
	plugIn  func()   // ends the silence after a power cut; nil while the machine has power
	process *process // the last one; nil before the first
}

func (b *Broker) String() string { return b.Host }

// Start starts a process, and does not wait for it. If the process ends by itself, Start passes its error to mend, unless mend
// is nil. If mend returns true, another process starts.
func (b *Broker) Start(mend func(error) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.plugIn != nil {
		b.plugIn()
		b.plugIn = nil
	}
	b.startLocked(mend)
}

func (b *Broker) startLocked(mend func(error) bool) {
	b.disk = b.disk.Kill() // a process that has not stopped in time keeps neither locks nor access
	p := newProcess(b)
	b.process = p
	b.world.processes.Go(func() {
		defer close(p.exited)
		if p.run(); p.life.Err() != nil || mend == nil || !mend(p.err) {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if p.life.Err() == nil {
			b.startLocked(mend)
		}
	})
}

// Stop stops the broker as SIGTERM does, and waits for the end of its process.
func (b *Broker) Stop() {
	b.mu.Lock()
	p := b.process
	if p != nil {
		p.signal()
	}
	b.mu.Unlock()
	if p != nil {
		<-p.exited
	}
}

// Kill ends the process as SIGKILL does. Its connections break, its memory is lost, and the disk keeps all writes.
func (b *Broker) Kill() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.process.kill(false, func() { b.disk = b.disk.Kill() })
}

// CutPower turns the machine off until the next Start. Its connections go silent, and rng chooses which unsynced writes are lost.
func (b *Broker) CutPower(rng *rand.Rand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.plugIn == nil {
		b.plugIn = b.world.Network.Cut(b.Host, AnyHost)
	}
	b.process.kill(true, func() { b.disk = b.disk.Crash(rng) })
	b.boots++
}

func (b *Broker) last() *process {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.process
}

// Faults returns the file system of the present process. Its faults end with the process, but the caller must release its gates.
func (b *Broker) Faults() *faultfs.FS { return b.last().faults }

// Node returns the broker inside the process, or nil while it starts or stops.
func (b *Broker) Node() *node.Node { return b.last().running.Load() }

// Exited reports whether the process has ended, and returns its error.
func (b *Broker) Exited() (bool, error) {
	p := b.last()
	select {
	case <-p.exited:
		return true, p.err
	default:
		return false, nil
	}
}

// Ready returns nil if the broker serves clients. It suits World.Await.
func (b *Broker) Ready(context.Context) error {
	problem := errors.New("it is starting")
	if exited, err := b.Exited(); exited {
		problem = errors.Join(errors.New("its process has ended"), err)
	} else if n := b.Node(); n != nil {
		problem = n.CheckReady()
	}
	if problem != nil {
		return fmt.Errorf("broker %s: %w", b, problem)
	}
	return nil
}
