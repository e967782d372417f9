package tier

import (
	"errors"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestSumReadsOnlyFirstAndLastPage(t *testing.T) {
	p := newPartition(t, 4, 2, 2, 4, 4, 1)
	got, err := p.manifest().Sum(15, 130, p.pages)
	want := Entry{From: 10, To: 130, Bytes: 1200, Objects: 4, MaxTimestamp: 130, Newest: 130}
	if got != want || err != nil || p.pageReads != 2 {
		t.Errorf("Sum = %+v, %v after %d pages; want %+v after 2", got, err, p.pageReads, want)
	}
}

func TestSearchByTimeReadsOnePage(t *testing.T) {
	p := newPartition(t, 4, 4, 4)
	got, err := p.manifest().first(0, 120, p.pages, func(e Entry) bool { return e.MaxTimestamp >= 55 })
	if err != nil || got.From != 50 || p.pageReads != 1 {
		t.Errorf("first chunk = %+v after %d pages, want offset 50 after 1", got, p.pageReads)
	}
}

func TestUnreadablePageFailsEveryRule(t *testing.T) {
	p := newPartition(t, 4)
	m, h, errs := p.manifest(), p.head, make(map[string]error)
	broken := func(Entry) ([]Entry, error) { return nil, errMissing }
	_, errs["Sum"] = m.Sum(5, 40, broken)
	_, _, errs["Retain"] = m.Retain(&h, Limit{-1, 100}, Unsent{}, time.Time{}, broken)
	_, errs["Garbage"] = m.Garbage(&h, 0, p.list(), broken)
	h.End, h.Doubted = 35, true
	_, errs["Extend"] = m.Extend(&h, Upload{}, broken, 4)
	_, _, errs["Adopt"] = h.Adopt(0, 0, Found{Objects: p.list(), Manifest: p.get, Pages: broken})
	for rule, err := range errs {
		if !errors.Is(err, errMissing) {
			t.Errorf("error of %s = %v, want %v", rule, err, errMissing)
		}
	}
}

func TestEpochEndsWhereNextEpochBegins(t *testing.T) {
	m := Manifest{Epochs: []EpochStart{{1, 0}, {3, 10}, {5, 20}, {7, 30}}}
	for epoch, want := range map[wire.LeaderEpoch]wire.EpochEnd{
		2: {LeaderEpoch: 2, EndOffset: 15},
		3: {LeaderEpoch: 3, EndOffset: 20},
		4: {LeaderEpoch: 3, EndOffset: 20},
		7: {LeaderEpoch: 5, EndOffset: 33},
	} {
		if got := m.EpochEnd(&Head{Start: 15, End: 30}, epoch, 33); got != want {
			t.Errorf("EpochEnd(%d) = %+v, want %+v", epoch, got, want)
		}
	}
}

func TestChunksEndAtMissingPage(t *testing.T) {
	p := newPartition(t, 4, 1)
	m := p.manifest()
	delete(p.objects, m.Entries[0].Object)
	var got []error
	for _, err := range m.Chunks(0, p.head.End, p.pages, nil) {
		got = append(got, err)
	}
	if len(got) != 1 || !errors.Is(got[0], errMissing) {
		t.Errorf("results of Chunks = %v, want only the error of the page", got)
	}
}
