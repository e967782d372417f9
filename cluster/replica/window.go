package replica

import "time"

// Sizes of a Window and its pieces, in bytes.
const (
	minPieceBytes = 256 << 10
	// MaxPieceBytes is the size of the largest piece that a leader reads from its log for a follower.
	MaxPieceBytes  = 1 << 20
	minWindowBytes = 2 * minPieceBytes
	maxWindowBytes = 16 << 20
)

// harmlessRoundTrip is a time in which the acknowledgement of a piece always counts as quick.
const harmlessRoundTrip = 10 * time.Millisecond

// Window decides how many bytes all leaders of a broker together may send to one other broker that is catching up, before that broker has
// acknowledged them. Records of producers wait behind these bytes, on the link and on the follower's disk. So the window is just large
// enough to keep both busy:
//
//	a piece takes up to twice the usual time   the window grows, by a quarter in each round trip
//	it takes longer                            the window shrinks, by half in each round trip
//
// The usual time is that of the smallest window. The window also holds twice the bytes that producers append to the copied logs in one
// round trip, so the follower gains on them under any load. The zero value is the smallest window.
type Window struct {
	extra int64         // bytes above minWindowBytes
	usual time.Duration // moving mean of the round trips without a queue; 0 before the first one
}

// Bytes returns the size of the window.
func (w *Window) Bytes() int64 { return minWindowBytes + w.extra }

// PieceBytes returns the size of the next piece.
func (w *Window) PieceBytes() int64 { return min(max(w.Bytes()/4, minPieceBytes), MaxPieceBytes) }

// Acknowledged applies the round trip of a piece. The parameter "appended" is the number of bytes that producers have appended meanwhile
// to the logs that are being copied.
func (w *Window) Acknowledged(piece int64, took time.Duration, appended int64) {
	const weight = 8 // number of round trips that the usual time covers
	switch {
	case w.usual == 0:
		w.usual = took
	case w.extra == 0 || took < w.usual:
		w.usual += (took - w.usual) / weight
	}
	next := w.Bytes() + piece/4
	if took > max(2*w.usual, harmlessRoundTrip) {
		next = w.Bytes() - piece/2
	}
	w.extra = min(max(next, 2*appended, minWindowBytes), maxWindowBytes) - minWindowBytes
}
