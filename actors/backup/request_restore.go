package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Restore begins a restore. First it checks all that can be checked without reading the records, so that most mistakes leave
// the cluster unchanged.
func (b *Backups) Restore(ctx context.Context, q wire.RestoreBackup) (wire.BegunRestore, error) {
	image := b.Sys.Image.Load()
	order := metadata.BeginRestore{Token: rand.Uint64(), Topic: q.Topic, As: cmp.Or(q.As, q.Topic)}
	var err error
	if order.Configs, err = image.RestoreConfigs(q.Configs); err != nil {
		return wire.BegunRestore{}, err
	}
	if q.Topic == "" && q.As != "" {
		return wire.BegunRestore{}, wire.Errorf(wire.InvalidRequest, "a new name needs the topic that is to be restored")
	}
	a, err := b.choose(ctx, image, q, &order)
	if err != nil {
		return wire.BegunRestore{}, refusal(err)
	}
	m, saved, err := load(ctx, a, &order)
	if err != nil {
		return wire.BegunRestore{}, refusal(err)
	}
	if last := image.Restore(); q.Topic == "" && last.Topic == "" && last.Backup == m.ID && !last.Runs() && last.Failure == "" {
		notes := append([]string{"this backup has been restored already, so nothing is changed"}, notesOnRepetition(&last, &order)...)
		return wire.BegunRestore{Number: last.Number, Backup: m.Backup, Notes: notes}, nil
	}
	onSchemas := notesOnSchemas(image, m, saved, &order)
	if err := b.prepare(m, saved, &order); err != nil {
		return wire.BegunRestore{}, refusal(err)
	}
	if err := a.CheckObjects(ctx, order.Cluster, m.Logs); err != nil {
		return wire.BegunRestore{}, refusal(fmt.Errorf("backup %s cannot be restored: %w", m.ID, err))
	}
	number, err := b.begin(ctx, order)
	if err != nil {
		return wire.BegunRestore{}, err
	}
	notes := append(b.notes(image, m, saved, &order), onSchemas...)
	if running := image.Restore(); running.Number == number {
		notes = append(notes, notesOnRepetition(&running, &order)...)
	}
	return wire.BegunRestore{Number: number, Backup: m.Backup, Notes: notes}, nil
}

// choose finds the backup that a request means, and writes its place into the order.
func (b *Backups) choose(ctx context.Context, image *metadata.Local, q wire.RestoreBackup, order *metadata.BeginRestore) (a *archive.Archive, err error) {
	if order.URL = b.url; q.URL != "" {
		if order.URL, err = objects.ParseURL(q.URL); err != nil {
			return nil, err
		}
	}
	if a, err = b.open(order.URL); err != nil {
		return nil, err
	}
	own := image.ClusterID()
	if q.Topic == "" {
		own = "" // a whole cluster is never restored from its own backup
	}
	if running := image.Restore(); q.ID == "" && running.URL == order.URL && running.Topic == q.Topic &&
		(running.Runs() || q.Topic == "" && running.Failure == "") {
		q.ID = running.Backup // the operator repeats the request, and a newer backup may exist by now
	}
	ref, err := a.Find(ctx, q.ID, own)
	order.Cluster, order.Backup = ref.Cluster, ref.ID
	return a, err
}

func refOf(order *metadata.BeginRestore) archive.Ref {
	return archive.Ref{Cluster: order.Cluster, ID: order.Backup}
}

// load reads the manifest of a restore, with its metadata.
func load(ctx context.Context, a *archive.Archive, order *metadata.BeginRestore) (*archive.Manifest, *metadata.Saved, error) {
	m, err := a.Load(ctx, refOf(order))
	if err != nil {
		return nil, nil, err
	}
	saved, err := metadata.DecodeSaved(m.Metadata)
	if err != nil {
		return nil, nil, fatalError{fmt.Errorf("backup %s: %w", m.ID, err)}
	}
	for _, t := range saved.Topics {
		for number := range t.Partitions {
			if _, has := m.Logs[wire.TopicPartition{Topic: t.ID, Partition: number}]; !has {
				return nil, nil, fatalError{fmt.Errorf("backup %s lacks partition %d of topic %.300q", m.ID, number, t.Name)}
			}
		}
	}
	return m, saved, nil
}

// prepare completes the order. For a single topic, it removes the other topics from m and saved.
func (b *Backups) prepare(m *archive.Manifest, saved *metadata.Saved, order *metadata.BeginRestore) (err error) {
	if order.Topic == "" {
		if order.Users = m.Secrets != nil && b.key.Reveal() != ""; order.Users {
			_, err = archive.Unseal(b.key, refOf(order), m.Secrets)
		}
		return err
	}
	if wire.IsInternalTopic(order.Topic) {
		return wire.Errorf(wire.InvalidTopic, "topic %s is internal, and is only restored with the whole cluster", order.Topic)
	}
	saved.Topics = slices.DeleteFunc(saved.Topics, func(t metadata.SavedTopic) bool { return t.Name != order.Topic })
	if len(saved.Topics) == 0 {
		return wire.Errorf(wire.ResourceNotFound,
			"backup %s has no topic %.300q: if the topic was deleted before, name an older backup; \"troupe backup list\" shows them", m.ID, order.Topic)
	}
	order.Source = saved.Topics[0].ID
	maps.DeleteFunc(m.Logs, func(tp wire.TopicPartition, _ archive.Log) bool { return tp.Topic != order.Source })
	return nil
}

// notes returns what the operator should know about a restore.
func (b *Backups) notes(image *metadata.Local, m *archive.Manifest, saved *metadata.Saved, order *metadata.BeginRestore) (notes []string) {
	note := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	whole, age := order.Topic == "", b.Sys.Now().Sub(m.Time)
	note(whole && m.UsersLeftOut > 0, "users are left out (%d), because the backup was made without backup.key", m.UsersLeftOut)
	note(whole && m.Users > 0 && !order.Users, "users are left out (%d), because this cluster has no backup.key", m.Users)
	torn := backup.Torn(&m.Backup, order.Topic)
	note(torn != "", "%s", torn)
	note(whole && m.ExcludedTopics > 0, "topics whose records the backup leaves out begin empty (%d)", m.ExcludedTopics)
	note(!whole && !slices.ContainsFunc(slices.Collect(maps.Values(m.Logs)), func(l archive.Log) bool { return l.Start < l.End }),
		"the backup has no records of topic %s", order.Topic)
	topics := restoredTopics(image, m, saved, order)
	fewer := topics.where(func(t *restoredTopic) bool { return int(t.saved.Factor) > image.Hosts() })
	note(len(fewer) > 0, "the replication factor is lowered to the number of brokers, %d, for %s", image.Hosts(), fewer)
	return slices.Concat(notes, topics.notesOnTiers(), topics.notesOnValidation(), topics.notesOnExpiry(image.RestoreHold(), age, hasOffsets(m, saved)))
}
