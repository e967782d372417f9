package explain

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// grouped formats a number: 1,234.
func grouped(n int64) string { return wire.GroupDigits(n, ",") }

// count formats a number with its noun: 1 record, 1,234 records.
func count(n int64, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return grouped(n) + " " + thing
}

// long formats a duration in a single unit, for a sentence: 45 seconds, 3 minutes, 5 hours.
func long(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return count(int64(d.Round(time.Second)/time.Second), "second")
	case d < 2*time.Hour:
		return count(int64(d.Round(time.Minute)/time.Minute), "minute")
	case d < 48*time.Hour:
		return count(int64(d.Round(time.Hour)/time.Hour), "hour")
	}
	return count(int64(d/(24*time.Hour)), "day")
}

func perSecond(rate float64) string {
	if rate > 0 && rate < 10 {
		return strconv.FormatFloat(max(rate, 0.1), 'f', 1, 64) + " records/s"
	}
	return grouped(int64(rate+0.5)) + " records/s"
}

// A sentence shows at most maxShown bytes of a name that a user has chosen.
const maxShown = 120

// shown shortens a name that a user has chosen.
func shown(name string) string {
	if len(name) <= maxShown {
		return name
	}
	return strings.ToValidUTF8(name[:maxShown], "") + "…"
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s/%d", shown(topic), partition)
}

// list joins names for a sentence: "a, b and c". It shows only the first few names of a long list.
func list(names []string) string {
	const most = 5
	if over := len(names) - most; over > 0 {
		return strings.Join(names[:most], ", ") + fmt.Sprintf(" and %d more", over)
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

// ShellWord quotes a name, so that a shell takes it for exactly one word.
func ShellWord(name string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.:/@", r)
	}
	if name != "" && strings.TrimFunc(name, plain) == "" {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}
