package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/troupe-mq/troupe/wire"
)

// SchemaRegistry returns a transport to the cluster's built-in schema registry, for any client of Confluent's HTTP API. Requests use the
// connections and the login of cl; their hosts and headers are ignored.
//
// A cluster without the registry answers with the status 503. If the broker is too old, the error wraps ErrUnsupportedVersion.
func (cl *Client) SchemaRegistry() http.RoundTripper { return registryTransport{cl} }

type registryTransport struct{ cl *Client }

// maxRegistryBody is above the limit of the registry, and below that of a frame. So the registry itself refuses a longer body.
const maxRegistryBody = 3 << 20

var errNoRegistry = wire.Errorf(wire.UnsupportedVersion, "a broker has an older version of Troupe, which has no schema registry: upgrade all brokers")

// RoundTrip implements http.RoundTripper.
func (t registryTransport) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	q := wire.RegistryRequest{Method: cmp.Or(r.Method, http.MethodGet), Target: r.URL.RequestURI()}
	if r.Body != nil {
		defer func() { _ = r.Body.Close() }()
		if q.Body, err = io.ReadAll(io.LimitReader(r.Body, maxRegistryBody)); err != nil {
			return nil, err
		}
	}
	var reply wire.RegistryResponse
	switch err := t.ask(r.Context(), &q, &reply); {
	case wire.Code(err) == wire.InvalidRequest:
		return nil, errNoRegistry
	case err != nil:
		return nil, err
	}
	status := int(reply.Status)
	return &http.Response{
		StatusCode: status, Status: fmt.Sprint(status, " ", http.StatusText(status)), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {"application/vnd.schemaregistry.v1+json"}}, Request: r,
		Body: io.NopCloser(bytes.NewReader(reply.Body)), ContentLength: int64(len(reply.Body)),
	}, nil
}

func (t registryTransport) ask(ctx context.Context, q *wire.RegistryRequest, reply *wire.RegistryResponse) error {
	if q.Method == http.MethodDelete { // a second deletion of the latest version would delete another one
		return t.cl.askOnce(ctx, wire.KindSchemaRegistry, q, reply)
	}
	_, err := t.cl.askOneAtATime(ctx, func(ctx context.Context, addr string) error {
		_, err := t.cl.askAddrs(ctx, []string{addr}, wire.KindSchemaRegistry, q, reply)
		return err
	})
	return err
}
