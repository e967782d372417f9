package console

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Some tests use the constant markup as key, value or client id. If a page does not escape this text, the browser creates an element
// with the id "injected", which Browser.Audit reports.
const markup = `<script id="injected">alert(1)</script>`

func TestConsolePagesWorkInBrowser(t *testing.T) {
	b := startBrowser(t)
	v := visit{t, b, startCluster(t)}
	v.openPath("/")
	for _, scene := range []struct {
		name string
		play func(visit)
	}{
		{"create topic", visit.createTopic},
		{"send and find record", visit.findRecord},
		{"follow the end of a topic", visit.follow},
		{"change topic", visit.changeTopic},
		{"find cause of lag, and reset group", visit.resetGroup},
		{"filter by a field, and download", visit.filterAndDownload},
		{"explain failure of broker", visit.explainFailure},
		{"compare schemas", visit.compareSchemas},
		{"open every page", visit.openEveryPage},
		{"delete topic", visit.deleteTopic},
	} {
		begun := time.Now()
		scene.play(v)
		v.audit("light")
		if err := b.Err(); err != nil {
			t.Fatalf("%s: %v", scene.name, err)
		}
		t.Logf("%s: %.1f s", scene.name, time.Since(begun).Seconds())
	}
}

func TestAuditFindsEachKindOfProblem(t *testing.T) {
	b := startBrowser(t)
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	bad := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<!doctype html><html lang="en"><title>Bad</title><main id="main"><h1>Bad</h1><h3>Worse</h3><input><button></button>
<table><tr><th></th></tr><tr><td>1</td></tr></table><a href="/" tabindex="-1">home</a><div id="injected"><p style="color: #ddd; width: 2000px">text</p></div>
<script>fetch(%q).catch(() => {}); throw new Error("unexpected")</script></main>`, other.URL)
	}))
	defer bad.Close()
	b.Open(bad.URL)
	found := strings.Join(b.Audit("light"), "\n")
	if err := b.Err(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"error: unexpected", "request to another server: " + other.URL, "scrolls horizontally at 390 px", "scrolls horizontally at 1440 px",
		"text of a user has become an element", `not reachable by keyboard: <a href="/"`,
		"heading-order: ", "label: ", "button-name: ", "empty-table-header: ", "color-contrast: ",
	} {
		if !strings.Contains(found, want) {
			t.Errorf("problems that Audit finds lack %q:\n%s", want, found)
		}
	}
}

// startBrowser starts a browser for a test. It skips the test if TROUPE_CLIENTS is not set, or if the browser is not installed.
// With TROUPE_CLIENTS=require, a missing browser is an error.
func startBrowser(t *testing.T) *Browser {
	t.Helper()
	if os.Getenv("TROUPE_CLIENTS") == "" {
		t.Skip("run \".ci/run clients\", or set TROUPE_CLIENTS=installed")
	}
	b, err := Start(t.Context())
	if errors.Is(err, ErrMissing) && os.Getenv("TROUPE_CLIENTS") != "require" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() }) // the test checks b.Err()
	return b
}

func startCluster(t *testing.T) *testbed.Cluster {
	t.Helper()
	dir := t.TempDir()
	binary, err := testbed.Build(t.Context(), dir, "cmd/troupe")
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := testbed.StartCluster(t.Context(), testbed.ClusterConfig{
		Binary: binary, Dir: dir, Brokers: 3, Together: true, Flags: []string{"--set", "schema.registry.listen=127.0.0.1:0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster
}

// visit opens the console of the first broker in a browser. Its methods do what a person could do there.
type visit struct {
	t *testing.T
	*Browser

	cluster *testbed.Cluster
}

// openPath opens a page of the console.
func (v visit) openPath(path string) { v.Open("http://" + v.cluster.Members[0].Admin() + path) }

// audit fails the test if something is wrong with the page.
func (v visit) audit(scheme string) {
	v.t.Helper()
	for _, problem := range v.Audit(scheme) {
		v.t.Error(problem)
	}
}

func (v visit) createTopic() {
	v.Click("Topics")
	v.Click("New topic")
	v.Submit("Create the topic", "Name", "orders", "Partitions", "3", "Replicas", "3")
	v.See("Topic id")
	v.See("Records per second")
}

func (v visit) compareSchemas() {
	registry, err := sr.NewClient(sr.URLs(v.cluster.Members[1].Process().Ready("registry")))
	if err != nil {
		v.t.Fatal(err)
	}
	for _, kind := range []string{"int", "long", "double"} {
		text := fmt.Sprintf(`{"type":"record","name":"Order","fields":[{"name":"price","type":%q,"doc":%q}]}`, kind, markup)
		if _, err := registry.CreateSchema(v.t.Context(), markup, sr.Schema{Schema: text}); err != nil {
			v.t.Fatal(err)
		}
	}
	v.Click("Schemas")
	v.Click(markup)
	v.See("Changes from version 2 to 3")
	v.Submit("Compare", "From", "1")
	v.See(`"type":"int"`)
}

func (v visit) findRecord() {
	v.Click("Records")
	for _, key := range []string{"order-1", markup, "order-2"} {
		v.Click("Send a record")
		v.Submit("Send", "Key", key, "Value", markup, "Headers", "source: "+markup)
		v.See("Send this record again")
		v.Click("Records")
	}
	v.Submit("Show", "Key", "order-2")
	v.See("order-2 " + markup)
	v.See("Searched 3 of 3 records")
	v.Submit("Show", "Key", markup)
	v.See(markup + " " + markup)
}

func (v visit) follow() {
	v.Click("Follow the end")
	v.See("New records that match appear here") // the page still has the key of the last search as a filter
	v.produce(&kgo.Record{Topic: "orders", Key: []byte(markup), Value: []byte("a record that arrives later")})
	v.See("a record that arrives later")
}

func (v visit) changeTopic() {
	v.Click("Partitions and configuration")
	v.Click("Add partitions")
	v.Submit("Add partitions", "Number of partitions", "4")
	v.See("Partitions 4")
	v.Click("keys with their defaults")
	v.Click("retention.ms")
	v.Submit("Save", "retention.ms", "86400000")
	v.See("retention.ms 86400000 this topic")
}

// resetGroup opens the explanation why a group without members is behind, and then sets its offsets to the end.
func (v visit) resetGroup() {
	old := time.Now().Add(-time.Hour)
	for range 10 {
		v.produce(&kgo.Record{Topic: "orders", Key: []byte("order-3"), Value: []byte("{}"), Timestamp: old})
	}
	v.consume("invoices", 5).Close() // the topic had only 4 records before, so these 5 include some of the 10 new ones, but not all
	v.t.Cleanup(v.consume("reports", 1).Close)
	v.Click("Groups")
	v.See("reports")
	v.Click("reports")
	v.See(markup) // the client id
	v.audit("light")
	v.Click("Groups")
	v.Click("invoices")
	v.See("What to do")
	v.audit("light")
	v.Click("Let the group continue at other offsets")
	v.Submit("Show the new offsets", "Continue", "at the end")
	v.See("The group has not been changed yet")
	v.audit("light")
	v.Click("Continue at these offsets")
	v.See("Lag 0")
	v.See("Lag in records")
}

func (v visit) filterAndDownload() {
	v.produce(&kgo.Record{Topic: "orders", Value: []byte(`{"customer":{"id":7}}`)})
	v.openPath("/topics/orders/records")
	v.Submit("Show", "JSON field", "customer.id=7")
	v.See("The field of 4 records could not be compared")
	v.See(`{"customer":{"id":7}}`)
	if file := v.Download("Download as JSON lines"); strings.Count(file, "\n") != 1 || !strings.Contains(file, "customer") {
		v.t.Errorf("download = %q, want one line with the found record", file)
	}
}

// explainFailure kills the third broker, and follows the links to the explanation of the failure.
func (v visit) explainFailure() {
	v.cluster.Members[2].Process().Kill()
	v.Click("Overview")
	v.See("it is not healthy")
	v.audit("light")
	v.Click("Topics")
	v.Click("orders")
	v.See("offline")
	v.Click("offline")
	v.See("What to do")
}

func (v visit) deleteTopic() {
	v.Click("Topics")
	v.Click("orders")
	v.Click("Delete this topic")
	v.Submit("Delete the topic", "Type the name of the topic", "orders")
	v.See("New topic")
}

// openEveryPage follows the links from the overview on, and opens one page of each kind. It skips internal topics, because
// their pages are like those of other topics.
func (v visit) openEveryPage() {
	known, next := map[string]bool{"/": true}, []string{"/"}
	for len(next) > 0 && v.Err() == nil {
		v.openPath(next[0])
		next = next[1:]
		v.audit("dark")
		for _, link := range v.Links() {
			at, err := url.Parse(link)
			if err != nil || at.Host != v.cluster.Members[0].Admin() {
				v.t.Errorf("link to %s, want only links to pages of the console", link)
			} else if kind := kindOf(at); !known[kind] && !strings.Contains(at.Path, "__") {
				known[kind], next = true, append(next, at.RequestURI())
			}
		}
	}
	if len(known) < 15 {
		v.t.Errorf("kinds of pages = %d, want at least 15", len(known))
	}
}

var number = regexp.MustCompile(`\d+`)

// kindOf returns the same text for all pages that differ only in numbers and in the values of parameters.
func kindOf(page *url.URL) string {
	parameters := slices.Sorted(maps.Keys(page.Query()))
	return number.ReplaceAllString(page.Path, "0") + "?" + strings.Join(parameters, "&")
}

func TestKindOfPageIgnoresNumbersAndParameterValues(t *testing.T) {
	for page, want := range map[string]string{
		"/topics":                              "/topics?",
		"/topics/orders/records/3/17":          "/topics/orders/records/0/0?",
		"/explain?topic=orders&partition=1":    "/explain?partition&topic",
		"/explain?partition=2&topic=payments#": "/explain?partition&topic",
	} {
		at, err := url.Parse(page)
		if err != nil {
			t.Fatal(err)
		}
		if got := kindOf(at); got != want {
			t.Errorf("kind of %s = %s, want %s", page, got, want)
		}
	}
}

func (v visit) client(more ...kgo.Opt) *kgo.Client {
	v.t.Helper()
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(v.cluster.Addresses()...), kgo.ClientID(markup))...)
	if err != nil {
		v.t.Fatal(err)
	}
	return client
}

func (v visit) produce(r *kgo.Record) {
	v.t.Helper()
	client := v.client()
	defer client.Close()
	if err := client.ProduceSync(v.t.Context(), r).FirstErr(); err != nil {
		v.t.Fatal(err)
	}
}

// consume reads and commits some records as a member of a group.
func (v visit) consume(group string, records int) *kgo.Client {
	v.t.Helper()
	client := v.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	for records > 0 {
		got := client.PollRecords(v.t.Context(), records)
		if err := errors.Join(got.Err(), client.CommitRecords(v.t.Context(), got.Records()...)); err != nil {
			v.t.Fatal(err)
		}
		records -= got.NumRecords()
	}
	return client
}
