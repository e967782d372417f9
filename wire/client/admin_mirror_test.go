package client_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func (b forgetfulBroker) ChangeMirror(ctx context.Context, q wire.ChangeMirror) error {
	defer b.answer()
	return b.Broker.ChangeMirror(ctx, q)
}

func TestDeletionOfMirrorSucceedsOnceIfAnswerIsLost(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		var lose atomic.Bool
		n.replace("b1:9092", forgetfulBroker{b, n, &lose})
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.CreateMirror(t.Context(), client.NewMirror{MirrorConfig: wire.MirrorConfig{Name: "old", Source: []string{"a:1"}}}); err != nil {
			t.Fatal(err)
		}
		if all, err := c.DescribeMirrors(t.Context(), client.MirrorQuery{}); err != nil || len(all) != 1 || all[0].Name != "old" {
			t.Errorf("mirrors = %+v, %v; want old", all, err)
		}
		deletion := client.MirrorChange{Name: "old", Action: wire.MirrorDelete}
		lose.Store(true)
		if err := c.ChangeMirror(t.Context(), deletion); err != nil {
			t.Errorf("deletion with a lost answer = %v, want success", err)
		}
		if err := c.ChangeMirror(t.Context(), deletion); !errors.Is(err, wire.ResourceNotFound) {
			t.Errorf("second deletion = %v, want RESOURCE_NOT_FOUND", err)
		}
		lose.Store(true)
		if err := c.ChangeMirror(t.Context(), client.MirrorChange{Name: "old", Action: wire.MirrorForce}); !errors.Is(err, wire.ResourceNotFound) {
			t.Errorf("promotion of a deleted mirror with a lost answer = %v, want RESOURCE_NOT_FOUND", err)
		}
	})
}

func TestBrokerWithoutMirrorsIsToldFromWrongArgument(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, _ *nativetest.Broker) {
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.CreateMirror(t.Context(), client.NewMirror{}); !errors.Is(err, wire.InvalidRequest) {
			t.Errorf("CreateMirror without a source = %v, want INVALID_REQUEST", err)
		}
		old, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := n.dial(ctx, network, addr)
			return oldConn{conn}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = old.Close() }()
		_, create := old.CreateMirror(t.Context(), client.NewMirror{})
		_, describe := old.DescribeMirrors(t.Context(), client.MirrorQuery{})
		for _, err := range []error{create, describe, old.ChangeMirror(t.Context(), client.MirrorChange{})} {
			if !errors.Is(err, client.ErrUnsupportedVersion) {
				t.Errorf("error of an old broker = %v, want ErrUnsupportedVersion", err)
			}
		}
	})
}
