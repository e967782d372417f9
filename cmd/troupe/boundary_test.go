package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// brokerWithTimes starts a broker whose topic t has the values 0, 2, 4 in partition 0, and 1, 3, 5 in partition 1.
// Each value is also the record's timestamp in seconds.
func brokerWithTimes(t *testing.T) string {
	t.Helper()
	bootstrap, lines := brokerWithTopic(t, "--partitions=2"), ""
	for n := range 6 {
		lines += fmt.Sprintf(`{"partition":%d,"timestamp_ms":%d,"value":"%d"}`, n%2, n*1000, n)
	}
	must(t, lines, "produce", "t", "--json", "--keep-partitions", bootstrap)
	return bootstrap
}

func checkValues(t *testing.T, bootstrap, args, want string) {
	t.Helper()
	if got := strings.ReplaceAll(export(t, append(strings.Fields(args), bootstrap)...), "\n", ""); got != want {
		t.Errorf("values with %q = %q, want %q", args, got, want)
	}
}

func TestUntilEndsBeforeOffsetOrTime(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTimes(t)
	for args, want := range map[string]string{
		"--until=0": "", "--until=2": "0123", "--until=99": "012345", "--until=1 --offset=2": "", "--until=2 -o1 -p1": "3",
		"--until=@0": "", "--until=@3000": "012", "--until=@3001 --timestamp=@2000": "23", "--until=2999-01-01": "012345",
		"--where=.>0 --where=.!=2 -p0 --max-messages=1": "4",
	} {
		checkValues(t, bootstrap, args, want)
	}
	checkCommands(t, bootstrap, []commandCase{
		{"consume t --until=", exitUsage, "write an offset"},
		{"consume t --until=1798406640000", exitDone, "write --until @1798406640000"},
		{"consume t --until=-5", exitUsage, "write an offset"},
		{"consume t --where=price", exitUsage, "quotes"},
	})
}

func TestGroupContinuesWhereUntilEnded(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTimes(t)
	checkValues(t, bootstrap, "--group=g --until=0", "")
	checkValues(t, bootstrap, "--group=g --until=@3000", "012")
	checkValues(t, bootstrap, "--group=g --until=1", "")
	checkValues(t, bootstrap, "--group=g", "345")
}

func TestUntilEndsAtTransactionMarker(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	c, err := connect(t.Context(), strings.TrimPrefix(bootstrap, "--bootstrap="))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	producer, err := c.NewTransactionalProducer("p")
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, value := range []string{"a", "b", "c"} { // the third transaction waits for the marker of the second
		err := producer.Transact(t.Context(), func(txn *client.Transaction) error {
			return txn.Produce(t.Context(), client.Record{Topic: "t", Value: []byte(value)})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	checkValues(t, bootstrap, "--until=2", "a")
	checkValues(t, bootstrap, "--until=2 --group=g", "a")
	checkValues(t, bootstrap, "--until=4 --group=g", "b")
}

func TestTrimDeletesOnlyBelowOffsetOrTime(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTimes(t)
	must(t, "", "topic", "create", "keys", "--config=cleanup.policy=compact", bootstrap)
	for _, c := range []commandCase{
		{"t --yes", exitUsage, "--before is missing"},
		{"t --before=2", exitUsage, "give --yes. 4 records of t"},
		{"t --before=-1 --yes", exitUsage, "write an offset"},
		{"t --before=2999-01-01 --yes", exitUsage, "in the future"},
		{"t --before=20260131 --yes", exitFailed, "t/0 ends at offset 3"},
		{"t --before=1 -p2 --yes", exitFailed, "no partition t/2"},
		{"keys --before=end --dry-run", exitFailed, "only compacted"},
		{"t --before=end --dry-run --yes", exitDone, ""},
	} {
		checkStderr(t, inProcess(t, "", strings.Fields("topic trim "+c.args+" "+bootstrap)...), c.code, c.want)
	}
	var got trimJSON
	err := json.Unmarshal([]byte(must(t, "", "topic", "trim", "t", "--before=@3000", "--yes", "--json", bootstrap)), &got)
	if want := []trimPartitionJSON{{NewStart: 2, End: 3}, {Partition: 1, NewStart: 1, End: 3}}; err != nil || !slices.Equal(got.Partitions, want) {
		t.Errorf("trimmed partitions = %+v, %v, want %+v", got.Partitions, err, want)
	}
	checkValues(t, bootstrap, "", "345")
	must(t, "", "topic", "trim", "t", "--before=3", "-p0", "--yes", bootstrap)
	checkValues(t, bootstrap, "", "35")
	if out := must(t, "", "topic", "trim", "t", "--before=-1h", "--yes", bootstrap); !strings.HasSuffix(out, "deleted 2 records of t\n") {
		t.Errorf("output = %q, want 2 deleted records", out)
	}
	checkValues(t, bootstrap, "", "")
}

func TestTrimKeepsRecordsThatOpenTransactionHidesFromExport(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	c, err := connect(t.Context(), strings.TrimPrefix(bootstrap, "--bootstrap="))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	producer, err := c.NewTransactionalProducer("p")
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	must(t, "a", "produce", "t", bootstrap)
	err = producer.Transact(t.Context(), func(txn *client.Transaction) error {
		if err := txn.Produce(t.Context(), client.Record{Topic: "t", Value: []byte("b")}); err != nil {
			return err
		}
		must(t, "", "consume", "t", "--offset=1", "--max-messages=1", "--read-uncommitted", bootstrap) // waits for b
		must(t, "c", "produce", "t", bootstrap)
		checkValues(t, bootstrap, "", "a")
		checkStderr(t, inProcess(t, "", "topic", "trim", "t", "--before=end", "--yes", bootstrap), exitDone, "t/0 keeps its records from offset 1 on")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	checkValues(t, bootstrap, "--read-uncommitted", "bc")
}

func TestTrimDeletesTieredRecords(t *testing.T) {
	slow.Test(t)
	b := embeddedBed(t, 1, map[string]string{"remote.storage.url": "file://" + t.TempDir(), "remote.log.manager.task.interval.ms": "50"})
	b.must("", "topic", "create", "t", "--config=retention.ms=-1")
	b.must(`{"timestamp_ms":1,"value":"a"} {"timestamp_ms":2,"value":"b"} {"timestamp_ms":3,"value":"c"}`, "produce", "t", "--json")
	b.must("", "topic", "alter", "t", "--config=remote.storage.enable=true", "--config=local.retention.ms=1")
	b.awaitOutput(`"local_start_offset": 3,`, "topic", "describe", "--json")
	for i, before := range []string{"@2", "2", "end"} {
		checkValues(t, b.bootstrap, "--until="+before, "abc"[i:i+1])
		b.expect(exitDone, "deleted 1 record of t", "", "", "topic", "trim", "t", "--before="+before, "--yes")
		checkValues(t, b.bootstrap, "", "abc"[i+1:])
	}
}
