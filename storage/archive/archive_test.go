package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/golden"
	"github.com/troupe-mq/troupe/wire/slow"
)

// filled is a log whose batch at offset n has this many bytes with the value n.
type filled int

func (f filled) AppendTo(b []byte, offset, _ wire.Offset, _ int) ([]byte, wire.Offset, wire.LeaderEpoch, error) {
	return append(b, bytes.Repeat([]byte{byte(offset)}, int(f))...), offset + 1, 3, nil
}

func (filled) Release() {}

var orders = wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 2}

type testArchive struct {
	*Archive
	t      *testing.T
	memory *objectstest.Memory
	last   map[string]string // id of the last backup, by cluster
}

func newArchive(t *testing.T) *testArchive {
	memory := objectstest.NewMemory()
	return &testArchive{New(memory, time.Now), t, memory, map[string]string{}}
}

func (a *testArchive) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// begin begins a backup, and copies the partition orders up to an offset.
func (a *testArchive) begin(cluster string, end wire.Offset, batchBytes int) (*Draft, *Manifest) {
	a.t.Helper()
	d, logs, err := a.Begin(a.t.Context(), cluster, a.last[cluster])
	a.must(err)
	log := logs[orders]
	a.must(a.Upload(a.t.Context(), d.Ref, []Source{{wire.CopyRange{TopicPartition: orders, From: log.End, To: end}, filled(batchBytes)}},
		func(pieces []wire.CopiedPiece) { log.Pieces = append(log.Pieces, pieces[0].BackupPiece) }))
	log.End = end
	return d, &Manifest{Backup: wire.Backup{Time: time.Now()}, Logs: Logs{orders: log}}
}

func (a *testArchive) backUp(cluster string, end wire.Offset) *Manifest {
	a.t.Helper()
	d, m := a.begin(cluster, end, 10)
	a.must(errors.Join(d.Complete(a.t.Context(), m), d.End(a.t.Context())))
	a.last[cluster] = m.ID
	return m
}

func (a *testArchive) problems(id string) []string {
	a.t.Helper()
	v, err := a.Verify(a.t.Context(), id, "", wire.Secret{})
	a.must(err)
	return v.Problems
}

func TestFormatKeepsItsBytes(t *testing.T) {
	want := &Manifest{
		Backup: wire.Backup{
			ID: "20261227T103000.000Z-9f3a01c2", ClusterID: "c", Time: time.UnixMilli(1798367400000), Topics: 1, Partitions: 2, ExcludedTopics: 3,
			Bytes: 1 << 33, CopiedBytes: 4, Users: 5, UsersLeftOut: 6,
		},
		Metadata: []byte("metadata"), Secrets: []byte("secrets"),
		Logs: Logs{orders: {Start: 5, End: 9, Pieces: []wire.BackupPiece{{Object: "id/name.data", Position: 8, Bytes: 51, From: 4, To: 9, LastEpoch: 3}}}},
	}
	manifest, err := want.encode()
	if err != nil {
		t.Fatal(err)
	}
	chunk := append(make([]byte, chunkHead), "batches"...)
	chunks.Seal(chunk, orders, 4, 9)
	golden.Check(t, "testdata/format.txt", map[string][]byte{"manifest": manifest, "data": append([]byte(dataMagic), chunk...)})
	got, err := readManifest(bytes.NewReader(manifest), Ref{"c", want.ID})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded manifest = %+v, %v; want %+v", got, err, want)
	}
	manifest[len(manifestMagic)]++
	if _, err := readManifest(bytes.NewReader(manifest), Ref{"c", want.ID}); !errors.Is(err, ErrTooNew) {
		t.Errorf("manifest of a later format = %v, want ErrTooNew", err)
	}
}

func FuzzBodyOfManifest(f *testing.F) {
	m := &Manifest{Backup: wire.Backup{ID: "id", ClusterID: "c"}, Logs: Logs{orders: {End: 1, Pieces: []wire.BackupPiece{{Object: "o", Bytes: 1, To: 1}}}}}
	encoded, _ := m.encode()
	body := len(manifestMagic) + 1 + sectionHead + int(binary.BigEndian.Uint32(encoded[len(manifestMagic)+1:]))
	f.Add(encoded[body+sectionHead:])
	f.Add([]byte("\x81\xa4logs\xdd\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, content []byte) {
		b := binary.BigEndian.AppendUint32(slices.Clone(encoded[:body]), uint32(len(content)))
		b = append(binary.BigEndian.AppendUint32(b, crc32.Checksum(content, castagnoli)), content...)
		if _, err := readManifest(bytes.NewReader(b), Ref{"c", "id"}); err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("error = %v, want ErrDamaged", err)
		}
	})
}

func TestVerifyNamesObjectWhateverByteIsDamaged(t *testing.T) {
	a := newArchive(t)
	m := a.backUp("c", 3)
	for _, key := range a.memory.Keys("") {
		content := a.memory.Content(key)
		for position := range content {
			isMagic := strings.HasSuffix(key, ".data") && position < len(dataMagic) // a restore does not read it
			if isMagic || strings.HasSuffix(key, manifestSuffix) && position == len(manifestMagic) {
				continue
			}
			a.memory.Damage(key, position)
			if got := a.problems(m.ID); len(got) != 1 || !strings.Contains(got[0], key) {
				t.Fatalf("problems with byte %d of %s damaged = %q, want that object named", position, key, got)
			}
			a.must(a.memory.Put(t.Context(), key, content[:position]))
			if got := a.problems(m.ID); len(got) != 1 || !strings.Contains(got[0], key) {
				t.Fatalf("problems with only %d bytes of %s = %q, want that object named", position, key, got)
			}
			a.must(a.memory.Put(t.Context(), key, content))
		}
	}
	if got := a.problems(m.ID); got != nil {
		t.Errorf("problems of the intact backup = %q, want none", got)
	}
}

func TestLargePartitionIsReadBackInOrderAndVerifiedInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		d, m := a.begin("c", 3, objectBytes)
		a.must(d.Complete(t.Context(), m))
		var read []byte
		for _, p := range m.Logs[orders].Pieces {
			a.must(a.Reader("c").Read(t.Context(), orders, p, func(b []byte) error { read = append(read, b[0], b[objectBytes-1]); return nil }))
		}
		if want := []byte{0, 0, 1, 1, 2, 2}; !bytes.Equal(read, want) {
			t.Errorf("first and last bytes of the batches = %v, want %v", read, want)
		}
		a.memory.SetFault(func(string, string) error { time.Sleep(verifyFor); return nil })
		v, parts := wire.VerifiedBackup{}, 0
		for ; parts == 0 || v.Next != ""; parts++ {
			var err error
			v, err = a.Verify(t.Context(), "", v.Next, wire.Secret{})
			a.must(err)
		}
		if parts != 3 || v.Checked != m.Bytes {
			t.Errorf("a slow store is verified in %d parts with %d bytes, want 3 and %d", parts, v.Checked, m.Bytes)
		}
	})
}

func TestNextBackupCopiesWhatMissingObjectHad(t *testing.T) {
	a := newArchive(t)
	a.backUp("c", 2)
	second := a.backUp("c", 5)
	lost := dataOf("c") + second.Logs[orders].Pieces[1].Object
	a.memory.Remove(lost)
	if got := a.problems(second.ID); len(got) != 1 || !strings.Contains(got[0], lost) {
		t.Errorf("problems = %q, want %s named", got, lost)
	}
	if third := a.backUp("c", 5); a.problems(third.ID) != nil || third.CopiedBytes != second.CopiedBytes {
		t.Errorf("next backup has copied %d bytes, want it intact with %d bytes copied again", third.CopiedBytes, second.CopiedBytes)
	}
}

func TestDeleteKeepsWhatOtherBackupsNeed(t *testing.T) {
	a := newArchive(t)
	first, second := a.backUp("c", 2), a.backUp("c", 5)
	other := a.backUp("drill", 1)
	if deleted, err := a.Delete(t.Context(), first.ID); err != nil || deleted != (wire.DeletedBackup{}) || a.problems(second.ID) != nil {
		t.Errorf("deletion of the first backup = %+v, %v; want nothing freed, and the second one intact", deleted, err)
	}
	deleted, err := a.Delete(t.Context(), second.ID)
	if left := a.memory.Keys("c/"); err != nil || deleted.FreedBytes < second.Bytes || len(left) > 0 || a.problems(other.ID) != nil {
		t.Errorf("deletion of the last backup = %+v, %v, and leaves %q; want only the backup of the other cluster left", deleted, err, left)
	}
}

// A backup may run at any moment of a deletion, and may end at any later moment.
func TestDeleteNeverHarmsBackupThatRunsMeanwhile(t *testing.T) {
	for begins, done := 0, false; !done; begins++ {
		for ends := begins; ends < begins+15; ends++ {
			a := newArchive(t)
			old := a.backUp("c", 2)
			var d *Draft
			var m *Manifest
			steps, ended := 0, false
			step := func() {
				if steps == begins {
					d, m = a.begin("c", 5, 10)
				}
				if steps == ends {
					a.must(errors.Join(d.Complete(t.Context(), m), d.End(t.Context())))
					ended = true
				}
				steps++
			}
			_, err := New(interrupted{a.memory, step}, time.Now).Delete(t.Context(), old.ID)
			a.must(err)
			for done = steps <= begins; !ended; {
				step()
			}
			if got := a.problems(m.ID); got != nil {
				t.Fatalf("problems of a backup from request %d to request %d of a deletion = %q, want none", begins, ends, got)
			}
		}
	}
}

// interrupted calls a function before each request that reads or deletes.
type interrupted struct {
	objects.Store
	before func()
}

func (s interrupted) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	s.before()
	return s.Store.List(ctx, prefix)
}

func (s interrupted) Delete(ctx context.Context, keys ...string) error {
	s.before()
	return s.Store.Delete(ctx, keys...)
}

func TestAbandonedBackupIsSweptAndCannotComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		d, m := a.begin("c", 2, 10)
		a.memory.SetFault(func(op, key string) error {
			if op == objectstest.Put && a.memory.Content(key) != nil {
				t.Errorf("%s is overwritten", key)
			}
			return nil
		})
		for range 3 * abandonedAfter / renewAfter {
			time.Sleep(renewAfter)
			a.must(d.Renew(t.Context()))
		}
		if _, err := a.Sweep(t.Context(), "c"); !errors.Is(err, ErrRunning) {
			t.Errorf("sweep during a long backup = %v, want ErrRunning", err)
		}
		a.must(d.checkAlive(t.Context()))
		time.Sleep(abandonedAfter)
		if _, err := a.Sweep(t.Context(), "c"); err != nil || len(a.memory.Keys("")) > 0 {
			t.Errorf("sweep after the backup was abandoned = %v, and leaves %q; want nothing left", err, a.memory.Keys(""))
		}
		if d.Renew(t.Context()) == nil || d.Complete(t.Context(), m) == nil {
			t.Error("the abandoned backup goes on, want errors")
		}
	})
}

func TestDamagedManifestIsListedAndKeepsAllData(t *testing.T) {
	a := newArchive(t)
	m := a.backUp("c", 2)
	a.memory.Damage(Ref{"c", m.ID}.manifest(), 20)
	if list, err := a.List(t.Context()); err != nil || len(list) != 1 || list[0].Problem == "" {
		t.Errorf("list = %+v, %v; want the backup with its problem", list, err)
	}
	if _, err := a.Sweep(t.Context(), "c"); !errors.Is(err, ErrDamaged) || len(a.memory.Keys(dataOf("c"))) != 1 {
		t.Errorf("sweep = %v, want ErrDamaged and the data kept", err)
	}
}

func TestNewestBackupIsNotGuessedAmongClusters(t *testing.T) {
	a := newArchive(t)
	a.backUp("a/b", 1)
	production := a.backUp("a/b", 2)
	if ref, err := a.Find(t.Context(), "", ""); err != nil || ref != (Ref{"a/b", production.ID}) {
		t.Errorf("newest backup of the only cluster = %v, %v; want %s", ref, err, production.ID)
	}
	drill := a.backUp("drill", 1)
	if _, err := a.Find(t.Context(), "", ""); !errors.Is(err, ErrNoBackup) || !strings.Contains(err.Error(), drill.ID) {
		t.Errorf("newest backup of two clusters = %v, want an error with the choices", err)
	}
	if ref, err := a.Find(t.Context(), "", "a/b"); err != nil || ref.ID != production.ID {
		t.Errorf("newest backup of the preferred cluster = %v, %v; want %s", ref, err, production.ID)
	}
}

func TestUploadNoticesDirectoryThatIsNotShared(t *testing.T) {
	d, _ := newArchive(t).begin("c", 1, 10)
	if err := newArchive(t).Upload(t.Context(), d.Ref, nil, nil); err == nil || !strings.Contains(err.Error(), "same backup.url") {
		t.Errorf("upload to another store = %v, want advice", err)
	}
}

func TestSecretsNeedTheirKey(t *testing.T) {
	slow.Test(t)
	key, ref := wire.NewSecret("correct horse battery"), Ref{"c", "id"}
	sealed, err := Seal(key, ref, []byte("password"))
	if err != nil || bytes.Contains(sealed, []byte("password")) {
		t.Fatalf("sealed secrets = %q, %v; want them encrypted", sealed, err)
	}
	if got, err := Unseal(key, ref, sealed); err != nil || string(got) != "password" {
		t.Errorf("unsealed secrets = %q, %v; want the original", got, err)
	}
	if _, err := Unseal(wire.NewSecret("wrong"), ref, sealed); !errors.Is(err, ErrWrongKey) {
		t.Errorf("secrets with another key = %v, want ErrWrongKey", err)
	}
}

func TestDeeplyNestedSectionIsDamaged(t *testing.T) {
	content := slices.Concat([]byte("\x81\xa7unknown"), bytes.Repeat([]byte{0x91}, 1000), []byte{0})
	section := binary.BigEndian.AppendUint32(nil, uint32(len(content)))
	section = binary.BigEndian.AppendUint32(section, crc32.Checksum(content, castagnoli))
	if err := readSection(bytes.NewReader(append(section, content...)), "key", new(body)); !errors.Is(err, ErrDamaged) {
		t.Errorf("readSection = %v, want ErrDamaged", err)
	}
}
