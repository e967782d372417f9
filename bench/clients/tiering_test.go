package clients

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/seaweed"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/bucket"
)

const (
	tieredTopic = "history"
	tieredSteps = 30 // number of transactions, and about the number of objects
)

// Each reading begins after a kill of all brokers, so no cache has a record. The leader is then killed while it waits for
// a download. That is after the search by time, since franz-go and librdkafka pass a broken search on as an error.
func TestClientsReadHistoryFromSeaweedFSWhileBrokersAreKilled(t *testing.T) {
	skipWithBootstrap(t)
	c := startTieredCluster(t)
	all, committed := c.writeHistory(t)
	aborted := all[len(all)/2:]
	aborted = aborted[slices.IndexFunc(aborted, func(r record) bool { return string(*r.Key) == "abort" })+3:]
	later := committed[slices.IndexFunc(committed, func(r record) bool { return r.Offset > aborted[0].Offset }):]
	readings := []struct {
		name   string
		how    request
		killAt int // number of the download
		want   []record
	}{
		{"read_uncommitted", request{From: "beginning"}, tieredSteps * 2 / 3, all},
		{"read_committed", request{From: "beginning", Committed: true}, tieredSteps * 2 / 3, committed},
		{"from the time of an aborted record", request{From: "timestamp", At: aborted[0].Timestamp, Committed: true}, tieredSteps / 5, later},
	}
	for _, name := range []string{"franz-go", "java", "confluent-kafka"} {
		k := kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })]
		for _, reading := range readings {
			t.Run(name+"/"+reading.name, func(t *testing.T) {
				c.restartAll(t)
				r := reading.how
				r.Op, r.Topic, r.Count = "consume", tieredTopic, len(reading.want)
				c.killLeaderAt(reading.killAt)
				a, err := k.open(t, c.Kafka()).do(t.Context(), r)
				if err != nil || len(a.Records) != r.Count {
					t.Fatalf("consume = %d records, %v; want %d", len(a.Records), err, r.Count)
				}
				for i, want := range reading.want {
					if got := a.Records[i]; got.Offset != want.Offset || got.Timestamp != want.Timestamp || !sameBytes(got.Value, want.Value) {
						t.Fatalf("record %d = %s, want %s", i, show(got), show(want))
					}
				}
				if !slices.ContainsFunc(c.Members, func(m *testbed.Member) bool { return !m.Alive() }) {
					t.Errorf("all brokers run, want a kill of the leader at download %d", reading.killAt)
				}
			})
		}
	}
}

// tieredCluster has three brokers, which reach SeaweedFS through a proxy of the test.
type tieredCluster struct {
	*testbed.Cluster
	admin *kadm.Client

	mu        sync.Mutex // held during a kill, so that further downloads wait
	countdown int        // downloads until the kill of the leader
}

func startTieredCluster(t *testing.T) *tieredCluster {
	_, access := seaweed.StartServer(t)
	target, err := url.Parse(access.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	c, forward := new(tieredCluster), httputil.NewSingleHostReverseProxy(target)
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && bucket.HasRecords(r.URL.Path) {
			c.beforeDownload(t)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	c.Cluster = startThree(t,
		"--set", "remote.storage.url=s3://backups/tiers", "--set", "remote.storage.s3.endpoint="+proxy.URL,
		"--set", "remote.storage.s3.access.key.id="+access.AccessKeyID,
		"--set", "remote.storage.s3.secret.access.key="+access.SecretAccessKey.Reveal(),
		"--set", "remote.log.manager.task.interval.ms=100", "--set", "log.retention.check.interval.ms=100", "--set", "store.delete.delay.ms=0")
	if c.admin, err = kadm.NewOptClient(kgo.SeedBrokers(c.Addresses()...), kgo.MetadataMinAge(50*time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.admin.Close)
	return c
}

func (c *tieredCluster) killLeaderAt(download int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countdown = download
}

func (c *tieredCluster) beforeDownload(t *testing.T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.countdown--; c.countdown != 0 {
		return
	}
	view, err := c.Members[0].View(t.Context(), tieredTopic)
	if err != nil || view.Partitions[0].Leader < 0 {
		t.Errorf("cluster during a download = %+v, %v; want a leader", view, err)
		return
	}
	c.Member(view.Partitions[0].Leader).Process().Kill()
}

func (c *tieredCluster) restartAll(t *testing.T) {
	c.killLeaderAt(0)
	testbed.KillAll(c.Members...)
	if err := testbed.StartAll(t.Context(), c.Members...); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Members {
		eventually(t, "all replicas are in sync", func() bool {
			view, err := m.View(t.Context(), tieredTopic)
			return err == nil && view.Whole(len(c.Members))
		})
	}
}

// writeHistory writes overlapping transactions, so that each one has records in several objects. The key of a record is
// the outcome of its transaction. writeHistory returns once the records are only in the store.
func (c *tieredCluster) writeHistory(t *testing.T) (all, committed []record) {
	configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.bytes": new("0"), "internal.segment.bytes": new("32768")}
	if _, err := c.admin.CreateTopic(t.Context(), 1, 3, configs, tieredTopic); err != nil {
		t.Fatal(err)
	}
	producers := []client{openFranzMember(t, c.Kafka()), openFranzMember(t, c.Kafka())}
	var next int64
	first := time.Now().Add(30 * time.Minute).UnixMilli() // later than the markers, which a search by time also finds
	write := func(transaction int, ends bool) {
		outcome := []string{"commit", "abort", "commit"}[transaction%3]
		r := request{ID: fmt.Sprint("writer-", transaction%2), Topic: tieredTopic}
		for range 20 {
			r.Records = append(r.Records, record{Offset: next, Timestamp: first + next, Key: new([]byte(outcome)), Value: new(randomBytes(1000))})
			next++
		}
		if all = append(all, r.Records...); outcome == "commit" {
			committed = append(committed, r.Records...)
		}
		if ends {
			r.End, next = outcome, next+1 // the marker has an offset
		}
		transact(t, producers[transaction%2], r)
		c.awaitOffset(t, "log end", c.admin.ListEndOffsets, next)
	}
	write(0, false)
	for i := 1; i < tieredSteps; i++ {
		stable := next
		write(i, false)
		write(i-1, true)
		c.awaitOffset(t, "last uploaded offset", c.admin.ListLatestRemoteOffsets, stable-35) // a segment has up to 32 records
	}
	write(tieredSteps-1, true)
	c.awaitOffset(t, "local start", c.admin.ListLocalLogStartOffsets, next)
	return all, committed
}

func (c *tieredCluster) awaitOffset(t *testing.T, what string, list func(context.Context, ...string) (kadm.ListedOffsets, error), least int64) {
	t.Helper()
	eventuallyWithin(t, 2*time.Minute, fmt.Sprintf("the %s reaches %d", what, least), func() bool {
		listed, err := list(t.Context(), tieredTopic)
		return errors.Join(err, listed.Error()) == nil && listed[tieredTopic][0].Offset >= least
	})
}
