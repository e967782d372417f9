package replica

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestThrottledFollowerGainsOnLogEndByRate(t *testing.T) {
	const size, piece, rate = 20_000_000, 100_000, 500_000
	for _, growth := range []int64{0, 1, 300_000, 1_000_000, 50_000_000} {
		var p Pace
		behind, seconds := int64(size), 0
		for ; behind > 0 && seconds < 1000; seconds++ {
			p.Appended(growth)
			behind += growth
			for left := int64(rate); behind > 0; {
				next := min(piece, behind)
				granted := min(left, p.Price(next))
				p.Granted(granted)
				if left -= granted; p.Price(next) > 0 {
					break
				}
				p.Sent(next)
				behind -= next
			}
		}
		if seconds != size/rate {
			t.Errorf("copy of a log that grows by %d bytes per second took %d s, want %d s", growth, seconds, size/rate)
		}
	}
}

func TestPaceCountsRecordsThatAbsentFollowerHasMissed(t *testing.T) {
	var p Pace
	expect := func(when string, want int64) {
		t.Helper()
		if price := p.Price(1000); price != want {
			t.Errorf("price of 1000 bytes %s = %d, want %d", when, price, want)
		}
	}
	p.Appended(700)
	p.Interrupted()
	expect("after 700 new bytes and one probe", 300)
	p.Sent(100)
	p.Interrupted()
	expect("after a piece and another probe", 400)
	p.Appended(5000)
	p.Interrupted()
	expect("after two probes in a row", 1000)
	p.Sent(5000) // to a follower that is joining the ISR
	expect("after a piece that was not throttled", 1000)
}

func TestIntakeCountsOnlyBytesThatGainOnHighWatermark(t *testing.T) {
	var in Intake
	for i, step := range []struct {
		watermark wire.Offset
		want      int64
	}{{500, 1000}, {500, 1000}, {505, 500}, {530, 0}, {520, 0}, {530, 500}} {
		m := &wire.Append{PrevOffset: wire.Offset(10 * i), HighWatermark: step.watermark, Batches: make([]byte, 1000)}
		if got := in.Price(m, m.PrevOffset+10); got != step.want {
			t.Errorf("price of Append %d, with 10 records in 1000 bytes = %d, want %d", i, got, step.want)
		}
	}
}
