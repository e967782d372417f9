package storage

import (
	"bytes"
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// roomyFS reports a disk of 100 GB with the given free space.
type roomyFS struct {
	quickFS
	free *int64
}

func (f roomyFS) Space(string) (total, free int64, err error) { return 100e9, *f.free, nil }

func readAnchored(h *Anchor, upTo wire.Offset) (all []byte, err error) {
	for from := h.Start; from < upTo && err == nil; {
		all, from, _, err = h.AppendTo(all, from, upTo, 300)
	}
	return all, err
}

func TestAnchorKeepsRecordsFromRetentionDeletionAndCompaction(t *testing.T) {
	retain := func(k *keyedLog) {
		if _, _, err := k.ApplyRetention(k.now, k.EndOffset()); err != nil {
			k.t.Fatal(err)
		}
	}
	for name, remove := range map[string]func(*keyedLog){
		"retention": func(k *keyedLog) {
			cfg := k.Config()
			cfg.RetentionBytes = 1
			k.SetConfig(cfg)
			retain(k)
		},
		"delete-records": func(k *keyedLog) {
			if err := k.AdvanceStart(k.EndOffset() - 1); err != nil {
				k.t.Fatal(err)
			}
			retain(k)
		},
		"compaction": func(k *keyedLog) { k.clean(1 << 20) },
	} {
		for _, free := range []int64{50e9, 9e9} {
			cfg := compactedConfig()
			cfg.Delete = true
			k := openKeyedLog(t, t.TempDir(), roomyFS{free: &free}, cfg)
			for range 40 {
				k.put("key=value")
			}
			k.settleAll()
			anchor := k.Anchor()
			end := k.EndOffset()
			want := readAll(t, k.Log, 1000)
			k.put("key=newer")
			k.settleAll()
			size := k.Size()
			remove(k)
			got, err := readAnchored(anchor, end)
			if free < 10e9 {
				if !errors.Is(err, wire.KafkaStorageError) || k.Size() == size {
					t.Errorf("%s on a full disk: read = %v with %d of %d bytes left, want an error and a smaller log", name, err, k.Size(), size)
				}
				continue
			}
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: the anchor has read %d bytes, %v; want the %d bytes of its beginning", name, len(got), err, len(want))
			}
			anchor.Release()
			anchor.Release()
			if remove(k); k.Size() == size {
				t.Errorf("%s: the log still has %d bytes after the release, want fewer", name, size)
			}
		}
	}
}

func TestAnchorOfClosedLogFails(t *testing.T) {
	l := openLog(t, openDir(t, t.TempDir()), testLogConfig())
	fill(t, l, 3, 1)
	anchor := l.Anchor()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := readAnchored(anchor, 6); !errors.Is(err, wire.KafkaStorageError) {
		t.Errorf("read after the log was closed = %v, want KAFKA_STORAGE_ERROR", err)
	}
}
