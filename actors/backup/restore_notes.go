package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// restoredTopic is a topic that the notes of a restore can name.
type restoredTopic struct {
	metadata.RestoredTopic

	saved metadata.SavedTopic
	name  string // after the restore
	bytes int64
}

type topicList []*restoredTopic

// restoredTopics returns the topics of a restore, without the internal ones.
func restoredTopics(image *metadata.Local, m *archive.Manifest, saved *metadata.Saved, order *metadata.BeginRestore) (all topicList) {
	for _, t := range saved.Topics {
		if !wire.IsInternalTopic(t.Name) {
			all = append(all, &restoredTopic{image.Restored(saved, t, order.Configs), t, cmp.Or(order.As, t.Name), bytesOf(m, &t)})
		}
	}
	return all
}

func bytesOf(m *archive.Manifest, t *metadata.SavedTopic) (bytes int64) {
	for number := range t.Partitions {
		bytes += m.Logs[wire.TopicPartition{Topic: t.ID, Partition: number}].Bytes()
	}
	return bytes
}

func hasOffsets(m *archive.Manifest, saved *metadata.Saved) bool {
	return slices.ContainsFunc(saved.Topics, func(t metadata.SavedTopic) bool { return t.Name == wire.OffsetsTopic && bytesOf(m, &t) > 0 })
}

func (l topicList) where(wanted func(*restoredTopic) bool) topicList {
	return slices.DeleteFunc(slices.Clone(l), func(t *restoredTopic) bool { return !wanted(t) })
}

// String names the first few topics.
func (l topicList) String() string {
	names := make([]string, min(len(l), 3))
	for i := range names {
		names[i] = l[i].name
	}
	if len(l) > len(names) {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(l)-len(names))
	}
	return strings.Join(names, ", ")
}

func (l topicList) size() string {
	var bytes int64
	for _, t := range l {
		bytes += t.bytes
	}
	return amount.Size(bytes)
}

// notesOnTiers says where the records of tiered topics go.
func (l topicList) notesOnTiers() (notes []string) {
	if some := l.where(func(t *restoredTopic) bool { return t.bytes > 0 && t.Uploaded }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("the records of %s go to remote.storage.url as new objects: %s", some, some.size()))
	}
	if some := l.where(func(t *restoredTopic) bool { return t.bytes > 0 && !t.Uploaded && t.saved.Tiered() }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("the disks get the records of both tiers of %s: %s, times the replication factor", some, some.size()))
	}
	if some := l.where(func(t *restoredTopic) bool { return t.Untiered }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("tiering is turned off for %s, because it needs remote.storage.url and a topic without compaction", some))
	}
	return notes
}

// notesOnValidation names the topics that lose their schema validation.
func (l topicList) notesOnValidation() []string {
	if some := l.where(func(t *restoredTopic) bool { return t.Unvalidated }); len(some) > 0 {
		return []string{fmt.Sprintf("schema validation is turned off for %s, because it needs schema.registry.listen, "+
			`and "troupe cluster finish-upgrade" after an upgrade`, some)}
	}
	return nil
}

// notesOnExpiry says how long the hold lasts, and what expires afterwards. The backup has the given age.
func (l topicList) notesOnExpiry(hold, age time.Duration, offsets bool) (notes []string) {
	length := cmp.Or(amount.Readable(settings.KeyRestoreHold, strconv.FormatInt(hold.Milliseconds(), 10)), hold.String())
	first := fmt.Sprintf("nothing that is restored expires by time for %s after the restore; %s ends this hold earlier", length, endHold)
	when, keep := "after the hold", `run "troupe topic alter TOPIC --config retention.ms=-1" before`
	if hold == 0 {
		first = "this restore gets no hold: that needs " + settings.KeyRestoreHold + ` above 0, and "troupe cluster finish-upgrade" after an upgrade`
		when, keep = "right after the restore", "start over with --config retention.ms=-1"
	}
	aging := l.where(func(t *restoredTopic) bool { return t.bytes > 0 && t.ExpiresByAge() })
	if some := aging.where(func(t *restoredTopic) bool { return t.RetentionAge <= age+hold }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("%s, retention deletes all restored records of %s; to keep them, %s", when, some, keep))
	}
	if some := aging.where(func(t *restoredTopic) bool { return t.RetentionAge > age+hold }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("%s, retention deletes the records of %s that are older than retention.ms", when, some))
	}
	if some := l.where(func(t *restoredTopic) bool { return t.bytes > 0 && t.Compact }); len(some) > 0 {
		notes = append(notes, fmt.Sprintf("%s, compaction removes the expired tombstones of %s, "+
			"so a consumer that is still reading can miss deletions", when, some))
	}
	if offsets {
		notes = append(notes, when+", groups without members can lose the offsets that are older than offsets.retention.minutes")
	}
	if len(notes) == 0 {
		return nil
	}
	return append([]string{first}, notes...)
}

// notesOnSchemas says why restored records may not find their schemas. It needs all topics of the backup.
func notesOnSchemas(image *metadata.Local, m *archive.Manifest, saved *metadata.Saved, order *metadata.BeginRestore) []string {
	var schemas wire.TopicID
	if i := slices.IndexFunc(saved.Topics, func(t metadata.SavedTopic) bool { return t.Name == wire.SchemasTopic }); i >= 0 {
		schemas = saved.Topics[i].ID
	}
	otherRegistry := schemas != image.Registry().Topic && (!schemas.IsZero() || order.Cluster != image.ClusterID())
	switch {
	case order.Topic == "" && !m.SchemasCaughtUp && slices.Contains(strings.Split(m.MirroredNames, ","), wire.SchemasTopic):
		return []string{"the newest records may lack their schemas, because the mirror of _schemas may have been behind its source"}
	case order.Topic != "" && order.Topic != wire.SchemasTopic && otherRegistry:
		return []string{fmt.Sprintf("schema ids in the records of %s are from another registry: here they may be unknown, or mean other schemas", order.As)}
	}
	return nil
}

// notesOnRepetition says which arguments of an order have no effect, because the same restore has begun before.
func notesOnRepetition(first *metadata.Restore, order *metadata.BeginRestore) (notes []string) {
	if first.URL != order.URL {
		notes = append(notes, "the other --url is not applied: the restore has begun with "+first.URL)
	}
	if !slices.Equal(first.Configs, order.Configs) {
		notes = append(notes, `--config differs from the first request, and is not applied: use "troupe topic alter TOPIC --config KEY=VALUE"`)
	}
	return notes
}
