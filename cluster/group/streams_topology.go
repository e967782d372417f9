package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// maxTasks limits the tasks of a Streams group, so that the tasks of each member fit into one record.
const maxTasks = 40_000

// topologyPlan has the tasks of a topology and the internal topics that it needs. Both depend on the topics that exist. The plan of a group
// is the zero value until the coordinator has computed one.
type topologyPlan struct {
	partitions map[string]int32    // partition counts of the internal topics; nil while they cannot be computed
	tasks      taskSet             // all tasks; empty unless the group is ready
	stateful   map[string]bool     // subtopologies that have a state with a changelog
	missing    []wire.NewTopic     // internal topics to create
	status     *wire.StreamsStatus // why the group is not ready; nil if it is ready or has no plan yet
}

func (p *topologyPlan) ready() bool { return p.partitions != nil && p.status == nil }

// planner computes a topologyPlan.
type planner struct {
	*wire.StreamsTopology

	view    wire.View
	decided map[string]int32 // partition counts of the internal topics
	fixed   map[string]bool  // repartition topics whose partition count the application has chosen
}

// planTopology computes the tasks of a topology, and the partition counts of its internal topics. It returns an error if the
// group cannot run the topology, for example because its repartition topics depend on each other. The rules for the partition
// counts are those of Kafka, so that an application can move between Kafka and Troupe.
func planTopology(topology *wire.StreamsTopology, view wire.View) (topologyPlan, error) {
	p := planner{topology, view, map[string]int32{}, map[string]bool{}}
	if missing := p.missingSources(); len(missing) > 0 {
		return notReady(wire.StreamsMissingSourceTopics, "Source topics %s are missing.", fewNames(missing)), nil
	}
	if err := p.countRepartitions(); err != nil {
		return topologyPlan{}, err
	}
	if wrong := p.copartition(); wrong != "" {
		return notReady(wire.StreamsIncorrectlyPartitioned, "%s", wrong), nil
	}
	plan := topologyPlan{partitions: p.decided, stateful: map[string]bool{}}
	total := 0
	for i := range p.Subtopologies {
		s := &p.Subtopologies[i]
		tasks := p.mostPartitions(s)
		if total += int(tasks); total > maxTasks {
			return topologyPlan{}, wire.Errorf(wire.StreamsInvalidTopology,
				"the topology has more than %d tasks: use fewer partitions or subtopologies", maxTasks)
		}
		for _, t := range s.Changelogs {
			p.decided[t.Name] = tasks
		}
		plan.stateful[s.ID] = len(s.Changelogs) > 0
		for n := range tasks {
			plan.tasks = append(plan.tasks, task{s.ID, n})
		}
	}
	slices.SortFunc(plan.tasks, compareTasks)
	plan.missing, plan.status = p.compareInternal()
	if !plan.ready() {
		plan.tasks = nil
	}
	return plan, nil
}

func notReady(code wire.StreamsStatusCode, format string, args ...any) topologyPlan {
	return topologyPlan{status: &wire.StreamsStatus{Code: code, Detail: fmt.Sprintf(format, args...)}}
}

// fewNames lists up to three names, and says how many more there are.
func fewNames(sorted []string) string {
	const few = 3
	if len(sorted) <= few {
		return strings.Join(sorted, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(sorted[:few], ", "), len(sorted)-few)
}

func (p *planner) missingSources() []string {
	missing := map[string]bool{}
	for i := range p.Subtopologies {
		for _, name := range p.Subtopologies[i].Sources {
			if _, there := p.view.Topic(name); !there {
				missing[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(missing))
}

// count returns the partition count of an existing topic, or the one that an internal topic will have. It returns 0 if neither is
// known.
func (p *planner) count(name string) int32 {
	if topic, there := p.view.Topic(name); there {
		return topic.Partitions
	}
	return p.decided[name]
}

// countRepartitions decides the partition counts of all repartition topics. A repartition topic gets as many partitions as the
// largest source of the subtopology that writes it. That source can itself be a repartition topic whose count is not known yet.
// So countRepartitions repeats its search until all counts are known, or until a search finds no further count.
func (p *planner) countRepartitions() error {
	for i := range p.Subtopologies {
		for _, t := range p.Subtopologies[i].Repartitions {
			if t.Partitions != 0 {
				p.decided[t.Name], p.fixed[t.Name] = t.Partitions, true
			}
		}
	}
	for progress, unknown := true, true; unknown; {
		if !progress {
			return wire.Errorf(wire.StreamsInvalidTopology,
				"Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved.")
		}
		progress, unknown = false, false
		for i := range p.Subtopologies {
			s := &p.Subtopologies[i]
			for _, sink := range s.Sinks {
				if p.decided[sink] != 0 {
					continue
				}
				most := int32(0)
				for _, t := range s.Repartitions {
					most = max(most, p.decided[t.Name])
				}
				for _, name := range s.Sources {
					most = max(most, p.count(name))
				}
				if most == 0 {
					unknown = true
					continue
				}
				p.decided[sink], progress = most, true
			}
		}
	}
	for i := range p.Subtopologies {
		for _, t := range p.Subtopologies[i].Repartitions {
			if p.decided[t.Name] == 0 {
				return wire.Errorf(wire.StreamsInvalidTopology,
					"Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.")
			}
		}
	}
	return nil
}

// copartition makes sure that topics have the same partition count if the application joins them. It returns a description of
// the first problem, or "".
func (p *planner) copartition() string {
	for i := range p.Subtopologies {
		s := &p.Subtopologies[i]
		for _, g := range s.Copartitions {
			var sources, repartitions []string
			for _, at := range g.Sources {
				sources = append(sources, s.Sources[at])
			}
			for _, at := range g.Repartitions {
				repartitions = append(repartitions, s.Repartitions[at].Name)
			}
			slices.Sort(sources)
			slices.Sort(repartitions)
			if wrong := p.alignGroup(sources, repartitions); wrong != "" {
				return wrong
			}
		}
	}
	return ""
}

// alignGroup sets the partition count of the repartition topics in a copartition group: a set of topics that the application joins.
// The repartition topics get the count of the user's source topics in this set. If the set has no source topics, they get the
// count that the application has chosen for some repartition topics, or else the largest count.
func (p *planner) alignGroup(sources, repartitions []string) string {
	fixed := slices.DeleteFunc(slices.Clone(repartitions), func(name string) bool { return !p.fixed[name] })
	leading := sources
	if len(leading) == 0 {
		leading = fixed
	}
	counts := make([]string, len(leading))
	same := true
	for i, name := range leading {
		counts[i] = fmt.Sprintf("%s=%d", name, p.count(name))
		same = same && p.count(name) == p.count(leading[0])
	}
	if !same {
		return fmt.Sprintf("Following topics do not have the same number of partitions: [{%s}]", strings.Join(counts, ", "))
	}
	want := int32(0)
	if len(leading) > 0 {
		want = p.count(leading[0])
	} else {
		for _, name := range repartitions {
			want = max(want, p.count(name))
		}
	}
	for _, name := range repartitions {
		if p.fixed[name] && p.count(name) != want {
			return fmt.Sprintf("Number of partitions [%d] of repartition topic [%s] doesn't match number of "+
				"partitions [%d] of the source topic.", p.count(name), name, want)
		}
		p.decided[name] = want
	}
	return ""
}

// mostPartitions returns the partition count of the largest source of a subtopology.
func (p *planner) mostPartitions(s *wire.Subtopology) int32 {
	most := int32(0)
	for _, name := range s.Sources {
		most = max(most, p.count(name))
	}
	for _, t := range s.Repartitions {
		most = max(most, p.count(t.Name))
	}
	return most
}

// compareInternal compares the internal topics that exist with those that the topology needs.
func (p *planner) compareInternal() (missing []wire.NewTopic, status *wire.StreamsStatus) {
	var names []string
	for i := range p.Subtopologies {
		s := &p.Subtopologies[i]
		for _, t := range slices.Concat(s.Repartitions, s.Changelogs) {
			want := p.decided[t.Name]
			topic, there := p.view.Topic(t.Name)
			switch {
			case there && topic.Partitions != want:
				return nil, &wire.StreamsStatus{Code: wire.StreamsIncorrectlyPartitioned, Detail: fmt.Sprintf(
					"Existing topic %s has different number of partitions: expected %d, found %d", t.Name, want, topic.Partitions)}
			case !there && !slices.Contains(names, t.Name):
				names = append(names, t.Name)
				missing = append(missing, newInternalTopic(&t, want))
			}
		}
	}
	if len(missing) > 0 {
		slices.Sort(names)
		status = &wire.StreamsStatus{Code: wire.StreamsMissingInternalTopics, Detail: "Internal topics are missing: " + fewNames(names)}
	}
	return missing, status
}

func newInternalTopic(t *wire.InternalTopic, partitions int32) wire.NewTopic {
	topic := wire.NewTopic{Name: t.Name, Partitions: partitions, ReplicationFactor: t.ReplicationFactor}
	if topic.ReplicationFactor == 0 {
		topic.ReplicationFactor = -1 // the default of the brokers
	}
	for i := range t.Configs {
		topic.Configs = append(topic.Configs, wire.ConfigValue{Name: t.Configs[i].Key, Value: &t.Configs[i].Value})
	}
	return topic
}

// validateTopology checks the structure of a topology. planTopology must only be called with a valid topology.
func validateTopology(t *wire.StreamsTopology) error {
	seen := map[string]bool{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		switch {
		case seen[s.ID]:
			return wire.Errorf(wire.StreamsInvalidTopology, "subtopology %q appears twice", s.ID)
		case len(s.Patterns) > 0:
			return wire.Errorf(wire.InvalidRequest, "Regular expressions for source topics are not supported yet.")
		case len(s.Sources)+len(s.Repartitions) == 0:
			return wire.Errorf(wire.StreamsInvalidTopology, "No source topics found for subtopology %s", s.ID)
		}
		seen[s.ID] = true
		for _, internal := range s.Repartitions {
			if internal.Partitions < 0 || internal.Partitions > maxTasks {
				return wire.Errorf(wire.StreamsInvalidTopology, "repartition topic %s cannot have %d partitions", internal.Name, internal.Partitions)
			}
		}
		for _, g := range s.Copartitions {
			outside := func(length int) func(int16) bool {
				return func(at int16) bool { return at < 0 || int(at) >= length }
			}
			badSource := slices.ContainsFunc(g.Sources, outside(len(s.Sources)))
			badRepartition := slices.ContainsFunc(g.Repartitions, outside(len(s.Repartitions)))
			if badSource || badRepartition || len(g.Patterns) > 0 {
				return wire.Errorf(wire.StreamsInvalidTopology, "a copartition group of subtopology %s has the position of a topic that does not exist", s.ID)
			}
		}
	}
	return nil
}
