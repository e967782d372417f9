package tier

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestUploadIsDueForSealedSegmentsOrAfterLag(t *testing.T) {
	delayed := Config{Lag: Limit{Age: time.Hour, Bytes: -1}}
	for name, c := range map[string]struct {
		config        Config
		bytes         int64
		expired, want wire.Offset
	}{
		"sealed":              {Config{}, ObjectBytes - 1, 0, 30},
		"full object":         {Config{}, ObjectBytes, 0, 50},
		"expired on disk":     {Config{}, 1, 40, 40},
		"one lag is zero":     {Config{Lag: Limit{Age: time.Hour}}, 1, 0, 30},
		"delayed":             {delayed, ObjectBytes, 0, 10},
		"delayed but expired": {delayed, 1, 20, 20},
		"disabled":            {Config{CopyDisabled: true}, ObjectBytes, 40, 0},
	} {
		if got := c.config.Due(Backlog{Stable: 50, Sealed: 30, Lagged: 10, Bytes: c.bytes, Expired: c.expired}); got != c.want {
			t.Errorf("%s: Due = %d, want %d", name, got, c.want)
		}
	}
}

func TestExtendDropsEntriesAndEpochsBelowStart(t *testing.T) {
	p := newPartition(t, 4)
	p.epoch = 2
	p.accept(p.put(4))
	p.head = p.head.Trim(45, 2)
	p.accept(p.put(1))
	if m := p.manifest(); len(m.Entries) != 2 || !slices.Equal(m.Epochs, []EpochStart{{2, 40}}) || p.pageReads > 0 {
		t.Errorf("manifest = %+v after %d pages, want a page, a chunk and epoch 2 after 0", m, p.pageReads)
	}
}
