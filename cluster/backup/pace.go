package backup

import "time"

// Pace limits how fast a broker copies while producers write to it, since their fsyncs wait behind the copy. Without producers there is
// no limit. Each byte that they append pays for one copied byte, so backups keep up with any load.
type Pace struct {
	appended  int64     // bytes that the broker had appended at the last call
	busyUntil time.Time // until when producers count as active
}

// activeFor is how long producers count as active after an append.
const activeFor = time.Second

// NewPace returns the Pace of a copy. The argument is the number of bytes that the broker has appended so far.
func NewPace(appended int64) *Pace { return &Pace{appended: appended} }

// Pause returns how long to wait after some bytes were copied.
func (p *Pace) Pause(copied, appended, bytesPerSecond int64, now time.Time) time.Duration {
	paid := max(appended-p.appended, 0)
	if p.appended = appended; paid > 0 {
		p.busyUntil = now.Add(activeFor)
	}
	if !now.Before(p.busyUntil) {
		return 0
	}
	pause := time.Duration(max(copied-paid, 0)) * time.Second / time.Duration(bytesPerSecond)
	p.busyUntil = p.busyUntil.Add(pause)
	return pause
}
