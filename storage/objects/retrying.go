package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	maxAttempts  = 6
	firstPause   = 250 * time.Millisecond // longest pause before the second attempt; it doubles with each attempt
	longestPause = 4 * time.Second
	retryPeriod  = 25 * time.Second // time since the first attempt, after which no further attempt begins

	// An attempt fails if it makes no progress for this long. A put gets more time, since the store may keep all of the
	// object in buffers at first.
	stallLimit       = 10 * time.Second
	stallLimitPerMiB = 500 * time.Millisecond

	keysPerDelete = 1000 // limit of S3
)

// Permanent reports whether a repetition of the call would fail too, until an operator has mended the cause.
func Permanent(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrRefused) || errors.Is(err, ErrFull)
}

// Retrying returns a store that ends a call if it stalls, and repeats it unless the error is permanent. If the store is
// down or hangs, a call fails within about half a minute. A slow transfer goes on. A reader of Get continues at its position
// after a failure; its Close must not be called during a Read.
func Retrying(s Store) Store { return &retrying{store: s} }

// Patient is Retrying for long work that one failed call would spoil. Once the store has answered any call, if only with ErrBusy,
// a call is repeated for the given time. A store that has never answered probably has a wrong address.
func Patient(s Store, patience time.Duration) Store { return &retrying{store: s, patience: patience} }

type retrying struct {
	store    Store
	patience time.Duration
	answered atomic.Bool
}

// Put looks for the object before each repetition. An attempt may have succeeded without an answer, and some buckets forbid
// to overwrite an object.
func (r *retrying) Put(ctx context.Context, key string, content []byte) error {
	limit, first := stallLimit+time.Duration(len(content)>>20)*stallLimitPerMiB, true
	return r.retryWatched(ctx, limit, func(ctx context.Context) error {
		if first {
			first = false
			return r.store.Put(ctx, key, content)
		}
		if done, err := r.hasArrived(ctx, key, content); done || err != nil && !Permanent(err) {
			return err
		}
		err := r.store.Put(ctx, key, content)
		if errors.Is(err, ErrRefused) { // an earlier attempt may have overtaken this one
			if done, err := r.hasArrived(ctx, key, content); done {
				return err
			}
		}
		return err
	})
}

// hasArrived reports whether a failed put has stored its object. The object is durable unless there is an error.
func (r *retrying) hasArrived(ctx context.Context, key string, content []byte) (bool, error) {
	has, err := Has(ctx, r.store, key, content)
	if d, isDirectory := r.store.(directory); has && isDirectory {
		err = d.call(ctx, "write", key, func() error { return d.syncFolders(ctx, append(foldersAbove(key), "")) })
	}
	return has, err
}

// Has reports whether a store has an object with exactly this content. A missing object is no error.
func Has(ctx context.Context, s Store, key string, content []byte) (bool, error) {
	body, err := s.Get(ctx, key, 0, -1)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer func() { _ = body.Close() }()
	for part := make([]byte, min(len(content)+1, readBytes)); ; noteProgress(ctx) {
		n, err := body.Read(part)
		rest, equal := bytes.CutPrefix(content, part[:n])
		if !equal || err == io.EOF { // only the bare value means the end
			return equal && len(rest) == 0, nil
		} else if err != nil {
			return false, err
		}
		content = rest
	}
}

func (r *retrying) List(ctx context.Context, prefix string) (found []Object, err error) {
	err = r.retryWatched(ctx, stallLimit, func(ctx context.Context) (err error) {
		found, err = r.store.List(ctx, prefix)
		return err
	})
	return found, err
}

func (r *retrying) Folders(ctx context.Context, prefix string) (names []string, err error) {
	err = r.retryWatched(ctx, stallLimit, func(ctx context.Context) (err error) {
		names, err = r.store.Folders(ctx, prefix)
		return err
	})
	return names, err
}

func (r *retrying) Delete(ctx context.Context, keys ...string) error {
	for some := range slices.Chunk(keys, keysPerDelete) {
		// S3 shows no progress while it deletes the objects of one request.
		limit := stallLimit + 2*stallLimit*time.Duration(len(some))/keysPerDelete
		if err := r.retryWatched(ctx, limit, func(ctx context.Context) error { return r.store.Delete(ctx, some...) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *retrying) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	reader := &resumingReader{retrying: r, ctx: ctx, key: key, position: position, left: length}
	if err := r.retry(ctx, reader.open); err != nil {
		return nil, err
	}
	return reader, nil
}

// retry calls attempt until it succeeds, or until a repetition is of no use. It returns the last error.
func (r *retrying) retry(ctx context.Context, attempt func() error) error {
	period, patience := time.NewTimer(retryPeriod), time.NewTimer(r.patience)
	defer period.Stop()
	defer patience.Stop()
	for number, pause := 1, firstPause; ; number, pause = number+1, min(2*pause, longestPause) {
		err := attempt()
		if err == nil || errors.Is(err, ErrBusy) {
			r.answered.Store(true)
		}
		if err == nil {
			wire.NoteProgress(ctx)
		}
		switch {
		case err == nil || Permanent(err) || ctx.Err() != nil:
			return err
		case r.patience > 0 && r.answered.Load():
			period = patience
		case number == maxAttempts:
			return err
		}
		select {
		case <-time.NewTimer(pause/2 + rand.N(pause/2)).C:
		case <-period.C:
			return err
		case <-ctx.Done():
			return fmt.Errorf("%w, after: %w", context.Cause(ctx), err)
		}
	}
}

func (r *retrying) retryWatched(ctx context.Context, limit time.Duration, attempt func(context.Context) error) error {
	return r.retry(ctx, func() error {
		watched, dog := watch(ctx, limit)
		defer dog.cancel(nil)
		return dog.during(func() error { return attempt(watched) })
	})
}

// watchdog ends a context if a call makes no progress.
type watchdog struct {
	limit  time.Duration
	cancel context.CancelCauseFunc
	timer  atomic.Pointer[time.Timer] // nil between calls
}

type watchdogKey struct{}

func watch(ctx context.Context, limit time.Duration) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	dog := &watchdog{limit: limit, cancel: cancel}
	return context.WithValue(ctx, watchdogKey{}, dog), dog
}

func (w *watchdog) during(call func() error) error {
	w.timer.Store(time.AfterFunc(w.limit, func() { w.cancel(fmt.Errorf("the store has not answered for %v", w.limit)) }))
	defer func() { w.timer.Swap(nil).Stop() }()
	return call()
}

// noteProgress gives the call that has this context its full time again, and also the work that the call belongs to.
func noteProgress(ctx context.Context) {
	wire.NoteProgress(ctx)
	if dog, ok := ctx.Value(watchdogKey{}).(*watchdog); ok {
		if timer := dog.timer.Load(); timer != nil {
			timer.Reset(dog.limit)
		}
	}
}

// resumingReader reads a part of an object, and gets the rest again after a failure. The time between two calls of Read does
// not count as a stall.
type resumingReader struct {
	*retrying

	ctx      context.Context
	key      string
	position int64 // of the next byte
	left     int64 // bytes; negative for the rest of the object

	body io.ReadCloser // nil after a failure
	dog  *watchdog     // watchdog of body
	err  error         // result of all further reads
}

func (r *resumingReader) open() error {
	ctx, dog := watch(r.ctx, stallLimit)
	return dog.during(func() error {
		body, err := r.store.Get(ctx, r.key, r.position, r.left)
		if err != nil {
			dog.cancel(nil)
			return err
		}
		r.body, r.dog = body, dog
		return nil
	})
}

func (r *resumingReader) Read(p []byte) (n int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	if err := r.retry(r.ctx, func() (err error) { n, err = r.readOnce(p); return err }); err != nil {
		r.err = err
	}
	return n, r.err
}

// readOnce returns either bytes or an error. At the end of the part, it sets r.err.
func (r *resumingReader) readOnce(p []byte) (n int, err error) {
	if r.body == nil {
		if err := r.open(); err != nil {
			return 0, err
		}
	}
	err = r.dog.during(func() (err error) { n, err = r.body.Read(p); return err })
	r.position += int64(n)
	if r.left > 0 {
		r.left -= int64(n)
	}
	switch err {
	case nil:
	case io.EOF: //nolint:errorlint // a wrapped io.EOF is a broken connection, and not the end of the object
		r.err = io.EOF
	default:
		r.closeBody()
		if n == 0 {
			return 0, err
		}
	}
	return n, nil
}

func (r *resumingReader) Close() error {
	r.closeBody()
	r.err = io.ErrClosedPipe
	return nil
}

func (r *resumingReader) closeBody() {
	if r.body != nil {
		_ = r.body.Close() // it has only been read
		r.dog.cancel(nil)
		r.body = nil
	}
}
