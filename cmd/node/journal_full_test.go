package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestBrokerWithoutRoomForReplayStartsAndLosesNothing(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, makeRoom := range map[string]func(*shop){
		"operator deletes files": func(s *shop) { s.Brokers[0].Faults().SetFree(1 << 30) },
		"operator deletes a topic": func(s *shop) {
			delete(s.committed, "bulk")
			s.Must("delete a topic", func(ctx context.Context) error { return s.client.DeleteTopic(ctx, "bulk") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inSoleShop(t, shopLedger{committed: map[string][]client.Record{}}, func(s *shop) {
				s.fillDiskAfterPowerCut()
				b := s.Brokers[0]
				for range 2 { // the first start must leave the room for the second
					b.Start(nil)
					s.Await("the broker serves clients", s.allReady)
					time.Sleep(20 * time.Second)
					b.Stop()
					s.keepFreeSpace()
				}
				b.Start(nil)
				s.Await("the broker serves clients", s.allReady)
				s.reconnect()
				s.Must("health names the cause", func(ctx context.Context) error {
					health, err := s.client.ClusterHealth(ctx)
					if err == nil && !strings.Contains(strings.Join(health.Warnings, " "), "too full to replay") {
						t.Errorf("warnings = %q, want one of the postponed replay", health.Warnings)
					}
					return err
				})
				s.Must("explain names the remedy", func(ctx context.Context) error {
					d, err := s.client.ExplainPartition(ctx, "bulk", 0)
					if said := fmt.Sprint(d); err == nil && (!strings.Contains(said, "Delete topics") || strings.Contains(said, "retention")) {
						t.Errorf("diagnosis = %s, want the advice to delete topics, and none about retention", said)
					}
					return err
				})
				makeRoom(s)
				time.Sleep(20 * time.Second) // for the restart
				s.expectCommitted("after the replay")
				b.Faults().SetFree(-1) // appends also need the reserve
				s.produce("orders", nil)
			})
		})
	}
}

// fillDiskAfterPowerCut leaves the only broker with a journal that has more records of the topic "bulk" than fit on the disk.
func (s *shop) fillDiskAfterPowerCut() {
	const segment = "bulk-0/00000000000000000000.log"
	const freeBytes = 60 << 10
	b := s.Brokers[0]
	s.Found()
	s.reconnect()
	s.createShopTopics(1)
	s.createTopic("bulk", nil, 1)
	s.produce("bulk", nil)
	for range 3 {
		s.write()
		time.Sleep(1100 * time.Millisecond) // until the journal exists
	}
	synced := b.Copy(virtual.Data)[segment]
	for range 20 {
		r := client.Record{Topic: "bulk", Value: make([]byte, 8000)}
		s.Must("produce to bulk", func(ctx context.Context) error {
			_, err := s.producer.ProduceSync(ctx, r)
			return err
		})
		r.Offset = -1
		s.committed["bulk"] = append(s.committed["bulk"], r)
	}
	s.write()
	b.CutPower(rand.New(rand.NewPCG(1, 0)))
	files := b.Copy(virtual.Data)
	files[segment] = synced
	files[journal.RingFile] = files[journal.RingFile][:journal.BlockBytes+soleJournalBytes] // without its spare
	b.Restore(virtual.Data, files)
	s.limitFreeSpace(freeBytes)
}

// keepFreeSpace gives the next process of the only broker the free space that the last one has left.
func (s *shop) keepFreeSpace() {
	_, free, err := s.Brokers[0].Faults().Space(virtual.Data)
	if err != nil {
		s.T.Fatal(err)
	}
	s.limitFreeSpace(free)
}

func (s *shop) limitFreeSpace(bytes int64) {
	s.Brokers[0].WrapFS = func(below disk.FS) disk.FS {
		below.(*faultfs.FS).SetFree(bytes)
		return below
	}
}
