package actors

import (
	"cmp"
	"context"
	"slices"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Balance describes how evenly the brokers are loaded, which replicas move, and what would move next. The controller answers.
func (b *Broker) Balance(ctx context.Context, req wire.BalanceRequest) (wire.Balance, error) {
	status, err := b.balancing.Status(ctx, &req)
	if err != nil {
		return wire.Balance{}, err
	}
	image := b.sys.Image.Load()
	// The balancer gives the same lists to several callers, and a listener may filter them for its client.
	status.Brokers, status.Running, status.Next = slices.Clone(status.Brokers), slices.Clone(status.Running), slices.Clone(status.Next)
	status.Blockers, status.Pinned = slices.Clone(status.Blockers), slices.Clone(status.Pinned)
	for i := range status.Brokers {
		share := &status.Brokers[i]
		share.Standing = wire.BrokerFenced // a broker that this one does not know yet is still starting
		if r, known := image.Registration(share.Broker); known {
			share.Standing = standingOf(image, &r)
		}
	}
	return status, nil
}

// ReleaseTopics lets the planner move the partitions of pinned topics again.
func (b *Broker) ReleaseTopics(ctx context.Context, req wire.ReleaseTopics) (wire.ReleasedTopics, error) {
	if !b.sys.Image.Load().Balances() {
		return wire.ReleasedTopics{}, metadata.ErrBalanceNeedsUpgrade
	}
	released, err := controller.AskFor[metadata.ReleasedTopics](ctx, b.client, metadata.ReleaseTopics(req))
	return wire.ReleasedTopics{Topics: released.Topics}, cmp.Or(err, released.Err)
}

// sizeReport describes the disks and logs of this broker to the planner.
func (b *Broker) sizeReport() (*wire.SizeReport, error) {
	if !b.membership.Recovered.Load() {
		return nil, wire.Errorf(wire.BrokerNotAvailable, "broker %d is still opening its logs", b.cfg.ID)
	}
	report := &wire.SizeReport{Index: b.sys.Image.Load().Index()}
	logs := b.largestLogs()
	devices := make([]uint64, len(b.dirs))
	for i, dir := range b.dirs {
		if dir.Err() != nil {
			continue
		}
		sizes := wire.DirSizes{ID: dir.Identity().DirectoryID, Path: dir.Path(), Disk: i, Cordoned: b.dirMoves.Cordoned(dir), Logs: logs[dir]}
		if devices[i], sizes.Size, sizes.Free = dir.Disk(); devices[i] != 0 {
			sizes.Disk = slices.Index(devices, devices[i])
		}
		sizes.Size, sizes.Free = max(sizes.Size, 0), max(sizes.Free, 0)
		report.Dirs = append(report.Dirs, sizes)
	}
	for _, m := range b.dirMoves.Moves() {
		move := wire.LogMove{TopicPartition: m.TP, To: m.To.Identity().DirectoryID, Copied: m.Copied}
		if !m.ByClient {
			move.Rate = m.Rate
		}
		report.Moves = append(report.Moves, move)
	}
	return report, nil
}

// largestLogs returns the sizes of at most wire.MaxReportedLogs logs, by directory.
func (b *Broker) largestLogs() map[*storage.Dir][]wire.LogSize {
	type sized struct {
		wire.LogSize
		dir *storage.Dir
	}
	// The slices get their sizes in advance. Growing them would make most of the garbage of an idle broker with many partitions.
	count := 0
	for range b.partitions.Each {
		count++
	}
	all := make([]sized, 0, count)
	b.partitions.Each(func(p *replica.Partition) bool {
		if log := p.Log(); log != nil && log.Size() > 0 {
			all = append(all, sized{wire.LogSize{TopicPartition: p.TP, Bytes: log.Size()}, log.Dir()})
		}
		return true
	})
	if len(all) > wire.MaxReportedLogs {
		slices.SortFunc(all, func(x, y sized) int { return cmp.Compare(y.Bytes, x.Bytes) })
		all = all[:wire.MaxReportedLogs]
	}
	byDir := make(map[*storage.Dir][]wire.LogSize, len(b.dirs))
	for _, log := range all {
		if byDir[log.dir] == nil {
			byDir[log.dir] = make([]wire.LogSize, 0, len(all)/len(b.dirs))
		}
		byDir[log.dir] = append(byDir[log.dir], log.LogSize)
	}
	return byDir
}

// moveLog begins to move a log to another directory for the planner.
func (b *Broker) moveLog(m *wire.LogMove) error {
	return b.dirMoves.Move(m.TopicPartition, metadata.DirectoryID(m.To), m.Rate)
}
