package chaos

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestSizeBelowRecoveryPointFollowsFromCheckpoint(t *testing.T) {
	const batches = 5
	var content []byte
	for offset := range wire.Offset(batches) {
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(0, nil, []byte("value"), nil)
		batch := b.Finish(-1, -1, -1)
		record.SetBaseOffset(batch, offset)
		content = append(content, batch...)
	}
	for _, test := range []struct {
		checkpoint string
		want       int // batches
	}{
		{"0\n2\nchaos-keys 10 4\nchaos-keys 1 3\n", 3},
		{"0\n1\nchaos-keys 1 9\n", batches},
		{"0\n1\nchaos 1 3\n", 0},
	} {
		t.Run(test.checkpoint, func(t *testing.T) {
			data := t.TempDir()
			segment := filepath.Join(data, "chaos-keys-1", "00000000000000000000.log")
			if err := os.Mkdir(filepath.Dir(segment), 0o755); err != nil {
				t.Fatal(err)
			}
			for name, content := range map[string][]byte{segment: content, filepath.Join(data, "recovery-point-offset-checkpoint"): []byte(test.checkpoint)} {
				if err := os.WriteFile(name, content, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want := int64(test.want * len(content) / batches)
			if got, err := belowRecoveryPoint(segment); got != want || err != nil {
				t.Errorf("bytes below the recovery point = %d, %v; want %d", got, err, want)
			}
		})
	}
}
