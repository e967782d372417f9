package metadata

import "time"

// staleAfter is how long an image may stand still behind that of the controller.
const staleAfter = 10 * time.Second

// Staleness decides whether a broker knows its image to be stale: the replies to its heartbeats name a later image, but its own
// image has not advanced for staleAfter. Such a broker would direct clients to former leaders, so it disconnects them.
//
// Without a controller no image is stale, because clients may find no better broker then.
//
// The zero value is ready for use. Only one goroutine may use a Staleness.
type Staleness struct {
	own      uint64    // index of the broker's image at the last reply
	since    time.Time // first reply that was ahead of this image; zero if the last reply was not ahead
	answered time.Time // time of the last reply
}

// Answered compares the index of the broker's image with the index in a reply of the controller.
func (s *Staleness) Answered(own, controller uint64, now time.Time) {
	switch {
	case own >= controller:
		s.since = time.Time{}
	case own != s.own || !s.behind(now):
		s.since = now
	}
	s.own, s.answered = own, now
}

// Stale reports whether the image is known to be stale.
func (s *Staleness) Stale(now time.Time) bool {
	return s.behind(now) && s.answered.Sub(s.since) >= staleAfter
}

// behind reports whether a recent reply was ahead of the image.
func (s *Staleness) behind(now time.Time) bool {
	return !s.since.IsZero() && now.Sub(s.answered) < SessionTimeout
}
