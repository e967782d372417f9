package wire

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"sync"
	"testing"
	"time"
)

// wide has more fields than the short encoding of an array allows.
type wide struct{ numbers [300]int32 }

func (m *wide) fields(c *codec) {
	for i := range m.numbers {
		number(c, &m.numbers[i])
	}
}

func TestMessageWithManyFieldsRoundTrips(t *testing.T) {
	var m, got wide
	for i := range m.numbers {
		m.numbers[i] = int32(i)
	}
	b := AppendMessage([]byte("before"), &m)[len("before"):]
	if err := Parse(b, &got); err != nil || got != m || !bytes.HasPrefix(b, []byte{0xdc, 300 >> 8, 300 & 0xff, 0, 1, 2}) {
		t.Errorf("decoded % x = %v, %v; want a 16-bit array length and the numbers from 0 to 299", b, got.numbers, err)
	}
}

// A message may be sent to several brokers at the same time. The race detector fails this test if the encoder changes the
// message.
func TestMessageCanBeEncodedConcurrently(*testing.T) {
	for _, m := range samples() {
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { AppendMessage(nil, m) })
		}
		both.Wait()
	}
}

func TestLongListRoundTrips(t *testing.T) {
	m := &MetadataRequest{IDs: make([]TopicID, 10*trustedElements+1)}
	for i := range m.IDs {
		m.IDs[i] = TopicID{byte(i), byte(i >> 8)}
	}
	got := new(MetadataRequest)
	if err := Parse(AppendMessage(nil, m), got); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("decoded list of %d topic ids has %d, error = %v; want the same list", len(m.IDs), len(got.IDs), err)
	}
}

func TestListWithFalseLengthAllocatesLittleMemory(t *testing.T) {
	const claimed = 1 << 24
	b := append([]byte{0x92, 0xc0, 0xdd, claimed >> 24, claimed >> 16 & 0xff, 0, 0}, make([]byte, claimed)...)
	var err error
	if allocated := allocatedBytes(func() { err = Parse(b, new(GroupRebalances)) }); !errors.Is(err, ErrMalformed) || allocated > 1<<20 {
		t.Errorf("a malformed list with a length of %d: allocated %d bytes, error = %v; want at most 1 MiB, and ErrMalformed", claimed, allocated, err)
	}
}

// 100 days have more milliseconds than a 32-bit number can hold.
func TestDurationOf100DaysRoundTrips(t *testing.T) {
	m, got := &ClusterDescription{Brokers: []ClusterBroker{}}, new(ClusterDescription)
	m.Quorum.Voters = []QuorumMember{{Broker: 1, Silent: 100 * 24 * time.Hour}}
	if err := Parse(AppendMessage(nil, m), got); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("decoded description = %+v, %v; want %+v", got, err, m)
	}
}

// allocatedBytes returns how many bytes the process allocates while the function runs.
func allocatedBytes(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
