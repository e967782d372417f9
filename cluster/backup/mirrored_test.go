package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestWarningNamesMirroredTopicsAndMissesNone(t *testing.T) {
	two, many := []string{"payments", "orders"}, make([]string, 2000)
	for i := range many {
		many[i] = fmt.Sprintf("t%06d", i)
	}
	for _, c := range []struct {
		mirrored   []string
		topic, end string
	}{
		{nil, "", ""},
		{two, "", ": orders, payments"},
		{two, "orders", ": orders"},
		{two, "stock", ""},
		{many, "", ", t001023 and 976 more"},
		{many, "t001999", ": perhaps t001999"},
		{many, "stock", ""},
	} {
		var b wire.Backup
		SetMirrored(&b, c.mirrored)
		if got := Torn(&b, c.topic); !strings.HasSuffix(got, c.end) || c.end == "" && got != "" {
			t.Errorf("warning for %q with %d mirrored topics = %q, want the end %q", c.topic, len(c.mirrored), got, c.end)
		}
	}
}
