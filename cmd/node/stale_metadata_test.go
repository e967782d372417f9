package node_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

func TestBrokerWithStaleMetadataSendsClientsAwayUntilItHasCaughtUp(t *testing.T) {
	inVirtualCluster(t, map[string]string{}, func(c *virtual.Cluster) {
		c.Found()
		t, stale := c.T, c.Brokers[1]
		nativeHealth := func(ctx context.Context) error {
			health, err := c.Connect(stale).ClusterHealth(ctx)
			if err == nil && health.MayLose == 0 {
				return errors.New("the cluster may lose no broker")
			}
			return err
		}
		c.Await("three brokers vote", nativeHealth)
		connected, _ := greetAsKafkaClient(c, stale)

		// The next controller actor of the broker cannot read its log, so no changes of the metadata arrive.
		gate := stale.Faults().HoldCalls(faultfs.Under(virtual.Data+"/__cluster_metadata"), faultfs.Read)
		defer gate.Release()
		if err := stale.Node().Broker().Kill("controller", "stop"); err != nil {
			t.Fatal(err)
		}
		c.Must("create a topic", func(ctx context.Context) error {
			return c.Brokers[0].Node().Broker().CreateTopics(ctx, []wire.NewTopic{{Name: "t", Partitions: 1, ReplicationFactor: 3}}, false)[0].Err
		})
		if _, err := io.Copy(io.Discard, connected); err != nil {
			t.Fatalf("end of the connection of a Kafka client = %v, want that the broker closes it", err)
		}
		if _, code := greetAsKafkaClient(c, stale); code != wire.BrokerNotAvailable {
			t.Errorf("answer to a new mirror = %v, want BROKER_NOT_AVAILABLE", code)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := nativeHealth(ctx); err == nil || !strings.Contains(err.Error(), "is stale") {
			t.Errorf("answer to a new native client = %v, want that the metadata is stale", err)
		}

		gate.Release()
		c.Await("the broker serves native clients again", nativeHealth)
		if _, code := greetAsKafkaClient(c, stale); code != wire.None {
			t.Errorf("answer to a Kafka client after the broker has caught up = %v, want no error", code)
		}
	})
}

// greetAsKafkaClient sends ApiVersions as a mirror, which alone gets an answer from a broker that is not ready. It returns
// the error code of the answer. The connection has a deadline in 15 seconds.
func greetAsKafkaClient(c *virtual.Cluster, b *virtual.Broker) (conn net.Conn, code wire.ErrorCode) {
	c.T.Helper()
	var head [10]byte // size, correlation id, error code
	c.Must("ask for the versions of the APIs", func(ctx context.Context) (err error) {
		if conn, err = c.Dial(ctx, "tcp", b.Config.Listeners[0].Address); err != nil {
			return err
		}
		c.CloseAtEnd(conn)
		deadlineErr := conn.SetDeadline(time.Now().Add(15 * time.Second))
		formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(wire.MirrorClientID))
		_, writeErr := conn.Write(formatter.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
		_, readErr := io.ReadFull(conn, head[:])
		return errors.Join(deadlineErr, writeErr, readErr)
	})
	return conn, wire.ErrorCode(head[8])<<8 | wire.ErrorCode(head[9])
}
