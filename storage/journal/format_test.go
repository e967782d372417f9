package journal

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// The bytes follow FORMAT.md of package storage. A change of them needs a new data format.
func TestFilesHaveDocumentedFormat(t *testing.T) {
	c := Checkpoint{Shape: Shape{Salt: 7, Bytes: MinBytes}, Serial: 3, Tail: BlockBytes, Head: BlockBytes}
	var b Buffer
	b.Saved(c)
	end, _ := b.Add(&Entry{Log: "orders-3", Topic: wire.TopicID{1, 2}, Base: 100, At: 512, End: 105, Batches: []byte("abc")})
	frame := b.Take()
	frame.header.seal(frame.blocks)

	expect := func(what string, got []byte, want string) {
		t.Helper()
		if hex.EncodeToString(got) != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%s = %x, want %s", what, got, want)
		}
	}
	expect("header of the ring", c.header(), "148de94c 54524a31 0000000000000007 0000000000004000")
	expect("header of the frame", frame.blocks[:32], "3802ba89 00000054 0000000000000007 0000000000001000 0000000000000003")
	expect("entry", frame.blocks[32:84], "01020000000000000000000000000000 0000000000000064 0000000000000069 00000200 00000003 08 6f72646572732d33 616263")
	expect("padding", frame.blocks[84:], strings.Repeat("00", BlockBytes-84))

	dir := t.TempDir()
	c.Head, c.Marks = frame.End(), map[string]Position{"orders-3": end}
	if err := c.Save(disk.OSFS{}, dir); err != nil {
		t.Fatal(err)
	}
	const want = `{"salt":7,"bytes":16384,"serial":3,"tail":4096,"head":8192,"marks":{"orders-3":4180}}` + "\n3e28aabe\n"
	if got, err := os.ReadFile(filepath.Join(dir, CheckpointFile)); string(got) != want {
		t.Errorf("checkpoint = %q, %v, want %q", got, err, want)
	}
}
