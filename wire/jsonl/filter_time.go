package jsonl

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire/amount"
)

// moment is a time in a document or in a condition.
type moment struct {
	kind momentKind
	at   time.Time // in UTC if the text has no zone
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
	errNeedsTimeOfDay = errors.New("it is a time of day; write 09:00:00, or text in quotes")
	errNeedsDuration  = errors.New("it is a duration; write one with a unit, such as 5s, or text in quotes")
)

// momentLayouts are the forms of ISO 8601. Each accepts a fraction after its seconds.
var momentLayouts = [...][]string{
	zoned:     {time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00"},
	zoneless:  {time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15", "2006-01"},
	timeOfDay: {time.TimeOnly, "15:04"},
}

var (
	momentForm = regexp.MustCompile(`^(\d{4}-|\d\d?:)\d\d.{0,40}$`)
	// Without @, only 13 digits are milliseconds: the years 2001 to 2286. Other numbers are likely to have another unit.
	millisForm = regexp.MustCompile(`^(@\d{1,18}|\d{13})$`)
)

// parseMoment returns the zero moment if the text is not a time.
func parseMoment(text string) moment {
	if !momentForm.MatchString(text) {
		return moment{}
	}
	text = strings.Replace(text, " ", "T", 1)
	for kind, layouts := range momentLayouts {
		for _, layout := range layouts {
			if at, err := time.Parse(layout, text); err == nil {
				return moment{momentKind(kind), at}
			}
		}
	}
	return moment{}
}

// parseTimeConstant reads a constant as a time and as a duration. A constant such as -1h is both.
func parseTimeConstant(text string, now time.Time) (moment, *time.Duration) {
	if millisForm.MatchString(text) {
		millis, _ := strconv.ParseInt(strings.TrimPrefix(text, "@"), 10, 64) // 18 digits fit
		return moment{zoned, time.UnixMilli(millis)}, nil
	}
	length, negative := strings.CutPrefix(text, "-")
	switch duration, err := amount.Duration(length); {
	case err != nil:
		return parseMoment(text), nil
	case negative:
		return moment{zoned, now.Add(-duration)}, new(-duration)
	default:
		return moment{}, &duration
	}
}

// compare compares a time in a document with a constant. A constant without a zone is in UTC, as decoded times are. The
// zone of a document's time is never assumed.
func (m moment) compare(constant moment) (order int, err error) {
	switch {
	case m.kind == constant.kind, m.kind == zoned && constant.kind == zoneless:
		return m.at.Compare(constant.at), nil
	case m.kind == zoned:
		return 0, errNeedsTime
	case m.kind == zoneless:
		return 0, errNeedsZoneless
	}
	return 0, errNeedsTimeOfDay
}
