// Command exactlyonce is a member of the group "sums". It adds up the record keys of the topic "payments". It stores the sum of
// each partition together with the next offset in one atomic write, and continues at the stored offset. So each record is in the sum exactly
// once, even if members die. The group only assigns the partitions to its members. The members commit no offsets.
//
// The store is a directory with a file for each partition. With a database, use a table with a row for each partition, and store
// a new sum with the statement below. The statement changes no row if another member has stored a sum in the meantime.
//
//	UPDATE sums SET next = $new, sum = $sum WHERE partition = $p AND next = $old
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/troupe-mq/troupe/wire/client"
)

func main() {
	bootstrap := flag.String("bootstrap", "127.0.0.1:9092", "address of a broker")
	dir := flag.String("store", "sums", "directory of the sums")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := os.MkdirAll(*dir, 0o750); err != nil {
		log.Fatal(err)
	}
	if err := addUp(ctx, *bootstrap, store(*dir)); err != nil {
		log.Fatal(err)
	}
}

func addUp(ctx context.Context, bootstrap string, sums store) error {
	c, err := client.New(bootstrap)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // closes the connections; only g.Close leaves the group

	stored := make(map[int32]sum) // stored sums of the partitions that this member owns
	var g *client.GroupConsumer
	begin := func(partitions []client.PartitionName) {
		for _, p := range partitions {
			s, err := sums.load(p.Partition)
			if err == nil {
				err = g.Seek(p.Topic, p.Partition, client.AtOffset(client.Offset(s.Next)))
			}
			if err != nil {
				log.Fatal(err)
			}
			stored[p.Partition] = s
		}
	}
	g, err = c.NewGroupConsumer("sums", client.Topics("payments"), client.ManualCommit(), client.OnAssigned(begin),
		client.WhenOutOfRange(client.OutOfRangeFails)) // the stored offsets may come from another cluster or a deleted topic
	if err != nil {
		return err
	}
	defer func() { _ = g.Close() }() // leaves the group, so that other members take over at once
	for ctx.Err() == nil {
		records, err := g.Poll(ctx)
		var unreadable *client.PartitionError
		switch {
		case errors.As(err, &unreadable) && !errors.Is(err, client.ErrOffsetOutOfRange):
			log.Print(err) // the next Poll continues with the other partitions
		case err != nil && ctx.Err() == nil:
			return err // for example, the group rejects the member
		}
		for partition, next := range add(stored, records) {
			if err := sums.replace(partition, stored[partition], next); err != nil {
				return err // usually because another member owns the partition by now: start the program again
			}
			stored[partition] = next
		}
	}
	return nil
}

// add returns the new sums of the partitions that have new records.
func add(stored map[int32]sum, records []client.Record) map[int32]sum {
	changed := make(map[int32]sum)
	for _, r := range records {
		s, ok := changed[r.Partition]
		if !ok {
			s = stored[r.Partition]
		}
		n, err := strconv.ParseInt(string(r.Key), 10, 64)
		if err != nil {
			n = 0 // skip a record whose key is not a number
		}
		changed[r.Partition] = sum{Next: int64(r.Offset) + 1, Sum: s.Sum + n}
	}
	return changed
}
