// Package page writes the result of a chaos run as an HTML page in a single file.
//
//	verdict.go    what was lost, in sentences and as a table
//	timeline.go   faults, throughput and latency over the same time, as SVG
//	faults.go     the list of faults; in a long run, in sections with a timeline each
//	spread.go     for each kind of fault, how long clients waited for an acknowledgement, and when the cluster was healthy again
//	format.go     numbers and times for people
//	axis.go       the logarithmic axis for times
//	page.html     the template; page.css has the look of the web console, page.js shows the values at the position of the pointer
//
// The package draws all charts itself, so page.js is optional. Times on the page count from the start of the run, as in the output of
// troupe chaos. The size of the page is bounded: a longer run has longer intervals and sections, not more of them.
package page

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// About has what the page shows besides the result of the run.
type About struct {
	Command string    // command line that repeats the run
	Program string    // version of the program
	At      time.Time // when the run ended
}

var (
	//go:embed page.html
	source string
	//go:embed page.css
	style string
	//go:embed page.js
	script string

	layout = template.Must(template.New("page").Funcs(template.FuncMap{
		"duration":   duration,
		"clock":      clock,
		"place":      func(name string) string { return strings.TrimSuffix(name, "/-1") }, // -1 stands for all partitions of a topic
		"firstLine":  func(text string) string { first, _, _ := strings.Cut(text, "\n"); return first },
		"otherLines": func(text string) string { _, others, _ := strings.Cut(text, "\n"); return others },
		"pair":       func(grid string, row spread) picture { return picture{grid, row} },
		"count":      func(n reflect.Value) string { return count(n.Int()) },
		"plural":     func(n reflect.Value, one, many string) string { return plural(n.Int(), one, many) },
	}).Parse(source))

	// policy makes browsers refuse all scripts and styles except those of this package, and all requests to servers. So
	// even unescaped text from a broker could do no harm.
	policy = fmt.Sprintf("default-src 'none'; img-src data:; style-src '%s'; script-src '%s'", hash(style), hash(script))
)

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

// content is what the template shows.
type content struct {
	About
	*chaos.Result
	Policy string
	Style  template.CSS
	Script template.JS

	Headline   string
	Summary    string
	Violations []violation
	Checks     []violation // kinds of violations that were not found
	Facts      []fact
	Whole      *timeline // nil if the result has no history
	Sections   []section
	LeftOut    int // faults that are in no section
	Silences   spreads
	Recoveries spreads
	Failures   []failure
	Libraries  []library
}

// picture is the chart of one distribution, with the vertical lines of its grid.
type picture struct {
	Grid string
	Row  spread
}

// failure is an error that clients reported.
type failure struct {
	Text  string
	Times int64
}

// library is a client library with its settings.
type library struct{ Name, Settings string }

// Write writes the page.
func Write(w io.Writer, result *chaos.Result, about About) error {
	c := content{
		About: about, Result: result, Policy: policy, Style: template.CSS(style), Script: template.JS(script), //nolint:gosec // files of this package
		Headline: headline(result), Summary: summary(result), Facts: facts(result),
		Silences: silences(result), Recoveries: recoveries(result),
	}
	c.Violations, c.Checks = violations(result)
	if result.Load != nil && result.Duration > 0 {
		begun := result.Load.Begun()
		whole := reach{begun, begun + result.Duration}
		c.Whole = newTimeline(result, whole)
		c.Sections, c.LeftOut = sections(result, whole)
	}
	for _, text := range slices.Sorted(maps.Keys(result.Errors)) {
		c.Failures = append(c.Failures, failure{text, result.Errors[text]})
	}
	for _, name := range slices.Sorted(maps.Keys(result.Clients)) {
		c.Libraries = append(c.Libraries, library{name, result.Clients[name]})
	}
	return layout.Execute(w, &c)
}

// Class returns the CSS class of the verdict.
func (c *content) Class() string {
	switch c.Verdict {
	case history.Valid:
		return "good"
	case history.Invalid:
		return "bad"
	default:
		return "warn"
	}
}
