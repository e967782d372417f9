package metadata

import (
	"reflect"
	"slices"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// CreateMirror creates a mirror, or replaces its configuration. The reply is an error or nil.
type CreateMirror struct {
	Config    wire.MirrorConfig
	Login     wire.MirrorLogin
	ClusterID string    // of the source
	ID        mirror.ID // random
	Replace   bool
}

// Limits of mirrors.
const (
	maxMirrors     = 100
	maxMirrorTexts = 10_000 // addresses and patterns of a mirror
	maxMirrorBytes = 1 << 20
)

// Decide implements Command.
func (c CreateMirror) Decide(img *Image, env Env) Decision {
	next, err := c.Mirror(img)
	if err != nil {
		return refused(err)
	}
	if img.Mirror(next.ID) != nil {
		return Decision{Records: []Record{&MirrorChanged{Mirror: *next}}}
	}
	next.Created = inMillis(env.Now)
	return Decision{Records: append(img.expectForeignIDs(env), img.skipProducerIDs(uint64(c.ID)), &MirrorChanged{Mirror: *next})}
}

// Mirror returns the mirror as it would be after the command.
func (c CreateMirror) Mirror(img *Image) (*mirror.Mirror, error) {
	if err := c.Validate(img); err != nil {
		return nil, err
	}
	old, _ := img.MirrorByName(c.Config.Name)
	switch {
	case c.ClusterID == "":
		return nil, wire.Errorf(wire.InvalidRequest, "the source has no cluster id")
	case c.ClusterID == img.clusterID:
		return nil, wire.Errorf(wire.InvalidRequest, "the source is this cluster, or has the same cluster id, %s", c.ClusterID)
	case old == nil && len(img.mirrors) >= maxMirrors:
		return nil, wire.Errorf(wire.PolicyViolation, "a cluster can have at most %d mirrors", maxMirrors)
	case old == nil:
		return &mirror.Mirror{MirrorConfig: c.Config, Login: c.Login, ID: c.ID, ClusterID: c.ClusterID, State: wire.MirrorFollowing}, nil
	case old.ClusterID != c.ClusterID:
		return nil, wire.Errorf(wire.InvalidRequest, "mirror %s follows cluster %s, not %.100q: choose another name", old.Name, old.ClusterID, c.ClusterID)
	case old.State == wire.MirrorPromoted:
		return nil, wire.Errorf(wire.InvalidRequest, "mirror %s is promoted, and copies no more topics: delete it, or choose another name", old.Name)
	case !c.Replace && !reflect.DeepEqual(old.MirrorConfig, c.Config):
		return nil, wire.Errorf(wire.InvalidRequest, "mirror %s exists with another configuration: give --replace to change it", old.Name)
	}
	next := *old
	next.MirrorConfig, next.Login, next.Version = c.Config, c.Login, old.Version+1
	if c.Replace {
		next.Released = releasedWithout(&next, func(name string) bool {
			// A repeated --reverse, as for a new password, must not undo a planned promotion on the way back.
			t := img.topicByName(name)
			return t == nil || next.Reverse && t.mirror != nil && (!old.Reverse || t.mirror.Promoted.IsZero())
		})
	}
	return &next, nil
}

// releasedWithout returns the released names of a mirror, without those that it selects again.
func releasedWithout(m *mirror.Mirror, again func(name string) bool) (names []string) {
	return append(names, slices.DeleteFunc(slices.Clone(m.Released), again)...)
}

// Validate checks what does not depend on the source.
func (c CreateMirror) Validate(img *Image) error {
	cfg := &c.Config
	topics := slices.Concat(cfg.Topics, cfg.ExcludeTopics)
	switch texts := slices.Concat(cfg.Source, topics, cfg.Groups, cfg.ExcludeGroups); {
	case img.metadataVersion() < versionMirrors:
		return wire.ErrMirrorsNeedUpgrade
	case ValidateTopicName(cfg.Name) != nil:
		return wire.Errorf(wire.InvalidRequest, "%.300q is not a name for a mirror: use ASCII letters, digits, '.', '_' and '-'", cfg.Name)
	case len(cfg.Source) == 0:
		return wire.Errorf(wire.InvalidRequest, "a mirror needs the address of its source")
	case cfg.BytesPerSecond < 0:
		return wire.Errorf(wire.InvalidRequest, "the bytes per second of a mirror cannot be negative")
	case slices.Contains(texts, ""):
		return wire.Errorf(wire.InvalidRequest, "an address or a pattern of the mirror is empty")
	case len(texts) > maxMirrorTexts || len(EncodeCommand(c)) > maxMirrorBytes:
		return wire.Errorf(wire.InvalidRequest, "a mirror can have %d addresses and patterns, and %d bytes with its certificates",
			maxMirrorTexts, maxMirrorBytes)
	}
	for _, pattern := range topics {
		if err := backup.ValidatePattern(pattern); err != nil {
			return err
		}
	}
	return nil
}

// ChangeMirror carries out an action of an operator. The reply is an error or nil.
type ChangeMirror struct{ wire.ChangeMirror }

// Decide implements Command.
func (c ChangeMirror) Decide(img *Image, env Env) Decision {
	old, err := img.MirrorByName(c.Name)
	if err != nil {
		return refused(err)
	}
	topics, err := img.readOnlyTopics(old, c.Topics)
	if err != nil {
		return refused(err)
	}
	var e mirrorEdit
	next := *old
	next.Version++
	switch all := len(c.Topics) == 0; {
	case c.Action == wire.MirrorPause && all:
		next.Paused = true
	case c.Action == wire.MirrorResume && all:
		next.Paused = false
		c.eachStopped(topics, func(t *topic, p partition) {
			if t.mirror.Partitions[p.number].Stop.Unreadable {
				e.state(t).Partitions[p.number].Stop = mirror.Stop{}
				e.raise(p, 1)
			}
		})
	case c.Action == wire.MirrorRestart && c.Offset >= 0:
		c.eachStopped(topics, func(t *topic, p partition) {
			if state := &e.state(t).Partitions[p.number]; img.metadataVersion() >= versionInheritedOffsets {
				state.Replaced = state.Replaced.After(state.Stop, inMillis(env.Now))
			}
			e.restart(t, p, c.Offset, env)
		})
	case c.Action == wire.MirrorPromote && old.Paused:
		return refused(wire.Errorf(wire.InvalidRequest, "mirror %s is paused: resume it first, or promote it with --force", old.Name))
	case c.Action == wire.MirrorPromote:
		e.setState(&next, topics, wire.MirrorHolding, all)
	case c.Action == wire.MirrorCancel:
		e.setState(&next, topics, wire.MirrorFollowing, true)
	case c.Action == wire.MirrorForce:
		e.promote(&next, topics)
		e.noteForced(img, topics, env)
		e.setState(&next, nil, wire.MirrorPromoted, all)
	case c.Action == wire.MirrorDelete && all:
		return c.delete(img, env, old, topics)
	default:
		return refused(wire.Errorf(wire.InvalidRequest, "%.100q is no action on a mirror, or does not take these topics or this offset", c.Action))
	}
	return e.decision(&MirrorChanged{Mirror: next})
}

// readOnlyTopics returns the topics of a mirror that are not promoted: those with the given names, or all.
func (img *Image) readOnlyTopics(m *mirror.Mirror, names []string) (topics []*topic, _ error) {
	named := make(map[string]bool, len(names))
	for _, name := range names {
		if t := img.topicByName(name); t == nil || t.mirror == nil || t.mirror.Mirror != m.ID {
			return nil, wire.Errorf(wire.ResourceNotFound, "mirror %s has no topic %.300q", m.Name, name)
		}
		named[name] = true
	}
	for t := range img.topics.all() {
		if t.mirror.ReadOnly() && t.mirror.Mirror == m.ID && (len(names) == 0 || named[t.name]) {
			topics = append(topics, t)
		}
	}
	return topics, nil
}

// noteForced stores the time of a forced promotion.
func (e *mirrorEdit) noteForced(img *Image, topics []*topic, env Env) {
	if img.metadataVersion() < versionInheritedOffsets {
		return
	}
	for _, t := range topics {
		e.state(t).Forced = inMillis(env.Now)
	}
}

// setState gives topics a state, and perhaps the topics that the mirror adds later.
func (e *mirrorEdit) setState(next *mirror.Mirror, topics []*topic, state wire.MirrorState, later bool) {
	for _, t := range topics {
		if t.mirror.State != state {
			e.state(t).State = state
		}
	}
	if later && next.State != wire.MirrorPromoted {
		next.State = state
	}
}

func (c ChangeMirror) eachStopped(topics []*topic, do func(*topic, partition)) {
	for _, t := range topics {
		for p := range t.all {
			if t.mirror.Partitions[p.number].Stop.Why != "" && (len(c.Partitions) == 0 || slices.Contains(c.Partitions, p.number)) {
				do(t, p)
			}
		}
	}
}

func (c ChangeMirror) delete(img *Image, env Env, m *mirror.Mirror, topics []*topic) Decision {
	if len(topics) > 0 && !c.DeleteTopics {
		return refused(wire.Errorf(wire.InvalidRequest, "mirror %s has topics that are not promoted, such as %s: "+
			"keep them with \"troupe mirror promote %[1]s\", or delete them too with --delete-topics", m.Name, topics[0].name))
	}
	var deletion DeleteTopics
	for _, t := range topics {
		deletion.Topics = append(deletion.Topics, wire.TopicRef{ID: t.id})
	}
	d := deletion.Decide(img, env)
	for _, deleted := range d.Reply.([]wire.DeletedTopic) {
		if deleted.Err != nil {
			return refused(deleted.Err)
		}
	}
	return Decision{Records: append(d.Records, &MirrorChanged{Mirror: mirror.Mirror{ID: m.ID}, Deleted: true})}
}
