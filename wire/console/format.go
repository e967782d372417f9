package console

import (
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// formats are the functions that templates can call.
var formats = template.FuncMap{
	"count":     count,
	"more":      more,
	"rate":      rate,
	"size":      size,
	"flow":      flow,
	"duration":  duration,
	"leader":    leaderName,
	"ids":       idList,
	"origin":    origin,
	"problem":   problem,
	"topicURL":  topicURL,
	"userURL":   userURL,
	"rights":    func(chosen string) rightChoice { return rightChoice{rightWords, chosen} },
	"userName":  userName,
	"configs":   newConfigTable,
	"lasting":   lasting,
	"known":     known,
	"persecond": decimal,
	"moment":    func(t time.Time) string { return t.UTC().Format("Jan 2 15:04:05") },
	"rfc3339":   func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
}

// count formats an integer of any type with narrow spaces between thousands: 1 234 567.
func count(n reflect.Value) string { return grouped(n.Int()) }

// more returns a text like "1 more group is" or "2 more groups are".
func more(n reflect.Value, singular, plural string) string {
	if n.Int() == 1 {
		return "1 more " + singular
	}
	return count(n) + " more " + plural
}

func grouped(n int64) string { return wire.GroupDigits(n, "\u202f") }

// rate formats n, a count over one wire.SampleTime, as a rate per second. A rate below 10 has up to one digit after the
// decimal point.
func rate(n int64) string { return decimal(wire.PerSecond(n)) }

func decimal(v float64) string {
	if v > 0 && v < 9.95 {
		return strings.TrimSuffix(strconv.FormatFloat(max(v, 0.1), 'f', 1, 64), ".0")
	}
	return grouped(int64(v + 0.5))
}

// flow returns the bytes per second, such as 2.5 MiB/s, for a number of bytes that was counted during wire.SampleTime.
func flow(n int64) string { return volume(n) + "/s" }

// volume returns the bytes per second like flow, but without "/s" at the end.
func volume(n int64) string { return sizeOf(int64(wire.PerSecond(n) + 0.5)) }

// size formats a number of bytes in the largest unit that gives a value of at least 1.
func size(n reflect.Value) string { return sizeOf(n.Int()) }

func sizeOf(bytes int64) string { return strings.Replace(amount.Size(bytes), " ", "\u00a0", 1) }

// duration formats a duration with two or three digits: 850 µs, 12 ms, 1.5 s.
func duration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return strconv.FormatInt(d.Microseconds(), 10) + "\u00a0µs"
	case d < 10*time.Millisecond:
		return strconv.FormatFloat(d.Seconds()*1e3, 'f', 1, 64) + "\u00a0ms"
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + "\u00a0ms"
	}
	return strconv.FormatFloat(d.Seconds(), 'f', 1, 64) + "\u00a0s"
}

// lasting formats a duration for people: 45 s, 3 min, 5 h, 2 days.
func lasting(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10) + "\u00a0s"
	case d < 100*time.Minute:
		return strconv.FormatInt(int64(d/time.Minute), 10) + "\u00a0min"
	case d < 48*time.Hour:
		return strconv.FormatInt(int64(d/time.Hour), 10) + "\u00a0h"
	}
	return strconv.FormatInt(int64(d/(24*time.Hour)), 10) + "\u00a0days"
}

// known is like count, but returns a dash for an unknown number, which is -1.
func known(n reflect.Value) string {
	if n.Int() < 0 {
		return "–"
	}
	return count(n)
}

func nanoseconds(n int64) string { return duration(time.Duration(n)) }

// origin returns where a configuration value was set.
func origin(source wire.ConfigSource) string {
	switch source {
	case wire.SourceDynamicTopic:
		return "this topic"
	case wire.SourceDynamicBroker:
		return "this broker, dynamically"
	case wire.SourceDynamicDefaultBroker:
		return "all brokers"
	case wire.SourceStaticBroker:
		return "this broker, at its start"
	default:
		return "default"
	}
}

func leaderName(id wire.BrokerID) string {
	if id == wire.NoBroker {
		return "none"
	}
	return strconv.Itoa(int(id))
}

func idList(ids []wire.BrokerID) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ", ")
}
