package backup

import "time"

// retryAfter is the longest pause between a failed backup and the next scheduled one.
const retryAfter = 5 * time.Minute

// Due returns when the schedule begins the next backup, or the zero time if there is no schedule. The arguments last and failed are the
// times of the newest backup and of a later failure; each can be zero.
func Due(interval time.Duration, last, failed, now time.Time) time.Time {
	if interval <= 0 {
		return time.Time{}
	}
	due := now
	if !last.IsZero() && !last.After(now.Add(interval)) { // otherwise a clock was wrong, and backups would stop until that time
		due = last.Add(interval)
	}
	if retry := failed.Add(min(interval, retryAfter)); retry.After(due) && !failed.After(now.Add(interval)) {
		due = retry
	}
	return due
}

// Expired returns how many of the oldest backups have expired, given their ascending times. The newest one never expires, so a
// cluster whose backups fail keeps its last good one.
func Expired(times []time.Time, retention time.Duration, now time.Time) int {
	n := 0
	for retention > 0 && n < len(times)-1 && now.Sub(times[n]) > retention {
		n++
	}
	return n
}
