package storage_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// rescued lists the batches that RescueJournal finds in a file.
func (w *world) rescued(path string) (found []string) {
	logs, err := storage.RescueJournal(w.disk, path)
	w.must(err)
	for _, l := range logs {
		for _, b := range l.Batches {
			found = append(found, fmt.Sprint(l.Topic, b.Header.BaseOffset, map[bool]string{true: "?"}[b.Uncommitted]))
		}
	}
	return found
}

func TestJournalRescueFindsIntactRecordsThatLogsLack(t *testing.T) {
	const firstFrame = journal.BlockBytes // has record 1 of log a
	for name, test := range map[string]struct {
		harm func(*world)
		want []string
	}{
		"record":            {func(w *world) { w.rotFrame(0) }, []string{"a2", "a3"}},
		"checksum of frame": {func(w *world) { w.must(w.disk.Rot(ringPath, firstFrame)) }, []string{"a1", "a2", "a3"}},
		"length of frame":   {func(w *world) { w.must(w.disk.Rot(ringPath, firstFrame+4)) }, []string{"a1", "a2", "a3"}},
		"salt of frame":     {func(w *world) { w.must(w.disk.Rot(ringPath, firstFrame+8)) }, []string{"a1", "a2", "a3"}},
		"position of frame": {func(w *world) { w.must(w.disk.Rot(ringPath, firstFrame+23)) }, []string{"a1", "a2", "a3"}},
		"header":            {func(w *world) { w.must(w.disk.Rot(ringPath, 10)) }, nil},
		"header and checkpoint": {
			func(w *world) { w.must(w.disk.Rot(ringPath, 10)); w.lose(checkpointPath) }, []string{"a1", "a2", "a3", "b2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			playStory(t, func(w *world) {
				liveEntries(w)
				w.powerCut()
				test.harm(w)
				w.openDirs()
				got := w.rescued(w.dirs["data"].Strays()[0].Path)
				w.expect(slices.Equal(got, test.want), "rescued records = %v, want %v", got, test.want)
			})
		})
	}
}

func TestJournalRescueKnowsWhichTransactionsWereCommitted(t *testing.T) {
	playStory(t, func(w *world) {
		w.startWithJournal()
		add := func(batch []byte) {
			_, _, err := w.logs["a"].Append(batch, 1)
			w.must(err)
			w.rest()
		}
		for producer := range wire.ProducerID(3) {
			var b record.Builder
			b.Reset(record.None, 0, true)
			b.Append(0, nil, []byte("value"), nil)
			add(b.Finish(producer, 0, 0))
		}
		add(record.EncodeMarker(wire.ProducerIdentity{Producer: 0}, record.Marker{}, 0))
		add(record.EncodeMarker(wire.ProducerIdentity{Producer: 1}, record.Marker{Commit: true}, 0))
		w.powerCut()
		got := w.rescued(ringPath)
		want := []string{"a1?", "a2", "a3?"}
		w.expect(slices.Equal(got, want), "rescued records (?: without a commit) = %v, want %v", got, want)
	})
}
