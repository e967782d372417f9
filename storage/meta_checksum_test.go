package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestNoFlippedBitChangesTheIdentityOfADirectory(t *testing.T) {
	dir := t.TempDir()
	want := Identity{Version: firstFormat, DirectoryID: "directory", ClusterID: "cluster", BrokerID: 2, RaftID: 1 << 63}
	if err := saveIdentity(disk.OSFS{}, dir, want); err != nil {
		t.Fatal(err)
	}
	intact, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(intact) {
		content := slices.Clone(intact)
		content[bit/8] ^= 1 << (bit % 8)
		if got, err := parseIdentity(content); !errors.Is(err, ErrIdentityLost) && (err != nil || got != want) {
			t.Errorf("identity in\n%s= %+v, %v, want %+v or %v", content, got, err, want, ErrIdentityLost)
		}
	}
	lines := bytes.SplitAfter(intact, []byte("\n"))
	for name, content := range map[string][]byte{"intact": intact, "without its checksum": bytes.Join(slices.Delete(lines, 1, 2), nil)} {
		if got, err := parseIdentity(content); err != nil || got != want {
			t.Errorf("identity in the file, %s = %+v, %v, want %+v", name, got, err, want)
		}
	}
}
