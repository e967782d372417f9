package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// sourcePatience is how long a consumer or an operator waits for the offsets at the source.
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
func (ms *Mirrors) copyOffsets(ctx context.Context, request wire.CopyOffsets, groups []mirror.Group) []wire.MirroredGroup {
	results := make([]wire.MirroredGroup, len(groups))
	var calls errgroup.Group
	calls.SetLimit(parallelGroups)
	for i, g := range groups {
		calls.Go(func() error {
			sum := &results[i]
			sum.Group = g.ID
			for offsets := range slices.Chunk(g.Offsets, offsetsPerCommit) {
				q := request
				q.Group, q.Offsets = g.ID, offsets
				reply, err := ms.Groups.AskAnywhere(ctx, &q)
				if err != nil {
					reply = &wire.MirroredGroup{Pending: int32(len(offsets)), Problem: mirror.Text(err)}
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

// copier returns the mirror that copies the offsets of groups for a partition, or nil.
func copier(image *metadata.Local, topic string, partition int32, now time.Time) *mirror.Mirror {
	t, _ := image.Topic(topic)
	if state := image.Mirrored(t.ID); state.TakesOffsets(partition, now) {
		return image.Mirror(state.Mirror)
	}
	return nil
}

// compareGroups compares the offsets that the source has now with those here.
func (ms *Mirrors) compareGroups(ctx context.Context, m *mirror.Mirror) (compared []wire.MirroredGroup, _ error) {
	ctx, cancel := context.WithTimeout(ctx, sourcePatience)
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
	compared = ms.copyOffsets(ctx, wire.CopyOffsets{Since: m.Created, Compare: true}, groups)
	for i, g := range groups {
		if compared[i].Pending += int32(len(g.Unstable)); g.Err != nil {
			compared[i].Problem = mirror.Text(g.Err)
		}
	}
	return compared, nil
}

// AwaitsOffsets reports whether an answer to a consumer lacks an offset that a mirror is about to copy. With such an
// answer, the consumer might begin at the end of the partition. A source that is gone keeps no consumer waiting,
// since consumers must be able to move to a standby.
func (ms *Mirrors) AwaitsOffsets(ctx context.Context, id wire.GroupID, answer []wire.FetchedOffset) bool {
	image := ms.Sys.Image.Load()
	if len(image.Mirrors()) == 0 {
		return false
	}
	lacking, now := make(map[*mirror.Mirror]map[wire.TopicNamePartition]bool), ms.Sys.Now()
	for i := range answer {
		o := &answer[i]
		m := copier(image, o.Topic, o.Partition, now)
		if o.Err != nil || o.Offset >= 0 || m == nil || m.Paused || m.State == wire.MirrorPromoted || !m.SelectsGroup(id) {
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
