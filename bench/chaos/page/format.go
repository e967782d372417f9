package page

import (
	"fmt"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// count formats a number with narrow spaces between thousands: 1 234 567.
func count(n int64) string { return wire.GroupDigits(n, "\u202f") }

// plural returns a number with the words for one or for several things.
func plural(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return count(n) + " " + many
}

// duration formats a duration with two or three digits: 0.4 ms, 12 ms, 1.5 s, 48 s.
func duration(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return decimals(d.Seconds()*1e3, 1) + "\u00a0ms"
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + "\u00a0ms"
	case d < 10*time.Second:
		return decimals(d.Seconds(), 2) + "\u00a0s"
	}
	return decimals(d.Seconds(), 1) + "\u00a0s"
}

func decimals(v float64, n int) string { return strconv.FormatFloat(v, 'f', n, 64) }

// clock formats a time since the start of the run: 2:05, 1:02:05, or 2:05.25 if it has a fraction of a second.
func clock(at time.Duration) string {
	at = at.Round(10 * time.Millisecond)
	text := fmt.Sprintf("%d:%02d", at/time.Minute, at%time.Minute/time.Second)
	if at >= time.Hour {
		text = fmt.Sprintf("%d:%02d:%02d", at/time.Hour, at%time.Hour/time.Minute, at%time.Minute/time.Second)
	}
	if fraction := at % time.Second; fraction > 0 {
		text += fmt.Sprintf(".%02d", fraction/(10*time.Millisecond))
	}
	return text
}
