package objectstest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
)

func TestMemoryConforms(t *testing.T) {
	objectstest.Conformance(t, func(*testing.T) objects.Store { return objectstest.NewMemory() })
}

func TestFaultsFailCallsBeforeOrAfterTheirEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, release := objectstest.NewMemory(), make(chan struct{})
		memory.SetFault(func(_, key string) error {
			if key == "blocked" {
				<-release
			}
			return map[string]error{"before": objects.ErrFull, "hangs": objectstest.ErrHang}[key]
		})
		memory.SetFaultAfter(func(string, string) error { return objects.ErrRefused })
		for key, want := range map[string]error{
			"before": objects.ErrFull, "after": objects.ErrRefused, "hangs": context.DeadlineExceeded, "blocked": context.DeadlineExceeded,
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			if err := memory.Put(ctx, key, nil); !errors.Is(err, want) {
				t.Errorf("Put(%q): %v, want %v", key, err, want)
			}
			cancel()
		}
		close(release)
		synctest.Wait()
		if keys := memory.Keys(""); !slices.Equal(keys, []string{"after"}) || memory.Requests() != 4 || memory.Requests(objectstest.Get) != 0 {
			t.Errorf("keys = %q after %d requests, want only \"after\" after 4 puts", keys, memory.Requests())
		}
	})
}

func TestDamageChangesOneByteAndRemoveReturnsContent(t *testing.T) {
	memory := objectstest.NewMemory()
	if err := memory.Put(t.Context(), "a", []byte{1, 2, 3}); err != nil {
		t.Fatal(err)
	}
	memory.Damage("a", -1)
	if got := memory.Remove("a"); !slices.Equal(got, []byte{1, 2, 0xfc}) || memory.Content("a") != nil {
		t.Errorf("removed %v and left %v, want [1 2 252] and nothing", got, memory.Content("a"))
	}
}
