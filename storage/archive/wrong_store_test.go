package archive

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

// flapping passes some requests to another store, which begins empty. Deletions always reach the right one.
type flapping struct {
	objects.Store
	other  objects.Store
	astray uint // a bit for each further request
}

func (a *testArchive) flapping(astray uint) *Archive {
	return New(&flapping{a.memory, objectstest.NewMemory(), astray}, time.Now)
}

func (f *flapping) next() objects.Store {
	store := []objects.Store{f.Store, f.other}[f.astray&1]
	f.astray >>= 1
	return store
}

func (f *flapping) Put(ctx context.Context, key string, content []byte) error {
	return f.next().Put(ctx, key, content)
}

func (f *flapping) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	return f.next().Get(ctx, key, position, length)
}

func (f *flapping) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	return f.next().List(ctx, prefix)
}

func (f *flapping) Folders(ctx context.Context, prefix string) ([]string, error) {
	return f.next().Folders(ctx, prefix)
}

func TestSweepsKeepNeededObjectsWhicheverRequestsFindEmptyStore(t *testing.T) {
	a := newArchive(t)
	a.complete(a.refer("a"))
	m := a.backUp("c", 2)
	for astray := range uint(1 << 8) {
		if freed, _ := a.flapping(astray).Sweep(t.Context(), "c"); a.problems(m.ID) != nil {
			t.Fatalf("sweep with the requests %b astray has freed %d bytes of a backup, want none", astray, freed)
		}
		keeper := NewKeeper()
		for _, through := range []*Archive{a.flapping(astray), a.Archive} {
			if kept, err := keeper.Kept(t.Context(), through, "c"); err != nil || !kept("c/tiers/a.data") {
				t.Fatalf("with the requests %b astray, the object of the tier is not kept (error %v), want it kept", astray, err)
			}
		}
	}
}

func TestBackupFailsIfStoreIsAnotherOneForAWhile(t *testing.T) {
	const requests = 12
	for first := 2; first < requests; first++ { // the maker notices a store that is wrong from the start
		for count := 1; count < requests; count++ {
			a, log := newArchive(t), Log{End: 1}
			through := a.flapping((1<<count - 1) << first)
			d, _, err := through.Begin(t.Context(), "c", "")
			if err != nil {
				continue
			}
			err = through.Upload(t.Context(), d.Ref, []Source{{wire.CopyRange{TopicPartition: orders, To: 1}, filled(10)}},
				func(pieces []wire.CopiedPiece) { log.Pieces = append(log.Pieces, pieces[0].BackupPiece) })
			if errors.Join(err, d.Complete(t.Context(), &Manifest{Logs: Logs{orders: log}})) != nil {
				continue
			}
			if v, err := a.Verify(t.Context(), d.ID, "", wire.Secret{}); err != nil || v.Problems != nil {
				t.Errorf("backup with %d requests astray from number %d on has succeeded, but is not intact: %q, %v", count, first, v.Problems, err)
			}
		}
	}
}
