package group

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// copyRequest returns the request of a mirror that was created an hour ago.
func (h *harness) copyRequest(offset wire.Offset) *wire.CopyOffsets {
	return &wire.CopyOffsets{
		Group: "g", ReadAt: h.now, Since: h.now.Add(-time.Hour),
		Offsets: []wire.OffsetCommit{{Topic: "orders", Offset: offset, LeaderEpoch: 7, Metadata: "note"}},
	}
}

func TestCopiedOffsetReplacesOnlyOlderCopy(t *testing.T) {
	copied, pending, moved := wire.MirroredGroup{Copied: 1}, wire.MirroredGroup{Pending: 1}, wire.MirroredGroup{Moved: 1}
	commit := func(h *harness, partition int32, epoch wire.LeaderEpoch) {
		h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Partition: partition, Offset: 15, LeaderEpoch: epoch}), wire.None)
	}
	type query = *wire.CopyOffsets
	// The group has the copied offset 10, and the request brings 20.
	for name, tc := range map[string]struct {
		before func(*harness, query)
		reply  wire.MirroredGroup
		offset wire.Offset
	}{
		"newer copy":                    {func(*harness, query) {}, copied, 20},
		"reset at the source":           {func(_ *harness, q query) { q.Offsets[0].Offset = 5 }, copied, 5},
		"late copy":                     {func(h *harness, q query) { q.ReadAt = h.now.Add(-time.Minute) }, pending, 10},
		"clock was set back":            {func(h *harness, q query) { h.now = h.now.Add(-time.Hour); q.ReadAt = h.now }, copied, 20},
		"only missing offsets":          {func(_ *harness, q query) { q.Missing = true }, pending, 10},
		"missing offset":                {func(_ *harness, q query) { q.Missing, q.Offsets[0].Partition = true, 1 }, copied, 10},
		"reset while the rounds wait":   {func(_ *harness, q query) { q.Missing, q.Offsets[0].Offset = true, 5 }, copied, 5},
		"old commit, and rounds wait":   {func(h *harness, q query) { commit(h, 0, 3); q.Since, q.Missing = h.now, true }, copied, 15},
		"equal copy needs renewal":      {func(h *harness, q query) { q.Compare, q.Offsets[0].Offset, q.Renew = true, 10, h.now }, pending, 10},
		"comparison":                    {func(_ *harness, q query) { q.Compare = true }, pending, 10},
		"comparison of equal offsets":   {func(_ *harness, q query) { q.Compare, q.Offsets[0].Offset = true, 10 }, copied, 10},
		"member without a commit":       {func(h *harness, _ query) { h.formGroup(1) }, copied, 20},
		"local commit":                  {func(h *harness, _ query) { commit(h, 0, wire.NoEpoch) }, moved, 15},
		"commit with the copies' epoch": {func(h *harness, _ query) { commit(h, 0, copiedEpoch) }, moved, 15},
		"commit for another partition":  {func(h *harness, _ query) { commit(h, 1, 3) }, copied, 20},
		"commit before the mirror":      {func(h *harness, q query) { commit(h, 0, 3); q.Since = h.now.Add(time.Second) }, copied, 20},
		"open transaction":              {func(h *harness, _ query) { h.commitInTransaction(1, 15) }, moved, 10},
		"committed transaction":         {func(h *harness, _ query) { h.commitInTransaction(1, 15); h.endTransaction(1, true) }, moved, 15},
		"aborted transaction":           {func(h *harness, _ query) { h.commitInTransaction(1, 15); h.endTransaction(1, false) }, copied, 20},
	} {
		for _, replayed := range []bool{false, true} {
			h := newHarness(t)
			h.call(h.copyRequest(10))
			h.advance(time.Second)
			q := h.copyRequest(20)
			if tc.before(h, q); replayed {
				h.failover()
			}
			tc.reply.Group = "g"
			if got := ask[*wire.MirroredGroup](h, q); *got != tc.reply || h.committed(0) != tc.offset {
				t.Errorf("%s, replayed = %t: reply = %+v, offset = %d; want %+v and %d", name, replayed, *got, h.committed(0), tc.reply, tc.offset)
			}
		}
	}
}

func TestCopiedOffsetHasMetadataButNoEpoch(t *testing.T) {
	h := newHarness(t)
	h.call(h.copyRequest(10))
	for range 2 {
		got := ask[*wire.FetchedOffsets](h, &wire.FetchOffsets{Group: "g", MemberEpoch: -1, All: true}).Offsets[0]
		if got.Offset != 10 || got.LeaderEpoch != wire.NoEpoch || got.Metadata != "note" {
			t.Errorf("fetched offset = %+v, want 10 with its metadata, and without an epoch", got)
		}
		h.failover()
	}
}

func TestUnchangedOffsetIsCopiedAgainOnlyBeforeItExpires(t *testing.T) {
	h := newHarness(t)
	for quarter := range 8 {
		h.call(h.copyRequest(10))
		h.advance(h.config.OffsetsRetention / 4)
		if got, want := len(h.log), quarter/2+1; got != want || h.committed(0) != 10 {
			t.Fatalf("after %d quarters of the retention: %d records and offset %d, want %d and 10", quarter+1, got, h.committed(0), want)
		}
	}
}

func TestInvalidOffsetDoesNotStopCopyOfOthers(t *testing.T) {
	for _, invalid := range []wire.OffsetCommit{
		{Topic: "unknown"},
		{Topic: "orders", Partition: 6},
		{Topic: "payments", TopicID: topicID("deleted")},
		{Topic: "payments", Metadata: strings.Repeat("x", Default().MaxOffsetMetadataBytes+1)},
	} {
		h := newHarness(t)
		q := h.copyRequest(10)
		q.Offsets = []wire.OffsetCommit{invalid, q.Offsets[0]}
		if got := ask[*wire.MirroredGroup](h, q); got.Copied != 1 || got.Pending != 1 || got.Problem == "" {
			t.Errorf("reply with %.20v = %+v, want one copied offset, and one pending with a problem", invalid, *got)
		}
	}
}

func TestShareGroupGetsNoCopiedOffset(t *testing.T) {
	h := newShareHarness(t)
	h.settle(h.client("a", "orders"))
	if got := request[*wire.MirroredGroup](h, h.copyRequest(10)); got.Copied != 0 || !strings.Contains(got.Problem, "share group") {
		t.Errorf("reply = %+v, want a problem that names the kind of the group", *got)
	}
}
