package backup

import (
	"fmt"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestPiecesInTierReplaceCopiedOnes(t *testing.T) {
	pieces := func(object string, bounds ...wire.Offset) (all []wire.BackupPiece) {
		for i, to := range bounds[1:] {
			all = append(all, wire.BackupPiece{Object: object, From: bounds[i], To: to, LastEpoch: 2})
		}
		return all
	}
	for name, c := range map[string]struct {
		tiered, earlier []wire.BackupPiece
		want            string
	}{
		"first backup":        {pieces("tier", 0, 10, 20), nil, "10 tier:10-20 copy from 20"},
		"tier within copies":  {pieces("tier", 5, 25), pieces("old", 10, 20, 30), "10 tier:5-25 old:20-30 copy from 30"},
		"tier beyond copies":  {pieces("tier", 5, 35), pieces("old", 10, 20, 30), "10 tier:5-35 copy from 35"},
		"tier beyond the cut": {pieces("tier", 5, 35, 45), nil, "10 tier:5-35 copy from 35"},
		"tier below the log":  {pieces("tier", 0, 10), pieces("old", 10, 20), "10 old:10-20 copy from 20"},
		"tier has expired":    {pieces("tier", 15, 20), pieces("old", 10, 20), "15 tier:15-20 copy from 20"},
		"copies begin later":  {pieces("tier", 10, 15), pieces("old", 20, 30), "10 tier:10-15 copy from 15"},
		"log was truncated":   {pieces("tier", 10, 15), pieces("old", 10, 50), "10 tier:10-15 copy from 15"},
	} {
		kept, start, from := Refer(c.tiered, c.earlier, wire.CutEnd{Start: 10, End: 40, SavedEpoch: 2})
		got := fmt.Sprint(start)
		for _, p := range kept {
			got += fmt.Sprintf(" %s:%d-%d", p.Object, p.From, p.To)
		}
		if got += fmt.Sprint(" copy from ", from); got != c.want {
			t.Errorf("%s: backup = %s, want %s", name, got, c.want)
		}
	}
}
