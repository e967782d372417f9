// Command screenshots takes the screenshots of the console for cmd/manual/OPERATING.md. It first starts three brokers, and lets
// producers and consumers run for some minutes, so that the charts have a history.
//
//	go run ./bench/clients/console/screenshots --out cmd/manual/images
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/clients/console"
	"github.com/troupe-mq/troupe/bench/testbed"
)

func main() {
	out := flag.String("out", ".", "directory for the pictures")
	history := flag.Duration("history", 4*time.Minute, "how long producers and consumers run before the first picture")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *out, *history); err != nil {
		log.Fatal("screenshots: ", err)
	}
}

func run(ctx context.Context, out string, history time.Duration) error {
	dir, err := os.MkdirTemp("", "screenshots-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	binary, err := testbed.Build(ctx, dir, "cmd/troupe")
	if err != nil {
		return err
	}
	cluster, err := testbed.StartCluster(ctx, testbed.ClusterConfig{Binary: binary, Dir: dir, Brokers: 3, Together: true})
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := startClients(ctx, cluster.Addresses()); err != nil {
		return err
	}
	fmt.Printf("the first picture is taken at %s; meanwhile, see http://%s\n", time.Now().Add(history).Format(time.TimeOnly), cluster.Members[0].Admin())
	if err := testbed.Sleep(ctx, history); err != nil {
		return err
	}
	b, err := console.Start(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	return shoot(b, cluster, out)
}

// shoot takes each screenshot of the console in light and in dark colours.
func shoot(b *console.Browser, cluster *testbed.Cluster, out string) error {
	take := func(name, path, text string, width, height int) {
		b.Open("http://" + cluster.Members[0].Admin() + path)
		b.See(text)
		for _, scheme := range []string{"light", "dark"} {
			b.Shoot(filepath.Join(out, name+"-"+scheme+".webp"), width, height, scheme)
		}
	}
	take("overview", "/", "survives the failure of any broker", 1280, 570)
	take("group", "/groups/show?group=invoices", "What to do", 1100, 620)
	cluster.Members[2].Process().Kill()
	take("explain", "/explain?topic=orders&partition=0", "only 2 of 3 replicas are in sync", 1100, 390)
	return b.Err()
}

// startClients creates topics, and starts producers and consumers that run until ctx ends.
func startClients(ctx context.Context, addresses []string) error {
	names := []string{"orders", "payments", "clicks", "stock.changes", "audit-log"}
	producer, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ClientID("shop"), kgo.ProducerLinger(50*time.Millisecond))
	if err != nil {
		return err
	}
	created, err := kadm.NewClient(producer).CreateTopics(ctx, 6, 3, nil, names...)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		return err
	}
	go func() {
		for begun := time.Now(); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			for range int(40 + 25*math.Sin(time.Since(begun).Seconds()/25) + 8*rand.Float64()) {
				customer := rand.IntN(5000)
				producer.Produce(ctx, &kgo.Record{
					Topic: names[min(rand.IntN(9), len(names)-1)], Key: fmt.Appendf(nil, "customer-%d", customer),
					Value: fmt.Appendf(nil, `{"customer":%d,"amount":%.2f,"currency":"EUR","items":%d}`, customer, 200*rand.Float64(), rand.IntN(9)+1),
				}, nil) // a lost record does not matter
			}
		}
	}()
	for _, c := range []struct {
		group, topic string
		records      int // number of records after which the consumer leaves the group; 0 if it stays
	}{
		{"billing", "payments", 0},
		{"fulfilment", "orders", 0},
		{"fulfilment", "orders", 0},
		{"search-index", "stock.changes", 0},
		{"invoices", "orders", 2000},
	} {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ClientID(c.group), kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topic))
		if err != nil {
			return err
		}
		go func() {
			defer consumer.Close()
			for read := 0; ctx.Err() == nil && (c.records == 0 || read < c.records); {
				read += consumer.PollFetches(ctx).NumRecords()
			}
		}()
	}
	return nil
}
