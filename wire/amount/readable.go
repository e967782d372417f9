package amount

import (
	"strconv"
	"time"
)

// Readable returns the value of a configuration key with the largest unit that needs no fraction: 7d for
// retention.ms=604800000. It returns "" if the value is not a time or size, or if each unit needs a fraction, as for
// retention.ms=1500. The function Value converts the result back.
func Readable(key, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n <= 0 {
		return ""
	}
	unit, isTime := timeUnitOf(key)
	switch {
	case isTime && n <= int64(1<<62/unit):
		return withUnit(n*int64(unit), []unitName{{"d", int64(day)}, {"h", int64(time.Hour)}, {"m", int64(time.Minute)}, {"s", int64(time.Second)}})
	case !isTime && isSize(key):
		return withUnit(n, []unitName{{"TB", 1 << 40}, {"GB", 1 << 30}, {"MB", 1 << 20}, {"KB", 1 << 10}})
	}
	return ""
}

// Size formats a number of bytes in the largest unit that gives a value of at least 1: 512 B, 2.5 MiB.
func Size(bytes int64) string {
	const units = "KMGTPE"
	if bytes < 1<<10 {
		return strconv.FormatInt(bytes, 10) + " B"
	}
	value, unit := float64(bytes)/(1<<10), 0
	for value >= 1<<10 && unit < len(units)-1 {
		value, unit = value/(1<<10), unit+1
	}
	return strconv.FormatFloat(value, 'f', 1, 64) + " " + units[unit:unit+1] + "iB"
}

type unitName struct {
	name string
	size int64
}

func withUnit(n int64, units []unitName) string {
	for _, unit := range units {
		if n%unit.size == 0 {
			return strconv.FormatInt(n/unit.size, 10) + unit.name
		}
	}
	return ""
}

// Convert converts the value of a configuration key to the unit of another key: log.retention.hours=168 becomes 604800000 for retention.ms.
// The value stays unchanged if it is negative or not a time, or if the other key has a larger unit.
func Convert(from, value, to string) string {
	fromUnit, isTime := timeUnitOf(from)
	toUnit, both := timeUnitOf(to)
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 || !isTime || !both || fromUnit <= toUnit || n > int64(1<<62/fromUnit) {
		return value
	}
	return strconv.FormatInt(n*int64(fromUnit/toUnit), 10)
}
