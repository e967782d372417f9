package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// cut carries out the steps of a backup.Cut.
type cut struct {
	*maker

	id    uint64
	image *metadata.Local // the metadata of the backup, once the step ReadMetadata is over
	time  time.Time
	ends  map[wire.BrokerID][]partitionEnd // has each broker that may anchor records for the cut

	patterns    []string        // of the excluded topics
	unavailable map[string]bool // excluded topics that have a partition without a leader; the cut has none of their ends

	uploaded map[wire.TopicPartition]*uploaded // the tiers that are in the store of the backup

	schemasCaughtUp bool      // see archive.Manifest
	reminded        time.Time // when keepAlive has last written to the brokers
}

type partitionEnd struct {
	wire.TopicPartition
	wire.CutEnd
}

func (c *cut) take(ctx context.Context) (err error) {
	c.image, c.unavailable = c.Sys.Image.Load(), make(map[string]bool)
	for tp := range c.image.Leaderless() {
		switch t, _ := c.image.TopicByID(tp.Topic); {
		case c.unavailable[t.Name] || c.omits(t.Name):
		case c.excludesTopic(t.Name):
			c.unavailable[t.Name] = true
		default: // a step would fail too, but only after it has delayed transactions
			return fmt.Errorf("partition %d of topic %s has no leader", tp.Partition, t.Name)
		}
	}
	rules := backup.NewCut(c.image, func(topic string) bool { return c.unavailable[topic] || c.omits(topic) })
	for rules.Step() != backup.Done {
		image, err := c.step(ctx, rules)
		if err == nil {
			err = rules.Advance(image)
		}
		if err != nil {
			if rules.Step() < backup.Release {
				_ = c.halt(ctx, rules.Halted(), true) // a halt also ends by itself
			}
			return err
		}
	}
	return nil
}

// excludes reports whether the backup leaves out the records of a partition.
func (c *cut) excludes(tp wire.TopicPartition) bool {
	t, _ := c.image.TopicByID(tp.Topic)
	return c.excludesTopic(t.Name)
}

// excludesTopic reports whether the backup leaves out the records of a topic. No pattern applies to the schemas that the built-in
// registry serves.
func (c *cut) excludesTopic(name string) bool {
	return backup.Excluded(c.patterns, name) && (name != wire.SchemasTopic || !c.image.Registry().Enabled)
}

// omits reports whether the backup lacks a topic because the topic is being restored, and no client can have used it yet.
func (c *cut) omits(topic string) bool {
	if restore := c.image.Restore(); restore.As != topic {
		return false
	}
	for t, unfilled := range c.image.Restoring() {
		return unfilled == int(t.Partitions)
	}
	return false
}

// step carries out the present step. For a step that reads the metadata, it returns the image.
func (c *cut) step(ctx context.Context, rules *backup.Cut) (*metadata.Local, error) {
	requests, err := rules.Requests()
	if err != nil {
		return nil, err
	}
	switch step := rules.Step(); step {
	case backup.Halt, backup.Release:
		return nil, c.halt(ctx, requests, step == backup.Release)
	case backup.ReadPositions, backup.ReadRecords, backup.ReadSchemas:
		return nil, c.readEnds(ctx, requests)
	case backup.ReadMetadata, backup.ConfirmMetadata:
		if err := c.Controller.AskForError(ctx, metadata.ConfirmBackup{Number: c.order.Number}); err != nil {
			return nil, err
		}
		image := c.Sys.Image.Load()
		if step == backup.ReadMetadata {
			c.image, c.time = image, c.Sys.Now()
		}
		return image, nil
	case backup.Done:
	}
	return nil, nil
}

// halt begins or releases a halt on shards of the transactions topic.
func (c *cut) halt(ctx context.Context, shards map[wire.BrokerID][]wire.TopicPartition, release bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*wire.LongestHalt)
	defer cancel()
	return forEach(shards, func(broker wire.BrokerID, own []wire.TopicPartition) error {
		q := &wire.HaltTransactions{Cut: c.id, Release: release}
		for _, tp := range own {
			q.Shards = append(q.Shards, tp.Partition)
		}
		halted, err := ask(ctx, c.Backups, broker, wire.KindHaltTransactions, q, c.Halt)
		if err != nil {
			return err
		}
		if len(halted.Errs) != len(own) {
			return fmt.Errorf("broker %d has answered for %d coordinators of transactions instead of %d", broker, len(halted.Errs), len(own))
		}
		if err := cmp.Or(halted.Errs...); err != nil {
			return fmt.Errorf("broker %d cannot halt the commits of transactions for the backup: %s", broker, textOf(err))
		}
		return nil
	})
}

// readEnds asks the leaders for the ends of partitions.
func (c *cut) readEnds(ctx context.Context, partitions map[wire.BrokerID][]wire.TopicPartition) error {
	for broker := range partitions {
		c.ends[broker] = slices.Grow(c.ends[broker], len(partitions[broker]))
	}
	return forEach(partitions, func(broker wire.BrokerID, own []wire.TopicPartition) error {
		q := &wire.CutPartitions{Cut: c.id, Partitions: make([]wire.CutPartition, len(own))}
		for i, tp := range own {
			q.Partitions[i] = wire.CutPartition{TopicPartition: tp, Saved: backup.Saved(c.logs[tp].Pieces)}
		}
		reply, err := ask(ctx, c.Backups, broker, wire.KindCutPartitions, q, c.copier.cut)
		if err != nil {
			return err
		}
		if len(reply.Ends) != len(own) {
			return fmt.Errorf("broker %d has answered for %d partitions instead of %d", broker, len(reply.Ends), len(own))
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for i, end := range reply.Ends {
			// A broker with an old image may lead in an earlier epoch, and miss what another leader has committed since.
			if p, _ := c.image.Partition(own[i].Topic, own[i].Partition); end.Err == nil && end.LeaderEpoch < p.LeaderEpoch {
				end.Err = wire.UnknownLeaderEpoch
			}
			if end.Err != nil {
				t, _ := c.image.TopicByID(own[i].Topic)
				return fmt.Errorf("broker %d cannot tell where partition %d of topic %s ends: %s", broker, own[i].Partition, t.Name, textOf(end.Err))
			}
			c.ends[broker] = append(c.ends[broker], partitionEnd{own[i], end})
		}
		return nil
	})
}

// keepAlive tells the store and the brokers that the backup goes on. A step calls it between its requests if their number grows with the
// partitions.
func (c *cut) keepAlive(ctx context.Context) error {
	if now := c.Sys.Now(); now.Sub(c.reminded) >= abandonedAfter/4 {
		c.reminded = now
		_ = forEach(c.ends, func(broker wire.BrokerID, _ []partitionEnd) error { // the copy notices a broker that has dropped the cut
			_, err := ask(ctx, c.Backups, broker, wire.KindCutPartitions, &wire.CutPartitions{Cut: c.id}, c.copier.cut)
			return err
		})
	}
	if err := c.draft.Renew(ctx); err != nil {
		return fatalError{err}
	}
	return nil
}

// abandon tells the brokers to release the records of the cut. It does not wait, since a broker that misses the request does so later.
func (c *cut) abandon() {
	for broker := range c.ends {
		c.Sys.Go(func() {
			_, _ = ask(c.ctx, c.Backups, broker, wire.KindCopyRecords, &wire.CopyRecords{Cut: c.id, Stop: true}, c.copier.copy)
		})
	}
}
