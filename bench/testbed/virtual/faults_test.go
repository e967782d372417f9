//go:build synctests

package virtual_test

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
)

// A fault begins on a broker, and lasts until mend is called. No mix of these faults may lose a record.
type fault func(*virtual.Broker) (mend func())

// strike causes a random fault while the clients are busy.
func (s *scenario) strike(b *virtual.Broker) (mend func()) {
	f := pick[fault](s.rng, s.kill, s.cutPower, s.terminate, s.isolate, s.cutLink, s.hangDisk, s.hangDisk, s.hangFile, s.hangFile, s.slowDown, s.fill)
	s.load.hurry()
	end := f(b)
	return func() {
		s.note("the fault of %s ends", b)
		end()
	}
}

// aim returns a member that is not spared. It prefers the controller, and the leaders of partitions, which include the coordinators.
func (s *scenario) aim(spared ...*virtual.Broker) *virtual.Broker {
	candidates := s.others(spared...)
	target := pick(s.rng, "anybody", "controller", eventsTopic, accountsTopic, "__consumer_offsets", "__transaction_state")
	chosen, id := pick(s.rng, candidates...), int32(-1)
	if target == "controller" {
		cluster, _ := s.admin.DescribeCluster(within(time.Second))
		id = cluster.Controller
	} else if topics, err := s.admin.DescribeTopics(within(time.Second), target); err == nil {
		id = topics[0].Partitions[0].Leader
	}
	if b := s.member(id); slices.Contains(candidates, b) {
		return b
	}
	return chosen
}

func (s *scenario) kill(b *virtual.Broker) (mend func()) {
	s.note("kill %s", b)
	b.Kill()
	return func() { s.start(b) }
}

func (s *scenario) cutPower(b *virtual.Broker) (mend func()) {
	s.note("cut the power of %s", b)
	b.CutPower(rand.New(rand.NewPCG(s.rng.Uint64(), 0)))
	return func() { s.start(b) }
}

func (s *scenario) terminate(b *virtual.Broker) (mend func()) {
	s.note("stop %s", b)
	b.Stop()
	return func() { s.start(b) }
}

// takeDown ends the process of a broker in any way.
func (s *scenario) takeDown(b *virtual.Broker) (mend func()) {
	return pick[fault](s.rng, s.kill, s.cutPower, s.terminate)(b)
}

// isolate cuts a broker off from the other brokers, and sometimes from the clients too.
func (s *scenario) isolate(b *virtual.Broker) (mend func()) {
	if s.oneIn(3) {
		s.note("cut all links of %s", b)
		return s.Network.Cut(b.Host, virtual.AnyHost)
	}
	s.note("cut the links of %s to all brokers", b)
	var heals []func()
	for _, other := range s.others(b) {
		heals = append(heals, s.Network.Cut(b.Host, other.Host))
	}
	return func() { s.mendAll(heals, 1) }
}

func (s *scenario) cutLink(b *virtual.Broker) (mend func()) {
	other := pick(s.rng, s.others(b)...)
	s.note("cut the link between %s and %s", b, other)
	return s.Network.Cut(b.Host, other.Host)
}

// mendAll mends faults in a random order, with pauses below a limit.
func (s *scenario) mendAll(mends []func(), pause time.Duration) {
	for _, i := range s.rng.Perm(len(mends)) {
		s.pause(pause)
		mends[i]()
	}
}

// takeStandbyDown cuts the power of the standby, if there is one.
func (s *scenario) takeStandbyDown() (mend func()) {
	if !s.Standby {
		return func() {}
	}
	b := s.standby.Brokers[0]
	s.cutPower(b)
	return func() { b.Start(nil) }
}

// storm causes short faults that overlap, on any number of brokers.
func (s *scenario) storm() {
	if (s.Tiering || s.Backups) && s.oneIn(2) {
		defer s.disturbStores()()
	}
	if s.oneIn(3) {
		defer s.takeStandbyDown()()
	}
	var victims []*virtual.Broker
	var mends []func()
	for range 3 + s.rng.IntN(4) {
		for len(victims) == len(s.members) || len(victims) > 0 && s.oneIn(2) {
			mends[0]()
			victims, mends = victims[1:], mends[1:]
		}
		b := s.aim(victims...)
		victims, mends = append(victims, b), append(mends, s.strike(b))
		s.pause(pick(s.rng, 300*time.Millisecond, 5*time.Second))
	}
	s.mendAll(mends, 2*time.Second)
}

// takeAllDown ends the processes of some brokers in the same way, and at the same moment unless they stop cleanly.
func (s *scenario) takeAllDown(brokers []*virtual.Broker) (mends []func()) {
	f := pick[fault](s.rng, s.kill, s.cutPower, s.cutPower, s.terminate)
	s.load.hurry()
	for _, b := range brokers {
		mends = append(mends, f(b))
	}
	return mends
}

// blackout takes all brokers down, sometimes again while they recover.
func (s *scenario) blackout() {
	for range 1 + s.rng.IntN(3) {
		s.pause(5 * time.Second)
		s.mendAll(s.takeAllDown(s.members), 2*time.Second)
	}
}

// hoursPass turns the cluster off for hours. Sometimes one broker, or the standby, also misses the time before and after, in which
// the others let records and tombstones expire. The others rarely run all the time, because that costs as much as several seeds.
func (s *scenario) hoursPass() {
	defer s.takeStandbyDown()()
	if len(s.members) == 3 && s.oneIn(8) {
		defer s.takeDown(s.aim())()
		time.Sleep(retention / 2)
		s.note("2 hours pass while the other brokers run")
		s.load.sleep(2 * time.Hour)
		time.Sleep(retention)
		return
	}
	running := s.members
	if s.oneIn(2) {
		absent := s.aim()
		running = s.others(absent)
		defer s.takeDown(absent)()
		time.Sleep(retention / 2)
		defer time.Sleep(retention)
	}
	mends := s.takeAllDown(running)
	hours := pick(s.rng, 1, 3, 7)
	s.note("%d hours pass", hours)
	s.load.sleep(time.Duration(hours) * time.Hour)
	s.mendAll(mends, 2*time.Second)
}
