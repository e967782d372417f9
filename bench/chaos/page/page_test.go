package page

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/chaos/page/pagetest"
	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/wire/slow"
)

// written returns the page of a result. If the variable TROUPE_PAGES names a directory, written also saves the page
// there, so that a person can look at it.
func written(t *testing.T, r *chaos.Result) string {
	t.Helper()
	var out bytes.Buffer
	about := About{"troupe chaos --duration 1m --seed 42", "1.2.3", time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)}
	if err := Write(&out, r, about); err != nil {
		t.Fatal(err)
	}
	if dir := os.Getenv("TROUPE_PAGES"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, t.Name()+"-"+string(r.Verdict)+".html"), out.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return out.String()
}

func TestPageBeginsWithAnswer(t *testing.T) {
	for _, c := range []struct {
		result *chaos.Result
		want   []string // in this order
	}{
		{pagetest.Valid(time.Minute, 9), []string{
			"<h1>No acknowledged record was lost.</h1>", "36\u202f000 records during 9 faults", "Longest time without an acknowledgement",
			"troupe chaos --duration 1m --seed 42", "Faults, throughput and latency", "All faults",
		}},
		{pagetest.Invalid(time.Minute, 9, ""), []string{
			"<h1>1\u202f214 acknowledged records were lost.</h1>", "Also: 3 offsets have different records for different readers; 1 replica differs from the others.",
			"<strong>chaos/0</strong> <small>0:30</small> record 1710 of writer 0 is missing", "first fault afterwards: kill", "10 more witnesses", "Repeat this run", "Faults, throughput and latency",
		}},
		{pagetest.Unknown(time.Minute), []string{
			"<h1>This run proves too little.</h1>", "No violation was found, but this proves nothing: 1 faults had an effect, but a run of 1m0s needs 6.", "Repeat this run",
		}},
	} {
		page, at := written(t, c.result), 0
		for _, want := range c.want {
			next := strings.Index(page[at:], want)
			if next < 0 {
				t.Errorf("page of the %s run: %q is missing, or at the wrong place", c.result.Verdict, want)
				continue
			}
			at += next
		}
	}
}

func TestPageNeedsNoOtherFile(t *testing.T) {
	page := written(t, pagetest.Valid(time.Minute, 9))
	foreign := regexp.MustCompile(`(?i)https?:|//[a-z]|\bsrc=|url\(|@import|<link[^>]*href="[^d]|<a[^>]*href="[^#]`)
	if found := foreign.FindAllString(page, -1); len(found) > 0 {
		t.Errorf("page refers to other files: %q", found)
	}
}

func TestPageEscapesTextsOfClientsAndBrokers(t *testing.T) {
	page := written(t, pagetest.Invalid(time.Minute, 9, `<script>alert("x")</script>`))
	if strings.Contains(page, "<script>alert") {
		t.Error("a text of a client has become a script")
	}
	if want := `&lt;script&gt;alert(&#34;x&#34;)&lt;/script&gt;`; strings.Count(page, want) < 20 {
		t.Errorf("page shows %d escaped texts, want at least 20: in witnesses, faults and errors", strings.Count(page, want))
	}
}

func TestPageHidesAllButFirstLineOfWitness(t *testing.T) {
	r := pagetest.Invalid(time.Minute, 9, "")
	r.Witnesses = []history.Finding{{Kind: history.Lost, Place: "chaos/-1", Text: "broker 1 does not start\nlevel=INFO\nlevel=WARN"}}
	want := "<strong>chaos</strong> broker 1 does not start\n<details><summary>Output</summary><pre>level=INFO\nlevel=WARN</pre></details>"
	if !strings.Contains(written(t, r), want) {
		t.Errorf("the page lacks %q", want)
	}
}

func TestPageOfLongRunIsBounded(t *testing.T) {
	slow.Test(t)
	page := written(t, pagetest.Valid(10*time.Minute, 600))
	if len(page) > 1<<20 {
		t.Errorf("page of 10 minutes with 600 faults has %d bytes, want at most 1 MiB", len(page))
	}
	for _, number := range []int{1, 300, 600} {
		if id := fmt.Sprintf(`id="fault-%d"`, number); strings.Count(page, id) != 1 {
			t.Errorf("page lists fault %d %d times, want once", number, strings.Count(page, id))
		}
	}
	if got := strings.Count(page, `<details class="section">`); got != 10 {
		t.Errorf("page has %d sections, want one for each minute", got)
	}
}

func TestPageOfResultWithoutHistoryHasNoTimeline(t *testing.T) {
	r := pagetest.Valid(time.Minute, 9)
	r.Load = nil // as in a Result that was read from JSON
	if page := written(t, r); strings.Contains(page, "<figure") || !strings.Contains(page, "Time until healthy") {
		t.Error("page without a history has a timeline, or lacks the other charts")
	}
}
