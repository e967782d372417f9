package disk

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Damage describes invalid data in a file of a log.
type Damage struct {
	File     string
	Position int64
	Offset   wire.Offset // first affected offset, or wire.NoOffset
	What     string
	// Tail is set if the damage is at the end of the last segment. It may then be an unfinished write of a broker that
	// is running or has died. Recovery truncates such a write if it lies above the recovery point.
	Tail bool
}

func (d Damage) String() string {
	if d.Offset == wire.NoOffset {
		return fmt.Sprintf("%s: position %d: %s", d.File, d.Position, d.What)
	}
	return fmt.Sprintf("%s: position %d, offset %d: %s", d.File, d.Position, d.Offset, d.What)
}
