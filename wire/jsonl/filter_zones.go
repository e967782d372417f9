package jsonl

import (
	"regexp"
	"strings"
	"sync"
	"time"
)

// zoneForm splits a time into its date and clock, its offset, and the name of its zone. It matches what Java, Go and databases
// print, such as 2026-02-12T08:00+01:00[Europe/Paris], 2026-02-12 08:00:00 +0100 CET and 2026-02-12 08:00:00 UTC.
var zoneForm = regexp.MustCompile(`^(\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?)` +
	` ?(?:(?:UTC|GMT)?(Z|[+-]\d\d(?::?\d\d)?))?` +
	` ?\[?([A-Za-z]+(?:/[\w+-]+)+|[A-Z]{3,5}|(?:UTC|GMT)?[+-][\d:]+)?\]?` +
	`(?: m=[+-][\d.]+)?$`) // Go's monotonic clock

// zoneHours has the offsets from UTC of common abbreviations. It lacks those with several meanings, such as CST and IST.
var zoneHours = map[string]time.Duration{
	"UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3,
	"HKT": 8, "SGT": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
	"EDT": -4, "EST": -5, "MDT": -6, "MST": -7, "PDT": -7, "PST": -8,
}

// parseWithZoneName returns the zero moment if the text lacks the zoneForm. An offset takes precedence over a name.
func parseWithZoneName(text string) moment {
	parts := zoneForm.FindStringSubmatch(text)
	if parts == nil {
		return moment{}
	}
	clock := parts[1]
	offset := parts[2]
	name := parts[3]
	m := parseISO(clock + offset)
	if m.kind != zoneless {
		return m
	}
	if hours, ok := zoneHours[name]; ok {
		return moment{kind: zoned, at: m.at.Add(-hours * time.Hour)}
	}
	zone := loadZone(name)
	if zone == nil {
		m.unknownZone = true
		return m
	}
	year, month, day := m.at.Date()
	hour, minute, second := m.at.Clock()
	return moment{kind: zoned, at: time.Date(year, month, day, hour, minute, second, m.at.Nanosecond(), zone)}
}

// loadedZones maps names to their *time.Location. It has only names that exist, so the machine's database of zones bounds it.
var loadedZones sync.Map

// loadZone returns the zone with a name such as Europe/Paris, or nil.
func loadZone(name string) *time.Location {
	if !strings.Contains(name, "/") {
		return nil
	}
	if zone, ok := loadedZones.Load(name); ok {
		return zone.(*time.Location)
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	loadedZones.Store(name, zone)
	return zone
}
