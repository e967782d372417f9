package console

import (
	"html"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// textRecord returns a record whose key and value are texts.
func textRecord(offset wire.Offset, millis int64, key, value string) wire.BrowsedRecord {
	return wire.BrowsedRecord{
		Offset: offset, Timestamp: millis, Producer: wire.NoProducer, Key: []byte(key), KeyBytes: int32(len(key)), Value: []byte(value), ValueBytes: int32(len(value)),
	}
}

// withRecords returns a broker whose topic orders has two partitions with 60 records each. In the order of their timestamps, the
// records come from the two partitions in turn.
func withRecords() *fakeBroker {
	broker := newFakeBroker()
	view := broker.view.(*fakeView)
	view.topics[1].Partitions, view.topics[1].Limits = 2, &wire.RecordLimits{MaxBatchBytes: 1 << 20, TimestampBefore: -1, TimestampAfter: -1}
	for partition := range int32(2) {
		p := &wire.BrowsedPartition{LogStartOffset: 10, HighWatermark: 70, LastStableOffset: 70}
		for i := range int64(60) {
			p.Records = append(p.Records, textRecord(wire.Offset(10+i), 1e12+2000*i+1000*int64(partition), "key", `{"n":1}`))
		}
		broker.stored.partitions[wire.TopicPartition{Topic: view.topics[1].ID, Partition: partition}] = p
	}
	return broker
}

var placeOnPage = regexp.MustCompile(`offset \d+">(\d:\d+)<`)

func TestNextPageContinuesAfterLastRecordOfPage(t *testing.T) {
	address, b := "http://"+serve(t, withRecords()), newBrowser(t)
	more := regexp.MustCompile(`class="button" href="([^"]+)"`)
	for start, first := range map[string][]string{"newest": {"1:69", "0:69", "1:68"}, "oldest": {"0:10", "1:10", "0:11"}} {
		var places []string
		next := "?start=" + start
		for _, want := range []string{"50 of 120 records", "100 of 120 records", "120 of 120 records"} {
			status, _, body := b.do(http.MethodGet, address+"/topics/orders/records"+next, nil)
			if status != http.StatusOK || !strings.Contains(body, want) {
				t.Fatalf("records%s = %d, want %q in\n%s", next, status, want, body)
			}
			for _, found := range placeOnPage.FindAllStringSubmatch(body, -1) {
				places = append(places, found[1])
			}
			if next = ""; more.MatchString(body) {
				next = strings.ReplaceAll(more.FindStringSubmatch(body)[1], "&amp;", "&")
			}
		}
		if next != "" || !slices.Equal(places[:3], first) {
			t.Errorf("%s records = %v, then a link to %q; want %v first, and no link after the last record",
				start, places, next, first)
		}
		if slices.Sort(places); len(slices.Compact(places)) != 120 {
			t.Errorf("%s records on three pages = %d, want each of the 120 once: %v", start, len(places), places)
		}
	}
}

func TestRecordsPageShowsSelectedRecords(t *testing.T) {
	broker := withRecords()
	address, b := "http://"+serve(t, broker), newBrowser(t)
	// The parameter "was" is the value that "at" had when the page was loaded. If both are equal, the user has typed nothing
	// new, and "at" is ignored. On the page, 1:69 is offset 69 of partition 1.
	for path, want := range map[string]string{
		"":                               `1:69`,
		"?partition=0":                   `0:69`,
		"?start=offset&at=30":            `0:30`,
		"?start=offset&at=-3":            `is not an offset`,
		"?start=offset&at=9999":          `There are no records here`,
		"?start=time&at=yesterday":       `is not a time`,
		"?partition=7":                   `its partitions are 0 to 1`,
		"?cursor=0-5.x":                  `The cursor in the address of this page is not valid`,
		"?key=nothing&start=oldest":      `Searched 120 of 120 records`,
		"?at=30":                         `0:30`,
		"?at=1h":                         `value="time" selected`,
		"?at=30&was=30":                  `1:69`,
		"?start=oldest&at=30&was=30":     `0:10`,
		"?follow=1":                      `id="live" data-live`,
		"?follow=1&key=key":              `No record found so far`,
		"/0/20":                          "&#34;n&#34;: 1",
		"/0/5":                           "The record at offset 5 has been deleted",
		"/0/500":                         "has no record at offset 500 yet",
		"/9/5":                           "its partitions are 0 to 1",
		"/0/20/value":                    `{"n":1}`,
		"/0/20/other":                    `The record has no such part`,
		"?partition=%3Cscript%3E&at=%22": `&lt;script&gt;`,
	} {
		_, _, body := b.do(http.MethodGet, address+"/topics/orders/records"+path, nil)
		if !strings.Contains(body, want) || strings.Contains(body, "<script>") {
			t.Errorf("records%s lacks %q:\n%s", path, want, body)
		}
		if live := strings.Contains(body, " data-live"); live != strings.Contains(path, "follow") {
			t.Errorf("records%s updates itself (data-live) = %t, want it only with \"follow\", since other pages would repeat their search",
				path, live)
		}
	}
}

func TestSearchContinuesUntilRecordIsFound(t *testing.T) {
	broker := withRecords()
	broker.stored.slow = true
	address := "http://" + serve(t, broker) + "/topics/orders/records"
	_, header, body := get(t, request(t, http.MethodGet, address+"?start=oldest&key=rare"))
	_, next, found := strings.Cut(header.Get("Refresh"), "0; url=")
	if !found || !strings.Contains(body, "Searched 80 of 120 records") || !strings.Contains(body, ">Stop</a>") {
		t.Fatalf("headers after a search without results so far = %q, want Refresh with the next page, and the link \"Stop\" in\n%s",
			header, body)
	}
	if _, header, body := get(t, request(t, http.MethodGet, address+next+"&stop=1")); header.Get("Refresh") != "" || !strings.Contains(body, "Searched 120 of 120 records") {
		t.Errorf("headers of the last page of a search = %q, want no Refresh, and 120 searched records in\n%s", header, body)
	}
	if _, header, _ := get(t, request(t, http.MethodGet, address+"?start=oldest&key=rare&stop=1")); header.Get("Refresh") != "" {
		t.Errorf("headers after the user has stopped a search = %q, want no Refresh", header)
	}
}

// The search pauses once it has found the newest match. The button "Go on" continues the search.
func TestContinuedSearchKeepsFoundRecords(t *testing.T) {
	broker := withRecords()
	broker.stored.slow = true
	for at, place := range []struct {
		partition int32
		offset    int
	}{{0, 60}, {0, 15}, {1, 12}} {
		p := broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}, Partition: place.partition}]
		p.Records[place.offset-10].Key = []byte("rare")
		p.Records[place.offset-10].Headers = []wire.BrowsedHeader{{Key: "number", Value: []byte{byte('0' + at)}}}
	}
	address, b := "http://"+serve(t, broker)+"/topics/orders/records", newBrowser(t)
	next := regexp.MustCompile(`class="button" href="([^"]+)"`)
	_, _, body := b.do(http.MethodGet, address+"?key=rare", nil)
	if !strings.Contains(body, "The first record is the newest match.") || !strings.Contains(body, "number: 0") || !next.MatchString(body) {
		t.Fatalf("first page of the search lacks the newest match, its header, or a link to continue:\n%s", body)
	}
	_, _, body = b.do(http.MethodGet, address+html.UnescapeString(next.FindStringSubmatch(body)[1]), nil)
	var places []string
	for _, found := range placeOnPage.FindAllStringSubmatch(body, -1) {
		places = append(places, found[1])
	}
	if want := []string{"0:60", "0:15", "1:12"}; !slices.Equal(places, want) || !strings.Contains(body, "Searched 120 of 120 records") {
		t.Errorf("records after the search has continued = %v, want %v and 120 searched records in\n%s", places, want, body)
	}
}

func TestSearchContinuesWhileOtherPartitionsCanHaveNewerRecords(t *testing.T) {
	broker := withRecords()
	broker.stored.slow = true
	for i := range 60 { // partition 1 has only records that are newer than all of partition 0
		broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 1}].Records[i].Timestamp += 1e9
	}
	broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}}].Records[50].Key = []byte("rare")
	_, header, body := get(t, request(t, http.MethodGet, "http://"+serve(t, broker)+"/topics/orders/records?key=rare"))
	if !strings.Contains(header.Get("Refresh"), "found=0-60") || !strings.Contains(body, "0:60") || strings.Contains(body, "newest match") {
		t.Errorf("headers of a search that may find a newer record = %q, want Refresh with the found record, and no text \"newest match\" in\n%s", header, body)
	}
}

func TestFollowPageShowsOnlyNewRecordsThatMatchFilters(t *testing.T) {
	broker := withRecords()
	address, b := "http://"+serve(t, broker)+"/topics/orders/records", newBrowser(t)
	_, _, body := b.do(http.MethodGet, address+"?key=key&partition=1", nil)
	link := regexp.MustCompile(`href="([^"]+)">Follow the end`).FindStringSubmatch(body)
	if link == nil {
		t.Fatalf("page of a search without a link to follow the end:\n%s", body)
	}
	response, err := b.client.Get(address + html.UnescapeString(link[1])) //nolint:noctx // the test has a time limit
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	followed := response.Request.URL.String()
	p := broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 1}]
	p.Records = append(p.Records, textRecord(70, 2e12, "other", "x"), textRecord(71, 2e12, "key", "y"))
	p.HighWatermark = 72
	_, _, body = b.do(http.MethodGet, followed, nil)
	if !strings.Contains(body, "1:71") || strings.Contains(body, "1:70") || strings.Contains(body, "1:69") || !strings.Contains(body, `id="live" data-live`) {
		t.Errorf("%s =\n%s\nwant only the new record with the key, at offset 71 of partition 1", followed, body)
	}
}

func TestPageShowsOffsetOfRecordThatWasSentAgain(t *testing.T) {
	broker := withRecords()
	p := broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 1}]
	p.LogStartOffset, p.Records[0].Offset = 7, 7 // fakeTopics gives each new record the offset 7
	address, b := "http://"+serve(t, broker)+"/topics/orders/records/1/20", newBrowser(t)
	if _, _, body := b.do(http.MethodGet, address, nil); strings.Contains(body, "The record was sent") || !strings.Contains(body, "Consumers then get the record twice") {
		t.Errorf("page of a record lacks the warning before it is sent again, or says that it was sent:\n%s", body)
	}
	if _, _, body := b.do(http.MethodPost, address, nil); !strings.Contains(body, "The record was sent. It is at offset 7 of partition 1.") {
		t.Errorf("page after a record was sent again does not say so:\n%s", body)
	}
}

func TestRecordsPageSaysWhichPartitionsAreOffline(t *testing.T) {
	broker := withRecords()
	broker.view.(*fakeView).partition.Leader = wire.NoBroker
	delete(broker.stored.partitions, wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 1})
	status, _, body := newBrowser(t).do(http.MethodGet, "http://"+serve(t, broker)+"/topics/orders/records", nil)
	if status != http.StatusOK || !strings.Contains(body, "Partition 1 is missing. None of the partition&#39;s replicas") || !strings.Contains(body, "0:69") ||
		!strings.Contains(body, "cursor=0-20.1--1") {
		t.Errorf("records with partition 1 offline = %d, want 200, partition 0, the reason, and a link to older records of both partitions in\n%s",
			status, body)
	}
}

func TestFormObeysSchemaValidation(t *testing.T) {
	broker := withRecords()
	broker.view.(*fakeView).topics[1].Limits.ValueSchema = true
	address, b := "http://"+serve(t, broker)+"/topics/orders/records", newBrowser(t)
	for value, want := range map[string]string{"text": "has no schema id", "\x00\x00\x00\x00\x01": "cannot check the ids now"} {
		status, _, body := b.do(http.MethodPost, address, url.Values{"value": {value}})
		if status < 400 || len(broker.stored.changes) != 0 || !strings.Contains(body, want) {
			t.Errorf("POST of the value %q = %d and records %v, want a refusal with %q", value, status, broker.stored.changes, want)
		}
	}
}

func TestFormSendsRecords(t *testing.T) {
	broker := withRecords()
	address, b := "http://"+serve(t, broker), newBrowser(t)
	byKey := record.PartitionOf([]byte("k"), 2)
	for _, c := range []struct {
		path string
		form url.Values
		want any    // nil: refused
		text string // on the page after a refusal: the reason, or what the user has typed
	}{
		{"", url.Values{"key": {"k"}, "value": {"a\r\nb"}, "headers": {"h: 1\r\n\r\ni: 2: 3"}}, sentCopy{byKey, "k", "a\nb", false, 2}, ""},
		{"", url.Values{"key": {"k"}, "value": {"x"}, "tombstone": {"1"}, "partition": {"1"}}, sentCopy{1, "k", "", true, 0}, ""},
		{"", url.Values{"value": {""}, "partition": {"0"}}, sentCopy{0, "", "", false, 0}, ""},
		{"/1/20", nil, sentCopy{1, "key", `{"n":1}`, false, 0}, ""},
		{"", url.Values{"value": {"typed text"}, "partition": {"2"}}, nil, "typed text"},
		{"", url.Values{"value": {"x"}, "headers": {"none"}}, nil, "has no colon"},
		{"", url.Values{"value": {strings.Repeat("x", 2<<20)}}, nil, "1048576"},
		{"/1/200", nil, nil, "has no record at offset 200 yet"},
	} {
		broker.stored.changes = nil
		status, path, body := b.do(http.MethodPost, address+"/topics/orders/records"+c.path, c.form)
		if c.want == nil {
			if status < 400 || len(broker.stored.changes) != 0 || !strings.Contains(body, c.text) {
				t.Errorf("POST records%s = %d and records %v, want a refusal with %q", c.path, status, broker.stored.changes, c.text)
			}
		} else if !strings.HasSuffix(path, "/7?sent=1") || !reflect.DeepEqual(broker.stored.changes, []any{c.want}) {
			t.Errorf("POST records%s = %d at %s and records %+v, want %+v and its page", c.path, status, path, broker.stored.changes, c.want)
		}
	}
}

func TestRecordsNeedPermission(t *testing.T) {
	s, b := newSecured(t, false, nil), newBrowser(t)
	b.logIn(s, "viewer", "viewer", "/")
	for _, path := range []string{"", "?field=n=1", ".jsonl", "/0/1000", "/0/1000/value"} {
		if status, _, body := b.do(http.MethodGet, s.url+"/topics/orders/records"+path, nil); status != http.StatusForbidden || !strings.Contains(body, "no permission for Read on topic orders") {
			t.Errorf("records%s for a viewer = %d, want 403 with the missing permission in\n%s", path, status, body)
		}
	}
}

func TestRecordContentIsShownAsTextJSONOrHexDump(t *testing.T) {
	long := strings.Repeat("ä", 3000)
	for name, c := range map[string]struct {
		bytes []byte
		size  int
		want  content
	}{
		"null":            {nil, -1, content{Kind: "null", Short: "null", Full: "null"}},
		"empty":           {nil, 0, content{Kind: "text"}},
		"text":            {[]byte("a\n\tb"), 4, content{Kind: "text", Short: "a b", Full: "a\n\tb", Bytes: 4}},
		"JSON":            {[]byte(`{"a":[1]}`), 9, content{Kind: "JSON", Short: `{"a":[1]}`, Full: "{\n  \"a\": [\n    1\n  ]\n}", Bytes: 9}},
		"cut JSON":        {[]byte(`{"a":`), 9, content{Kind: "text", Short: `{"a":`, Full: `{"a":`, Bytes: 9, Cut: true}},
		"like JSON":       {[]byte(`{a}`), 3, content{Kind: "text", Short: `{a}`, Full: `{a}`, Bytes: 3}},
		"binary":          {[]byte{0, 0, 1, 'a'}, 4, content{Kind: "binary", Short: "0x00000161", Full: "00000000  00 00 01 61                                       |...a|\n", Bytes: 4}},
		"cut character":   {[]byte("a\xc3"), 5, content{Kind: "text", Short: "a", Full: "a", Bytes: 5, Cut: true}},
		"long text":       {[]byte(long), 6000, content{Kind: "text", Short: long[:400] + "…", Full: long, Bytes: 6000}},
		"escape sequence": {[]byte("\x1b[2J"), 4, content{Kind: "binary", Short: "0x1b5b324a", Full: "00000000  1b 5b 32 4a                                       |.[2J|\n", Bytes: 4}},
	} {
		if got := newContent(c.bytes, c.size); got != c.want {
			t.Errorf("%s = %+v, want %+v", name, got, c.want)
		}
	}
	nested := []byte(strings.Repeat("[", 2000) + strings.Repeat("]", 2000))
	if got := newContent(nested, len(nested)); len(got.Full) > 5*len(nested) {
		t.Errorf("size of deeply nested JSON on the page = %d, want %d as without indentation", len(got.Full), len(nested))
	}
}

func TestParseTimeAcceptsTimesAndAges(t *testing.T) {
	now := time.Date(2026, 3, 4, 15, 30, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"2026-01-31 15:04": "2026-01-31T15:04:00Z", "2026-01-31T15:04:05+02:00": "2026-01-31T13:04:05Z", "2026-01-31": "2026-01-31T00:00:00Z",
		"2026-01-31 15:04:05.123": "2026-01-31T15:04:05.123Z", "14:05": "2026-03-04T14:05:00Z", "10m": "2026-03-04T15:20:00Z", "7 days ago": "2026-02-25T15:30:00Z", "1h ago": "2026-03-04T14:30:00Z",
	} {
		if got, err := parseTime(text, now); err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("time %q = %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-5m", "noon", "12"} {
		if got, err := parseTime(text, now); err == nil {
			t.Errorf("time %q = %v, want an error", text, got)
		}
	}
}
