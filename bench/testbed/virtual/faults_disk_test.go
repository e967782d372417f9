//go:build synctests

package virtual_test

import (
	"path"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// hangingCalls returns the kinds of calls that a faulty disk does not answer.
func (s *scenario) hangingCalls() []faultfs.Kind {
	syncs := []faultfs.Kind{faultfs.Sync, faultfs.SyncDir}
	return pick(s.rng, syncs, syncs, []faultfs.Kind{faultfs.Write}, []faultfs.Kind{faultfs.Read}, []faultfs.Kind{faultfs.Any})
}

func (s *scenario) hangDisk(b *virtual.Broker) (mend func()) {
	dir, kinds := pick(s.rng, b.Config.Data...), s.hangingCalls()
	s.note("the calls %v hang in %s of %s", kinds, dir, b)
	return s.endOfHang(b, b.Faults().HoldCalls(faultfs.Under(dir), kinds...))
}

func (s *scenario) hangFile(b *virtual.Broker) (mend func()) {
	pattern, kinds := s.filePattern(), s.hangingCalls()
	s.note("the calls %v hang for one file %s of %s", kinds, pattern, b)
	return s.endOfHang(b, b.Faults().HoldCalls(s.nextFile(pattern), kinds...))
}

// endOfHang returns a function after which the disk answers again, sometimes only because the operator has reset the machine.
func (s *scenario) endOfHang(b *virtual.Broker, gate *faultfs.Gate) (mend func()) {
	return func() {
		if s.oneIn(4) {
			reset := s.takeDown
			if b.Node() == nil {
				reset = s.kill // a start that waits for its disk ignores SIGTERM
			}
			defer reset(b)()
		}
		gate.Release()
	}
}

func (s *scenario) filePattern() string {
	return pick(s.rng, "*.log", "*.log", "*.wal", "journal", "*checkpoint*", "*index*", "*")
}

// nextFile selects the first file with a pattern that the broker uses from now on. It selects none after a few seconds, so that the
// checks know when a fault has begun.
func (s *scenario) nextFile(pattern string) (match func(name string) bool) {
	chosen, deadline := "", time.Now().Add(4*time.Second)
	return func(name string) bool {
		if chosen == "" && time.Now().Before(deadline) && faultfs.Base(pattern)(name) {
			chosen = name
			s.note("the file is %s", name)
		}
		return name == chosen
	}
}

// slowDown delays the syncs of a disk, or of one log on it.
func (s *scenario) slowDown(b *virtual.Broker) (mend func()) {
	dir := path.Join(pick(s.rng, b.Config.Data...), pick(s.rng, "", "", eventsTopic+"-0"))
	if s.oneIn(4) {
		dir = path.Join(virtual.Data, "__cluster_metadata")
	}
	delay, disk := pick(s.rng, 200*time.Millisecond, time.Second, 4*time.Second), b.Faults()
	s.note("each sync takes %v in %s of %s", delay, dir, b)
	disk.Slow(dir, delay)
	return func() {
		disk.Slow(dir, 0)
		time.Sleep(delay) // the fault lasts until the syncs that have begun are done
	}
}

// fill leaves no space on the disks, or only their reserve, or no space for one file. A broker that cannot write its metadata may end.
func (s *scenario) fill(b *virtual.Broker) (mend func()) {
	s.excused.Store(b, true)
	disk := b.Faults()
	if s.oneIn(3) {
		pattern := s.filePattern()
		s.note("there is no space for one file %s of %s", pattern, b)
		disk.Fail(faultfs.Rule{Kind: faultfs.Write, Match: s.nextFile(pattern), Times: -1, Err: syscall.ENOSPC, Short: 20})
		return disk.Heal
	}
	free := pick[int64](s.rng, 0, 100<<20)
	s.note("%d bytes are free on %s", free, b)
	disk.SetFree(free)
	return func() { disk.SetFree(-1) }
}

// allDisksStall lets the disks of all brokers hang at once, as when their storage network fails.
func (s *scenario) allDisksStall() {
	kinds := s.hangingCalls()
	s.load.hurry()
	s.note("the calls %v hang on all disks", kinds)
	var mends []func()
	for _, b := range s.members {
		mends = append(mends, b.Faults().HoldCalls(faultfs.Under("/"), kinds...).Release)
	}
	s.pause(45 * time.Second)
	s.note("the disks answer again")
	s.mendAll(mends, time.Second)
	s.expectCalmAfterFault()
}

// shortStall holds back the syncs of one broker once, for too short a time to be a reason for any change.
func (s *scenario) shortStall() {
	b := s.aim()
	stall := pick(s.rng, time.Second, 4600*time.Millisecond, 4600*time.Millisecond)
	s.pause(20 * time.Second) // so that some stalls hit a trim of the journal
	s.load.hurry()
	s.note("the syncs of %s stall for %v", b, stall)
	defer s.watchCalm()()
	time.AfterFunc(stall, b.Faults().Hold("/").Release)
	time.Sleep(stall)
	s.expectCalmAfterFault()
}
