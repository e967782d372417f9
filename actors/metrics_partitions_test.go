package actors

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// gathered returns the values of all metrics. The keys are like "name label=value".
func gathered(t *testing.T, registry prometheus.Gatherer) map[string]float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := make(map[string]float64)
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			var labels string
			for _, label := range metric.GetLabel() {
				labels += " " + label.GetName() + "=" + label.GetValue()
			}
			if h := metric.GetHistogram(); h != nil {
				values[family.GetName()+"_count"+labels] = float64(h.GetSampleCount())
				values[family.GetName()+"_sum"+labels] = h.GetSampleSum()
				continue
			}
			values[family.GetName()+labels] = metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
		}
	}
	return values
}

// expectValues fails the test if a metric of the map "want" is missing in the map "got", or has another value there. It
// ignores all other metrics.
func expectValues(t *testing.T, got, want map[string]float64) {
	t.Helper()
	for key, value := range want {
		if v, there := got[key]; !there || v != value {
			t.Errorf("metric %s = %v (exists: %t), want %v", key, v, there, value)
		}
	}
}

// scrape returns the values of the metrics that Broker.Collector exports.
func (c *testBroker) scrape() map[string]float64 {
	c.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c.Collector())
	return gathered(c.t, registry)
}

// expectScraped is like expectValues, for the metrics that Broker.Collector exports.
func (c *testBroker) expectScraped(want map[string]float64) {
	c.t.Helper()
	expectValues(c.t, c.scrape(), want)
}

// appended returns how many records and bytes the replicas on this broker have appended to a topic.
func (c *testBroker) appended(topic string) (records, bytes int64) {
	c.t.Helper()
	for _, f := range c.Figures(c.t.Context()).Topics {
		if f.Topic == topic {
			return f.Appended.RecordsIn, f.Appended.BytesIn
		}
	}
	return 0, 0
}

func TestMetricsDescribeLogsAndOfflinePartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		topic := c.topic("damaged", 1)
		c.topic("intact", 2)
		var r replies
		batch := recordsOf(3, wire.NoProducer, 0)
		c.produce(&r, 1, topic, wire.AcksAll, batch)
		r.one(t, 1)
		if _, err := c.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 2}); err != nil {
			t.Fatal(err)
		}
		c.expectScraped(map[string]float64{"troupe_partitions": 3, "troupe_partitions_offline": 0})
		f := c.Figures(t.Context())
		want := wire.PartitionFigures{
			Topic: "damaged", Leader: 1, Preferred: true, Replicas: 1, InSync: 1, MinISR: 1,
			Known: true, Start: 2, HighWatermark: 3, LastStable: 3, LogEnd: 3, Bytes: int64(len(batch)),
		}
		if len(f.Partitions) != 3 || f.Partitions[0] != want || f.Partitions[1].LogEnd != 0 {
			t.Errorf("figures of the partitions = %+v, want three, and the first one %+v", f.Partitions, want)
		}
		if records, bytes := c.appended("damaged"); records != 3 || bytes != int64(len(batch)) {
			t.Errorf("records and bytes appended to the topic = %d, %d; want 3, %d", records, bytes, len(batch))
		}
		c.end()
		corruptHeader(t, disk, "damaged")
		c = start(t, disk)
		defer c.end()
		c.expectScraped(map[string]float64{"troupe_partitions": 3, "troupe_partitions_offline": 1})
		if p := c.Figures(t.Context()).Partitions[0]; p.Known || p.Bytes != 0 {
			t.Errorf("figures of a partition whose log could not be opened = %+v, want neither offsets nor a size", p)
		}
	})
}

func TestTopicCountersNeverDecrease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		highest := make(map[wire.BrokerID]int64)
		// check fails the test if a broker's counter has decreased, or if the sum of all counters differs from the parameter "want".
		// The parameter "after" names the last step, for the failure message.
		check := func(after string, want int64) {
			t.Helper()
			var sum int64
			for id, c := range cl.members {
				now, _ := c.appended("orders")
				if now < highest[id] {
					t.Errorf("records counted by broker %d after %s = %v, want no less than %v", id, after, now, highest[id])
				}
				highest[id] = now
				sum += now
			}
			if sum != want {
				t.Errorf("records counted by all brokers after %s = %v, want %v", after, sum, want)
			}
		}
		topic := cl.smallTopic(1)
		cl.produceAll(topic, 3, 2)
		check("six records", 6)
		from, to := wire.BrokerID(1), wire.BrokerID(2)
		if cl.leader(topic, 0).Self() == 2 {
			from, to = to, from
		}
		moveTo := func(id wire.BrokerID) {
			t.Helper()
			cl.move(id)
			cl.await("the partition has only the new replica", func() bool {
				p, _ := cl.any().View().Partition(topic, 0)
				return p.Leader == id && len(p.Replicas) == 1
			})
			synctest.Wait()
		}
		moveTo(to)
		check("the move of the partition", 12) // the new replica has appended the same records
		moveTo(from)
		check("the move back", 18)
		if deleted := cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: topic}}); deleted[0].Err != nil {
			t.Fatal(deleted[0].Err)
		}
		topic = cl.smallTopic(1)
		cl.produceAll(topic, 1, 1)
		check("the creation of another topic with that name", 19)
	})
}
