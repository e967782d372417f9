package console

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// fakeTopics implements Topics. It remembers the changes that the console requests.
type fakeTopics struct {
	partitions map[wire.TopicPartition]*wire.BrowsedPartition
	slow       bool               // a request covers only 40 offsets of each partition
	browsing   func(*wire.Browse) // called before each request; may be nil
	changes    []any
	err        error // result of all changes
}

// sentCopy is a record that was produced.
type sentCopy struct {
	partition  int32
	key, value string
	tombstone  bool
	headers    int
}

func (f *fakeTopics) Browse(_ context.Context, q *wire.Browse) []wire.BrowsedPartition {
	if f.browsing != nil {
		f.browsing(q)
	}
	browsed := make([]wire.BrowsedPartition, len(q.Ranges))
	for i, r := range q.Ranges {
		p := f.partitions[wire.TopicPartition{Topic: q.Topic, Partition: r.Partition}]
		if p == nil {
			browsed[i].Err = wire.Errorf(wire.LeaderNotAvailable, "broker 7 cannot be reached")
			continue
		}
		got := *p
		got.From = min(max(r.From, p.LogStartOffset), p.HighWatermark)
		if got.Before = p.HighWatermark; r.Before != wire.NoOffset {
			got.Before = min(r.Before, p.HighWatermark)
		}
		if f.slow && q.Backwards {
			got.From = max(got.From, got.Before-40)
		} else if f.slow {
			got.Before = min(got.From+40, got.Before)
		}
		got.Records = slices.DeleteFunc(slices.Clone(p.Records), func(r wire.BrowsedRecord) bool {
			return r.Offset < got.From || r.Offset >= got.Before || len(q.Keys) > 0 && !bytes.Equal(r.Key, q.Keys[0])
		})
		if extra := len(got.Records) - q.Limit; extra > 0 && q.Backwards {
			got.Records = got.Records[extra:]
			got.From = got.Records[0].Offset
		} else if extra > 0 && q.Limit > 0 {
			got.Records = got.Records[:q.Limit]
			got.Before = got.Records[q.Limit-1].Offset + 1
		}
		for j := range got.Records {
			r := &got.Records[j]
			r.Value = r.Value[:min(len(r.Value), q.Cut)]
		}
		browsed[i] = got
	}
	return browsed
}

func (f *fakeTopics) ListOffsetsElsewhere(_ context.Context, queries []wire.ListOffsets) []wire.ListedOffset {
	listed := make([]wire.ListedOffset, len(queries))
	for i, q := range queries {
		listed[i].Offset = wire.NoOffset
		if p := f.partitions[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]; p != nil {
			if at := slices.IndexFunc(p.Records, func(r wire.BrowsedRecord) bool { return r.Timestamp >= q.Timestamp }); at >= 0 {
				listed[i].Offset = p.Records[at].Offset
			}
		}
	}
	return listed
}

func (f *fakeTopics) Produce(p *wire.Produce) {
	_ = record.Iterate(p.Batches, 1<<20, func(r record.Record) error {
		f.changes = append(f.changes, sentCopy{p.Partition, string(r.Key), string(r.Value), r.Value == nil, len(r.Headers)})
		return nil
	})
	p.Done.ProduceDone(p.Slot, wire.ProduceReply{Err: f.err, BaseOffset: 7})
}

func (f *fakeTopics) Validation() record.Registry { return absentRegistry{} }

type absentRegistry struct{}

func (absentRegistry) Known() record.Subjects            { return nil }
func (absentRegistry) Current() (record.Subjects, error) { return nil, wire.LeaderNotAvailable }

func (f *fakeTopics) CreateTopics(_ context.Context, topics []wire.NewTopic, _ bool) []wire.CreatedTopic {
	f.changes = append(f.changes, topics[0])
	return []wire.CreatedTopic{{Name: topics[0].Name, Err: f.err}}
}

func (f *fakeTopics) DeleteTopics(_ context.Context, refs []wire.TopicRef) []wire.DeletedTopic {
	f.changes = append(f.changes, refs[0])
	return []wire.DeletedTopic{{Name: refs[0].Name, Err: f.err}}
}

func (f *fakeTopics) CreatePartitions(_ context.Context, more []wire.MorePartitions, _ bool) []error {
	f.changes = append(f.changes, more[0])
	return []error{f.err}
}

func (f *fakeTopics) AlterConfigs(_ context.Context, changes []wire.AlterConfigs, _ bool) []error {
	f.changes = append(f.changes, changes[0])
	return []error{f.err}
}

func TestFormsChangeTopics(t *testing.T) {
	broker := newFakeBroker()
	address, b, week := "http://"+serve(t, broker), newBrowser(t), "604800000"
	config := wire.AlterConfigs{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, Changes: []wire.ConfigChange{{Name: "retention.ms", Value: &week}}}
	reset := config
	reset.Changes = []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpDelete}}
	for _, c := range []struct {
		path string
		form url.Values
		want any    // the change; nil: refused
		next string // page after the change, or a part of the error message
	}{
		{"/topics", url.Values{"name": {" orders "}}, wire.NewTopic{Name: "orders", Partitions: -1, ReplicationFactor: -1}, "/topics/orders"},
		{
			"/topics",
			url.Values{"name": {"orders"}, "partitions": {"6"}, "replicas": {"3"}, "configs": {"\r\nretention.ms = 7d\r\n"}},
			wire.NewTopic{Name: "orders", Partitions: 6, ReplicationFactor: 3, Configs: []wire.ConfigValue{{Name: "retention.ms", Value: &week}}},
			"/topics/orders",
		},
		{"/topics", url.Values{"name": {"orders"}, "partitions": {"many"}}, nil, `The number of partitions is &#34;many&#34;`},
		{"/topics", url.Values{"name": {"orders"}, "replicas": {"0"}}, nil, `The number of replicas is &#34;0&#34;`},
		{"/topics", url.Values{"name": {"orders"}, "configs": {"retention.ms"}}, nil, `write one key=value in each line`},
		{"/topics/orders/config", url.Values{"key": {"retention.ms"}, "value": {week}}, config, "/topics/orders"},
		{"/topics/orders/config", url.Values{"key": {"retention.ms"}, "value": {" 7 days "}}, config, "/topics/orders"},
		{"/topics/orders/config", url.Values{"key": {"retention.ms"}, "value": {"soon"}}, nil, `Retention.ms: &#34;soon&#34; is not a duration; write one like 90s, 30m, 12h or 7d`},
		{"/topics/orders/config", url.Values{"key": {"retention.ms"}, "value": {week}, "reset": {"1"}}, reset, "/topics/orders"},
		{"/topics/orders/partitions", url.Values{"partitions": {"12"}}, wire.MorePartitions{Topic: "orders", Count: 12}, "/topics/orders"},
		{"/topics/orders/partitions", url.Values{"partitions": {"<b>"}}, nil, "&lt;b&gt;"},
		{"/topics/orders/delete", url.Values{"confirm": {"orders"}}, wire.TopicRef{Name: "orders"}, "/topics"},
		{"/topics/orders/delete", url.Values{"confirm": {"order"}}, nil, "type its name, orders, to delete it"},
		// To update elements with the attribute data-live, console.js loads the page again. That is impossible for the answer
		// to a form, so the element must not have the attribute there.
		{"/topics/orders/delete", url.Values{}, nil, `<div id="live">`},
	} {
		broker.stored.changes = nil
		status, path, body := b.do(http.MethodPost, address+c.path, c.form)
		if c.want == nil {
			if status != http.StatusBadRequest || len(broker.stored.changes) != 0 || !strings.Contains(body, c.next) {
				t.Errorf("POST %s with %v = %d and changes %v, want 400 with %q in\n%s", c.path, c.form, status, broker.stored.changes, c.next, body)
			}
			continue
		}
		if status != http.StatusOK || path != c.next || !reflect.DeepEqual(broker.stored.changes, []any{c.want}) {
			t.Errorf("POST %s with %v = %d at %s and changes %+v, want %+v and then %s", c.path, c.form, status, path, broker.stored.changes, c.want, c.next)
		}
		broker.stored.err = wire.Errorf(wire.PolicyViolation, "the cluster is full")
		if status, _, body := b.do(http.MethodPost, address+c.path, c.form); status != http.StatusBadRequest || !strings.Contains(body, "The cluster is full.") {
			t.Errorf("POST %s that the controller refuses = %d, want 400 with the reason in\n%s", c.path, status, body)
		}
		broker.stored.err = nil
	}
}

func TestFormsNeedPermissions(t *testing.T) {
	s, b := newSecured(t, false, nil), newBrowser(t)
	b.logIn(s, "viewer", "viewer", "/")
	for path, form := range map[string]url.Values{
		"/topics":                   {"name": {"new"}},
		"/topics/orders/config":     {"key": {"retention.ms"}, "value": {"1"}},
		"/topics/orders/partitions": {"partitions": {"12"}},
		"/topics/orders/delete":     {"confirm": {"orders"}},
		"/topics/orders/records":    {"value": {"x"}},
	} {
		if status, _, body := b.do(http.MethodPost, s.url+path, form); status != http.StatusForbidden || !strings.Contains(body, "User:viewer has no permission for") {
			t.Errorf("POST %s by a viewer = %d, want 403 with the missing permission in\n%s", path, status, body)
		}
		if status, _, _ := b.do(http.MethodPost, s.url+path, form, "Sec-Fetch-Site", "cross-site"); status != http.StatusForbidden {
			t.Errorf("POST %s from another site = %d, want 403", path, status)
		}
	}
	if len(s.broker.stored.changes) != 0 {
		t.Errorf("changes by a viewer = %v, want none", s.broker.stored.changes)
	}
}

// Many operators open the admin port so that Prometheus can read the metrics from another machine. Without an authorizer, such a port
// must show no records and allow no changes.
func TestPublicPortWithoutAuthorizerShowsNoRecordsAndChangesNothing(t *testing.T) {
	broker, listener, b := withRecords(), listen(t), newBrowser(t)
	serveOn(t, publicListener{listener}, broker, DefaultConfig())
	for path, want := range map[string]int{
		"/topics": 200, "/topics/orders": 200, "/topics/orders/records": 403, "/topics/orders/records/0/20": 403, "/topics/orders/records/0/20/value": 403,
	} {
		if status, _, body := b.do(http.MethodGet, "http://"+listener.Addr().String()+path, nil); status != want || strings.Contains(body, "&#34;n&#34;") {
			t.Errorf("%s on an open port = %d, want %d and no records", path, status, want)
		}
	}
	status, _, body := b.do(http.MethodPost, "http://"+listener.Addr().String()+"/topics/orders/delete", url.Values{"confirm": {"orders"}})
	if status != http.StatusForbidden || len(broker.stored.changes) != 0 || !strings.Contains(body, "set up users and an authorizer") {
		t.Errorf("deletion of a topic on an open port = %d and changes %v, want 403, no changes, and what to do in\n%s",
			status, broker.stored.changes, body)
	}
}
