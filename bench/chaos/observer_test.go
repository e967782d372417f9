package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// answer is the state of the cluster as one broker reports it, with a partition that broker 1 leads. If isr is nil, the broker
// does not report the partition.
type answer struct {
	by, controller, epoch int32
	isr                   []int32
}

func TestObserverIgnoresOutdatedAnswers(t *testing.T) {
	for _, c := range []struct {
		name    string
		answers []answer
		want    []string
	}{
		{"a follower does not know yet that the ISR has grown", []answer{
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2}},
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
			{by: 2, controller: 1, epoch: 5, isr: []int32{1, 2}},
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
		}, nil},
		{"a follower reports the grown ISR before the leader does", []answer{
			{by: 2, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2}},
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
		}, nil},
		{"the ISR shrinks", []answer{
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
			{by: 2, controller: 1, epoch: 5, isr: []int32{1, 2, 3}},
			{by: 1, controller: 1, epoch: 5, isr: []int32{1, 2}},
			{by: 2, controller: 1, epoch: 5, isr: []int32{1, 2}},
		}, []string{changeISR}},
		{"the controller changes, and the previous one does not know it yet", []answer{
			{by: 1, controller: 1},
			{by: 2, controller: 1},
			{by: 3, controller: 1},
			{by: 2, controller: 2},
			{by: 3, controller: 2},
			{by: 1, controller: 1},
			{by: 2, controller: 2},
			{by: 1, controller: 2},
		}, []string{changeController}},
	} {
		o := newObserver("events", []int32{1, 2, 3}, time.Now())
		for _, a := range c.answers {
			view := &testbed.View{Controller: a.controller}
			if a.isr != nil {
				view.Partitions = []testbed.PartitionView{{Leader: 1, Epoch: a.epoch, Replicas: []int32{1, 2, 3}, ISR: a.isr}}
			}
			o.update(int(a.by-1), view, time.Now())
		}
		var got []string
		for _, change := range o.Changes(0, time.Hour) {
			got = append(got, change.What)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: changes = %v, want %v", c.name, got, c.want)
		}
	}
}
