package node

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

func TestListenErrorNamesRemedy(t *testing.T) {
	for cause, want := range map[error]string{
		syscall.EADDRINUSE:    "stop the process that uses this one",
		syscall.EACCES:        "choose one from 1024 up",
		syscall.EADDRNOTAVAIL: "listen on 0.0.0.0, and set the address for clients with --advertise",
		syscall.ENOBUFS:       "choose another address",
	} {
		if err := cannotListen(config.KeyListen, fmt.Errorf("listen: %w", cause)); !strings.Contains(err.Error(), want) {
			t.Errorf("error for %v = %v, want one with %q", cause, err, want)
		}
	}
	if err := cannotListen(config.KeyCluster, syscall.EADDRNOTAVAIL); !strings.Contains(err.Error(), "--cluster-advertise") {
		t.Errorf("error for the cluster port = %v, want one with --cluster-advertise", err)
	}
}

func TestNameOfMachineOnLoopbackIsNoticed(t *testing.T) {
	loopback := &net.TCPAddr{IP: net.IPv4(127, 0, 1, 1), Port: 9092}
	for listen, want := range map[string]bool{"host1:9092": true, "localhost:9092": false, "127.0.1.1:9092": false} {
		if got := isBoundToLoopbackByName(listen, loopback); got != want {
			t.Errorf("warning for a listener at %s that is bound to %s = %v, want %v", listen, loopback, got, want)
		}
	}
}
