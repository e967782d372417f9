package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// internal returns internal topics with the given names. A name can end with a colon and the partition count that the
// application requires, as in "r:8".
func internal(names ...string) []wire.InternalTopic {
	var topics []wire.InternalTopic
	for _, name := range names {
		t := wire.InternalTopic{Name: name}
		if name, count, fixed := strings.Cut(name, ":"); fixed {
			t.Name = name
			_, _ = fmt.Sscan(count, &t.Partitions)
		}
		topics = append(topics, t)
	}
	return topics
}

// The partition counts are those of Kafka's InternalTopicManager.
func TestPlanTopology(t *testing.T) {
	both := []wire.Copartition{{Sources: []int16{0}, Repartitions: []int16{0}}}
	for _, tc := range []struct {
		name   string
		topics map[string]int
		parts  []wire.Subtopology
		want   map[string]int32 // partition counts of the internal topics
		tasks  int
		status wire.StreamsStatusCode
		detail string
		err    wire.ErrorCode
	}{
		{
			name: "a changelog has a partition for each task", topics: map[string]int{"a": 2, "b": 5, "log": 5},
			parts: []wire.Subtopology{{ID: "0", Sources: []string{"a", "b"}, Changelogs: internal("log")}},
			want:  map[string]int32{"log": 5}, tasks: 5,
		},
		{
			name: "each repartition topic in a chain gets the count of the source", topics: map[string]int{"a": 3, "r1": 3, "r2": 3},
			parts: []wire.Subtopology{
				{ID: "0", Repartitions: internal("r2")},
				{ID: "1", Repartitions: internal("r1"), Sinks: []string{"r2"}},
				{ID: "2", Sources: []string{"a"}, Sinks: []string{"r1"}},
			},
			want: map[string]int32{"r1": 3, "r2": 3}, tasks: 9,
		},
		{
			name: "the application chooses the count of a repartition topic", topics: map[string]int{"a": 3, "r": 8, "log": 8},
			parts: []wire.Subtopology{{ID: "0", Sources: []string{"a"}, Sinks: []string{"r"}}, {ID: "1", Repartitions: internal("r:8"), Changelogs: internal("log")}},
			want:  map[string]int32{"r": 8, "log": 8}, tasks: 11,
		},
		{
			name:   "a repartition topic gets the count of the source that it is joined with",
			topics: map[string]int{"a": 3, "b": 6, "r": 6},
			parts: []wire.Subtopology{
				{ID: "0", Sources: []string{"a"}, Sinks: []string{"r"}},
				{ID: "1", Sources: []string{"b"}, Repartitions: internal("r"), Copartitions: both},
			},
			want: map[string]int32{"r": 6}, tasks: 9,
		},
		{
			name: "a repartition topic cannot have another count than the joined source", topics: map[string]int{"a": 3, "b": 6},
			parts: []wire.Subtopology{
				{ID: "0", Sources: []string{"a"}, Sinks: []string{"r"}},
				{ID: "1", Sources: []string{"b"}, Repartitions: internal("r:4"), Copartitions: both},
			},
			status: wire.StreamsIncorrectlyPartitioned,
			detail: "Number of partitions [4] of repartition topic [r] doesn't match number of partitions [6] of the source topic.",
		},
		{
			name: "joined sources have different counts", topics: map[string]int{"a": 3, "b": 6},
			parts:  []wire.Subtopology{{ID: "0", Sources: []string{"b", "a"}, Copartitions: []wire.Copartition{{Sources: []int16{0, 1}}}}},
			status: wire.StreamsIncorrectlyPartitioned, detail: "Following topics do not have the same number of partitions: [{a=3, b=6}]",
		},
		{
			name: "sources are missing", topics: map[string]int{"e": 1},
			parts:  []wire.Subtopology{{ID: "0", Sources: []string{"d", "a", "e"}}, {ID: "1", Sources: []string{"b", "c"}}},
			status: wire.StreamsMissingSourceTopics, detail: "Source topics a, b, c and 1 additional topics are missing.",
		},
		{
			name: "internal topics are missing", topics: map[string]int{"a": 2},
			parts:  []wire.Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: internal("log")}},
			want:   map[string]int32{"log": 2},
			status: wire.StreamsMissingInternalTopics, detail: "Internal topics are missing: log",
		},
		{
			name: "a changelog exists with another partition count", topics: map[string]int{"a": 2, "log": 7},
			parts:  []wire.Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: internal("log")}},
			want:   map[string]int32{"log": 2},
			status: wire.StreamsIncorrectlyPartitioned, detail: "Existing topic log has different number of partitions: expected 2, found 7",
		},
		{
			name:  "repartition topics depend on each other",
			parts: []wire.Subtopology{{ID: "0", Repartitions: internal("r1"), Sinks: []string{"r2"}}, {ID: "1", Repartitions: internal("r2"), Sinks: []string{"r1"}}},
			err:   wire.StreamsInvalidTopology,
		},
		{
			name: "a repartition topic that no subtopology writes", topics: map[string]int{"a": 2},
			parts: []wire.Subtopology{{ID: "0", Sources: []string{"a"}, Repartitions: internal("r")}}, err: wire.StreamsInvalidTopology,
		},
		{
			name: "too many tasks", topics: map[string]int{"a": maxTasks}, err: wire.StreamsInvalidTopology,
			parts: []wire.Subtopology{{ID: "0", Sources: []string{"a"}}, {ID: "1", Sources: []string{"a"}}},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			topology := &wire.StreamsTopology{Subtopologies: tc.parts}
			wantError(t, validateTopology(topology), wire.None)
			plan, err := planTopology(topology, clusterOf(tc.topics))
			wantError(t, err, tc.err)
			if err != nil {
				return
			}
			status := wire.StreamsStatus{}
			if plan.status != nil {
				status = *plan.status
			}
			if status != (wire.StreamsStatus{Code: tc.status, Detail: tc.detail}) {
				t.Errorf("status = %+v, want %d: %s", status, tc.status, tc.detail)
			}
			if len(plan.tasks) != tc.tasks || !maps.Equal(plan.partitions, tc.want) {
				t.Errorf("plan = %d tasks with partition counts %v, want %d tasks with %v", len(plan.tasks), plan.partitions, tc.tasks, tc.want)
			}
			for _, missing := range plan.missing {
				if missing.Partitions != tc.want[missing.Name] || missing.ReplicationFactor != -1 {
					t.Errorf("topic to create = %+v, want %d partitions and the default replication factor", missing, tc.want[missing.Name])
				}
			}
		})
	}
}

func TestMalformedTopologiesAreRefused(t *testing.T) {
	source := []string{"a"}
	for name, parts := range map[string][]wire.Subtopology{
		"the same subtopology twice":         {{ID: "0", Sources: source}, {ID: "0", Sources: source}},
		"no source":                          {{ID: "0"}},
		"a pattern":                          {{ID: "0", Patterns: source}},
		"a negative partition count":         {{ID: "0", Repartitions: internal("r:-1")}},
		"copartitions with a missing source": {{ID: "0", Sources: source, Copartitions: []wire.Copartition{{Sources: []int16{1}}}}},
		"copartitions with a negative index": {{ID: "0", Sources: source, Copartitions: []wire.Copartition{{Repartitions: []int16{-1}}}}},
	} {
		if err := validateTopology(&wire.StreamsTopology{Subtopologies: parts}); err == nil {
			t.Errorf("topology with %s was accepted, want an error", name)
		}
	}
}

func TestTopicsOfATopologyAreSorted(t *testing.T) {
	topology := wire.StreamsTopology{Subtopologies: []wire.Subtopology{{Sources: []string{"s"}, Sinks: []string{"r"}, Changelogs: internal("c")}, {Repartitions: internal("r")}}}
	if got := topology.Topics(); !slices.Equal(got, []string{"c", "r", "s"}) {
		t.Errorf("topics = %q, want c, r and s", got)
	}
}
