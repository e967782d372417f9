package metadata

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Restored records are as old as their backup, so retention could delete them before anybody has read them. Therefore a
// restore puts a hold on its topics: their records, tombstones and group offsets do not expire by time.
//
// Only a change of the metadata ends a hold. So all brokers agree on it, and a later change of the setting does not revive it.

// hold is the hold on the topics of one restore.
type hold struct {
	first, end TopicNumber
	since      time.Time // end of the restore; zero while it runs
}

// endsAt returns the end of a hold with the given length, or false if its restore has to end first.
func (h hold) endsAt(length time.Duration) (time.Time, bool) {
	return h.since.Add(length), !h.since.IsZero() || length == 0
}

// RestoreHold returns how long the hold lasts after a restore, or 0 if a restore gets none.
func (l *Local) RestoreHold() time.Duration { return l.holdLength(l.sources()) }

func (img *Image) holdLength(src sources) time.Duration {
	if img.metadataVersion() < versionRestores {
		return 0
	}
	return min(durationOrMax(brokerNumber(settings.KeyRestoreHold, src)), longestWait)
}

// updateHold makes the hold of the restore agree with its topics and its end. The hold begins with the first topics, so
// it does not return after an operator has ended it.
func (r *Restore) updateHold(img *Image, env Env) {
	earlier := withoutHolds(r.holds, func(h hold) bool { return h.since.IsZero() })
	begins := img.restore.Topics() == 0 && r.Topics() > 0 && img.holdLength(img.sources(env.Static)) > 0
	if begins || len(earlier) < len(r.holds) {
		r.holds = slices.Concat(earlier, []hold{{r.first, r.end, r.Ended}})
	}
}

// withoutHolds returns a copy of a list without some holds.
func withoutHolds(holds []hold, drop func(hold) bool) (rest []hold) {
	return append(rest, slices.DeleteFunc(slices.Clone(holds), drop)...)
}

func (img *Image) held(t *topic) bool {
	return slices.ContainsFunc(img.restore.holds, func(h hold) bool { return h.first <= t.number && t.number < h.end })
}

// HasHolds reports whether any hold is in force.
func (img *Image) HasHolds() bool { return len(img.restore.holds) > 0 }

// Holds describes the holds in force, except that of a single topic which was deleted.
func (l *Local) Holds() (all []wire.RestoreHold) {
	for _, h := range l.restore.holds {
		var shown wire.RestoreHold
		if h.end == h.first+1 {
			t := l.topic(h.first)
			if t == nil {
				continue
			}
			shown.Topic = t.name
		}
		if end, known := h.endsAt(l.RestoreHold()); known {
			shown.Until = end
		}
		all = append(all, shown)
	}
	return all
}

// HoldsOffsets reports whether the offsets of groups are under a hold.
func (img *Image) HoldsOffsets() bool {
	t := img.topicByName(wire.OffsetsTopic)
	return t != nil && img.held(t)
}

// NextRelease returns when the oldest hold ends, or false if no end is known.
func (l *Local) NextRelease() (time.Time, bool) {
	if !l.HasHolds() {
		return time.Time{}, false
	}
	return l.restore.holds[0].endsAt(l.RestoreHold())
}

// ReleaseHolds ends the holds whose time has passed. The reply is an error or nil.
type ReleaseHolds struct {
	// UpTo is the number of the newest restore if an operator ends all holds, or else 0. So a late command cannot end the
	// hold of a later restore.
	UpTo int64
}

// Decide implements Command.
func (c ReleaseHolds) Decide(img *Image, env Env) Decision {
	r, length := img.restore, img.holdLength(img.sources(env.Static))
	if c.UpTo != 0 && c.UpTo != r.Number {
		return refused(wire.Errorf(wire.InvalidRequest, "another restore has begun meanwhile: repeat the request to end its hold too"))
	}
	r.holds = withoutHolds(r.holds, func(h hold) bool {
		end, known := h.endsAt(length)
		return c.UpTo != 0 || known && !end.After(env.Now)
	})
	if len(r.holds) == len(img.restore.holds) {
		return Decision{}
	}
	return Decision{Records: []Record{&RestoreChanged{Restore: r}}}
}
