package actors

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// LogDirs describes the log directories and the logs in them.
func (b *Broker) LogDirs() []wire.LogDir {
	dirs := make([]wire.LogDir, len(b.dirs), len(b.dirs)+len(b.cfg.Offline))
	described := make(map[*storage.Dir]*wire.LogDir)
	for i, d := range b.dirs {
		dirs[i] = wire.LogDir{Path: d.Path(), Cordoned: b.dirMoves.Cordoned(d)}
		dirs[i].TotalBytes, dirs[i].UsableBytes = d.Usage()
		if d.Err() != nil {
			dirs[i].Err = wire.KafkaStorageError
		}
		described[d] = &dirs[i]
	}
	moves := make(map[wire.TopicPartition]replica.DirMove)
	for _, move := range b.dirMoves.Moves() {
		moves[move.TP] = move
	}
	b.partitions.Each(func(p *replica.Partition) bool {
		move := moves[p.TP]
		dir, bytes := move.From, move.Bytes // the log is closed during the last steps of a move
		if log := p.Log(); log != nil {
			dir, bytes = log.Dir(), log.Size()
		}
		if d := described[dir]; d != nil {
			d.Partitions = append(d.Partitions, wire.LogDirPartition{Topic: p.Topic, Partition: p.TP.Partition, Bytes: bytes})
		}
		if d := described[move.To]; d != nil && move.To != dir {
			log := wire.LogDirPartition{Topic: p.Topic, Partition: p.TP.Partition, Bytes: move.Copied}
			d.Future = append(d.Future, wire.FutureLog{LogDirPartition: log, OffsetLag: move.Lag})
		}
		return true
	})
	for _, path := range b.cfg.Offline {
		dirs = append(dirs, wire.LogDir{Path: path, Err: wire.KafkaStorageError, TotalBytes: -1, UsableBytes: -1})
	}
	return dirs
}

// MoveToLogDir begins to move this broker's replica of a partition to the log directory with an absolute path.
func (b *Broker) MoveToLogDir(tp wire.TopicPartition, path string) error {
	path = filepath.Clean(path)
	if i := slices.IndexFunc(b.dirs, func(d *storage.Dir) bool { return d.Path() == path }); i >= 0 {
		return b.dirMoves.MoveForClient(tp, b.dirs[i])
	}
	if slices.Contains(b.cfg.Offline, path) {
		return wire.Errorf(wire.KafkaStorageError, "log directory %s is offline", path)
	}
	return wire.Errorf(wire.LogDirNotFound, "broker %d has no log directory %.300q", b.cfg.ID, path)
}

// validateCordons checks the changes of cordoned.log.dirs in a request. The controller cannot do that, because only a broker knows
// the paths of its directories.
func (b *Broker) validateCordons(request wire.AlterConfigs) error {
	for _, change := range request.Changes {
		adds := change.Value != nil && *change.Value != "" && (change.Op == wire.OpSet || change.Op == wire.OpAppend)
		if request.Resource.Type != wire.ConfigBroker || change.Name != settings.KeyCordonedDirs || !adds {
			continue
		}
		if !b.sys.Image.Load().SupportsDirMoves() {
			return replica.ErrNeedsUpgrade
		}
		if request.Resource.Name != strconv.Itoa(int(b.cfg.ID)) {
			continue // the other broker logs a warning
		}
		paths := slices.Clone(b.cfg.Offline)
		for _, d := range b.dirs {
			paths = append(paths, d.Path())
		}
		for item := range strings.SplitSeq(*change.Value, ",") {
			if !slices.ContainsFunc(paths, func(path string) bool { return replica.NamesDir(strings.TrimSpace(item), path) }) {
				return wire.Errorf(wire.InvalidConfig, "%s names %.300q, but the log directories of broker %d are %s",
					change.Name, item, b.cfg.ID, strings.Join(paths, ", "))
			}
		}
	}
	return nil
}
