package tier

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestRecoveryAdoptsNewestCompleteManifest(t *testing.T) {
	for name, c := range map[string]struct {
		lost       func(p *partition)
		start, end wire.Offset
	}{
		"nothing":           {func(*partition) {}, 0, 30},
		"uploads":           {func(p *partition) { p.accept(p.put(2)); p.accept(p.put(1)); p.sweep(p.list()) }, 0, 60},
		"three attempts":    {func(p *partition) { p.put(1); p.put(3); p.put(2) }, 0, 60},
		"two leaders":       {func(p *partition) { p.put(3); p.epoch++; p.accept(p.put(1)) }, 0, 40},
		"half-swept orphan": {func(p *partition) { delete(p.objects, p.put(1).Next.Manifest.As(KindData)) }, 0, 30},
		"swept start":       {func(p *partition) { delete(p.objects, p.chunks()[0].Object) }, 10, 30},
		"hole":              {func(p *partition) { delete(p.objects, p.chunks()[1].Object) }, 0, 30},
		"hole at the end":   {func(p *partition) { delete(p.objects, p.head.Manifest.As(KindData)) }, 0, 30},
		"new beginning":     {func(p *partition) { p.head = p.head.Trim(45, 0); p.accept(p.put(1)) }, 45, 55},
		"wrong store":       {func(p *partition) { clear(p.objects) }, 0, 30},
	} {
		p := newPartition(t, 1, 1, 1)
		old := p.head
		c.lost(p)
		p.recoverTo(old)
		p.adopt(0)
		if h := p.head; h.Start != c.start || h.End != c.end || h.Doubted || h.ID != old.ID {
			t.Errorf("%s: head = %+v, want the offsets %d to %d, the same ID and no doubt", name, h, c.start, c.end)
		}
	}
}

func TestRecoveryDoesNotReviveRecordsWithoutEpochs(t *testing.T) {
	p := newPartition(t, 1)
	old := p.head
	p.epoch++
	p.accept(p.put(3))
	p.head = p.head.Trim(20, p.epoch)
	p.accept(p.put(1))
	p.recoverTo(old)
	p.adopt(0)
	p.checkContiguous()
}

func TestUploadOfOldLeaderIsAdoptedOrSweptWithoutFork(t *testing.T) {
	for localStart, objects := range map[wire.Offset]int{10: 2, 20: 3} {
		p := newPartition(t, 1)
		p.put(1)
		p.epoch++
		p.adopt(localStart)
		if p.sweep(p.list()); p.head.ID != 1 || p.head.End != localStart || len(p.objects) != objects {
			t.Errorf("head = %+v with %d objects, want ID 1 and end %d with %d", p.head, len(p.objects), localStart, objects)
		}
		if p.adopt(localStart) {
			t.Errorf("head after a second survey = %+v, want no proposal", p.head)
		}
	}
}

func TestOldMetadataForksAndAdoptsOnlyBelowLocalLog(t *testing.T) {
	for localStart, end := range map[wire.Offset]wire.Offset{0: 10, 25: 25, 70: 60} {
		p := newPartition(t, 1)
		old := p.head
		p.accept(p.put(3))
		p.accept(p.put(2))
		p.sweep(p.list())
		original := p.list()
		p.head = old
		if p.adopt(localStart); p.head.ID == old.ID || p.head.Start != 0 || p.head.End != end {
			t.Fatalf("head for the local start %d = %+v, want a new ID and the offsets 0 to %d", localStart, p.head, end)
		}
		p.accept(p.put(0))
		p.accept(p.put(1))
		p.checkContiguous()
		if got := p.garbage(original); len(got) > 0 {
			t.Errorf("garbage among the objects of the original = %v, want none", got)
		}
	}
}
