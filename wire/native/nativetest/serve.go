package nativetest

import (
	"context"
	"net"
	"sync"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
)

// Serve accepts connections until stop is called, and serves them with s. All clients are anonymous clients of the listener
// wire.DefaultListener. stop returns the error of native.Server.Shutdown.
func Serve(s *native.Server, l net.Listener) (stop func(context.Context) error) {
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			caller := wire.Caller{Principal: wire.Anonymous, Host: wire.HostOf(c.RemoteAddr()), Listener: wire.DefaultListener}
			serving.Go(func() { s.ServeConn(c, caller, nil) })
		}
	})
	return func(ctx context.Context) error {
		_ = l.Close()
		defer serving.Wait()
		return s.Shutdown(ctx)
	}
}
