package storage

import (
	"maps"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// damageState is what a log knows about its damage, and about the records that it has lost. Only its methods change it.
// Log.mu guards the fields that are not atomic.
type damageState struct {
	positions damageLog   // damage that is still in the log; see damage.go
	unsaved   bool        // the positions have changed since damageFile was written
	aside     []asideFile // files with damaged parts of the log, kept until the log has their records again (refill.go); sorted by offset

	lostDurable atomic.Bool // damage has destroyed records, and they are not restored yet; see salvage.go
	startLost   atomic.Bool // the lost records may be those before the log start; see recover_short.go
}

// load sets the positions to the saved ones that recovery has confirmed.
func (d *damageState) load(positions damageLog) { d.positions = positions }

// add records a damaged position. It returns false if the position is known already, or if too many are known.
func (d *damageState) add(p damagePosition, offset wire.Offset) bool {
	added := d.positions.add(p, offset)
	d.unsaved = d.unsaved || added
	return added
}

// drop removes each position for which removed returns true.
func (d *damageState) drop(removed func(p damagePosition, offset wire.Offset) bool) {
	before := len(d.positions)
	maps.DeleteFunc(d.positions, removed)
	d.unsaved = d.unsaved || len(d.positions) < before
}

// beginSave returns a copy of the positions, and whether they must be written. They now count as saved. If the write
// fails, the caller must call markUnsaved.
func (d *damageState) beginSave() (positions damageLog, unsaved bool) {
	unsaved, d.unsaved = d.unsaved, false
	return maps.Clone(d.positions), unsaved
}

// markUnsaved records that damageFile must be written again.
func (d *damageState) markUnsaved() { d.unsaved = true }

// loadAside sets the list of .aside files during recovery.
func (d *damageState) loadAside(files []asideFile) { d.aside = files }

// takeAside removes from the list the .aside files whose records are all below an offset, and returns their names.
func (d *damageState) takeAside(below wire.Offset) (names []string) {
	for len(d.aside) > 0 && d.aside[0].next <= below {
		names = append(names, d.aside[0].name)
		d.aside = d.aside[1:]
	}
	return names
}

func (d *damageState) setLostDurable(lost bool) { d.lostDurable.Store(lost) }
func (d *damageState) setStartLost(lost bool)   { d.startLost.Store(lost) }

// damageLog has the positions of the known damage. The value is the first unreadable offset at the position. Damage at
// a known position is not logged or counted again. A damageLog has at most maxDamagePositions entries. Damage at further
// positions is never logged or counted, but readers still get an error.
type damageLog map[damagePosition]wire.Offset

type damagePosition struct {
	base     wire.Offset
	position int64
}

const maxDamagePositions = 100

func (d *damageLog) add(p damagePosition, offset wire.Offset) bool {
	if _, known := (*d)[p]; known || len(*d) >= maxDamagePositions {
		return false
	}
	if *d == nil {
		*d = damageLog{}
	}
	(*d)[p] = offset
	return true
}
