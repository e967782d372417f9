package source

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/wire"
)

const (
	requestTimeout = 5 * time.Second
	fetchTimeout   = 30 * time.Second // besides the wait for batches; Kafka's request.timeout.ms
	// maxAnswerBytes has room for the largest batch that Kafka's socket.request.max.bytes admits by default.
	maxAnswerBytes = 110 << 20
)

// endpoint names a connection. Fetches have their own, since they wait for batches and for the source's quota.
type endpoint struct {
	address string
	fetches bool
}

// dialedKey is the key of a *atomic.Bool in the context of a request. It is set if the request opens a connection.
type dialedKey struct{}

var errClosed = errors.New("the client for the source is closed")

// ask sends a request to an address, and returns the answer of type A. It does not retry. Each answer counts as progress.
func ask[A kmsg.Response](ctx context.Context, c *Client, address string, q kmsg.Request) (none A, _ error) {
	e := endpoint{address, q.Key() == kmsg.Fetch.Int16()}
	client, err := c.connect(e)
	if err != nil {
		return none, err
	}
	if !e.fetches {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	answer, err := client.SeedBrokers()[0].Request(ctx, q)
	if err != nil {
		return none, c.explain(address, err)
	}
	wire.NoteProgress(ctx)
	return answer.(A), nil
}

// connect returns the franz-go client of an endpoint, which dials with its first request.
func (c *Client) connect(e endpoint) (*kgo.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.endpoints == nil {
		return nil, errClosed
	}
	if client := c.endpoints[e]; client != nil {
		return client, nil
	}
	timeout := requestTimeout
	if e.fetches {
		timeout = fetchTimeout
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9) // later versions lack the names of topics
	client, err := kgo.NewClient(kgo.SeedBrokers(e.address), kgo.Dialer(c.dial), kgo.SASL(c.mechanisms...),
		kgo.ClientID(wire.MirrorClientID), kgo.DisableClientMetrics(), kgo.MaxVersions(versions), kgo.MetadataMaxAge(time.Hour),
		kgo.RequestTimeoutOverhead(timeout), kgo.ConnIdleTimeout(2*time.Minute), kgo.BrokerMaxReadBytes(maxAnswerBytes))
	if err != nil {
		return nil, c.explain(e.address, err)
	}
	c.endpoints[e] = client
	return client, nil
}

func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if dialed, ok := ctx.Value(dialedKey{}).(*atomic.Bool); ok {
		dialed.Store(true)
	}
	if c.Dial != nil {
		return c.Dial(ctx, network, address)
	}
	dialer := &net.Dialer{Timeout: requestTimeout}
	if c.tls == nil {
		return dialer.DialContext(ctx, network, address)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: c.tls}).DialContext(ctx, network, address)
}

// explain turns the failure of a request into an error for operators.
func (c *Client) explain(address string, err error) error {
	where, check := "the source at "+address, "check the address and the network"
	if !slices.Contains(c.seeds, address) {
		where = fmt.Sprintf("the source's broker at %.300s", address)
		check = "if that broker runs, check that this cluster can reach its advertised.listeners"
	}
	refusal, refused := errors.AsType[*kerr.Error](err)
	certificate, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	socket, ofSocket := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, kerr.BrokerNotAvailable):
		return wire.Errorf(wire.BrokerNotAvailable, "%s is not ready: it is starting, or its metadata is stale", where)
	case refused:
		return refusedLogin(where, wire.ErrorCode(refusal.Code))
	case untrusted:
		return wire.Errorf(wire.InvalidConfig, "the TLS certificate of %s is not accepted: %v", where, certificate.Err)
	case plaintext:
		return wire.Errorf(wire.InvalidConfig, "%s does not speak TLS: check security.protocol", where)
	case ofSocket && socket.Op == "remote error":
		return wire.Errorf(wire.InvalidConfig, "%s refuses the TLS connection (%v): check the client's certificate", where, socket.Err)
	case errors.Is(err, context.DeadlineExceeded), ofSocket && socket.Timeout():
		return wire.Errorf(wire.RequestTimedOut, "%s does not answer in time: %s", where, check)
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed):
		return wire.Errorf(wire.NetworkException, "the request to %s was abandoned", where)
	case ofSocket && socket.Op == "dial":
		return wire.Errorf(wire.BrokerNotAvailable, "cannot connect to %s (%v): %s", where, socket.Err, check)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return wire.Errorf(wire.NetworkException, "%s has closed the connection: if that repeats, check the settings for TLS and SASL", where)
	}
	return wire.Errorf(wire.NetworkException, "the request to %s has failed: %.300v", where, err)
}

// refusedLogin leaves out the source's own message, which could repeat the password.
func refusedLogin(where string, code wire.ErrorCode) error {
	switch code {
	case wire.SASLAuthenticationFailed:
		return wire.Errorf(code, "%s refuses the login: check the user, the password and sasl.mechanism", where)
	case wire.UnsupportedSASLMechanism, wire.IllegalSASLState:
		return wire.Errorf(code, "%s does not offer this SASL mechanism: check sasl.mechanism and security.protocol", where)
	default:
		return wire.Errorf(code, "%s refuses the connection with %s", where, code.Name())
	}
}

// The errors of an entry in an answer that does not fit its request.
var (
	errOmitted    = errors.New("the source's answer is incomplete")
	errRepeated   = errors.New("the source's answer has the same entry twice")
	errImpossible = errors.New("the source's answer has impossible values")
)

// errorOf returns the error for a code in an answer, or nil.
func errorOf(code int16) error { return wire.ErrorCode(code).Err() }

// entries has the entries of an answer by their keys. The value of a repeated key is nil.
type entries[K comparable, V any] map[K]*V

func (e entries[K, V]) add(key K, value *V) {
	if _, repeated := e[key]; repeated {
		value = nil
	}
	e[key] = value
}

func (e entries[K, V]) find(key K) (*V, error) {
	switch value, found := e[key]; {
	case !found:
		return nil, errOmitted
	case value == nil:
		return nil, errRepeated
	default:
		return value, nil
	}
}

// text returns a nullable string of an answer.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
