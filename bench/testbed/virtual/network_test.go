package virtual

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestCutDelaysBytesAndPowerCutLosesThem(t *testing.T) {
	for want, powerless := range map[string]bool{"late": false, "": true} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			sender, receiver := &endpoint{network: n, host: "127.0.1.1"}, &endpoint{network: n, host: "127.0.1.2"}
			listener := receiver.listen("127.0.1.2:1")
			out, err := sender.Dial(t.Context(), "127.0.1.2:1")
			if err != nil {
				t.Fatal(err)
			}
			in, _ := listener.Accept()
			heal, began := n.Cut(sender.host, AnyHost), time.Now()
			_, _ = out.Write([]byte("late"))
			sender.end(powerless)
			time.AfterFunc(time.Minute, heal)
			if got, err := io.ReadAll(in); string(got) != want || err != nil || time.Since(began) != time.Minute {
				t.Errorf("read across a cut = %q, %v after %v, want %q and the end once the cut heals", got, err, time.Since(began), want)
			}
		})
	}
}
