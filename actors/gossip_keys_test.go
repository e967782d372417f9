package actors

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire"
)

// rings has the gossip keys of all brokers in a test. After every change, it checks that the brokers can still
// decrypt each other's gossip.
type rings struct {
	t *testing.T

	mu      sync.Mutex
	of      map[wire.BrokerID]*memoryRing
	changes int // number of changes since the last call of failAt
	fail    int // number of the change that fails, or 0
}

var errRing = errors.New("the key file cannot be written")

// memoryRing has the keys of one broker in memory. It implements controller.GossipKeys.
type memoryRing struct {
	all  *rings
	keys []wire.GossipKey // the broker encrypts with the first one
}

// encrypt gives the same key to some brokers of a cluster.
func (cl *cluster) encrypt(ids ...wire.BrokerID) *rings {
	all := &rings{t: cl.t, of: make(map[wire.BrokerID]*memoryRing)}
	for _, id := range ids {
		all.give(cl, id, bytes.Repeat([]byte{7}, 32))
	}
	return all
}

// give gives keys to a broker.
func (all *rings) give(cl *cluster, id wire.BrokerID, keys ...wire.GossipKey) {
	ring := &memoryRing{all: all, keys: keys}
	all.of[id], cl.members[id].gossipKeys.Keys = ring, ring
}

func (r *memoryRing) Fingerprints() (names []string) {
	r.all.mu.Lock()
	defer r.all.mu.Unlock()
	return r.names()
}

// names is like Fingerprints, for callers that hold the mutex.
func (r *memoryRing) names() (names []string) {
	for _, key := range r.keys {
		names = append(names, key.Fingerprint())
	}
	return names
}

func (r *memoryRing) Learn(key wire.GossipKey) error {
	return r.change(func() { r.keys = append(r.keys, key) })
}

func (r *memoryRing) Use(name string) error {
	at := slices.Index(r.Fingerprints(), name)
	if at < 0 {
		return wire.ResourceNotFound
	}
	return r.change(func() { r.keys[0], r.keys[at] = r.keys[at], r.keys[0] })
}

func (r *memoryRing) Forget(keep []string) error {
	return r.change(func() {
		r.keys = slices.DeleteFunc(r.keys, func(key wire.GossipKey) bool { return !slices.Contains(keep, key.Fingerprint()) })
	})
}

// change calls do to change the keys. If failAt has chosen this change to fail, change returns an error instead.
func (r *memoryRing) change(do func()) error {
	r.all.mu.Lock()
	defer r.all.mu.Unlock()
	r.all.changes++
	if r.all.changes == r.all.fail {
		return errRing
	}
	do()
	r.all.check()
	return nil
}

// check checks that each broker has the keys with which the other brokers encrypt.
func (all *rings) check() {
	for id, ring := range all.of {
		if len(ring.keys) == 0 || len(ring.keys) > 3 {
			all.t.Errorf("keys of broker %d = %d, want 1 to 3", id, len(ring.keys))
			continue
		}
		for other, theirs := range all.of {
			if !slices.Contains(theirs.names(), ring.keys[0].Fingerprint()) {
				all.t.Errorf("broker %d lacks the key with which broker %d encrypts", other, id)
			}
		}
	}
}

// expectOne checks that all brokers have the same single key, and returns its fingerprint.
func (all *rings) expectOne() string {
	all.t.Helper()
	all.mu.Lock()
	defer all.mu.Unlock()
	first := all.of[1].names()
	for id, ring := range all.of {
		if names := ring.names(); len(names) != 1 || !slices.Equal(names, first) {
			all.t.Errorf("keys of broker %d = %v, want one key, the same as that of broker 1: %v", id, names, first)
		}
	}
	return first[0]
}

// failAt makes one change fail: the n-th after this call. With 0, no change fails.
func (all *rings) failAt(n int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.changes, all.fail = 0, n
}

func TestGossipKeyCanBeRotatedAfterRotationFailedAtAnyStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		all := cl.encrypt(1, 2, 3)
		cl.awaitReady()
		before := all.expectOne()
		for n := 1; ; n++ { // change n of the rotation fails; the loop ends when a rotation has fewer than n changes
			all.failAt(n)
			_, err := cl.members[2].RotateGossipKey(t.Context(), wire.RotateGossipKey{})
			if err == nil {
				break
			}
			if wire.Code(err) != wire.KafkaStorageError {
				t.Fatalf("error of a rotation whose change %d fails = %v, want KAFKA_STORAGE_ERROR", n, err)
			}
			all.failAt(0)
			described, err := cl.members[3].RotateGossipKey(t.Context(), wire.RotateGossipKey{})
			if err != nil {
				t.Fatalf("error of the rotation after the failure of change %d = %v, want none", n, err)
			}
			now := all.expectOne()
			for i, ring := range described {
				if ring.Broker != wire.BrokerID(i+1) || !slices.Equal(ring.Fingerprints, []string{now}) {
					t.Errorf("result %d of the rotation after the failure of change %d = %+v, want broker %d with key %s",
						i, n, ring, i+1, now)
				}
			}
			if now == before {
				t.Errorf("key after the failure of change %d and another rotation = %s, want a new one", n, now)
			}
			before = now
		}
		// In a rotation, each broker forgets unused keys, learns the new key, encrypts with it, and forgets the old key.
		if all.changes != 4*3 {
			t.Errorf("changes in a rotation = %d, want 4 for each of 3 brokers", all.changes)
		}
	})
}

func TestRotationOfGossipKeyNeedsAllBrokersByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		all := cl.encrypt(1, 2, 3)
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		before := all.expectOne()
		cl.kill(3)
		if _, err := cl.members[1].RotateGossipKey(t.Context(), wire.RotateGossipKey{}); !errors.Is(err, wire.BrokerNotAvailable) {
			t.Errorf("rotation right after broker 3 died = %v, want BROKER_NOT_AVAILABLE", err)
		}
		cl.await("the dead broker 3 is fenced", func() bool { return cl.members[1].fenced(3) })
		if _, err := cl.members[1].RotateGossipKey(t.Context(), wire.RotateGossipKey{}); !errors.Is(err, wire.BrokerNotAvailable) {
			t.Errorf("rotation while broker 3 is fenced = %v, want BROKER_NOT_AVAILABLE", err)
		}
		if now := all.expectOne(); now != before {
			t.Errorf("key after two refused rotations = %s, want the old one, %s", now, before)
		}
		delete(all.of, 3)
		described, err := cl.members[1].RotateGossipKey(t.Context(), wire.RotateGossipKey{Without: true})
		if err != nil || len(described) != 2 {
			t.Fatalf("rotation without the fenced broker = %+v, %v, want the keys of 2 brokers", described, err)
		}
		now := all.expectOne()
		shown := cl.members[2].DescribeGossipKeys(t.Context())
		if len(shown) != 3 || shown[2].Err == nil || !slices.Equal(shown[1].Fingerprints, []string{now}) {
			t.Errorf("described keys = %+v, want key %s for broker 2, and an error for broker 3", shown, now)
		}
		// An operator copies the key file of broker 1 to broker 3 and starts broker 3 again.
		cl.start(3)
		all.give(cl, 3, all.of[1].keys...)
		cl.awaitReady()
		if _, err := cl.members[3].RotateGossipKey(t.Context(), wire.RotateGossipKey{}); err != nil {
			t.Errorf("rotation after broker 3 has restarted = %v, want no error", err)
		}
		if all.expectOne() == now {
			t.Error("the key is the same after the rotation, want a new one")
		}
	})
}

func TestRotationOfGossipKeyFailsWithoutEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		all := cl.encrypt(1, 3) // broker 2 has no key
		cl.awaitReady()
		before := all.expectOne()
		_, err := cl.members[3].RotateGossipKey(t.Context(), wire.RotateGossipKey{})
		if !errors.Is(err, wire.SecurityDisabled) || wire.Sentence(err) == "" {
			t.Errorf("rotation while broker 2 does not encrypt = %v, want SECURITY_DISABLED with an explanation", err)
		}
		if all.expectOne() != before {
			t.Error("the refused rotation has changed the key, want the old one")
		}
		for _, ring := range cl.members[2].DescribeGossipKeys(t.Context()) {
			if ring.Err != nil || len(ring.Fingerprints) == 1 != (ring.Broker != 2) {
				t.Errorf("described keys = %+v, want one key, or none for broker 2", ring)
			}
		}
	})
}

func TestGossipKeyIsPrintedAsItsFingerprint(t *testing.T) {
	key := wire.GossipKey("thirty-two bytes that are secret")
	for _, format := range []string{"%v", "%s", "%+v", "%q"} {
		if got := fmt.Sprintf(format, key); bytes.Contains([]byte(got), key) || !bytes.Contains([]byte(got), []byte(key.Fingerprint())) {
			t.Errorf("key printed with %s = %s, want only its fingerprint %s", format, got, key.Fingerprint())
		}
	}
}
