package client

import "testing"

// BenchmarkInCallback measures inCallback, which reports whether its caller runs inside a callback. In the benchmark "idle",
// no callback runs. In the benchmark "running", a callback runs on another goroutine.
func BenchmarkInCallback(b *testing.B) {
	var c callbacks
	c.init()
	go c.run()
	defer c.close()
	b.Run("idle", func(b *testing.B) {
		for b.Loop() {
			c.inCallback()
		}
	})
	b.Run("running", func(b *testing.B) {
		started, end := make(chan struct{}), make(chan struct{})
		defer close(end)
		c.put(func() {
			close(started)
			<-end
		})
		<-started
		for b.Loop() {
			c.inCallback()
		}
	})
}
