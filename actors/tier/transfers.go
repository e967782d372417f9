package tier

import (
	"context"
	"io"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// download paces and counts a download of the cache.
func (t *Tiers) download(tp wire.TopicPartition, bytes int64, get func() error) error {
	err := t.fetching.wait(t.ctx, bytes)
	if err == nil {
		err = get()
	}
	t.count(tp, func(c *Counters) { c.Fetch.add(bytes, err) })
	if p := t.partition(tp); p != nil && t.ctx.Err() == nil && p.noteDownload(err, t.Sys.Now()) {
		t.Sys.Logger.Error("cannot read from remote storage", "topic", p.topic, "partition", tp.Partition, "err", err)
	}
	return err
}

// pacer limits the bytes per second of a broker's transfers in one direction. They take turns.
type pacer struct {
	sys  *system.System
	rate func() int64 // 0: no limit
	turn chan struct{}
}

func newPacer(sys *system.System, rate func() int64) pacer {
	return pacer{sys, rate, make(chan struct{}, 1)}
}

// wait waits for the time that some bytes take. A new rate applies within a second.
func (p *pacer) wait(ctx context.Context, bytes int64) error {
	if bytes == 0 || p.rate() == 0 {
		return nil
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for rate := p.rate(); bytes > 0 && rate > 0; bytes, rate = bytes-rate, p.rate() {
		if !p.sys.Pause(ctx, time.Duration(min(bytes, rate))*time.Second/time.Duration(rate)) {
			return context.Canceled
		}
	}
	return nil
}

// unavailable is the store of a broker that cannot open one.
type unavailable struct{ err error }

func (u unavailable) Put(context.Context, string, []byte) error { return u.err }
func (u unavailable) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return nil, u.err
}
func (u unavailable) List(context.Context, string) ([]objects.Object, error) { return nil, u.err }
func (u unavailable) Folders(context.Context, string) ([]string, error)      { return nil, u.err }
func (u unavailable) Delete(context.Context, ...string) error                { return u.err }
