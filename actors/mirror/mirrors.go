package mirror

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// Mirrors is this broker's part in the mirrors of the cluster. All methods may be called from any goroutine.
type Mirrors struct {
	Config
	ctx      context.Context //nolint:containedctx // ends when the broker stops
	stop     context.CancelFunc
	director *actor.PID
	known    atomic.Pointer[wire.MirrorList]
	stewards sync.Map // for each mirror.ID, the *wire.MirrorProgress that its steward on this broker has published

	mu      sync.Mutex
	sources map[mirror.ID]openSource
}

// Config lists what Mirrors need.
type Config struct {
	Sys        *system.System
	Controller *controller.Client
	Partitions *replica.Partitions
	Groups     *group.Groups
	Open       OpenSource
	Encrypted  bool // the links between the brokers use TLS
}

// openSource is the client that all parts of a mirror on this broker share.
type openSource struct {
	Source
	of *mirror.Mirror
}

// fits reports whether the client has the addresses and the login of a mirror, which may be nil.
func (s openSource) fits(m *mirror.Mirror) bool {
	return m == s.of || m != nil && slices.Equal(m.Source, s.of.Source) && reflect.DeepEqual(m.Login, s.of.Login)
}

// Start starts the director, and registers the handler for the requests of other brokers.
func Start(cfg Config) (ms *Mirrors, err error) {
	ms = &Mirrors{Config: cfg, sources: make(map[mirror.ID]openSource)}
	ms.ctx, ms.stop = context.WithCancel(cfg.Sys.Lost())
	ms.known.Store(new(wire.MirrorList))
	cfg.Sys.Forwards.Handle(wire.KindMirrorProgress, system.Answering(func(ctx context.Context, q *wire.AskMirrorProgress) (wire.Message, error) {
		return ms.progressHere(ctx, mirror.ID(q.Mirror)), nil
	}))
	ms.director, err = cfg.Sys.SpawnVital(directorName, func() actor.Actor { return newDirector(ms) })
	return ms, err
}

// Stop ends all work. The next leaders and the next controller take it up again.
func (ms *Mirrors) Stop() {
	ms.stop()
	ms.Sys.Stop(ms.director)
	ms.closeUnused()
}

// ImageChanged wakes the director if it may have work. The broker actor calls it after it has published an image.
func (ms *Mirrors) ImageChanged(before, image *metadata.Local) {
	if len(before.Mirrors())+len(image.Mirrors()) > 0 && ms.ctx.Err() == nil {
		ms.Sys.Send(ms.director, &reconsider{})
	}
}

// Change carries out an action of an operator.
func (ms *Mirrors) Change(ctx context.Context, q wire.ChangeMirror) error {
	m, err := ms.Sys.Image.Load().MirrorByName(q.Name)
	if err == nil && q.Action == wire.MirrorPromote && m.State == wire.MirrorFollowing {
		err = ms.checkHold(ctx, m, len(q.Topics) == 0)
		if err == nil {
			err = ms.copyLastAccess(ctx, m)
		}
	}
	if err == nil && q.Action == wire.MirrorRestart {
		err = ms.checkRestart(ctx, m, q.Topics)
	}
	if err != nil {
		return err
	}
	err = ms.Controller.AskForError(ctx, metadata.ChangeMirror{ChangeMirror: q})
	if q.Action == wire.MirrorDelete && len(q.Topics) == 0 && errors.Is(err, wire.ResourceNotFound) {
		err = nil // the command was repeated
	}
	if err == nil {
		ms.Sys.Logger.Info("mirror changed", "mirror", q.Name, "action", q.Action)
	}
	return err
}

// checkHold refuses a planned promotion that could not end, before the operator stops any producer for it.
func (ms *Mirrors) checkHold(ctx context.Context, m *mirror.Mirror, all bool) error {
	image := ms.Sys.Image.Load()
	s, err := ms.surveyNow(ctx, m, func(topic string) bool { return all && m.Selects(topic) })
	if err != nil {
		return wire.Errorf(wire.InvalidRequest, "%s; if the source is gone, promote with --force", mirror.Text(err))
	}
	for i := range s.Topics {
		t, _, _ := metadata.NewSourceTopic(&s.Topics[i])
		if _, err := image.WouldSync(m, &t); errors.Is(err, wire.TopicAlreadyExists) || errors.Is(err, wire.InvalidTopic) {
			return wire.Errorf(wire.InvalidRequest, "topic %.300s of the source is not mirrored: %s", t.Name, mirror.Text(err))
		}
	}
	return nil
}

// checkRestart refuses to delete records that the source cannot send again. They may be the last copy.
func (ms *Mirrors) checkRestart(ctx context.Context, m *mirror.Mirror, topics []string) error {
	named := func(topic string) bool { return len(topics) == 0 || slices.Contains(topics, topic) }
	s, err := ms.surveyNow(ctx, m, named)
	for _, t := range ms.Sys.Image.Load().TopicsOfMirror(m.ID) {
		stopped := slices.ContainsFunc(t.Partitions, func(p mirror.Partition) bool { return p.Stop.Why != "" })
		if err == nil && named(t.Name) && t.ReadOnly() && stopped {
			_, err = s.Find(t.Name, t.SourceID)
		}
	}
	if err != nil {
		return wire.Errorf(wire.InvalidRequest, "nothing is deleted, because the source cannot send the records again: %s", mirror.Text(err))
	}
	return nil
}

// SourceEnd asks the source of a mirrored partition for its high watermark.
func (ms *Mirrors) SourceEnd(ctx context.Context, tp wire.TopicPartition) (wire.Offset, error) {
	image := ms.Sys.Image.Load()
	t, _ := image.TopicByID(tp.Topic)
	local := image.Mirrored(tp.Topic)
	if !local.ReadOnly() {
		return wire.NoOffset, errors.New("the topic follows no mirror")
	}
	source, err := ms.source(local.Mirror)
	if err != nil {
		return wire.NoOffset, err
	}
	s, err := source.Survey(ctx, func(topic string) bool { return topic == t.Name }, true)
	if err != nil {
		return wire.NoOffset, err
	}
	switch found, err := s.Find(t.Name, local.SourceID); {
	case err != nil:
		return wire.NoOffset, err
	case int(tp.Partition) >= len(found.Partitions):
		return wire.NoOffset, wire.UnknownTopicOrPartition
	default:
		return found.Partitions[tp.Partition].End, found.Partitions[tp.Partition].Err
	}
}

// surveyNow asks the source for topics while an operator waits.
func (ms *Mirrors) surveyNow(ctx context.Context, m *mirror.Mirror, selects func(string) bool) (*mirror.Survey, error) {
	ctx, cancel := wire.WithPatience(ctx, sourcePatience)
	defer cancel()
	source, err := ms.source(m.ID)
	if err != nil {
		return nil, err
	}
	return survey(ctx, source, m, selects, false)
}

// source returns the client of a mirror's source.
func (ms *Mirrors) source(id mirror.ID) (Source, error) {
	ms.closeUnused()
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if s, ok := ms.sources[id]; ok {
		return s.Source, nil
	}
	m := ms.Sys.Image.Load().Mirror(id)
	if m == nil || ms.ctx.Err() != nil {
		return nil, errors.New("the mirror was deleted, or the broker is stopping")
	}
	s, err := ms.Open(m.Source, m.Login, m.ClusterID)
	if err == nil {
		ms.sources[id] = openSource{s, m}
	}
	return s, err
}

// closeUnused closes the clients of mirrors that are deleted, or that have other addresses or another login by now.
func (ms *Mirrors) closeUnused() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for id, s := range ms.sources {
		if ms.ctx.Err() != nil || !s.fits(ms.Sys.Image.Load().Mirror(id)) {
			delete(ms.sources, id)
			ms.Sys.Go(s.Close)
		}
	}
}

// survey asks the source for topics, and makes sure that it is the right cluster.
func survey(ctx context.Context, source Source, m *mirror.Mirror, selects func(string) bool, details bool) (*mirror.Survey, error) {
	s, err := source.Survey(ctx, selects, details)
	if err != nil {
		return nil, err
	}
	return s, m.CheckCluster(s)
}
