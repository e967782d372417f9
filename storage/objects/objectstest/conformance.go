package objectstest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/storage/objects"
)

// Conformance runs the tests that every store must pass. Each call of open returns an empty store.
func Conformance(t *testing.T, open func(t *testing.T) objects.Store) {
	for name, test := range map[string]func(subject){
		"GetReturnsRanges":             getReturnsRanges,
		"PutReplacesAndKeepsOwnCopy":   putReplacesAndKeepsOwnCopy,
		"MissingObjectIsNotFound":      missingObjectIsNotFound,
		"ListingsAreSortedAndComplete": listingsAreSortedAndComplete,
		"DeleteRemovesOnlyItsKeys":     deleteRemovesOnlyItsKeys,
		"InvalidKeysAreRefused":        invalidKeysAreRefused,
		"EndedContextFailsEachCall":    endedContextFailsEachCall,
		"PutsAndDeletesShareFolders":   putsAndDeletesShareFolders,
	} {
		t.Run(name, func(t *testing.T) { test(subject{t, open(t)}) })
	}
}

type subject struct {
	*testing.T
	store objects.Store
}

func (s subject) put(key string, content []byte) {
	s.Helper()
	if err := s.store.Put(s.Context(), key, content); err != nil {
		s.Errorf("Put(%q): %v", key, err)
	}
}

func (s subject) delete(keys ...string) {
	s.Helper()
	if err := s.store.Delete(s.Context(), keys...); err != nil {
		s.Errorf("Delete(%q): %v", keys, err)
	}
}

func (s subject) wantPart(key string, position, length int64, want []byte) {
	s.Helper()
	if got, err := Read(s.Context(), s.store, key, position, length); err != nil || !bytes.Equal(got, want) {
		s.Errorf("Get(%q, %d, %d) = %d bytes %.20q, %v; want %d bytes %.20q", key, position, length, len(got), got, err, len(want), want)
	}
}

func (s subject) wantKeys(prefix string, want ...string) {
	s.Helper()
	found, err := s.store.List(s.Context(), prefix)
	var got []string
	for _, o := range found {
		got = append(got, o.Key)
	}
	if err != nil || !slices.Equal(got, want) {
		s.Errorf("List(%q) = %q, %v; want %q", prefix, got, err, want)
	}
}

func (s subject) wantFolders(prefix string, want ...string) {
	s.Helper()
	if got, err := s.store.Folders(s.Context(), prefix); err != nil || !slices.Equal(got, want) {
		s.Errorf("Folders(%q) = %q, %v; want %q", prefix, got, err, want)
	}
}

// Read returns a part of an object.
func Read(ctx context.Context, store objects.Store, key string, position, length int64) ([]byte, error) {
	reader, err := store.Get(ctx, key, position, length)
	if err != nil {
		return nil, err
	}
	part, err := io.ReadAll(reader)
	return part, errors.Join(err, reader.Close())
}

func getReturnsRanges(s subject) {
	const size = 3<<20 + 17
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // never fails
	s.put("a/large", content)
	s.put("a/empty", nil)
	s.wantPart("a/large", 0, -1, content)
	s.wantPart("a/large", 0, 1, content[:1])
	s.wantPart("a/large", 0, 0, nil)
	s.wantPart("a/large", 7, 0, nil)
	s.wantPart("a/large", 1000, 300_000, content[1000:301_000])
	s.wantPart("a/large", size-5, -1, content[size-5:])
	s.wantPart("a/large", size-5, 100, content[size-5:])
	s.wantPart("a/large", size-5, math.MaxInt64, content[size-5:])
	s.wantPart("a/large", size, -1, nil)
	s.wantPart("a/large", size+1, 10, nil)
	s.wantPart("a/empty", 0, -1, nil)
	s.wantPart("a/empty", 0, 10, nil)

	reader, err := s.store.Get(s.Context(), "a/large", 0, -1)
	if err == nil {
		err = reader.Close()
	}
	if err != nil {
		s.Errorf("Get and Close without a Read: %v", err)
	}
}

func putReplacesAndKeepsOwnCopy(s subject) {
	s.put("key", []byte("the first content"))
	content := []byte("second")
	s.put("key", content)
	clear(content)
	s.wantPart("key", 0, -1, []byte("second"))
	found, err := s.store.List(s.Context(), "")
	if err != nil || len(found) != 1 || found[0].Bytes != 6 || found[0].Modified.IsZero() {
		s.Errorf("List = %v, %v; want one object with 6 bytes and a time", found, err)
	}
}

func missingObjectIsNotFound(s subject) {
	s.put("a/b", []byte("x"))
	for _, key := range []string{"b", "a/c", "c/d/e"} {
		for _, length := range []int64{-1, 0, 1} {
			if _, err := s.store.Get(s.Context(), key, 0, length); !errors.Is(err, objects.ErrNotFound) {
				s.Errorf("Get(%q, 0, %d): %v, want ErrNotFound", key, length, err)
			}
		}
	}
	s.delete("b", "c/d/e")
	s.delete()
	s.wantKeys("c/")
	s.wantFolders("c/")
	s.wantKeys("", "a/b")
}

func listingsAreSortedAndComplete(s subject) {
	s.wantKeys("")
	keys := []string{"a-b/c", "a.b", "a/b", "a/c/d", "a/c/e", "a/ü +%20&=", "ab/c"}
	for _, key := range slices.Backward(keys) {
		s.put(key, []byte(key))
	}
	s.wantKeys("", keys...)
	s.wantKeys("a/", keys[2:6]...)
	s.wantKeys("a/c/", "a/c/d", "a/c/e")
	s.wantFolders("", "a", "a-b", "ab")
	s.wantFolders("a/", "c")
	s.wantPart(keys[5], 0, -1, []byte(keys[5]))
	s.delete(keys...)
	s.wantKeys("")
}

func deleteRemovesOnlyItsKeys(s subject) {
	for _, key := range []string{"a/b/c/1", "a/b/c/2", "a/d/1"} {
		s.put(key, nil)
	}
	s.delete("a/b/c/1")
	s.wantKeys("a/b/", "a/b/c/2")
	s.delete("a/b/c/2", "a/b/c/2")
	s.wantKeys("", "a/d/1")
}

func invalidKeysAreRefused(s subject) {
	for _, key := range []string{"", ".", "..", "../a", "a/../../b", "/a", "a/", "a//b", ".a", "a/.b", `a\b`, "c:a", "a\x00", "a\xff"} {
		_, getErr := s.store.Get(s.Context(), key, 0, -1)
		_, listErr := s.store.List(s.Context(), key+"/")
		for _, err := range []error{s.store.Put(s.Context(), key, nil), s.store.Delete(s.Context(), key), getErr, listErr} {
			if !errors.Is(err, objects.ErrRefused) {
				s.Errorf("call with the key %q: %v, want ErrRefused", key, err)
			}
		}
	}
	if _, err := s.store.Folders(s.Context(), "a"); !errors.Is(err, objects.ErrRefused) {
		s.Errorf("Folders of a prefix without a slash: %v, want ErrRefused", err)
	}
	if _, err := s.store.Get(s.Context(), "a", -1, 1); !errors.Is(err, objects.ErrRefused) {
		s.Errorf("Get at a negative position: %v, want ErrRefused", err)
	}
}

func endedContextFailsEachCall(s subject) {
	s.put("a/b", nil)
	ended, cancel := context.WithCancel(s.Context())
	cancel()
	_, getErr := s.store.Get(ended, "a/b", 0, -1)
	_, listErr := s.store.List(ended, "")
	_, foldersErr := s.store.Folders(ended, "")
	for op, err := range map[string]error{
		Put: s.store.Put(ended, "c", nil), Get: getErr, List: listErr, Folders: foldersErr, Delete: s.store.Delete(ended, "a/b"),
	} {
		if !errors.Is(err, context.Canceled) {
			s.Errorf("%s after the end of the context: %v, want context.Canceled", op, err)
		}
	}
	s.wantKeys("", "a/b")
}

func putsAndDeletesShareFolders(s subject) {
	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() {
			key := fmt.Sprintf("a/b/c/%d", writer)
			for range 15 {
				s.put(key, []byte(key))
				s.wantPart(key, 0, -1, []byte(key))
				s.delete(key)
			}
		})
	}
	writers.Wait()
	s.wantKeys("")
}
