package console

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// fakeBroker is a Source with the values that a test sets.
type fakeBroker struct {
	notReady    error
	view        wire.View
	stored      fakeTopics
	configs     []wire.ConfigEntry
	deadLetters map[wire.GroupID]string
	report      *wire.ClusterReport
	trends      map[wire.TrendRequest]wire.Trend

	group     wire.GroupProgress
	groups    []wire.GroupReport // more groups in the report of the cluster
	diagnosis wire.Diagnosis
	next      wire.Outlook // what happens to any partition if its leader fails
	committed *wire.CommitOffsets

	transactions fakeTransactions

	backups    wire.BackupStatus
	balanceErr error               // answer to Balance instead of unevenCluster
	balanceSet func(*wire.Balance) // changes the answer to Balance; may be nil

	mirrors   []wire.MirrorStatus
	sourceErr error // answer to a DescribeMirrors that needs the source

	chaos    bool     // whether actors may be killed
	killed   []string // broker and name of each killed actor
	security *fakeSecurity
}

func (b *fakeBroker) Ready() error            { return b.notReady }
func (b *fakeBroker) BrokerID() wire.BrokerID { return 1 }
func (b *fakeBroker) View() wire.View         { return b.view }

func (b *fakeBroker) Topics() Topics {
	if b.view == nil {
		return nil
	}
	return &b.stored
}

func (b *fakeBroker) Transactions() Transactions {
	if b.view == nil {
		return nil
	}
	return &b.transactions
}

func (b *fakeBroker) Security() Security {
	if b.view == nil {
		return nil
	}
	return b.security
}

func (b *fakeBroker) TopicConfigs(string) []wire.ConfigEntry { return b.configs }
func (b *fakeBroker) DeadLetterTopic(group wire.GroupID) string {
	return b.deadLetters[group]
}

func (b *fakeBroker) Trend(_ context.Context, q *wire.TrendRequest) *wire.Trend {
	trend := b.trends[*q]
	return &trend
}

func (b *fakeBroker) WatchGroup(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	return b.GroupProgress(ctx, id, sees)
}

// GroupProgress returns a copy of the group without the topics that the visitor may not see.
func (b *fakeBroker) GroupProgress(_ context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	if id != b.group.Group.Group {
		return nil, wire.Errorf(wire.GroupIDNotFound, "group %q does not exist", id)
	}
	group := b.group
	group.Partitions = slices.DeleteFunc(slices.Clone(group.Partitions), func(p wire.PartitionProgress) bool {
		return !sees(wire.Resource{Type: wire.ResourceTopic, Name: p.Topic})
	})
	return &group, nil
}

// AskGroup remembers the last commit.
func (b *fakeBroker) AskGroup(_ context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	b.committed = q.(*wire.CommitOffsets)
	return &wire.CommittedOffsets{Errs: make([]error, len(b.committed.Offsets))}, nil
}

func (b *fakeBroker) ExplainBroker(_ context.Context, id wire.BrokerID) (wire.Diagnosis, error) {
	return wire.Diagnosis{State: wire.StateFine, Summary: fmt.Sprintf("Broker %d and its disks are fine.", id)}, nil
}

func (b *fakeBroker) ExplainPartition(_ context.Context, topic string, _ int32) (wire.Diagnosis, error) {
	if _, ok := b.view.Topic(topic); !ok {
		return wire.Diagnosis{}, wire.Errorf(wire.UnknownTopicOrPartition, "topic %q does not exist", topic)
	}
	return b.diagnosis, nil
}

func (b *fakeBroker) LeaderFailures(_ context.Context, partitions []wire.TopicPartition) []wire.Outlook {
	return slices.Repeat([]wire.Outlook{b.next}, len(partitions))
}

func (b *fakeBroker) BrokerFailure(_ context.Context, _ wire.BrokerID, sees func(string) bool) wire.BrokerOutlook {
	o := wire.BrokerOutlook{State: b.next.State, Summary: "Clients cannot use some partitions."}
	if b.next.Text != "" && sees(b.next.Topic) {
		o.Affected = []wire.Outlook{b.next}
	}
	return o
}

// Observe returns the report of the cluster. It adds the groups of the test, and the topics and replicas in the metadata.
func (b *fakeBroker) Observe(context.Context) *wire.ClusterReport {
	if b.view == nil {
		return nil
	}
	report := *b.report
	if id := b.group.Group.Group; id != "" {
		report.Groups = []wire.GroupReport{{Group: id, State: wire.GroupStable, Members: 1, Lag: 12345, LagTime: 3 * time.Minute, Topics: []wire.GroupTopic{{Topic: "orders", Lag: 12345}}}}
		report.Groups = append(report.Groups, b.groups...)
	}
	view := b.view.(*fakeView)
	partitions := 0
	for _, topic := range view.topics {
		t := wire.TopicReport{Name: topic.Name, Partitions: int(topic.Partitions), Records: 1234567, Bytes: 5 << 19}
		if view.partition.Unavailable() {
			t.Offline = t.Partitions
		}
		if view.partition.UnderReplicated() {
			t.UnderReplicated = t.Partitions
		}
		report.Topics = append(report.Topics, t)
		partitions += t.Partitions
	}
	for _, id := range view.partition.Replicas {
		placed := wire.PlacedPartitions{Broker: id, Replicas: partitions}
		if id == view.partition.Leader {
			placed.Leads = partitions
		}
		report.Placed = append(report.Placed, placed)
	}
	return &report
}

// fakeView is the metadata of a cluster. All partitions have the same state.
type fakeView struct {
	rightstest.Unsecured

	topics    []wire.Topic
	partition wire.Partition

	access      wire.Access      // nil without an authorizer
	credentials wire.Credentials // if nil, the view has the credentials of the users in fakeView.security
	security    *fakeSecurity
}

func (v *fakeView) Access() wire.Access { return v.access }

func (v *fakeView) Credentials() wire.Credentials {
	if v.credentials != nil {
		return v.credentials
	}
	return v.security.View().Credentials()
}

func (v *fakeView) ClusterID() string                           { return "MkU3OEVBNTcwNTJENDM2Qg" }
func (v *fakeView) Controller() wire.BrokerID                   { return 1 }
func (v *fakeView) TransactionVersion() wire.TransactionVersion { return wire.TransactionV2 }
func (v *fakeView) ShareVersion() int16                         { return 1 }
func (v *fakeView) Brokers() []wire.Broker {
	return []wire.Broker{{ID: 1, Host: "127.0.0.1", Port: 9092}}
}

func (v *fakeView) TopicByID(wire.TopicID) (wire.Topic, bool) { return wire.Topic{}, false }

func (v *fakeView) Partition(wire.TopicID, int32) (wire.Partition, bool) { return v.partition, true }

func (v *fakeView) Topic(name string) (wire.Topic, bool) {
	for _, topic := range v.topics {
		if topic.Name == name {
			return topic, true
		}
	}
	return wire.Topic{}, false
}

func (v *fakeView) TopicNames() []string {
	var names []string
	for _, topic := range v.topics {
		names = append(names, topic.Name)
	}
	return names
}

func newFakeBroker() *fakeBroker {
	orders, access := wire.TopicID{1}, wire.TopicID{2}
	security := newFakeSecurity()
	return &fakeBroker{
		security: security,
		view: &fakeView{
			security: security,
			topics: []wire.Topic{
				{Name: "access-log", ID: access, Partitions: 6},
				{Name: "orders", ID: orders, Partitions: 1},
			},
			partition: wire.Partition{Leader: 1, LeaderEpoch: 4, Replicas: []wire.BrokerID{1}, ISR: []wire.BrokerID{1}},
		},
		report: &wire.ClusterReport{
			Cluster: wire.ClusterDescription{
				Brokers: []wire.ClusterBroker{{Broker: wire.Broker{ID: 1, Host: "127.0.0.1", Port: 9092}, ClusterAddress: "127.0.0.1:7946", Standing: wire.BrokerOnline}},
				Quorum:  wire.Quorum{Leader: 1, Voters: []wire.QuorumMember{{Broker: 1}}},
			},
			Health: wire.ClusterHealth{Healthy: true, MayLose: 1},
		},
		stored: fakeTopics{partitions: map[wire.TopicPartition]*wire.BrowsedPartition{
			{Topic: orders, Partition: 0}: {LogStartOffset: 1000, HighWatermark: 1235567, LastStableOffset: 1235567, Bytes: 5 << 19},
		}},
	}
}

// serve starts a console on a free port of loopback and returns its address.
func serve(t *testing.T, source Source) string {
	t.Helper()
	config := DefaultConfig()
	config.Version, config.Warnings = "v1.2.3", func() []string { return []string{"the port is open"} }
	listener := listen(t)
	serveOn(t, listener, source, config)
	return listener.Addr().String()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// serveOn starts a console, and stops it at the end of the test.
func serveOn(t *testing.T, listener net.Listener, source Source, config Config) *Console {
	t.Helper()
	metrics := make(map[string]http.Handler)
	for _, path := range []string{"/metrics", "/metrics/kafka", "/public_metrics"} {
		metrics[path] = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "troupe_test_total 0") })
	}
	console, err := New(source, metrics, slog.New(slog.DiscardHandler), config)
	if err != nil {
		t.Fatal(err)
	}
	started, ended := make(chan struct{}), make(chan error, 1)
	console.server.BaseContext = func(net.Listener) context.Context {
		close(started)
		return context.Background()
	}
	go func() { ended <- console.Serve(listener) }()
	<-started // some tests call the handler, which Serve sets
	t.Cleanup(func() {
		if err := console.Shutdown(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("error of Serve after Shutdown = %v, want nil", err)
		}
	})
	return console
}

// get returns status, headers and body of an answer.
func get(t *testing.T, request *http.Request) (int, http.Header, string) {
	t.Helper()
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, response.Header, string(body)
}

// wantTexts fails the test for each text that the page at a path lacks.
func wantTexts(t *testing.T, path, body string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(body, text) {
			t.Errorf("%s does not have the text %q:\n%s", path, text, body)
		}
	}
}

func request(t *testing.T, method, url string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestEachPathReturnsItsContent(t *testing.T) {
	address := serve(t, newFakeBroker())
	for _, c := range []struct {
		path   string
		status int
		want   string
	}{
		{"/healthz", 200, "ok\n"},
		{"/readyz", 200, "ready\n"},
		{"/metrics", 200, "troupe_test_total 0"},
		{"/metrics/kafka", 200, "troupe_test_total 0"},
		{"/public_metrics", 200, "troupe_test_total 0"},
		{"/debug/pprof/", 200, `<a href="/debug/pprof/goroutine" download="goroutine.pprof">`},
		{"/debug/pprof/", 200, `<a class="name" href="/">`},
		{"/debug/pprof/goroutine?debug=1", 200, "goroutine profile"},
		{"/console.css", 200, "color-scheme"},
		{"/", 200, "MkU3OEVBNTcwNTJENDM2Qg"},
		{"/", 200, "v1.2.3"},
		{"/", 200, "Warning: the port is open."},
		{"/console.js", 200, "data-live"},
		{"/", 200, "survives the failure of any broker"},
		{"/brokers", 200, "127.0.0.1:7946"},
		{"/brokers/1", 200, "127.0.0.1:7946"},
		{"/brokers/1", 200, `<a href="/topics/access-log">access-log/5</a>`},
		{"/brokers/1", 200, "Broker 1 and its disks are fine."},
		{"/brokers/7", 404, "There is no broker with this id."},
		{"/topics", 200, `<a href="/topics/access-log">access-log</a>`},
		{"/topics", 200, "1\u202f234\u202f567"},
		{"/topics", 200, "2.5\u00a0MiB"},
		{"/topics?filter=ord", 200, "1 of 2"},
		{"/topics?filter=nothing", 200, "No topic has “nothing” in its name."},
		{"/?filter=ord", 200, "1 of 2"}, // redirects to /topics, since older versions had the list of topics on this page
		{"/topics/orders", 200, "1\u202f235\u202f567"},
		{"/topics/orders", 200, "2.5\u00a0MiB"},
		{"/topics/orders", 200, "Every key has its default."},
		{"/topics/orders", 200, `<span class="replica leader">leader</span>`},
		{"/topics/access-log", 200, "Broker 7 cannot be reached."},
		{"/topics/missing", 404, "no topic <code>missing</code>"},
		{"/actors", 200, "leads in leader epoch 4"},
		{"/actors?filter=nothing", 200, "No actor has “nothing” in its name."},
		{"/elsewhere", 404, "not found"},
	} {
		status, _, body := get(t, request(t, http.MethodGet, "http://"+address+c.path))
		if status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("GET %s = %d, want %d with %q in\n%s", c.path, status, c.status, c.want, body)
		}
	}
}

func TestPagesSayWhatHappensIfBrokerFails(t *testing.T) {
	broker := newFakeBroker()
	broker.next = wire.Outlook{Topic: "orders", Broker: 1, Leader: 2, State: wire.StateWarning, Text: "Broker 2 leads next, but producers wait."}
	broker.diagnosis.Outlooks = []wire.Outlook{broker.next}
	address := serve(t, broker)
	const next = `<a href="/explain?topic=orders&amp;partition=0" title="Broker 2 leads next, but producers wait.">broker 2 would lead, acks=all would fail</a>`
	for path, wants := range map[string][]string{
		"/topics/orders":                    {next},
		"/brokers/1":                        {"If broker 1 fails now", "Clients cannot use some partitions.", next},
		"/explain?topic=orders&partition=0": {"If a broker fails now", "Broker 2 leads next, but producers wait."},
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		wantTexts(t, path, body, wants...)
	}
}

func TestTopicWithoutLeaderIsShownOffline(t *testing.T) {
	broker := newFakeBroker()
	broker.view.(*fakeView).partition.Leader, broker.stored.partitions = wire.NoBroker, nil
	address := serve(t, broker)
	for path, want := range map[string]string{
		"/topics":        `<span class="bad">1 offline</span>`,
		"/topics/orders": `<td colspan="3" class="bad"><a class="bad" href="/explain?topic=orders&amp;partition=0" title="Why?">offline</a></td>`,
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		wantTexts(t, path, body, want)
	}
}

func TestTopicWithUnreachableLeaderIsShownOffline(t *testing.T) {
	broker := newFakeBroker()
	two := []wire.BrokerID{1, 2}
	broker.view.(*fakeView).partition = wire.Partition{Leader: 2, Replicas: two, ISR: two, Offline: two[1:]}
	broker.stored.partitions = nil
	address := serve(t, broker)
	for path, want := range map[string]string{
		"/":              `<dt>Offline partitions</dt><dd><span class="bad">7</span></dd>`,
		"/topics/orders": `<td colspan="3" class="bad"><a class="bad" href="/explain?topic=orders&amp;partition=0" title="Why?">offline</a></td>`,
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		wantTexts(t, path, body, want)
	}
}

func TestTopicPageShowsConfigsWithOriginAndDefault(t *testing.T) {
	broker := newFakeBroker()
	own := "1000"
	given := "1"
	broker.configs = []wire.ConfigEntry{
		{Name: "retention.ms", Value: &own, Source: wire.SourceDynamicTopic, Synonyms: []wire.ConfigSynonym{
			{Name: "retention.ms", Value: &own, Source: wire.SourceDynamicTopic}, {Name: "log.retention.hours", Value: &given, Source: wire.SourceDefault},
		}},
		{Name: "segment.ms", Value: &own, Source: wire.SourceDefault, Synonyms: []wire.ConfigSynonym{
			{Name: "segment.ms", Value: &own, Source: wire.SourceDefault}, {Name: "log.roll.hours", Value: &given, Source: wire.SourceDefault},
		}},
		{Name: "preallocate", Value: &given, Source: wire.SourceDefault},
		{Name: "secret", Sensitive: true, Source: wire.SourceStaticBroker},
	}
	address := serve(t, broker)
	_, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/topics/orders"))
	wantTexts(t, "/topics/orders", body,
		`retention.ms</code></a></td><td class="long"><code>1000</code></td><td>this topic</td><td class="long"><code>log.retention.hours=1</code></td>`,
		`<a href="/explain?topic=orders&amp;partition=0"`,
		`secret</code></a></td><td class="long">hidden</td><td>this broker, at its start</td>`,
		`segment.ms</code></a></td><td class="long"><code>1000</code></td><td>this topic, as its default</td><td class="long"><code>1000</code></td>`,
		"1 key with its default<",
	)
}

func TestEveryLinkOfPagesWorks(t *testing.T) {
	address := serve(t, newFakeBroker())
	links, followed := regexp.MustCompile(`href="([^"]+)"`), make(map[string]bool)
	for _, path := range []string{"/", "/topics", "/groups", "/actors", "/actors?broker=1", "/brokers", "/brokers/1", "/brokers/7", "/access", "/access/user?name=alice", "/access/limits", "/access/clients", "/topics/orders", "/topics/missing"} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		for _, link := range links.FindAllStringSubmatch(body, -1) {
			if followed[link[1]] {
				continue
			}
			followed[link[1]] = true
			if status, _, _ := get(t, request(t, http.MethodGet, "http://"+address+html.UnescapeString(link[1]))); status != http.StatusOK {
				t.Errorf("status of link %s on page %s = %d, want 200", link[1], path, status)
			}
		}
	}
}

func TestReadyzReturnsReason(t *testing.T) {
	broker := newFakeBroker()
	broker.notReady, broker.view = errors.New("recovering 3 of 10 partitions"), nil
	address := serve(t, broker)
	status, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/readyz"))
	if status != http.StatusServiceUnavailable || body != "not ready: recovering 3 of 10 partitions\n" {
		t.Errorf("/readyz = %d %q, want 503 with the reason", status, body)
	}
	if status, _, _ := get(t, request(t, http.MethodGet, "http://"+address+"/healthz")); status != http.StatusOK {
		t.Errorf("/healthz of a broker that is not ready = %d, want 200, because the process answers", status)
	}
	for path, want := range map[string]int{"/": 200, "/topics/orders": 503} {
		status, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		if status != want || !strings.Contains(body, "recovering 3 of 10 partitions") {
			t.Errorf("%s without metadata = %d, want %d with the reason:\n%s", path, status, want, body)
		}
	}
}

func TestPagesEscapeNames(t *testing.T) {
	const evil = `<script>alert("x")</script>`
	broker := newFakeBroker()
	broker.view.(*fakeView).topics[0].Name = evil
	broker.notReady = errors.New(evil)
	address := serve(t, broker)
	for _, path := range []string{"/", "/topics", "/brokers", "/actors?filter=%3Cscript%3E", "/topics?filter=%3Cscript%3E", "/topics/%3Cscript%3E", "/topics/%3Cscript%3Ealert(%22x%22)%3C%2Fscript%3E"} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		if strings.Contains(body, "<script>") {
			t.Errorf("%s has a script element from the name of a topic or from an error, want it escaped:\n%s", path, body)
		}
	}
}

func TestPagesHaveSecurityHeaders(t *testing.T) {
	address := serve(t, newFakeBroker())
	_, header, _ := get(t, request(t, http.MethodGet, "http://"+address+"/"))
	for name, want := range map[string]string{
		"Content-Security-Policy": "default-src 'none'",
		"X-Content-Type-Options":  "nosniff",
		"X-Frame-Options":         "DENY",
		"Cache-Control":           "no-store",
	} {
		if !strings.Contains(header.Get(name), want) {
			t.Errorf("header %s = %q, want %q in it", name, header.Get(name), want)
		}
	}
}

func TestPathsWithoutFormRefusePost(t *testing.T) {
	address := serve(t, newFakeBroker())
	for _, path := range []string{"/", "/healthz", "/metrics", "/topics/orders", "/debug/pprof/"} {
		if status, _, _ := get(t, request(t, http.MethodPost, "http://"+address+path)); status != http.StatusMethodNotAllowed {
			t.Errorf("status of POST %s = %d, want %d", path, status, http.StatusMethodNotAllowed)
		}
	}
}

func TestLoopbackServerRefusesForeignHostNames(t *testing.T) {
	address := serve(t, newFakeBroker())
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{
		address:                    200,
		"localhost:" + port:        200,
		"localhost":                200,
		"[::1]:" + port:            200,
		"evil.example.com":         421,
		"evil.example.com:" + port: 421,
		"localhost.example.com":    421,
	} {
		r := request(t, http.MethodGet, "http://"+address+"/")
		r.Host = host
		if status, _, _ := get(t, r); status != want {
			t.Errorf("status for the host name %s = %d, want %d", host, status, want)
		}
	}
}

func TestLongListsHaveSeveralPages(t *testing.T) {
	broker := newFakeBroker()
	view := broker.view.(*fakeView)
	for i := range 2*pageRows + 5 {
		view.topics = append(view.topics, wire.Topic{Name: fmt.Sprintf("many-%04d", i), Partitions: 1})
	}
	view.topics[0].Partitions = 2*pageRows + 5
	address := serve(t, broker)
	for path, row := range map[string]string{"/topics?filter=many-": `href="/topics/many-`, "/topics/access-log?": `scope="row"`} {
		for page, want := range map[string]int{"": pageRows, "&page=2": pageRows, "&page=3": 5, "&page=9": 5, "&page=-1": pageRows} {
			_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path+page))
			if rows := strings.Count(body, row); rows != want || !strings.Contains(body, "of 205") {
				t.Errorf("rows on %s%s = %d, want %d of 205", path, page, rows, want)
			}
		}
	}
}

func TestPageHidesValuesOfSettingsInCommandLine(t *testing.T) {
	args := []string{"troupe", "broker", "--data=d", "--set", "ssl.key.password=opensesame", "--set=ssl.keystore.password=open=sesame", "--set"}
	want := []string{"troupe", "broker", "--data=d", "--set", "ssl.key.password=hidden", "--set=ssl.keystore.password=hidden", "--set"}
	if got := withoutSettings(args); !slices.Equal(got, want) {
		t.Errorf("command line on the page = %q, want %q", got, want)
	}
}
