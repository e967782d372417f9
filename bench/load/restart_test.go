package main

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestTallyCountsOnlyChangesThatTheRestartDoesNotExplain(t *testing.T) {
	type views = []testbed.PartitionView
	view := func(leader, epoch int32, isr ...int32) testbed.PartitionView {
		return testbed.PartitionView{Leader: leader, Epoch: epoch, Replicas: []int32{3, 1, 2}, ISR: isr}
	}
	for _, c := range []struct {
		name  string
		views views // after the signal to broker 3, which leads in epoch 0
		want  unrest
	}{
		{"calm", views{view(1, 1, 1, 2), view(1, 1, 1, 2, 3), view(3, 2, 1, 2, 3)}, unrest{returns: 1}},
		{"second exit of the broker", views{view(1, 1, 1, 2), view(1, 1, 1, 2, 3), view(1, 1, 1, 2)}, unrest{exits: 1}},
		{"exit of another broker", views{view(1, 1, 1, 2), view(2, 2, 2)}, unrest{elections: 1, exits: 1}},
		{"elections between two views", views{view(1, 1, 1, 2), view(1, 3, 1, 2)}, unrest{elections: 2}},
		{"returned leader is replaced", views{view(1, 1, 1, 2), view(3, 2, 1, 2, 3), view(1, 3, 1, 2, 3)}, unrest{elections: 1, returns: 1}},
	} {
		var got tally
		got.excuse(3, 1)
		before := view(3, 0, 1, 2, 3)
		for _, now := range c.views {
			got.count(views{before}, views{now})
			before = now
		}
		if got.unrest != c.want {
			t.Errorf("%s: tally = %+v, want %+v", c.name, got.unrest, c.want)
		}
	}
}

func TestTrafficOfCatchUpLeavesOutThatOfTheLoad(t *testing.T) {
	after := func(records, read int64) (m moment) {
		m.acknowledged = records
		m.traffic.Read = read
		return m
	}
	at := restartMoments{failedOver: after(100, 5000), started: after(200, 8000), inSync: after(210, 8300+777)}
	if got := at.extra(func(m moment) int64 { return m.traffic.Read }); got != 777 {
		t.Errorf("bytes read beyond 30 for each record = %g, want 777", got)
	}
}

func TestLatencyCountsRecordsByTheirIntendedSendTime(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	c := restartClients{producers: []*retryingProducer{{records: []timedRecord{{at(1), time.Hour}, {at(2), time.Minute}, {at(3), time.Hour}}}}}
	if got := c.latency(at(2), at(3)); got.N != 1 || got.Max != time.Minute {
		t.Errorf("latency of the records due in the third second = %+v, want one of a minute", got)
	}
}

func TestRestartScenarioTakesAllFiguresAndLeavesNoVolume(t *testing.T) {
	slow.Test(t)
	r := runOnVolumes(t, restartScenario(), "--kafka=false --partitions 6 --rate 200 --warm-up 0s --duration 1s --away 3s --volume-gb 2")
	if len(r.Rows) != 19 {
		t.Fatalf("rows = %v, want 19", r.Rows)
	}
	for _, row := range r.Rows {
		if got := row.Values[thisVersion][0]; row.Quantity == "missing, MB" && got < 0.3 {
			t.Errorf("%s = %g, want at least half of the 0.6 that were offered during the absence", row.Quantity, got)
		}
	}
}
