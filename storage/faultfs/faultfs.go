// Package faultfs adds faults to a disk.FS: it makes the n-th call of a kind fail, writes less than requested,
// limits the free space, and delays calls. With it a test can check the program's behaviour after
// each possible failure.
//
//	fsys := faultfs.New(disk.OSFS{})
//	fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Nth: 3, Err: syscall.EIO})
//
// The package keeps no file content. Calls that do not fail go to the file system below, which may be a crashfs.
package faultfs

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Kind is a kind of file system call.
type Kind int

// Kinds of calls. In a Rule, Any matches all of them.
const (
	Any Kind = iota
	Open
	Read
	Write
	Truncate
	Sync
	Close
	Size
	Remove // Remove or RemoveAll; RemoveAll counts as one call
	Rename // a rule matches the old name
	Mkdir
	ReadDir
	Stat
	SyncDir
	Lock
	Space
	kinds
)

var kindNames = [kinds]string{
	"any", "open", "read", "write", "truncate", "sync", "close", "size", "remove", "rename", "mkdir",
	"readdir", "stat", "syncdir", "lock", "space",
}

// String returns the kind in lower case.
func (k Kind) String() string { return kindNames[k] }

// Rule selects calls that fail.
type Rule struct {
	Kind  Kind
	Match func(name string) bool // selects files or directories; nil: all. See Base and Under
	Nth   int                    // number of the first matching call that fails, counted from 1 after Fail; 0 means 1
	Times int                    // number of calls that fail, beginning with the n-th; 0 means 1, negative: no limit
	Err   error                  // error of the calls; nil means EIO
	Short int                    // number of bytes that a failing write still writes
}

// Base returns a Match function that compares the last element of the name with a pattern, as filepath.Match does.
func Base(pattern string) func(string) bool {
	return func(name string) bool {
		matched, err := filepath.Match(pattern, filepath.Base(name))
		if err != nil {
			panic(err)
		}
		return matched
	}
}

// Under returns a Match function for a directory and everything in it.
func Under(dir string) func(string) bool {
	dir = filepath.Clean(dir)
	return func(name string) bool {
		name = filepath.Clean(name)
		return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
	}
}

// FS is a file system with faults. Many goroutines may use it.
type FS struct {
	below disk.FS

	mu    sync.Mutex
	calls [kinds]int
	rules []*activeRule
	free  int64 // free bytes; negative: no limit
	gates []*Gate
	slow  map[string]time.Duration // delay of syncs, by directory
}

type activeRule struct {
	Rule
	seen int
}

var _ disk.FS = (*FS)(nil)

// New returns a file system without faults.
func New(below disk.FS) *FS { return &FS{below: below, free: -1} }

// Fail adds a rule. If several rules match a call, all of them count it, and the first rule that makes the call fail
// determines the error.
func (f *FS) Fail(r Rule) {
	r.Nth = max(r.Nth, 1)
	if r.Times == 0 {
		r.Times = 1
	}
	if r.Err == nil {
		r.Err = syscall.EIO
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = append(f.rules, &activeRule{Rule: r})
}

// Heal removes all rules.
func (f *FS) Heal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = nil
}

// Calls returns the number of calls of a kind, including failed ones.
func (f *FS) Calls(k Kind) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k != Any {
		return f.calls[k]
	}
	sum := 0
	for _, n := range f.calls {
		sum += n
	}
	return sum
}

// SetFree sets the number of free bytes of the volume. Growing files use them up, and truncated or removed files free
// them. A write that does not fit is written in part and fails with ENOSPC. Files count with their whole size,
// including holes. A negative number removes the limit.
func (f *FS) SetFree(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.free = bytes
}

// Gate holds back calls until it is released.
type Gate struct {
	kinds    []Kind
	match    func(string) bool
	arrived  chan struct{}
	released chan struct{}
	once     sync.Once
}

// Hold delays File.Sync and SyncDir in and under a directory, until the returned Gate is released.
func (f *FS) Hold(dir string) *Gate { return f.HoldCalls(Under(dir), Sync, SyncDir) }

// HoldCalls delays the calls of some kinds, until the returned Gate is released. match selects their files or directories, and is
// called by one goroutine at a time.
func (f *FS) HoldCalls(match func(name string) bool, kinds ...Kind) *Gate {
	g := &Gate{kinds: kinds, match: match, arrived: make(chan struct{}, 1), released: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gates = append(f.gates, g)
	return g
}

// Slow delays each File.Sync and SyncDir in and under a directory by a fixed time; 0 ends the delay.
func (f *FS) Slow(dir string, delay time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.slow == nil {
		f.slow = make(map[string]time.Duration)
	}
	f.slow[dir] = delay
}

// Arrived returns a channel that receives a value when a call waits at the gate. Several waiting calls may cause only one value.
func (g *Gate) Arrived() <-chan struct{} { return g.arrived }

// Release lets all calls pass, now and later. A second call does nothing.
func (g *Gate) Release() { g.once.Do(func() { close(g.released) }) }

// call counts a call, and returns the rule that makes it fail, or nil.
func (f *FS) call(k Kind, name string) *activeRule {
	f.mu.Lock()
	f.calls[k]++
	var failing *activeRule
	for _, r := range f.rules {
		if r.Kind != Any && r.Kind != k || r.Match != nil && !r.Match(name) {
			continue
		}
		r.seen++
		if r.seen >= r.Nth && (r.Times < 0 || r.seen < r.Nth+r.Times) && failing == nil {
			failing = r
		}
	}
	closed := f.gatesOf(k, name)
	var delay time.Duration
	if k == Sync || k == SyncDir {
		for dir, slow := range f.slow {
			if Under(dir)(name) {
				delay = max(delay, slow)
			}
		}
	}
	f.mu.Unlock()
	if delay > 0 {
		<-time.NewTimer(delay).C
	}
	await(closed)
	return failing
}

// AwaitGates waits as long as gates would hold back a call. It is for calls that cover several files.
func (f *FS) AwaitGates(k Kind, name string) {
	f.mu.Lock()
	closed := f.gatesOf(k, name)
	f.mu.Unlock()
	await(closed)
}

// gatesOf returns the gates that select a call. The caller holds the mutex.
func (f *FS) gatesOf(k Kind, name string) (gates []*Gate) {
	for _, g := range f.gates {
		if (slices.Contains(g.kinds, k) || slices.Contains(g.kinds, Any)) && g.match(name) {
			gates = append(gates, g)
		}
	}
	return gates
}

func await(gates []*Gate) {
	for _, g := range gates {
		select {
		case g.arrived <- struct{}{}:
		default:
		}
		<-g.released
	}
}

// check counts a call that is not a write. It returns an error if a rule makes the call fail.
func (f *FS) check(k Kind, name string) error {
	if r := f.call(k, name); r != nil {
		return &fs.PathError{Op: k.String(), Path: name, Err: r.Err}
	}
	return nil
}

// take reserves free space for a file that grows. It returns the number of reserved bytes, which can be smaller than the requested
// number.
func (f *FS) take(grow int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.free < 0 || grow <= 0 {
		return grow
	}
	got := min(grow, f.free)
	f.free -= got
	return got
}

func (f *FS) giveBack(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.free >= 0 && bytes > 0 {
		f.free += bytes
	}
}

func (f *FS) limited() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.free >= 0
}

// size returns the size of a file, or of all files in a directory.
func (f *FS) size(name string) int64 {
	if !f.limited() {
		return 0
	}
	info, err := f.below.Stat(name)
	if err != nil {
		return 0
	}
	if !info.IsDir() {
		return info.Size()
	}
	entries, _ := f.below.ReadDir(name)
	sum := int64(0)
	for _, e := range entries {
		sum += f.size(filepath.Join(name, e.Name()))
	}
	return sum
}

// OpenFile opens a file.
func (f *FS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if err := f.check(Open, name); err != nil {
		return nil, err
	}
	truncated := int64(0)
	if flag&os.O_TRUNC != 0 {
		truncated = f.size(name)
	}
	below, err := f.below.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	f.giveBack(truncated)
	return &file{File: below, fs: f, name: name}, nil
}

// Remove removes a file or an empty directory.
func (f *FS) Remove(name string) error { return f.remove(name, f.below.Remove) }

// RemoveAll removes a file or a directory with its content.
func (f *FS) RemoveAll(name string) error { return f.remove(name, f.below.RemoveAll) }

func (f *FS) remove(name string, remove func(string) error) error {
	if err := f.check(Remove, name); err != nil {
		return err
	}
	before := f.size(name)
	err := remove(name)
	f.giveBack(before - f.size(name))
	return err
}

// Rename moves a file or directory.
func (f *FS) Rename(from, to string) error {
	if err := f.check(Rename, from); err != nil {
		return err
	}
	replaced := f.size(to)
	err := f.below.Rename(from, to)
	if err == nil {
		f.giveBack(replaced)
	}
	return err
}

// MkdirAll creates a directory and its missing parents.
func (f *FS) MkdirAll(name string, perm fs.FileMode) error {
	if err := f.check(Mkdir, name); err != nil {
		return err
	}
	return f.below.MkdirAll(name, perm)
}

// ReadDir returns the entries sorted by name.
func (f *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := f.check(ReadDir, name); err != nil {
		return nil, err
	}
	return f.below.ReadDir(name)
}

// Stat describes a file or directory.
func (f *FS) Stat(name string) (fs.FileInfo, error) {
	if err := f.check(Stat, name); err != nil {
		return nil, err
	}
	return f.below.Stat(name)
}

// SyncDir makes the changes of names in a directory durable.
func (f *FS) SyncDir(name string) error {
	if err := f.check(SyncDir, name); err != nil {
		return err
	}
	return f.below.SyncDir(name)
}

// Lock takes an exclusive lock.
func (f *FS) Lock(name string) (io.Closer, error) {
	if err := f.check(Lock, name); err != nil {
		return nil, err
	}
	return f.below.Lock(name)
}

// Space returns the size and the free bytes of the volume below. If SetFree has set a limit, the free bytes are what is
// left of this limit.
func (f *FS) Space(name string) (total, free int64, err error) {
	if err := f.check(Space, name); err != nil {
		return 0, 0, err
	}
	total, free, err = f.below.Space(name)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && f.free >= 0 {
		free = f.free
	}
	return total, free, err
}
