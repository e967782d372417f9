package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// MoveToLogDir succeeds only for partition 0 and the directory /data/a.
func (b *fakeBackend) MoveToLogDir(tp wire.TopicPartition, path string) error {
	b.change(func() { b.calls++ })
	switch {
	case path != "/data/a":
		return wire.LogDirNotFound
	case tp.Partition != 0:
		return wire.ReplicaNotAvailable
	}
	return nil
}

func TestAlterReplicaLogDirsAnswersForEachPartition(t *testing.T) {
	backend, topic := fakeBroker()
	client := start(t, backend).dial(t)
	type topics = []kmsg.AlterReplicaLogDirsRequestDirTopic
	q := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: "/data/a", Topics: topics{{Topic: topic.Name, Partitions: []int32{0, 1}}, {Topic: "unknown", Partitions: []int32{0}}}},
		{Dir: "/other", Topics: topics{{Topic: topic.Name, Partitions: []int32{2}}}},
	}}
	for version := int16(1); version <= 2; version++ {
		got := ""
		for _, answered := range askAt[*kmsg.AlterReplicaLogDirsResponse](client, q, version).Topics {
			got += answered.Topic + ":"
			for _, p := range answered.Partitions {
				got += fmt.Sprintf(" %d=%d", p.Partition, p.ErrorCode)
			}
			got += ";"
		}
		if want := topic.Name + ": 0=0 1=9 2=57;unknown: 0=3;"; got != want {
			t.Errorf("version %d: error codes of the partitions = %q, want %q", version, got, want)
		}
	}
}

func TestDescribeLogDirsShowsFutureReplicasAndCordons(t *testing.T) {
	backend, _ := fakeBroker()
	backend.logDirs = []wire.LogDir{
		{Path: "/a", Cordoned: true, Partitions: []wire.LogDirPartition{{Topic: "one", Partition: 1, Bytes: 30}}},
		{
			Path: "/b", Partitions: []wire.LogDirPartition{{Topic: "one", Bytes: 10}},
			Future: []wire.FutureLog{{LogDirPartition: wire.LogDirPartition{Topic: "one", Partition: 1, Bytes: 20}, OffsetLag: 7}},
		},
	}
	client := start(t, backend).dial(t)
	dirs := askAt[*kmsg.DescribeLogDirsResponse](client, &kmsg.DescribeLogDirsRequest{}, 5).Dirs
	if len(dirs) != 2 || !dirs[0].IsCordoned || dirs[1].IsCordoned || len(dirs[1].Topics) != 1 {
		t.Fatalf("directories = %+v, want a cordoned one, and one with a topic", dirs)
	}
	logs := dirs[1].Topics[0].Partitions
	if len(logs) != 2 || logs[0].IsFuture || !logs[1].IsFuture || logs[1].Size != 20 || logs[1].OffsetLag != 7 {
		t.Errorf("logs in the target = %+v, want a current replica, and a future one with 20 bytes and a lag of 7", logs)
	}
}
