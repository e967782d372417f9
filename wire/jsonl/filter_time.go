package jsonl

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire/amount"
)

// moment is a time in a document or in a condition.
type moment struct {
	kind momentKind
	at   time.Time // in UTC if the text has no zone
	// unknownZone means that the text names a zone whose offset is not known. The kind is zoneless then.
	unknownZone bool
}

type momentKind int

const (
	noMoment momentKind = iota
	zoned
	zoneless
	timeOfDay
)

var (
	errNeedsTime      = errors.New("it is a time; write 2026-01-31T09:00:00Z, 2026-01-31, @ and milliseconds since 1970, -90m, or text in quotes")
	errNeedsZoneless  = errors.New("it is a date or a time without a zone; write 2026-01-31, 2026-01-31T09:00:00, or text in quotes")
	errUnknownZone    = errors.New("it is a time whose zone is ambiguous or unknown; to compare only its clock, write 2026-01-31T09:00:00")
	errNeedsTimeOfDay = errors.New("it is a time of day; write 09:00:00, or text in quotes")
	errNeedsDuration  = errors.New("it is a duration; write one with a unit, such as 5s, or text in quotes")
)

// momentLayouts are the forms of ISO 8601. Each accepts a fraction after its seconds.
var momentLayouts = [...][]string{
	zoned:     {time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00", "2006-01-02T15:04Z0700"},
	zoneless:  {time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15", "2006-01"},
	timeOfDay: {time.TimeOnly, "15:04"},
}

var (
	momentForm = regexp.MustCompile(`^(\d{4}-|\d\d?:)\d\d.{0,90}$`)
	// Without @, only 13 digits are milliseconds: the years 2001 to 2286. Other numbers are likely to have another unit.
	millisForm = regexp.MustCompile(`^(@\d{1,18}|\d{13})$`)
)

// parseMoment returns the zero moment if the text is not a time.
func parseMoment(text string) moment {
	if !momentForm.MatchString(text) {
		return moment{}
	}
	if m := parseISO(text); m.kind != noMoment {
		return m
	}
	return parseWithZoneName(text)
}

func parseISO(text string) moment {
	text = strings.ToUpper(strings.Replace(text, " ", "T", 1))
	for kind, layouts := range momentLayouts {
		for _, layout := range layouts {
			if at, err := time.Parse(layout, text); err == nil {
				return moment{kind: momentKind(kind), at: at}
			}
		}
	}
	return moment{}
}

// parseTimeConstant reads a constant as a time and as a duration. A constant such as -1h is both.
func parseTimeConstant(text string, now time.Time) (moment, *time.Duration) {
	if millisForm.MatchString(text) {
		millis, _ := strconv.ParseInt(strings.TrimPrefix(text, "@"), 10, 64) // 18 digits fit
		return moment{kind: zoned, at: time.UnixMilli(millis)}, nil
	}
	length, negative := strings.CutPrefix(text, "-")
	switch duration, err := amount.Duration(length); {
	case err != nil:
		if m := parseMoment(text); !m.unknownZone {
			return m, nil
		}
		return moment{}, nil
	case negative:
		return moment{kind: zoned, at: now.Add(-duration)}, new(-duration)
	default:
		return moment{}, &duration
	}
}

// The offsets from UTC of the easternmost and the westernmost zone.
const (
	mostAhead  = 14 * time.Hour
	mostBehind = 12 * time.Hour
)

// compare compares a time in a document with a constant. A constant without a zone is in UTC, as decoded times are. The
// zone of a document's time is never assumed: without one, the order must be the same in all zones.
func (m moment) compare(constant moment) (order int, err error) {
	switch {
	case m.kind == constant.kind, m.kind == zoned && constant.kind == zoneless:
		return m.at.Compare(constant.at), nil
	case m.kind == zoned:
		return 0, errNeedsTime
	case m.kind == zoneless && constant.kind == zoned && m.at.Add(-mostAhead).After(constant.at):
		return 1, nil
	case m.kind == zoneless && constant.kind == zoned && m.at.Add(mostBehind).Before(constant.at):
		return -1, nil
	case m.unknownZone:
		return 0, errUnknownZone
	case m.kind == zoneless:
		return 0, errNeedsZoneless
	}
	return 0, errNeedsTimeOfDay
}

// compareDay compares a text that begins with a date, and goes on in an unknown form, with the constant m. It returns false
// unless that whole day is before or after the constant, in all zones.
func (m moment) compareDay(text string) (order int, ok bool) {
	if m.kind != zoned && m.kind != zoneless || len(text) < len(time.DateOnly) {
		return 0, false
	}
	day, err := time.Parse(time.DateOnly, text[:len(time.DateOnly)])
	order = day.Add(-mostAhead).Compare(m.at)
	return order, err == nil && order == day.Add(24*time.Hour+mostBehind).Compare(m.at)
}

// mayEqualTime reports whether a text and the constant could be the same time or duration, in some zone or some unit.
func (f Filter) mayEqualTime(text string) bool {
	if number, ok := parseNumber(text); ok {
		return f.moment.mayBe(number) || f.duration != nil && mayCount(number, f.duration.Seconds())
	}
	if duration, err := time.ParseDuration(text); err == nil {
		return f.numeric && mayCount(f.number, duration.Seconds())
	}
	m := parseMoment(text)
	return m.kind == zoneless && f.moment.kind == zoned || f.numeric && m.mayBe(f.number)
}

// mayBe reports whether a number could be this time, counted from 1970.
func (m moment) mayBe(number float64) bool {
	return (m.kind == zoned || m.kind == zoneless) && mayCount(number, float64(m.at.UnixMilli())/1000)
}

// countedUnits are the units in which programs count time.
var countedUnits = []time.Duration{time.Nanosecond, time.Microsecond, time.Millisecond, time.Second, time.Minute, time.Hour, 24 * time.Hour}

// mayCount reports whether a number is the given seconds in one of the countedUnits.
func mayCount(number, seconds float64) bool {
	const rounding = 1e-9 // relative; for a time of today, it covers a lost fraction of a second
	return slices.ContainsFunc(countedUnits, func(unit time.Duration) bool {
		return math.Abs(number*unit.Seconds()-seconds) <= rounding*math.Abs(seconds)
	})
}
