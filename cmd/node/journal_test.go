package node_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// withJournal returns the settings of a shop whose journals have a size.
func withJournal(bytes int) map[string]string {
	settings := maps.Clone(shopSettings)
	settings["log.journal.bytes"] = fmt.Sprint(bytes)
	return settings
}

// journalShop is a cluster whose topics "one", "two" and "three" have that many replicas. Broker 1 leads them, and has them in its
// second directory. The log of "three" starts above 0.
type journalShop struct {
	*diskSwap
	early     map[*virtual.Broker]diskCopy // the disks before the first entries of their journals
	keptInOne int                          // records of "one" that survive the loss of the journal
}

const firstDir, secondDir = virtual.Data + "/a", virtual.Data + "/b"

// earlyRecords is the number of records of each topic before a journal begins.
const earlyRecords = 6

func inJournalShop(t *testing.T, journalBytes int, do func(*journalShop)) {
	t.Helper()
	inVirtualCluster(t, withJournal(journalBytes), func(c *virtual.Cluster) {
		s := &journalShop{keptInOne: earlyRecords, early: map[*virtual.Broker]diskCopy{}, diskSwap: &diskSwap{
			shop: &shop{Cluster: c, shopLedger: shopLedger{committed: map[string][]client.Record{}}}, victim: c.Brokers[0],
		}}
		for _, b := range c.Brokers {
			b.Config.Data, b.SyncDelay = []string{secondDir}, time.Millisecond
		}
		s.victim.Config.Data, s.victim.Config.Static["cordoned.log.dirs"] = []string{firstDir, secondDir}, firstDir
		c.Found()
		time.Sleep(12 * time.Second) // until the controller knows of the cordon
		s.reconnect()
		s.createTopic("one", nil, 1)
		s.createTopic("two", nil, 1, 2)
		s.createTopic("three", nil, 1, 2, 3)
		s.createTopic("other", nil, 3) // a journal needs two logs
		s.awaitHealthy()
		s.demandJournals()
		s.Must("delete a record", func(ctx context.Context) error {
			_, err := s.client.DeleteRecords(ctx, "three", 0, 1)
			return err
		})
		s.committed["three"] = s.committed["three"][1:]
		for _, b := range c.Brokers {
			s.early[b] = diskCopy(b.Copy(secondDir))
		}
		for range 2 {
			s.produceToAll()
			time.Sleep(1100 * time.Millisecond) // for the checkpoints
		}
		do(s)
	})
}

func (s *journalShop) demandJournals() {
	for range earlyRecords {
		s.produceToAll()
		s.produce("other", nil)
	}
	time.Sleep(1100 * time.Millisecond)
}

func (s *journalShop) killAll() {
	for _, b := range s.Brokers {
		b.Kill()
	}
}

// losePages has the effect of the worst power cut on a killed broker. It returns the files of the second directory.
func (s *journalShop) losePages(b *virtual.Broker) diskCopy {
	s.T.Helper()
	b.CutPower(rand.New(rand.NewPCG(1, 0)))
	files := diskCopy(b.Copy(secondDir))
	for name, content := range s.early[b] {
		if path.Ext(name) == ".log" {
			files[name] = content
		}
	}
	b.Restore(secondDir, virtual.Files(files))
	if damage, err := storage.Verify(b.Disk(), secondDir); err != nil || len(damage) > 0 || !needsReplay(b, secondDir) {
		s.T.Fatalf("damage after a power cut = %v, %v; want none, and records that are only in the journal", damage, err)
	}
	return files
}

func needsReplay(b *virtual.Broker, dir string) bool {
	return len(storage.InspectJournal(b.Disk(), dir).OnlyInJournal()) > 0
}

func (s *journalShop) awaitWarning(words string) {
	s.T.Helper()
	s.awaitHealth("health warns: "+words, func(h wire.ClusterHealth) bool { return strings.Contains(fmt.Sprint(h.Warnings), words) })
}

// expectWaitForIntactReplica starts brokers 1 and 3. Broker 1 would lead "two" if it counted as complete. Then broker 2 starts, too.
func (s *journalShop) expectWaitForIntactReplica() {
	s.T.Helper()
	s.victim.Start(nil)
	s.Brokers[2].Start(nil)
	s.Await("broker 1 serves clients", s.victim.Ready)
	time.Sleep(20 * time.Second) // long enough for any election
	s.Must("two waits for broker 2", func(ctx context.Context) error {
		topics, err := s.client.DescribeTopics(ctx, "two")
		if err == nil && topics[0].Partitions[0].Leader == 1 {
			err = fmt.Errorf("broker 1 leads: %+v", topics[0].Partitions[0])
		}
		return err
	})
	s.Brokers[1].Start(nil)
	s.expectLossOnlyInSoleReplica()
}

func (s *journalShop) expectLossOnlyInSoleReplica() {
	s.T.Helper()
	s.Await("the brokers serve clients", s.allReady)
	s.awaitWarning("the only replica of one/0")
	s.committed["one"] = s.committed["one"][:s.keptInOne]
	s.expectAllRecords()
	for _, b := range s.Brokers {
		names := fmt.Sprint(slices.Sorted(maps.Keys(b.Copy(secondDir))))
		if !strings.Contains(names, "three-0/00000000000000000000.log") || strings.Contains(names, "lost-durable") {
			s.T.Errorf("files of broker %d = %s; want no loss marker, and the first segment of three instead of a new copy", b.ID, names)
		}
	}
}

func TestReplicasOfLostJournalWaitForIntactOnes(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, file := range []string{journal.RingFile, journal.CheckpointFile} {
		for _, damage := range fileDamages {
			if !slices.Contains([]string{"deleted", "emptied", "older-running"}, damage.name) {
				continue
			}
			t.Run(file+"/"+damage.name, func(t *testing.T) {
				t.Parallel()
				inJournalShop(t, 256<<10, func(s *journalShop) {
					s.killAll()
					files := s.losePages(s.victim)
					damage.apply(files, file, diskHistory{running: []diskCopy{s.early[s.victim]}})
					s.victim.Restore(secondDir, virtual.Files(files))
					s.expectWaitForIntactReplica()
					s.awaitWarning("the journal in " + secondDir)
					if _, kept := files[journal.RingFile]; kept {
						s.awaitWarning("journal.*.damaged")
					}
				})
			})
		}
	}
}

func TestLossOfJournalIsNotForgotten(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, interlude := range map[string]func(*journalShop, virtual.Files){
		"power cut before the broker reaches a controller": func(s *journalShop, files virtual.Files) {
			s.victim.Restore(secondDir, files)
			s.victim.Start(nil)
			time.Sleep(3 * time.Second)
			s.victim.CutPower(rand.New(rand.NewPCG(2, 0)))
		},
		"directory is offline for one start": func(s *journalShop, files virtual.Files) {
			s.victim.Restore(secondDir, nil)
			s.victim.Start(nil)
			s.Brokers[2].Start(nil)
			s.Await("broker 1 serves clients", s.victim.Ready)
			s.killAll()
			s.victim.Restore(secondDir, files)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inJournalShop(t, 256<<10, func(s *journalShop) {
				s.killAll()
				files := s.losePages(s.victim)
				files.remove(journal.RingFile)
				interlude(s, virtual.Files(files))
				s.expectWaitForIntactReplica()
			})
		})
	}
}

func TestLogThatOperatorMovesAwayFromItsJournalIsShort(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 256<<10, func(s *journalShop) {
		s.killAll()
		s.losePages(s.victim)
		for _, log := range []string{"/one-0", "/two-0"} {
			s.victim.Restore(firstDir+log, s.victim.Copy(secondDir+log))
			s.victim.Restore(secondDir+log, nil)
		}
		s.expectWaitForIntactReplica()
	})
}

func TestMostCompleteReplicaLeadsIfAllJournalsAreLost(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 256<<10, func(s *journalShop) {
		s.killAll()
		s.losePages(s.Brokers[0])
		s.losePages(s.Brokers[2])
		for _, i := range []int{0, 2, 1} { // only the segments of the last broker have all records
			s.Must("remove the journal", func(context.Context) error { return s.Brokers[i].Disk().Remove(path.Join(secondDir, journal.RingFile)) })
			s.Brokers[i].Start(nil)
			time.Sleep(20 * time.Second)
		}
		s.expectLossOnlyInSoleReplica()
	})
}

func TestBrokerWithJournalTurnedOffReplaysItAndCreatesNoOther(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 256<<10, func(s *journalShop) {
		s.losePages(s.victim)
		s.victim.Config.Static = withJournal(0)
		s.victim.Start(nil)
		s.Await("broker 1 serves clients", s.victim.Ready)
		s.expectAllRecords()
		s.demandJournals()
		if _, exists := s.victim.Copy(secondDir)[journal.RingFile]; exists {
			t.Error("the directory has a journal with log.journal.bytes=0, want none")
		}
	})
}

func TestDirectoryWithoutJournalGetsNewestFormat(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 0, func(s *journalShop) {
		_, exists := s.victim.Copy(secondDir)[journal.CheckpointFile]
		if id, err := storage.ReadIdentity(s.victim.Disk(), secondDir); err != nil || id.Version != 3 || !exists {
			t.Errorf("data format = %d, %v, journal-checkpoint exists = %t; want 3, true", id.Version, err, exists)
		}
	})
}

// The brokers of TestPowerCutsLoseNoAcknowledgedRecord do not live long enough for a journal. Here all brokers lose their power at
// once, while a producer fills their small rings. Each of the three counts as one of -power-cuts.
func TestPowerCutsWithJournalsLoseNoRecordAndCauseNoDoubt(t *testing.T) {
	slow.Test(t)
	const rounds = 8 // for each cluster
	seed := cmp.Or(*powerSeed, rand.Uint64())
	t.Logf("replay with -run PowerCuts -power-cuts %d -power-seed %d", *powerCuts, seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	var count cutCount
	for count.cuts < *powerCuts && !t.Failed() {
		inJournalShop(t, 64<<10, func(s *journalShop) {
			for range rounds {
				s.cutPowerUnderLoad(rng, &count)
			}
			if log := s.Log.Summary(); strings.Contains(log, "may lack") {
				s.T.Errorf("a power cut has caused doubt:\n%s", log)
			}
		})
	}
	t.Logf("after %d of %d power cuts, records were only in the journal; %d cuts hit tails with such records", count.replays, count.cuts, count.tails)
	if count.replays == 0 || count.tails == 0 {
		t.Error("the test has not used the journal, or no tails")
	}
}

// cutCount counts the power cuts of single brokers.
type cutCount struct {
	cuts    int
	tails   int // cuts before which not even the page cache had all records of the journal
	replays int // cuts after which the broker needed its journal
}

func (s *journalShop) cutPowerUnderLoad(rng *rand.Rand, count *cutCount) {
	s.demandJournals()
	s.produceToAll() // the next appends wait in tails
	restarted := make(chan struct{})
	time.AfterFunc(time.Duration(rng.Int64N(int64(50*time.Millisecond))), func() {
		defer close(restarted)
		s.killAll()
		for _, b := range s.Brokers {
			count.cuts++
			if needsReplay(b, secondDir) {
				count.tails++
			}
			b.CutPower(rng)
			if needsReplay(b, secondDir) {
				count.replays++
			}
		}
		for _, b := range s.Brokers {
			b.Start(nil)
		}
	})
	for range 10 {
		s.produceToAll()
	}
	<-restarted
	s.Await("the brokers serve clients", s.allReady)
	s.expectAllRecords()
}
