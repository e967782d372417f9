package metadata

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// scaled returns an image with the given number of topics and brokers. Each topic has 100 partitions with three replicas.
func scaled(t testing.TB, topics, brokers int) *Image {
	const partitions = 100
	img := NewImage()
	apply := func(records ...Record) {
		next, _, err := img.Apply(img.Index()+1, records)
		if err != nil {
			t.Fatal(err)
		}
		img = next
	}
	apply(&ClusterCreated{ClusterID: "scale"})
	for id := range brokers {
		r := registration(wire.BrokerID(id+1), 1)
		apply(&BrokerRegistered{Broker: r.ID, Incarnation: 1, Directories: r.Directories, Host: r.Host, Port: r.Port})
	}
	for n := range topics {
		rec := &TopicCreated{Topic: TopicNumber(n + 1), Name: fmt.Sprintf("topic-%05d", n)}
		rec.ID[0], rec.ID[1], rec.ID[15] = byte(n), byte(n>>8), 1
		for p := range partitions {
			replica := func(offset int) wire.BrokerID { return wire.BrokerID((n*7+p*13+offset)%brokers + 1) }
			rec.Partitions = append(rec.Partitions, NewPartition{
				Replicas: []wire.BrokerID{replica(0), replica(17), replica(400)},
				Leader:   replica(0), ISR: 0b111,
			})
		}
		apply(rec)
	}
	return img
}

func heapBytes() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// measured returns an image with 50,000 partitions, and the number of bytes that it needs. All tests share this image.
func measured(t *testing.T) (*Image, uint64) {
	t.Helper()
	if shared.image == nil {
		before := heapBytes()
		shared.image = scaled(t, 500, 250)
		shared.bytes = heapBytes() - before
	}
	return shared.image, shared.bytes
}

var shared struct {
	image *Image
	bytes uint64
}

// The test measures 50,000 partitions, because a million would take too long. The 250 brokers also need memory, so the
// average for each partition is higher than in an image with a million partitions.
func TestAMillionPartitionsFitIn64MB(t *testing.T) {
	img, used := measured(t)
	per := float64(used) / float64(img.PartitionCount())
	t.Logf("%d partitions of %d topics: %.1f MB, %.1f bytes each", img.PartitionCount(), img.TopicCount(), float64(used)/1e6, per)
	if per > 64 {
		t.Errorf("memory of a partition = %.1f bytes, want at most 64", per)
	}
}

// One log entry changes all partitions of the broker.
func TestFencingABrokerWritesOneSmallEntry(t *testing.T) {
	img, _ := measured(t)
	b := img.broker(200)
	d := ChangeBrokers{Brokers: []BrokerState{{ID: 200, Epoch: b.Epoch, Fenced: true}}}.Decide(img, Env{})
	changes := len(d.Records[1].(*PartitionsChanged).Changes)
	if per := len(EncodeRecords(d.Records)) / changes; changes < 500 || per > 30 {
		t.Errorf("entry that fences a broker has %d partitions with %d bytes each, want at least 500 partitions with at most 30 bytes each", changes, per)
	}
}

func TestOneChangeCopiesLittleOfTheImage(t *testing.T) {
	img, _ := measured(t)
	p, _ := img.topic(400).partition(50)
	p.leaderEpoch++
	records := []Record{&PartitionsChanged{Changes: []PartitionChange{p.change()}}}
	var next *Image
	const runs = 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		next, _, _ = img.Apply(img.Index()+1, records)
	}
	runtime.ReadMemStats(&after)
	if perRun := (after.TotalAlloc - before.TotalAlloc) / runs; perRun > 16<<10 {
		t.Errorf("one change in an image with %d partitions allocates %d bytes, want at most %d", img.PartitionCount(), perRun, 16<<10)
	}
	if &next.topics.leaves[0][0] != &img.topics.leaves[0][0] || next.topic(400).chunks[1] != img.topic(400).chunks[1] {
		t.Error("the new image has copies of topics or partitions that did not change, want both images to share them")
	}
}

func BenchmarkChangeOneOfAMillionPartitions(b *testing.B) {
	img := scaled(b, 10_000, 1000)
	t := img.topic(5000)
	p, _ := t.partition(50)
	p.leaderEpoch++
	records := []Record{&PartitionsChanged{Changes: []PartitionChange{p.change()}}}
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := img.Apply(img.Index()+1, records); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkFenceOneOfAThousandBrokers(b *testing.B) {
	img := scaled(b, 10_000, 1000)
	epoch := img.broker(500).Epoch
	b.ReportAllocs()
	for b.Loop() {
		d := ChangeBrokers{Brokers: []BrokerState{{ID: 500, Epoch: epoch, Fenced: true}}}.Decide(img, Env{})
		entry := EncodeRecords(d.Records)
		if _, _, err := img.Apply(img.Index()+1, d.Records); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(len(entry)), "entry-bytes")
	}
}

func BenchmarkSnapshotOfAMillionPartitions(b *testing.B) {
	img := scaled(b, 10_000, 1000)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			b.ReportMetric(float64(len(img.EncodeSnapshot())), "snapshot-bytes")
		}
	})
	snapshot := img.EncodeSnapshot()
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			if _, err := DecodeSnapshot(snapshot); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// Every few seconds, the controller calls BalanceLeaders.Decide. During this call, the controller handles no other message.
func BenchmarkBalanceLeadersOfAMillionPartitions(b *testing.B) {
	img := scaled(b, 10_000, 1000)
	to := make([]wire.BrokerID, len(img.brokers))
	for i, broker := range img.brokers {
		to[i] = broker.ID
	}
	b.ReportAllocs()
	for b.Loop() {
		if d := (BalanceLeaders{To: to}).Decide(img, Env{}); d.Records != nil {
			b.Fatal("BalanceLeaders returned records although every partition has its preferred leader, want none")
		}
	}
}
