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
	seen *View
}

// watch wraps the image for a call of the rules. Calls with the same image share a *watched, until the garbage
// collector frees it.
func (r *Recording) watch(image wire.View) *watched {
	if w := r.watched.Value(); w != nil && w.View == image {
		return w
	}
	w := &watched{View: image, seen: new(View)}
	r.watched = weak.Make(w)
	return w
}

// seenBy returns what the rules have read in an image that they keep.
func seenBy(image wire.View) *View {
	if w, ok := image.(*watched); ok {
		return w.seen
	}
	return new(View)
}

func (w *watched) Topic(name string) (wire.Topic, bool) { return w.noteTopic(w.View.Topic(name)) }

func (w *watched) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	return w.noteTopic(w.View.TopicByID(id))
}

func (w *watched) noteTopic(t wire.Topic, exists bool) (wire.Topic, bool) {
	if exists {
		if i, known := w.seen.findTopic(t.Name); !known {
			seen := t
			seen.Limits = nil // the rules do not need them
			w.seen.Topics = slices.Insert(w.seen.Topics, i, seen)
		}
	}
	return t, exists
}

func (w *watched) TopicNames() []string {
	w.seen.Names = w.View.TopicNames()
	return w.seen.Names
}

func (w *watched) Partition(topic wire.TopicID, number int32) (wire.Partition, bool) {
	state, exists := w.View.Partition(topic, number)
	if exists {
		if i, known := w.seen.findPartition(topic, number); !known {
			w.seen.Partitions = slices.Insert(w.seen.Partitions, i, Partition{topic, number, state})
		}
	}
	return state, exists
}

func (w *watched) Access() wire.Access {
	access := w.View.Access()
	if access == nil {
		return nil
	}
	if w.seen.Guard == nil {
		w.seen.Guard = new(Guard)
	}
	return &watchedAccess{access, w.seen.Guard}
}

type watchedAccess struct {
	wire.Access
	seen *Guard
}

func (a *watchedAccess) Allows(c *wire.Caller, o wire.Operation, r wire.Resource) bool {
	allowed := a.Access.Allows(c, o, r)
	if len(a.seen.Checks) < maxChecks {
		a.seen.Checks = append(a.seen.Checks, Check{*c, o, r, allowed})
	}
	return allowed
}

// maxChecks limits the number of permissions in a Guard. A consumer can subscribe to a pattern that matches many topics,
// and the rules check each topic. A Guard denies each permission that is not in Guard.Checks.
const maxChecks = 1_000
