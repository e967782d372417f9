package main

import (
	"encoding/json"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// transactionBed is a broker in memory with an open transaction of "billing-1" in orders/0. The broker's method ForgetTransaction makes
// a transaction hang.
type transactionBed struct {
	*nativetest.Broker

	t         *testing.T
	c         *client.Client
	open      *client.Transaction
	bootstrap string
}

func newTransactionBed(t *testing.T) *transactionBed {
	t.Helper()
	b := &transactionBed{Broker: nativetest.New(), t: t}
	address := serveInMemory(t, b.Broker)
	b.CreateTopic("orders", 2)
	b.bootstrap = "--bootstrap=" + address
	var err error
	if b.c, err = client.New(address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.c.Close() })
	b.begin("billing-1", 0)
	return b
}

// memoryBroker is a nativetest.Broker, or a type that embeds it and changes some methods.
type memoryBroker interface {
	native.Backend
	native.Forwarder
	Advertise(host string, port int32)
}

// serveInMemory serves clients of a broker in memory, and returns its address.
func serveInMemory(t *testing.T, b memoryBroker) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b.Advertise("127.0.0.1", int32(l.Addr().(*net.TCPAddr).Port))
	s := native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
	stop := nativetest.Serve(s, l)
	t.Cleanup(func() { _ = stop(t.Context()) })
	return l.Addr().String()
}

// begin begins a transaction with one record in the topic orders.
func (b *transactionBed) begin(id string, partition int32) {
	b.t.Helper()
	explicit := func(client.Record, int32) int32 { return partition }
	p, err := b.c.NewTransactionalProducer(id, client.WithPartitioner(explicit), client.WithLinger(0))
	if err == nil {
		b.open, err = p.Begin(b.t.Context())
	}
	if err == nil {
		err = b.open.Produce(b.t.Context(), client.Record{Topic: "orders", Value: []byte("x")})
	}
	if err != nil {
		b.t.Fatal(err)
	}
	for written := 0; written == 0; {
		fetched, err := b.c.Fetch(b.t.Context(), "orders", partition, 0, client.FetchOptions{ReadUncommitted: true, MaxWait: time.Second})
		if err != nil {
			b.t.Fatal(err)
		}
		written = len(fetched.Records)
	}
}

// run runs a command and returns its output, with a single space between the columns of tables.
func (b *transactionBed) run(args ...string) (out, errs string) {
	b.t.Helper()
	r := inProcess(b.t, "", append(args, b.bootstrap)...)
	if r.code != exitDone {
		b.t.Fatalf("troupe %s: exit code %d\n%s", strings.Join(args, " "), r.code, r.err)
	}
	lines := strings.Split(r.out, "\n")
	for i, line := range lines {
		lines[i] = strings.Join(strings.Fields(line), " ")
	}
	return strings.Join(lines, "\n"), r.err
}

func (b *transactionBed) expect(want string, args ...string) {
	b.t.Helper()
	if got, _ := b.run(args...); !strings.Contains(got, want) {
		b.t.Errorf("troupe %s =\n%s\nwant a line with %q", strings.Join(args, " "), got, want)
	}
}

func TestTransactionListShowsClientAndPartitions(t *testing.T) {
	b := newTransactionBed(t)
	out, _ := b.run("transaction", "list", "--json")
	var listed []transactionJSON
	if err := json.Unmarshal([]byte(out), &listed); err != nil || len(listed) != 1 {
		t.Fatalf("transaction list --json = %s, %v, want one transaction", out, err)
	}
	got := listed[0]
	if got.TransactionalID != "billing-1" || got.State != "Ongoing" || got.AgeSeconds <= 0 || got.TimeoutSeconds != 60 || got.ClientID != "troupe-go" || got.Host != "/127.0.0.1" ||
		len(got.Partitions) != 1 || got.Partitions[0] != (transactionPartitionJSON{"orders", 0, 0}) {
		t.Errorf("listed transaction = %+v, want that of billing-1 from offset 0 of orders/0, with its client", got)
	}
	b.expect("TRANSACTIONAL-ID PRODUCER-ID STATE AGE COORDINATOR CLIENT-ID HOST PARTITIONS\nbilling-1 1001 Ongoing", "transaction", "list")
	b.expect("orders 0 0", "transaction", "describe", "billing-1")
}

func TestTransactionAbortFencesProducer(t *testing.T) {
	b := newTransactionBed(t)
	b.expect("aborted the transaction of billing-1", "transaction", "abort", "billing-1")
	b.expect("billing-1 has no open transaction", "transaction", "abort", "billing-1")
	if err := b.open.Commit(t.Context()); err == nil || !strings.Contains(err.Error(), "newer producer") {
		t.Errorf("Commit after the abort = %v, want ErrFenced", err)
	}
	r := inProcess(t, "", "transaction", "abort", "unknown", b.bootstrap)
	if r.code != exitFailed || !strings.Contains(r.err, "troupe transaction list --all") {
		t.Errorf("abort of an unknown id = %d, %q, want a failure and a hint", r.code, r.err)
	}
}

func TestHangingTransactionIsListedAndAborted(t *testing.T) {
	b := newTransactionBed(t)
	b.begin("billing-2", 1)
	b.ForgetTransaction("billing-2")
	b.expect("- 1002 Hanging", "transaction", "list")
	b.expect("1 0 - 1002", "topic", "describe", "orders")
	b.expect("state Hanging", "transaction", "describe", "--hanging")
	b.expect("orders 1 0", "transaction", "describe", "--hanging")
	b.expect("aborted the transaction in orders/1 from offset 0, of producer 1002", "transaction", "abort", "--hanging")
	b.expect("no transaction hangs", "transaction", "abort", "--hanging")
	b.expect("no transaction hangs", "transaction", "describe", "--hanging")
	b.expect("billing-1 1001 Ongoing", "transaction", "list")
}

func TestDescribeShowsGroupsThatWaitForTransaction(t *testing.T) {
	b := newTransactionBed(t)
	if err := b.c.CommitOffsets(t.Context(), "shipping", client.GroupOffset{Topic: "orders"}); err != nil {
		t.Fatal(err)
	}
	b.expect("PARTITION FIRST OFFSET TRANSACTIONAL-ID PRODUCER-ID AGE STATE WAITING GROUPS\n0 0 billing-1 1001", "topic", "describe", "orders")
	b.expect("open shipping", "topic", "describe", "orders")
	if _, errs := b.run("group", "describe", "shipping"); !strings.Contains(errs, "transaction of billing-1 in orders/0") {
		t.Errorf("notes of group describe = %q, want the transaction for which the group waits", errs)
	}
}

func TestGroupDescribeNotesAgeOfTransaction(t *testing.T) {
	for want, waitsFor := range map[string]openTransactionJSON{
		"the open transaction of copier in t/0, begun 5s ago: see":                       {TransactionalID: "copier", AgeSeconds: 5},
		"the hanging transaction of producer 7 in t/0, whose last write was 5s ago: see": {ProducerID: 7, Hanging: true, AgeSeconds: 5},
		"the hanging transaction of producer 7 in t/0: see":                              {ProducerID: 7, Hanging: true, AgeSeconds: -1},
	} {
		var out strings.Builder
		noteWaits(&out, &groupJSON{Group: "g", Partitions: []groupPartitionJSON{{Topic: "t", WaitsFor: &waitsFor}}})
		if !strings.Contains(out.String(), want) {
			t.Errorf("note = %q, want it to contain %q", out.String(), want)
		}
	}
}

func TestGroupDescribeShowsPendingOffsets(t *testing.T) {
	b := newTransactionBed(t)
	reply, err := b.AskGroup(t.Context(), &wire.CommitOffsets{
		Group: "shipping", Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{{Topic: "orders", Partition: 1, Offset: 5}},
		Transaction: &wire.TransactionalCommit{ID: "billing-1", Identity: wire.ProducerIdentity{Producer: 1001}, Version: wire.TransactionV2},
	})
	if err != nil || reply.Failure() != nil {
		t.Fatal(err, reply.Failure())
	}
	out, errs := b.run("group", "describe", "shipping")
	if !strings.Contains(out, "shipping orders 1 - 0 -") || !strings.Contains(errs, "offsets of 1 partition are pending until a transaction ends") {
		t.Errorf("group describe = %s%s, want the partition without an offset, and a note", out, errs)
	}
}

func TestConsumeWritesUncommittedRecordsOnlyWithReadUncommitted(t *testing.T) {
	b := newTransactionBed(t)
	if out, errs := b.run("consume", "orders", "--from-beginning", "--exit-at-end"); out != "" || !strings.Contains(errs, "hides the last records of orders/") {
		t.Errorf("consume during an open transaction = %q, %q; want no record, and a note", out, errs)
	}
	if out, _ := b.run("consume", "orders", "--from-beginning", "--exit-at-end", "--read-uncommitted"); out != "x\n" {
		t.Errorf("consume --read-uncommitted = %q, want the record", out)
	}
}
