package client_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// waitingBroker is a broker that waits for the election of a controller. It counts the changes that it gets.
type waitingBroker struct {
	*nativetest.Broker
	changes *atomic.Int32
}

func (b waitingBroker) wait() {
	b.changes.Add(1)
	time.Sleep(time.Second)
}

func (b waitingBroker) AlterReassignments(ctx context.Context, q wire.AlterReassignments) ([]wire.PartitionOutcome, error) {
	b.wait()
	return b.Broker.AlterReassignments(ctx, q)
}

func (b waitingBroker) ElectLeaders(ctx context.Context, q wire.ElectLeaders) ([]wire.PartitionOutcome, error) {
	b.wait()
	return b.Broker.ElectLeaders(ctx, q)
}

func (b waitingBroker) RemoveBroker(ctx context.Context, q wire.RemoveBroker) (wire.RemovedBroker, error) {
	b.wait()
	return b.Broker.RemoveBroker(ctx, q)
}

func (b waitingBroker) CreateACLs(_ context.Context, acls []wire.ACL) []error {
	b.wait()
	return make([]error, len(acls))
}

func (b waitingBroker) WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	b.wait()
	return b.Broker.WriteMarkers(ctx, q)
}

// cutOffBroker is a broker that has lost its connections to the other brokers, so it knows no controller.
type cutOffBroker struct{ waitingBroker }

func (b cutOffBroker) View() wire.View { return withoutController{b.Broker.View()} }

type withoutController struct{ wire.View }

func (withoutController) Controller() wire.BrokerID { return wire.NoBroker }

type wholeBroker interface {
	native.Backend
	native.Forwarder
}

// replace makes the broker b serve an address of the test network. Call it before a client connects to this address.
func (n *network) replace(addr string, b wholeBroker) {
	n.servers[addr] = native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
}

func reassignFirstPartition(ctx context.Context, c *client.Client) error {
	_, err := c.Reassign(ctx, client.Reassignment{Topic: "t", Replicas: []wire.BrokerID{2}})
	return err
}

// A second broker could carry out its copy of the change much later, and undo what the caller has changed since.
func TestSlowChangeIsSentToOnlyOneBroker(t *testing.T) {
	for name, change := range map[string]func(context.Context, *client.Client) error{
		"Reassign":   reassignFirstPartition,
		"KeepBroker": func(ctx context.Context, c *client.Client) error { return c.KeepBroker(ctx, 2) },
		"CreateACLs": func(ctx context.Context, c *client.Client) error { return c.CreateACLs(ctx, client.ACL{}) },
		"AbortHanging": func(ctx context.Context, c *client.Client) error {
			return c.AbortHanging(ctx, client.OpenTransaction{Topic: "t", Hanging: true})
		},
		"ElectLeaders": func(ctx context.Context, c *client.Client) error {
			_, err := c.ElectLeaders(ctx, true)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			threeBrokers(t, func(t *testing.T, n *network, b1, b2, _ *nativetest.Broker) {
				var changes atomic.Int32
				for addr, b := range map[string]*nativetest.Broker{"b1:9092": b1, "b2:9092": b2} {
					n.replace(addr, waitingBroker{b, &changes})
				}
				c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092", "b2:9092"}, Dial: n.dial})
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(change(t.Context(), c), c.Close()); err != nil || changes.Load() != 1 {
					t.Errorf("error = %v, and %d brokers got the change; want nil and 1", err, changes.Load())
				}
			})
		})
	}
}

func TestChangeSkipsBrokerThatCannotCarryItOut(t *testing.T) {
	for name, fail := range map[string]func(*network, *nativetest.Broker){
		"hanging": func(n *network, _ *nativetest.Broker) { n.hang("b1") },
		"cut off": func(n *network, b1 *nativetest.Broker) {
			n.replace("b1:9092", cutOffBroker{waitingBroker{b1, new(atomic.Int32)}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			threeBrokers(t, func(t *testing.T, n *network, b1, _, _ *nativetest.Broker) {
				fail(n, b1)
				c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092", "b2:9092"}, Dial: n.dial})
				if err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				err = reassignFirstPartition(t.Context(), c)
				took := time.Since(began)
				if err = errors.Join(err, c.Close()); err != nil || took > clientsShare {
					t.Errorf("Reassign = %v after %s, want nil after at most %s", err, took, clientsShare)
				}
			})
		})
	}
}
