//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
)

// disks has the contents of a broker's data directories, by their paths.
type disks map[string]virtual.Files

// shelf has earlier disks of a broker.
type shelf struct {
	former []disks // replaced by empty ones
	older  []disks // copied while the broker was down
}

func (s *scenario) shelf(b *virtual.Broker) *shelf {
	if s.shelves[b] == nil {
		s.shelves[b] = &shelf{}
	}
	return s.shelves[b]
}

func copyDisks(b *virtual.Broker) disks {
	copied := disks{}
	for _, dir := range b.Config.Data {
		copied[dir] = b.Copy(dir)
	}
	return copied
}

// attach gives a stopped broker other disks. With nil, they are empty.
func attach(b *virtual.Broker, other disks) {
	for _, dir := range b.Config.Data {
		b.Restore(dir, other[dir])
	}
}

// replicasOf returns the brokers with the first partition of a topic, once it does not move. It returns none for a missing topic.
func (s *scenario) replicasOf(name string) (brokers []*virtual.Broker) {
	s.Await("describe the topic "+name, func(ctx context.Context) error {
		topics, err := s.admin.DescribeTopics(ctx, name)
		if err != nil {
			return ignore(err, wire.UnknownTopicOrPartition)
		}
		p := topics[0].Partitions[0]
		if len(p.Adding)+len(p.Removing) > 0 {
			return fmt.Errorf("the partition moves: %+v", p)
		}
		for _, id := range p.Replicas {
			brokers = append(brokers, s.member(id))
		}
		return nil
	})
	return brokers
}

// aimAtDisk returns a broker that has the only copy of no partition. It prefers a replica of the topic with two replicas.
func (s *scenario) aimAtDisk() *virtual.Broker {
	spared := s.replicasOf(singleTopic)
	if pair := s.replicasOf(pairTopic); len(pair) > 0 {
		spared = append(spared, s.others(pair...)...)
	}
	return s.aim(spared...)
}

// replace gives a broker empty disks.
func (s *scenario) replace(b *virtual.Broker) {
	start := s.takeDown(b)
	s.note("replace the disks of %s", b)
	s.shelf(b).former = append(s.shelf(b).former, copyDisks(b))
	attach(b, nil)
	s.pause(6 * time.Second)
	start()
	s.awaitHealthy()
}

// earlierDisks returns disks that a broker should not start with. If the shelf lacks them, it first makes them earlier ones.
func (s *scenario) earlierDisks(b *virtual.Broker) (kind string, earlier disks) {
	shelf := s.shelf(b)
	switch kind = pick(s.rng, "former", "former", "older", "older", "empty"); kind {
	case "former":
		if len(shelf.former) == 0 {
			s.replace(b)
		}
		earlier = pick(s.rng, shelf.former...)
	case "older":
		if len(shelf.older) == 0 {
			start := s.takeDown(b)
			shelf.older = append(shelf.older, copyDisks(b))
			start()
			s.awaitHealthy()
		}
		earlier = pick(s.rng, shelf.older...)
	}
	return kind, earlier
}

// wrongDisk starts a broker with former, older or empty disks. If other brokers have all records, the broker may keep these disks.
// If it was the last replica in sync, it gets the right disks back.
func (s *scenario) wrongDisk() {
	b := s.aimAtDisk()
	kind, wrong := s.earlierDisks(b)
	s.pause(5 * time.Second)
	lastInSync, startPartner := s.oneIn(2), func() {}
	if lastInSync {
		partner := pick(s.rng, s.others(b)...)
		if pair := s.replicasOf(pairTopic); slices.Contains(pair, b) {
			partner = pair[1-slices.Index(pair, b)]
		}
		startPartner = s.takeDown(partner)
		time.Sleep(8 * time.Second)
	}
	start := s.takeDown(b)
	right := copyDisks(b)
	startPartner()
	s.pause(8 * time.Second)
	kept := "" // a directory whose right disk stays attached
	if kind == "older" && s.Disks > 1 && len(s.shelf(b).former) == 0 && s.oneIn(2) {
		kept = pick(s.rng, b.Config.Data...)
		kind = "the right " + kept + " and older"
		wrong = maps.Clone(wrong)
		wrong[kept] = right[kept]
	}
	s.note("%s starts with %s disks", b, kind)
	attach(b, wrong)
	start()
	if !lastInSync && s.oneIn(2) {
		s.shelf(b).former = append(s.shelf(b).former, right)
		return
	}
	s.pause(20 * time.Second)
	start = s.takeDown(b)
	s.pause(5 * time.Second)
	s.note("%s starts with the right disks", b)
	if kept != "" {
		right[kept] = b.Copy(kept) // the broker has used this disk meanwhile, so the first copy is an older one
	}
	attach(b, right)
	start()
}
