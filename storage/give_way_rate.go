package storage

import "time"

const (
	// Bounds of a backgroundRate, in bytes per second.
	minBackgroundRate = 4 << 20
	maxBackgroundRate = 1 << 30

	ratePeriod   = 100 * time.Millisecond // shortest time between two changes of the rate
	activeFor    = time.Second            // how long producers, or background work, count as active after their last write
	harmlessSync = time.Millisecond       // a commit that takes no longer is never slow

	fastLearning, slowLearning = 8, 64 // number of periods that the usual duration of commits covers
)

// backgroundRate is the rule for how fast all background work together may use a log directory. Without producers, there is no limit.
// With producers, the rule compares the longest commit of each period with the usual value:
//
//	more than 1.5 times as long, during background work   the rate halves
//	otherwise, if the rate has delayed background work    the rate grows by an eighth
//
// The usual value is learned while no background work runs. During background work, it slowly follows the commits that show another
// load: those that are slow even at the minimum rate, and those that take less than half as long. The zero value begins at the minimum rate.
type backgroundRate struct {
	extra int64         // bytes per second above the minimum
	usual time.Duration // moving mean of the longest commit of a period; 0 before the first period has ended

	producersUntil time.Time // until when producers count as active
	grantedAt      time.Time // when the last bytes of background work were due

	// The present period.
	ends    time.Time
	longest time.Duration
	delayed bool // background work had to pause
}

func (r *backgroundRate) bytesPerSecond() int64 { return minBackgroundRate + r.extra }

// limits returns whether the rate applies.
func (r *backgroundRate) limits(now time.Time) bool { return now.Before(r.producersUntil) }

// committed applies the duration of a commit that producers have waited for.
func (r *backgroundRate) committed(took time.Duration, now time.Time) {
	r.producersUntil = now.Add(activeFor + min(2*took, OverdueAfter)) // the next commit may be slow, too
	if r.longest = max(r.longest, took); now.Before(r.ends) {
		return
	}
	switch working := now.Before(r.grantedAt.Add(activeFor)); {
	case !working || r.usual == 0:
		r.learn(fastLearning)
	case r.longest <= max(r.usual*3/2, harmlessSync):
		if r.longest < r.usual/2 {
			r.learn(slowLearning)
		}
		if r.delayed {
			r.set(r.bytesPerSecond() * 9 / 8)
		}
	case r.extra > 0:
		r.set(r.bytesPerSecond() / 2)
	default:
		r.learn(slowLearning)
	}
	r.ends, r.longest, r.delayed = now.Add(ratePeriod), 0, false
}

func (r *backgroundRate) set(bytesPerSecond int64) {
	r.extra = max(0, min(bytesPerSecond, maxBackgroundRate)-minBackgroundRate)
}

// learn adds the present period to a mean that covers about the given number of periods. A single stall has little effect.
func (r *backgroundRate) learn(periods time.Duration) {
	if r.usual == 0 {
		r.usual = max(r.longest, harmlessSync)
	}
	r.usual += (min(r.longest, 4*max(r.usual, harmlessSync)) - r.usual) / periods
}

// pause returns how long background work must wait before it writes some bytes. The next call must follow this pause.
// After an idle time, the bytes of one call pass at once.
func (r *backgroundRate) pause(bytes int64, now time.Time) (pause time.Duration) {
	if r.limits(now) {
		cost := time.Duration(bytes) * time.Second / time.Duration(r.bytesPerSecond())
		pause = cost - min(max(now.Sub(r.grantedAt), 0), cost)
	}
	r.grantedAt, r.delayed = now.Add(pause), r.delayed || pause > 0
	return pause
}
