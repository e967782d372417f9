package console

import (
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

func TestSearchByFieldFindsAllMatchesAndCountsSkippedRecords(t *testing.T) {
	s := newShop(t)
	s.set(0, 12, s.order("", 7))
	s.set(0, 40, s.order(strings.Repeat("x", pieceBytes/pageRecords), 7)) // the leader shortens it before the field
	s.set(1, 68, `{"n":7}`)
	s.set(1, 42, s.order("broken", 7)[:8])
	s.set(1, 43, `{"n":7`)
	s.set(1, 44, "").ValueBytes = wholeBytes + 1
	s.set(1, 45, "").ValueBytes = -1
	address, more := s.open(), regexp.MustCompile(`class="button" href="([^"]+)"`)
	for query, want := range map[string]int{"field=n=7": 3, "field=n=7&start=oldest": 3, "field=n<7": 113, "field=n<7&start=oldest": 113} {
		var places []string
		var body string
		for next := []string{"", "?" + query}; next != nil; next = more.FindStringSubmatch(body) {
			_, _, body = get(t, request(t, http.MethodGet, address+html.UnescapeString(next[1])))
			for _, found := range placeOnPage.FindAllStringSubmatch(body, -1) {
				places = append(places, found[1])
			}
		}
		slices.Sort(places)
		if places = slices.Compact(places); len(places) != want || slices.Contains(places, "0:40") != (want == 3) {
			t.Errorf("%s finds %v, want %d records", query, places, want)
		}
		wantTexts(t, query, body, "Searched 120 of 120", "The field of 3 records could not be compared.", "of partition 1</a>")
	}
	s.wantPage(address+"?field=n=8&partition=1", "The search goes on.", "more than 16 MiB")
	s.wantPage(address+"?field=n", "is not a filter")
	s.wantPage(address+"?field=n=7&key=other", "No record found.")
}

func TestSearchComparesTimesAndCountsValuesOfOtherTypes(t *testing.T) {
	s := newShop(t)
	id := s.registry.Add("jobs", "protobuf", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Job { google.protobuf.Timestamp at = 1; }`)
	s.set(0, 69, string(schematest.Prefix(id, 0))+"\x0a\x02\x08\x01\x12\x01x")
	s.set(0, 68, `{"at":1000}`)
	address := s.open()
	s.wantPage(address+"?field=at<-1h", `{"at":"1970-01-01T00:00:01Z","@unknown":"EgF4"}`, "Job has no field with the number 2",
		"The field of 1 record could not be compared", "unit is not known")
	s.wantPage(address+".jsonl?field=at<-1h", `"offset":69`, `"value_error":"the field at cannot be compared`)
}
