// Package localport reserves ports of the loopback interface for temporary brokers, so that many clusters can run side by side.
package localport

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
	UsualClients  = 9092
	UsualAdmin    = 9644
	UsualRegistry = 8081
)

// Port is a port number of the loopback interface. Its UDP socket stays open while the broker is down, so that
// Reserve in other processes does not take the number.
type Port struct {
	Address string // host:port
	udp     *os.File
}

// Reserve returns a port that is free for both TCP and UDP: the first from the usual one upwards, or a random one if usual is 0.
func Reserve(ctx context.Context, usual int) (*Port, error) {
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
		return &Port{Address: address, udp: file}, nil
	}
	return nil, fmt.Errorf("no port from %d to %d is free: %w", first, lastPort, last)
}

// Listen opens the port for TCP and UDP.
func (p *Port) Listen(ctx context.Context) (net.Listener, net.PacketConn, error) {
	tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", p.Address)
	if err != nil {
		return nil, nil, err
	}
	udp, err := net.FilePacketConn(p.udp)
	if err != nil {
		return nil, nil, errors.Join(err, tcp.Close())
	}
	return tcp, udp, nil
}

// Release ends the reservation.
func (p *Port) Release() { _ = p.udp.Close() } // an error does not matter, because the socket only reserved the port
