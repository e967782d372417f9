package group

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// task is a unit of work of a Kafka Streams application. Task 3 of a subtopology processes partition 3 of each source
// topic of this subtopology.
type task struct {
	subtopology string
	partition   int32
}

func compareTasks(a, b task) int {
	return cmp.Or(cmp.Compare(a.subtopology, b.subtopology), cmp.Compare(a.partition, b.partition))
}

// taskSet is a sorted list of tasks without duplicates. It is immutable, so members, replies and records can share it.
type taskSet []task

// newTaskSet converts tasks from a request or a record.
func newTaskSet(lists ...[]wire.TaskIDs) taskSet {
	var s taskSet
	for _, list := range lists {
		for _, ids := range list {
			for _, p := range ids.Partitions {
				s = append(s, task{ids.Subtopology, p})
			}
		}
	}
	slices.SortFunc(s, compareTasks)
	return slices.Compact(s)
}

// ids returns the tasks by subtopology.
func (s taskSet) ids() []wire.TaskIDs {
	var all []wire.TaskIDs
	for _, t := range s {
		if n := len(all); n == 0 || all[n-1].Subtopology != t.subtopology {
			all = append(all, wire.TaskIDs{Subtopology: t.subtopology})
		}
		last := &all[len(all)-1]
		last.Partitions = append(last.Partitions, t.partition)
	}
	return all
}

func (s taskSet) has(t task) bool {
	_, found := slices.BinarySearchFunc(s, t, compareTasks)
	return found
}

// filter returns the tasks for which keep returns true. If these are all tasks, filter returns the same slice.
func (s taskSet) filter(keep func(task) bool) taskSet {
	first := slices.IndexFunc(s, func(t task) bool { return !keep(t) })
	if first < 0 {
		return s
	}
	kept := slices.Clone(s[:first])
	for _, t := range s[first+1:] {
		if keep(t) {
			kept = append(kept, t)
		}
	}
	return kept
}

// minus returns the tasks of s that are not in o.
func (s taskSet) minus(o taskSet) taskSet { return s.filter(func(t task) bool { return !o.has(t) }) }

// common returns the tasks that are in both sets.
func (s taskSet) common(o taskSet) taskSet { return s.filter(o.has) }

// plus returns the tasks that are in s or in o.
func (s taskSet) plus(o taskSet) taskSet {
	switch {
	case len(s) == 0:
		return o
	case len(o) == 0:
		return s
	}
	all := slices.Concat(s, o)
	slices.SortFunc(all, compareTasks)
	return slices.Compact(all)
}

// roles has the tasks of a member by their role. An active task processes records. A standby task keeps a copy of the state of an
// active task that another process runs.
//
// Kafka: also has warm-up tasks in its protocol and its records. Up to version 4.4, its coordinator assigns none. Troupe
// reads a warm-up task as a standby task.
type roles struct{ active, standby taskSet }

func newRoles(t wire.StreamsTasks) roles {
	return roles{newTaskSet(t.Active), newTaskSet(t.Standby, t.Warmup)} // to a client, a warm-up task is a standby task
}

func (r roles) wire() wire.StreamsTasks {
	return wire.StreamsTasks{Active: r.active.ids(), Standby: r.standby.ids()}
}

func (r roles) equal(o roles) bool {
	return slices.Equal(r.active, o.active) && slices.Equal(r.standby, o.standby)
}

func (r roles) empty() bool { return len(r.active)+len(r.standby) == 0 }

func (r roles) plus(o roles) roles {
	return roles{r.active.plus(o.active), r.standby.plus(o.standby)}
}

// overlaps reports whether a task has the same role in both.
func (r roles) overlaps(o roles) bool {
	return slices.ContainsFunc(r.active, o.active.has) || slices.ContainsFunc(r.standby, o.standby.has)
}

// containsAll reports whether r has all tasks of o in the same roles.
func (r roles) containsAll(o roles) bool {
	return len(o.active.minus(r.active))+len(o.standby.minus(r.standby)) == 0
}
