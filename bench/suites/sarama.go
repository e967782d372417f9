package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func sarama() suite {
	source := ""
	return suite{
		name:  "sarama",
		short: "Run the transaction tests of sarama",
		long: `Run the functional tests of sarama whose names contain Txn.

Each test first waits until all replicas are in sync, and then works for about a second. The death of a broker during the wait would
test nothing, so the command kills a broker only while a transaction is open. It does not kill the coordinator of the consumer groups:
sarama's consumer would return an error, and the test would not restart the consumer. The tests need the ports 29091 to 29095 of this
machine.`,
		example: "sarama",

		brokers: 5, ports: []int{29091, 29092, 29093, 29094, 29095},
		killEvery: time.Second, awaitKill: awaitTransaction, sparesGroups: true,
		prepare: func(ctx context.Context, b *bed) (err error) {
			if source, err = b.copyModule(ctx, "github.com/IBM/sarama", "bench/clients/gomod"); err != nil {
				return err
			}
			return b.buildTests(ctx, source, "-tags", "functional")
		},
		run: func(ctx context.Context, b *bed) ([]result, error) { return b.runSarama(ctx, source) },
	}
}

// runSarama runs the tests, and replaces two programs that the tests use: Toxiproxy and docker. An HTTP server answers the requests to Toxiproxy. It
// creates no proxies, because the transaction tests send nothing through them. A script named docker stops and starts brokers of this run.
func (b *bed) runSarama(ctx context.Context, source string) ([]result, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /proxies/{name}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"name": %q, "enabled": true}`, r.PathValue("name"))
	})
	routes.HandleFunc("POST /reset", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	routes.HandleFunc("POST /compose/{verb}/{service}", func(w http.ResponseWriter, r *http.Request) {
		if err := b.compose(ctx, r.PathValue("verb"), r.PathValue("service")); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	server := &http.Server{Handler: routes} //nolint:gosec // only the tests connect to it
	go server.Serve(listener)               //nolint:errcheck // returns when the server is closed
	defer server.Close()                    //nolint:errcheck // no request is left

	address, programs := "http://"+listener.Addr().String(), filepath.Join(b.work, "bin")
	docker := "#!/bin/sh\n# docker compose stop|start kafka-ID\nexec curl -sS --fail-with-body -X POST \"" + address + "/compose/$2/$3\"\n"
	if err := errors.Join(os.Mkdir(programs, 0o700), os.WriteFile(filepath.Join(programs, "docker"), []byte(docker), 0o700)); err != nil {
		return nil, err
	}
	return b.runTests(ctx, source, "^TestFunc.*Txn", "TOXIPROXY_ADDR="+address, "KAFKA_VERSION=4.0.0",
		"PATH="+programs+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// compose stops or starts a broker, by its name in sarama's docker-compose.yml: kafka-1 is broker 1.
func (b *bed) compose(ctx context.Context, verb, service string) error {
	id, err := strconv.ParseInt(strings.TrimPrefix(service, "kafka-"), 10, 32)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.cluster.Member(int32(id))
	switch {
	case m == nil:
		return fmt.Errorf("no broker has the id %d", id)
	case verb == "stop":
		b.note("stopping broker %d", id)
		return m.Process().Stop()
	case verb == "start":
		b.note("starting broker %d", id)
		return m.Start(ctx)
	}
	return fmt.Errorf("docker compose %s is not supported here", verb)
}

// awaitTransaction waits until a transaction is open, and then a random time of up to 200 ms. The test that opened the
// transaction still runs then, because its consumer needs half a second to close.
func awaitTransaction(ctx context.Context, c *client.Client) error {
	for {
		// An error means that a broker is down. Then no other broker may be killed yet.
		open, err := c.ListTransactions(ctx, string(wire.TransactionOngoing))
		if err == nil && len(open) > 0 {
			return testbed.Sleep(ctx, rand.N(200*time.Millisecond))
		}
		if err := testbed.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}
