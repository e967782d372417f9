package embedded

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
)

// Ports of brokers are below those that Linux assigns to outgoing connections (from 32768). Otherwise the system could assign the port of
// a broker that is down to an outgoing connection.
const (
	firstPort = 20_000
	lastPort  = 32_000
)

// The ports at which clients expect a broker, its console and a schema registry.
const (
	usualClientPort   = 9092
	usualAdminPort    = 9644
	usualRegistryPort = 8081
)

// ports are the ports of a broker.
type ports struct {
	clients, peers  *port
	admin, registry *port  // nil unless this package chooses the port
	former          *ports // the ports before Broker.Move; they stay reserved, so that old clients reach no other cluster
}

func (p *ports) release() {
	for ; p != nil; p = p.former {
		for _, reserved := range []*port{p.clients, p.peers, p.admin, p.registry} {
			if reserved != nil {
				reserved.release()
			}
		}
	}
}

// port is a port number of the loopback interface. Its UDP socket stays open while the broker is down, so that
// reservePort in other processes does not take the number.
type port struct {
	address string
	udp     *os.File
}

// reservePort returns a port that is free for both TCP and UDP: the first from the usual one upwards, or a random one if usual is 0.
func reservePort(ctx context.Context, usual int) (*port, error) {
	first, begin := usual, 0
	if usual == 0 {
		first, begin = firstPort, rand.IntN(lastPort-firstPort)
	}
	var last error
	for i := range lastPort - first {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(first+(begin+i)%(lastPort-first)))
		udp, err := new(net.ListenConfig).ListenPacket(ctx, "udp", address)
		if err != nil {
			last = err
			continue
		}
		tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			last = errors.Join(err, udp.Close())
			continue
		}
		file, err := udp.(*net.UDPConn).File() // a second descriptor of the same socket
		if err := errors.Join(err, tcp.Close(), udp.Close()); err != nil {
			return nil, err
		}
		return &port{address: address, udp: file}, nil
	}
	return nil, fmt.Errorf("no port from %d to %d is free: %w", first, lastPort, last)
}

// listen opens the port for TCP and UDP.
func (p *port) listen(ctx context.Context) (net.Listener, net.PacketConn, error) {
	tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", p.address)
	if err != nil {
		return nil, nil, err
	}
	udp, err := net.FilePacketConn(p.udp)
	if err != nil {
		return nil, nil, errors.Join(err, tcp.Close())
	}
	return tcp, udp, nil
}

func (p *port) release() { _ = p.udp.Close() } // an error does not matter, because the socket only reserved the port
