package console

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
	"github.com/troupe-mq/troupe/wire/slow"
)

// sparse returns a value in Protobuf with n=7, whose JSON has about the given size and is 200 times as large.
func (s *shop) sparse(jsonBytes int) string {
	id := s.registry.Add("sparse", "protobuf",
		`syntax = "proto3"; message Batch { int32 n = 1; repeated Item items = 2; } message Item { int32 `+strings.Repeat("x", 393)+` = 1; }`)
	return string(schematest.Prefix(id, 0, 8, 7)) + strings.Repeat("\x12\x00", jsonBytes/400)
}

func TestListDecodesOnlyBeginningsAndEndsAtBudget(t *testing.T) {
	slow.Test(t)
	s := newShop(t)
	s.set(0, 69, s.sparse(2*wholeBytes))
	large := s.order(strings.Repeat("x", requestWork/8), 1)
	for offset := 60; offset < 69; offset++ {
		s.set(0, offset, large)
	}
	address := s.open()
	_, _, body := get(t, request(t, http.MethodGet, address+"?partition=0"))
	if got := strings.Count(body, "Value, Avro"); got != 4 {
		t.Errorf("decoded values that cost a quarter of the budget each = %d, want 4", got)
	}
	wantTexts(t, "the list", body, "Value, Protobuf", "Only the beginning was decoded", "used up the limit of a page")
	s.wantPage(address+"/0/60", "Value, Avro")
}

func TestSearchEndsPageAtBudgetAndMissesNoRecord(t *testing.T) {
	slow.Test(t)
	s := newShop(t)
	value := s.sparse(requestWork / 5)
	for offset := 30; offset < 36; offset++ {
		s.set(0, offset, value)
		s.set(1, offset, value)
	}
	s.set(1, 36, s.sparse(2*wholeBytes))
	address, more := s.open(), regexp.MustCompile(`class="button" href="([^"]+)"`)
	for _, query := range []string{"?field=n=7", "?field=n=7&start=oldest"} {
		found, body := 0, ""
		for next := []string{"", query}; next != nil; next = more.FindStringSubmatch(body) {
			_, _, body = get(t, request(t, http.MethodGet, address+html.UnescapeString(next[1])))
			before := found
			if found = strings.Count(body, "Value, Protobuf"); found-before > 5 {
				t.Errorf("%s: one page decodes %d values that cost a fifth of the budget each", query, found-before)
			}
		}
		if found != 12 {
			t.Errorf("%s finds %d records, want 12", query, found)
		}
		wantTexts(t, query, body, "Searched 120 of 120", "The field of 1 record could not be compared", "too large for the console")
	}
}

func TestDownloadKeepsBytesOfValuesBeyondBudget(t *testing.T) {
	slow.Test(t)
	s := newShop(t)
	value := s.sparse(requestWork / 5)
	for offset := 30; offset < 40; offset++ {
		s.set(0, offset, value)
	}
	s.set(0, 40, s.order("small", 8))
	_, _, body := get(t, request(t, http.MethodGet, s.open()+".jsonl?field=n=8&decoded=1"))
	if got := strings.Count(body, `\u0012\u0000","value_error":"its JSON is too large`); got != 5 || !strings.Contains(body, `{"note":"small","n":8}`) {
		t.Errorf("values that were left as bytes = %d, want 5 of 10, and the small value after them decoded", got)
	}
}
