package node_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
	"github.com/troupe-mq/troupe/wire/slow"
)

// distantDialer opens connections with a long round trip. As in TCP, opening a connection takes one round trip.
type distantDialer struct{ roundTrip time.Duration }

func (d distantDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	select {
	case <-time.After(d.roundTrip):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	far, err := peer.NetDialer{}.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	near, relay := net.Pipe()
	go copyLate(far, relay, d.roundTrip/2)
	go copyLate(relay, far, d.roundTrip/2)
	return addressed{near, far}, nil
}

// addressed is one end of a pipe, with the addresses of a TCP connection.
type addressed struct {
	net.Conn
	tcp net.Conn
}

func (a addressed) LocalAddr() net.Addr  { return a.tcp.LocalAddr() }
func (a addressed) RemoteAddr() net.Addr { return a.tcp.RemoteAddr() }

// copyLate writes what it reads after a delay, and closes the writer at the end.
func copyLate(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 10_000)
	defer close(chunks)
	go func() {
		for c := range chunks {
			<-time.After(time.Until(c.due))
			_, _ = to.Write(c.data) // the reader of the other direction notices a broken connection
		}
		_ = to.Close()
	}()
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
	}
}

// distantPackets sends each packet after a delay.
type distantPackets struct {
	net.PacketConn
	delay time.Duration
}

func (p distantPackets) WriteTo(b []byte, to net.Addr) (int, error) {
	packet := bytes.Clone(b)
	time.AfterFunc(p.delay, func() { _, _ = p.PacketConn.WriteTo(packet, to) })
	return len(b), nil
}

func TestClusterWithTLSFormsAtLongRoundTrip(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const roundTrip = 600 * time.Millisecond
	issue := node.NewBrokerCertificates(t)
	opts, configs := make([]node.Options, 3), make([]config.Config, 3)
	var list []string
	for i := range opts {
		listener, packets := bindCluster(t)
		opts[i] = options(t, crashfs.New())
		opts[i].Cluster, opts[i].ClusterPackets = listener, distantPackets{packets, roundTrip / 2}
		opts[i].Dialer = distantDialer{roundTrip}
		list = append(list, listener.Addr().String())
	}
	for i, name := range []string{"one", "two", "three"} {
		configs[i] = joining(list...)
		configs[i].ClusterTLS = issue(name)
	}
	nodes := startAll(t, configs, opts)
	expectOneCluster(t, nodes...)
	eventually(t, "the cluster survives the failure of a broker", func() bool {
		h := nodes[0].Broker().ClusterHealth(t.Context())
		return h.Healthy && h.MayLose == 1
	})
	topic := wire.NewTopic{Name: "orders", Partitions: 1, ReplicationFactor: 3}
	if err := nodes[0].Broker().CreateTopics(t.Context(), []wire.NewTopic{topic}, false)[0].Err; err != nil {
		t.Errorf("creation of a topic = %v, want no error", err)
	}
}
