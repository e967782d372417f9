package replica

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// The syncer and the journal report at the same time. A report that blocks would stop the syncs of the whole directory.
func TestFillingNeverBlocksReportsOfSyncs(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		f := &Filling{synced: make(chan storage.Synced, 1)}
		for range 100 {
			var senders sync.WaitGroup
			for range 2 {
				senders.Go(func() {
					for range 1000 {
						f.onSynced(storage.Synced{})
					}
				})
			}
			senders.Wait()
		}
	})
}

func TestFillingKeepsErrorOfSyncDespiteLateReport(t *testing.T) {
	f := &Filling{synced: make(chan storage.Synced, 1)}
	f.onSynced(storage.Synced{UpTo: 1})
	f.onSynced(storage.Synced{UpTo: 3, Err: wire.KafkaStorageError})
	f.onSynced(storage.Synced{UpTo: 2})
	if got := <-f.synced; !errors.Is(got.Err, wire.KafkaStorageError) {
		t.Errorf("waiting report = %+v, want the one with the error", got)
	}
}
