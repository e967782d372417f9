package main

import (
	"log/slog"
	"net"
)

// managerSocket is the environment variable with the address of the service manager's socket, as in sd_notify(3). systemd sets it for
// units of type notify.
const managerSocket = "NOTIFY_SOCKET"

// serviceManager reports the state of the broker to systemd, or to another service manager with the same protocol.
type serviceManager struct {
	socket string // path, or @ and an abstract name; "" without a service manager
	log    *slog.Logger
}

// ready reports that the broker serves clients. "systemctl status" shows the given text.
func (m serviceManager) ready(status string) { m.notify("READY=1\nSTATUS=" + status) }

// starting reports that the broker does not serve clients yet.
func (m serviceManager) starting() {
	m.notify("STATUS=starting, or waiting for the other brokers of the cluster")
}

// stopping reports that the broker stops.
func (m serviceManager) stopping() {
	m.notify("STOPPING=1\nSTATUS=handing partitions over to other brokers")
}

// extendTimeout asks the service manager not to kill the stopping broker in the next 30 s.
func (m serviceManager) extendTimeout() { m.notify("EXTEND_TIMEOUT_USEC=30000000") }

func (m serviceManager) notify(state string) {
	if m.socket == "" {
		return
	}
	err := func() error {
		socket, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: m.socket, Net: "unixgram"})
		if err != nil {
			return err
		}
		defer func() { _ = socket.Close() }() // the message has been sent
		_, err = socket.Write([]byte(state))
		return err
	}()
	if err != nil {
		m.log.Warn("cannot notify the service manager", "socket", m.socket, "err", err)
	}
}
