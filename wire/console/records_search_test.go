package console

import (
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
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
