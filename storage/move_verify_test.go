package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

// decidedMove returns the two logs of a move that is decided.
func decidedMove(t *testing.T) (future, moved HeldLog) {
	t.Helper()
	path, _ := stopped(t)
	from, to := openDir(t, path), openDir(t, memoryDir(t))
	l := openLog(t, from, testLogConfig())
	m, err := BeginMove(l, to)
	must(t, err)
	must(t, l.Close())
	future, moved, err = m.Decide(l)
	must(t, err)
	return future, moved
}

func TestVerifyChecksLogsOfDecidedMove(t *testing.T) {
	future, moved := decidedMove(t)
	for _, h := range []HeldLog{future, moved} {
		if found, err := Verify(disk.OSFS{}, h.Dir.path); len(found) > 0 || err != nil {
			t.Errorf("Verify of the intact %s found %v, %v; want no damage", h.name, found, err)
		}
		segment := filepath.Join(h.path(), offsetFile(0, logSuffix))
		content, err := os.ReadFile(segment)
		must(t, err)
		content[len(content)-1] ^= 1
		must(t, os.WriteFile(segment, content, disk.FilePerm))
		if found, err := Verify(disk.OSFS{}, h.Dir.path); err != nil || len(found) == 0 || !strings.Contains(found[0].File, h.name) {
			t.Errorf("Verify of the damaged %s found %v, %v; want the damage", h.name, found, err)
		}
	}
	must(t, os.Remove(filepath.Join(future.path(), topicFile)))
	if found, err := Verify(disk.OSFS{}, future.Dir.path); len(found) > 0 || err != nil {
		t.Errorf("Verify of an incomplete copy found %v, %v; want no damage", found, err)
	}
}

func TestVerifyDoesNotMissLogThatMoveHasDeleted(t *testing.T) {
	future, moved := decidedMove(t)
	for _, h := range []HeldLog{future, moved} {
		h.Dir.keeper.ticking.Lock() // the checkpoint still has the partition
		must(t, h.Discard())
		found, err := Verify(disk.OSFS{}, h.Dir.path)
		h.Dir.keeper.ticking.Unlock()
		if len(found) > 0 || err != nil {
			t.Errorf("Verify after the deletion of %s found %v, %v; want no damage", h.name, found, err)
		}
	}
}
