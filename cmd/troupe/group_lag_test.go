package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// As in Kafka's tool, the lag includes deleted records, although the group can never read them.
func TestGroupDescribeCountsDeletedRecordsInLag(t *testing.T) {
	address := startBroker(t, t.TempDir()).ready["kafka"]
	bootstrap := "--bootstrap=" + address
	must(t, "", "topic", "create", "t", bootstrap)
	must(t, strings.Repeat("x\n", 10), "produce", "t", bootstrap)
	must(t, "", "group", "reset", "g", "--topic=t", "--to-offset=2", "--yes", bootstrap)
	c, err := client.New(address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.DeleteRecords(t.Context(), "t", 0, 6); err != nil {
		t.Fatal(err)
	}
	if p := describeG(t, bootstrap).Partitions[0]; p.Lag != 8 || p.DeletedUnread != 4 {
		t.Errorf("lag = %d with %d deleted records, want 8 with 4", p.Lag, p.DeletedUnread)
	}
	if got := inProcess(t, "", "group", "describe", "g", bootstrap); !strings.Contains(got.err, "the lag counts 4 records deleted before the group read them") {
		t.Errorf("stderr = %q, want a note about the 4 deleted records", got.err)
	}
}

func TestExplainGroupNamesRecordsThatLagDoesNotCount(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "t", "--partitions=3", bootstrap)
	must(t, "a\nb\n", "produce", "t", "--partition=1", bootstrap)
	must(t, "", "group", "reset", "g", "--topic=t:0", "--to-offset=0", "--yes", bootstrap)
	got := strings.Join(strings.Fields(must(t, "", "explain", "group", "g", bootstrap)), " ")
	if want := "no known lag. The lag does not count 2 records in t/1, where"; !strings.Contains(got, want) {
		t.Errorf("explain group = %q, want %q", got, want)
	}
}

func TestGroupDescribeNotesRecordsThatLagDoesNotCount(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTimes(t)
	must(t, "", "group", "reset", "g", "--topic=t:0", "--to-offset=0", "--yes", bootstrap)
	checkStderr(t, inProcess(t, "", "group", "describe", "g", bootstrap), exitDone, "no active members", "does not count 3 records in t/1")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := connect(ctx, strings.TrimPrefix(bootstrap, "--bootstrap="))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	member, err := c.NewGroupConsumer("g", client.Topics("t"), client.ManualCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if _, err := member.Poll(ctx); err != nil {
		t.Fatal(err)
	}
	checkStderr(t, inProcess(t, "", "group", "describe", "g", bootstrap), exitDone, "group g: The lag does not count 3 records in t/1, where")
}
