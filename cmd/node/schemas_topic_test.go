package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/actors/registry"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// schemaSite is a cluster with the built-in registry.
type schemaSite struct {
	*virtual.Cluster
	admin    *client.Client
	registry *registry.Registry
}

// newSchemaSite starts a single broker, whose backups exclude the topics _*.
func newSchemaSite(w *virtual.World) schemaSite {
	return newSchemaCluster(w, 1, map[string]string{"backup.url": "file:///schemas", "backup.exclude.topics": "_*"})
}

// tryRegister registers a schema that only this subject has.
func (s schemaSite) tryRegister(subject string) (int32, error) {
	text := wire.SchemaText{Format: "AVRO", Text: fmt.Sprintf(`{"type":"fixed","name":%q,"size":1}`, subject)}
	changed, err := s.registry.Change(s.T.Context(), &wire.ChangeSchemas{Action: wire.SchemaRegister, Subject: subject, Schema: text})
	return changed.ID, err
}

func (s schemaSite) register(subject string) (id int32) {
	s.T.Helper()
	s.Await("register "+subject, func(context.Context) (err error) { id, err = s.tryRegister(subject); return err })
	return id
}

func (s schemaSite) awaitID(subject string, id int32) {
	s.T.Helper()
	s.Await("read "+subject, func(ctx context.Context) error {
		c, err := s.registry.Read(ctx)
		if err == nil {
			_, err = c.ByID(s.registry.Examiner(ctx), id, subject)
		}
		return err
	})
}

func (s schemaSite) says(what string, got any, want string) {
	s.T.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		s.T.Errorf("%s = %v, want %q", what, got, want)
	}
}

func (s schemaSite) takeOver(ctx context.Context) error { return s.registry.TakeOver(ctx, false) }

func (s schemaSite) createOrders(ctx context.Context) error {
	return s.admin.CreateTopic(ctx, client.NewTopic{Name: "orders", Partitions: 1})
}

func (s schemaSite) follow(source schemaSite, m client.NewMirror) (notes []string) {
	s.T.Helper()
	m.Name, m.Source = "other", virtual.Addresses(source.Brokers)
	s.Must("create the mirror", func(ctx context.Context) error {
		plan, err := s.admin.CreateMirror(ctx, m)
		notes = plan.Notes
		return err
	})
	return notes
}

func (s schemaSite) changeMirror(action wire.MirrorAction, topics ...string) {
	s.T.Helper()
	s.Must(string(action), func(ctx context.Context) error {
		return s.admin.ChangeMirror(ctx, client.MirrorChange{Name: "other", Action: action, Topics: topics})
	})
}

// laterStatus returns the status of the mirror once a promotion has had enough time.
func (s schemaSite) laterStatus() client.MirrorStatus {
	s.T.Helper()
	time.Sleep(20 * time.Second)
	all, err := s.admin.DescribeMirrors(s.T.Context(), client.MirrorQuery{})
	if err != nil {
		s.T.Fatal(err)
	}
	return all[0]
}

func (s schemaSite) backUp() (backup client.Backup) {
	s.T.Helper()
	s.Must("back up", func(ctx context.Context) error {
		number, err := s.admin.BeginBackup(ctx, client.NewBackup{})
		if err == nil {
			backup, err = s.admin.AwaitBackup(ctx, number, nil)
		}
		return err
	})
	return backup
}

func (s schemaSite) restore(r client.NewRestore) (notes []string) {
	s.T.Helper()
	s.Must("restore", func(ctx context.Context) error {
		begun, err := s.admin.BeginRestore(ctx, r)
		if notes = begun.Notes; err == nil {
			_, err = s.admin.AwaitRestore(ctx, begun.Number, nil)
		}
		return err
	})
	return notes
}

func TestClientsWriteSchemasTopicOnlyWhileItIsReleased(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		s, ctx := newSchemaSite(w), w.T.Context()
		produce := func(ctx context.Context) error {
			p, err := s.admin.NewProducer()
			if err == nil {
				_, err = p.ProduceSync(ctx, client.Record{Topic: wire.SchemasTopic, Key: []byte(`{"keytype":"NOOP","magic":0}`)})
			}
			return err
		}
		id := s.register("a")
		s.says("produce", produce(ctx), "troupe schema release")
		_, err := s.admin.DeleteRecords(ctx, wire.SchemasTopic, 0, 1)
		s.says("trim", err, "troupe schema release")
		s.Must("release", s.registry.Release)
		s.Must("produce after the release", produce)
		_, err = s.tryRegister("b")
		s.says("registration after the release", err, "troupe schema take-over")
		s.Must("take over", s.takeOver)
		s.says("produce after the take-over", produce(ctx), "troupe schema release")
		s.register("b")
		s.awaitID("a", id)
	})
}

func TestRestoredRegistryHasTheSchemasAndReusesNoLostID(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		original, restored, other := newSchemaSite(w), newSchemaSite(w), newSchemaSite(w)
		w.Must("create a topic", original.createOrders)
		saved := original.register("saved")
		backup := original.backUp()
		lost := original.register("lost")

		w.Must("read before the restore", func(ctx context.Context) error { _, err := restored.registry.Read(ctx); return err })
		restored.restore(client.NewRestore{})
		restored.awaitID("saved", saved)
		one := client.NewRestore{Backup: backup.ID, Topic: "orders", As: "copy"}
		other.says("notes in another cluster", other.restore(one), "mean other schemas")
		for _, s := range []schemaSite{restored, other} {
			if id := s.register("new"); id <= lost {
				w.T.Errorf("first id after a restore = %d, want more than %d", id, lost)
			}
		}
		if notes := original.restore(one); strings.Contains(fmt.Sprint(notes), "other schemas") || original.register("next") != lost+1 {
			w.T.Errorf("a restore of the cluster's own topic skips ids, or warns of them: %q", notes)
		}
	})
}

func TestRegistryMovesToTheStandbyAndBack(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		primary, standby := newSchemaSite(w), newSchemaSite(w)
		first := primary.register("first")
		standby.says("notes", standby.follow(primary, client.NewMirror{}), "troupe schema take-over")
		standby.awaitID("first", first)
		w.Must("take over", standby.takeOver)
		standby.awaitID("second", primary.register("second"))
		_, err := standby.tryRegister("third")
		standby.says("registration at the standby", err, "troupe mirror promote")
		standby.changeMirror(wire.MirrorPromote)
		third := standby.register("third")
		standby.changeMirror(wire.MirrorDelete)

		primary.follow(standby, client.NewMirror{MirrorConfig: wire.MirrorConfig{Reverse: true}})
		primary.awaitID("third", third)
		primary.changeMirror(wire.MirrorForce)
		if lost, id := standby.register("lost"), primary.register("fourth"); id <= lost {
			w.T.Errorf("first id after a forced promotion = %d, want more than %d", id, lost)
		}
	})
}

func TestPlannedPromotionWaitsForSchemasUnlessTheyAreExcluded(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		primary, standby := newSchemaSite(w), newSchemaSite(w)
		w.Must("create a topic", primary.createOrders)
		primary.register("theirs")
		standby.register("ours")
		standby.says("notes", standby.follow(primary, client.NewMirror{}), "without the source's topic _schemas")
		standby.changeMirror(wire.MirrorPromote, "orders")
		standby.says("the promotion waits for", standby.laterStatus().Waiting, "may lack their schemas")
		without := client.NewMirror{MirrorConfig: wire.MirrorConfig{ExcludeTopics: []string{wire.SchemasTopic}}, Replace: true}
		standby.says("notes", standby.follow(primary, without), "without the source's topic _schemas")
		standby.says("state of the topic", standby.laterStatus().Mirrored[0].State, string(wire.MirrorPromoted))
	})
}
