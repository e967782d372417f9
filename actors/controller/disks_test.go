package controller

import (
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

func TestDiskIsUnhealthyAfterIOErrorsButNotWhenFull(t *testing.T) {
	for err, healthy := range map[error]bool{syscall.EMFILE: true, syscall.ENFILE: true, syscall.ENOSPC: true, syscall.EIO: false} {
		synctest.Test(t, func(t *testing.T) {
			disk := faultfs.New(crashfs.New())
			cfg := storage.DefaultDirConfig()
			cfg.Now = time.Now
			dir, openErr := storage.OpenDir(disk, "/data", cfg, slog.New(slog.DiscardHandler))
			if openErr != nil {
				t.Fatal(openErr)
			}
			disk.Fail(faultfs.Rule{Kind: faultfs.Open, Match: faultfs.Base(probeFile), Times: -1, Err: err})
			p := NewDisks([]*storage.Dir{dir}, nil, time.Second, time.Now())
			ending, ended := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(ended)
				p.probe(0, time.Now, ending)
			}()
			time.Sleep(probePatience + 2*probeInterval)
			if got := p.healthy(time.Now()); got != healthy {
				t.Errorf("healthy() while the probes of the disk fail with error %q = %t, want %t", err, got, healthy)
			}
			close(ending)
			<-ended
			if err := dir.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
