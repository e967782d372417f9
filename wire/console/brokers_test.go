package console

import (
	"context"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// AlterReassignments adds the requested reassignment to f.changes, and returns f.err as its result.
func (f *fakeTopics) AlterReassignments(_ context.Context, req wire.AlterReassignments) ([]wire.PartitionOutcome, error) {
	f.changes = append(f.changes, req.Partitions[0])
	return []wire.PartitionOutcome{{Err: f.err}}, nil
}

// fakeTransactions implements Transactions.
type fakeTransactions struct {
	open  []wire.OpenTransaction
	ended []any // transactional id or producer of each aborted transaction
	err   error // result of each abort
}

func (f *fakeTransactions) OpenTransactions(context.Context, bool) wire.OpenTransactions {
	return wire.OpenTransactions{Transactions: f.open}
}

func (f *fakeTransactions) AskTransaction(_ context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	if init, ok := q.(*wire.InitProducerID); ok {
		f.ended = append(f.ended, *init.TransactionalID)
		return &wire.TransactionProducer{Err: f.err}, nil
	}
	for i := range f.open {
		if f.open[i].ID == q.Transaction() {
			return &f.open[i].TransactionDescription, nil
		}
	}
	return &wire.TransactionDescription{Err: wire.Errorf(wire.TransactionalIDNotFound, "there is no transactional id %q", q.Transaction())}, nil
}

func (f *fakeTransactions) WriteMarkers(_ context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	f.ended = append(f.ended, q.Markers[0].Identity)
	return wire.WrittenMarkers{Markers: []wire.WrittenMarker{{Errs: []error{f.err}}}}
}

const gib = 1 << 30

// newBusyBroker returns a broker of a cluster in which one broker is fenced. The cluster has nearly full and failed disks,
// reassignments, and an open and a hanging transaction.
func newBusyBroker(now time.Time) *fakeBroker {
	b := newFakeBroker()
	b.report.Cluster.Brokers = append(b.report.Cluster.Brokers, wire.ClusterBroker{Broker: wire.Broker{ID: 2, Fenced: true}, Standing: wire.BrokerFenced})
	b.report.Missing = []wire.MissingReport{{Broker: 2, Reason: "it is fenced"}}
	b.report.Brokers = []wire.BrokerReport{{Broker: 1, Started: now.Add(-3 * time.Hour), Disks: []wire.Disk{
		{Path: "/data", Total: 100 * gib, Free: 50 * gib, Growth: wire.DiskGrowth{Bytes: 1 * gib, During: time.Hour}},
		{Path: "/more", Total: 100 * gib, Free: 18 * gib},
		{Path: "/lost", Err: wire.KafkaStorageError, Total: -1, Free: -1},
	}}}
	b.report.Moves = []wire.Move{
		{Topic: "orders", Adding: []wire.BrokerID{2}, Removing: []wire.BrokerID{1}, Copied: gib, Size: 4 * gib},
		{Topic: "access-log", Partition: 5, Adding: []wire.BrokerID{2}, Copied: -1, Size: -1},
	}
	b.report.Troubled = []wire.TroubledPartition{{Topic: "orders", Offline: true}, {Topic: "access-log", Partition: 3}}
	b.view.(*fakeView).partition.Adding = []wire.BrokerID{2}
	at := []wire.TopicNamePartition{{Topic: "orders"}}
	b.transactions.open = []wire.OpenTransaction{
		{TransactionDescription: wire.TransactionDescription{
			ID: "billing-1", State: wire.TransactionOngoing, Identity: wire.ProducerIdentity{Producer: 41}, Started: now.Add(-3 * time.Minute), Partitions: at,
			ClientID: "billing", ClientHost: "/10.0.0.7",
		}},
		{TransactionDescription: wire.TransactionDescription{Identity: wire.ProducerIdentity{Producer: 42, Epoch: 3}, Started: now.Add(-2 * time.Hour), Partitions: at}, Hanging: true},
	}
	return b
}

func TestBrokersPageShowsDisksReassignmentsAndTransactions(t *testing.T) {
	address := serve(t, newBusyBroker(time.Now()))
	for path, wants := range map[string][]string{
		"/brokers": {
			"no report: it is fenced",
			"full in 2\u00a0days at the growth of the last hour",
			`<a href="/explain?topic=orders&amp;partition=0" title="Why?">orders/0</a> <span class="bad">offline</span>`,
			`<a href="/explain?topic=access-log&amp;partition=3" title="Why?">access-log/3</a> <span class="warn">under-replicated</span>`,
			"25&nbsp;%", "1.0\u00a0GiB</td><td class=\"n\">4.0\u00a0GiB", "unknown: a broker does not report its progress",
			"billing-1", "3\u00a0min", "billing <small>10.0.0.7</small>", `<a href="/topics/orders/records?partition=0">orders/0</a>`, ">hanging<",
		},
		"/": {
			"<a href=\"/brokers/1#disks\">A disk of broker 1 will be full in 2\u00a0days.</a>", `class="health note"`,
			`<a href="/brokers/1#disks">broker 1, /more</a>`, "82&nbsp;%",
			`<a href="/explain?topic=orders&amp;partition=0" title="Why?">orders/0</a> <span class="bad">offline</span>`,
		},
		"/brokers/2": {"missing: it is fenced", "Broker 2 leads no partition."},
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+address+path))
		wantTexts(t, path, body, wants...)
	}
}

func TestDisksOnSameMachineAreSharedIfSizeAndFreeSpaceMatch(t *testing.T) {
	row := func(id wire.BrokerID, address string, free ...int64) brokerRow {
		b := brokerRow{ClusterBroker: wire.ClusterBroker{ClusterAddress: address}}
		for _, f := range free {
			b.Disks = append(b.Disks, diskRow{Disk: wire.Disk{Total: 100 * gib, Free: f * gib}, Broker: id})
		}
		return b
	}
	rows := []brokerRow{row(1, "10.0.0.1:7946", 50, 50), row(2, "10.0.0.1:7947", 50), row(3, "10.0.0.1:7948", 40), row(4, "10.0.0.2:7946", 50)}
	findShared(rows)
	for i, want := range [][]wire.BrokerID{{2}, {1}, nil, nil} {
		if got := rows[i].Disks[0].Shared; !reflect.DeepEqual(got, want) {
			t.Errorf("other brokers that use the disk of broker %d = %v, want %v", i+1, got, want)
		}
	}
}

func TestBrokersPageHidesReassignmentThatHasEnded(t *testing.T) {
	broker := newBusyBroker(time.Now())
	broker.view.(*fakeView).partition.Adding = nil
	address := serve(t, broker)
	if _, _, body := get(t, request(t, http.MethodGet, "http://"+address+"/brokers")); !strings.Contains(body, "No partition is being moved") {
		t.Errorf("the page shows a reassignment that has ended since the last report, want none:\n%s", body)
	}
}

func TestFormsCancelReassignmentsAndAbortTransactions(t *testing.T) {
	broker := newBusyBroker(time.Now())
	address, b := "http://"+serve(t, broker), newBrowser(t)
	const cancel, abort = "/brokers/reassignments/cancel", "/brokers/transactions/abort"
	for _, c := range []struct {
		path    string
		form    url.Values
		err     error // that the broker returns
		status  int
		want    any    // what was canceled or aborted, or nil
		problem string // error on the page, or ""
	}{
		{cancel, url.Values{"partition": {"access-log/5"}}, nil, 200, wire.Reassignment{Topic: "access-log", Partition: 5}, ""},
		// The reassignment has just ended.
		{cancel, url.Values{"partition": {"orders/0"}}, wire.NoReassignmentInProgress, 200, wire.Reassignment{Topic: "orders"}, ""},
		{cancel, url.Values{"partition": {"orders/0"}}, wire.Errorf(wire.NotController, "there is no controller"), 503, wire.Reassignment{Topic: "orders"}, "There is no controller."},
		{cancel, url.Values{"partition": {"orders"}}, nil, 400, nil, "is not a partition."},
		{cancel, nil, nil, 400, nil, "is not a partition."},
		{abort, url.Values{"id": {"billing-1"}}, nil, 200, "billing-1", ""},
		{abort, url.Values{"id": {"billing-1"}}, wire.ConcurrentTransactions, 200, "billing-1", ""}, // the markers are being written
		{abort, url.Values{"id": {"missing"}}, nil, 404, nil, "There is no transactional id"},
		{abort, url.Values{"producer": {"42"}, "epoch": {"3"}}, nil, 200, wire.ProducerIdentity{Producer: 42, Epoch: 3}, ""},
		{abort, url.Values{"producer": {"42"}, "epoch": {"4"}}, nil, 400, nil, "Producer 42 has no hanging transaction"},
		// This transaction does not hang: its coordinator will end it.
		{abort, url.Values{"producer": {"41"}, "epoch": {"0"}}, nil, 400, nil, "Producer 41 has no hanging transaction"},
		{abort, url.Values{"producer": {"x"}}, nil, 400, nil, "The form has neither"},
	} {
		broker.stored.changes, broker.transactions.ended = nil, nil
		broker.stored.err, broker.transactions.err = c.err, c.err
		status, path, body := b.do(http.MethodPost, address+c.path, c.form)
		var got any
		for _, change := range append(broker.stored.changes, broker.transactions.ended...) {
			got = change
		}
		if status != c.status || !reflect.DeepEqual(got, c.want) || !strings.Contains(body, c.problem) || c.problem == "" && path != "/brokers" {
			t.Errorf("POST %s with %v = %d at %s, ended %+v; want %d, ended %+v, and %q on the page:\n%s",
				c.path, c.form, status, path, got, c.status, c.want, c.problem, body)
		}
	}
}

func TestReassignmentsAndTransactionsNeedPermissions(t *testing.T) {
	s := newSecured(t, false, nil)
	busy := newBusyBroker(s.now)
	s.broker.report, s.broker.transactions = busy.report, busy.transactions
	s.view.partition = busy.view.(*fakeView).partition
	for user, c := range map[string]struct {
		secrets bool
		status  int
	}{"viewer": {false, 403}, "admin": {true, 200}} {
		b := newBrowser(t)
		b.logIn(s, user, user, "/")
		_, _, body := b.do(http.MethodGet, s.url+"/brokers", nil)
		for _, secret := range []string{"billing-1", "hanging", "/explain?topic=orders", "/brokers/reassignments/cancel", "/brokers/transactions/abort"} {
			if strings.Contains(body, secret) != c.secrets {
				t.Errorf("page for %s contains %q: %t, want %t", user, secret, !c.secrets, c.secrets)
			}
		}
		for path, form := range map[string]url.Values{
			"/brokers/reassignments/cancel": {"partition": {"orders/0"}}, "/brokers/transactions/abort": {"id": {"billing-1"}},
		} {
			if status, _, body := b.do(http.MethodPost, s.url+path, form); status != c.status {
				t.Errorf("status of %s for %s = %d, want %d:\n%s", path, user, status, c.status, body)
			}
		}
		if status, _, _ := b.do(http.MethodPost, s.url+"/brokers/transactions/abort", url.Values{"producer": {"42"}, "epoch": {"3"}}); status != c.status {
			t.Errorf("status of the abort of a hanging transaction for %s = %d, want %d", user, status, c.status)
		}
	}
	if len(s.broker.stored.changes) != 1 || len(s.broker.transactions.ended) != 2 {
		t.Errorf("canceled reassignments and aborted transactions = %v and %v, want one and two, all by admin",
			s.broker.stored.changes, s.broker.transactions.ended)
	}
}

// If many partitions are offline, the report of the cluster lists only some of them. The page then shows how many more are offline, and
// counts only those of topics that the user may see.
func TestNumberOfOfflinePartitionsExcludesHiddenTopics(t *testing.T) {
	s := newSecured(t, false, nil)
	s.broker.report.Troubled, s.broker.report.TroubledLeftOut = []wire.TroubledPartition{{Topic: "orders", Offline: true}}, 6
	s.view.partition.Leader, s.view.partition.ISR = wire.NoBroker, nil
	for user, want := range map[string]bool{"admin": true, "viewer": false} { // access-log has six partitions, and viewer may see no topic
		body := s.page(t, user, "/brokers")
		if shown := strings.Contains(body, "and 6 more"); shown != want {
			t.Errorf("page for %s contains \"and 6 more\": %t, want %t:\n%s", user, shown, want, body)
		}
	}
}
