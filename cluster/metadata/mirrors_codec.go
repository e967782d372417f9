package metadata

import (
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

func (CreateMirror) commandKind() CommandKind    { return CommandCreateMirror }
func (ChangeMirror) commandKind() CommandKind    { return CommandChangeMirror }
func (SyncMirror) commandKind() CommandKind      { return CommandSyncMirror }
func (InterruptMirror) commandKind() CommandKind { return CommandInterruptMirror }
func (MarkMirror) commandKind() CommandKind      { return CommandMarkMirror }
func (CopyAccess) commandKind() CommandKind      { return CommandCopyAccess }

func (f *codec) mirrorConfig(c *wire.MirrorConfig, login *wire.MirrorLogin) {
	f.structure(func(f *codec) {
		text(f, &c.Name)
		for _, l := range []*[]string{&c.Source, &c.Topics, &c.ExcludeTopics, &c.Groups, &c.ExcludeGroups} {
			texts(f, l)
		}
		f.bool(&c.ACLs, &c.Quotas, &c.Reverse)
		number(f, &c.BytesPerSecond)
	})
	f.structure(func(f *codec) {
		f.bool(&login.TLS, &login.AnyHost)
		text(f, &login.Authorities, &login.Certificate, &login.Mechanism, &login.User)
		for _, secret := range []*wire.Secret{&login.Key, &login.Password} {
			if f.secret(secret); f.reads() && secret.Reveal() == "" {
				*secret = wire.Secret{}
			}
		}
	})
}

func (f *codec) mirror(m *mirror.Mirror) {
	f.structure(func(f *codec) {
		f.mirrorConfig(&m.MirrorConfig, &m.Login)
		number(f, &m.ID)
		number(f, &m.Version)
		text(f, &m.ClusterID)
		f.moment(&m.Created)
		f.bool(&m.Paused)
		text(f, &m.State)
		texts(f, &m.Released)
		list(f, &m.OwnACLs, aclFields)
		list(f, &m.OwnQuotas, func(entity *wire.QuotaEntity, f *codec) { quotaFields(entity, new([]wire.QuotaValue), f) })
	})
}

func (f *codec) mirroredTopic(t *mirror.Topic) {
	f.structure(func(f *codec) {
		number(f, &t.Mirror)
		text(f, &t.MirrorName)
		f.topicID(&t.SourceID)
		text(f, &t.State)
		f.moment(&t.Promoted)
		list(f, &t.Partitions, func(p *mirror.Partition, f *codec) {
			number(f, &p.RestartEpoch, &p.OwnBelow, &p.PromotedEpoch)
			number(f, &p.RestartOffset, &p.CaughtUp.End)
			f.moment(&p.Began, &p.CaughtUp.At)
			number(f, &p.Skipped)
			text(f, &p.Stop.Why)
			f.bool(&p.Stop.Differs, &p.Stop.Unreadable, &p.Overdue)
			compared := !p.Unverified.Empty() || !p.Inherited.At.IsZero() || p.CopiedBelow != 0
			if f.includes(compared || p.Stop.From != 0 || !p.Replaced.At.IsZero()) {
				number(f, &p.Stop.From, &p.Replaced.From)
				f.moment(&p.Replaced.At)
			}
			if f.includes(compared) {
				number(f, &p.Unverified.Start, &p.Unverified.End, &p.Inherited.End)
				f.moment(&p.Inherited.At)
				number(f, &p.CopiedBelow)
			}
		})
		if f.includes(!t.TakenOver.IsZero() || !t.Forced.IsZero()) {
			f.moment(&t.TakenOver, &t.Forced)
		}
	})
}

// mirrorFields writes or reads a topic's state as a mirrored topic in a snapshot. It writes nothing for other topics, unless
// further fields follow.
func (t *topic) mirrorFields(f *codec, followed bool) {
	mirrored := t.mirror != nil
	if f.includes(mirrored || followed) {
		f.bool(&mirrored)
	}
	if !mirrored {
		return
	}
	if f.reads() {
		t.mirror = new(mirror.Topic)
	}
	f.mirroredTopic(t.mirror)
}

// mirrorFields writes or reads the mirrors in a snapshot.
func (img *Image) mirrorFields(f *codec) {
	number(f, &img.producerIDs.First, &img.producerIDs.SharedBelow)
	elements(f, &img.mirrors, func(m **mirror.Mirror, f *codec) {
		if f.reads() {
			*m = new(mirror.Mirror)
		}
		f.mirror(*m)
	})
}

func (r *MirrorChanged) fields(f *codec) {
	f.mirror(&r.Mirror)
	f.bool(&r.Deleted)
}

func (r *TopicMirrored) fields(f *codec) {
	number(f, &r.Topic)
	f.mirroredTopic(&r.State)
}

func (r *ProducerIDsSkipped) fields(f *codec) { number(f, &r.First, &r.SharedBelow) }

func (c *CreateMirror) fields(f *codec) {
	f.mirrorConfig(&c.Config, &c.Login)
	text(f, &c.ClusterID)
	number(f, &c.ID)
	f.bool(&c.Replace)
}

func (c *ChangeMirror) fields(f *codec) {
	text(f, &c.Name)
	text(f, &c.Action)
	texts(f, &c.Topics)
	numbers(f, &c.Partitions)
	number(f, &c.Offset)
	f.bool(&c.DeleteTopics)
}

func (v *MirrorVersion) fields(f *codec) {
	number(f, &v.ID)
	number(f, &v.Version)
}

func (c *SyncMirror) fields(f *codec) {
	c.MirrorVersion.fields(f)
	list(f, &c.Topics, func(t *SourceTopic, f *codec) {
		text(f, &t.Name)
		f.topicID(&t.ID)
		f.settings(&t.Settings)
		list(f, &t.Partitions, func(p *SourcePartition, f *codec) {
			number(f, &p.LeaderEpoch)
			number(f, &p.Start)
		})
		if f.includes(len(t.Own) > 0) {
			texts(f, &t.Own)
		}
	})
}

func (c *InterruptMirror) fields(f *codec) {
	list(f, &c.Partitions, func(i *Interruption, f *codec) {
		topicPartition(&i.TopicPartition, f)
		number(f, &i.LeaderEpoch)
		number(f, &i.End, &i.Restart)
		text(f, &i.Stop.Why)
		f.bool(&i.Stop.Differs, &i.Stop.Unreadable)
		if f.includes(i.Stop.From != 0 || !i.Unverified.Empty()) {
			number(f, &i.Stop.From, &i.Unverified.Start, &i.Unverified.End)
		}
	})
}

func (c *MarkMirror) fields(f *codec) {
	c.MirrorVersion.fields(f)
	list(f, &c.Reached, func(r *mirror.Reached, f *codec) {
		topicPartition(&r.TopicPartition, f)
		number(f, &r.LeaderEpoch)
		f.moment(&r.At)
		number(f, &r.End)
	})
	f.bool(&c.Promote)
}

func (c *CopyAccess) fields(f *codec) {
	c.MirrorVersion.fields(f)
	list(f, &c.ACLs, aclFields)
	list(f, &c.Quotas, func(entry *wire.QuotaEntry, f *codec) { quotaFields(&entry.Entity, &entry.Values, f) })
}
