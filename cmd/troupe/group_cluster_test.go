package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// gather reads lines until every wanted line has arrived. Lines may repeat.
func gather(t *testing.T, lines <-chan string, want []string) {
	t.Helper()
	missing := make(map[string]bool)
	for _, w := range want {
		missing[w] = true
	}
	patience := time.After(time.Minute)
	for len(missing) > 0 {
		select {
		case line := <-lines:
			delete(missing, line)
		case <-patience:
			t.Fatalf("missing records after a minute = %d, want 0", len(missing))
		}
	}
}

// historyOfG returns the output of "troupe group history --json" for group g.
func historyOfG(t *testing.T, bootstrap string) (history []rebalanceJSON) {
	t.Helper()
	if err := json.Unmarshal([]byte(must(t, "", "group", "history", "g", "--json", bootstrap)), &history); err != nil {
		t.Fatal(err)
	}
	return history
}

// hasSeenMemberLeave reports whether the broker's metrics count a rebalance that began because a member left the group.
func (b *runningBroker) hasSeenMemberLeave() bool {
	answer, err := http.Get("http://" + b.ready["admin"] + "/metrics") //nolint:noctx // a local request
	if err != nil {
		return false
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	return err == nil && strings.Contains(string(text), `troupe_group_rebalances_total{trigger="member-left"}`)
}

func TestGroupContinuesAfterCoordinatorIsKilled(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	brokers := []*runningBroker{startBroker(t, t.TempDir(), quickGroups...)}
	for range 2 {
		brokers = append(brokers, startBroker(t, t.TempDir(), append(slices.Clone(quickGroups), "--join", brokers[0].ready["cluster"])...))
	}
	var addrs []string
	for _, b := range brokers {
		addrs = append(addrs, b.ready["kafka"])
	}
	bootstrap := "--bootstrap=" + strings.Join(addrs, ",")
	must(t, "", "cluster", "health", "--wait", bootstrap)
	must(t, "", "topic", "create", "t", "--partitions=4", "--replication-factor=3", bootstrap)
	lines := make(chan string, 10_000) // large enough for all lines, so that the goroutines below never block
	var copies []*consumeProcess
	for range 2 {
		c := startConsume(t, "t", "--group=g", "--from-beginning", bootstrap)
		copies = append(copies, c)
		go func() {
			for c.out.Scan() {
				lines <- c.out.Text()
			}
		}()
	}
	var history []rebalanceJSON // history on the first coordinator
	for round := range 3 {
		var want []string
		for i := range 200 {
			want = append(want, fmt.Sprintf("%d-%d", round, i))
		}
		for p := range 4 {
			must(t, strings.Join(want[p*50:p*50+50], "\n"), "produce", "t", fmt.Sprintf("--partition=%d", p), bootstrap)
		}
		gather(t, lines, want)
		if round > 0 {
			continue
		}
		history = historyOfG(t, bootstrap)
		coordinator := describeG(t, bootstrap).Coordinator
		i := slices.IndexFunc(brokers, func(b *runningBroker) bool { return b.ready["broker_id"] == fmt.Sprint(coordinator) })
		if err := brokers[i].cmd.Process.Signal(syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		_ = brokers[i].cmd.Wait()
		brokers = slices.Delete(brokers, i, i+1)
	}
	for _, c := range copies {
		c.end(t)
	}
	all := historyOfG(t, bootstrap)
	if older := all[max(0, len(all)-len(history)):]; len(history) == 0 || len(all) == len(history) || !reflect.DeepEqual(older, history) {
		t.Errorf("history on the next coordinator = %+v, want newer rebalances and the history of the first coordinator: %+v", all, history)
	}
	if !slices.ContainsFunc(brokers, (*runningBroker).hasSeenMemberLeave) {
		t.Error("no broker has counted a rebalance for a member that left, want at least one")
	}
	for _, p := range describeG(t, bootstrap).Partitions {
		if p.CurrentOffset != 150 || p.Lag != 0 {
			t.Errorf("partition at the end = %+v, want current offset 150 and no lag", p)
		}
	}
}

func TestGroupThatHasReadTransactionHasNoLag(t *testing.T) {
	t.Parallel()
	address := startBroker(t, t.TempDir()).ready["kafka"]
	bootstrap := "--bootstrap=" + address
	must(t, "", "topic", "create", "payments", "--partitions=1", bootstrap)
	c, err := connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }() // an error does not affect the result
	p, err := c.NewTransactionalProducer("billing")
	if err == nil {
		err = p.Transact(t.Context(), func(in *client.Transaction) error {
			return in.Produce(t.Context(), client.Record{Topic: "payments", Value: []byte("one")})
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := must(t, "", "consume", "payments", "--group=g", "--from-beginning", "--exit-at-end", bootstrap); got != "one\n" {
		t.Errorf(`consumed records = %q, want "one\n"`, got)
	}
	offsets, err := c.FetchOffsets(t.Context(), "g")
	if err != nil || len(offsets) != 1 || offsets[0].Offset != 2 {
		t.Errorf("committed offsets after a record and its marker = %+v, %v, want 2", offsets, err)
	}
}
