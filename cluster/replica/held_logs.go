package replica

import "slices"

// Held is a whole log that an interrupted move between two log directories has left under another name.
type Held struct {
	Copy
	Moved bool // the old log, not the copy in the target of the move
}

// HeldFate says what a starting broker does with the held logs of a partition.
type HeldFate int

// The fates of held logs. Except with HeldWaits, the broker deletes the held logs that it does not use.
const (
	HeldDeleted     HeldFate = iota // an ordinary log has all their records
	HeldWaits                       // the directory that the metadata names is missing, and may have more records
	HeldRevived                     // the chosen log becomes the partition's log
	HeldRevivedLate                 // like HeldRevived, but a disk has gone back, so the chosen log may lack records
	HeldFinished                    // the move was decided; the chosen copy becomes the log once the metadata names its directory
)

// MissingDirs says which of its log directories a starting broker lacks.
type MissingDirs int

// The home of a replica is the directory that the metadata names.
const (
	NoDirMissing MissingDirs = iota
	OtherDirMissing
	HomeMissing
)

// ChooseHeld decides on the held logs of a partition, of which there is at least one. The list "live" has the partition's
// ordinary logs on this broker. The copy of a move gets new records only after the metadata has named its directory. So a held
// log in the directory that the metadata names has all records.
func ChooseHeld(held []Held, live []Copy, missing MissingDirs) (fate HeldFate, chosen int) {
	copies := make([]Copy, len(held))
	for i, h := range held {
		copies[i] = h.Copy
	}
	chosen = ChooseCopy(copies)
	best := held[chosen]
	switch {
	case len(live) > 0 && !best.continues(live[ChooseCopy(live)]):
		return HeldDeleted, -1
	case missing == HomeMissing && len(live) == 0:
		return HeldWaits, -1
	case !best.AtHome:
		return HeldRevivedLate, chosen
	case len(held) == 1 && !best.Moved && len(live) == 0 && missing == NoDirMissing:
		// The old log is deleted only after the copy has got its name. So the copy may have had more records.
		return HeldRevivedLate, chosen
	}
	future := slices.IndexFunc(held, func(h Held) bool { return !h.Moved && !h.AtHome && h.End == best.End })
	if best.Moved && future >= 0 && len(live) == 0 {
		return HeldFinished, future
	}
	return HeldRevived, chosen
}
