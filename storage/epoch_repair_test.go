package storage_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// epochChange flips one bit of a leader epoch. The checksum of the batch stays valid, since it does not cover the epoch.
type epochChange struct {
	name string
	do   func(wire.LeaderEpoch) wire.LeaderEpoch
}

// In these tests, the two lowest bits of every correct epoch are 10. So a changed epoch never equals the correct epoch of any batch.
var epochChanges = []epochChange{
	{"slightly higher", func(e wire.LeaderEpoch) wire.LeaderEpoch { return e ^ 1 }},
	{"much higher", func(e wire.LeaderEpoch) wire.LeaderEpoch { return e ^ 1<<22 }},
	{"lower", func(e wire.LeaderEpoch) wire.LeaderEpoch { return e ^ 2 }},
}

// Functions that return the epoch of the i-th batch.
var epochLayouts = map[string]func(i int) wire.LeaderEpoch{
	"long epochs": func(i int) wire.LeaderEpoch { return wire.LeaderEpoch(6 + i/20*4) },
	// Here a slightly changed epoch still lies between the epochs of the neighbouring batches.
	"an epoch for each batch": func(i int) wire.LeaderEpoch { return wire.LeaderEpoch(6 + i*4) },
}

// place is the place of a batch in the files of a log.
type place struct {
	file     string
	position int64
	epoch    wire.LeaderEpoch
}

func segmentFiles(t *testing.T, fsys disk.FS) (names []string) {
	t.Helper()
	entries, err := fsys.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			names = append(names, "data/orders-0/"+e.Name())
		}
	}
	return names
}

// placesOf returns the places of the first, the middle and the last batch in a segment.
func placesOf(t *testing.T, fsys disk.FS, name string) map[string]place {
	t.Helper()
	var all []place
	content := readFile(t, fsys, name)
	for rest := content; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, place{name, int64(len(content) - len(rest)), h.LeaderEpoch})
		rest = after
	}
	if len(all) < 3 {
		t.Fatalf("batches in %s = %d, want at least 3", name, len(all))
	}
	return map[string]place{"first": all[0], "middle": all[len(all)/2], "last": all[len(all)-1]}
}

func (p place) set(t *testing.T, fsys disk.FS, epoch wire.LeaderEpoch) {
	t.Helper()
	edit(t, fsys, p.file, func(f disk.File) error {
		_, err := f.WriteAt(binary.BigEndian.AppendUint32(nil, uint32(epoch)), p.position+record.LeaderEpochAt)
		return err
	})
}

// epochLog writes a log of several segments. The batches from the third-last on are above the recovery point.
func epochLog(t *testing.T, fsys disk.FS, layout func(int) wire.LeaderEpoch) *session {
	t.Helper()
	s, err := openSession(fsys, "boot-1", &history{})
	if err != nil {
		t.Fatal(err)
	}
	const batches = 34
	for i := range batches {
		if i == batches-3 {
			err = errors.Join(s.sync(), s.tick())
		}
		if err = errors.Join(err, s.append(layout(i))); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(segmentFiles(t, fsys)); n < 3 {
		t.Fatalf("segments = %d, want at least 3", n)
	}
	return s
}

// expectHealthy checks that a log has all batches of its history with the right epochs, also on the disk, and accepts
// appends in the next epoch.
func (s *session) expectHealthy(t *testing.T, fsys disk.FS) {
	t.Helper()
	var want []byte
	var epochs []storage.EpochStart
	for _, e := range s.h.batches {
		want = append(want, e.bytes...)
		if n := len(epochs); n == 0 || epochs[n-1].LeaderEpoch != e.epoch {
			epochs = append(epochs, storage.EpochStart{LeaderEpoch: e.epoch, StartOffset: e.base})
		}
	}
	if got := s.log.Epochs(); !slices.Equal(got, epochs) {
		t.Errorf("epochs = %v, want %v", got, epochs)
	}
	if !bytes.Equal(readBack(t, s.log), want) {
		t.Error("reads return other bytes than those that were appended")
	}
	s.dir.Scrub()
	var onDisk []byte
	for _, name := range segmentFiles(t, fsys) {
		onDisk = append(onDisk, readFile(t, fsys, name)...)
	}
	if !bytes.Equal(onDisk, want) {
		t.Error("files of the segments have other bytes than those that were appended")
	}
	if s.log.Damaged() || s.log.LostDurable() {
		t.Errorf("Damaged %t, LostDurable %t; want false, false", s.log.Damaged(), s.log.LostDurable())
	}
	if err := errors.Join(s.append(epochs[len(epochs)-1].LeaderEpoch+1), s.close()); err != nil {
		t.Errorf("append in the next epoch = %v, want no error", err)
	}
	if damage, err := storage.Verify(fsys, "data"); err != nil || len(damage) > 0 {
		t.Errorf("Verify = %v, %v; want no damage", damage, err)
	}
}

// eachDamagedEpoch runs a test for each change of an epoch, in the first, middle and last batch of a sealed segment and the
// active one.
func eachDamagedEpoch(t *testing.T, layout func(int) wire.LeaderEpoch, test func(t *testing.T, s *session, disk *crashfs.FS, p place, damaged wire.LeaderEpoch)) {
	for _, segment := range []string{"sealed", "active"} {
		for _, batch := range []string{"first", "middle", "last"} {
			for _, change := range epochChanges {
				t.Run(fmt.Sprintf("%s/%s/%s", segment, batch, change.name), func(t *testing.T) {
					disk := crashfs.New()
					s := epochLog(t, disk, layout)
					names := segmentFiles(t, disk)
					name := names[len(names)-1]
					if segment == "sealed" {
						name = names[1]
					}
					p := placesOf(t, disk, name)[batch]
					test(t, s, disk, p, change.do(p.epoch))
				})
			}
		}
	}
}

func TestDamagedEpochIsCorrected(t *testing.T) {
	slow.Test(t)
	for name, layout := range epochLayouts {
		t.Run(name+"/by the scrubber", func(t *testing.T) {
			eachDamagedEpoch(t, layout, func(t *testing.T, s *session, disk *crashfs.FS, p place, damaged wire.LeaderEpoch) {
				p.set(t, disk, damaged)
				s.dir.Scrub()
				s.expectHealthy(t, disk)
			})
		})
		t.Run(name+"/after a restart", func(t *testing.T) {
			eachDamagedEpoch(t, layout, func(t *testing.T, s *session, disk *crashfs.FS, p place, damaged wire.LeaderEpoch) {
				h := s.h
				if err := s.close(); err != nil {
					t.Fatal(err)
				}
				p.set(t, disk, damaged)
				if found, err := storage.Verify(disk, "data"); err != nil || len(found) != 1 || found[0].File != p.file || found[0].Position != p.position {
					t.Errorf("Verify = %v, %v; want only damage at position %d of %s", found, err, p.position, p.file)
				}
				s, err := openSession(disk, "boot-1", h)
				if err != nil {
					t.Fatal(err)
				}
				s.expectHealthy(t, disk)
			})
		})
	}
}

// The last three batches are above the recovery point. There, recovery has no list of epochs to compare with. So it cannot
// know that the epoch of the very last batch is slightly too high.
func TestDamagedEpochIsCorrectedAfterKill(t *testing.T) {
	eachDamagedEpoch(t, epochLayouts["long epochs"], func(t *testing.T, s *session, disk *crashfs.FS, p place, damaged wire.LeaderEpoch) {
		names := segmentFiles(t, disk)
		if p == placesOf(t, disk, names[len(names)-1])["last"] && damaged == p.epoch+1 {
			t.Skip("the epoch may be right")
		}
		h := s.h
		found := disk.Kill()
		_ = s.dir.Close()
		p.set(t, found, damaged)
		s, err := openSession(found, "boot-1", h)
		if err != nil {
			t.Fatal(err)
		}
		s.expectHealthy(t, found)
	})
}

// An epoch file that was damaged, or that an older release wrote without a checksum, must not change healthy batches.
func TestWrongEpochFileChangesNoBatch(t *testing.T) {
	slow.Test(t)
	const file, sum = "data/orders-0/leader-epoch-checkpoint", "data/orders-0/leader-epoch-checksum"
	for name, layout := range epochLayouts {
		for _, removed := range []bool{false, true} {
			for i, more := 0, true; more; i++ {
				t.Run(fmt.Sprintf("%s/without checksum=%t/byte %d", name, removed, i), func(t *testing.T) {
					fsys := crashfs.New()
					s := epochLog(t, fsys, layout)
					h := s.h
					if err := s.close(); err != nil {
						t.Fatal(err)
					}
					content := readFile(t, fsys, file)
					if more = i+1 < min(len(content), 40); content[i] == '\n' {
						return
					}
					edit(t, fsys, file, func(f disk.File) error { _, err := f.WriteAt([]byte{content[i] ^ 1}, int64(i)); return err })
					if removed {
						if err := fsys.Remove(sum); err != nil {
							t.Fatal(err)
						}
					}
					s, err := openSession(fsys, "boot-1", h)
					if err != nil {
						t.Fatal(err)
					}
					s.expectHealthy(t, fsys)
				})
			}
		}
	}
}

// Older releases write no checksum of the epoch file. So if a batch and this file disagree, either may be damaged. The other batches
// of the same epoch then show that the file is right.
func TestDamagedEpochIsCorrectedWithoutChecksumOfEpochFile(t *testing.T) {
	eachDamagedEpoch(t, epochLayouts["long epochs"], func(t *testing.T, s *session, disk *crashfs.FS, p place, damaged wire.LeaderEpoch) {
		h := s.h
		if err := errors.Join(s.close(), disk.Remove("data/orders-0/leader-epoch-checksum")); err != nil {
			t.Fatal(err)
		}
		p.set(t, disk, damaged)
		s, err := openSession(disk, "boot-1", h)
		if err != nil {
			t.Fatal(err)
		}
		s.expectHealthy(t, disk)
	})
}

// An older release counted a batch with a wrong epoch as damaged, and saved its position in the file "damaged". The log must keep this
// batch, and not set it aside to copy it from another replica (LogConfig.Refill).
func TestBatchWithDamagedEpochIsNotRefilled(t *testing.T) {
	disk := crashfs.New()
	s := epochLog(t, disk, epochLayouts["long epochs"])
	h := s.h
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	p := placesOf(t, disk, segmentFiles(t, disk)[1])["middle"]
	p.set(t, disk, p.epoch^1<<22)
	f, err := disk.OpenFile("data/orders-0/damaged", os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.WriteAt(fmt.Appendf(nil, "0\n1\n%d %d 0\n", baseOfFile(t, p.file), p.position), 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	o, err := reopen(disk, refilling)
	if err != nil {
		t.Fatal(err)
	}
	if o.log.Damaged() || o.log.LostDurable() || o.log.EndOffset() != h.confirmed {
		t.Errorf("log with Refill: Damaged %t, LostDurable %t, end offset %d; want false, false, %d", o.log.Damaged(), o.log.LostDurable(), o.log.EndOffset(), h.confirmed)
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}
}

// A leader sends the batches of ReadBuffer to a follower. The process has written these bytes less than an hour ago, so Read
// does not verify them. ReadBuffer must correct a damaged epoch nevertheless.
func TestReadBufferCorrectsEpochs(t *testing.T) {
	disk := crashfs.New()
	s := epochLog(t, disk, epochLayouts["long epochs"])
	names := segmentFiles(t, disk)
	p := placesOf(t, disk, names[len(names)-1])["last"]
	p.set(t, disk, p.epoch^1<<22)
	last := s.h.batches[len(s.h.batches)-1]
	b, _, epoch, err := s.log.ReadBuffer(last.base, s.log.EndOffset(), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Release()
	if epoch != last.epoch || !bytes.Equal(b.Bytes, last.bytes) {
		t.Errorf("leader epoch of ReadBuffer = %d, want %d and the batch as it was appended", epoch, last.epoch)
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
}
