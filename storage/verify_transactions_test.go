package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

func TestVerifyComparesAbortedTransactionsWithMarkers(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	for i := range 40 {
		l.put(wire.ProducerID(i%3), "a=1")
		if i%5 == 4 {
			l.end(wire.ProducerID(i%3), i%2 == 0)
		}
	}
	l.end(0, false)
	l.end(1, false)
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		damage, err := Verify(disk.OSFS{}, l.path)
		if err != nil || (len(damage) > 0) != (want != "") || len(damage) > 0 && !strings.Contains(damage[0].String(), want) {
			t.Errorf("Verify found %v, %v; want damage with the text %q (empty: no damage)", damage, err, want)
		}
	}
	expect("")
	files, err := filepath.Glob(filepath.Join(l.path, testRef().String(), "*"+abortedSuffix))
	if err != nil || len(files) == 0 {
		t.Fatalf("index files = %v, %v; want some", files, err)
	}
	file := files[len(files)-1]
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for want, wrong := range map[string][]byte{
		"has no entry for":    content[:len(content)-abortedEntryBytes],
		"unexpected EOF":      content[:len(content)-1],
		"has no abort marker": append(append([]byte{}, content[:9]...), append([]byte{77}, content[10:]...)...), // another producer
	} {
		if err := os.WriteFile(file, wrong, 0o644); err != nil {
			t.Fatal(err)
		}
		expect(want)
	}
}

func TestDumpShowsMarkersAndAbortedTransactions(t *testing.T) {
	l := openTransactionalLog(t, memoryDir(t), testLogConfig())
	l.put(1, "a=1")
	l.end(1, false)
	l.put(2, "a=1")
	l.end(2, true)
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	err := Dump(disk.OSFS{}, filepath.Join(l.path, testRef().String()), DumpOptions{}, func(d Dumped) error {
		text.WriteString(d.String() + "\n")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"endTxnMarker: ABORT coordinatorEpoch: 1\n",
		"endTxnMarker: COMMIT coordinatorEpoch: 1\n",
		"\nproducerId: 1 firstOffset: 0 lastOffset: 1 lastStableOffset: 2\n",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("dump =\n%s\nwant %q in it", &text, want)
		}
	}
}
