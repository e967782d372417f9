package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// A listener without TLS closes a connection that begins with a TLS handshake. A broker that stops does the same, so the client
// retries. To tell the two apart, a command that gets no answer asks each address again without TLS, and without its login.

// findMismatch returns an error with a remedy if each address that accepts connections disagrees with the command about TLS.
// It returns nil if waiting may still help.
func findMismatch(ctx context.Context, addresses []string, encrypts bool) error {
	var first error
	dialer := net.Dialer{Timeout: tryTimeout}
	for _, address := range addresses {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil {
			continue
		}
		suspect := !encrypts || rejectsTLS(ctx, conn, address)
		_ = conn.Close() // the connection was only a test of the address
		if !suspect {
			return nil
		}
		mismatch := mismatchAt(ctx, address, encrypts)
		if mismatch == nil {
			return nil
		}
		first = cmp.Or(first, mismatch)
	}
	return first
}

// rejectsTLS reports whether a server closes the connection during a handshake, or answers in another protocol.
func rejectsTLS(ctx context.Context, conn net.Conn, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address) // valid, since it was dialled
	err := tls.Client(conn, &tls.Config{ServerName: host}).HandshakeContext(ctx)
	_, otherProtocol := errors.AsType[tls.RecordHeaderError](err)
	socket, ofSocket := errors.AsType[*net.OpError](err)
	return otherProtocol || errors.Is(err, io.EOF) || ofSocket && socket.Op == "read"
}

// mismatchAt sends a request without TLS. It returns an error if the answer proves that the command cannot use the address.
func mismatchAt(ctx context.Context, address string, encrypts bool) error {
	c, err := client.NewWith(client.Config{Addrs: []string{address}})
	if err != nil {
		return err
	}
	answer := tryBrokers(ctx, c)
	_ = c.Close() // the client has nothing to flush
	switch {
	case needsTLS(answer) == encrypts:
		return nil
	case !encrypts:
		return explainLogin(answer)
	case answer == nil, errors.Is(answer, client.ErrNotAuthenticated), errors.Is(answer, wire.NotController):
		return fmt.Errorf("the broker at %s does not use TLS on this port, but the command does, because of %s; "+
			"leave that out, or give a port with TLS in --%s", address, tlsReason(ctx), flagBootstrap)
	case errors.Is(answer, wire.MismatchedEndpointType), speaksHTTP(answer):
		return explainOtherServer(answer, address)
	}
	return nil
}

// needsTLS reports whether an error is the answer of a listener with TLS to a client without TLS.
func needsTLS(err error) bool {
	return err != nil && strings.Contains(err.Error(), "this port needs TLS")
}
