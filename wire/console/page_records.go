package console

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// recordsPage shows records of a topic.
type recordsPage struct {
	topicFrame
	Query   recordsQuery
	Problem string // why there are no records, or ""
	merged
	More     string // address of the next page, or ""
	GoesOn   bool   // whether the browser loads the next page by itself, because the search is not finished
	Newest   bool   // whether the first record is certainly the newest match, although the search has not covered all records
	Searched int64  // number of offsets that this page and the pages before it have covered
	All      int64  // number of offsets that all pages together cover
	Sending  sending

	Keys, Headers bool       // whether a record on the page has a key, and whether one has headers
	Decodes       bool       // whether the broker has a schema registry
	Example       *recordRow // a record whose field could not be compared, or nil
	Cause         string     // why Example could not be compared

	instead string // address of the page that the browser must load instead of this one, or ""
}

const (
	// shownBytes is the maximum number of bytes of a key or a value in a list of records.
	shownBytes = 4 << 10
	// wholeBytes is the maximum size of a key or a value that users can download or send again.
	wholeBytes = 16 << 20
)

// records serves a page with records.
func (c *Console) records(w http.ResponseWriter, r *http.Request) {
	c.renderRecords(w, r, http.StatusOK, sending{})
}

func (c *Console) renderRecords(w http.ResponseWriter, r *http.Request, status int, form sending) {
	frame, ok := c.topicFrame(w, r)
	if !ok {
		return
	}
	frame.OnRecords = true
	page := recordsPage{topicFrame: frame, Query: newRecordsQuery(r.URL.Query()), Sending: form, Decodes: c.config.Registry != nil || c.hasSchemas()}
	page.Still = !page.Query.Follow
	if err := c.readRecords(r, &page); err != nil {
		page.Problem = problem(err)
		if status == http.StatusOK {
			status = statusOf(err)
		}
	}
	switch {
	case page.instead != "":
		http.Redirect(w, r, page.instead, http.StatusSeeOther)
		return
	case page.GoesOn:
		w.Header().Set("Refresh", "0; url="+page.More) // works without scripts, and adds no page to the history of the browser
	}
	c.render(w, status, "records.html", page)
}

// readRecords fills the page with the records for its query.
func (c *Console) readRecords(r *http.Request, page *recordsPage) error {
	q, topics := page.Query, c.source.Topics()
	if err := c.checkRead(r, page.Topic.Name); err != nil {
		return err
	}
	if topics == nil {
		return errStarting
	}
	ranges, err := c.ranges(r, topics, &page.Topic, q)
	if err != nil {
		return err
	}
	if q.Follow && q.Searches() && q.cursor == "" {
		// The browser repeats this search every two seconds. To keep the search short, it covers only records that arrive
		// after the present end of each partition.
		q.cursor = formatCursor(ends(r, topics, page.Topic.ID, ranges), false)
		page.instead = r.URL.Path + q.URL()
		return nil
	}
	found, err := foundRecords(r, topics, &page.Topic, q.found)
	if err != nil {
		return err
	}
	if err := c.browse(r, topics, page, ranges, max(pageRecords-len(found), 1)); err != nil {
		return err
	}
	page.Records = interleave(found, page.Records, q.Newest())
	dec := c.newDecoder(r, maxShownBytes) // more than a list shows, to notice most records that do not fit their schema
	for i := range page.Records {
		row := &page.Records[i]
		dec.show(r.Context(), topics, page.Topic.ID, row, shownBytes)
		page.Keys, page.Headers = page.Keys || row.KeyBytes > 0, page.Headers || len(row.Headers)+row.MoreHeaders > 0
	}
	page.Searched = q.seen + page.Seen
	page.All = page.Searched + page.Left
	if len(page.Next) > 0 && !q.Follow {
		page.linkNext(r, topics)
	}
	return nil
}

// browse sets page.merged to the next records that the query selects, but to no more than limit.
func (c *Console) browse(r *http.Request, topics Topics, page *recordsPage, ranges []wire.BrowseRange, limit int) error {
	q := page.Query
	fill := func(browsed []wire.BrowsedPartition) {
		for i := range browsed {
			browsed[i].Err = c.unread(&page.Topic, ranges[i].Partition, browsed[i].Err)
		}
		page.merged = merge(ranges, browsed, q.Newest(), limit)
	}
	if q.Field == "" {
		ask := q.browse(page.Topic.ID, ranges, limit)
		fill(topics.Browse(r.Context(), &ask))
		return nil
	}
	s, err := c.newScan(r, topics, page.Topic.ID, q)
	if err != nil {
		return err
	}
	search := fieldSearch{scan: s, limit: limit}
	browsed, err := search.run(r.Context(), ranges)
	if err != nil {
		return err
	}
	fill(browsed)
	return search.noteSkipped(r, page)
}

// ends returns ranges that begin at the high watermarks of the partitions. If the leader of a partition does not answer,
// the range covers the whole partition.
func ends(r *http.Request, topics Topics, topic wire.TopicID, ranges []wire.BrowseRange) []wire.BrowseRange {
	after := slices.Clone(ranges)
	for i, p := range topics.Browse(r.Context(), &wire.Browse{Topic: topic, Ranges: ranges}) {
		if after[i].From = p.HighWatermark; p.Err != nil {
			after[i].From = wire.NoOffset
		}
	}
	return after
}

// foundRecords reads the records that the previous pages of a search have found. If the leader of a partition does not answer, the rows
// of its records have the error instead.
func foundRecords(r *http.Request, topics Topics, topic *wire.Topic, found string) ([]recordRow, error) {
	if found == "" {
		return nil, nil
	}
	places, err := parseCursor(found, false, topic)
	if err != nil {
		return nil, err
	}
	for i := range places {
		places[i].Before = places[i].From + 1
	}
	var rows []recordRow
	for i, p := range topics.Browse(r.Context(), &wire.Browse{Topic: topic.ID, Ranges: places, Limit: 1, Cut: shownBytes}) {
		if p.Err != nil {
			text := []byte(problem(p.Err))
			p.Records = []wire.BrowsedRecord{{
				Offset: places[i].From, Timestamp: -1, State: wire.RecordUnreadable, Producer: wire.NoProducer,
				KeyBytes: -1, Value: text, ValueBytes: int32(len(text)),
			}}
		}
		for _, rec := range p.Records { // empty if retention or compaction has removed the record
			rows = append(rows, recordRow{Partition: places[i].Partition, BrowsedRecord: rec})
		}
	}
	return rows, nil
}

// linkNext sets the address of the next page. During a search, the browser loads the next page by itself until a record is found. If the
// page shows the newest records first, the search also continues until the record on top is certainly the newest match.
func (p *recordsPage) linkNext(r *http.Request, topics Topics) {
	next := p.Query
	next.cursor, next.seen = formatCursor(p.Next, next.Newest()), p.Searched
	switch full := len(p.Records) >= pageRecords; {
	case !next.Searches():
	case full:
		next.found, next.had, next.Further = "", 0, true
	default:
		next.found = cursorOf(p.Records)
		p.Newest = next.Newest() && p.firstIsNewest(r, topics)
		finished := len(p.Records) > next.had && (p.Newest || !next.Newest())
		if p.GoesOn = !finished && len(p.Gaps) == 0 && !r.URL.Query().Has("stop"); !p.GoesOn {
			next.had = len(p.Records)
		}
	}
	p.More = next.URL()
}

// firstIsNewest reports whether the rest of the search cannot find a record that is newer than the first one on the page.
func (p *recordsPage) firstIsNewest(r *http.Request, topics Topics) bool {
	if len(p.Records) == 0 || len(p.Gaps) > 0 {
		return false
	}
	first := &p.Records[0]
	var queries []wire.ListOffsets
	var ends []wire.Offset // for each query, the end of the range that the search has not covered yet
	for _, left := range p.Next {
		if left.Partition != first.Partition { // within a partition, the search finds the newest record first
			queries = append(queries, wire.ListOffsets{
				Topic: p.Topic.ID, Partition: left.Partition, CurrentEpoch: wire.NoEpoch, Timestamp: first.Timestamp + 1,
			})
			ends = append(ends, left.Before)
		}
	}
	for i, newer := range topics.ListOffsetsElsewhere(r.Context(), queries) {
		if newer.Err != nil || newer.Offset != wire.NoOffset && newer.Offset < ends[i] {
			return false
		}
	}
	return true
}

// unread returns why a partition cannot be read. If the partition is offline, unread returns an error that names the
// replicas. Otherwise, it returns err.
func (c *Console) unread(topic *wire.Topic, partition int32, err error) error {
	if view := c.source.View(); err != nil && view != nil {
		if p, ok := view.Partition(topic.ID, partition); ok && p.Unavailable() {
			return wire.Errorf(wire.LeaderNotAvailable, "none of the partition's replicas, on broker %s, can lead it now", idList(p.Replicas))
		}
	}
	return err
}

// ranges returns the range of offsets that the page reads from each partition.
func (c *Console) ranges(r *http.Request, topics Topics, topic *wire.Topic, q recordsQuery) ([]wire.BrowseRange, error) {
	if q.cursor != "" {
		return parseCursor(q.cursor, q.Newest() && !q.Follow, topic)
	}
	partitions, err := q.partitions(topic)
	if err != nil {
		return nil, err
	}
	ranges := make([]wire.BrowseRange, len(partitions))
	for i, n := range partitions {
		ranges[i] = wire.BrowseRange{Partition: n, From: wire.NoOffset, Before: wire.NoOffset}
	}
	switch q.Start {
	case "offset":
		from, err := parseOffset(q.At)
		for i := range ranges {
			ranges[i].From = from
		}
		return ranges, err
	case "time":
		from, err := parseTime(q.At, c.config.Now())
		if err != nil {
			return nil, err
		}
		queries := make([]wire.ListOffsets, len(ranges))
		for i := range ranges {
			queries[i] = wire.ListOffsets{Topic: topic.ID, Partition: ranges[i].Partition, CurrentEpoch: wire.NoEpoch, Timestamp: max(from.UnixMilli(), 0)}
		}
		for i, listed := range topics.ListOffsetsElsewhere(r.Context(), queries) {
			if ranges[i].From = listed.Offset; listed.Offset == wire.NoOffset && listed.Err == nil {
				ranges[i].From = beyondEnd // all records are older than the time in the query
			}
		}
	}
	return ranges, nil
}

// The methods of recordRow are for the templates.

// When returns the timestamp in UTC.
func (r recordRow) When() string {
	if r.Timestamp < 0 {
		return "no time"
	}
	return time.UnixMilli(r.Timestamp).UTC().Format("2006-01-02 15:04:05.000")
}

// HeaderLine returns the headers of the record in one line. If the line is too long, HeaderLine returns only its beginning.
func (r recordRow) HeaderLine() string {
	var texts []string
	for _, h := range r.Headers {
		texts = append(texts, h.Key+": "+r.HeaderContent(h).Short)
	}
	if r.MoreHeaders > 0 {
		texts = append(texts, "…")
	}
	return oneLine([]byte(strings.Join(texts, ", ")))
}

// HeaderContent returns the value of a header for the page.
func (r recordRow) HeaderContent(h wire.BrowsedHeader) content {
	if h.Null {
		return newContent(nil, -1)
	}
	return newContent(h.Value, len(h.Value))
}

// Marker reports whether the row is the end of a transaction, and not a record.
func (r recordRow) Marker() bool { return isMarker(&r.BrowsedRecord) }

// Note returns what is special about the record, or "".
func (r recordRow) Note() string {
	switch r.State {
	case wire.RecordVisible:
	case wire.RecordPending:
		return "not committed yet"
	case wire.RecordAborted:
		return "aborted"
	case wire.RecordCommit:
		return "transaction committed"
	case wire.RecordAbort:
		return "transaction aborted"
	case wire.RecordUnreadable:
		return "unreadable batch"
	}
	if r.ValueBytes < 0 {
		return "tombstone"
	}
	return ""
}

// URL returns the address of the record's page.
func (r recordRow) URL(topic string) string { return recordURL(topic, r.Partition, r.Offset) }
