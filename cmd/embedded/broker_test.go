package embedded

import (
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// stops reports whether the broker is stopping.
func (b *Broker) stops() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stopping != nil
}

func TestStartWaitsUntilBrokerHasStopped(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]func(*Broker){
		"Start":          (*Broker).Start,
		"Kill and Start": func(b *Broker) { b.Kill(); b.Start() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := Start(t, 3)
			c.CreateTopic("orders", 3)
			b, stopped := c.Broker(2), make(chan struct{})
			go func() {
				defer close(stopped)
				b.Stop()
			}()
			for !b.stops() {
				runtime.Gosched()
			}
			restart(b)
			<-stopped
			if b.serving() == nil || b.net.Load().isolated() {
				t.Errorf("%v after Start is down or isolated, want it to work", b)
			}
		})
	}
}

func TestPowerCutChangesBootIDAndLosesUnsyncedFiles(t *testing.T) {
	t.Parallel()
	c := Start(t, 1)
	b, rng := c.Broker(1), rand.New(rand.NewPCG(1, 0))
	const cuts = 100 // a single power cut may lose nothing
	for i := range cuts {
		name, boot := "/unsynced-"+strconv.Itoa(i), b.disk.bootID()
		if _, err := b.disk.open().OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600); err != nil {
			t.Fatal(err)
		}
		c.CutPower(rng, b)
		if b.serving() != nil || b.disk.bootID() == boot {
			t.Fatalf("%v after CutPower runs or has its old boot id, want it down with another boot id", b)
		}
		if _, err := b.disk.open().OpenFile(name, os.O_RDONLY, 0); err != nil {
			return
		}
	}
	t.Errorf("unsynced files that were lost in %d power cuts = 0, want at least 1", cuts)
}

// earlierBoot is a directory before the machine has restarted. Older versions of this package always had this boot id.
type earlierBoot struct{ directory }

func (*earlierBoot) bootID() string { return firstBootID }

// RestartInEarlierBoot lets tests outside of this package use earlierBoot.
func (b *Broker) RestartInEarlierBoot() {
	b.Kill()
	b.disk = &earlierBoot{}
	b.Start()
}

func TestDirectoryHasBootIDOnEverySystem(t *testing.T) {
	t.Parallel()
	if got := (&directory{kernelBootID: "kernel"}).bootID(); got != "kernel" {
		t.Errorf("boot id = %q, want that of the kernel", got)
	}
	if first, next := new(directory).bootID(), new(directory).bootID(); first == "" || first != next {
		t.Errorf("boot ids without one from the kernel = %q and %q, want the same id twice", first, next)
	}
}
