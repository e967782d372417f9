package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

func TestJournalAndDataFormatsWaitForFinishUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := (&cluster{t: t, journalBytes: journal.MinBytes}).found(1)
		defer cl.end()
		if _, err := cl.any().client.Ask(t.Context(), setMetadataVersion(7)); err != nil {
			t.Fatal(err)
		}
		cl.add(2)
		cl.add(3)
		orders, prices := cl.topic("orders", 1), cl.topic("prices", 1)
		expectFormat := func(want int) {
			t.Helper()
			for range 3 {
				cl.putAll(orders, "a")
				cl.putAll(prices, "a")
			}
			time.Sleep(2 * time.Second)
			for _, file := range []string{journal.RingFile, journal.CheckpointFile} {
				_, err := cl.disks[2].Stat("/data/" + file)
				if got := cl.members[2].dirs[0].Identity().Version; got != want || (err == nil) != (want >= 2) {
					t.Errorf("data format = %d, %s exists = %t; want %d, %t", got, file, err == nil, want, want >= 2)
				}
			}
		}
		expectFormat(1)
		if _, err := cl.any().client.Ask(t.Context(), setMetadataVersion(8)); err != nil {
			t.Fatal(err)
		}
		expectFormat(2)
		if _, err := cl.any().FinishUpgrade(t.Context(), wire.FinishUpgrade{}); err != nil {
			t.Fatal(err)
		}
		expectFormat(3)
	})
}

// expectJournalsUsed fails unless the journal of a broker has had frames.
func (cl *cluster) expectJournalsUsed() {
	cl.t.Helper()
	for _, fsys := range cl.disks {
		if r, err := journal.Open(fsys, "/data", true); err == nil && r.Close() == nil && r.Checkpoint.Head > 0 {
			return
		}
	}
	cl.t.Error("no broker has used its journal")
}
