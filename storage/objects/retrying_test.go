package objects_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
)

var errDown = errors.New("connection refused")

func TestRetryingConforms(t *testing.T) {
	objectstest.Conformance(t, func(*testing.T) objects.Store { return objects.Retrying(objectstest.NewMemory()) })
}

func TestRetryingOutlastsFailureAndHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := objectstest.NewMemory()
		must(t, memory.Put(t.Context(), "a/key", nil))
		before := map[string]int{objectstest.Put: 1}
		memory.SetFault(func(op, _ string) error {
			return map[int]error{1: errDown, 2: objectstest.ErrHang}[memory.Requests(op)-before[op]]
		})
		for op, err := range callAll(t, objects.Retrying(memory)) {
			if err != nil {
				t.Errorf("%s: %v, want success at the third attempt", op, err)
			}
		}
	})
}

func TestPutWhoseAnswerIsLostIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := objectstest.NewMemory()
		memory.SetFaultAfter(func(op, _ string) error { return map[string]error{objectstest.Put: errDown}[op] })
		if err := objects.Retrying(memory).Put(t.Context(), "key", make([]byte, 1<<20)); err != nil || memory.Requests(objectstest.Put) != 1 {
			t.Errorf("Put: %v after %d puts, want success after one", err, memory.Requests(objectstest.Put))
		}
	})
}

func TestRefusedRepetitionSucceedsOnlyIfFirstPutHasArrivedLate(t *testing.T) {
	for late, want := range map[string]error{"abc": nil, "ab": objects.ErrRefused, "abcd": objects.ErrRefused, "abd": objects.ErrRefused} {
		synctest.Test(t, func(t *testing.T) {
			memory := objectstest.NewMemory()
			memory.SetFault(func(op, key string) error {
				switch puts := memory.Requests(objectstest.Put); {
				case op != objectstest.Put || puts > 2:
					return nil
				case puts == 1:
					return errDown
				}
				return errors.Join(memory.Put(t.Context(), key, []byte(late)), objects.ErrRefused)
			})
			if err := objects.Retrying(memory).Put(t.Context(), "key", []byte("abc")); !errors.Is(err, want) {
				t.Errorf("Put of abc while %s arrives: %v, want %v", late, err, want)
			}
		})
	}
}

func TestRetryingGivesUpWithCause(t *testing.T) {
	for _, c := range []struct {
		fault    error
		mib      int
		cause    string
		attempts int
		within   time.Duration
	}{
		{errDown, 0, errDown.Error(), 6, 8 * time.Second},
		{objectstest.ErrHang, 0, "has not answered for 10s", 3, 31 * time.Second},
		{objectstest.ErrHang, 16, "has not answered for 18s", 2, 37 * time.Second},
		{objects.ErrFull, 0, "is full", 1, 0},
		{objects.ErrRefused, 0, "refuses", 1, 0},
		{objects.ErrNotFound, 0, "is missing", 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			memory, begun := objectstest.NewMemory(), time.Now()
			memory.SetFault(func(string, string) error { return c.fault })
			err := objects.Retrying(memory).Put(t.Context(), "key", make([]byte, c.mib<<20))
			if !strings.Contains(fmt.Sprint(err), c.cause) || memory.Requests() != c.attempts || time.Since(begun) > c.within {
				t.Errorf("Put: %v, after %d attempts and %v; want %q, after %d attempts and at most %v",
					err, memory.Requests(), time.Since(begun), c.cause, c.attempts, c.within)
			}
		})
	}
}

func TestRetryingEndsWithContextAndKeepsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, begun := objectstest.NewMemory(), time.Now()
		memory.SetFault(func(string, string) error { return errDown })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := objects.Retrying(memory).Delete(ctx, "key")
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errDown) || time.Since(begun) != time.Second {
			t.Errorf("Delete: %v after %v; want the deadline and the cause after 1s", err, time.Since(begun))
		}
	})
}

// unsteady is a store whose puts need an hour, and whose readers fail after some bytes.
type unsteady struct {
	*objectstest.Memory
	bytes int64
	fail  func(context.Context) error
}

func (u unsteady) Put(ctx context.Context, key string, content []byte) error {
	for range 3600 {
		time.Sleep(time.Second)
		objects.NoteProgress(ctx)
	}
	return u.Memory.Put(ctx, key, content)
}

func (u unsteady) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	body, err := u.Memory.Get(ctx, key, position, length)
	part := io.LimitedReader{R: body, N: u.bytes}
	return io.NopCloser(readerFunc(func(p []byte) (int, error) {
		if part.N == 0 {
			return 0, u.fail(ctx)
		} else if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return part.Read(p)
	})), err
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func stall(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestSlowPutGoesOnAndBrokenReaderContinuesAtItsPosition(t *testing.T) {
	const alphabet = "abcdefghijklmnopqrstuvwxyz"
	for _, fail := range []func(context.Context) error{stall, func(context.Context) error { return fmt.Errorf("read: %w", io.EOF) }} {
		synctest.Test(t, func(t *testing.T) {
			store := objects.Retrying(unsteady{objectstest.NewMemory(), 2, fail})
			must(t, store.Put(t.Context(), "key", []byte(alphabet)))
			for length, want := range map[int64]string{-1: alphabet[3:], 20: alphabet[3:23], 100: alphabet[3:]} {
				if got, err := objectstest.Read(t.Context(), store, "key", 3, length); string(got) != want || err != nil {
					t.Errorf("Get(3, %d) = %q, %v; want %q", length, got, err, want)
				}
			}
		})
	}
}

func TestReaderFailsIfStoreStallsButNotIfCallerPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := objectstest.NewMemory()
		must(t, memory.Put(t.Context(), "key", []byte("abc")))
		reader, err := objects.Retrying(unsteady{memory, 2, stall}).Get(t.Context(), "key", 0, -1)
		must(t, err)
		defer reader.Close()
		memory.SetFault(func(string, string) error { return objectstest.ErrHang })
		time.Sleep(time.Hour)
		begun := time.Now()
		got, err := io.ReadAll(reader)
		if string(got) != "ab" || !strings.Contains(fmt.Sprint(err), "has not answered") || time.Since(begun) > 31*time.Second {
			t.Errorf("read %q, %v in %v; want \"ab\" and a stall within 31s", got, err, time.Since(begun))
		}
	})
}
