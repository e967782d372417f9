package storage

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// numbered returns batches whose offsets begin at the given base offset. The i-th batch has sizes[i] records.
func numbered(base wire.Offset, epoch wire.LeaderEpoch, sizes ...int) []byte {
	var all []byte
	for _, n := range sizes {
		b := batch(n, testNow.UnixMilli()+int64(base), "fuzz")
		record.SetBaseOffset(b, base)
		record.SetLeaderEpoch(b, epoch)
		base += wire.Offset(n)
		all = append(all, b...)
	}
	return all
}

// writePartition creates a new log directory with a partition of the given files.
func writePartition(t testing.TB, files map[string][]byte) string {
	t.Helper()
	path := t.TempDir()
	partition := filepath.Join(path, testRef().String())
	if err := os.MkdirAll(partition, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := saveIdentity(quickFS{}, path, newIdentity()); err != nil {
		t.Fatal(err)
	}
	if err := saveTopicID(quickFS{}, partition, testTopic); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(partition, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

// validPrefix returns the part of a segment that recovery must keep: valid batches in order from offset 0 on.
func validPrefix(content []byte) (size int, next wire.Offset) {
	epoch := wire.NoEpoch
	for rest := content; ; {
		h, b, after, err := record.Next(rest)
		if err != nil || h.Consistent() != nil || h.BaseOffset < next || h.LastOffset() > 1<<31-1 || h.LeaderEpoch < epoch || !record.VerifyCRC(b) {
			return size, next
		}
		size, next, epoch, rest = size+len(b), h.NextOffset(), h.LeaderEpoch, after
	}
}

// withoutEpochs returns a copy of a segment in which all batches have the leader epoch 0.
func withoutEpochs(content []byte) []byte {
	content = bytes.Clone(content)
	for rest := content; ; {
		_, b, after, err := record.Next(rest)
		if err != nil {
			return content
		}
		record.SetLeaderEpoch(b, 0)
		rest = after
	}
}

func FuzzRecoveryKeepsValidPrefix(f *testing.F) {
	whole := numbered(0, 3, 1, 2, 3)
	// The second value is the id of the machine's present boot (DirConfig.BootID). It must make no difference, because
	// the directory has no boot checkpoint.
	f.Add([]byte{}, "boot-2")
	f.Add(whole, testBoot)
	f.Add(whole[:len(whole)-7], "boot-2")
	f.Add(append(bytes.Clone(whole), make([]byte, 200)...), "boot-2")
	f.Add(append(bytes.Clone(whole), numbered(2, 3, 1)...), "boot-2")          // overlap
	f.Add(append(bytes.Clone(whole), numbered(90, 3, 1)...), "boot-2")         // gap
	f.Add(append(bytes.Clone(whole), numbered(6, 1, 1)...), "boot-2")          // an older epoch
	f.Add(append(bytes.Clone(whole), numbered(1<<32, 3, 1)...), "boot-2")      // too far from the base offset of the segment
	f.Add(append(flip(bytes.Clone(whole), 0), numbered(6, 3, 1)...), testBoot) // a bad first batch
	f.Fuzz(func(t *testing.T, content []byte, boot string) {
		path := writePartition(t, map[string][]byte{offsetFile(0, logSuffix): content})
		cfg := testDirConfig()
		cfg.BootID = boot
		d, err := OpenDir(quickFS{}, path, cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		l, err := d.OpenLog(testRef(), testLogConfig())
		if err != nil {
			t.Fatalf("OpenLog returned %v; want success, since without a recovery point any damage is a torn tail", err)
		}
		// Recovery keeps a batch with an invalid leader epoch, and corrects the epoch.
		content = withoutEpochs(content)
		size, next := validPrefix(content)
		if l.EndOffset() != next || l.Size() != int64(size) {
			t.Fatalf("recovery kept %d bytes up to offset %d, want %d up to %d", l.Size(), l.EndOffset(), size, next)
		}
		if next > 0 {
			got := readFrom(t, l, 0, next, 1<<30)
			if valid, _ := validPrefix(got); l.LastEpoch() != wire.NoEpoch && valid != len(got) {
				t.Fatalf("batches after recovery = %x, want ascending leader epochs", got)
			}
			if got := withoutEpochs(got); !bytes.Equal(got, content[:size]) {
				t.Fatalf("kept batches = %x, want the valid prefix of the segment, %x", got, content[:size])
			}
		}
		if epoch := max(l.LastEpoch(), 0); next < 1<<31-1 {
			appendBatch(t, l, batch(1, 1, "after"), epoch)
		}
	})
}

func FuzzWrongIndexFilesLoseNoData(f *testing.F) {
	log := numbered(0, 3, 1, 2, 3, 4, 5, 6, 7, 8)
	f.Add([]byte{}, []byte{}, []byte("0\n1\n3 0\n"), []byte("0\n1\norders 3 20\n"))
	f.Add(encodeIndex([]indexEntry{{2, 80}}), encodeTimes([]timeEntry{{testNow.UnixMilli() + 2, 2}}), []byte("0\n0\n"), []byte("0\n0\n"))
	f.Add(make([]byte, 64), make([]byte, 48), []byte("0\n1\n9 30\n"), []byte("0\n1\norders 3 36\n"))
	f.Add(bytes.Repeat([]byte{1}, 80), bytes.Repeat([]byte{1}, 60), []byte("1"), []byte("0\n1\norders 3 1\n"))
	f.Fuzz(func(t *testing.T, index, times, epochs, points []byte) {
		path := writePartition(t, map[string][]byte{
			offsetFile(0, logSuffix): log, offsetFile(0, indexSuffix): index, offsetFile(0, timesSuffix): times,
			offsetFile(36, logSuffix): numbered(36, 3, 2), epochFile: epochs,
		})
		if err := os.WriteFile(filepath.Join(path, recoveryPointFile), points, 0o644); err != nil {
			t.Fatal(err)
		}
		d, err := OpenDir(quickFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		l, err := d.OpenLog(testRef(), testLogConfig())
		if err != nil {
			return // a recovery point beyond the end of the log means damage
		}
		if l.EndOffset() != 38 {
			t.Fatalf("end offset = %d, want 38", l.EndOffset())
		}
		want := append(bytes.Clone(log), numbered(36, 3, 2)...)
		if l.StartOffset() == 0 {
			if got := readAll(t, l, 1); !bytes.Equal(got, want) {
				t.Fatalf("log = %x, want the content of its segments, %x", got, want)
			}
		}
		if _, _, _, err := l.OffsetForTimestamp(testNow.UnixMilli()+5, 38); err != nil {
			t.Fatal(err)
		}
		if _, err := Verify(disk.OSFS{}, path); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzWrongIndexOfAbortedTransactionsCausesNoError(f *testing.F) {
	right := encodeAborted([]AbortedTransaction{{Producer: 7, First: 0, Marker: 2, LastStable: 3}})
	f.Add(right)
	f.Add(right[:20])
	f.Add([]byte{})
	f.Add(append(bytes.Clone(right), right...))
	f.Add(encodeAborted([]AbortedTransaction{{Producer: 7, First: 0, Marker: 1 << 60, LastStable: 3}}))
	first := batch(2, testNow.UnixMilli(), "aborted")
	first[record.AttributesAt+1] |= record.AttributeTransactional
	record.SetProducer(first, 7, 0, 0) // renews the checksum
	marker := record.EncodeMarker(wire.ProducerIdentity{Producer: 7}, record.Marker{}, testNow.UnixMilli())
	record.SetBaseOffset(marker, 2)
	record.SetLeaderEpoch(first, 0)
	record.SetLeaderEpoch(marker, 0)
	f.Fuzz(func(t *testing.T, index []byte) {
		for rest := index; len(rest) >= abortedEntryBytes; rest = rest[abortedEntryBytes:] {
			entry := rest[:abortedEntryBytes]
			if a, ok := parseAborted(entry); ok && !bytes.Equal(encodeAborted([]AbortedTransaction{a}), entry) {
				t.Fatalf("the parsed entry %+v, encoded again, differs from the input %x", a, entry)
			}
		}
		path := writePartition(t, map[string][]byte{
			offsetFile(0, logSuffix): append(bytes.Clone(first), marker...), offsetFile(0, abortedSuffix): index,
			offsetFile(3, logSuffix): numbered(3, 3, 2), offsetFile(3, snapshotSuffix): encodeProducers(nil),
		})
		d, err := OpenDir(quickFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		l := openLog(t, d, testLogConfig())
		records, aborted, err := l.ReadCommitted(0, 5, 1000, true)
		if err != nil || records.Length == 0 {
			t.Fatalf("read %d bytes, %v; want records", records.Length, err)
		}
		records.Release()
		// The index of aborted transactions has no checksums. So an entry can name an existing marker, but a wrong first offset.
		if len(aborted) > max(1, len(index)/abortedEntryBytes) {
			t.Fatalf("aborted transactions = %v, want at most one for each entry", aborted)
		}
		if _, err := Verify(disk.OSFS{}, path); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzProducerSnapshot(f *testing.F) {
	f.Add(encodeProducers(nil))
	f.Add(encodeProducers([]wire.ProducerBatch{{Producer: 7, LastOffset: 9, CurrentTxnStart: -1}}))
	f.Add(make([]byte, 10))
	f.Fuzz(func(t *testing.T, content []byte) {
		batches, err := parseProducers(content)
		if err == nil && !bytes.Equal(encodeProducers(batches), content) {
			t.Fatalf("encoding the parsed snapshot = %x, want the input %x", encodeProducers(batches), content)
		}
	})
}

func FuzzCheckpoints(f *testing.F) {
	f.Add([]byte("0\n0\n"))
	f.Add([]byte("0\n1\norders 3 17\n"))
	f.Add([]byte("0\n2\n1 0\n4 17\n"))
	f.Add([]byte("0\n2\nboot\norders 3\n"))
	f.Add([]byte("version: 0\ntopic_id: AQIDAAAAAAAAAAAAAAAAAA"))
	f.Add([]byte(`{"version": 1, "directory_id": "x"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		if c, err := parseOffsetCheckpoint(content); err == nil {
			if again, err := parseOffsetCheckpoint(c.offsets.encode(c.salt)); err != nil || len(again.offsets) != len(c.offsets) {
				t.Fatalf("parsing the encoded offsets again = %v, %v; want %v", again, err, c)
			}
		}
		if epochs, err := parseEpochs(content); err == nil {
			if again, err := parseEpochs(encodeEpochs(epochs)); err != nil || len(again) != len(epochs) {
				t.Fatalf("parsing the encoded epochs again = %v, %v; want %v", again, err, epochs)
			}
		}
		if c, err := parseBootCheckpoint(content); err == nil {
			if again, err := parseBootCheckpoint(c.encode()); err != nil || len(again.logs) != len(c.logs) {
				t.Fatalf("parsing the encoded boot checkpoint again = %v, %v; want %v", again.logs, err, c.logs)
			}
		}
		_, _ = parseTopicFile(content)
		_, _ = parseIdentity(content)
		if name, err := parsePartitionName(string(content)); err == nil && name.String() != string(content) {
			t.Fatalf("parsed partition name = %q, want %q", name, content)
		}
	})
}

func FuzzAppendReplicatedWritesAllOrNothing(f *testing.F) {
	whole := numbered(5, 3, 1, 2, 3)
	f.Add(whole)
	f.Add(whole[:len(whole)-1])
	f.Add(numbered(4, 3, 2))                                   // overlap
	f.Add(numbered(9, 4, 2))                                   // gap
	f.Add(numbered(5, 1, 2))                                   // older epoch
	f.Add(append(numbered(5, 3, 2), numbered(7, 2, 2)...))     // epochs that fall
	f.Add(append(numbered(5, 3, 2), numbered(1<<40, 3, 2)...)) // a gap that is too large
	f.Add(numbered(5, 3, 40))                                  // a batch that is larger than a segment
	f.Fuzz(func(t *testing.T, batches []byte) {
		path := writePartition(t, nil)
		d, err := OpenDir(quickFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		cfg := testLogConfig()
		cfg.SegmentBytes = 300
		l := openLog(t, d, cfg)
		before := numbered(0, 2, 2, 3)
		if _, err := l.AppendReplicated(before); err != nil {
			t.Fatal(err)
		}
		end := wire.Offset(5)
		next, err := l.AppendReplicated(batches)
		want := before
		if err == nil {
			want = append(want, batches...)
			end = next
		}
		if l.EndOffset() != end || d.Err() != nil {
			t.Fatalf("end offset = %d, want %d, after AppendReplicated returned %v; error of the directory: %v", l.EndOffset(), end, err, d.Err())
		}
		if got := readAll(t, l, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("log has %d bytes, want exactly the %d appended ones", len(got), len(want))
		}
		if size, valid := validPrefix(want); size != len(want) || valid != end {
			t.Fatalf("log accepted invalid batches: %d of %d bytes are valid, up to offset %d of %d", size, len(want), valid, end)
		}
	})
}
