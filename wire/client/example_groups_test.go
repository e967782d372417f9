package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
)

// At least once: the records of one Poll are committed in a later call of Poll. If the program dies before that call, another member of the
// group gets the records again. Programs of the same group share the partitions.
func ExampleGroupConsumer() {
	addr, stop := broker("1", "2", "3") // use "127.0.0.1:9092" for a broker started by `troupe broker`
	defer stop()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	g, err := c.NewGroupConsumer("printer", client.Topics("clicks"))
	if err != nil {
		log.Fatal(err)
	}
	for seen := 0; seen < 3; {
		records, err := g.Poll(ctx)
		if err != nil {
			log.Fatal(err)
		}
		for _, r := range records {
			fmt.Printf("%d: %s\n", r.Offset, r.Value)
		}
		seen += len(records)
	}
	if err := g.Close(); err != nil { // commits the last records, and other members take over at once
		log.Fatal(err)
	}
	// Output:
	// 0: 1
	// 1: 2
	// 2: 3
}

// At most once: the program commits records before it processes them. If the program dies in between, no member
// processes the records. No record is processed twice.
func ExampleGroupConsumer_CommitSync() {
	addr, stop := broker("1", "2", "3")
	defer stop()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	g, err := c.NewGroupConsumer("alarms", client.Topics("clicks"), client.ManualCommit())
	if err != nil {
		log.Fatal(err)
	}
	for seen := 0; seen < 3; {
		records, err := g.Poll(ctx)
		if err != nil {
			log.Fatal(err)
		}
		seen += len(records)
		if err := g.CommitSync(ctx, client.After(records...)...); err != nil {
			continue // another member may own the partition by now
		}
		for _, r := range records {
			fmt.Printf("alarm %s\n", r.Value)
		}
	}
	if err := g.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// alarm 1
	// alarm 2
	// alarm 3
}

// Exactly once: each transaction writes results, and commits the offsets of the records from which they were computed.
func ExampleGroupConsumer_Transact() {
	addr, stop := broker("a", "b", "c")
	defer stop()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	p, err := c.NewTransactionalProducer("shouter-1") // each running copy needs an id of its own
	if err != nil {
		log.Fatal(err)
	}
	g, err := c.NewGroupConsumer("shouters", client.Topics("clicks"), client.ManualCommit())
	if err != nil {
		log.Fatal(err)
	}
	for done := 0; done < 3; {
		if err := g.Transact(ctx, p, func(t *client.Transaction, records []client.Record) error {
			for _, r := range records {
				if err := t.Produce(ctx, client.Record{Topic: "loud", Value: bytes.ToUpper(r.Value)}); err != nil {
					return err
				}
			}
			done = int(records[len(records)-1].Offset) + 1
			return nil
		}); err != nil {
			log.Fatal(err)
		}
	}
	// The records may become readable a moment after the commit, so Fetch waits for them.
	written, err := c.Fetch(ctx, "loud", 0, 0, client.FetchOptions{MaxWait: time.Second})
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range written.Records {
		fmt.Printf("%s\n", r.Value)
	}
	// Output:
	// A
	// B
	// C
}

// total has the sum of the numbers in a partition's records below the offset Next.
type total struct{ Next, Sum int64 }

// totals is the database of ExampleGroupConsumer_exactlyOnce: a directory with a file for each partition.
type totals string

func (d totals) load(partition int32) (t total, err error) {
	b, err := os.ReadFile(filepath.Join(string(d), strconv.Itoa(int(partition))))
	if errors.Is(err, os.ErrNotExist) {
		return total{}, nil
	}
	if err != nil {
		return t, err
	}
	err = json.Unmarshal(b, &t)
	return t, err
}

// save replaces a file atomically.
func (d totals) save(partition int32, t total) error {
	b, err := json.Marshal(t)
	if err != nil {
		return err
	}
	path := filepath.Join(string(d), strconv.Itoa(int(partition)))
	if err := os.WriteFile(path+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Exactly once: the program stores a result and the next offset together, in one atomic write to a database or, here, to a file. It
// commits nothing to the group, which only distributes the partitions. Each partition continues at its stored offset.
// With a database, make each write conditional: Next must still have the value that the program has loaded. Otherwise a
// program that was suspended could overwrite the results of the partition's new owner.
func ExampleGroupConsumer_exactlyOnce() {
	addr, stop := broker("1", "2", "3", "4")
	defer stop()
	dir, err := os.MkdirTemp("", "totals")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(addr)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// sum adds numbers, and calls crash after each saved result. It ends when crash returns true.
	sum := func(crash func(total) bool) {
		stored, owned := totals(dir), make(map[int32]total) // the map has the totals of the member's partitions
		var g *client.GroupConsumer
		g, err := c.NewGroupConsumer("sums", client.Topics("clicks"), client.ManualCommit(), client.WithMaxPollRecords(2),
			client.OnAssigned(func(partitions []client.PartitionName) {
				for _, p := range partitions {
					t, err := stored.load(p.Partition)
					if err == nil {
						err = g.Seek(p.Topic, p.Partition, client.AtOffset(client.Offset(t.Next)))
					}
					if err != nil {
						log.Fatal(err)
					}
					owned[p.Partition] = t
				}
			}))
		if err != nil {
			log.Fatal(err)
		}
		defer g.Close()
		for {
			records, err := g.Poll(ctx)
			if err != nil {
				log.Fatal(err)
			}
			changed := make(map[int32]total)
			for _, r := range records {
				n, err := strconv.ParseInt(string(r.Value), 10, 64)
				if err != nil {
					log.Fatal(err)
				}
				t := owned[r.Partition]
				t.Sum, t.Next = t.Sum+n, int64(r.Offset)+1
				owned[r.Partition], changed[r.Partition] = t, t
			}
			for partition, t := range changed {
				if err := stored.save(partition, t); err != nil {
					log.Fatal(err)
				}
				if crash(t) {
					return
				}
			}
		}
	}
	sum(func(t total) bool { fmt.Println("sum", t.Sum, "and a crash"); return true })
	sum(func(t total) bool { fmt.Println("sum", t.Sum); return t.Next == 4 })
	// Output:
	// sum 3 and a crash
	// sum 10
}
