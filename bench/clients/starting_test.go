package clients

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

// startingBroker returns the address of a broker that refuses clients, because it waits for two others that never start.
func startingBroker(t *testing.T) string {
	t.Helper()
	cluster, err := testbed.NewCluster(testbed.ClusterConfig{Binary: binary, Dir: t.TempDir(), Brokers: 3, Together: true})
	if err != nil {
		t.Fatal(err)
	}
	lone := cluster.Members[0]
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = lone.Start(t.Context()) // kills the broker when the test ends
	}()
	t.Cleanup(func() {
		<-ended
		cluster.Close()
	})
	mirror := connect(t, lone.Kafka(), kgo.ClientID(wire.MirrorClientID))
	ctx, cancel := context.WithTimeout(t.Context(), answerLimit)
	defer cancel()
	for !errors.Is(mirror.Ping(ctx), kerr.BrokerNotAvailable) {
		if err := testbed.Sleep(ctx, 100*time.Millisecond); err != nil {
			t.Fatalf("wait for the refusal of the starting broker: %v", err)
		}
	}
	return lone.Kafka()
}

// A client that takes a refusal for a closed port retries, and turns to its next address.
func TestEveryClientPassesStartingBroker(t *testing.T) {
	skipWithBootstrap(t)
	t.Parallel()
	starting := startingBroker(t)
	eachClient(t, needs{triesNextAddress}, func(t *testing.T, k kind) {
		c := k.open(t, starting+","+bootstrap)
		produce(t, c, request{Topic: newTopic(t, 1), Codec: "none", Acks: "all", Records: someRecords(k, 0, 1)})
	})
}
