package actors

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire"
)

// A consumer has read all records of epoch 0, up to offset 5. The log starts there, and has only records of a later epoch.
func TestConsumerContinuesAfterItsEpochWasDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic, first := inRacks(t)
		defer cl.end()
		cl.produceSingles(topic, 5)
		first.sys.Stop(first.replicaOf(topic))
		leader, follower := cl.members[2], cl.members[3]
		cl.await("broker 2 leads", func() bool { return leader.partitions.View(topic, 0) != nil })
		cl.produceSingles(topic, 3)
		if _, err := leader.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 5}); err != nil {
			t.Fatal(err)
		}
		cl.reaches(topic, 3, 5, 8)
		cl.await("the follower knows the high watermark", func() bool { return follower.fetchInRack("b", topic, 5).HighWatermark == 8 })

		end := wire.EpochEnd{LeaderEpoch: 0, EndOffset: 5}
		if got := leader.OffsetForEpoch(&wire.OffsetForEpoch{Topic: topic, CurrentEpoch: wire.NoEpoch}); got.Err != nil || got.End != end {
			t.Errorf("end of epoch 0 = %+v, want %+v", got, end)
		}
		for name, c := range map[string]struct {
			broker   *testBroker
			offset   wire.Offset
			want     error
			diverges bool
		}{
			"the leader at the log start":       {broker: leader, offset: 5},
			"the follower at the log start":     {broker: follower, offset: 5},
			"the leader below the log start":    {broker: leader, offset: 4, want: wire.OffsetOutOfRange},
			"the leader beyond the epoch's end": {broker: leader, offset: 6, diverges: true},
			"the follower beyond it":            {broker: follower, offset: 6, want: wire.NotLeaderOrFollower},
		} {
			f := c.broker.Fetch(&wire.Fetch{
				Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: 0, FetchOffset: c.offset, MaxBytes: 1 << 20, Rack: "b",
			})
			if !errors.Is(f.Err, c.want) || (f.Diverging != nil && *f.Diverging == end) != c.diverges || (f.Records.Length > 0) != (c.offset == 5) {
				t.Errorf("fetch from %s = %+v, want the error %v, diverging = %t, and records only at offset 5", name, f, c.want, c.diverges)
			}
			f.Records.Release()
		}
	})
}

// A replica that has begun its log at the log start of its leader knows no epoch.
func TestEpochEndsAtTheEndOfALogWithoutEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		topic := cl.smallTopic(1)
		cl.produceFours(topic, 2)
		if _, err := cl.leader(topic, 0).DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 8}); err != nil {
			t.Fatal(err)
		}
		to := cl.afterLeader(topic)
		cl.move(to)
		leader := cl.members[to]
		cl.await("the new replica leads", func() bool { return leader.partitions.View(topic, 0) != nil })
		want := wire.EpochEnd{LeaderEpoch: 0, EndOffset: 8}
		if got := leader.OffsetForEpoch(&wire.OffsetForEpoch{Topic: topic, CurrentEpoch: wire.NoEpoch}); got.Err != nil || got.End != want {
			t.Errorf("end of epoch 0 = %+v, want %+v", got, want)
		}
		f := leader.Fetch(&wire.Fetch{Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: 0, FetchOffset: 8, MaxBytes: 1 << 20})
		if f.Err != nil || f.Diverging != nil {
			t.Errorf("fetch at the end of epoch 0 = %+v, want neither an error nor a diverging epoch", f)
		}
	})
}
