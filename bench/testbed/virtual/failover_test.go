//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// A seed chooses a sequence of drills, switches, failovers with their way back, and restores, for a primary and its standby. Records
// expire and are compacted in between, and brokers fail. The operator does what the mirror's status advises, and the test checks:
//
//   - A cluster has each acknowledged record, unless the record was deleted, or was not copied before a failover.
//   - Before a record that only one cluster has is deleted there, the status names its offset.
//   - A partition that is equal in both clusters continues at its end.
//   - A group repeats records at worst.
//   - A cluster has each schema that it has acknowledged or copied, and no id means two schemas.
func TestRandomFailoversLoseNothingSilently(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			virtual.Run(t, func(w *virtual.World) {
				p := foundPair(w, seed)
				for round := uint64(1); round <= *rounds && !w.T.Failed(); round++ {
					*p.rng = *rand.New(rand.NewPCG(seed, round))
					p.primary.live()
					pick(p.rng, p.drill, p.drill, p.switchOver, p.failOver, p.failOver, p.failOver, p.restore, p.disturb)()
				}
				p.primary.checkNoPanic()
			})
		})
	}
}

func TestGroupSkipsNoRecordsInRestoredStandbyAfterDrill(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		p, place := foundPair(w, 1), history.Place{Topic: eventsTopic}
		common := p.primary.logs()[place].end
		p.force()
		tried := p.standby.fillTopic(topic{name: eventsTopic})
		p.Must("commit in the drill", func(ctx context.Context) error {
			return p.standby.admin.CommitOffsets(ctx, "drill", client.GroupOffset{Topic: eventsTopic, Offset: wire.Offset(common) + wire.Offset(len(tried))})
		})
		maps.Copy(p.standby.acknowledged, tried)
		p.change(client.MirrorChange{Action: wire.MirrorDelete})
		p.createMirror(true)
		p.awaitCopy()
		p.restoreFrom(p.standby)
		if got, has := p.primary.offsets(p.primary.admin, "drill")[place]; !has || got > common {
			w.T.Errorf("offset after the restore = %d (present: %t), want at most %d, where the records of the drill began", got, has, common)
		}
	})
}

// pair is a primary with its standby. Between two steps, the standby has copied everything.
type pair struct {
	*virtual.World

	rng              *rand.Rand
	book             *schemaBook
	primary, standby *site
}

func foundPair(w *virtual.World, seed uint64) *pair {
	p := &pair{World: w, rng: rand.New(rand.NewPCG(0, seed)), book: &schemaBook{entries: schemas{}}}
	p.primary, p.standby = p.foundSite(), p.foundSite()
	for _, t := range siteTopics {
		p.primary.createTopic(t)
	}
	p.primary.work()
	p.createMirror(false)
	p.awaitCopy()
	return p
}

func (p *pair) foundSite() *site {
	f := plain(pick(p.rng, 1, 1, 3))
	f.Backups, f.SyncDelay = true, pick(p.rng, time.Millisecond, 30*time.Millisecond)
	f.JournalBlocks, f.Registry = 8, true
	s := &site{newScenario(p.World, f, p.rng), newLedger()}
	s.found()
	s.load.book = p.book
	return s
}

// cut cuts all links between the two sites.
func (p *pair) cut() (heal func()) {
	p.primary.note("cut the links between the sites")
	var heals []func()
	for _, a := range p.primary.members {
		for _, b := range p.standby.members {
			heals = append(heals, p.Network.Cut(a.Host, b.Host))
		}
	}
	return func() { p.primary.mendAll(heals, 1) }
}

// stumble sometimes restarts a broker of either site, in the middle of whatever the mirror does.
func (p *pair) stumble() {
	if s := pick(p.rng, p.primary, p.standby, p.standby); s.oneIn(3) {
		s.pause(pick(p.rng, 200*time.Millisecond, 3*time.Second))
		start := s.takeDown(s.aim())
		s.pause(5 * time.Second)
		start()
		s.awaitHealthy()
	}
}

// disturb lets the standby fall behind.
func (p *pair) disturb() {
	mend := pick(p.rng, p.cut, p.standby.turnOff)()
	p.primary.live()
	mend()
	p.awaitCopy()
}

// switchOver moves the clients with a planned promotion, and lets the old primary follow.
func (p *pair) switchOver() {
	p.awaitCopy()
	p.primary.work()
	p.promote(wire.MirrorPromote)
	p.standby.ledger = p.primary.clone()
	p.standby.check("after a planned promotion")
	p.standby.takeOverGroups(p.primary.ledger)
	p.turnAround(func() {})
}

// failOver loses the primary for a while, and brings it back as the standby.
func (p *pair) failOver() {
	heal, end := p.fallBehind()
	turnOn := p.primary.turnOff()
	end(false)
	heal()
	p.force()
	p.turnAround(turnOn)
}

// drill promotes the standby while the primary goes on, tries clients there, and lets it follow again.
func (p *pair) drill() {
	heal, end := p.fallBehind()
	p.force()
	heal()
	end(true)
	if p.standby.oneIn(2) {
		p.standby.live()
	}
	p.primary.live()
	p.change(client.MirrorChange{Action: wire.MirrorDelete})
	p.createMirror(true)
	p.awaitCopy()
}

// fallBehind often leaves a transaction open, and records or offsets uncopied.
func (p *pair) fallBehind() (heal func(), end func(commit bool)) {
	heal, end = func() {}, func(bool) {}
	if p.primary.oneIn(2) {
		end = p.primary.beginTransaction("slow")
		p.primary.work()
		p.primary.pause(15 * time.Second)
	}
	if !p.primary.oneIn(3) {
		heal = p.cut()
		p.primary.work()
	}
	return heal, end
}

// force promotes the standby at once. From then on, it must keep all that it has copied.
func (p *pair) force() {
	if p.standby.oneIn(2) {
		p.promote(wire.MirrorForce, pick(p.rng, siteTopics...).name)
	}
	p.promote(wire.MirrorForce)
	copied, logs, got := p.standby.ledger, p.standby.logs(), p.standby.readAll()
	p.standby.ledger = p.primary.clone()
	p.standby.schemas = copied.schemas
	maps.DeleteFunc(p.standby.acknowledged, func(at position, r record) bool {
		missing := at.offset >= logs[at.Place].end || at.Topic == accountsTopic && got[at] != r // the commit may be missing
		return missing && copied.acknowledged[at] != r
	})
	p.standby.expect("after a forced promotion", p.standby.compare(got))
	p.standby.takeOverGroups(copied)
}

// turnAround lets the clients work in the promoted standby. Then it calls turnOn, and makes the old primary follow.
func (p *pair) turnAround(turnOn func()) {
	p.standby.live()
	turnOn()
	p.primary.pause(8 * time.Second)
	p.change(client.MirrorChange{Action: wire.MirrorDelete})
	p.primary, p.standby = p.standby, p.primary
	p.createMirror(true)
	p.awaitCopy()
}

// restore replaces the primary by a new cluster, from a backup of either site that may be older than the retention.
func (p *pair) restore() {
	p.awaitCopy()
	p.restoreFrom(pick(p.rng, p.primary, p.standby))
}

func (p *pair) restoreFrom(from *site) {
	p.Await("make a backup", func(ctx context.Context) error { return from.load.backUp(ctx, from.admin, client.NewBackup{}) })
	id, saved, content := from.load.backups[len(from.load.backups)-1].id, from.clone(), from.readAll()
	p.primary.live()
	p.primary.turnOff()

	p.primary = p.foundSite()
	finish := p.primary.beginRestore(p.primary.admin, client.NewRestore{URL: backupURL, Backup: id})
	p.stumble()
	finish()
	p.primary.pause(siteRetention)
	p.primary.operateRegistry("take-over") // needed for the backup of a standby
	p.primary.ledger = saved
	p.primary.check("after a restore")
	p.primary.expect("old records after a restore", p.primary.readAll().contain(content.without(saved.superseded())))
	p.primary.takeOverGroups(saved)

	p.standby.operateRegistry("release")                                         // only then can _schemas be deleted
	p.change(client.MirrorChange{Action: wire.MirrorDelete, DeleteTopics: true}) // a rebuilt source needs a new mirror
	p.standby.ledger = newLedger()
	p.createMirror(false)
	p.awaitCopy()
}
