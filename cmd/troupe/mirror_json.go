package main

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// mirrorPlanJSON is the output of mirror create --json.
type mirrorPlanJSON struct {
	ClusterID string             `json:"source_cluster_id"`
	Topics    []plannedTopicJSON `json:"topics"`
	Groups    []string           `json:"groups"`
	ACLs      int                `json:"acls"`
	Quotas    int                `json:"quotas"`
	Missing   []string           `json:"missing_permissions"`
	Notes     []string           `json:"notes"`
}

type plannedTopicJSON struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Records    int64  `json:"records"`
	Existing   bool   `json:"becomes_read_only"`
	Problem    string `json:"problem,omitempty"`
}

func newMirrorPlanJSON(p *client.MirrorPlan) mirrorPlanJSON {
	shown := mirrorPlanJSON{p.ClusterID, []plannedTopicJSON{}, neverNull(p.Groups), p.ACLs, p.Quotas, neverNull(p.Missing), neverNull(p.Notes)}
	for _, t := range p.Topics {
		shown.Topics = append(shown.Topics, plannedTopicJSON(t))
	}
	return shown
}

// mirrorJSON is an entry of mirror status --json.
type mirrorJSON struct {
	Name          string              `json:"name"`
	State         string              `json:"state"` // following, holding, promoted or paused
	Source        []string            `json:"source"`
	ClusterID     string              `json:"source_cluster_id"`
	Created       time.Time           `json:"created"`
	Config        mirrorConfigJSON    `json:"config"`
	Waiting       string              `json:"waiting,omitempty"`
	Problems      []string            `json:"problems"`
	OffsetsCopied time.Time           `json:"offsets_copied,omitzero"`
	Topics        []mirroredTopicJSON `json:"topics"`
	Groups        []mirroredGroupJSON `json:"groups"`
}

type mirrorConfigJSON struct {
	Topics         []string `json:"topics"`
	ExcludeTopics  []string `json:"exclude_topics"`
	Groups         []string `json:"groups"`
	ExcludeGroups  []string `json:"exclude_groups"`
	ACLs           bool     `json:"acls"`
	Quotas         bool     `json:"quotas"`
	BytesPerSecond int64    `json:"bytes_per_second"`
	Reverse        bool     `json:"reverse"`
}

type mirroredTopicJSON struct {
	Name          string                  `json:"name"`
	State         wire.MirrorState        `json:"state"`
	Lag           *int64                  `json:"lag"` // null if it is unknown for a partition
	BehindSeconds float64                 `json:"behind_seconds"`
	FirstCopy     bool                    `json:"first_copy"`
	Partitions    []mirroredPartitionJSON `json:"partitions"`
}

// mirroredPartitionJSON has -1 for an unknown offset.
type mirroredPartitionJSON struct {
	Partition        int     `json:"partition"`
	Start            int64   `json:"log_start_offset"`
	End              int64   `json:"high_watermark"`
	SourceEnd        int64   `json:"source_high_watermark"`
	BehindSeconds    float64 `json:"behind_seconds"`
	FirstCopy        bool    `json:"first_copy"`
	OpenTransactions int32   `json:"open_transactions"`
	Skipped          int64   `json:"skipped"`
	Stopped          bool    `json:"stopped"`
	Problem          string  `json:"problem,omitempty"`

	Unverified offsetRangeJSON `json:"unverified,omitzero"`
}

type offsetRangeJSON struct {
	Start wire.Offset `json:"start_offset"`
	End   wire.Offset `json:"end_offset"` // exclusive
}

type mirroredGroupJSON struct {
	Group   wire.GroupID `json:"group"`
	State   string       `json:"state"` // copied, pending, moved or unknown
	Copied  int32        `json:"copied"`
	Pending int32        `json:"pending"`
	Moved   int32        `json:"moved"`
	Problem string       `json:"problem,omitempty"`
}

func newMirrorsJSON(mirrors []client.MirrorStatus) []mirrorJSON {
	shown := make([]mirrorJSON, len(mirrors))
	for i := range mirrors {
		m := &mirrors[i]
		shown[i] = mirrorJSON{
			Name: m.Name, State: mirrorState(m), Source: m.Source, ClusterID: m.ClusterID, Created: m.Created.UTC(),
			Config: mirrorConfigJSON{
				neverNull(m.Topics), neverNull(m.ExcludeTopics), neverNull(m.Groups), neverNull(m.ExcludeGroups),
				m.ACLs, m.Quotas, m.BytesPerSecond, m.Reverse,
			},
			Waiting: m.Waiting, Problems: neverNull(m.Problems), OffsetsCopied: m.OffsetsCopied.UTC(),
			Topics: []mirroredTopicJSON{}, Groups: []mirroredGroupJSON{},
		}
		for _, t := range m.Mirrored {
			shown[i].Topics = append(shown[i].Topics, newMirroredTopicJSON(&t))
		}
		for _, g := range m.Offsets {
			shown[i].Groups = append(shown[i].Groups, mirroredGroupJSON{g.Group, offsetsState(g), g.Copied, g.Pending, g.Moved, g.Problem})
		}
	}
	return shown
}

func newMirroredTopicJSON(t *wire.MirroredTopic) mirroredTopicJSON {
	sum := t.Totals()
	shown := mirroredTopicJSON{
		Name: t.Name, State: t.State, BehindSeconds: sum.Behind.Seconds(), FirstCopy: sum.FirstCopy > 0, Partitions: []mirroredPartitionJSON{},
	}
	if sum.Unknown == 0 {
		shown.Lag = &sum.Lag
	}
	for number, p := range t.Partitions {
		shown.Partitions = append(shown.Partitions, mirroredPartitionJSON{
			Partition: number, Start: int64(p.Start), End: int64(p.End), SourceEnd: int64(p.SourceEnd), BehindSeconds: p.Behind.Seconds(),
			FirstCopy: p.FirstCopy, OpenTransactions: p.OpenTransactions, Skipped: p.Skipped, Stopped: p.Stopped, Problem: p.Problem,
			Unverified: offsetRangeJSON(p.Unverified),
		})
	}
	return shown
}

// neverNull returns a list that is [] in JSON if it is empty.
func neverNull(list []string) []string { return append([]string{}, list...) }
