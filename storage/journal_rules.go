package storage

import (
	"math/bits"
	"time"

	"github.com/troupe-mq/troupe/storage/journal"
)

// demand measures the small appends of a directory without a ring. A ring costs space and writes, so only a steady load on several logs
// gets one.
type demand struct {
	appends int64  // recent appends that followed an append to another log
	last    string // name of the log of the last append
}

func (d *demand) add(log string) {
	if d.last != log && d.last != "" {
		d.appends++
	}
	d.last = log
}

// wantsRing returns whether the load is worth a ring of this size, and forgets a part of the load. With one call in a second, a ring
// of 128 MiB needs about 130 appends in a second.
func (d *demand) wantsRing(bytes int64) bool {
	wanted := d.appends > bytes/journal.BlockBytes/32
	d.appends = d.appends * 7 / 8
	return wanted
}

// frameInterval is the shortest time between the beginnings of two frames under a load on several logs. It keeps the writes of a fast
// disk well below the limits of cloud volumes.
const frameInterval = time.Millisecond

// pace has a bit for each of the latest frames: whether several logs have shared it.
type pace uint16

// after notes a frame, and returns the shortest time from its beginning to the next frame. A lone producer never waits.
func (p *pace) after(shared bool) time.Duration {
	if *p <<= 1; shared {
		*p |= 1
	}
	if bits.OnesCount16(uint16(*p)) < 4 {
		return 0
	}
	return frameInterval
}

// lap is the beginning of the head's present way around the ring.
type lap struct {
	from  journal.Position
	began time.Time
}

// age returns how long the present lap has taken. It begins a new lap if the head has completed one.
func (l *lap) age(head journal.Position, ringBytes int64, now time.Time) time.Duration {
	if int64(head-l.from) >= ringBytes {
		*l = lap{head, now}
	}
	return now.Sub(l.began)
}

// trimPause returns the pause after each few logs of a trim. It spreads their writes over a third of the time since the last trim began.
// So under a steady load, the trim ends well before the ring is full.
func trimPause(logs int, since time.Duration) time.Duration {
	const longest = 200 * time.Millisecond
	return min(longest, min(since, trimAfter)/3/time.Duration(logs/syncFilesMax+1))
}
