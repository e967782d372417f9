package testbed

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// FreeAddresses uses ports below 32768, because Linux assigns the ports from 32768 on to outgoing connections. Otherwise an outgoing
// connection could get the port of a stopped broker.
const (
	firstPort = 20_000
	lastPort  = 32_000
)

// given holds the ports that FreeAddresses has returned. They stay reserved until this process ends, because a stopped broker needs
// its port when it restarts.
var (
	given   = make(map[int]bool)
	givenMu sync.Mutex
)

// FreeAddresses returns n addresses of the loopback interface whose ports are free for TCP and UDP. It returns no address twice. On
// Linux, two running processes never get the same address either.
func FreeAddresses(n int) ([]string, error) {
	addresses := make([]string, 0, n)
	givenMu.Lock()
	defer givenMu.Unlock()
	begin := rand.IntN(lastPort - firstPort)
	for i := range lastPort - firstPort {
		port := firstPort + (begin+i)%(lastPort-firstPort)
		address := fmt.Sprintf("127.0.0.1:%d", port)
		if given[port] || !isFree(address) || !reserve(port) {
			continue
		}
		given[port] = true
		if addresses = append(addresses, address); len(addresses) == n {
			return addresses, nil
		}
	}
	return nil, errors.New("not enough free ports")
}

func isFree(address string) bool {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	_ = l.Close() // the listener was only a test
	p, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	_ = p.Close() // the listener was only a test
	return true
}
