package node

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// Brokers can send two kinds of requests to each other before they have links. With Hello, a broker asks another one for its
// cluster and identity. With JoinCluster, it asks to be registered in that cluster. Each request has its own connection, which
// carries a preface (four bytes that name the protocol), the frame of the request, and the frame of the answer.

const (
	// helloTimeout limits the time of a Hello. With TLS, a Hello takes three round trips.
	helloTimeout = 3 * time.Second
	// quickTimeout limits a lookup of a name, and the first Hellos of a starting broker. Most starts need no answer, so a
	// machine that is down must not delay them for long.
	quickTimeout = time.Second
	// joinTimeout limits the time of a JoinCluster, which the asked broker forwards to the controller.
	joinTimeout = 10 * time.Second
	// maxHelloFrame limits the size of a frame in bytes.
	maxHelloFrame = 64 << 10
	// maxHellos limits the requests that are answered at the same time.
	maxHellos = 64
)

// helloServer answers Hello and JoinCluster requests.
type helloServer struct {
	// self returns the current Hello of this broker.
	self func() wire.Hello
	// asked handles each received Hello, after the answer was sent.
	asked func(context.Context, wire.Hello)
	// register registers another broker.
	register func(context.Context, metadata.RegisterBroker) wire.JoinedCluster
	tls      func() *tls.Config // nil without TLS
	optional bool               // also answer brokers without TLS
	log      *slog.Logger
	slots    chan struct{}
}

// serve answers one request on a connection whose preface was read, and closes the connection.
func (r *helloServer) serve(ctx context.Context, c net.Conn) {
	defer func() { _ = c.Close() }() // nothing is left to send
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	default:
		return // the other broker retries
	}
	if err := r.answer(ctx, c); err != nil {
		r.log.Debug("cannot answer a hello or join request of another broker", "from", c.RemoteAddr().String(), "err", err)
	}
}

func (r *helloServer) answer(ctx context.Context, c net.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := setDeadline(ctx, c); err != nil {
		return err
	}
	defer closeWith(ctx, c)()
	encrypted := r.tls != nil
	if r.optional {
		var err error
		if c, encrypted, err = peer.BeginsTLS(c); err != nil {
			return err
		}
	}
	if encrypted {
		c = tls.Server(c, r.tls())
	}
	frame, release, err := readFrame(c)
	if err != nil {
		return err
	}
	defer release()
	var reply wire.Message
	switch frame.Kind {
	case wire.KindHello:
		var question wire.Hello
		if err := wire.Parse(frame.Body, &question); err != nil {
			return err
		}
		answer := r.self()
		reply = &answer
		defer r.asked(ctx, question) // after the answer was sent
	case wire.KindJoinCluster:
		var question wire.JoinCluster
		if err := wire.Parse(frame.Body, &question); err != nil {
			return err
		}
		answer := r.join(ctx, question, frame.Payload)
		reply = &answer
	default:
		reply = &wire.Failure{Err: wire.Errorf(wire.UnsupportedVersion, "this broker does not support requests of kind %d", frame.Kind)}
		frame.Kind = wire.KindFailed
	}
	_, err = c.Write(wire.AppendFrame(nil, frame.Correlation, frame.Kind, reply, 0))
	return err
}

func (r *helloServer) join(ctx context.Context, question wire.JoinCluster, registration []byte) wire.JoinedCluster {
	self := r.self()
	refuse := func(code wire.ErrorCode, format string, args ...any) wire.JoinedCluster {
		return wire.JoinedCluster{Err: wire.Errorf(code, format, args...), ClusterID: self.ClusterID, Broker: wire.NoBroker}
	}
	if question.ClusterID != self.ClusterID {
		return refuse(wire.InconsistentClusterID, "this broker belongs to cluster %q, not %.100q", self.ClusterID, question.ClusterID)
	}
	command, err := metadata.DecodeCommand(registration)
	if err != nil {
		return refuse(wire.InvalidRegistration, "the registration cannot be read: %v", err)
	}
	register, ok := command.(metadata.RegisterBroker)
	if !ok {
		return refuse(wire.InvalidRegistration, "a %T is no registration", command)
	}
	return r.register(ctx, register)
}

// helloClient sends Hello and JoinCluster requests to other brokers.
type helloClient struct {
	dialer   peer.Dialer
	tls      func() *tls.Config // nil without TLS
	optional bool               // also ask brokers without TLS
}

// hello asks the broker at an address for its cluster and identity.
func (a helloClient) hello(ctx context.Context, address string, self wire.Hello) (wire.Hello, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	var answer wire.Hello
	if err := a.ask(ctx, address, wire.KindHello, &self, nil, &answer); err != nil {
		return wire.Hello{}, err
	}
	if answer.Protocol != wire.HelloProtocol {
		return wire.Hello{}, fmt.Errorf("the broker at %s uses version %d of the Hello protocol, and this broker uses version %d",
			address, answer.Protocol, wire.HelloProtocol)
	}
	return answer, nil
}

// join asks another broker to register this broker in its cluster.
func (a helloClient) join(ctx context.Context, address, clusterID string, registration metadata.RegisterBroker) (wire.JoinedCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var answer wire.JoinedCluster
	question := wire.JoinCluster{Protocol: wire.HelloProtocol, ClusterID: clusterID}
	err := a.ask(ctx, address, wire.KindJoinCluster, &question, metadata.EncodeCommand(registration), &answer)
	return answer, err
}

// ask sends a frame and reads the answer.
func (a helloClient) ask(ctx context.Context, address string, kind wire.Kind, question wire.Message, payload []byte, answer wire.Message) error {
	err := a.askWith(ctx, address, kind, question, payload, answer)
	if a.optional && errors.Is(err, errNoTLS) {
		return helloClient{dialer: a.dialer}.askWith(ctx, address, kind, question, payload, answer)
	}
	return err
}

// errNoTLS means that the other broker closed the connection during the TLS handshake, as a broker without TLS does. The request
// was not sent yet, so the caller can send it on a connection without TLS.
var errNoTLS = errors.New("the broker has no TLS")

func (a helloClient) askWith(ctx context.Context, address string, kind wire.Kind, question wire.Message, payload []byte, answer wire.Message) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("ask the broker at %s: %w", address, err)
		}
	}()
	c, err := a.dialer.Dial(ctx, address)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the request is done
	if err := setDeadline(ctx, c); err != nil {
		return err
	}
	defer closeWith(ctx, c)()
	if _, err := c.Write(wire.HelloPreface[:]); err != nil {
		return err
	}
	if a.tls != nil {
		cfg := a.tls()
		cfg.ServerName, _, _ = net.SplitHostPort(address) // valid, since it was dialled
		secure := tls.Client(c, cfg)
		if err := secure.HandshakeContext(ctx); peer.LacksTLS(err) {
			return fmt.Errorf("%w: %w", errNoTLS, err)
		} else if err != nil {
			return err
		}
		c = secure
	}
	if _, err := c.Write(append(wire.AppendFrame(nil, questionCorrelation, kind, question, len(payload)), payload...)); err != nil {
		return err
	}
	in := bufio.NewReader(c)
	if begins, err := in.Peek(len("HTTP")); err == nil && string(begins) == "HTTP" {
		return errAdminPort
	}
	frame, release, err := readFrame(in)
	if err != nil {
		return err
	}
	defer release()
	switch frame.Kind {
	case kind:
		return wire.Parse(frame.Body, answer)
	case wire.KindFailed:
		var failure wire.Failure
		if err := wire.Parse(frame.Body, &failure); err != nil {
			return err
		}
		return failure.Err
	default:
		return errors.New("unexpected kind of answer")
	}
}

// questionCorrelation is the correlation id of every request. Its bytes are "\r\n\r\n": a web server reads them as the end of a
// malformed request, and answers at once instead of waiting for more bytes.
const questionCorrelation = 0x0d0a0d0a

var errAdminPort = wire.Errorf(wire.MismatchedEndpointType,
	"this port speaks HTTP, like the admin port of a broker; --join needs the --cluster port of a broker, which is 7946 by default")

// closeWith closes a connection when ctx ends, so that pending reads and writes return. The caller passes the underlying connection,
// not the TLS connection on top of it: the Close of a TLS connection first sends a message, which can block.
func closeWith(ctx context.Context, c net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = c.Close() })
}

func setDeadline(ctx context.Context, c net.Conn) error {
	deadline, _ := ctx.Deadline()
	return c.SetDeadline(deadline)
}

// readFrame reads a frame, which stays valid until the caller calls release.
func readFrame(c io.Reader) (frame wire.Frame, release func(), err error) {
	// If c is a bufio.Reader, NewReader returns c itself, so no buffered bytes are lost.
	frames := wire.NewFrameReader(bufio.NewReader(c), maxHelloFrame)
	buffer, err := frames.Next()
	if err != nil {
		return wire.Frame{}, nil, err
	}
	frame, err = wire.ParseFrame(buffer.Bytes)
	if err != nil {
		buffer.Release()
		return wire.Frame{}, nil, err
	}
	return frame, buffer.Release, nil
}
