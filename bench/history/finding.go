package history

import (
	"fmt"
	"time"
)

// Kind is a kind of violation.
type Kind string

// Kinds of violations. A final reading is one that began after the last write.
const (
	Lost         Kind = "lost"         // an acknowledged record is in no final reading
	Doubled      Kind = "doubled"      // a record is at two offsets
	Reordered    Kind = "reordered"    // record A is before record B, although the same writer sent B first, or B was acknowledged before A was sent
	Misplaced    Kind = "misplaced"    // a record was acknowledged at one offset, and read at another; or the records of a key are in two partitions
	Inconsistent Kind = "inconsistent" // two readings, or an acknowledgement and a reading, have different records at one offset
	Unwritten    Kind = "unwritten"    // a reader got a record that no writer sent, or that the broker refused
	Phantom      Kind = "phantom"      // a reader got a record that is in no final reading
	Skipped      Kind = "skipped"      // a reader returned to an earlier offset, or skipped an offset that has a record
	Outdated     Kind = "outdated"     // a compacted topic has an old record of a key, but not the last one
	Diverged     Kind = "diverged"     // replicas differ below an offset that readers have reached
	Torn         Kind = "torn"         // a transfer lacks its debit or its credit, so the sum of all accounts has changed
	Uncommitted  Kind = "uncommitted"  // a read_committed reader got a record of a transaction that was not committed
	Rewound      Kind = "rewound"      // the committed offset of a group went back
	Contested    Kind = "contested"    // two members of a group owned one partition at the same time
	Unprocessed  Kind = "unprocessed"  // the workers had not reached an acknowledged order when the run ended
	Unhealed     Kind = "unhealed"     // the cluster did not recover after the last fault
)

// Kinds lists all kinds in the order of a report.
var Kinds = []Kind{
	Lost, Doubled, Reordered, Misplaced, Inconsistent, Unwritten, Phantom, Skipped, Outdated, Diverged, Torn, Uncommitted, Rewound, Contested,
	Unprocessed, Unhealed,
}

// Finding is a violation.
type Finding struct {
	Kind   Kind          `json:"kind"`
	Place  string        `json:"place"`
	Text   string        `json:"text"`
	At     time.Duration `json:"at_ns"`            // when it happened, as far as the history shows
	Around []string      `json:"around,omitempty"` // the few events that explain it
	More   int64         `json:"more,omitempty"`   // number of further violations of this kind at offsets next to this one

	near near
}

func (f Finding) String() string { return fmt.Sprintf("%s: %s: %s", f.Kind, f.Place, f.Text) }

// maxWitnesses is how many findings are kept with their text, for each kind and partition. Further findings are only counted.
const maxWitnesses = 5

// Findings collects violations. The zero value is empty.
type Findings struct {
	counts    map[Kind]int64
	kept      map[[2]string][]int // by kind and place: indexes in Witnesses
	Witnesses []Finding           // the first few violations of each kind in each partition
}

// Add counts a violation. It keeps the text of the first maxWitnesses violations of the same kind in the same partition.
func (f *Findings) Add(kind Kind, place Place, format string, args ...any) {
	f.add(Finding{Kind: kind, Place: place.String()}, format, args...)
}

func (f *Findings) add(one Finding, format string, args ...any) {
	if f.counts == nil {
		f.counts, f.kept = make(map[Kind]int64), make(map[[2]string][]int)
	}
	f.counts[one.Kind]++
	same := [2]string{string(one.Kind), one.Place}
	kept := f.kept[same]
	for _, i := range kept {
		if f.Witnesses[i].near.extend(one.near) {
			f.Witnesses[i].More++
			return
		}
	}
	if len(kept) < maxWitnesses {
		f.kept[same] = append(kept, len(f.Witnesses))
		one.Text = fmt.Sprintf(format, args...)
		f.Witnesses = append(f.Witnesses, one)
	}
}

// Count returns the number of violations of a kind.
func (f *Findings) Count(kind Kind) int64 { return f.counts[kind] }

// Total returns the number of all violations.
func (f *Findings) Total() (n int64) {
	for _, count := range f.counts {
		n += count
	}
	return n
}
