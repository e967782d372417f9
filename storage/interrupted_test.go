package storage_test

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// expectedState is the state that a test expects of a log after recovery, for example the end of the records that were
// reported durable. The tests run scripts, which are functions that use a log and update this state. The zero value
// belongs to a log that does not exist yet.
type expectedState[M any] interface {
	*M
	clone() *M
	check(t *testing.T, fsys disk.FS, boot string) // opens the log and compares it with the expected state
}

// interrupted is a script that was stopped after some step, or in which a file system call failed. A step is a call
// that changes the disk (see crashfs.FS.Steps). After the script, another process opens the log, in the same boot of
// the machine or in the next one.
type interrupted[M any, P expectedState[M]] struct {
	name  string
	nth   uint64      // number of the step or call
	disk  *crashfs.FS // disk at the end of the script
	known P           // expected state
	err   error       // result of the script
}

// stoppedAtEach runs a script several times, and stops it after step 1, 1+stride, 1+2*stride and so on. Sample selects
// some of these steps, unless -thorough is set.
func stoppedAtEach[M any, P expectedState[M]](t *testing.T, script func(disk.FS, P) error, stride int64) iter.Seq[interrupted[M, P]] {
	t.Helper()
	whole := crashfs.New()
	if err := script(whole, new(M)); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d steps", whole.Steps())
	return func(yield func(interrupted[M, P]) bool) {
		for i := range storage.Sample(t, int((whole.Steps()+stride-1)/stride)) {
			n := 1 + int64(i)*stride
			fsys, known := crashfs.New(), P(new(M))
			fsys.AfterStep(n, nil)
			err := script(fsys, known)
			if !yield(interrupted[M, P]{fmt.Sprintf("step=%d", n), uint64(n), fsys, known, err}) {
				return
			}
		}
	}
}

// failedAtEach runs a script many times, and each time another file system call fails. With -thorough, each call that
// matches one of diskFaults or extraFaults fails once. Otherwise Sample selects some of these calls.
func failedAtEach[M any, P expectedState[M]](t *testing.T, script func(disk.FS, P) error, extraFaults ...faultfs.Rule) iter.Seq[interrupted[M, P]] {
	t.Helper()
	whole := faultfs.New(crashfs.New())
	if err := script(whole, new(M)); err != nil {
		t.Fatal(err)
	}
	var faults []faultfs.Rule
	for _, fault := range slices.Concat(diskFaults, extraFaults) {
		for n := range whole.Calls(fault.Kind) {
			fault.Nth = n + 1
			faults = append(faults, fault)
		}
	}
	return func(yield func(interrupted[M, P]) bool) {
		for i := range storage.Sample(t, len(faults)) {
			fault := faults[i]
			below, known := crashfs.New(), P(new(M))
			fsys := faultfs.New(below)
			fsys.Fail(fault)
			err := script(fsys, known)
			name := fmt.Sprintf("%s=%d/err=%v/short=%d", fault.Kind, fault.Nth, fault.Err, fault.Short)
			if !yield(interrupted[M, P]{name, uint64(fault.Nth), below, known, err}) {
				return
			}
		}
	}
}

// diskFaults are the faults that every script is tested with.
var diskFaults = []faultfs.Rule{
	{Kind: faultfs.Write, Err: syscall.EIO, Short: 40},
	{Kind: faultfs.Write, Err: syscall.ENOSPC, Short: 100},
	{Kind: faultfs.Sync},
	{Kind: faultfs.SyncDir},
	{Kind: faultfs.Truncate},
	{Kind: faultfs.Open},
	{Kind: faultfs.Open, Err: syscall.ENOSPC},
	{Kind: faultfs.Rename},
	{Kind: faultfs.Remove},
	{Kind: faultfs.Read},
	{Kind: faultfs.ReadDir},
	{Kind: faultfs.Size},
}

// chances returns the random source that chooses the state of the disk after a power cut. The same seed gives the same choices.
func (i interrupted[M, P]) chances(seed uint64) *rand.Rand {
	return rand.New(rand.NewPCG(i.nth, seed))
}

// powerCut checks one of the possible states of the disk after a power cut at the end of the script.
func (i interrupted[M, P]) powerCut(t *testing.T, seed uint64) {
	found := i.disk.Crash(i.chances(seed))
	t.Run(fmt.Sprintf("%s/power=%d", i.name, seed), func(t *testing.T) {
		t.Logf("the script ended with %v", i.err)
		if i.err == nil || errors.Is(i.err, crashfs.ErrPowerOff) {
			expectNoDamage(t, found)
		}
		P(i.known.clone()).check(t, found, "boot-2")
	})
}

// expectNoDamage checks that Verify does not take the traces of a power cut for damage.
func expectNoDamage(t *testing.T, fsys disk.FS) {
	t.Helper()
	if damage, err := storage.Verify(fsys, "data"); len(damage) > 0 || err != nil && !disk.IsMissing(err) {
		t.Errorf("Verify after a power cut = %v, %v; want no damage", damage, err)
	}
}

// powerCutTwice cuts the power at the end of the script. Then it calls useLog, and cuts the power again after one of
// the next maxSteps steps, chosen at random.
func (i interrupted[M, P]) powerCutTwice(t *testing.T, seed uint64, maxSteps int64, useLog func(disk.FS, P)) {
	rng := i.chances(seed)
	found, known := i.disk.Crash(rng), P(i.known.clone())
	found.AfterStep(1+rng.Int64N(maxSteps), nil)
	useLog(found, known)
	found = found.Crash(rng)
	t.Run(fmt.Sprintf("%s/power=%d", i.name, seed), func(t *testing.T) { known.check(t, found, "boot-3") })
}

// kill checks the log after the process was killed and the machine kept running. Call kill last, since powerCut is not
// possible after it.
func (i interrupted[M, P]) kill(t *testing.T) {
	found := i.disk.Kill()
	t.Run(i.name+"/kill", func(t *testing.T) {
		t.Logf("the script ended with %v", i.err)
		P(i.known.clone()).check(t, found, "boot-1")
	})
}
