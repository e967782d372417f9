package objects

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestPutIntoDirectoryPacesEachPieceWithoutStalling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pieces []int
		ctx := WithPace(t.Context(), func(bytes int) {
			pieces = append(pieces, bytes)
			time.Sleep(2 * stallLimit)
		})
		err := Retrying(directory{t.TempDir()}).Put(ctx, "key", make([]byte, disk.PieceBytes+1))
		if want := []int{disk.PieceBytes, 1}; err != nil || !slices.Equal(pieces, want) {
			t.Errorf("put = %v with the pieces %v, want no error with %v", err, pieces, want)
		}
	})
}
