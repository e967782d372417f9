package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/schema/definition"
	"github.com/troupe-mq/troupe/wire/slow"
)

// newSchemaCluster starts a cluster whose brokers all serve schemas. Broker 1 is its controller.
func newSchemaCluster(w *virtual.World, brokers int, settings map[string]string) schemaSite {
	c := w.NewCluster(brokers, settings)
	for _, b := range c.Brokers {
		b.Config.Static["schema.registry.listen"] = b.Host + ":8081"
	}
	c.Found()
	return schemaSite{Cluster: c, admin: w.Connect(c.Brokers[0])}.on(1)
}

// on returns the site with the registry of the given broker.
func (s schemaSite) on(id int) schemaSite {
	s.Await("the broker is ready", s.Brokers[id-1].Ready)
	s.registry = s.Brokers[id-1].Node().Broker().Registry()
	return s
}

// place moves _schemas to the given brokers, of which the first one leads.
func (s schemaSite) place(replicas ...wire.BrokerID) {
	s.T.Helper()
	s.Await("move _schemas", func(ctx context.Context) error {
		_, _ = s.admin.Reassign(ctx, client.Reassignment{Topic: wire.SchemasTopic, Replicas: replicas}) // the view shows the result
		_, _ = s.admin.ElectLeaders(ctx, false)
		view := s.Brokers[0].Node().Broker().View()
		t, _ := view.Topic(wire.SchemasTopic)
		if p, _ := view.Partition(t.ID, 0); p.Leader != replicas[0] || !slices.Equal(p.Replicas, replicas) || len(p.ISR) < len(replicas) {
			return fmt.Errorf("the partition is %+v", p)
		}
		return nil
	})
}

func (s schemaSite) configure(changes ...client.ConfigChange) {
	s.T.Helper()
	s.Must("configure _schemas", func(ctx context.Context) error {
		return s.admin.AlterConfigs(ctx, client.TopicConfigs(wire.SchemasTopic), changes...)
	})
}

func (s schemaSite) change(q wire.ChangeSchemas) (answer wire.SchemasChanged) {
	s.T.Helper()
	s.Must(string(q.Action), func(ctx context.Context) (err error) { answer, err = s.registry.Change(ctx, &q); return err })
	return answer
}

// expectID asks once for an id, as a deserializer does. The code 0 stands for success.
func (s schemaSite) expectID(what string, id int32, want catalog.Code) {
	s.T.Helper()
	err := s.registry.ReadKnown(s.T.Context(), func(c *catalog.Catalog) error { _, err := c.ByID(new(catalog.Examiner), id, ""); return err })
	if catalog.CodeOf(err) != want {
		s.T.Errorf("%s: error for the id %d = %v, want the code %d", what, id, err, want)
	}
}

func TestConcurrentRegistrationsGiveEachSchemaOneID(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, nil)
		sites := []schemaSite{s, s.on(2), s.on(3)}
		var ids [3][8]int32
		var all sync.WaitGroup
		for b, site := range sites {
			for n := range ids[b] {
				all.Go(func() {
					var err error
					if ids[b][n], err = site.tryRegister(fmt.Sprint("s", n)); err != nil {
						w.T.Errorf("registration on broker %d: %v", b+1, err)
					}
					sites[(b+1)%3].expectID("on the next broker", ids[b][n], 0)
				})
			}
		}
		all.Wait()
		if ids[0] != ids[1] || ids[0] != ids[2] || !slices.Equal(slices.Sorted(slices.Values(ids[0][:])), []int32{1, 2, 3, 4, 5, 6, 7, 8}) {
			w.T.Errorf("ids by broker and schema = %v, want 1 to 8 in the same order on each broker", ids)
		}
	})
}

func TestBrokerThatLacksTheNewSchemasTopicFindsTheFirstID(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, nil)
		late := s.on(3)
		heal := w.Network.Cut(s.Brokers[2].Host, virtual.AnyHost)
		id := s.register("first")
		if _, has := s.Brokers[2].Node().Broker().View().Topic(wire.SchemasTopic); has {
			w.T.Fatal("the broker that is cut off knows the topic")
		}
		time.AfterFunc(time.Second, heal)
		late.expectID("with an old image", id, 0)
	})
}

func TestLeaderThatHasNotLearnedOfItsSuccessorDeniesNoID(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, nil)
		s.register("first")
		s.place(3, 1, 2)
		former := s.on(3)
		time.Sleep(5 * time.Second)
		heal := w.Network.Cut(s.Brokers[2].Host, virtual.AnyHost)
		s.Must("move _schemas", func(ctx context.Context) error {
			_, err := s.admin.Reassign(ctx, client.Reassignment{Topic: wire.SchemasTopic, Replicas: []wire.BrokerID{1, 2}})
			return err
		})
		id := s.register("second")
		time.AfterFunc(time.Second, heal)
		former.expectID("on the former leader", id, 0)
	})
}

func TestRegistryServesKnownIDsUntilAnUncleanElectionAndThenSkipsLostOnes(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, map[string]string{"offsets.topic.replication.factor": "2"})
		kept := s.register("kept")
		s.place(2, 3)
		s.Brokers[2].Stop()
		lost := s.register("lost")
		s.expectID("with a leader", lost, 0)
		s.Brokers[1].Kill()
		s.Brokers[2].Start(nil)
		s.expectID("without a leader", lost, 0)
		s.expectID("without a leader", lost+1, catalog.NoLeader)

		s.configure(client.Set("unclean.leader.election.enable", "true"))
		s.register("next")
		for _, site := range []schemaSite{s, s.on(3)} {
			site.expectID("after the election", kept, 0)
			site.expectID("after the election", lost, catalog.SchemaNotFound)
		}
	})
}

func TestPowerCutLosesNoIDWhereOtherTopicsAreNotSynced(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 1, map[string]string{"log.durability": "replicated"})
		for seed := range uint64(4) {
			id := s.on(1).register(fmt.Sprint("s", seed))
			s.Brokers[0].CutPower(rand.New(rand.NewPCG(seed, 0)))
			s.Brokers[0].Start(nil)
			s.on(1).expectID("after a power cut", id, 0)
		}
	})
}

func TestOnlyReplicaThatHasLostItsLogReusesNoID(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 1, nil)
		b, lost := s.Brokers[0], s.register("lost")
		b.Stop()
		files := b.Copy(virtual.Data)
		for name, content := range files {
			if strings.Contains(string(content), `"keytype"`) {
				files[name] = nil
			}
		}
		b.Restore(virtual.Data, files)
		b.Start(nil)
		if id := s.on(1).register("next"); id <= lost {
			w.T.Errorf("first id after the loss = %d, want more than %d", id, lost)
		}
	})
}

func TestRegistrationBelowMinISRNamesTheCause(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		w.Network.Latency = 20 * time.Millisecond // so the time ends during an attempt
		s := newSchemaCluster(w, 3, nil)
		s.register("first")
		s.place(2, 1, 3)
		s.configure(client.Set("min.insync.replicas", "3"))
		s.Brokers[2].Stop()
		for _, site := range []schemaSite{s, s.on(2)} {
			_, err := site.tryRegister("second")
			s.says("error", err, "2 replicas are in sync, 3 are needed")
		}
	})
}

func TestFormerLeaderWithHangingDiskReadsSchemasFromItsSuccessor(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, nil)
		s.register("first")
		s.place(2, 1, 3)
		former := s.on(2)
		gate := s.Brokers[1].Faults().HoldCalls(faultfs.Base("*.log"), faultfs.Read)
		defer gate.Release()
		s.Must("release, after which the brokers read the log again", s.registry.Release)
		time.Sleep(2 * time.Second)
		s.place(1, 2, 3)
		s.Must("take over", s.takeOver)
		former.expectID("on the former leader", s.register("second"), 0)
	})
}

func TestBrokerLearnsOfDeletionWhoseTombstoneIsCompactedAway(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 3, map[string]string{"offsets.topic.replication.factor": "1"})
		absent, id := s.on(3), s.register("gone")
		s.place(1)
		s.configure(client.Set("delete.retention.ms", "0"), client.Set("segment.ms", "1000"), client.Set("min.cleanable.dirty.ratio", "0"))
		absent.expectID("before the deletion", id, 0)
		heal := w.Network.Cut(s.Brokers[2].Host, virtual.AnyHost)
		s.change(wire.ChangeSchemas{Action: wire.SchemaDeleteSubject, Subject: "gone"})
		s.change(wire.ChangeSchemas{Action: wire.SchemaDeleteSubject, Subject: "gone", Permanent: true})
		for n := range 4 {
			time.Sleep(16 * time.Second)
			s.register(fmt.Sprint("s", n))
		}
		heal()
		absent.awaitID("last", s.register("last"))
		absent.expectID("after the absence", id, catalog.SchemaNotFound)
	})
}

func TestLargestSchemasReachAllBrokersAndTheStandby(t *testing.T) {
	slow.Test(t)
	virtual.Run(t, func(w *virtual.World) {
		w.Network.FloodBytes = 256 << 20
		s, standby := newSchemaCluster(w, 3, nil), newSchemaSite(w)
		s.change(wire.ChangeSchemas{Action: wire.SchemaSetMode, Subject: "imported", Mode: "IMPORT"})
		s.place(2, 1, 3)
		standby.follow(s, client.NewMirror{})
		sized := func(subject string, id int32, bytes int) wire.ChangeSchemas { // the record doubles each backslash
			text := `{"title":"` + strings.Repeat(`\`, bytes-len(`{"title":""}`)) + `"}`
			return wire.ChangeSchemas{Action: wire.SchemaRegister, Subject: subject, ID: id, Schema: wire.SchemaText{Format: "JSON", Text: text}}
		}
		for _, q := range []wire.ChangeSchemas{sized("new", 0, definition.MaxBytes), sized("imported", 7, definition.MaxTotalBytes)} {
			id := s.change(q).ID
			s.on(3).expectID(q.Subject, id, 0)
			standby.awaitID(q.Subject, id)
		}
		_, err := s.registry.Change(w.T.Context(), new(sized("larger", 0, definition.MaxBytes+2)))
		s.says("code for a larger schema", catalog.CodeOf(err), fmt.Sprint(catalog.TooLarge))
	})
}

func TestTakeOverIsRefusedWhileAnotherRegistryRuns(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s := newSchemaCluster(w, 2, map[string]string{"offsets.topic.num.partitions": "1"})
		s.register("first")
		s.Must("release", s.registry.Release)
		foreign, err := kgo.NewClient(kgo.SeedBrokers(virtual.Addresses(s.Brokers)...), kgo.Dialer(w.Dial))
		if err != nil {
			w.T.Fatal(err)
		}
		defer foreign.Close()
		join := kmsg.JoinGroupRequest{
			Group: "schema-registry", InstanceID: new("one"), SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
			ProtocolType: "sr", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0"}},
		}
		s.Must("join", func(ctx context.Context) error { _, err := join.RequestWith(ctx, foreign); return err })
		for _, site := range []schemaSite{s, s.on(2)} {
			s.says("forced take-over", site.registry.TakeOver(w.T.Context(), true), `"schema-registry" has members`)
		}
		s.Await("take over once the member has expired", s.takeOver)
	})
}

func TestBackupOfStandbyWaitsForTheSchemasOfTheSource(t *testing.T) {
	for name, reachable := range map[string]bool{"source is late": true, "source is gone": false} {
		t.Run(name, func(t *testing.T) {
			virtual.Run(t, func(w *virtual.World) {
				primary, standby, restored := newSchemaSite(w), newSchemaSite(w), newSchemaSite(w)
				first := primary.register("first")
				standby.follow(primary, client.NewMirror{})
				standby.awaitID("first", first)
				heal := w.Network.Cut(primary.Brokers[0].Host, standby.Brokers[0].Host)
				newest := primary.register("newest")
				if reachable {
					time.AfterFunc(2*time.Second, heal)
				}
				standby.backUp()
				if notes := restored.restore(client.NewRestore{}); strings.Contains(fmt.Sprint(notes), "may lack their schemas") == reachable {
					w.T.Errorf("notes = %q, want a warning about schemas: %t", notes, !reachable)
				}
				if reachable {
					restored.expectID("after the restore", newest, 0)
				}
			})
		})
	}
}
