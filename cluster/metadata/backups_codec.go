package metadata

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func (BeginBackup) commandKind() CommandKind       { return CommandBeginBackup }
func (ConfirmBackup) commandKind() CommandKind     { return CommandConfirmBackup }
func (EndBackup) commandKind() CommandKind         { return CommandEndBackup }
func (CorrectLastBackup) commandKind() CommandKind { return CommandCorrectLastBackup }
func (BeginRestore) commandKind() CommandKind      { return CommandBeginRestore }
func (RestoreSettings) commandKind() CommandKind   { return CommandRestoreSettings }
func (RestoreTopics) commandKind() CommandKind     { return CommandRestoreTopics }
func (EndRestore) commandKind() CommandKind        { return CommandEndRestore }
func (ReleaseHolds) commandKind() CommandKind      { return CommandReleaseHolds }

// moment writes or reads times as milliseconds since 1970. The zero time is 0.
func (f *codec) moment(v ...*time.Time) {
	each(f, v,
		func(w *writer, t time.Time) { w.int(max(t.UnixMilli(), 0)) },
		func(r *reader) time.Time { return inMillis(time.UnixMilli(readNumber[int64](r))) })
}

func (c *BeginBackup) fields(f *codec) {
	number(f, &c.Token)
	texts(f, &c.Exclude)
	f.bool(&c.Full)
}

func (r *Begun) fields(f *codec) {
	f.failure(&r.Err)
	number(f, &r.Number)
}

func (c *ConfirmBackup) fields(f *codec) { number(f, &c.Number) }

func (c *EndBackup) fields(f *codec) {
	number(f, &c.Number)
	f.backup(&c.Made)
	text(f, &c.Failure)
	if f.includes(c.Place != "") {
		text(f, &c.Place)
	}
}

func (c *CorrectLastBackup) fields(f *codec) {
	text(f, &c.Was)
	f.backup(&c.Last)
	if f.includes(c.Emptied) {
		f.bool(&c.Emptied)
	}
}

func (f *codec) backup(b *wire.Backup) {
	f.structure(func(f *codec) {
		text(f, &b.ID, &b.ClusterID)
		f.moment(&b.Time)
		f.count(&b.Topics, &b.Partitions, &b.ExcludedTopics, &b.Users, &b.UsersLeftOut)
		number(f, &b.Bytes, &b.CopiedBytes)
		text(f, &b.Problem)
		if f.includes(b.MirroredTopics > 0) {
			f.count(&b.MirroredTopics)
			text(f, &b.MirroredNames)
		}
	})
}

func (r *BackupsChanged) fields(f *codec) { r.Backups.fields(f) }

func (b *Backups) fields(f *codec) {
	f.structure(b.Order.fields)
	number(f, &b.Order.Number, &b.LastNumber, &b.Failed.Number)
	f.moment(&b.Order.Began, &b.Failed.Time)
	f.bool(&b.Running)
	f.backup(&b.Last)
	text(f, &b.Failed.Why, &b.Base)
	if f.includes(b.Place != "") {
		text(f, &b.Place)
	}
}

func (c *BeginRestore) fields(f *codec) {
	number(f, &c.Token)
	text(f, &c.URL, &c.Cluster, &c.Backup, &c.Topic, &c.As)
	if c.Topic != "" {
		f.topicID(&c.Source)
	}
	f.settings(&c.Configs)
	f.bool(&c.Users)
}

func (c *RestoreSettings) fields(f *codec) {
	number(f, &c.Number)
	f.settings(&c.Settings)
	number(f, &c.NextProducerID)
}

func (c *RestoreTopics) fields(f *codec) {
	number(f, &c.Number)
	list(f, &c.Topics, (*SavedTopic).fields)
	f.bool(&c.Last)
}

func (c *EndRestore) fields(f *codec) {
	number(f, &c.Number)
	text(f, &c.Failure)
}

func (c *ReleaseHolds) fields(f *codec) { number(f, &c.UpTo) }

func (r *RestoreChanged) fields(f *codec) {
	f.structure(r.Restore.stateFields)
	number(f, &r.NextProducerID)
}

func (r *Restore) stateFields(f *codec) {
	f.structure(r.fields)
	number(f, &r.Number)
	f.moment(&r.Began, &r.Ended)
	text(f, &r.Failure)
	f.bool(&r.Created)
	number(f, &r.first, &r.end)
	number(f, &r.recoveryEpoch)
	if f.includes(len(r.holds) > 0) {
		list(f, &r.holds, (*hold).fields)
	}
}

func (h *hold) fields(f *codec) {
	number(f, &h.first, &h.end)
	f.moment(&h.since)
}
