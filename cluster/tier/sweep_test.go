package tier

import "testing"

func TestUnnamedObjectIsGarbageOnlyIfNoHeadCanNameIt(t *testing.T) {
	for name, c := range map[string]struct {
		object        Name
		doubted, want bool
	}{
		"lost attempt":          {Name{Sequence: 2, Epoch: 5}, false, true},
		"upload of old leader":  {Name{Sequence: 3, Epoch: 4}, false, false},
		"running upload":        {Name{Sequence: 3, Epoch: 5}, false, false},
		"upload of next leader": {Name{Sequence: 2, Epoch: 6}, false, false},
		"upload of a lost head": {Name{Sequence: 4, Epoch: 4}, false, false},
		"after a recovery":      {Name{Sequence: 2, Epoch: 4}, true, false},
	} {
		p := newPartition(t, 1)
		p.epoch, p.head.Doubted, c.object.Tier = 5, c.doubted, p.head.ID
		if got := len(p.garbage([]Name{c.object})) > 0; got != c.want {
			t.Errorf("%s: garbage = %v, want %v", name, got, c.want)
		}
	}
}

func TestGarbageReadsOnlyPagesOfListedObjects(t *testing.T) {
	p := newPartition(t, 4, 2, 2, 4)
	listed := []Name{p.chunks()[4].Object}
	p.pageReads = 0
	if got := p.garbage(listed); len(got) > 0 || p.pageReads != 1 {
		t.Errorf("garbage = %v after %d pages, want none after 1", got, p.pageReads)
	}
}
