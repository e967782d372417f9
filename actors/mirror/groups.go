package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// sourcePatience is how long a consumer waits for its offsets at the source, and an operator for the next answer of the source.
	sourcePatience = 5 * time.Second
	// parallelGroups is the number of coordinators that are asked at the same time.
	parallelGroups = 32
	// offsetsPerCommit keeps a request within the limits of a coordinator, even with the longest metadata.
	offsetsPerCommit = 1000
)

// readGroups reads the offsets of the selected groups. With problems, some groups or their offsets are missing.
func readGroups(ctx context.Context, source Source, m *mirror.Mirror, stable bool) (groups []mirror.Group, problems []string) {
	if !m.CopiesGroups() {
		return nil, nil
	}
	ids, err := source.Groups(ctx)
	if err != nil {
		problems = append(problems, "the source does not list all groups: "+mirror.Text(err))
	}
	if ids = slices.DeleteFunc(ids, func(id wire.GroupID) bool { return !m.SelectsGroup(id) }); len(ids) > 0 {
		groups = source.Offsets(ctx, ids, stable)
	}
	for _, g := range groups {
		if g.Err != nil {
			problems = append(problems, fmt.Sprintf("the offsets of group %.300q cannot be read at the source: %s", g.ID, mirror.Text(g.Err)))
		}
	}
	return groups, problems
}

// copyOffsets sends the coordinator of each group the given request with the group's offsets.
func (ms *Mirrors) copyOffsets(ctx context.Context, m *mirror.Mirror, request wire.CopyOffsets, groups []mirror.Group) []wire.MirroredGroup {
	image := ms.Sys.Image.Load()
	request.Renew = mirror.LastReplacement(image.TopicsOfMirror(m.ID))
	results := make([]wire.MirroredGroup, len(groups))
	var calls errgroup.Group
	calls.SetLimit(parallelGroups)
	for i, g := range groups {
		calls.Go(func() error {
			sum := &results[i]
			sum.Group = g.ID
			for _, q := range requestsFor(image, m, request, g) {
				reply, err := ms.Groups.AskAnywhere(ctx, &q)
				if err != nil {
					reply = &wire.MirroredGroup{Pending: int32(len(q.Offsets)), Problem: mirror.Text(err)}
				} else {
					wire.NoteProgress(ctx)
				}
				part := reply.(*wire.MirroredGroup)
				sum.Copied, sum.Pending, sum.Moved = sum.Copied+part.Copied, sum.Pending+part.Pending, sum.Moved+part.Moved
				sum.Problem = cmp.Or(sum.Problem, part.Problem)
			}
			return nil
		})
	}
	_ = calls.Wait() // the results have the errors
	return results
}

// requestsFor divides the offsets of a group among copies of a request. The topics in each one follow since the same time.
func requestsFor(image *metadata.Local, m *mirror.Mirror, request wire.CopyOffsets, g mirror.Group) (requests []wire.CopyOffsets) {
	for _, o := range g.Offsets {
		t, _ := image.Topic(o.Topic)
		request.Group, request.Since = g.ID, m.Since(image.Mirrored(t.ID))
		i := slices.IndexFunc(requests, func(q wire.CopyOffsets) bool {
			return q.Since.Equal(request.Since) && len(q.Offsets) < offsetsPerCommit
		})
		if i < 0 {
			i, requests = len(requests), append(requests, request)
		}
		requests[i].Offsets = append(requests[i].Offsets, o)
	}
	return requests
}

// awaited returns the mirror that has to copy the first offset of a group for a partition, or nil.
func awaited(image *metadata.Local, o *wire.FetchedOffset, now time.Time) *mirror.Mirror {
	t, _ := image.Topic(o.Topic)
	state := image.Mirrored(t.ID)
	if !state.TakesOffsets(o.Partition, now) {
		return nil
	}
	if m := image.Mirror(state.Mirror); m != nil && (o.Offset < 0 || !o.Copied && o.Committed.Before(m.Since(state))) {
		return m
	}
	return nil
}

// compareGroups compares the offsets that the source has now with those here.
func (ms *Mirrors) compareGroups(ctx context.Context, m *mirror.Mirror) (compared []wire.MirroredGroup, _ error) {
	ctx, cancel := wire.WithPatience(ctx, sourcePatience)
	defer cancel()
	source, err := ms.reach(ctx, m)
	if err != nil {
		return nil, err
	}
	groups, _ := readGroups(ctx, source, m, true) // the steward reports a list that is incomplete
	image := ms.Sys.Image.Load()
	foreign := func(topic string) bool {
		t, _ := image.Topic(topic)
		state := image.Mirrored(t.ID)
		return (state == nil || state.Mirror != m.ID) && !m.Selects(topic)
	}
	for i := range groups {
		g := &groups[i]
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o wire.OffsetCommit) bool { return o.Offset < 0 || foreign(o.Topic) })
		g.Unstable = slices.DeleteFunc(g.Unstable, func(p wire.TopicNamePartition) bool { return foreign(p.Topic) })
	}
	groups = slices.DeleteFunc(groups, func(g mirror.Group) bool { return len(g.Offsets)+len(g.Unstable) == 0 && g.Err == nil })
	compared = ms.copyOffsets(ctx, m, wire.CopyOffsets{Compare: true}, groups)
	for i, g := range groups {
		if compared[i].Pending += int32(len(g.Unstable)); g.Err != nil {
			compared[i].Problem = mirror.Text(g.Err)
		}
	}
	return compared, nil
}

// FitOffsets changes the answer to a request for offsets so that the group skips no record. After an error, the client
// asks again. A request for all offsets comes from a tool, and waits neither for a copy nor for a leader.
func (ms *Mirrors) FitOffsets(ctx context.Context, q *wire.FetchOffsets, answer []wire.FetchedOffset) error {
	if !q.All && ms.awaitsOffsets(ctx, q.Group, answer) {
		return wire.Errorf(wire.CoordinatorLoadInProgress, "a mirror has not copied the offsets of group %.300q yet", q.Group)
	}
	if err := ms.fitToLogs(ctx, answer); err != nil && !q.All {
		return wire.Errorf(wire.CoordinatorLoadInProgress, "the offsets of group %.300q cannot be compared with the mirrored records: %v", q.Group, err)
	}
	return nil
}

// fitToLogs asks the leaders for the bounds of the inherited offsets. With an error, it has applied the known bounds.
func (ms *Mirrors) fitToLogs(ctx context.Context, answer []wire.FetchedOffset) (err error) {
	var inherited []*wire.FetchedOffset
	var states []mirror.Partition
	var askStarts []wire.ListOffsets
	var askEnds []wire.OffsetForEpoch
	image := ms.Sys.Image.Load()
	for i := range answer {
		o := &answer[i]
		t, exists := image.Topic(o.Topic)
		if !exists || !image.Mirrored(t.ID).Inherits(o) {
			continue
		}
		state := image.Mirrored(t.ID).Partition(o.Partition)
		p, _ := image.Partition(t.ID, o.Partition)
		inherited, states = append(inherited, o), append(states, state)
		askStarts = append(askStarts, wire.ListOffsets{Topic: t.ID, Partition: o.Partition, CurrentEpoch: p.LeaderEpoch, Timestamp: wire.EarliestTimestamp})
		if state.MayLack(o) {
			askEnds = append(askEnds, wire.OffsetForEpoch{
				Topic: t.ID, Partition: o.Partition, CurrentEpoch: p.LeaderEpoch, LeaderEpoch: state.PromotedEpoch - 1,
			})
		}
	}
	if len(inherited) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, progressPatience)
	defer cancel()
	leaders := replica.NewForwarder(ms.Partitions)
	starts, ends := leaders.ListOffsetsElsewhere(ctx, askStarts), leaders.OffsetsForEpochsElsewhere(ctx, askEnds)
	for i, o := range inherited {
		promotion := wire.NoOffset
		if states[i].MayLack(o) {
			promotion, err, ends = ends[0].End.EndOffset, cmp.Or(err, ends[0].Err), ends[1:]
		}
		states[i].Fit(o, starts[i].Offset, promotion)
		err = cmp.Or(err, starts[i].Err)
	}
	return err
}

// awaitsOffsets reports whether a mirror is about to copy an offset that an answer lacks, or has only from the time before
// the mirror. With such an answer, the consumer might skip records. A source that is gone keeps no consumer waiting,
// since consumers must be able to move to a standby.
func (ms *Mirrors) awaitsOffsets(ctx context.Context, id wire.GroupID, answer []wire.FetchedOffset) bool {
	image := ms.Sys.Image.Load()
	if len(image.Mirrors()) == 0 {
		return false
	}
	lacking, now := make(map[*mirror.Mirror]map[wire.TopicNamePartition]bool), ms.Sys.Now()
	for i := range answer {
		o := &answer[i]
		m := awaited(image, o, now)
		if o.Err != nil || m == nil || m.Paused || m.State == wire.MirrorPromoted || !m.SelectsGroup(id) {
			continue
		}
		if lacking[m] == nil {
			lacking[m] = make(map[wire.TopicNamePartition]bool)
		}
		lacking[m][wire.TopicNamePartition{Topic: o.Topic, Partition: o.Partition}] = true
	}
	for m, partitions := range lacking {
		if ms.sourceMayHave(ctx, m, id, partitions) || ctx.Err() != nil {
			return true
		}
	}
	return false
}

// sourceMayHave reports whether a group may have an offset for one of some partitions at the source. That includes the time
// in which the source runs, but the group has no coordinator there.
func (ms *Mirrors) sourceMayHave(ctx context.Context, m *mirror.Mirror, id wire.GroupID, partitions map[wire.TopicNamePartition]bool) bool {
	ctx, cancel := context.WithTimeout(ctx, sourcePatience)
	defer cancel()
	source, err := ms.reach(ctx, m)
	for ; err != nil; source, err = ms.reach(ctx, m) {
		if !ms.Sys.Pause(ctx, stepInterval) {
			return ms.Sys.IsEnding()
		}
	}
	g := source.Offsets(ctx, []wire.GroupID{id}, false)[0]
	if g.Err != nil {
		return wire.Code(g.Err) != wire.GroupAuthorizationFailed
	}
	return slices.ContainsFunc(g.Offsets, func(o wire.OffsetCommit) bool {
		return o.Offset >= 0 && partitions[wire.TopicNamePartition{Topic: o.Topic, Partition: o.Partition}]
	})
}

// reach returns the client of a mirror's source, if a broker of that cluster answers.
func (ms *Mirrors) reach(ctx context.Context, m *mirror.Mirror) (Source, error) {
	source, err := ms.source(m.ID)
	if err == nil {
		_, err = survey(ctx, source, m, func(string) bool { return false }, false)
	}
	return source, err
}
