// Command traffic produces and consumes records with franz-go until its standard input ends. The checks in bench/engines run it
// beside the brokers, also in containers and pods.
//
// The value of each record is the offset that it must get. So a lost or doubled record shows in the next acknowledgement, and
// to each reader. For each line of its input, the program waits for further records, reads the whole topic again, and prints:
//
//	ok: 1200 records, longest wait 312ms
//
// The wait is that for an acknowledgement, since the previous line. After a violation, the program prints it and exits with 1.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	partitions = 6
	interval   = 100 * time.Millisecond // between two records of a partition
)

var (
	bootstrap = flag.String("bootstrap", "localhost:9092", "`addresses` of brokers, separated by commas")
	topic     = flag.String("topic", "traffic", "`name` of the topic, which must be new or empty")
	replicas  = flag.Int("replicas", -1, "replication `factor` of the topic; -1 is the default of the cluster")
	authority = flag.String("ca", "", "PEM `file` with the authority of the brokers; turns TLS on")
	user      = flag.String("user", "", "`name` for a login with SCRAM-SHA-512")
	password  = flag.String("password", "", "`password` of the user")
)

func main() {
	flag.Parse()
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(*bootstrap, ",")...)}
	options = append(options, security()...)
	t := &traffic{options: options}
	go t.run()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fmt.Println(t.check())
	}
}

// fail prints a violation or an error, and ends the program.
func fail(format string, arguments ...any) {
	fmt.Printf("FAILED: "+format+"\n", arguments...)
	os.Exit(1)
}

// security returns the options for TLS and the login.
func security() (options []kgo.Opt) {
	if *authority != "" {
		pem, err := os.ReadFile(*authority)
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			fail("%s has no certificate: %v", *authority, err)
		}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	if *user != "" {
		options = append(options, kgo.SASL(scram.Auth{User: *user, Pass: *password}.AsSha512Mechanism()))
	}
	return options
}

// counts has a number of records for each partition.
type counts [partitions]int64

// reach reports whether each count is at least that of the goal.
func (c *counts) reach(goal counts) bool {
	for partition, count := range c {
		if count < goal[partition] {
			return false
		}
	}
	return true
}

// read counts the records of the next fetch. Each must be the next one of its partition.
func (c *counts) read(consumer *kgo.Client) {
	fetches := consumer.PollFetches(context.Background())
	fetches.EachError(func(_ string, partition int32, err error) {
		fmt.Fprintf(os.Stderr, "traffic: fetch of partition %d: %v\n", partition, err) // the client tries again
	})
	for r := range fetches.RecordsAll() {
		want := c[r.Partition]
		if r.Offset != want || string(r.Value) != strconv.FormatInt(want, 10) {
			fail("read record %s at offset %d of partition %d, want record and offset %d", r.Value, r.Offset, r.Partition, want)
		}
		c[r.Partition]++
	}
}

// traffic is a producer, and a consumer that follows it.
type traffic struct {
	options []kgo.Opt

	mu       sync.Mutex
	rounds   int64         // records given to the producer, for each partition
	acked    counts        // acknowledged records
	consumed counts        // records that the consumer has read
	longest  time.Duration // longest wait for an acknowledgement since the last check
}

func (t *traffic) client(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, t.options...)...)
	if err != nil {
		fail("%v", err)
	}
	return client
}

// run creates the topic, and then produces and consumes for ever.
func (t *traffic) run() {
	// franz-go waits 5 s between two requests for metadata by default, which would hide the pauses that the brokers cause.
	producer := t.client(kgo.DefaultProduceTopic(*topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.StopProducerOnDataLossDetected())
	for {
		_, err := kadm.NewClient(producer).CreateTopic(context.Background(), partitions, int16(*replicas), nil, *topic)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			break
		}
		fmt.Fprintln(os.Stderr, "traffic: create the topic:", err)
		time.Sleep(time.Second)
	}
	go t.consume()
	for round := int64(0); ; round++ {
		t.mu.Lock()
		t.rounds++
		t.mu.Unlock()
		for partition := range int32(partitions) {
			r := &kgo.Record{Partition: partition, Value: strconv.AppendInt(nil, round, 10), Timestamp: time.Now()}
			producer.Produce(context.Background(), r, t.acknowledge)
		}
		time.Sleep(interval)
	}
}

func (t *traffic) acknowledge(r *kgo.Record, err error) {
	if err != nil {
		fail("produce record %s to partition %d: %v", r.Value, r.Partition, err)
	}
	if string(r.Value) != strconv.FormatInt(r.Offset, 10) {
		fail("record %s of partition %d got offset %d, want its number", r.Value, r.Partition, r.Offset)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.acked[r.Partition]++
	t.longest = max(t.longest, time.Since(r.Timestamp))
}

func (t *traffic) consume() {
	consumer := t.client(kgo.ConsumeTopics(*topic))
	var consumed counts
	for {
		consumed.read(consumer)
		t.mu.Lock()
		t.consumed = consumed
		t.mu.Unlock()
	}
}

// check waits until the next record of each partition is acknowledged and consumed. Then a new consumer reads all records up to
// these, since the brokers may have lost some that were consumed before.
func (t *traffic) check() string {
	var goal counts
	t.mu.Lock()
	for partition := range goal {
		goal[partition] = t.rounds + 1
	}
	for !t.acked.reach(goal) || !t.consumed.reach(goal) {
		t.mu.Unlock()
		time.Sleep(interval)
		t.mu.Lock()
	}
	longest := t.longest
	t.longest = 0
	t.mu.Unlock()

	consumer := t.client(kgo.ConsumeTopics(*topic))
	defer consumer.Close()
	var again counts
	for !again.reach(goal) {
		again.read(consumer)
	}
	return fmt.Sprintf("ok: %d records, longest wait %v", goal[0]*partitions, longest.Round(time.Millisecond))
}
