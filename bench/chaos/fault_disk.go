package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/chaos/inject"
	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/record"
)

// The faults in this file hit the disk of one broker, or of all.

func slowDisk(ctx context.Context, s *strike) error {
	delay := s.between(100*time.Millisecond, 2*time.Second)
	return s.disturbDisk(ctx, fmt.Sprintf("each sync takes %s longer", delay.Round(time.Millisecond)), inject.Disk{SyncDelayMillis: delay.Milliseconds()})
}

func fullDisk(ctx context.Context, s *strike) error {
	return s.disturbDisk(ctx, "its disk is full", inject.Disk{Full: true})
}

func (s *strike) disturbDisk(ctx context.Context, what string, disk inject.Disk) error {
	lasts := s.between(time.Second, 6*time.Second)
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s: %s, for %s", s.name(broker), what, lasts.Round(10*time.Millisecond))
	return s.disturb(ctx, map[int]disturbance{broker: {disk: disk}}, lasts)
}

// failDisk lets all syncs of a broker fail. The broker takes its disk offline, and uses it again only after a restart. So failDisk ends the fault of the
// disk, and then restarts the broker.
func failDisk(ctx context.Context, s *strike) error {
	lasts := s.between(time.Second, 3*time.Second)
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s: its disk fails, for %s", s.name(broker), lasts.Round(10*time.Millisecond))
	if err := s.disturb(ctx, map[int]disturbance{broker: {disk: inject.Disk{Failing: true}}}, lasts); err != nil {
		return err
	}
	s.Seen = s.Seen || s.target.Down(ctx, broker) // a broker without a working disk may exit, and then cannot report the effect of the fault
	if err := s.act(ctx, broker, ActKill); err != nil {
		return err
	}
	return s.act(ctx, broker, ActStart)
}

func cutPower(ctx context.Context, s *strike) error {
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s", s.name(broker))
	return s.cutPowerOf(ctx, broker)
}

func cutAllPower(ctx context.Context, s *strike) error {
	s.describe("all brokers")
	return s.cutPowerOf(ctx, s.others(-1)...)
}

// cutPowerOf cuts the power of brokers at the same time, and starts them again. The brokers simulate the power cut
// themselves, because only they know their unsynced writes.
func (s *strike) cutPowerOf(ctx context.Context, brokers ...int) error {
	after := s.between(100*time.Millisecond, time.Second)
	errs := make(chan error, len(brokers))
	for _, broker := range brokers {
		go func() {
			err := s.ask(ctx, broker, "/chaos/faults", inject.Order{PowerCut: true}, nil)
			if refused := new(refusedError); !errors.As(err, &refused) {
				err = nil // the power cut ends the broker before it can answer, so only a refusal is an error
			}
			errs <- err
		}()
	}
	var refused error
	for range brokers {
		refused = errors.Join(refused, <-errs)
	}
	if len(brokers) > 1 {
		s.killed()
	}
	s.Seen = refused == nil
	for _, broker := range brokers {
		s.Seen = s.Seen && await(ctx, func() bool { return s.target.Down(ctx, broker) })
	}
	// Kill the brokers that have not ended by themselves, such as those of an older version.
	if err := s.actAll(ctx, brokers, ActKill); err != nil {
		return err
	}
	if err := testbed.Sleep(ctx, after); err != nil {
		return err
	}
	return s.actAll(ctx, brokers, ActStart)
}

func wipe(ctx context.Context, s *strike) error {
	return s.damage(ctx, "its directory is removed", (*testbed.Member).Wipe)
}

// flipBits changes a few bits in a file of a partition.
func flipBits(ctx context.Context, s *strike) error {
	return s.damageFile(ctx, "flipped bits", fileSize, func(f *os.File, size int64) error {
		for range 1 + s.random.IntN(3) {
			one, at := make([]byte, 1), s.random.Int64N(size)
			if _, err := f.ReadAt(one, at); err != nil {
				return err
			}
			one[0] ^= 1 << s.random.IntN(8)
			if _, err := f.WriteAt(one, at); err != nil {
				return err
			}
		}
		return nil
	})
}

// tearTail removes the end of a partition's file, although these bytes were synced.
//
// A broker notices this only if the file then ends below its recovery point. Otherwise the replica still counts as complete, and
// loses acknowledged records if it is elected (cluster/GUARANTEES.md, "Damaged disks"). That needs a failure of the other replicas.
// So if the round has other faults, tearTail makes the file end below the recovery point.
func tearTail(ctx context.Context, s *strike) error {
	limit := fileSize
	if s.combined {
		limit = belowRecoveryPoint
	}
	return s.damageFile(ctx, "torn tail", limit, func(f *os.File, size int64) error {
		return f.Truncate(size - 1 - s.random.Int64N(min(size, 4096)))
	})
}

// damageFile kills a broker, damages a random segment file of a test topic, and restarts the broker. The function change causes
// the damage. It gets the file, and the number of bytes that limit returns for this file.
//
// Then damageFile reads the partition from this broker, so that the broker finds the damage at once. Without this read, the
// broker's scrubber might need an hour to find the damage.
//
// A broker of an older version gets the new version at the restart, because the first release does not repair damaged logs.
func (s *strike) damageFile(ctx context.Context, what string, limit extent, change func(f *os.File, size int64) error) error {
	var damaged history.Place
	var on int32
	err := s.damage(ctx, what, func(m *testbed.Member) error {
		m.UseBinary("")
		path, size, err := s.pickSegment(m.Data(), limit)
		if err != nil || size == 0 {
			return err
		}
		s.describe(" in %s", strings.TrimPrefix(path, m.Data()+string(filepath.Separator)))
		if damaged, err = placeOf(path); err != nil {
			return err
		}
		on = m.ID()
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(change(f, size), f.Close())
	})
	if err != nil || damaged.Topic == "" {
		return err
	}
	found, err := s.readReplica(ctx, on, damaged)
	if errors.Is(found, errNeedsRestart) {
		err = s.restartToRepair(ctx, on, damaged)
	}
	if found != nil {
		s.describe(" (found: %v)", found)
		s.Effect = append(s.Effect, "damage")
	}
	return err
}

// errNeedsRestart has the words with which a damaged follower asks for its restart, under a controller of the first release.
var errNeedsRestart = errors.New("controller is too old to repair a damaged replica")

// restartToRepair restarts a broker, and returns an error unless its replica can be read completely afterwards. A restart repairs
// nothing while another fault keeps the ISR too small, because the replica then stays in the ELR. So the restart is repeated.
func (s *strike) restartToRepair(ctx context.Context, id int32, place history.Place) error {
	broker := slices.Index(s.cluster.Members, s.cluster.Member(id))
	return until(ctx, fmt.Sprintf("repair %s on broker %d", place, id), func(context.Context) (bool, error) {
		err := errors.Join(s.act(ctx, broker, ActTerm), s.act(ctx, broker, ActStart)) // can take longer than the limit of a step
		if err == nil {
			err = errors.Join(s.readReplica(ctx, id, place))
		}
		return err == nil, err
	})
}

// pickSegment returns a random segment in a broker's directory, for which limit returns a size above 0. It also returns this
// size, or 0 if there is no such segment.
func (s *strike) pickSegment(data string, limit extent) (path string, size int64, err error) {
	files, err := segmentFiles(data)
	for err == nil && size == 0 && len(files) > 0 {
		i := s.random.IntN(len(files))
		path = files[i]
		files = slices.Delete(files, i, i+1)
		size, err = limit(path)
	}
	return path, size, err
}

// readReplica reads a partition from the replica of one broker, leader or not, until it has read everything or the broker reports damage.
func (s *strike) readReplica(ctx context.Context, broker int32, place history.Place) (damage, err error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Addresses()...))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	next := int64(0)
	err = until(ctx, fmt.Sprintf("read %s from broker %d", place, broker), func(ctx context.Context) (bool, error) {
		topics, err := kadm.NewClient(c).ListTopics(ctx, place.Topic)
		if err != nil {
			return false, err
		}
		if s.store != nil { // the disk has only the newest records, and the replica follows the leader's local start
			starts, listErr := kadm.NewClient(c).ListLocalLogStartOffsets(ctx, place.Topic)
			own, err := localStart(s.cluster.Member(broker).Data(), place)
			if err = errors.Join(err, listErr); err != nil {
				return false, err
			}
			next = max(next, own, starts[place.Topic][place.Partition].Offset)
		}
		ask := kmsg.NewPtrFetchRequest()
		ask.MaxBytes, ask.MaxWaitMillis, ask.Rack = 1<<20, 100, "any" // only consumers with a rack may read from followers
		topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		topic.Topic, topic.TopicID = place.Topic, topics[place.Topic].ID
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = place.Partition, next, 1<<20
		topic.Partitions = append(topic.Partitions, partition)
		ask.Topics = append(ask.Topics, topic)
		answer, err := ask.RequestWith(ctx, c.Broker(int(broker)))
		if err != nil || len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
			return false, err
		}
		got := answer.Topics[0].Partitions[0]
		switch err := kerr.ErrorForCode(got.ErrorCode); {
		case errors.Is(err, kerr.CorruptMessage), errors.Is(err, kerr.KafkaStorageError):
			damage = err
			return true, nil
		case err != nil && strings.Contains(s.cluster.Member(broker).Process().Log(), errNeedsRestart.Error()):
			damage = errNeedsRestart
			return true, nil
		case err != nil:
			return false, err
		}
		next = max(next, endOf(got.RecordBatches))
		return next >= got.HighWatermark, nil
	})
	return damage, err
}

// endOf returns the offset after the last complete batch.
func endOf(batches []byte) (end int64) {
	for len(batches) >= record.HeaderBytes {
		h, err := record.ParseHeader(batches)
		if err != nil || h.Size() > len(batches) {
			break
		}
		end, batches = int64(h.LastOffset())+1, batches[h.Size():]
	}
	return end
}

// damage kills a broker, changes its files, and starts it again.
func (s *strike) damage(ctx context.Context, what string, change func(*testbed.Member) error) error {
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s: %s", s.name(broker), what)
	if err := s.act(ctx, broker, ActKill); err != nil {
		return err
	}
	if err := change(s.cluster.Members[broker]); err != nil {
		return err
	}
	s.Seen = true
	return s.act(ctx, broker, ActStart)
}

// changeClock restarts a broker with a clock that is up to an hour wrong.
func changeClock(ctx context.Context, s *strike) error {
	wrong := s.between(-time.Hour, time.Hour)
	broker, err := s.victim(ctx)
	if err != nil {
		return err
	}
	s.describe("%s: restarts with a clock that is wrong by %s", s.name(broker), wrong.Round(time.Second))
	millis := wrong.Milliseconds()
	ordered := s.ask(ctx, broker, "/chaos/faults", inject.Order{ClockMillis: &millis}, nil)
	if err := s.act(ctx, broker, ActTerm); err != nil {
		return err
	}
	s.Seen = ordered == nil && s.target.Down(ctx, broker)
	return s.act(ctx, broker, ActStart)
}
