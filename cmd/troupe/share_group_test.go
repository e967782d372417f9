package main

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

// describeWorkers returns the output of the command "troupe share-group describe workers --json".
func describeWorkers(t *testing.T, bootstrap string) (groups []shareGroupJSON) {
	t.Helper()
	if err := json.Unmarshal([]byte(must(t, "", "share-group", "describe", "workers", "--json", bootstrap)), &groups); err != nil || len(groups) != 1 {
		t.Fatalf("describe --json = %+v, %v, want one group", groups, err)
	}
	return groups
}

// The commands create a share group by a reset, describe it, and delete it.
func TestShareGroupIsCreatedByResetAndDeleted(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "jobs", "--partitions=2", bootstrap)
	must(t, "a\nb\nc\n", "produce", "jobs", "--partition=1", bootstrap)
	if got := must(t, "", "share-group", "list", "--json", bootstrap); got != "[]\n" {
		t.Errorf("list without groups = %q, want an empty list", got)
	}
	must(t, "", "share-group", "reset", "workers", "--topic=jobs", "--to-earliest", "--yes", bootstrap)
	must(t, "", "group", "reset", "g", "--topic=jobs", "--to-earliest", "--yes", bootstrap)
	if got := must(t, "", "share-group", "list", bootstrap); !strings.Contains(got, "workers") || strings.Contains(got, "g ") {
		t.Errorf("list = %q, want only the share group", got)
	}
	describe := func() []shareGroupJSON { return describeWorkers(t, bootstrap) }
	must(t, "", "cluster", "config", "set", "errors.deadletterqueue.topic.name=dlq.jobs", "--group=workers", bootstrap)
	if got := describe()[0].DeadLetterTopic; got != "dlq.jobs" {
		t.Errorf("dead letter topic = %q, want dlq.jobs", got)
	}
	if g := describe()[0]; g.State != "Empty" || len(g.Partitions) != 2 || g.Total.Lag != 3 || g.Total.Waiting != 3 || g.Partitions[1].Lag != 3 {
		t.Errorf("describe --json = %+v, want 3 waiting records in the second partition", g)
	}
	must(t, "", "share-group", "reset", "workers", "--topic=jobs:1", "--shift-by=2", "--yes", bootstrap)
	if g := describe()[0]; g.Total.Lag != 1 || g.Partitions[1].StartOffset != 2 {
		t.Errorf("describe --json after a reset = %+v, want 1 waiting record from offset 2 on", g)
	}
	for _, view := range []string{"--state", "--members", "--state=false"} {
		if got := must(t, "", "share-group", "describe", view, bootstrap); !strings.HasPrefix(got, "GROUP") {
			t.Errorf("describe %s = %q, want a table", view, got)
		}
	}
	for _, wrong := range []struct {
		args []string
		exit int
		want string
	}{
		{[]string{"describe", "g"}, exitFailed, "is a classic group, not a share group"},
		{[]string{"delete", "g"}, exitFailed, "not a share group"},
		{[]string{"delete", "nobody"}, exitFailed, "--if-exists"},
		{[]string{"delete", "workers", "--topic=jobs"}, exitUsage, "--topic needs --offsets"},
		{[]string{"describe", "--members", "--state"}, exitUsage, "exclude each other"},
	} {
		got := inProcess(t, "", append(append([]string{"share-group"}, wrong.args...), bootstrap)...)
		if got.code != wrong.exit || !strings.Contains(got.err, wrong.want) {
			t.Errorf("share-group %q: exit code = %d, stderr = %q, want %d and %q", wrong.args, got.code, got.err, wrong.exit, wrong.want)
		}
	}
	if got := inProcess(t, "", cobra.ShellCompNoDescRequestCmd, "share-group", "describe", bootstrap, ""); !strings.HasPrefix(got.out, "workers\n:") {
		t.Errorf("completions of share-group describe = %q, want workers", got.out)
	}
	if got := inProcess(t, "", cobra.ShellCompNoDescRequestCmd, "group", "describe", bootstrap, ""); !strings.HasPrefix(got.out, "g\n:") {
		t.Errorf("completions of group describe = %q, want only the classic group g", got.out)
	}
	if got := inProcess(t, "", cobra.ShellCompNoDescRequestCmd, "cluster", "config", "describe", bootstrap, "--group", ""); !strings.HasPrefix(got.out, "g\nworkers\n:") {
		t.Errorf("completions of cluster config describe --group = %q, want g and workers", got.out)
	}
	if got := must(t, "", "group", "list", "--json", bootstrap); !strings.Contains(got, `"group": "g"`) || strings.Contains(got, "workers") {
		t.Errorf("group list --json = %q, want only the classic group g", got)
	}
	for _, command := range []string{"describe workers", "reset workers --topic=jobs --to-earliest --dry-run", "delete workers --offsets --topic=jobs"} {
		got := inProcess(t, "", append(strings.Fields("group "+command), bootstrap)...)
		if got.code != exitFailed || !strings.Contains(got.err, "troupe share-group describe workers") {
			t.Errorf("group %s for a share group = %+v, want a failure that names the command share-group", command, got)
		}
	}
	if got := must(t, "", "group", "describe", bootstrap); strings.Contains(got, "workers") {
		t.Errorf("group describe = %q, want no share group", got)
	}
	must(t, "", "share-group", "delete", "workers", "--offsets", "--topic=jobs", bootstrap)
	if g := describe()[0]; len(g.Partitions) != 0 {
		t.Errorf("partitions after the progress was deleted = %+v, want none", g.Partitions)
	}
	must(t, "", "share-group", "delete", "workers", bootstrap)
	must(t, "", "share-group", "delete", "workers", "--if-exists", bootstrap)
	if got := must(t, "", "share-group", "list", "--json", bootstrap); got != "[]\n" {
		t.Errorf("list after the group was deleted = %q, want an empty list", got)
	}
}

// The member rejects the first record. While it processes the second one, it has already fetched the last one.
func TestShareGroupDescribeShowsWhatMembersProcess(t *testing.T) {
	addr := startBroker(t, t.TempDir()).ready["kafka"]
	bootstrap := "--bootstrap=" + addr
	must(t, "", "topic", "create", "jobs", bootstrap)
	must(t, "bad\nslow\nlast\n", "produce", "jobs", bootstrap)
	must(t, "", "share-group", "reset", "workers", "--topic=jobs", "--to-earliest", "--yes", bootstrap)
	c, err := client.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	q, err := c.NewQueueConsumer("workers", client.Topics("jobs"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var seen []string
	err = q.Run(ctx, func(_ context.Context, d client.Delivery) error {
		seen = append(seen, string(d.Value))
		switch string(d.Value) {
		case "bad":
			return client.ErrReject
		case "last":
			cancel()
			return nil
		}
		want := shareFiguresJSON{Lag: 2, InFlight: 2, Dead: 1}
		for { // until the rejection is stored
			groups := describeWorkers(t, bootstrap)
			got := groups[0].Total
			if got.OldestSeconds = 0; got == want && len(groups[0].Members) == 1 {
				return nil
			}
			if ctx.Err() != nil {
				t.Errorf("describe = %+v, want %+v and one member", groups[0], want)
				return ctx.Err()
			}
		}
	})
	if want := []string{"bad", "slow", "last"}; err != nil || !slices.Equal(seen, want) {
		t.Errorf("Run = %v, records = %q, want no error and %q", err, seen, want)
	}
}

// While a transaction is open, "troupe topic describe" lists the consumer groups that wait for its end. The command asks
// for the committed offsets of all consumer groups. It must leave out share groups: for them, the broker would answer
// with an error.
func TestGroupsThatWaitForTransactionAreFoundBesideShareGroup(t *testing.T) {
	addr := startBroker(t, t.TempDir()).ready["kafka"]
	bootstrap := "--bootstrap=" + addr
	must(t, "", "topic", "create", "jobs", bootstrap)
	for _, kind := range []string{"group", "share-group"} {
		must(t, "", kind, "reset", "of-"+kind, "--topic=jobs", "--to-earliest", "--yes", bootstrap)
	}
	c, err := client.New(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	topics := []topicJSON{{Name: "jobs", OpenTransactions: []openTransactionJSON{{TransactionalID: "billing-1"}}}}
	err = fetchWaitingGroups(t.Context(), c, topics)
	if waiting := topics[0].OpenTransactions[0].WaitingGroups; err != nil || !slices.Equal(waiting, []string{"of-group"}) {
		t.Errorf("fetchWaitingGroups = %v, groups = %q, want no error and only the group \"of-group\"", err, waiting)
	}
}
