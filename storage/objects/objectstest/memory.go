// Package objectstest has a store in memory with faults, and the tests that every store must pass.
package objectstest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
)

// These are the operations of a Memory, as a Fault and Requests name them.
const (
	Put     = "put"
	Get     = "get"
	List    = "list"
	Folders = "folders"
	Delete  = "delete"
)

// Fault decides the outcome of a call: nil lets it go on, and an error fails it. The key is the prefix for List and
// Folders. Delete asks for each of its keys in turn. A Fault runs without a lock, and may block or use the store. If the
// context ends meanwhile, the call returns, and has no further effect.
type Fault func(op, key string) error

// ErrHang is a result of a Fault that blocks the call until its context ends.
var ErrHang = errors.New("the store hangs")

// Memory is an objects.Store in memory. It works with testing/synctest. All methods may be called at any time.
type Memory struct {
	mu            sync.Mutex
	objects       map[string]object
	requests      map[string]int // by operation
	before, after Fault
}

type object struct {
	content  []byte // never changes
	modified time.Time
}

// NewMemory returns an empty store.
func NewMemory() *Memory {
	return &Memory{objects: map[string]object{}, requests: map[string]int{}}
}

// SetFault sets the Fault that is asked before a call takes effect. nil removes it.
func (m *Memory) SetFault(fault Fault) { m.locked(func() { m.before = fault }) }

// SetFaultAfter sets the Fault that is asked after a call has taken effect, as if its answer were lost. nil removes it.
func (m *Memory) SetFaultAfter(fault Fault) { m.locked(func() { m.after = fault }) }

// Requests returns the number of calls of some operations, or of all if none is named. Failed calls count too.
func (m *Memory) Requests(ops ...string) (count int) {
	m.locked(func() {
		for op, n := range m.requests {
			if len(ops) == 0 || slices.Contains(ops, op) {
				count += n
			}
		}
	})
	return count
}

// Keys returns the sorted keys that begin with a text. Like Content, Damage and Remove, it is not a request.
func (m *Memory) Keys(prefix string) (keys []string) {
	m.locked(func() { keys = m.keys(prefix) })
	return keys
}

// Content returns a copy of an object, or nil if it is missing.
func (m *Memory) Content(key string) (content []byte) {
	m.locked(func() { content = bytes.Clone(m.objects[key].content) })
	return content
}

// Damage inverts a byte of an object, so a second call mends it. A negative position counts from the end. Damage panics if
// the byte does not exist.
func (m *Memory) Damage(key string, position int) {
	m.locked(func() {
		damaged := m.objects[key]
		damaged.content = bytes.Clone(damaged.content)
		if position < 0 {
			position += len(damaged.content)
		}
		damaged.content[position] ^= 0xff
		m.objects[key] = damaged
	})
}

// Remove removes an object, and returns its content, or nil if it is missing.
func (m *Memory) Remove(key string) (content []byte) {
	m.locked(func() {
		content = bytes.Clone(m.objects[key].content)
		delete(m.objects, key)
	})
	return content
}

// Put implements objects.Store.
func (m *Memory) Put(ctx context.Context, key string, content []byte) error {
	if err := objects.ValidateKey(key); err != nil {
		return err
	}
	return m.request(ctx, Put, []string{key}, func(string) error {
		m.objects[key] = object{append([]byte{}, content...), time.Now()} //nolint:forbidigo // this is the clock of the store
		return nil
	})
}

// Get implements objects.Store.
func (m *Memory) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := objects.ValidateRange(key, position); err != nil {
		return nil, err
	}
	var part []byte
	err := m.request(ctx, Get, []string{key}, func(string) error {
		found, exists := m.objects[key]
		if !exists {
			return objects.ErrNotFound
		}
		part = found.content[min(position, int64(len(found.content))):]
		return nil
	})
	if err != nil {
		return nil, err
	}
	if length >= 0 {
		part = part[:min(length, int64(len(part)))]
	}
	return io.NopCloser(bytes.NewReader(part)), nil
}

// List implements objects.Store.
func (m *Memory) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	return m.list(ctx, List, prefix)
}

// Folders implements objects.Store.
func (m *Memory) Folders(ctx context.Context, prefix string) ([]string, error) {
	found, err := m.list(ctx, Folders, prefix)
	var names []string
	for _, o := range found {
		if name, _, isFolder := strings.Cut(o.Key[len(prefix):], "/"); isFolder {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// Delete implements objects.Store.
func (m *Memory) Delete(ctx context.Context, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		if err := objects.ValidateKey(key); err != nil {
			return err
		}
	}
	return m.request(ctx, Delete, keys, func(key string) error {
		delete(m.objects, key)
		return nil
	})
}

func (m *Memory) list(ctx context.Context, op, prefix string) ([]objects.Object, error) {
	if err := objects.ValidatePrefix(prefix); err != nil {
		return nil, err
	}
	var found []objects.Object
	err := m.request(ctx, op, []string{prefix}, func(string) error {
		for _, key := range m.keys(prefix) {
			found = append(found, objects.Object{Key: key, Bytes: int64(len(m.objects[key].content)), Modified: m.objects[key].modified})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

func (m *Memory) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// request counts a call, and applies its effect to each key, with the lock, and between the two faults.
func (m *Memory) request(ctx context.Context, op string, keys []string, effect func(key string) error) error {
	var before, after Fault
	m.locked(func() { m.requests[op]++ })
	for _, key := range keys {
		m.locked(func() { before = m.before })
		err := ask(ctx, before, op, key)
		if err == nil {
			m.locked(func() { err, after = effect(key), m.after })
		}
		if err == nil && after != nil {
			err = ask(ctx, after, op, key)
		}
		if err != nil {
			return fmt.Errorf("%s %s in memory: %w", op, key, err)
		}
	}
	return nil
}

func ask(ctx context.Context, fault Fault, op, key string) error {
	if fault == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	go func() { result <- fault(op, key) }()
	select {
	case err := <-result:
		if !errors.Is(err, ErrHang) {
			return err
		}
		<-ctx.Done()
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

func (m *Memory) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}
