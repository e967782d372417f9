package embedded

import (
	"runtime"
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
