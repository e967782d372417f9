package console

import (
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
)

// mirroredRow is a topic on the page of a mirror.
type mirroredRow struct {
	*wire.MirroredTopic
	wire.MirrorTotals
	Waiting    int // partitions with a problem that can end by itself
	Unverified int // partitions with offsets that could not be compared
}

var mirroredColumns = []column[mirroredRow]{
	{Key: "name", Name: "Topic"},
	{Key: "state", Name: "State", value: func(t *mirroredRow) int64 { return int64(t.Stopped)<<32 | int64(t.Waiting) }},
	{Key: "lag", Name: "Lag", Note: "records of the source that are not copied yet", value: func(t *mirroredRow) int64 { return t.Lag }},
	{
		Key: "behind", Name: "Behind", Note: "time since the last moment of the source that is completely copied",
		value: func(t *mirroredRow) int64 { return int64(t.Behind) },
	},
	{Key: "first", Name: "First copy", value: func(t *mirroredRow) int64 { return int64(t.FirstCopy) }},
	{
		Key: "skipped", Name: "Skipped", Note: "offsets that the source has deleted before they were copied",
		value: func(t *mirroredRow) int64 { return t.Skipped },
	},
}

func mirroredRows(topics []wire.MirroredTopic) []*mirroredRow {
	rows := make([]*mirroredRow, len(topics))
	for i := range topics {
		rows[i] = &mirroredRow{MirroredTopic: &topics[i], MirrorTotals: topics[i].Totals()}
		for _, p := range topics[i].Partitions {
			if p.Problem != "" && !p.Stopped {
				rows[i].Waiting++
			}
			if !p.Unverified.Empty() {
				rows[i].Unverified++
			}
		}
	}
	return rows
}

// Done returns the percentage of the offsets that are copied.
func (t *mirroredRow) Done() int { return percentage(t.Copied, max(t.Copied+t.Lag, 1)) }

// mirrorSummary returns the most important fact about a mirror, and its CSS class.
func mirrorSummary(m *wire.MirrorStatus, rows []*mirroredRow) (summary, class string) {
	some := func(is func(*mirroredRow) bool) bool { return slices.ContainsFunc(rows, is) }
	switch {
	case some(func(t *mirroredRow) bool { return t.Stopped > 0 }):
		return "Partitions have stopped.", "bad"
	case m.Paused:
		return "The mirror is paused.", "warn"
	case len(m.Problems) > 0 || some(func(t *mirroredRow) bool { return t.Waiting > 0 }):
		return "The mirror has problems.", "warn"
	case m.Finished:
		return "All topics are promoted.", "good"
	case some(func(t *mirroredRow) bool { return t.State == wire.MirrorHolding }):
		return "A promotion has begun.", "warn"
	case some(func(t *mirroredRow) bool { return t.FirstCopy == 0 && t.Behind >= lateFrom }):
		return "The mirror is behind its source.", "warn"
	case some(func(t *mirroredRow) bool { return t.FirstCopy > 0 }):
		return "The first copy is running.", "good"
	case some(func(t *mirroredRow) bool { return t.Unverified > 0 }):
		return `The mirror follows its source. Some offsets could not be compared: "troupe mirror status" names them.`, "good"
	}
	return "The mirror follows its source.", "good"
}

// maxCausePartitions is the number of partitions that a mirrorCause names.
const maxCausePartitions = 5

// mirrorCause has the partitions that are not copied for the same reason.
type mirrorCause struct {
	Why        string
	Stopped    bool
	Partitions []string // as topic/number
	More       int      // partitions that are not named
}

// mirrorCauses groups the partitions with problems by their causes. Those of stopped partitions come first.
func mirrorCauses(rows []*mirroredRow) (causes []*mirrorCause) {
	for _, stopped := range []bool{true, false} {
		known := make(map[string]*mirrorCause)
		for _, t := range rows {
			for number, p := range t.Partitions {
				if p.Problem == "" || p.Stopped != stopped {
					continue
				}
				cause := known[p.Problem]
				if cause == nil {
					cause = &mirrorCause{Why: p.Problem, Stopped: stopped}
					known[p.Problem], causes = cause, append(causes, cause)
				}
				if len(cause.Partitions) < maxCausePartitions {
					cause.Partitions = append(cause.Partitions, t.Name+"/"+strconv.Itoa(number))
				} else {
					cause.More++
				}
			}
		}
	}
	return causes
}
