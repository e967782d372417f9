package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/volume"
	troupe "github.com/troupe-mq/troupe/wire/client"
)

// bulkTopic is the topic that moves and backups copy. It has one partition with one replica.
const bulkTopic = "bulk"

// copySettings creates a store for backups on a volume, and returns the settings for moves and backups. Backups leave out the producers'
// topics, whose size depends on the contestant.
func (f *smallFlags) copySettings(v *volume.Volume) ([]string, error) {
	store := filepath.Join(v.Dir, "backups")
	return []string{
		"backup.url=" + store, "backup.exclude.topics=" + f.load.topic + "*",
		"balance.mode=off",                           // the producers do not follow a leader that moves
		"leader.replication.throttled.rate=50000000", // the default of balance.bytes.per.second
	}, os.Mkdir(store, 0o700)
}

// measureCopies runs the producers twice: alone, and beside one copy after the other.
func (b *smallBed) measureCopies(ctx context.Context, l smallLoad) error {
	if err := b.fillBulk(ctx); err != nil {
		return fmt.Errorf("fill topic %s: %w", bulkTopic, err)
	}
	without, err := b.runOnce(ctx, smallLoad{name: l.name + "-without", rate: l.rate, limited: l.limited})
	if err != nil {
		return err
	}
	during, err := b.runOnce(ctx, l)
	if err != nil {
		return err
	}
	add := b.report.adder(b.name, l.name)
	add("records/s during copies", during.perSecond())
	add("p99 without copies, ms", millis(without.latency.P99))
	add("p99 during copies, ms", millis(during.latency.P99))
	add("p99 during copies : without", float64(during.latency.P99)/float64(without.latency.P99))
	add("disk writes that copies add, MB/s", during.diskMBPerSecond()-without.diskMBPerSecond())
	add(journalShareName, during.journalShare())
	return nil
}

func (b *smallBed) fillBulk(ctx context.Context) error {
	if b.hasBulk {
		return nil
	}
	w := bulkWorkload(bulkTopic, float64(b.flags.copyMB)/1000)
	leaders, err := createLedTopic(ctx, b.system, w)
	if err == nil {
		_, err = sendBatches(ctx, &system{addresses: leaders}, w)
	}
	b.hasBulk = err == nil
	return err
}

// moveBulk moves the replica of bulkTopic to the next broker, and waits for the end of the move.
func (b *smallBed) moveBulk(ctx context.Context) error {
	client, err := b.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	members := b.cluster.Members
	view, err := members[0].View(ctx, bulkTopic)
	if err != nil {
		return err
	}
	from := slices.Index(members, b.cluster.Member(view.Partitions[0].Replicas[0]))
	target := []int32{members[(from+1)%len(members)].ID()}
	answers, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{bulkTopic: {0: target}})
	for err = errors.Join(err, answers.Error()); err == nil; err = testbed.Sleep(ctx, 50*time.Millisecond) {
		if view, err := members[0].View(ctx, bulkTopic); err != nil || slices.Equal(view.Partitions[0].Replicas, target) {
			return err
		}
	}
	return fmt.Errorf("move the replica to broker %d: %w", target[0], err)
}

// backUpBulk makes a full backup, and deletes it again.
func (b *smallBed) backUpBulk(ctx context.Context) error {
	admin, err := troupe.New(b.addresses...)
	if err != nil {
		return err
	}
	defer admin.Close() //nolint:errcheck // nothing is left to send
	backup, err := (&backedUp{b.system, admin}).backUp(ctx, true)
	if err == nil {
		_, err = admin.DeleteBackup(ctx, backup.ID)
	}
	return err
}
