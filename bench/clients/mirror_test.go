package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	ledgerTopic     = "ledger"   // transactions of all clients; the key of a record is the outcome of its transaction
	compactedTopic  = "balances" // has one partition
	movedPartitions = 3
)

// application has the producers and groups of one client library. Each group reads a topic of its own.
type application struct {
	kind
	writer client // of transactions

	careful movingGroup // stops, and moves once the status shows its offsets as copied
	hasty   movingGroup // dies, and moves at once, while brokers are down
	staying movingGroup // runs until Troupe takes over the addresses of Kafka
}

// movingGroup is a group with one member.
type movingGroup struct {
	*testGroup
	member *testMember
	copied []int64 // committed offsets that Troupe is known to have
}

func (a *application) groups() []*movingGroup {
	return []*movingGroup{&a.careful, &a.hasty, &a.staying}
}

// Each broker of both clusters is killed once under load, and Troupe's controller again during the promotion.
func TestClientsMoveFromKafkaWithMirrorWhileBrokersAreKilled(t *testing.T) {
	skipWithBootstrap(t)
	m := &move{mirrorBed: startMirrorBed(t)}
	m.step("let Kafka compact a topic", m.writeCompacted)
	m.step("write a history", m.writeHistory)
	m.step("create the mirror", func() { m.mustRun("create", "old", "--source", m.kafka.Kafka()) })
	m.step("kill the first brokers", func() { m.kill(0, func() {}) })
	m.step("check that producers are refused", m.each(m.expectRefusal))
	m.step("wait for the offsets", m.each(func(a *application) { m.awaitCopied(&a.hasty); m.awaitCopied(&a.staying) }))
	m.step("move the hasty groups", func() { m.kill(1, m.each(m.moveHastily)) })
	m.step("move the careful groups", m.each(m.moveCarefully))
	m.step("copy in transactions to new topics", m.each(m.copyAtKafka))
	m.step("kill the last brokers", func() { m.kill(2, func() {}) })
	m.step("promote", m.promote)
	m.step("compare the clusters", m.compareClusters)
	m.step("move the producers", m.each(m.moveProducers))
	m.step("take over the addresses", func() { m.each(forgetReads)(); m.takeOverAddresses() })
	m.step("check the groups", m.each(m.checkGroups))
}

// move is the state of the test.
type move struct {
	*mirrorBed
	applications []*application
	written      int // number of records in transactions
	turn         int // number of calls of begin
}

func (m *move) step(name string, do func()) {
	began := time.Now()
	do()
	m.t.Logf("%s: done in %s", name, time.Since(began).Round(time.Second))
}

func (m *move) each(do func(*application)) func() {
	return func() {
		for _, a := range m.applications {
			do(a)
		}
	}
}

func (m *move) writeHistory() {
	m.createTopic(ledgerTopic, movedPartitions, map[string]*string{"retention.ms": new("86400000"), "compression.type": new("lz4")})
	for _, k := range kinds {
		if !slices.Contains([]string{"franz-go", "java", "confluent-kafka"}, k.name) {
			continue
		}
		a := &application{kind: k, writer: k.member(m.t, m.kafka.Kafka())}
		for i, g := range a.groups() {
			g.testGroup = newTestGroupAt(m.t, m.kafka.Kafka(), movedPartitions, kafkaNodes)
			g.forgiving, g.group = true, k.name+[]string{"-careful", "-hasty", "-staying"}[i]
			a.join(g, m.kafka.Kafka())
		}
		for _, outcome := range []string{"commit", "abort", "commit"} {
			transact(m.t, a.writer, m.transaction(a, outcome, outcome))
		}
		m.applications = append(m.applications, a)
	}
	m.begin()
	m.end()
	var start kadm.Offsets
	start.AddOffset(ledgerTopic, 0, 1, -1) // inside a transaction
	if deleted, err := m.admin(m.kafka).DeleteRecords(m.t.Context(), start); err != nil || deleted.Error() != nil {
		m.t.Fatalf("delete the first record = %v, %v; want no error", deleted, err)
	}
}

// writeCompacted returns once Kafka has removed all that it can, so that later compactions change neither cluster.
func (m *move) writeCompacted() {
	m.createTopic(compactedTopic, 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("60000"), "min.cleanable.dirty.ratio": new("0.01"),
	})
	writer := openFranzMember(m.t, m.kafka.Kafka())
	write := func(outcome string, at int64, value *[]byte, keys ...string) {
		r := request{ID: compactedTopic, Topic: compactedTopic, End: outcome}
		for _, key := range keys {
			r.Records = append(r.Records, record{Timestamp: at, Key: new([]byte(key)), Value: value})
		}
		transact(m.t, writer, r)
	}
	now, value := time.Now().UnixMilli(), new([]byte("value"))
	write("commit", now, value, "a", "b")
	write("commit", now, value, "a", "b", "c", "d")
	write("abort", now, value, "b", "e")
	write("commit", now, value, "a")
	write("commit", now, nil, "d")
	write("commit", now+600_000, value, "z") // begins a segment
	m.await("Kafka compacts the topic", func() bool {
		var keys string
		for _, r := range withoutMarkers(m.read(m.kafka, compactedTopic, false)[0]) {
			keys += string(*r.Key)
		}
		return keys == "bcadz"
	})
}

// join starts a member at a cluster. The records for the group still go where they went before.
func (a *application) join(g *movingGroup, bootstrap string) {
	how := request{Protocol: classic, Assignor: "range"}
	if g == &a.hasty {
		how.Protocol = modern
	}
	before := g.bootstrap
	g.bootstrap = bootstrap
	g.member = g.join(a.kind, how)
	g.bootstrap = before
}

func (m *move) transaction(a *application, outcome, end string) request {
	r := request{Op: "transact", ID: "writer-" + a.name, Topic: ledgerTopic, End: end}
	for i := range int32(4 * movedPartitions) {
		m.written++
		r.Records = append(r.Records, record{
			Partition: i % movedPartitions, Timestamp: firstTimestamp, Key: new([]byte(outcome)), Value: new(fmt.Append(nil, a.name, m.written)),
		})
	}
	return r
}

// kill kills a broker of each cluster while transactions are open, and writes until Kafka's is back.
func (m *move) kill(broker int, down func()) {
	m.begin()
	m.whileKilled(broker, func() { m.end(); m.begin() }, down)
	m.end()
}

// begin gives each group records, and makes each client begin a transaction.
func (m *move) begin() {
	for _, a := range m.applications {
		for _, g := range a.groups() {
			g.produce(5)
		}
	}
	m.turn++
	m.writeTransactions(false)
}

func (m *move) end() { m.writeTransactions(true) }

func (m *move) writeTransactions(ends bool) {
	for i, a := range m.applications {
		outcome := []string{"commit", "abort", "commit"}[(m.turn+i)%3]
		r := m.transaction(a, outcome, "")
		if ends {
			r.End = outcome
		}
		m.await(a.name+" writes in a transaction", func() bool {
			_, err := a.writer.do(m.t.Context(), r)
			if err != nil { // Kafka's log decides what the outcome was
				m.t.Logf("%s begins again after: %v", a.name, err)
				a.writer.(interface{ die() }).die()
				a.writer = a.member(m.t, m.kafka.Kafka())
			}
			return err == nil
		})
	}
}

func (m *move) expectRefusal(a *application) {
	r := m.transaction(a, "refused", "")
	r.Op, r.Codec, r.Acks, r.Idempotent = "produce", "none", "all", true
	_, err := a.open(m.t, m.troupe.Kafka()).do(m.t.Context(), r)
	if text := fmt.Sprint(err); !strings.Contains(text, "POLICY_VIOLATION") && !strings.Contains(text, "PolicyViolation") {
		m.t.Fatalf("produce of %s before the promotion = %v, want POLICY_VIOLATION", a.name, err)
	}
	m.t.Logf("%s: %v", a.name, err)
}

func (m *move) awaitCopied(g *movingGroup) {
	g.awaitCommitted()
	g.copied = slices.Clone(g.produced)
	m.await("the status shows the offsets of "+g.group+" as copied", func() bool {
		return slices.Contains(m.status().Groups, groupStatus{g.group, "copied"})
	})
}

func (m *move) moveHastily(a *application) {
	a.hasty.member.stop()
	<-a.hasty.member.done // so that the test knows all records that the member has committed
	a.hasty.member.die()
	a.join(&a.hasty, m.troupe.Kafka())
}

func (m *move) moveCarefully(a *application) {
	g := &a.careful
	g.produce(5)
	g.awaitCommitted()
	g.member.leave()
	m.awaitCopied(g)
	g.produce(5)
	a.join(g, m.troupe.Kafka())
}

func (a *application) copyTopic() string { return "copy-" + a.name }

func (m *move) copyAtKafka(a *application) {
	m.createTopic(a.copyTopic(), movedPartitions, nil)
	m.copyAll(a, m.kafka.Kafka())
}

// copyAll copies the topic of the careful group up to its end, with a group that commits its offsets in transactions.
func (m *move) copyAll(a *application, bootstrap string) {
	copier, name := a.member(m.t, bootstrap), a.copyTopic()
	must(m.t, copier, request{Op: "join", Topic: a.careful.topic, Group: name, ID: name, Protocol: classic, Assignor: "range"})
	reached := make([]int64, movedPartitions)
	m.await(a.name+" copies all records", func() bool {
		for _, r := range transact(m.t, copier, request{ID: name, Topic: name, Count: 1000, Millis: 2000, End: "commit"}) {
			reached[r.Partition] = r.Offset + 1
		}
		return slices.Equal(reached, a.careful.produced)
	})
	must(m.t, copier, request{Op: "leave"})
}

// promote begins while transactions are open, so the promotion has to wait for them, and outlives the controller.
func (m *move) promote() {
	for _, a := range m.applications {
		transact(m.t, a.writer, m.transaction(a, "commit", ""))
	}
	promoted := make(chan error, 1)
	go func() {
		_, err := m.run("promote", "old", "--timeout", mirrorLimit.String())
		promoted <- err
	}()
	waits := func() bool { return strings.Contains(m.status().Waiting, "open transaction") }
	m.await("the promotion waits for the transactions", waits)
	m.killController()
	m.await("the next controller waits for the transactions", waits)
	for _, a := range m.applications {
		transact(m.t, a.writer, m.transaction(a, "commit", "commit"))
	}
	if err := <-promoted; err != nil {
		m.t.Fatal(err)
	}
	m.restartTroupe()
}

// moveProducers also checks that the client reads exactly the committed records, from before and after the promotion.
func (m *move) moveProducers(a *application) {
	want := withoutMarkers(m.read(m.troupe, ledgerTopic, true)[0])
	a.writer = a.member(m.t, m.troupe.Kafka())
	committed, plain := m.transaction(a, "commit", "commit"), m.transaction(a, "commit", "")
	plain.Codec, plain.Acks, plain.Idempotent = "none", "all", true
	transact(m.t, a.writer, m.transaction(a, "abort", "abort"))
	transact(m.t, a.writer, committed)
	produce(m.t, a.writer, plain)
	want = slices.DeleteFunc(slices.Concat(want, committed.Records, plain.Records), func(r record) bool {
		return r.Partition != 0 || string(*r.Key) != "commit"
	})
	wantTexts(m.t, a.writer, request{Topic: ledgerTopic, Committed: true}, textsOf(want)...)

	for _, g := range a.groups() {
		g.bootstrap = m.troupe.Kafka()
		g.produce(5)
	}
	m.copyAll(a, m.troupe.Kafka())
	input, output := m.read(m.troupe, a.careful.topic, true), m.read(m.troupe, a.copyTopic(), true)
	for p := range input {
		if got, want := textsOf(withoutMarkers(output[p])), textsOf(withoutMarkers(input[p])); !slices.Equal(got, want) {
			m.t.Errorf("copy of %s across the move = %q, want each record once: %q", a.name, got, want)
		}
	}
}

// forgetReads makes checkGroups look only at what the staying member reads from now on.
func forgetReads(a *application) {
	a.staying.member.mu.Lock()
	defer a.staying.member.mu.Unlock()
	clear(a.staying.member.read)
}

// checkGroups fails if a group has skipped a record. A member without an offset would begin at 0, which fails too.
func (m *move) checkGroups(a *application) {
	for _, g := range a.groups() {
		g.awaitCommitted(g.member)
		g.member.expectNothingBefore(g.copied)
	}
}
