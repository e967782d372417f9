package client_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func TestSchemaRegistryOfOlderBrokerAdvisesUpgrade(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, _ *nativetest.Broker) {
		old, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := n.dial(ctx, network, addr)
			return oldConn{conn}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = old.Close() }()
		_, err = (&http.Client{Transport: old.SchemaRegistry()}).Get("/subjects") //nolint:bodyclose,noctx // there is no answer
		if !errors.Is(err, client.ErrUnsupportedVersion) || !strings.Contains(err.Error(), "upgrade all brokers") {
			t.Errorf("error = %v, want the advice to upgrade", err)
		}
	})
}
