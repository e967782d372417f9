package mirror

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// progressPatience is how long a status waits for a broker.
	progressPatience = 2 * time.Second
	// watchInterval is the time between two updates of Known.
	watchInterval = 3 * time.Second
)

// Describe returns the state of mirrors.
func (ms *Mirrors) Describe(ctx context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	image := ms.Sys.Image.Load()
	mirrors := image.Mirrors()
	if q.Name != "" {
		m, err := image.MirrorByName(q.Name)
		if err != nil {
			return wire.MirrorList{}, err
		}
		mirrors = []*mirror.Mirror{m}
	}
	list := wire.MirrorList{Mirrors: make([]wire.MirrorStatus, len(mirrors))}
	var all sync.WaitGroup
	for i, m := range mirrors {
		all.Go(func() { list.Mirrors[i] = ms.status(ctx, m, q.Groups) })
	}
	all.Wait()
	return list, nil
}

func (ms *Mirrors) status(ctx context.Context, m *mirror.Mirror, withGroups bool) wire.MirrorStatus {
	progress, steward := ms.progress(ctx, m.ID)
	s := wire.MirrorStatus{
		MirrorConfig: m.MirrorConfig, ClusterID: m.ClusterID, Created: m.Created, Paused: m.Paused, Finished: m.State == wire.MirrorPromoted,
		Problems: slices.Clone(steward.Problems), Waiting: steward.Waiting, OffsetsCopied: steward.OffsetsCopied,
		Hindered: steward.Hindered, Uncopied: steward.Uncopied,
	}
	now, followed := ms.Sys.Now(), false
	for _, t := range ms.Sys.Image.Load().TopicsOfMirror(m.ID) {
		followed = followed || t.ReadOnly() || t.Watched(now)
		described := wire.MirroredTopic{Name: t.Name, State: t.State}
		for i := 0; t.ReadOnly() && i < len(t.Partitions); i++ {
			p := t.Partitions[i].Describe(now)
			if report := progress.Of(t, i); report != nil {
				p = report.MirroredPartition
			} else if !p.Stopped {
				p.Problem = "the partition has no leader in this cluster that answers"
			}
			described.Partitions = append(described.Partitions, p)
		}
		s.Mirrored = append(s.Mirrored, described)
	}
	if withGroups && followed && m.CopiesGroups() {
		var err error
		if s.Offsets, err = ms.compareGroups(ctx, m); err != nil && len(s.Problems) == 0 && !s.Finished {
			s.Problems = []string{mirror.Text(err)}
		}
	}
	return s
}

// progress collects the reports of all leaders, and what the steward has published. The reports of a broker that does not
// answer are missing.
func (ms *Mirrors) progress(ctx context.Context, id mirror.ID) (_ mirror.Progress, steward wire.MirrorProgress) {
	here := ms.progressHere(ctx, id)
	ctx, cancel := context.WithTimeout(ctx, progressPatience)
	defer cancel()
	parts, _ := coordinator.Gather[wire.MirrorProgress](ctx, ms.Sys, wire.KindMirrorProgress, &wire.AskMirrorProgress{Mirror: uint64(id)})
	image, progress := ms.Sys.Image.Load(), make(mirror.Progress)
	for _, part := range append(parts, *here) {
		if len(part.Problems)+len(part.Uncopied) > 0 || part.Waiting != "" || !part.OffsetsCopied.IsZero() {
			steward = part
		}
		for i := range part.Partitions {
			p := &part.Partitions[i]
			if state, ok := image.Partition(p.Topic, p.Partition); ok && state.LeaderEpoch == p.LeaderEpoch {
				progress[p.TopicPartition] = p
			}
		}
	}
	return progress, steward
}

func (ms *Mirrors) progressHere(ctx context.Context, id mirror.ID) *wire.MirrorProgress {
	var progress wire.MirrorProgress
	if ms.Sys.Image.Load().Mirror(id) == nil {
		return &progress
	}
	if published, ok := ms.stewards.Load(id); ok {
		progress = *published.(*wire.MirrorProgress)
	}
	ctx, cancel := context.WithTimeout(ctx, progressPatience)
	defer cancel()
	reply := make(chan []wire.PulledPartition, 1)
	ms.Sys.SendNamed(directorName+"/"+pullerName(id), &askProgress{reply})
	select {
	case progress.Partitions = <-reply:
	case <-ctx.Done():
	}
	return &progress
}

// watch renews Known until the context ends.
func (ms *Mirrors) watch(ctx context.Context) {
	defer ms.known.Store(new(wire.MirrorList))
	for pause := stepInterval; ms.Sys.Pause(ctx, pause); pause = watchInterval {
		list, _ := ms.Describe(ctx, wire.DescribeMirrors{}) // fails only with a name
		ms.known.Store(&list)
	}
}

// Known returns the state of the mirrors a few seconds ago, without their groups. It never waits. Only the controller's
// broker knows any. The caller must not change the result.
func (ms *Mirrors) Known() wire.MirrorList { return *ms.known.Load() }

// Warnings returns a warning for each mirror that needs an operator. It never waits.
func (ms *Mirrors) Warnings() (warnings wire.Concerns) {
	for _, m := range ms.Known().Mirrors {
		stopped := slices.IndexFunc(m.Mirrored, func(t wire.MirroredTopic) bool { return t.Totals().Stopped > 0 })
		switch {
		case stopped >= 0:
			problem := fmt.Sprintf("mirror %s has stopped copying topic %s: \"troupe mirror status\" shows why", m.Name, m.Mirrored[stopped].Name)
			warnings = append(warnings, wire.NewConcern(wire.ConcernMirrorProblem, problem))
		case m.Paused && !m.Finished:
			resume := "troupe mirror resume " + m.Name
			paused := wire.NewConcern(wire.ConcernMirrorPaused, fmt.Sprintf("mirror %s is paused: \"%s\" continues it", m.Name, resume))
			paused.Mend = resume
			warnings = append(warnings, paused)
		case len(m.Problems) > 0:
			problem := fmt.Sprintf("mirror %s has a problem: \"troupe mirror status\" shows it", m.Name)
			warnings = append(warnings, wire.NewConcern(wire.ConcernMirrorProblem, problem))
		}
	}
	return warnings
}
