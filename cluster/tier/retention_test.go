package tier

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestRetainDropsOnlyChunksBeyondLimit(t *testing.T) {
	for name, c := range map[string]struct {
		limit              Limit
		local              Unsent
		start, end, oldest wire.Offset // oldest is the end of the first chunk that stays
		objects            int64
	}{
		"no limit":             {Limit{-1, -1}, Unsent{}, 0, 60, 10, 3},
		"size":                 {Limit{-1, 400}, Unsent{}, 20, 60, 30, 2},
		"never below the size": {Limit{-1, 401}, Unsent{}, 10, 60, 20, 3},
		"local bytes count":    {Limit{-1, 400}, Unsent{Bytes: 300}, 50, 60, 60, 1},
		"age":                  {Limit{70 * time.Millisecond, -1}, Unsent{}, 20, 60, 30, 2},
		"whole tier":           {Limit{0, -1}, Unsent{Expired: 50}, 60, 60, 0, 0},
		"beyond the tier":      {Limit{0, -1}, Unsent{Expired: 80}, 80, 80, 0, 0},
		"older chunk stays":    {Limit{time.Hour, -1}, Unsent{Expired: 80}, 0, 60, 10, 3},
	} {
		p := newPartition(t, 2, 2, 2)
		proposal, oldest, err := p.manifest().Retain(&p.head, c.limit, c.local, time.UnixMilli(100), p.pages)
		p.must(err)
		p.accept(proposal)
		h := p.head
		if h.Start != c.start || h.End != c.end || oldest.To != c.oldest || h.Objects != c.objects || h.Bytes != 10*int64(c.end-c.start) {
			t.Errorf("%s: head = %+v, oldest chunk = %+v; want %+v", name, h, oldest, c)
		}
	}
}

func TestMissingPageExpires(t *testing.T) {
	p := newPartition(t, 4, 1)
	p.head = p.head.Trim(15, 0)
	delete(p.objects, p.manifest().Entries[0].Object)
	proposal, _, err := p.manifest().Retain(&p.head, Limit{-1, 100}, Unsent{}, time.Time{}, p.pages)
	if next := proposal.Next; err != nil || next.Start != 40 || next.Bytes != 100 {
		t.Errorf("Retain = %+v, %v; want 100 bytes from offset 40 on", next, err)
	}
}
