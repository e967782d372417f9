package console

import (
	"encoding/hex"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// recordsQuery has the parameters in the URL of a page with records. They select the records that the page shows.
type recordsQuery struct {
	Partition string // "" means all partitions
	Start     string // newest, oldest, offset or time
	At        string // the offset or the time, as the user has typed it
	Key       string // only records with this key
	Text      string // only records with this text in their value
	Header    string // only records with this text in a header
	Field     string // only records whose value meets this condition: see jsonl.ParseFilter
	Follow    bool   // whether the page shows new records as they arrive

	// These fields connect the pages of a list or a search. If the previous pages of a search have found too few records to fill a page,
	// the next page shows these records again.
	cursor  string // offset in each partition at which this page continues, in the format of formatCursor
	seen    int64  // number of offsets that the previous pages have covered
	found   string // partitions and offsets of the records to show again, in the format of formatCursor
	had     int    // number of records found when the user clicked "Go on"; the search then runs by itself until it finds more
	Further bool   // whether a previous page was full of found records, so that an empty page says "No further record found"
	Skipped int64  // number of records whose field could not be compared
	example string // one of these records, in the format of formatCursor
}

const (
	pageRecords = 50
	// maxBrowsed is the largest number of partitions that a page reads at the same time. If a topic has more, users must choose a partition.
	maxBrowsed = 100
)

func newRecordsQuery(values url.Values) recordsQuery {
	q := recordsQuery{
		Partition: strings.TrimSpace(values.Get("partition")), Start: values.Get("start"), At: strings.TrimSpace(values.Get("at")),
		Key: values.Get("key"), Text: values.Get("text"), Header: strings.TrimSpace(values.Get("header")),
		cursor: values.Get("cursor"), found: values.Get("found"), Further: values.Has("further"),
		Field: strings.TrimSpace(values.Get("field")), example: values.Get("example"),
	}
	q.Skipped, _ = strconv.ParseInt(values.Get("skipped"), 10, 64)
	q.seen, _ = strconv.ParseInt(values.Get("seen"), 10, 64)
	q.had, _ = strconv.Atoi(values.Get("had"))
	if q.Start != "offset" && q.Start != "time" {
		q.startAt(values.Get("was"))
	}
	q.Follow = values.Has("follow") && q.Newest() && (q.cursor == "" || q.Searches())
	return q
}

// startAt sets Start if the user has typed an offset or a time, but has not chosen "at offset" or "at time". The
// argument "before" is the text that At had when the browser loaded the form. An unchanged text is ignored.
func (q *recordsQuery) startAt(before string) {
	_, notOffset := parseOffset(q.At)
	switch {
	case q.At != "" && q.At != before && notOffset == nil:
		q.Start = "offset"
	case q.At != "" && q.At != before:
		q.Start = "time"
	case q.Start == "oldest":
		q.At = ""
	default:
		q.Start, q.At = "newest", ""
	}
}

// Searches reports whether the page shows only records with a certain key, text, header or field.
func (q recordsQuery) Searches() bool { return q.Key+q.Text+q.Header+q.Field != "" }

// Newest reports whether the newest records come first.
func (q recordsQuery) Newest() bool { return q.Start == "newest" }

// URL returns the address of the page for the query.
func (q recordsQuery) URL() string { return "?" + q.Values().Encode() }

// Values returns the parameters of the query.
func (q recordsQuery) Values() url.Values {
	values := url.Values{}
	for key, value := range map[string]string{
		"partition": q.Partition, "start": q.Start, "at": q.At, "key": q.Key, "text": q.Text, "header": q.Header, "cursor": q.cursor, "found": q.found,
		"field": q.Field, "example": q.example,
	} {
		if value != "" {
			values.Set(key, value)
		}
	}
	for key, n := range map[string]int64{"seen": q.seen, "had": int64(q.had), "skipped": q.Skipped} {
		if n != 0 {
			values.Set(key, strconv.FormatInt(n, 10))
		}
	}
	for key, set := range map[string]bool{"follow": q.Follow, "further": q.Further} {
		if set {
			values.Set(key, "1")
		}
	}
	return values
}

// End returns the query for the newest records with the same partition and filters. If follow is true, the page shows new
// records as they arrive.
func (q recordsQuery) End(follow bool) recordsQuery {
	return recordsQuery{Partition: q.Partition, Start: "newest", Key: q.Key, Text: q.Text, Header: q.Header, Field: q.Field, Follow: follow}
}

// Whole returns the query without the progress of its pages.
func (q recordsQuery) Whole() recordsQuery {
	whole := q.End(false)
	whole.Start, whole.At = q.Start, q.At
	return whole
}

// browse returns the request to the leaders, which apply all filters except the field.
func (q recordsQuery) browse(topic wire.TopicID, ranges []wire.BrowseRange, limit int) wire.Browse {
	return wire.Browse{
		Topic: topic, Ranges: ranges, Backwards: q.Newest(), Limit: limit, Cut: shownBytes,
		Keys: q.keys(), Text: []byte(q.Text), Header: []byte(q.Header),
	}
}

// partitions returns the partitions to read.
func (q recordsQuery) partitions(topic *wire.Topic) ([]int32, error) {
	if q.Partition == "" {
		if topic.Partitions > maxBrowsed {
			return nil, wire.Errorf(wire.InvalidRequest, "the topic has %d partitions: choose one of them", topic.Partitions)
		}
		all := make([]int32, topic.Partitions)
		for i := range all {
			all[i] = int32(i)
		}
		return all, nil
	}
	n, err := strconv.ParseInt(q.Partition, 10, 32)
	if err != nil || n < 0 || n >= int64(topic.Partitions) {
		return nil, wire.Errorf(wire.UnknownTopicOrPartition, "the topic has no partition %.20q: its partitions are 0 to %d", q.Partition, topic.Partitions-1)
	}
	return []int32{int32(n)}, nil
}

// keys returns the keys to search for. The pages show a binary key as 0x and hex digits. Users can type a binary key in the
// same form.
func (q recordsQuery) keys() [][]byte {
	if q.Key == "" {
		return nil
	}
	keys := [][]byte{[]byte(q.Key)}
	if digits, is := strings.CutPrefix(q.Key, "0x"); is {
		if key, err := hex.DecodeString(digits); err == nil && len(key) > 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// timeFormats are the formats in which users can type a time. A time without a zone is in UTC.
var timeFormats = []string{
	time.RFC3339, "2006-01-02T15:04:05", "2006-01-02 15:04:05.000", "2006-01-02 15:04:05",
	"2006-01-02T15:04", "2006-01-02 15:04", "2006-01-02",
}

// parseTime reads a time, a time of today such as 15:04, or an age such as 10m or 7 days.
func parseTime(text string, now time.Time) (time.Time, error) {
	now = now.UTC()
	for _, format := range timeFormats {
		if t, err := time.Parse(format, text); err == nil {
			return t, nil
		}
	}
	for _, format := range []string{"15:04:05", "15:04"} {
		if t, err := time.Parse(format, text); err == nil {
			return now.Truncate(24 * time.Hour).Add(t.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC))), nil
		}
	}
	if age, err := amount.Duration(strings.TrimSuffix(text, "ago")); err == nil {
		return now.Add(-age), nil
	}
	return time.Time{}, wire.Errorf(wire.InvalidRequest, "%.50q is not a time: write 2026-01-31 15:04 or 15:04, in UTC, or 10m or 7d for an age", text)
}

// parseOffset reads an offset.
func parseOffset(text string) (wire.Offset, error) {
	offset, err := strconv.ParseInt(strings.ReplaceAll(text, " ", ""), 10, 64)
	if err != nil || offset < 0 {
		return 0, wire.Errorf(wire.InvalidRequest, "%.50q is not an offset: write a number from 0 on", text)
	}
	return wire.Offset(offset), nil
}

// A cursor has the next offset of each partition that has more records: 0-1234.3-77 means offset 1234 of partition 0, and 77 of
// partition 3. If a partition could not be read, the offset may be -1. The offset -1 means the end of the partition if
// the newest records come first, and otherwise the start of the partition.

func formatCursor(next []wire.BrowseRange, backwards bool) string {
	parts := make([]string, len(next))
	for i, r := range next {
		offset := r.From
		if backwards {
			offset = r.Before
		}
		parts[i] = strconv.Itoa(int(r.Partition)) + "-" + strconv.FormatInt(int64(offset), 10)
	}
	return strings.Join(parts, ".")
}

// cursorOf returns the partition and the offset of each record, in the format of formatCursor.
func cursorOf(rows []recordRow) string {
	places := make([]wire.BrowseRange, len(rows))
	for i, r := range rows {
		places[i] = wire.BrowseRange{Partition: r.Partition, From: r.Offset}
	}
	return formatCursor(places, false)
}

func parseCursor(cursor string, backwards bool, topic *wire.Topic) ([]wire.BrowseRange, error) {
	var ranges []wire.BrowseRange
	for part := range strings.SplitSeq(cursor, ".") {
		number, offset, _ := strings.Cut(part, "-")
		n, err1 := strconv.ParseInt(number, 10, 32)
		at, err2 := strconv.ParseInt(offset, 10, 64)
		if err1 != nil || err2 != nil || n < 0 || n >= int64(topic.Partitions) || at < int64(wire.NoOffset) || len(ranges) == maxBrowsed {
			return nil, wire.Errorf(wire.InvalidRequest, "the cursor in the address of this page is not valid: search again")
		}
		r := wire.BrowseRange{Partition: int32(n), From: wire.Offset(at), Before: wire.NoOffset}
		if backwards {
			r.From, r.Before = wire.NoOffset, wire.Offset(at)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// beyondEnd is the offset at which a page begins in a partition, if all records of the partition are older than the time in the query.
// The leader replaces this offset by the high watermark, so the page shows no old records.
const beyondEnd = wire.Offset(math.MaxInt64)
