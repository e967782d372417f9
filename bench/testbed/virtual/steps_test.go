//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// A step is something that an operator begins. finish waits for its end, and checks the result.
type step func() (finish func())

// operate does one kind of step once or twice. Often a fault hits a broker before the step is finished. A step that loses a disk
// first waits for a healthy cluster, since the loss counts as a fault itself.
func (s *scenario) operate() {
	steps := []step{s.addBroker, s.drainBroker, s.drainBroker, s.replaceBroker, s.movePartition, s.recreateTopic, s.restoreSnapshot}
	if s.Disks > 1 {
		steps = append(steps, s.replaceSecondDisk)
	}
	if s.Backups {
		steps = append(steps, s.restoreTopic, s.restoreTopic)
	}
	begin := pick(s.rng, steps...)
	for range 1 + s.rng.IntN(2) {
		s.awaitHealthy()
		finish := begin()
		if s.oneIn(2) {
			mend := s.strike(s.aim())
			s.pause(12 * time.Second)
			mend()
		}
		finish()
	}
}

// addBroker adds a broker, unless that would make the run too costly.
func (s *scenario) addBroker() (finish func()) {
	if len(s.members) >= 5 {
		return s.drainBroker()
	}
	s.note("add a broker")
	s.join()
	s.load.locked(func() { s.load.addresses = virtual.Addresses(s.members) })
	return func() {}
}

func (s *scenario) drainBroker() (finish func()) {
	if len(s.members) == 3 {
		s.addBroker()
	}
	b := s.aim(s.Brokers[1]) // the operator's client and the mirror keep one of their first addresses
	s.note("drain %s", b)
	remove := func(ctx context.Context) error {
		removal, err := s.admin.RemoveBroker(ctx, b.ID)
		if err == nil && !removal.Done {
			return fmt.Errorf("the removal continues: %+v", removal)
		}
		return ignore(err, wire.BrokerIDNotRegistered)
	}
	_ = remove(within(10 * time.Second)) // finish repeats the request
	return func() {
		s.Await("remove the broker", remove)
		b.Stop()
		s.members = s.others(b)
		s.load.locked(func() { s.load.addresses = virtual.Addresses(s.members) })
	}
}

func (s *scenario) replaceBroker() (finish func()) {
	s.replace(s.aimAtDisk())
	return func() {}
}

// replaceSecondDisk does what "troupe cluster replace-directory" does after the loss of one disk.
func (s *scenario) replaceSecondDisk() (finish func()) {
	b := s.aimAtDisk()
	start := s.terminate(b)
	s.note("replace the second disk of %s", b)
	s.shelf(b).former = append(s.shelf(b).former, copyDisks(b))
	b.Restore(b.Config.Data[1], virtual.Files{"": nil})
	s.Must("replace the directory", func(context.Context) error {
		replacement, err := node.PrepareReplacement(b.Config.Data[0], b.Config.Data[1], node.Options{FS: b.Disk()})
		if err != nil {
			return err
		}
		return errors.Join(replacement.Run(), replacement.Close())
	})
	start()
	s.awaitHealthy()
	return func() {}
}

// restoreSnapshot takes a broker back to a snapshot of its running machine, after other brokers have taken over.
func (s *scenario) restoreSnapshot() (finish func()) {
	b := s.aimAtDisk()
	snapshot := copyDisks(b)
	s.pause(10 * time.Second)
	start := s.cutPower(b)
	time.Sleep(8 * time.Second)
	s.note("%s starts with a snapshot", b)
	attach(b, snapshot)
	start()
	s.awaitHealthy()
	return func() {}
}

func (s *scenario) movePartition() (finish func()) {
	t := pick(s.rng, s.topics()...)
	s.reassign(t.name, 0, t.replicas)
	return func() { s.replicasOf(t.name) }
}

func (s *scenario) reassign(topic string, partition int32, replicas int16) {
	move := client.Reassignment{Topic: topic, Partition: partition}
	for _, i := range s.rng.Perm(len(s.members))[:replicas] {
		move.Replicas = append(move.Replicas, wire.BrokerID(s.members[i].ID))
	}
	s.note("move %s/%d to the brokers %v", topic, partition, move.Replicas)
	s.Await("begin the move", func(ctx context.Context) error {
		outcomes, err := s.admin.Reassign(ctx, move)
		if err != nil {
			return err
		}
		return outcomes[0].Err
	})
}

// recreateTopic deletes a topic with records and creates it again, sometimes while a broker is down. Only the new records may remain.
func (s *scenario) recreateTopic() (finish func()) {
	t := pick(s.rng, s.lastingTopics()...) // for its settings
	t.name, t.replicas = "scratch", 3
	s.createTopic(t)
	s.fillTopic(t)
	if s.oneIn(2) {
		defer s.takeDown(s.aim())()
	}
	s.note("delete the topic %s, and create it again", t.name)
	s.Await("delete the topic", func(ctx context.Context) error {
		return ignore(s.admin.DeleteTopic(ctx, t.name), wire.UnknownTopicOrPartition)
	})
	s.createTopic(t)
	want := s.fillTopic(t)
	return func() {
		s.awaitHealthy()
		s.expect("the topic that was created again", s.read(s.members, t).equal(want))
	}
}

// fillTopic writes a few segments to the first partition of a topic.
func (s *scenario) fillTopic(t topic) records {
	c := s.load.newClient()
	defer c.Close()
	defer context.AfterFunc(within(s.Patience), c.Close)() // an idempotent producer ignores the end of a context
	var batch []*kgo.Record
	for i := range 20 + s.rng.IntN(20) {
		key := fmt.Append(nil, clock(), "-", i)
		batch = append(batch, &kgo.Record{Topic: t.name, Key: key, Value: fmt.Appendf(nil, "%-300s", key)})
	}
	s.Must("fill the topic "+t.name, func(ctx context.Context) error { return c.ProduceSync(ctx, batch...).FirstErr() })
	written := records{}
	for _, r := range batch {
		written.add(r)
	}
	return written
}

// restoredCopy is what a restore has given back.
type restoredCopy struct {
	backup
	topics  []topic
	records records
}

// anyBackup makes a backup, and returns this or an earlier one.
func (s *scenario) anyBackup() (b backup) {
	var order client.NewBackup
	s.Await("make a backup", func(ctx context.Context) error {
		err := s.load.backUp(ctx, s.admin, order)
		order.Full = len(s.misplaced) > 0 && strings.Contains(fmt.Sprint(err), "create --full") // the advice for backups that are gone
		return err
	})
	s.load.locked(func() { b = pick(s.rng, slices.DeleteFunc(slices.Clone(s.load.backups), s.isMisplaced)...) })
	return b
}

func (s *scenario) beginRestore(admin *client.Client, restore client.NewRestore) (finish func()) {
	s.note("restore %+v", restore)
	var begun client.BegunRestore
	s.Await("begin the restore", func(ctx context.Context) (err error) {
		begun, err = admin.BeginRestore(ctx, restore)
		return err
	})
	return func() {
		s.Await("finish the restore", func(ctx context.Context) error {
			_, err := admin.AwaitRestore(ctx, begun.Number, func(client.Restore) {})
			return err
		})
	}
}

// restoreTopic restores one topic beside its original, and deletes it once it is read.
func (s *scenario) restoreTopic() (finish func()) {
	original, from := pick(s.rng, s.lastingTopics()...), s.anyBackup()
	restored := original
	restored.name = "restored"
	await := s.beginRestore(s.admin, client.NewRestore{Backup: from.id, Topic: original.name, As: restored.name})
	return func() {
		await()
		s.awaitHealthy()
		got := records{}
		for at, r := range s.read(s.members, restored) {
			at.Topic = original.name
			got[at] = r
		}
		s.copies = append(s.copies, restoredCopy{from, []topic{original}, got})
		s.Await("delete the restored topic", func(ctx context.Context) error {
			return ignore(s.admin.DeleteTopic(ctx, restored.name), wire.UnknownTopicOrPartition)
		})
	}
}

// restoreCluster restores a backup in a new cluster, after the loss of the old one.
func (s *scenario) restoreCluster(from backup) {
	fresh := s.NewCluster(3, s.settings())
	s.foundOther(fresh)
	admin := s.Connect(fresh.Brokers...)
	s.beginRestore(admin, client.NewRestore{URL: backupURL, Backup: from.id})()
	got := s.read(fresh.Brokers, s.lastingTopics()...)
	s.copies = append(s.copies, restoredCopy{from, s.lastingTopics(), got})
	if s.Groups {
		s.checkOffsetsWithin(admin, got)
	}
	if s.Transactions {
		s.checkProcessedOrders(admin, got)
	}
	if s.Registry {
		s.addSchemas(fresh.Brokers)
		s.expect("the restored schemas", s.compareSchemas(fresh.Brokers, s.load.book.before(s.load.began.Add(from.ordered))))
	}
}
