package page

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// violation is a kind of violation, with its witnesses: examples from the run, such as a lost record.
type violation struct {
	Name      string
	Meaning   string
	Count     int64
	Witnesses []history.Finding // the first ones
	More      []history.Finding // the others that the result has
}

// shownWitnesses is the number of witnesses of each kind that the page shows at once. More of them would hide the other kinds.
const shownWitnesses = 2

// words has the texts for a kind of violation. In the verdict, the text "one" comes after the number 1, and the
// text "many" after any other number.
type words struct{ name, one, many, meaning string }

var wordsOf = map[history.Kind]words{
	history.Lost: {
		"lost", "acknowledged record was lost", "acknowledged records were lost",
		"a record was acknowledged, but was missing when all records were read at the end of the run",
	},
	history.Doubled: {
		"duplicated", "record was duplicated", "records were duplicated",
		"a record is at two offsets",
	},
	history.Reordered: {
		"reordered", "record is in the wrong order", "records are in the wrong order",
		"a record is before another one that was sent or acknowledged earlier",
	},
	history.Misplaced: {
		"at a wrong offset", "record is at a wrong offset", "records are at a wrong offset",
		"a record is not at the offset of its acknowledgement",
	},
	history.Inconsistent: {
		"inconsistent", "offset has different records for different readers", "offsets have different records for different readers",
		"two readers, or a reader and an acknowledgement, have different records at one offset",
	},
	history.Unwritten: {
		"not from a writer", "record was read that no writer had sent", "records were read that no writer had sent",
		"a reader got bytes that no writer sent, or a record that the broker had refused",
	},
	history.Skipped: {
		"skipped by a reader", "time, a reader skipped a record or went back", "times, a reader skipped a record or went back",
		"a reader returned to an earlier offset, or skipped an offset that has a record",
	},
	history.Diverged: {
		"replicas that differ", "replica differs from the others", "replicas differ from the others",
		"replicas have different bytes below an offset that readers have reached",
	},
	history.Torn: {
		"partial transfers", "transaction was committed only in part", "transactions were committed only in part",
		"a transfer between two accounts has a debit without its credit, or a credit without its debit",
	},
	history.Uncommitted: {
		"read before the commit", "record was read before its transaction was committed", "records were read before their transaction was committed",
		"a read_committed reader got a record of a transaction that was not committed",
	},
	history.Phantom: {
		"read, but not in the log", "record was read during the run, but is not in the log", "records were read during the run, but are not in the log",
		"a record was read during the run, but was missing when all records were read at the end",
	},
	history.Outdated: {
		"old value of a key", "key has an old value after the compaction", "keys have an old value after the compaction",
		"a compacted topic has an old record of a key, but not the last one",
	},
	history.Rewound: {
		"committed offset went back", "committed offset of a group went back", "committed offsets of groups went back",
		"a member of a group began before an offset that the group had committed",
	},
	history.Contested: {
		"partition with two owners", "partition had two owners in its group", "partitions had two owners in their group",
		"the coordinator accepted the commit of a member after another member had got its partition",
	},
	history.Unprocessed: {
		"orders not processed", "order was not processed in time", "orders were not processed in time",
		"the workers had not reached an acknowledged order when the run ended",
	},
	history.Unhealed: {
		"not recovered", "part of the cluster did not recover from the faults", "parts of the cluster did not recover from the faults",
		"a broker did not restart, replicas are not in sync, or records have no answer or cannot be read",
	},
}

// describe returns the words for a kind. A kind without words of its own gets its name.
func describe(kind history.Kind) words {
	if w, known := wordsOf[kind]; known {
		return w
	}
	return words{string(kind), "violation of the kind \"" + string(kind) + "\"", "violations of the kind \"" + string(kind) + "\"", ""}
}

// violations returns the kinds that were found, and those that were not.
func violations(r *chaos.Result) (found, others []violation) {
	for _, kind := range history.Kinds {
		w := describe(kind)
		v := violation{Name: w.name, Meaning: w.meaning, Count: r.Count(kind)}
		v.Witnesses = witnesses(r, kind)
		if n := len(v.Witnesses); n > shownWitnesses {
			v.Witnesses, v.More = v.Witnesses[:shownWitnesses], v.Witnesses[shownWitnesses:]
		}
		if v.Count > 0 {
			found = append(found, v)
		} else {
			others = append(others, v)
		}
	}
	return found, others
}

// witnesses returns the witnesses of a kind. The first ones are from different partitions, because those of one partition often look
// alike.
func witnesses(r *chaos.Result, kind history.Kind) []history.Finding {
	type ranked struct {
		history.Finding
		rank int // number of witnesses from the same partition before this one
	}
	var all []ranked
	before := make(map[string]int)
	for _, witness := range r.Witnesses {
		if witness.Kind == kind {
			all = append(all, ranked{witness, before[witness.Place]})
			before[witness.Place]++
		}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return a.rank - b.rank })
	findings := make([]history.Finding, len(all))
	for i := range all {
		findings[i] = all[i].Finding
	}
	return findings
}

// headline answers whether the cluster has kept its promises.
func headline(r *chaos.Result) string {
	switch r.Verdict {
	case history.Valid:
		return "No acknowledged record was lost."
	case history.Invalid:
		i := slices.IndexFunc(history.Kinds, func(kind history.Kind) bool { return r.Count(kind) > 0 })
		if i < 0 {
			return "The run found a violation."
		}
		w := describe(history.Kinds[i])
		return plural(r.Count(history.Kinds[i]), w.one, w.many) + "."
	default:
		return "This run proves too little."
	}
}

// summary is the sentence after the headline.
func summary(r *chaos.Result) string {
	switch r.Verdict {
	case history.Valid:
		return fmt.Sprintf("The cluster acknowledged %s during %s. At the end, readers got each of them once, in order and at its offset.",
			plural(r.Acked, "record", "records"), plural(int64(r.Faults), "fault", "faults"))
	case history.Invalid:
		var others []string
		for i, kind := range slices.DeleteFunc(slices.Clone(history.Kinds), func(kind history.Kind) bool { return r.Count(kind) == 0 }) {
			if w := describe(kind); i > 0 {
				others = append(others, plural(r.Count(kind), w.one, w.many))
			}
		}
		if len(others) == 0 {
			return ""
		}
		return "Also: " + strings.Join(others, "; ") + "."
	default:
		return fmt.Sprintf("No violation was found, but this proves nothing: %s.", r.Reason)
	}
}

// fact is a key figure of the run.
type fact struct {
	Name  string
	Value string
	Note  string
	Fault int // number of the fault to which Value links, or 0
}

func facts(r *chaos.Result) []fact {
	all := []fact{
		{Name: "Acknowledged records", Value: count(r.Acked), Note: "of " + count(r.Sent)},
		{Name: "Faults", Value: count(int64(r.Faults)), Note: fmt.Sprintf("%s with an effect", count(int64(r.FaultsEffective)))},
	}
	if waited, fault := longest(r, (*chaos.Fault).Gap); fault > 0 {
		all = append(all, fact{"Longest time without an acknowledgement", duration(waited), "after " + r.Timeline[fault-1].Kind, fault})
	}
	if healthy, fault := longest(r, untilHealthy); fault > 0 {
		all = append(all, fact{"Longest time until healthy", duration(healthy), "after " + r.Timeline[fault-1].Kind, fault})
	}
	if t := r.Transactions; t.Committed > 0 {
		all = append(all, fact{Name: "Committed transactions", Value: count(t.Committed), Note: count(int64(t.Transfers)) + " complete transfers"})
	}
	return append(all, fact{Name: "Time under load", Value: clock(r.Duration.Round(time.Second))})
}

// longest returns the largest result of value among the faults that had an effect, and the number of the fault with this result.
// The first fault has number 1. If none of these faults has a result above 0, longest returns 0, 0.
func longest(r *chaos.Result, value func(*chaos.Fault) time.Duration) (most time.Duration, number int) {
	for i, f := range r.Timeline {
		if v := value(f); f.Effective() && v > most {
			most, number = v, i+1
		}
	}
	return most, number
}

// untilHealthy returns the time from the start of a fault until all replicas were in sync again, or 0 if the next fault came earlier.
func untilHealthy(f *chaos.Fault) time.Duration {
	if f.Healed == 0 {
		return 0
	}
	return f.Healed - f.Begun
}
