package replica

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestChooseHeldKeepsOneWholeLog(t *testing.T) {
	const home, away = true, false
	log := func(end wire.Offset, atHome bool) Copy {
		return Copy{End: wire.EpochEnd{LeaderEpoch: 3, EndOffset: end}, AtHome: atHome}
	}
	moved := func(end wire.Offset, atHome bool) Held { return Held{log(end, atHome), true} }
	future := func(end wire.Offset, atHome bool) Held { return Held{log(end, atHome), false} }
	for _, c := range []struct {
		name    string
		held    []Held
		live    []Copy
		missing MissingDirs
		fate    HeldFate
		chosen  int
	}{
		{"crash before the rename", []Held{future(8, away)}, []Copy{log(8, home)}, NoDirMissing, HeldDeleted, -1},
		{"crash after the rename", []Held{moved(8, home), future(8, away)}, nil, NoDirMissing, HeldFinished, 1},
		{"crash after the report", []Held{moved(8, away), future(8, home)}, nil, NoDirMissing, HeldRevived, 1},
		{"crash before the deletion", []Held{moved(8, away)}, []Copy{log(8, home)}, NoDirMissing, HeldDeleted, -1},
		{"target missing before the report", []Held{moved(8, home)}, nil, OtherDirMissing, HeldRevived, 0},
		{"target missing after the report", []Held{moved(8, away)}, nil, HomeMissing, HeldWaits, -1},
		{"source missing before the report", []Held{future(8, away)}, nil, HomeMissing, HeldWaits, -1},
		{"source missing after the report", []Held{future(8, home)}, nil, OtherDirMissing, HeldRevived, 0},
		{"copy of an earlier move", []Held{future(5, away), moved(8, home)}, nil, NoDirMissing, HeldRevived, 1},
		{"target is older than the copy", []Held{moved(8, away)}, nil, NoDirMissing, HeldRevivedLate, 0},
		{"target is older than the deletion", []Held{future(8, home)}, nil, NoDirMissing, HeldRevivedLate, 0},
		{"source is older, before the report", []Held{future(8, away)}, []Copy{log(4, home)}, NoDirMissing, HeldRevivedLate, 0},
		{"source is older, after the report", []Held{future(8, home)}, []Copy{log(4, away)}, NoDirMissing, HeldRevived, 0},
		{"metadata is older", []Held{moved(8, home)}, []Copy{log(9, away)}, NoDirMissing, HeldDeleted, -1},
	} {
		if fate, chosen := ChooseHeld(c.held, c.live, c.missing); fate != c.fate || chosen != c.chosen {
			t.Errorf("%s: fate, chosen log = %d, %d, want %d, %d", c.name, fate, chosen, c.fate, c.chosen)
		}
	}
}
