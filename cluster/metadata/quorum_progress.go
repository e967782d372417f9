package metadata

import "time"

// MemberProgress measures for how long a voter or learner has stored no entry. A member whose disk hangs or is full still
// answers the heartbeats of raft. So only the end of its log shows whether the metadata log can count on the member.
//
// The zero value is ready for use.
type MemberProgress struct {
	Stalled time.Duration // time for which the member has lacked its next entry
	Took    time.Duration // time that the member has needed for its last entry

	match uint64    // index of the member's last entry
	since time.Time // since when the member lacks its next entry; zero if it lacks none
}

// Update compares the index of the member's last entry with that of the leader's last entry. Time counts only while the
// member's broker runs, so that a broker that returns can catch up.
func (p *MemberProgress) Update(match, proposed uint64, runs bool, now time.Time) {
	if match != p.match {
		*p = MemberProgress{Took: p.Stalled, match: match}
	}
	switch {
	case !runs:
		*p = MemberProgress{match: match}
	case match >= proposed:
		p.Stalled, p.since = 0, time.Time{}
	case p.since.IsZero():
		p.since = now
	default:
		p.Stalled = now.Sub(p.since)
	}
}
