package wire

import (
	"reflect"
	"testing"
	"time"
)

func helloMessages() []Message {
	members := []Member{{Broker: 1, Address: "a:1"}, {Broker: 2, Address: "b.example.com:7946"}}
	return []Message{
		&Hello{Protocol: 1, ClusterID: "c", Broker: 3, Directory: "d", Incarnation: 1<<64 - 1, RecoveryEpoch: 2, Seeds: 1 << 63, Address: "a:1", Known: 4, Members: members},
		&Hello{Protocol: 1, Broker: NoBroker, Directory: "d", Known: NoBroker, Members: []Member{}},
		&Hello{
			Members: members, Clock: time.UnixMilli(5), RecoveredAt: time.UnixMilli(1), QuorumFrom: time.UnixMilli(2), QuorumUntil: time.UnixMilli(4),
			Refused: RefusedRecovery{Epoch: 2, At: time.UnixMilli(3), Address: "c:1"},
		},
		&JoinCluster{Protocol: 1, ClusterID: "c"},
		&JoinedCluster{ClusterID: "c", Broker: 7, Members: members},
		&JoinedCluster{Err: Errorf(InvalidRegistration, "a directory was removed"), Broker: NoBroker, Members: []Member{}},
	}
}

func TestHelloMessagesRoundTrip(t *testing.T) {
	for _, m := range helloMessages() {
		again := reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message)
		if err := Parse(AppendMessage(nil, m), again); err != nil {
			t.Fatalf("decoding %+v returned %v, want no error", m, err)
		}
		if joined, ok := m.(*JoinedCluster); ok {
			if got := again.(*JoinedCluster); Code(got.Err) != Code(joined.Err) || Sentence(got.Err) != Sentence(joined.Err) {
				t.Errorf("decoded error = %v, want %v", got.Err, joined.Err)
			}
			again.(*JoinedCluster).Err, joined.Err = nil, nil
		}
		if !reflect.DeepEqual(again, m) {
			t.Errorf("decoded message = %+v, want %+v", again, m)
		}
	}
}

func TestHelloOfOlderVersionIsRead(t *testing.T) {
	older := []byte{0x9a, 1, 0xa1, 'c', 3, 0xa1, 'd', 7, 2, 0, 0xa3, 'a', ':', '1', 0xff, 0x90}
	want := Hello{Protocol: 1, ClusterID: "c", Broker: 3, Directory: "d", Incarnation: 7, RecoveryEpoch: 2, Address: "a:1", Known: NoBroker, Members: []Member{}}
	var got Hello
	if err := Parse(older, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Hello with ten fields = %+v, %v; want %+v", got, err, want)
	}
}

func FuzzHello(f *testing.F) {
	for _, m := range helloMessages() {
		f.Add(AppendMessage(nil, m))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range []Message{new(Hello), new(JoinCluster), new(JoinedCluster)} {
			if Parse(b, m) != nil {
				continue
			}
			again := reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message)
			if err := Parse(AppendMessage(nil, m), again); err != nil {
				t.Errorf("decoding a %T that was decoded and encoded again returned %v, want no error", m, err)
			}
		}
	})
}
