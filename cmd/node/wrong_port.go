package node

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// wrongPort answers connections to the wrong port: clients on the cluster port, brokers on the port for clients, and HTTP requests on
// both ports. Each answer names the right port.
type wrongPort struct {
	clients string             // address for clients
	brokers string             // address for other brokers
	admin   string             // URL of the admin server, or AdminOff
	tls     func() *tls.Config // returns the TLS configuration of the cluster port; nil without TLS
}

// wrongPortTimeout limits the time of a connection to the wrong port.
const wrongPortTimeout = 5 * time.Second

// client answers a native client on the cluster port. The first bytes of the connection, wire.Magic, were already read.
func (s *wrongPort) client(c net.Conn) {
	refuse(c, wire.Magic[:], wire.Errorf(wire.MismatchedEndpointType, "this port is for other brokers; clients connect to %s", s.clients))
}

// broker answers a broker whose --join list names the port for clients. Nothing was read from the connection yet.
func (s *wrongPort) broker(c net.Conn) {
	if _, err := readPreface(c, wrongPortTimeout); err != nil {
		_ = c.Close()
		return
	}
	if s.tls != nil {
		c = tls.Server(c, s.tls())
	}
	refuse(c, nil, wire.Errorf(wire.MismatchedEndpointType, "this port is for clients; use --join %s", s.brokers))
}

// refuse reads a frame, answers it with an error, and closes the connection. The answer begins with the bytes of the parameter "opening".
func refuse(c net.Conn, opening []byte, why error) {
	defer func() { _ = c.Close() }()                                        // an error after the answer does not matter
	if err := c.SetDeadline(time.Now().Add(wrongPortTimeout)); err != nil { //nolint:forbidigo // a socket deadline needs the real time
		return
	}
	frame, release, err := readFrame(c)
	if err != nil {
		return
	}
	defer release()
	_, _ = c.Write(wire.AppendFrame(opening, frame.Correlation, wire.KindFailed, &wire.Failure{Err: why}, 0)) // the client may have disconnected
}

// httpPrefaces are the first bytes of requests by browsers and Prometheus.
var httpPrefaces = [][4]byte{{'G', 'E', 'T', ' '}, {'H', 'E', 'A', 'D'}, {'P', 'O', 'S', 'T'}}

// browser returns a function that answers HTTP requests. The parameter "preface" has the bytes that were already read from the connection.
func (s *wrongPort) browser(preface []byte) func(net.Conn) {
	text := "This port of the broker does not speak HTTP. "
	if s.admin == config.AdminOff {
		text += "The admin server is off: start the broker with --admin host:port.\n"
	} else {
		text += "The console and the metrics are at " + s.admin + "/\n"
	}
	return func(c net.Conn) {
		defer func() { _ = c.Close() }()                                        // an error after the answer does not matter
		if err := c.SetDeadline(time.Now().Add(wrongPortTimeout)); err != nil { //nolint:forbidigo // a socket deadline needs the real time
			return
		}
		request := io.LimitReader(io.MultiReader(bytes.NewReader(preface), c), http.DefaultMaxHeaderBytes)
		if _, err := http.ReadRequest(bufio.NewReader(request)); err != nil {
			return
		}
		_, _ = fmt.Fprintf(c, "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"+
			"Content-Length: %d\r\nConnection: close\r\n\r\n%s", len(text), text)
	}
}
