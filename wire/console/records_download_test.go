package console

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestDownloadHasWholeCommittedRecordsOfAllPages(t *testing.T) {
	s, long := newShop(t), strings.Repeat("x", pieceBytes/pageRecords+1)
	first := s.set(0, 10, "")
	first.Key, first.KeyBytes, first.ValueBytes = nil, 0, -1
	first.Headers = []wire.BrowsedHeader{{Key: "null", Null: true}, {Key: "empty"}, {Key: "binary", Value: []byte{0xff}}}
	s.set(0, 11, long)
	s.set(0, 12, `{"n":7}`).State = wire.RecordAborted
	s.set(0, 13, "").State = wire.RecordAbort
	s.set(1, 20, s.order("a", 7))
	s.set(1, 21, s.order("broken", 7)[:8])
	address := s.open()
	s.wantPage(address+"?field=n=1", `<input type="hidden" name="field" value="n=1">`, "Download decoded")
	for query, want := range map[string]struct {
		lines int
		text  string
	}{
		"": {118, `{"topic":"orders","partition":0,"offset":10,"timestamp_ms":1000000000000,"key":"","value":null,"headers":` +
			`[{"key":"null","value":null},{"key":"empty","value":""},{"key":"binary","value":{"base64":"/w=="}}]}` + "\n"},
		"partition=0&cursor=0-30": {58, long},
		"start=offset&at=69":      {2, `"offset":69`},
		"key=other":               {0, ""},
		"field=n=7":               {2, `br","value_error":"`},
		"field=n=7&decoded=1":     {2, `"value":{"note":"a","n":7},"value_schema":{"type":"avro","id":1}`},
	} {
		status, _, body := get(t, request(t, http.MethodGet, address+".jsonl?"+query))
		if lines := strings.Count(body, "\n"); status != http.StatusOK || lines != want.lines || !strings.Contains(body, want.text) {
			t.Errorf("download of %q = %d with %d lines, want %d with %.300s in\n%.1000s", query, status, lines, want.lines, want.text, body)
		}
	}
}

func TestDownloadWaitsForEndOfTransaction(t *testing.T) {
	s := newShop(t)
	open, attempts := s.set(0, 20, "open"), 0
	open.State, open.Producer = wire.RecordPending, 5
	s.stored.browsing = func(*wire.Browse) {
		if attempts++; attempts == 4 {
			open.State = wire.RecordAborted
		}
	}
	if _, _, body := get(t, request(t, http.MethodGet, s.open()+".jsonl")); strings.Count(body, "\n") != 119 || strings.Contains(body, "open") {
		t.Errorf("download =\n%s\nwant each record once, except the aborted one", body)
	}
}

func TestIncompleteDownloadFailsWithCause(t *testing.T) {
	for cause, spoil := range map[string]func(*shop){
		"cannot be reached":           func(s *shop) { clear(s.stored.partitions) },
		"deleted during the download": func(s *shop) { s.partition(0).LogStartOffset = 65 },
		"more than 16 MiB":            func(s *shop) { s.set(0, 65, "").ValueBytes = wholeBytes + 1 },
		"the batch cannot be read":    func(s *shop) { s.set(0, 65, "damaged").State = wire.RecordUnreadable },
		"a transaction is still open": func(s *shop) { r := s.set(0, 65, ""); r.State, r.Producer = wire.RecordPending, 5 },
	} {
		for _, sent := range []int{0, 100 << 10} { // bytes before the failure
			s := newShop(t)
			s.set(0, 10, strings.Repeat("x", sent))
			s.stored.browsing = func(q *wire.Browse) {
				if q.Ranges[0].From == 60 {
					spoil(s)
				}
			}
			response, err := http.DefaultClient.Do(request(t, http.MethodGet, s.open()+".jsonl"))
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(response.Body)
			response.Body.Close()
			if (err != nil) != (sent > 0) || (response.StatusCode >= 400) != (sent == 0) || !strings.Contains(string(body), cause) {
				t.Errorf("download after %d bytes = %d, %v, %q; want a failure with %q", sent, response.StatusCode, err, body[max(len(body)-200, 0):], cause)
			}
		}
	}
}
