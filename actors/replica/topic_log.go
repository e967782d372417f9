package replica

import (
	"errors"
	"log/slog"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
)

// openLog opens the log on the directory's pool of goroutines. It also recovers the producers' state there, so that the replica actor
// never reads a whole log. Then it calls opened. If the replica actor has ended meanwhile, openLog closes the log again, and calls
// closed instead. The topic actor spawns the next replica actor only after that, so no log is open twice.
//
// The log of a partition that is being restored counts as open only when it is filled.
func openLog(sys *system.System, a assignment, run uint64, hooks logHooks, logger *slog.Logger, opened func(*logOpened), closed func(*logClosed)) {
	cfg, now := a.log, sys.Now().UnixMilli()
	cfg.LeaderEpoch = a.leadership.LeaderEpoch
	cfg.Synced, cfg.Producers, cfg.Truncated, cfg.Damaged = hooks.synced, hooks.producers, hooks.truncated, hooks.damaged
	handOver := func(log *storage.Log, producers *replica.Producers, err error) {
		if a.partition.adopt(run, log) {
			opened(&logOpened{log: log, producers: producers, err: err})
			return
		}
		removed := log != nil && closeOrDelete(a, log, logger)
		closed(&logClosed{partition: a.partition.TP.Partition, run: run, removed: removed})
	}
	a.dir.OpenLogAsync(a.ref(), cfg, func(log *storage.Log, err error) {
		var producers *replica.Producers
		if err == nil {
			log, producers, err = recoverOrRefill(sys, a, log, cfg, logger)
		}
		if err != nil || a.fill == nil {
			handOver(log, producers, err)
			return
		}
		sys.Go(func() { handOver(log, fillLog(a, log, producers, now), nil) })
	})
}

// recoverOrRefill recovers the producers' state of a log that was just opened. If the log is damaged, and other replicas
// may have the records, recoverOrRefill opens the log once more. Package storage has recorded the damage by then. So the second
// OpenLog sets the damaged end of the log aside, and marks the log as incomplete. If recoverOrRefill returns an error, the log is closed.
func recoverOrRefill(
	sys *system.System, a assignment, log *storage.Log, cfg storage.LogConfig, logger *slog.Logger,
) (*storage.Log, *replica.Producers, error) {
	producers, err := recoverProducers(sys, log)
	if cfg.Salvage && errors.As(err, new(*storage.CorruptionError)) {
		closeLog(log, logger)
		cfg.Refill = true
		if log, err = a.dir.OpenLog(a.ref(), cfg); err != nil {
			return nil, nil, err
		}
		producers, err = recoverProducers(sys, log)
	}
	if err != nil {
		closeLog(log, logger)
		return nil, nil, err
	}
	return log, producers, nil
}

func (a assignment) ref() storage.LogRef {
	return storage.LogRef{Topic: a.partition.Topic, Partition: a.partition.TP.Partition, ID: a.partition.TP.Topic}
}

func closeLog(log *storage.Log, logger *slog.Logger) {
	if err := log.Close(); err != nil {
		logger.Warn("log was not closed cleanly", "err", err)
	}
}
