package wire

import (
	"testing"
	"testing/synctest"
	"time"
)

// countingSource has partitions whose records have 100 bytes each. It counts the calls, and the files that are open.
type countingSource struct {
	RecordFile

	ends        []Offset
	parkings    []Parking
	calls, open int
}

func (s *countingSource) Release() { s.open-- }

func (s *countingSource) Fetch(f *Fetch) Fetched {
	s.calls++
	got := Fetched{HighWatermark: s.ends[f.Partition]}
	if n := min(int(got.HighWatermark-f.FetchOffset), f.MaxBytes/100); n > 0 {
		s.open++
		got.Records = Records{File: s, Length: 100 * n}
	}
	return got
}

func (s *countingSource) ParkAt(spot *Spot, f *Fetch, offset Offset) bool {
	s.calls++
	if s.ends[f.Partition] > offset {
		return false
	}
	s.parkings[f.Partition].Enter(spot, offset)
	return true
}

// appendTo appends a record, and waits until the fetch has handled it.
func (s *countingSource) appendTo(partition int) {
	s.ends[partition]++
	s.parkings[partition].Passed(s.ends[partition])
	synctest.Wait()
}

// gatherFrom returns a Gathering that has found no records in any of its partitions.
func gatherFrom(partitions, minBytes, maxBytes int) (*Gathering, *countingSource) {
	s := &countingSource{ends: make([]Offset, partitions), parkings: make([]Parking, partitions)}
	req := &FetchRequest{MaxWait: time.Minute, MinBytes: minBytes, MaxBytes: maxBytes}
	for i := range int32(partitions) {
		req.Partitions = append(req.Partitions, Fetch{Partition: i, MaxBytes: maxBytes})
	}
	g := &Gathering{Source: s, Request: req, Results: make([]Fetched, partitions)}
	g.ReadAll()
	return g, s
}

// startWait calls Wait on a new goroutine. The channel gets the size of the answer.
func startWait(t *testing.T, g *Gathering) <-chan int {
	answered := make(chan int, 1)
	go func() {
		g.Wait(t.Context(), nil)
		bytes := 0
		for i := range g.Results {
			bytes += g.Results[i].Records.Length
		}
		answered <- bytes
	}()
	synctest.Wait()
	return answered
}

func TestWaitingFetchReadsOnlyThePartitionOfAnAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 50
		const records = 120
		g, s := gatherFrom(partitions, 100*records, 1<<20)
		answered := startWait(t, g)
		for i := range records - 1 {
			s.calls = 0
			s.appendTo(i % partitions)
			if s.calls != 2 || s.open != 0 || len(answered) != 0 {
				t.Fatalf("after append %d: %d calls, %d open files, %d answers; want 2, 0 and 0", i, s.calls, s.open, len(answered))
			}
		}
		began := time.Now()
		s.appendTo(0)
		if got := <-answered; got != 100*records || s.open != partitions || time.Since(began) != 0 {
			t.Errorf("answer = %d bytes in %d files after %s, want %d in %d at once", got, s.open, time.Since(began), 100*records, partitions)
		}
		for i := range s.parkings {
			if n := s.parkings[i].Len(); n != 0 {
				t.Errorf("%d fetches still wait for partition %d, want 0", n, i)
			}
		}
	})
}

func TestFetchOfOneByteReadsItsRecordOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := gatherFrom(50, 1, 1<<20)
		answered := startWait(t, g)
		s.calls = 0
		s.appendTo(7)
		if got := <-answered; got != 100 || s.calls != 1 {
			t.Errorf("answer = %d bytes after %d calls, want 100 bytes after 1 call", got, s.calls)
		}
	})
}

func TestWaitingFetchGetsReleasedRecordsWithinItsLimits(t *testing.T) {
	for name, c := range map[string]struct{ minBytes, maxBytes, want int }{
		"the wait is over":   {minBytes: 1000, maxBytes: 1000, want: 300},
		"the answer is full": {minBytes: 1000, maxBytes: 250, want: 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, s := gatherFrom(3, c.minBytes, c.maxBytes)
			s.appendTo(0) // between the first read and the wait
			answered := startWait(t, g)
			s.appendTo(1)
			s.appendTo(2)
			if got := <-answered; got != c.want {
				t.Errorf("%s: answer = %d bytes, want %d", name, got, c.want)
			}
		})
	}
}
