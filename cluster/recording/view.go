package recording

import (
	"cmp"
	"slices"
	"strings"
	"weak"

	"github.com/troupe-mq/troupe/wire"
)

// View has the metadata that the rules have read in a metadata image. After a panic of an actor, a Go test repeats the
// calls that the actor made to its rules. This test uses the View in place of the image.
type View struct {
	wire.View  // nil: the rules of coordinators use only the methods below
	Topics     []wire.Topic
	Partitions []Partition
	Names      []string // all topic names, if the rules have read them
	Guard      *Guard   // nil if the broker has no authorizer
}

// Partition is a partition that the rules have looked up.
type Partition struct {
	Topic  wire.TopicID
	Number int32
	State  wire.Partition
}

// Topic implements wire.View.
func (v *View) Topic(name string) (wire.Topic, bool) {
	i, exists := v.findTopic(name)
	if !exists {
		return wire.Topic{}, false
	}
	return v.Topics[i], true
}

// TopicByID implements wire.View.
func (v *View) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	i := slices.IndexFunc(v.Topics, func(t wire.Topic) bool { return t.ID == id })
	if i < 0 {
		return wire.Topic{}, false
	}
	return v.Topics[i], true
}

// TopicNames implements wire.View.
func (v *View) TopicNames() []string { return v.Names }

// Partition implements wire.View.
func (v *View) Partition(topic wire.TopicID, number int32) (wire.Partition, bool) {
	i, exists := v.findPartition(topic, number)
	if !exists {
		return wire.Partition{}, false
	}
	return v.Partitions[i].State, true
}

// Access implements wire.View.
func (v *View) Access() wire.Access {
	if v.Guard == nil {
		return nil
	}
	return v.Guard
}

// findTopic returns the index of a topic in v.Topics, which is sorted by name. For a missing topic, it returns the index at which to insert the topic.
func (v *View) findTopic(name string) (int, bool) {
	return slices.BinarySearchFunc(v.Topics, name, func(t wire.Topic, name string) int { return strings.Compare(t.Name, name) })
}

// findPartition returns the index of a partition in v.Partitions. For a missing partition, it returns the index at which to insert the partition.
func (v *View) findPartition(topic wire.TopicID, number int32) (int, bool) {
	return slices.BinarySearchFunc(v.Partitions, number, func(p Partition, number int32) int {
		return cmp.Or(slices.Compare(p.Topic[:], topic[:]), cmp.Compare(p.Number, number))
	})
}

// Guard has the permissions that the rules have checked.
type Guard struct {
	wire.Access // nil: the rules use only Allows
	Checks      []Check
}

// Check is the answer to a call of wire.Access.Allows.
type Check struct {
	Caller    wire.Caller
	Operation wire.Operation
	Resource  wire.Resource
	Allowed   bool
}

// Allows implements wire.Access.
func (g *Guard) Allows(c *wire.Caller, o wire.Operation, r wire.Resource) bool {
	i := slices.IndexFunc(g.Checks, func(k Check) bool { return k.Caller == *c && k.Operation == o && k.Resource == r })
	return i >= 0 && g.Checks[i].Allowed
}

// watched wraps a metadata image for the rules. When the rules read metadata, it copies this metadata into watched.seen.
// The rules may keep a *watched in place of the image. A recording keeps only watched.seen, so that it does not hold old images in
// memory.
type watched struct {
	wire.View
	recording *Recording
	seen      weak.Pointer[View] // weak, so that the rules do not keep the View of an evicted recording alive
}

// watch wraps the image for a call of the rules. Calls with the same image share a *watched, until the garbage
// collector frees it.
func (r *Recording) watch(image wire.View) *watched {
	if w := r.watched.Value(); w != nil && w.View == image {
		return w
	}
	w := &watched{View: image, recording: r}
	r.watched = weak.Make(w)
	return w
}

// seenBy returns the View that has what the rules read in an image.
func seenBy(image wire.View) *View {
	w, ok := image.(*watched)
	if !ok {
		return new(View)
	}
	seen := w.seen.Value()
	if seen == nil {
		seen = new(View)
		w.seen = weak.Make(seen)
	}
	return seen
}

// notes returns the View for what the rules read now, or nil if the present call is not recorded.
func (w *watched) notes() *View {
	if w.recording.newer.Load() == nil {
		return nil
	}
	return w.seen.Value()
}

// inserted counts the memory of a new element in a list of the View. A list may have room for twice its elements.
func (w *watched) inserted(element any) { w.recording.noted(2 * sizeOf(element)) }

func (w *watched) Topic(name string) (wire.Topic, bool) { return w.noteTopic(w.View.Topic(name)) }

func (w *watched) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	return w.noteTopic(w.View.TopicByID(id))
}

func (w *watched) noteTopic(t wire.Topic, exists bool) (wire.Topic, bool) {
	if seen := w.notes(); exists && seen != nil {
		if i, known := seen.findTopic(t.Name); !known {
			noted := t
			noted.Limits = nil // the rules do not need them
			seen.Topics = slices.Insert(seen.Topics, i, noted)
			w.inserted(noted)
		}
	}
	return t, exists
}

func (w *watched) TopicNames() []string {
	names := w.View.TopicNames()
	if seen := w.notes(); seen != nil && seen.Names == nil {
		seen.Names = names
		w.recording.noted(sizeOf(names))
	}
	return names
}

func (w *watched) Partition(topic wire.TopicID, number int32) (wire.Partition, bool) {
	state, exists := w.View.Partition(topic, number)
	if seen := w.notes(); exists && seen != nil {
		if i, known := seen.findPartition(topic, number); !known {
			seen.Partitions = slices.Insert(seen.Partitions, i, Partition{topic, number, state})
			w.inserted(seen.Partitions[i])
		}
	}
	return state, exists
}

func (w *watched) Access() wire.Access {
	access := w.View.Access()
	if access == nil {
		return nil
	}
	if seen := w.notes(); seen != nil && seen.Guard == nil {
		seen.Guard = new(Guard)
		w.inserted(seen.Guard)
	}
	return &watchedAccess{access, w}
}

type watchedAccess struct {
	wire.Access
	of *watched
}

func (a *watchedAccess) Allows(c *wire.Caller, o wire.Operation, r wire.Resource) bool {
	allowed := a.Access.Allows(c, o, r)
	if seen := a.of.notes(); seen != nil && seen.Guard != nil && len(seen.Guard.Checks) < maxChecks {
		check := Check{*c, o, r, allowed}
		seen.Guard.Checks = append(seen.Guard.Checks, check)
		a.of.inserted(check)
	}
	return allowed
}

// maxChecks limits the number of permissions in a Guard. A consumer can subscribe to a pattern that matches many topics,
// and the rules check each topic. A Guard denies each permission that is not in Guard.Checks.
const maxChecks = 1_000
