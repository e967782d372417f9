package storage

import "github.com/troupe-mq/troupe/wire"

// Tick does the background work of a directory now, such as writing checkpoints. Otherwise the keeper, a goroutine, does
// this work once in every CheckpointInterval.
func (d *Dir) Tick() { d.keeper.tick() }

// OpenFiles returns the number of files in the cache of open files.
func (d *Dir) OpenFiles() int {
	d.files.mu.Lock()
	defer d.files.mu.Unlock()
	return len(d.files.ring)
}

// Segments returns the number of segments.
func (l *Log) Segments() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.segments)
}

// Clean immediately compacts all logs that are due. Otherwise the cleaner, a goroutine, compacts them at intervals.
func (d *Dir) Clean() { d.cleaner.pass(func(int64) bool { return true }) }

// CleanWith does the same as Clean, but limits the memory for the set of keys. The cleaner calls goOn again and again, and
// stops when goOn returns false.
func (d *Dir) CleanWith(memory int64, goOn func() bool) {
	d.SetCleaning(Cleaning{Memory: memory})
	d.cleaner.pass(func(int64) bool { return goOn() })
}

// Scrub verifies all segments once.
func (d *Dir) Scrub() { d.scrub.pass(func(int64) bool { return true }) }

// Freezing returns a LogConfig.Producers that calls list at once. A nil list means that the producers are unknown.
func Freezing(list func() []wire.ProducerBatch) func() FrozenProducers {
	return func() FrozenProducers {
		producers := list()
		if producers == nil {
			return nil
		}
		return func() []wire.ProducerBatch { return producers }
	}
}
