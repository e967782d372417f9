package storage

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math/bits"
)

// keySet is the set of keys that a compaction has met so far. Compaction reads from the newest record to the oldest. So
// if the key of a record is in the set, a later record has the same key, and the earlier record may be removed.
//
// The set holds fingerprints, not keys: 128 bits of a salted SHA-256. 32 of these bits choose the slot where a search
// begins, and the slot stores the other 96 bits. If the slot has another key, the search continues with the next slots:
//
//	fingerprint   | 32 bits: home slot | 96 bits: stored in the slot |
//	slots         ...| 96 bits |  free  | 96 bits | 96 bits |...        12 bytes each
//
// If two keys had the same fingerprint, compaction would remove a record wrongly. With ten million keys, the
// probability is below 10^-15. For n keys, the probability is at most n^2/2 * 2^-96, because a search compares only
// the 96 bits in the slots. Producers cannot choose keys with equal fingerprints, since each set has a new random
// salt. A damaged batch with a valid 32-bit checksum is far more likely than two equal fingerprints. So the set never compares the keys
// themselves, which would need more memory or more reads.
//
// The set needs no offsets, because the records come newest first. So each slot needs only 12 bytes. With nine tenths
// of the slots in use, ten million keys need 128 MiB.
type keySet struct {
	slots  []byte
	count  uint64 // number of slots
	n      int    // number of keys
	limit  int    // largest number of keys
	digest hash.Hash
	salt   [16]byte
	sum    [sha256.Size]byte
}

const (
	slotBytes = 12
	// slotLoad is the largest share of slots in use, in tenths. At this load, a search reads about fifty slots.
	slotLoad = 9
)

// fingerprint represents a key in a keySet. The zero fingerprint marks a free slot.
type fingerprint struct {
	high uint64
	low  uint32
	home uint32
}

// newKeySet returns a set with room for the given number of keys, but at most for as many as fit into maxBytes.
func newKeySet(keys int64, maxBytes int64) *keySet {
	slots := max(2, min(maxBytes/slotBytes, keys/slotLoad*10+16)) // at least one slot stays free
	s := &keySet{
		slots: make([]byte, slots*slotBytes), count: uint64(slots), limit: max(1, int(slots*slotLoad/10)),
		digest: sha256.New(),
	}
	_, _ = rand.Read(s.salt[:]) // never fails
	return s
}

// of returns the fingerprint of a key.
func (s *keySet) of(key []byte) fingerprint {
	s.digest.Reset()
	_, _ = s.digest.Write(s.salt[:])
	_, _ = s.digest.Write(key)
	sum := s.digest.Sum(s.sum[:0])
	f := fingerprint{binary.LittleEndian.Uint64(sum), binary.LittleEndian.Uint32(sum[8:]), binary.LittleEndian.Uint32(sum[12:])}
	if f.high == 0 && f.low == 0 {
		f.low = 1
	}
	return f
}

// find returns the position of a key's slot. If the key is not found, the position is that of the free slot where add
// would store the key. At least one slot is always free.
func (s *keySet) find(f fingerprint) (at uint64, found bool) {
	// Scale the 32 bits to the number of slots without a division.
	home, _ := bits.Mul64(uint64(f.home)<<32, s.count)
	for at = home * slotBytes; ; {
		high, low := binary.LittleEndian.Uint64(s.slots[at:]), binary.LittleEndian.Uint32(s.slots[at+8:])
		switch {
		case high == f.high && low == f.low:
			return at, true
		case high == 0 && low == 0:
			return at, false
		}
		if at += slotBytes; at == uint64(len(s.slots)) {
			at = 0
		}
	}
}

// has returns whether the key is in the set.
func (s *keySet) has(f fingerprint) bool {
	_, found := s.find(f)
	return found
}

// full returns whether the set cannot take another key.
func (s *keySet) full() bool { return s.n >= s.limit }

// add stores a key, and returns whether it is new. The set must not be full.
func (s *keySet) add(f fingerprint) bool {
	at, found := s.find(f)
	if found {
		return false
	}
	binary.LittleEndian.PutUint64(s.slots[at:], f.high)
	binary.LittleEndian.PutUint32(s.slots[at+8:], f.low)
	s.n++
	return true
}
