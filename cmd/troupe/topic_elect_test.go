package main

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/client"
)

func TestUncleanElectionNamesBrokersThatItIgnores(t *testing.T) {
	topics := []client.Topic{{Partitions: []client.PartitionInfo{
		{Partition: 0, Leader: -1, Offline: []int32{3}},
		{Partition: 1, Leader: 1, Offline: []int32{4}},
		{Partition: 2, Leader: -1, Offline: []int32{5}},
	}}}
	if got := ignoredReplicas(topics, []int32{0, 1}); !strings.HasPrefix(got, "Broker 3 ") || strings.Count(got, "\n") != 1 {
		t.Errorf("warning = %q, want one line about broker 3", got)
	}
}
