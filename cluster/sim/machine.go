package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// machine is a computer that runs at most one broker process at a time. The next process has the same disks, address
// and clock.
type machine struct {
	w     *World
	id    wire.BrokerID
	links map[wire.BrokerID]*link
	disks []*disk // the logs on this machine, one for each partition

	boots       int // losses of power so far; part of the boot id. A new boot id shows that unsynced data may be lost
	directory   int // number of the log directory; a replaced disk gets a new number
	incarnation wire.Incarnation
	process     *process // nil if no process runs
	cutOff      bool     // the controller and the machine cannot reach each other
	incomplete  bool     // the machine lost data, and its replicas may not all be back in the ISR yet
	lostData    bool     // the machine may have lost committed records, and its broker has not registered since then
	keptDown    bool     // the machine must not start a process
	clockRate   float64  // seconds of the machine's clock in one simulated second

	starts    []wire.Incarnation // incarnations that have started with the disk
	snapshot  *snapshot          // older copy of the disk, or nil
	unnoticed bool               // the disk went back in time without a sign, so its replicas can be in an ELR
}

func newMachine(w *World, id wire.BrokerID) *machine {
	m := &machine{w: w, id: id, links: make(map[wire.BrokerID]*link), incarnation: 1, clockRate: 1}
	if w.profile.Skew {
		m.clockRate = 0.95 + 0.1*w.Random.Float64()
	}
	m.replaceDisks()
	m.starts = []wire.Incarnation{m.incarnation}
	return m
}

func (m *machine) replaceDisks() {
	if m.directory == 0 || m.w.mutant != WipeUnnoticed {
		m.directory++
	}
	m.disks, m.snapshot = nil, nil
	for range m.w.profile.Partitions {
		m.disks = append(m.disks, &disk{})
	}
}

// clock returns the time of the machine's own clock.
func (m *machine) clock() time.Time {
	return play.Epoch.Add(time.Duration(m.id)*time.Hour + time.Duration(float64(m.w.Now())*m.clockRate))
}

// start starts a broker process. The process first registers with the controller, and does nothing else until its metadata
// image contains the registration. If the parameter "creating" is true, the cluster is being created, and the broker is
// registered already.
func (m *machine) start(creating bool) {
	if m.process != nil || m.keptDown {
		return
	}
	if !creating {
		m.incarnation++
		m.starts = append(m.starts, m.incarnation)
	}
	p := &process{
		machine: m, incarnation: m.incarnation, linked: make(map[wire.BrokerID]int),
		replicas:  make([]*replicaActor, m.w.profile.Partitions),
		served:    slices.Repeat([]wire.LeaderEpoch{wire.NoEpoch}, m.w.profile.Partitions),
		inquiries: make(map[uint64]*inquiry),
	}
	m.process = p
	m.w.note(m, "starts in incarnation %d", p.incarnation)
	for _, d := range m.disks {
		d.durable = d.cache // recovery fsyncs the whole log
	}
	for _, other := range m.w.machines {
		if l := m.links[other.id]; l != nil && creating && other.id > m.id {
			l.dial()
		}
	}
	switch {
	case creating:
		p.follow(m.w.controller.committed())
	case m.w.mutant == SameEpochResume:
		// This mutant breaks a rule: the process reuses the incarnation of the previous process.
		if r, ok := m.w.controller.committed().Registration(m.id); ok {
			m.incarnation--
			p.incarnation = r.Incarnation
		}
		p.follow(m.w.controller.committed())
	default:
		p.register()
	}
	p.heartbeat()
	p.inquire()
}

// stop ends the process as kill -9 does: the page cache keeps unsynced records.
func (m *machine) stop(event string) {
	p := m.process
	if p == nil {
		return
	}
	m.w.note(m, "%s", event)
	p.Dead = true
	m.process = nil
	for _, r := range p.replicas {
		if r != nil {
			r.stop()
		}
	}
	for _, other := range m.w.machines {
		if l := m.links[other.id]; l != nil {
			l.disconnect()
		}
	}
}

func (m *machine) losePower() {
	m.stop("loses power")
	if m.w.mutant != RebootUnnoticed {
		m.boots++
	}
	for _, d := range m.disks {
		d.losePower(m.w)
	}
	if m.w.profile.Replicated {
		m.lostData = true
	}
}

func (m *machine) registration() metadata.RegisterBroker {
	r := metadata.RegisterBroker{
		ID: m.id, Incarnation: m.incarnation, Directories: []metadata.DirectoryID{m.directoryID()},
		Host: "127.0.0.1", Port: 9092, ClusterAddress: "127.0.0.1:7946",
		BootID: fmt.Sprint("boot-", m.boots), RaftID: uint64(m.id)<<16 + uint64(m.directory), Fenced: true,
		MetadataVersion: metadata.LatestMetadataVersion,
	}
	m.reportDisk(&r)
	if b := m.w.balancer; b != nil {
		r.Rack, r.Directories = b.rack(m.id), b.directories(m)
	}
	return r
}

func (m *machine) directoryID() metadata.DirectoryID {
	return metadata.DirectoryID(fmt.Sprintf("directory-%d-%d", m.id, m.directory))
}

// has reports whether a log directory is on a disk of the machine.
func (m *machine) has(dir metadata.DirectoryID) bool {
	if b := m.w.balancer; b != nil {
		return slices.Contains(b.directories(m), dir)
	}
	return dir == m.directoryID()
}
