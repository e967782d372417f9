package replica

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
)

// produced receives the answers to produce requests.
type produced chan wire.ProduceReply

func (p produced) ProduceDone(_ int, reply wire.ProduceReply) { p <- reply }

func TestProducerWaitsWhileTooManyBytesAreInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := make(produced, 2)
		batch := make([]byte, 100)
		p := newPartition("events", wire.TopicPartition{}, int64(len(batch)), &appendCount{}) // the limit is one batch
		p.admission.open(actor.NewPID("", "replica"))
		first, _ := p.admission.admit(&wire.Produce{Done: done, Batches: batch})
		admitted := make(chan *produceMsg, 1)
		go func() {
			m, _ := p.admission.admit(&wire.Produce{Done: done, Batches: batch})
			admitted <- m
		}()
		synctest.Wait()
		if len(admitted) != 0 {
			t.Fatal("the second batch was admitted, want it to wait while the first one fills the limit")
		}
		if m, _ := p.admission.admitNow(&wire.Produce{Done: done, Batches: batch}, coordinated{epoch: 1}); m != nil {
			t.Fatal("a coordinator's batch was admitted above the limit, want it refused")
		}
		if reply := <-done; !errors.Is(reply.Err, wire.ThrottlingQuotaExceeded) {
			t.Errorf("reply to a coordinator above the limit = %v, want THROTTLING_QUOTA_EXCEEDED", reply.Err)
		}
		first.answer(wire.ProduceReply{})
		(<-admitted).answer(wire.ProduceReply{})
		if left := p.admission.inFlight; left != 0 {
			t.Errorf("bytes in flight after all answers = %d, want 0", left)
		}
	})
}

func TestPartitionWithoutLeaderRefusesProducers(t *testing.T) {
	done := make(produced, 3)
	p := newPartition("events", wire.TopicPartition{}, 1<<20, &appendCount{})
	p.admission.open(actor.NewPID("", "replica"))
	waiting, _ := p.admission.admit(&wire.Produce{Done: done})
	p.admission.refuse(wire.NotLeaderOrFollower, wire.NoHint)
	waiting.answer(wire.ProduceReply{}) // has no effect, because refuse has already answered this request
	p.admission.admit(&wire.Produce{Done: done})
	p.admission.admitNow(&wire.Produce{Done: done}, coordinated{epoch: 1})
	for n := range 3 {
		if reply := <-done; !errors.Is(reply.Err, wire.NotLeaderOrFollower) {
			t.Errorf("answer %d = %v, want NOT_LEADER_OR_FOLLOWER", n, reply.Err)
		}
	}
	if len(done) != 0 {
		t.Error("a producer got two answers, want one")
	}
}
