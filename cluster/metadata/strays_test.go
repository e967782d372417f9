package metadata

import (
	"encoding/binary"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestStrayIsDeletedOnlyIfItsTopicIsKnownToBeDeleted(t *testing.T) {
	c := newCluster(t, 3)
	id := c.mustCreate("orders", 1, 2)
	c.do(DeleteTopics{Topics: []wire.TopicRef{{Name: "orders"}}})
	c.mustCreate("orders", 1, 2)
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	for _, img := range []*Image{c.img, restored} {
		if got := img.FateOfStray(wire.TopicPartition{Topic: id}, 0); got != StrayDeleted {
			t.Errorf("fate of a log of a deleted topic = %d, want StrayDeleted", got)
		}
		if got := img.FateOfStray(wire.TopicPartition{Topic: wire.TopicID{9, 9, 9}}, 0); got != StrayKept {
			t.Errorf("fate of a log with an unknown id = %d, want StrayKept", got)
		}
	}
}

func TestStrayOfMovedPartitionIsDeletedOnlyIfItsRecordsAreSafe(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(*state)
		partition int32
		lastEpoch wire.LeaderEpoch
		want      StrayFate
	}{
		"all in sync":                    {func(*state) {}, 0, 5, StrayDeleted},
		"a replica is not in sync":       {func(s *state) { s.isr = 1 << s.leader }, 0, 5, StrayWaits},
		"unknown partition":              {func(*state) {}, 1, 5, StrayKept},
		"the log is newer than metadata": {func(*state) {}, 0, 8, StrayKept},
		"unclean election since":         {func(s *state) { s.uncleanEpoch = 6 }, 0, 5, StrayKept},
		"unclean election before":        {func(s *state) { s.uncleanEpoch = 5 }, 0, 5, StrayDeleted},
		"recovery since":                 {func(s *state) { s.leaderEpoch += recoveredEpochs }, 0, 9, StrayKept},
		"recovery before":                {func(s *state) { s.leaderEpoch += recoveredEpochs }, 0, recoveredEpochs + 7, StrayDeleted},
	} {
		c := newCluster(t, 3)
		id := c.mustCreate("orders", 1, 2)
		d := &draft{Image: *c.img}
		d.setTopic(d.topicByID(id).withStates([]int32{0}, func(_ int, s *state) {
			s.leaderEpoch = 7
			tc.change(s)
		}))
		if got := d.FateOfStray(wire.TopicPartition{Topic: id, Partition: tc.partition}, tc.lastEpoch); got != tc.want {
			t.Errorf("%s: fate = %d, want %d", name, got, tc.want)
		}
	}
}

func TestImageRemembersOnlyTheNewestDeletions(t *testing.T) {
	idOf := func(n uint64) (id wire.TopicID) {
		binary.LittleEndian.PutUint64(id[:], n)
		return id
	}
	d := &draft{Image: *NewImage()}
	for d.index < 2*rememberedDeletions {
		d.index++
		d.rememberDeletion(idOf(d.index))
	}
	if d.WasDeleted(idOf(rememberedDeletions)) || !d.WasDeleted(idOf(rememberedDeletions+1)) || d.deleted.len() != rememberedDeletions {
		t.Errorf("image has %d deletions, want exactly the newest %d", d.deleted.len(), rememberedDeletions)
	}
}
