// Package amount reads durations and sizes as people type them: 7d, 90s, 10 GB. The command line, the configuration of a broker
// and the console share it.
//
//	amount.go    durations and sizes
//	setting.go   values of configuration keys, converted to the unit of the key
//	readable.go  numbers as people read them: 604800000 ms as 7d
//
// An ambiguous text causes an error that says what to write instead.
package amount

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"
	"unicode"
)

// day is always 24 hours, also when daylight saving time begins or ends.
const day = 24 * time.Hour

// timeUnits are the units of a duration, in nanoseconds. A month has no fixed length, so it is not a unit.
var timeUnits = map[string]int64{
	"ns": 1, "us": int64(time.Microsecond), "µs": int64(time.Microsecond), "μs": int64(time.Microsecond),
	"ms": int64(time.Millisecond), "milli": int64(time.Millisecond), "millisecond": int64(time.Millisecond),
	"s": int64(time.Second), "sec": int64(time.Second), "second": int64(time.Second),
	"m": int64(time.Minute), "min": int64(time.Minute), "minute": int64(time.Minute),
	"h": int64(time.Hour), "hr": int64(time.Hour), "hour": int64(time.Hour),
	"d": int64(day), "day": int64(day),
	"w": int64(7 * day), "week": int64(7 * day),
}

// sizeUnits are the units of a size, in bytes. KB and KiB are both 1024 bytes, as in Kafka's defaults and in the
// options of the JVM.
var sizeUnits = map[string]int64{
	"b": 1, "byte": 1,
	"k": 1 << 10, "kb": 1 << 10, "kib": 1 << 10,
	"m": 1 << 20, "mb": 1 << 20, "mib": 1 << 20,
	"g": 1 << 30, "gb": 1 << 30, "gib": 1 << 30,
	"t": 1 << 40, "tb": 1 << 40, "tib": 1 << 40,
}

// errNoAmount says that a text is not a sequence of numbers with units.
var errNoAmount = errors.New("not a number with a unit")

// Duration parses a duration of zero or more: 90s, 1h30m, 1.5h, 7d, 2 weeks. It also accepts ISO 8601 as Java prints
// it: PT1H30M.
func Duration(text string) (time.Duration, error) {
	parts := text
	if upper := strings.ToUpper(strings.TrimSpace(text)); strings.HasPrefix(upper, "P") {
		date, clock, _ := strings.Cut(upper[1:], "T")
		if strings.ContainsAny(date, "MHS") || strings.ContainsAny(clock, "DW") { // in ISO 8601, M before T means months
			return 0, notDuration(text)
		}
		parts = date + clock
	}
	if strings.TrimSpace(parts) == "0" {
		return 0, nil
	}
	n, err := sum(parts, timeUnits)
	if err != nil {
		return 0, notDuration(text)
	}
	return time.Duration(n), nil
}

func notDuration(text string) error {
	return fmt.Errorf("%q is not a duration; write one like 90s, 30m, 12h or 7d", text)
}

// Bytes parses a size: 1048576, 512KiB, 100 MB, 1GB.
func Bytes(text string) (int64, error) {
	if n, ok := wholeNumber(text); ok && !strings.HasPrefix(n, "-") {
		text = n + "b"
	}
	n, err := sum(text, sizeUnits)
	if err != nil {
		return 0, fmt.Errorf("%q is not a size; write a number of bytes, or a size like 512KB, 100MB or 1GB", text)
	}
	return n, nil
}

// sum adds up a sequence of numbers with units, such as 1h30m, and rounds the sum down.
func sum(text string, units map[string]int64) (int64, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if text == "" || len(text) > 64 {
		return 0, errNoAmount
	}
	total := new(big.Rat)
	for text != "" {
		digits := strings.IndexFunc(text, func(r rune) bool { return r != '.' && (r < '0' || r > '9') })
		if digits <= 0 {
			return 0, errNoAmount
		}
		number, ok := new(big.Rat).SetString(text[:digits])
		if !ok {
			return 0, errNoAmount
		}
		text = strings.TrimLeft(text[digits:], " ")
		letters := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
		if letters < 0 {
			letters = len(text)
		}
		unit, known := units[text[:letters]]
		if !known && letters > 3 {
			unit, known = units[strings.TrimSuffix(text[:letters], "s")] // accepts the plural "days", but not "ks"
		}
		if !known {
			return 0, errNoAmount
		}
		total.Add(total, number.Mul(number, new(big.Rat).SetInt64(unit)))
		text = strings.TrimLeft(text[letters:], " ")
	}
	whole := new(big.Int).Quo(total.Num(), total.Denom())
	if !whole.IsInt64() || whole.Int64() == math.MaxInt64 {
		return 0, errNoAmount
	}
	return whole.Int64(), nil
}
