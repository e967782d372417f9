package txn

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

var thorough = flag.Bool("thorough", false, "try all seeds of the random test, not only a tenth of them")

// The test sends random requests, and causes faults and failovers. The harness checks after each event that a replay of
// the log gives the coordinator's state, and that no call gets two answers. At the end, every call must have its answer, and no
// transaction may be open.
func TestRandomTransactionsEnd(t *testing.T) {
	seeds := uint64(20)
	if *thorough {
		seeds = 200
	}
	for seed := range seeds {
		if playRandomly(t, seed); t.Failed() {
			t.Fatalf("the errors above are from seed %d", seed)
		}
	}
}

func playRandomly(t *testing.T, seed uint64) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 1))
	h := newHarness(t)
	h.view.leaders[wire.TopicNamePartition{Topic: "b", Partition: 0}] = 2
	known := map[string][]wire.ProducerIdentity{} // all identities that producers received, by transactional id
	asked := map[Call]string{}                    // the transactional id of each call without an answer; calls do not survive a failover
	for range 200 {
		id := [...]string{"x", "y"}[r.IntN(2)]
		given := known[id]
		identity := noIdentity
		if len(given) > 0 && r.IntN(10) > 0 {
			identity = given[len(given)-1-min(r.IntN(len(given)), r.IntN(3))]
		}
		p := producer{h: h, id: wire.TransactionalID(id), identity: identity, version: wire.TransactionVersion(1 + r.IntN(2))}
		call := Call(0)
		switch r.IntN(20) {
		case 0:
			call = p.askInit(identity)
		case 1:
			call = p.askInit(noIdentity)
		case 2, 3, 4, 5, 6:
			call = p.askAdd(partitionsOf([...]string{"a", "b"}[r.IntN(2)], int32(r.IntN(2)))...)
		case 7, 8, 9, 10:
			call = p.askEnd(r.IntN(2) == 0)
		case 11:
			if x := h.c.ids[p.id]; x != nil && x.state.complete() && x.emitted <= h.committed && !h.holds {
				x.identity.Epoch = max(x.identity.Epoch, lastEpoch-2) // so that some producers use up their epochs
				h.log = append(h.log, Record{Key: encodeKey(x.id), Value: x.encode()})
				known[id] = append(known[id], x.identity)
			}
		case 12:
			h.silent = !h.silent
		case 13:
			if h.holds = !h.holds; !h.holds {
				h.commit()
			}
		case 14:
			h.refuses = [...]error{nil, wire.NotLeaderOrFollower}[r.IntN(2)]
		case 15:
			h.write(h.refuses)
		case 16:
			h.pass(time.Duration(r.IntN(100_000)) * time.Millisecond)
		case 17:
			h.withoutIDs = !h.withoutIDs
		case 18:
			if r.IntN(3) == 0 {
				clear(asked)
				h.load()
			}
		case 19:
			call = [...]func(uint64) Call{h.halt, h.halt, h.release}[r.IntN(3)](r.Uint64N(2))
		}
		if halt := h.c.halt; halt != nil && halt.confirmed && h.c.counts[prepareCommit] > 0 {
			t.Fatalf("commits without all markers during a confirmed halt = %d, want 0", h.c.counts[prepareCommit])
		}
		if call != 0 {
			asked[call] = id
		}
		for call, id := range asked {
			if reply, ok := h.answers[call]; ok {
				delete(asked, call)
				if producer, ok := reply.(*wire.TransactionProducer); ok && producer.Err == nil && producer.Next.Producer > 0 {
					if producer.Next.Epoch > lastEpoch || producer.Next.Epoch < 0 {
						t.Fatalf("next epoch of a producer = %d, want 0 to %d", producer.Next.Epoch, lastEpoch)
					}
					known[id] = append(known[id], producer.Next)
				}
			}
		}
	}
	h.silent, h.refuses, h.withoutIDs, h.holds = false, nil, false, false
	h.commit()
	h.write(nil)
	h.pass(5 * time.Minute)
	for call := range asked {
		if _, ok := h.answers[call]; !ok {
			t.Errorf("call %d has no answer at the end, want one", call)
		}
	}
	for id, x := range h.c.ids {
		if x.state == ongoing || x.state.prepared() || len(x.waiting)+len(x.delayed) > 0 {
			t.Errorf("transaction %s is in the state %s with %d waiting requests, want it to end", id, x.state.name(), len(x.waiting))
		}
	}
	if len(h.c.open) > 0 || len(h.c.sends) > 0 || len(h.c.needing) > 0 || len(h.c.decided) > 0 {
		t.Errorf("left at the end: %d open transactions, %d messages, %d ids that wait for a producer id, %d decisions; want none", len(h.c.open), len(h.c.sends), len(h.c.needing), len(h.c.decided))
	}
}
