package archive

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// refer begins a backup of the cluster "c" that refers to one object of a tier for each letter.
func (a *testArchive) refer(letters string) (*Draft, *Manifest) {
	a.t.Helper()
	d, _, err := a.Begin(a.t.Context(), "c", "")
	a.must(err)
	var log Log
	for _, letter := range letters {
		name := tieredPrefix + string(letter) + dataSuffix
		a.must(a.memory.Put(a.t.Context(), keyOf("c", name), []byte{0}))
		log.Pieces = append(log.Pieces, wire.BackupPiece{Object: name, Bytes: 1, From: log.End, To: log.End + 1})
		log.End++
	}
	return d, &Manifest{Logs: Logs{orders: log}}
}

func (a *testArchive) complete(d *Draft, m *Manifest) Ref {
	a.t.Helper()
	a.must(errors.Join(d.Complete(a.t.Context(), m), d.End(a.t.Context())))
	return d.Ref
}

func TestKeeperFollowsBackupsAndReadsFewManifests(t *testing.T) {
	a, keeper := newArchive(t), NewKeeper()
	expect := func(when, want string, wantReads int) {
		t.Helper()
		before, got := a.memory.Requests(objectstest.Get), ""
		kept, err := keeper.Kept(t.Context(), a.Archive, "c")
		a.must(err)
		for _, letter := range "abcde" {
			if kept("c/tiers/" + string(letter) + ".data") {
				got += string(letter)
			}
		}
		if reads := a.memory.Requests(objectstest.Get) - before; got != want || reads != wantReads {
			t.Errorf("%s: objects %q are kept after %d reads, want %q after %d", when, got, reads, want, wantReads)
		}
	}
	expect("in an empty store", "abcde", 0)
	a.must(a.memory.Put(t.Context(), "c/tiers/e.data", nil))
	expect("without backups", "", 0)
	d, m := a.refer("ab")
	expect("during a backup", "abcde", 0)
	first, second := a.complete(d, m), a.complete(a.refer("bc"))
	expect("after two backups", "abc", 2)
	expect("without a change", "abc", 0)
	third := a.complete(a.refer("cd"))
	a.must(a.Forget(t.Context(), first))
	expect("after the oldest has expired", "bcd", 1)
	a.must(a.Forget(t.Context(), third))
	expect("after the deletion of the newest", "bc", 1)
	a.must(a.Forget(t.Context(), second))
	expect("after the deletion of all", "", 0)
}

// The image of a sweeper can be too old to show a backup that takes an object over from a deleted one.
func TestKeeperKeepsObjectThatPassesToNextBackup(t *testing.T) {
	const requests = 4
	for begins := range requests {
		for ends := begins; ends <= requests; ends++ {
			a, steps := newArchive(t), 0
			old := a.complete(a.refer("a"))
			var d *Draft
			var m *Manifest
			step := func() {
				if steps == begins {
					d, m = a.refer("a")
					a.must(a.Forget(t.Context(), old))
				}
				if steps == ends {
					a.complete(d, m)
				}
				steps++
			}
			kept, err := NewKeeper().Kept(t.Context(), New(interrupted{a.memory, step}, time.Now), "c")
			if err != nil || !kept("c/tiers/a.data") {
				t.Errorf("with a backup from request %d to %d, the object is not kept (error %v), want it kept", begins, ends, err)
			}
		}
	}
}

func TestPieceInTierCanEndWithinItsChunk(t *testing.T) {
	a, chunk := newArchive(t), make([]byte, chunkHead)
	for offset := range wire.Offset(2) {
		var b record.Builder
		b.Append(0, nil, nil, nil)
		batch := b.Finish(wire.NoProducer, -1, -1)
		record.SetBaseOffset(batch, offset)
		chunk = append(chunk, batch...)
	}
	chunks.Seal(chunk, orders, 0, 2)
	for name, want := range map[string]error{"tiers/a.data": nil, "id/a.data": ErrDamaged} {
		a.must(a.memory.Put(t.Context(), keyOf("c", name), chunk))
		var got []byte
		piece := wire.BackupPiece{Object: name, Bytes: int64(len(chunk)), To: 1}
		err := a.Reader("c").Read(t.Context(), orders, piece, func(b []byte) error { got = append(got, b...); return nil })
		if first := chunk[chunkHead : (chunkHead+len(chunk))/2]; !errors.Is(err, want) || err == nil && !bytes.Equal(got, first) {
			t.Errorf("piece in %s has %d bytes and the error %v, want %d bytes or the error %v", name, len(got), err, len(first), want)
		}
	}
}
