package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// measureHistory restarts a broker whose partition has many objects. Real uploads would take too long, so this program
// writes the objects, and the broker adopts them after "troupe cluster recover".
func (z *tieringSizes) measureHistory(ctx context.Context, b *bench) (found []figure, err error) {
	binary, err := b.troupe(ctx)
	for i := 0; i < len(z.objects) && err == nil; i++ {
		err = withTieredBroker(ctx, b, z.bucketDir, func(s *tiered) error {
			end, err := s.forgeHistory(ctx, z.objects[i])
			if err != nil {
				return err
			}
			if err := runTool(ctx, binary, "cluster", "recover", "--yes", "--data", s.cluster.Members[0].Data()); err != nil {
				return err
			}
			if err := s.restart(ctx); err != nil {
				return err
			}
			if got, err := s.awaitNearEnd(ctx, s.admin.ListLocalLogStartOffsets, oldTopic, 0); got != int64(end) {
				return errors.Join(err, fmt.Errorf("the broker has adopted %d records, want %d", got, end))
			}
			more, err := z.measureStarts(ctx, s, fmt.Sprintf("%d objects: ", z.objects[i]))
			found = append(found, more...)
			return err
		})
	}
	return found, err
}

func (z *tieringSizes) measureStarts(ctx context.Context, s *tiered, name string) ([]figure, error) {
	defer s.store.Delay(z.delay)()
	var answered, read, memory, requests []float64
	for range z.rounds {
		s.processes[0].Kill()
		s.store.Requests.Store(0)
		if err := errors.Join(s.restart(ctx), requestMetadata(ctx, s.addresses[0])); err != nil {
			return nil, err
		}
		p := s.processes[0]
		answered = append(answered, millis(time.Since(p.Begun())))
		_, peak, err := peakMemory(p.PID(), func() error {
			err := s.readOldest(ctx)
			read = append(read, millis(time.Since(p.Begun())))
			return errors.Join(err, testbed.Sleep(ctx, z.duration))
		})
		if err != nil {
			return nil, err
		}
		memory, requests = append(memory, peak), append(requests, float64(s.store.Requests.Load()))
	}
	return []figure{
		spreadOf(name+"start until a request is answered", answered, "ms", ""),
		spreadOf(name+"start until the oldest record is read", read, "ms", ""),
		spreadOf(fmt.Sprintf("%slargest memory until %s later", name, z.duration), memory, "MiB", ""),
		spreadOf(name+"use of the store in that time", requests, "requests", ""),
	}, nil
}

// readOldest fetches offset 0 until it gets a record. The pauses of a client library would count as time of the start.
func (s *tiered) readOldest(ctx context.Context) error {
	ctx, cancel := testbed.Within(ctx, time.Minute)
	defer cancel()
	reader, err := newFetcher(ctx, s.addresses[0], oldTopic)
	if err != nil {
		return err
	}
	defer reader.close()
	for {
		if _, err := reader.fetch(); err == nil || testbed.Sleep(ctx, 2*time.Millisecond) != nil {
			return err
		}
	}
}

// forgeHistory lets the broker begin a tier, kills the broker, and extends the tier to a number of data objects. It
// returns the new tier end. Each object has as many chunks as a full one, so the manifests and pages have their real sizes.
func (s *tiered) forgeHistory(ctx context.Context, objects int) (wire.Offset, error) {
	if _, err := s.fill(ctx, 0, 0); err != nil {
		return 0, err
	}
	folder, name, err := s.findManifest(ctx)
	if err = errors.Join(err, s.loseVoters(ctx)); err != nil {
		return 0, err
	}
	m, err := folder.Manifest(ctx, name)
	if err != nil {
		return 0, err
	}
	head := tier.Head{ID: name.Tier, Manifest: name, Sequence: name.Sequence}
	for _, e := range m.Entries {
		head.End, head.Objects = e.To, head.Objects+e.Objects
	}
	batch, _ := buildBatch(workload{valueBytes: 100})
	end, page := head.End, tier.Upload{}
	for left := int64(objects) - head.Objects; left > 0; left-- {
		o := remote.Object{Upload: tier.Upload{Name: head.NextName(name.Epoch, 0)}}
		from := end
		end, head.Sequence = end+tier.ObjectBytes/tier.ChunkBytes, o.Name.Sequence
		err := o.Fill(folder.TopicPartition, forgedLog{batch, name.Epoch}, from, end, time.Now())
		if err = errors.Join(err, folder.Store.Put(ctx, folder.Key(o.Name), o.Content)); err != nil {
			return 0, err
		}
		page.Name, page.Chunks, page.Epochs = o.Name, append(page.Chunks, o.Chunks...), o.Epochs
		if len(page.Chunks) < tier.PageChunks && left > 1 {
			continue
		}
		x, err := m.Extend(&head, page, folder.Pages(ctx), tier.PageChunks)
		if err != nil {
			return 0, err
		}
		if err := errors.Join(folder.Put(ctx, &x), folder.Delete(ctx, []tier.Name{head.Manifest})); err != nil {
			return 0, err
		}
		m, head, page = x.Manifest, x.Proposal.Next, tier.Upload{}
	}
	return end, nil
}

// loseVoters adds two voters, kills all brokers, and keeps only the first one. Only such a cluster needs a recovery.
func (s *tiered) loseVoters(ctx context.Context) error {
	c := s.cluster
	if err := errors.Join(c.Add(ctx), c.Add(ctx)); err != nil {
		return err
	}
	err := c.AwaitVoters(ctx)
	c.Close()
	c.Members = c.Members[:1]
	return err
}

// findManifest returns the folder of oldTopic, and the name of its newest manifest.
func (s *tiered) findManifest(ctx context.Context) (folder remote.Folder, newest tier.Name, err error) {
	described, err := s.admin.Metadata(ctx, oldTopic)
	if err != nil {
		return folder, newest, err
	}
	folder = remote.Folder{Store: s.store.Objects, Cluster: described.Cluster}
	folder.Topic = wire.TopicID(described.Topics[oldTopic].ID)
	tiers, err := folder.Store.Folders(ctx, path.Join(folder.Prefix(0), "..")+"/")
	if err == nil {
		_, err = fmt.Sscanf(strings.Join(tiers, " "), "0-%x", &newest.Tier)
	}
	if err != nil {
		return folder, newest, fmt.Errorf("find the tier among the folders %q: %w", tiers, err)
	}
	err = folder.EachGroup(ctx, newest.Tier, func(int64) bool { return true }, func(listed remote.Listing) error {
		for name := range listed {
			if name.Kind == tier.KindManifest && name.Sequence > newest.Sequence {
				newest = name
			}
		}
		return nil
	})
	return folder, newest, err
}

// forgedLog has the same batch, with one record, at each offset.
type forgedLog struct {
	batch []byte
	epoch wire.LeaderEpoch
}

// AppendStable implements remote.Source. It appends a single batch, which becomes a chunk.
func (l forgedLog) AppendStable(b []byte, offset, _ wire.Offset, _ int) ([]byte, []wire.AbortedTransaction, error) {
	record.SetBaseOffset(l.batch, offset)
	record.SetLeaderEpoch(l.batch, l.epoch)
	return append(b, l.batch...), nil, nil
}
